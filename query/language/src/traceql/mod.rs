//! Translates TraceQL into needle's language. `docs/grafana.md` says what is supported.

mod attribute;
mod conditions;
mod exemplars;
mod metrics;
mod parser;
#[cfg(test)]
mod tests;
mod tree;

use needle_model::{Span, TraceId, Value, ValueKind};

pub use self::attribute::{AttributeScope, SpanAttribute};
use self::conditions::{Conditions, Terms};
pub use self::exemplars::ExemplarTargets;
pub use self::metrics::{TempoExemplar, TempoSeries};
use self::parser::Parser;
use self::tree::{Function, Metrics, Tree};
use super::error::LanguageError;
use super::foreign::{Filter, KnownKeys, SampleTimes, Translated, name_text, query_of};
use super::query::{Query, in_query};
use crate::query_error::QueryError;
use crate::result_table::{Cell, ResultTable};

/// The buckets of a metrics query that was typed into needle.
const PASTED_BUCKETS: (&str, i64) = ("every 1m", 60_000_000_000);

/// A parsed query in TraceQL.
#[derive(Clone, Debug)]
pub struct TraceQl {
    text: String,
    tree: Tree,
}

impl Tree {
    fn filter(&self, keys: &KnownKeys) -> Translated<Filter> {
        let mut query = Filter::default();
        query.stored("kind:span".to_owned());
        add_terms(&mut query, Conditions(keys).spans(&self.spans, &Terms::new())?);
        Ok(query)
    }
}

fn add_terms(query: &mut Filter, terms: Terms) {
    for (term, is_stored) in terms {
        if is_stored {
            query.stored(term);
        } else {
            query.computed(&term);
        }
    }
}

impl TraceQl {
    /// Parses a query. An empty one selects all spans.
    pub fn parse(text: &str) -> Result<TraceQl, QueryError> {
        let text = if text.trim().is_empty() { "{}" } else { text };
        let tree = Parser::new(text).query().map_err(|error| in_query(error, text))?;
        Ok(TraceQl { text: text.to_owned(), tree })
    }

    /// Parses a query that is still being typed. Its unfinished conditions are left out.
    pub fn parse_unfinished(text: &str) -> Result<TraceQl, QueryError> {
        TraceQl::parse(text).or_else(|_| {
            let inner = text.trim().trim_start_matches('{').trim_end_matches('}');
            let is_whole =
                |it: &&str| !it.trim().is_empty() && TraceQl::parse(&format!("{{{it}}}")).is_ok();
            let whole = Vec::from_iter(inner.split("&&").filter(is_whole)).join("&&");
            TraceQl::parse(&format!("{{{whole}}}")).or_else(|_| TraceQl::parse(""))
        })
    }

    /// The query for the table of the traces with a span that began before a time and had not ended
    /// yet. The earlier a span began, the longer it must be, which the indexes of durations answer.
    pub fn traces_running_at(time_ns: i64) -> Result<Query, QueryError> {
        let ages = [0, 1, 10, 100, 1_000].map(|seconds: i64| seconds * 1_000_000_000);
        let mut terms = Vec::from_iter(ages.windows(2).map(|ages| {
            format!("(timestamp>={} needle.duration>={}ns)", time_text(time_ns - ages[1]), ages[0])
        }));
        terms.push(format!("needle.duration>={}ns", ages[ages.len() - 1]));
        let (terms, time) = (terms.join(" OR "), time_text(time_ns));
        let ends = format!("set timestamp = timestamp + needle.duration | where timestamp>={time}");
        let text = format!("kind:span ({terms}) | {ends} | count() by trace_id");
        Query::native(&text).map_err(|error| in_query(error, &text))
    }

    /// Whether it returns samples instead of spans.
    pub fn is_metrics(&self) -> bool {
        self.tree.metrics.is_some()
    }

    /// Whether it ends in `compare()`, which needs a query for each attribute.
    pub fn is_comparison(&self) -> bool {
        matches!(self.tree.metrics, Some(Metrics { function: Function::Compare(..), .. }))
    }

    /// The attributes that it tests or selects.
    pub fn shown(&self) -> &[SpanAttribute] {
        &self.tree.shown
    }

    fn query(
        &self,
        keys: &KnownKeys,
        add: impl FnOnce(&mut Filter) -> Translated<()>,
    ) -> Result<Query, QueryError> {
        let text =
            self.tree.filter(keys).and_then(|mut query| add(&mut query).map(|()| query.text()));
        query_of(text, &self.text)
    }

    /// The query for its spans, of all traces or of some. Only the latter have computed values.
    pub fn spans(&self, keys: &KnownKeys, traces: &[TraceId]) -> Result<Query, QueryError> {
        self.query(keys, |query| {
            let ids = Vec::from_iter(traces.iter().map(TraceId::to_string)).join(" OR ");
            query.stored(if ids.is_empty() { "*".to_owned() } else { format!("trace_id:({ids})") });
            for attribute in self.shown().iter().filter(|_| !traces.is_empty()) {
                let children = attribute.value(keys).filter(|_| attribute.is("span:childCount"));
                if let Some(value) =
                    Conditions(keys).selected(attribute, &self.tree.tests).or(children)
                {
                    query.step(format!("set {} = {value}", name_text(&attribute.shown_key())));
                }
            }
            for attribute in &self.tree.groups {
                let value = Conditions(keys).value_of(attribute, 0)?;
                if !traces.is_empty() {
                    query.step(attribute.step_to_read(&value));
                }
            }
            Ok(())
        })
    }

    /// The attributes of the set that has a span, such as `by(span.k)` with its value
    /// (`GroupOperation` in Tempo's `pkg/traceql`).
    pub fn group_of(&self, span: &Span) -> Vec<(String, Value)> {
        let absent = || Value::String(metrics::ABSENT.to_owned());
        let groups = self.tree.groups.iter();
        groups
            .map(|it| (format!("by({})", it.name()), it.read(span).unwrap_or_else(absent)))
            .collect()
    }

    /// The query for the table of the values of an attribute, which [`TraceQl::values`] reads.
    pub fn values_query(
        &self,
        keys: &KnownKeys,
        attribute: &SpanAttribute,
    ) -> Result<Query, QueryError> {
        self.query(keys, |query| {
            let value = match attribute.key.as_str() {
                "rootName" | "rootServiceName" if attribute.scope == AttributeScope::Intrinsic => {
                    query.stored("is:root".to_owned());
                    if attribute.is("rootName") { "span.name" } else { "service" }.to_owned()
                }
                _ => Conditions(keys).value_of(attribute, 0)?,
            };
            let is_plain = |kinds: Vec<ValueKind>| {
                kinds.iter().all(|kind| *kind == kinds[0] && *kind != ValueKind::Array)
            };
            query.step(match attribute.part(keys).map(|(part, key)| format!("{part}s({key})")) {
                None if attribute.kinds(keys).is_some_and(is_plain) => {
                    format!("count() by {value} as value")
                }
                list => format!(
                    "set v = {} | expand v | count() by concat(v), type(v)",
                    list.unwrap_or(value)
                ),
            });
            Ok(())
        })
    }

    /// The values in such a table, the most frequent first.
    pub fn values<'a>(
        table: &'a dyn ResultTable,
        keys: &'a KnownKeys,
        attribute: &'a SpanAttribute,
    ) -> impl Iterator<Item = Value> + 'a {
        let present = table.rows().filter(|row| row[0] != Cell::Null);
        let value = move |row: Vec<Cell<'_>>| match (&row[..], row[0].text()) {
            ([_, kind, _], Some(text)) if kind.text().is_some_and(|kind| kind != "text") => {
                Value::from_json(&text).unwrap_or(Value::String(text))
            }
            ([_, _, _], Some(text)) => Value::String(text),
            _ => metrics::typed(attribute, &row[0], keys),
        };
        present.map(value)
    }

    /// The query for the table of its samples, which [`TraceQl::series`] reads. A comparison has
    /// one for each attribute.
    pub fn samples(
        &self,
        keys: &KnownKeys,
        times: SampleTimes,
        compared: Option<&SpanAttribute>,
    ) -> Result<Query, QueryError> {
        self.query(keys, |query| match (&self.tree.metrics, compared) {
            (
                Some(Metrics { function: Function::Compare(selection, _, range), .. }),
                Some(attribute),
            ) => {
                let step = metrics::comparison_step((selection, *range), attribute, keys)?;
                query.step(format!("{step} {}", times.clause()));
                Ok(())
            }
            (Some(metrics), _) => {
                metrics.write(query, (keys, &self.tree.tests), (&times.clause(), times.step_ns))
            }
            (None, _) => Err(LanguageError::new(0, "a function is expected, as in `{} | rate()`")),
        })
    }

    /// The series of a table of samples.
    pub fn series(
        &self,
        table: &dyn ResultTable,
        keys: &KnownKeys,
        times: SampleTimes,
        compared: Option<&SpanAttribute>,
    ) -> Vec<TempoSeries> {
        match (&self.tree.metrics, compared) {
            (
                Some(Metrics { function: Function::Compare(_, values_max, _), .. }),
                Some(attribute),
            ) => metrics::comparison_series(table, (attribute, *values_max), keys, times),
            (Some(metrics), _) => metrics.series(table, keys, times),
            (None, _) => Vec::new(),
        }
    }

    /// The number of exemplars that its hint asks for.
    pub fn exemplars_hint(&self) -> Option<usize> {
        self.tree.exemplars
    }

    /// The samples that are to get exemplars, at most so many, divided into searches.
    pub fn exemplar_targets(&self, all: &[TempoSeries], wanted: usize) -> Vec<ExemplarTargets> {
        let metrics = self.tree.metrics.as_ref().filter(|_| !self.is_comparison());
        metrics.map(|metrics| metrics.exemplar_targets(all, wanted)).unwrap_or_default()
    }

    /// The query for the spans that [`TraceQl::add_exemplars`] reads.
    pub fn exemplar_spans(
        &self,
        keys: &KnownKeys,
        targets: &ExemplarTargets,
    ) -> Result<Query, QueryError> {
        self.query(keys, |query| {
            let Some(metrics) = &self.tree.metrics else { return Ok(()) };
            metrics.write_exemplar_search(query, keys, &self.tree.tests, targets)
        })
    }

    /// Makes exemplars of the spans that a search has found, at most one for each of its samples.
    /// Returns the samples that need another search.
    pub fn add_exemplars(
        &self,
        all: &mut [TempoSeries],
        targets: &ExemplarTargets,
        spans: &[Span],
    ) -> Option<ExemplarTargets> {
        self.tree.metrics.as_ref()?.add_exemplars(all, targets, spans)
    }
}

fn time_text(time_ns: i64) -> String {
    format!(
        "\"{}\"",
        jiff::Timestamp::UNIX_EPOCH + jiff::SignedDuration::from_nanos(time_ns.max(0))
    )
}

/// The translation of a text that was typed into needle; none if it is no TraceQL.
pub(super) fn pasted(text: &str, keys: &KnownKeys) -> Option<Translated<String>> {
    let mut parser = Parser::new(text);
    Some(match parser.query() {
        Ok(tree) => tree.filter(keys).and_then(|mut query| {
            let written = tree
                .metrics
                .iter()
                .try_for_each(|it| it.write(&mut query, (keys, &tree.tests), PASTED_BUCKETS));
            written.map(|()| query.text())
        }),
        Err(error) => Err(parser.is_certain.then_some(error)?),
    })
}
