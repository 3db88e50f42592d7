//! Translates LogQL into needle's language. `docs/grafana.md` says what is supported.

mod embedded;
mod labels;
mod metric;
mod metric_parser;
mod parser;
mod parser_choice;
mod pipeline;
mod stored_labels;
mod template;
mod template_actions;
#[cfg(test)]
mod tests;
mod tree;
mod vector;

use std::collections::BTreeSet;

use needle_model::line_forms::labels::Labels;

pub(super) use self::embedded::{Embedded, embedded};
pub use self::labels::{LabelPlan, LokiEntry};
use self::metric::{MetricWriter, label_of};
use self::parser::Parser;
use self::parser_choice::Output;
use self::pipeline::{Context, Pipeline};
use self::tree::{Grouping, Logs, Metric, Stage, Tree};
use super::error::LanguageError;
use super::fields::LINE;
use super::foreign::{KnownKeys, SampleTimes, Translated, duration_text, query_of};
use super::query::{Query, in_query};
use crate::query_error::QueryError;
use crate::result_table::{Cell, ResultTable};

/// The width of the buckets of a query without a range.
const PLAIN_STEP_NS: i64 = 60_000_000_000;

/// A parsed query in LogQL.
#[derive(Clone, Debug)]
pub struct LogQl {
    text: String,
    tree: Tree,
}

/// The samples of some labels, each with its time.
pub type LokiSeries = (Labels, Vec<(i64, f64)>);

impl LogQl {
    /// Parses a query.
    pub fn parse(text: &str) -> Result<LogQl, QueryError> {
        let tree = Parser::new(text).query().map_err(|error| in_query(error, text))?;
        Ok(LogQl { text: text.to_owned(), tree })
    }

    /// Parses a duration of Prometheus, such as `1h30m` or `2w`, into nanoseconds.
    pub fn duration_ns(text: &str) -> Option<i64> {
        parser::duration_ns(text)
    }

    /// Whether it returns samples instead of lines.
    pub fn is_metric(&self) -> bool {
        matches!(self.tree, Tree::Metric(_))
    }

    /// The number that it is, if it has no selector and no vector.
    pub fn scalar(&self) -> Option<f64> {
        if let Tree::Metric(Metric::Number(number)) = self.tree { Some(number) } else { None }
    }

    /// The labels that its selector names.
    pub fn selected_labels(&self) -> Vec<String> {
        let Tree::Logs(logs) = &self.tree else { return Vec::new() };
        logs.selector.iter().map(|matcher| matcher.name.clone()).collect()
    }

    /// The samples for the one time of an instant query.
    pub fn instant(&self, time_ns: i64) -> SampleTimes {
        SampleTimes { first_ns: time_ns, step_ns: self.natural_step_ns(), count: 1 }
    }

    /// How long before the time of a sample it reads lines.
    pub fn reach_ns(&self) -> i64 {
        match &self.tree {
            Tree::Metric(metric) => metric.reach_ns(),
            Tree::Logs(_) => 0,
        }
    }

    fn natural_step_ns(&self) -> i64 {
        let Tree::Metric(metric) = &self.tree else { return PLAIN_STEP_NS };
        metric.range_ns().unwrap_or(PLAIN_STEP_NS)
    }

    fn logs(&self) -> Translated<&Logs> {
        match &self.tree {
            Tree::Logs(logs) => Ok(logs),
            Tree::Metric(_) => Err(LanguageError::new(0, "a query for lines is expected here")),
        }
    }

    fn pipeline<'k>(&self, keys: &'k KnownKeys) -> Translated<Pipeline<'k>> {
        parser_choice::pipeline(self.logs()?, Context { keys, is_pasted: false }, Output::Entries)
    }

    /// The query for its lines, and how their labels are read.
    pub fn lines(&self, keys: &KnownKeys) -> Result<(Query, LabelPlan), QueryError> {
        keys.translate(|keys| {
            let pipeline = self.pipeline(keys).map_err(|error| in_query(error, &self.text))?;
            Ok((query_of(Ok(pipeline.query.text()), &self.text)?, pipeline.plan))
        })
    }

    /// The queries for the lines whose messages can share a pattern. No pattern of Loki fits both a
    /// line that ends with its message and one that goes on.
    pub fn lines_by_ending(&self, keys: &KnownKeys) -> Result<(Vec<Query>, LabelPlan), QueryError> {
        let (all, plan) = self.lines(keys)?;
        if plan.is_formatted {
            return Ok((vec![all], plan));
        }
        let texts = ["", "-"].map(|not| format!("{} | where {not}fits({LINE}, body)", all.text()));
        let queries = texts.into_iter().map(|text| query_of(Ok(text), &self.text));
        Ok((queries.collect::<Result<_, _>>()?, plan))
    }

    /// The query with each of the parsers `json` and `logfmt` behind its pipeline.
    pub fn with_parsers(&self) -> [LogQl; 2] {
        let logfmt = Stage::Logfmt { is_strict: false, keeps_empty: false, picks: Vec::new() };
        [Stage::Json(Vec::new()), logfmt].map(|stage| {
            let mut query = self.clone();
            if let Tree::Logs(logs) = &mut query.tree {
                logs.stages.push((0, stage));
            }
            query
        })
    }

    /// The query for the table of its lines, by these labels or else by stream. The last columns
    /// are the number of lines and, with `has_bytes`, their size.
    pub fn totals(
        &self,
        keys: &KnownKeys,
        by: Option<&[String]>,
        has_bytes: bool,
    ) -> Result<Query, QueryError> {
        let text = |keys: &KnownKeys| {
            self.pipeline(keys).map(|pipeline| {
                let bytes =
                    format!(", sum(length(coalesce({}, ''))) as all.bytes", pipeline.line());
                let calls = format!("count() as all.lines{}", if has_bytes { &bytes } else { "" });
                let Some(by) = by else {
                    return format!(
                        "{} | {calls} by stream_labels() as labels",
                        pipeline.query.text()
                    );
                };
                let stream = |label: &String| labels::first_of(&labels::stream_fields(label, keys));
                let values = by.iter().map(|label| (stream(label), vector::column(label)));
                let groups =
                    values.filter(|it| it.0 != "null").map(|(it, name)| format!("{it} as {name}"));
                let groups = Vec::from_iter(groups).join(", ");
                let by = if groups.is_empty() { groups } else { format!(" by {groups}") };
                format!("{} | {calls}{by}", pipeline.query.text())
            })
        };
        keys.translate(|keys| query_of(text(keys), &self.text))
    }

    /// The metric query for the bytes of its lines in windows of a length, by some labels.
    pub fn volume(&self, labels: Vec<String>, range_ns: i64) -> Result<LogQl, QueryError> {
        let logs = self.logs().map_err(|error| in_query(error, &self.text))?.clone();
        let range = tree::RangeAggregation {
            function: "bytes_over_time",
            quantile: 0.0,
            logs,
            range_ns,
            offset_ns: 0,
            grouping: Some(Grouping { is_without: false, labels }),
            position: 0,
        };
        Ok(LogQl { text: self.text.clone(), tree: Tree::Metric(Metric::Range(Box::new(range))) })
    }

    /// The query for the table of its samples, which [`LogQl::series`] reads.
    pub fn samples(&self, keys: &KnownKeys, times: SampleTimes) -> Result<Query, QueryError> {
        keys.translate(|keys| query_of(self.metric(keys, times).0, &self.text))
    }

    /// The queries that count the forms of its lines. After [`LogQl::add_probe`] has got their
    /// tables, [`LogQl::samples`] may read the stored fields in the place of a parser.
    pub fn probes(&self, keys: &KnownKeys, times: SampleTimes) -> Result<Vec<Query>, QueryError> {
        let probes = self.metric(keys, times).1;
        probes.into_iter().map(|probe| query_of(Ok(probe), &self.text)).collect()
    }

    /// Adds the result of a probe to what is known of the records.
    pub fn add_probe(keys: &mut KnownKeys, probe: &Query, table: &dyn ResultTable) {
        if !table.is_partial() {
            let count = |row: Vec<Cell<'_>>| (row[0].text(), row[1].number().unwrap_or(0.0) as u64);
            keys.add_probe(probe.text(), table.rows().map(count).collect());
        }
    }

    /// The translation of a metric query, and its probes.
    fn metric(
        &self,
        keys: &KnownKeys,
        times: SampleTimes,
    ) -> (Translated<String>, BTreeSet<String>) {
        let context = Context { keys, is_pasted: false };
        let writer = MetricWriter::new(context, times.clause(), times.step_ns);
        let text = match &self.tree {
            Tree::Metric(metric) => writer.vector(metric, &[]).map(|vector| vector.text),
            Tree::Logs(_) => Err(LanguageError::new(0, "a metric query is expected here")),
        };
        (text, writer.probes.into_inner())
    }

    /// The labels of a row of a table of samples or totals.
    pub fn labels(table: &dyn ResultTable, row: &[Cell<'_>]) -> Labels {
        let mut labels = Labels::new();
        for (column, cell) in table.column_names().into_iter().zip(row) {
            let Some(text) = cell.text() else { continue };
            match (column, label_of(column)) {
                (vector::ALL, _) => {
                    labels.extend(serde_json::from_str::<Labels>(&text).unwrap_or_default());
                }
                (_, Some(label)) => drop(labels.insert(label.to_owned(), text)),
                _ => {}
            }
        }
        labels
    }

    /// The series of a table of samples, in the order of their first rows.
    pub fn series(table: &dyn ResultTable, times: SampleTimes) -> Vec<LokiSeries> {
        let mut all: indexmap::IndexMap<Labels, Vec<(i64, f64)>> = indexmap::IndexMap::new();
        let columns = table.column_names();
        let place = |name: &str| columns.iter().position(|column| *column == name);
        let Some((time, value)) = place("time").zip(place("value")) else { return Vec::new() };
        for row in table.rows() {
            let Cell::Time(start) = row[time] else { continue };
            let sample =
                (start.saturating_add(times.step_ns - 1), row[value].number().unwrap_or(f64::NAN));
            all.entry(LogQl::labels(table, &row)).or_default().push(sample);
        }
        all.values_mut().for_each(|samples| samples.sort_by_key(|(time, _)| *time));
        all.into_iter().collect()
    }
}

/// The translation of a text that was typed into needle; none if it is no LogQL. The buckets of a
/// metric query are as wide as its first range.
pub(super) fn pasted(text: &str, keys: &KnownKeys) -> Option<Translated<String>> {
    let (mut parser, context) = (Parser::new(text), Context { keys, is_pasted: true });
    Some(match parser.query() {
        Ok(Tree::Logs(logs)) if logs.selector.is_empty() || is_traceql(&logs, keys) => return None,
        Ok(Tree::Logs(logs)) => {
            parser_choice::pipeline(&logs, context, Output::Records).map(|it| it.query.text())
        }
        Ok(Tree::Metric(metric)) => {
            let step_ns = metric.range_ns().unwrap_or(PLAIN_STEP_NS);
            let every = format!("every {}", duration_text(step_ns));
            let vector = MetricWriter::new(context, every, step_ns).vector(&metric, &[]);
            // Only the aggregation of a range returns its rows by time.
            vector.map(
                |it| if it.text.contains("by time") { it.text + " | sort time" } else { it.text },
            )
        }
        Err(error) => Err(parser.is_certain.then_some(error)?),
    })
}

/// `{rootName="a"}` is valid in both languages. It is TraceQL, unless that key is stored.
fn is_traceql(logs: &Logs, keys: &KnownKeys) -> bool {
    let ([only], []) = (&logs.selector[..], &logs.stages[..]) else { return false };
    ["rootName", "rootServiceName", "statusMessage"].contains(&only.name.as_str())
        && !keys.has_label(&only.name)
}
