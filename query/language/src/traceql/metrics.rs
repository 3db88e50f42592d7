//! Translates the function of a metrics query into an aggregation, and reads its table.

use indexmap::IndexMap;
use needle_model::{TraceId, UnixNanos, Value, ValueKind};

use super::attribute::SpanAttribute;
use super::conditions::{Conditions, joined};
use super::tree::{Field, Function, Metrics, Test};
use crate::foreign::{Filter, KnownKeys, SampleTimes, Translated, name_text, negated, unsupported};
use crate::result_table::{Cell, ResultTable};

/// What Tempo calls the group of the spans without an attribute.
pub(super) const ABSENT: &str = "nil";
pub(super) const BUCKET: &str = "__bucket";

/// The samples of some labels.
#[derive(Clone, Debug, PartialEq)]
pub struct TempoSeries {
    /// Its labels.
    pub labels: Vec<(String, Value)>,
    /// Its values, each with its time.
    pub samples: Vec<(i64, f64)>,
    /// Some of its spans, the earliest first.
    pub exemplars: Vec<TempoExemplar>,
}

/// A span that counts in a series.
#[derive(Clone, Debug, PartialEq)]
pub struct TempoExemplar {
    /// Its trace.
    pub trace_id: TraceId,
    /// Its start.
    pub time: UnixNanos,
    /// Its height in the graph.
    pub value: f64,
}

impl Metrics {
    /// Whether its samples count spans.
    pub(super) fn is_count(&self) -> bool {
        matches!(self.function, Function::Rate | Function::Count | Function::Histogram(_))
    }

    /// Adds its steps. `every` is the clause for buckets of `step_ns`.
    pub(super) fn write(
        &self,
        query: &mut Filter,
        (keys, tests): (&KnownKeys, &[Test]),
        (every, step_ns): (&str, i64),
    ) -> Translated<()> {
        let value_of = |attribute| Conditions(keys).number_of(attribute, tests, 0);
        let unit = |attribute: &SpanAttribute| if attribute.is_duration() { " / 1s" } else { "" };
        let mut groups = Vec::new();
        for (place, attribute) in
            self.by.iter().enumerate().filter(|(at, it)| !self.by[..*at].contains(it))
        {
            let value = Conditions(keys)
                .selected(attribute, tests)
                .or(attribute.value(keys))
                .ok_or_else(|| unsupported(0, &format!("group {}", place + 1), ""))?;
            groups.push(format!("{value} as {}", name_text(&column_of(attribute))));
        }
        let calls = match &self.function {
            Function::Rate => format!("count() / {} as value", step_ns as f64 / 1e9),
            Function::Count => "count() as value".to_owned(),
            Function::Of(name, of) => format!("{name}({}){} as value", value_of(of)?, unit(of)),
            Function::Quantiles(of, shares) => {
                let (value, unit) = (value_of(of)?, unit(of));
                let call = |share: &f64| {
                    format!("p{}({value}){unit} as {}", percent(*share), quantile_column(*share))
                };
                Vec::from_iter(shares.iter().map(call)).join(", ")
            }
            Function::Histogram(of) => {
                let (nanos, seconds) =
                    if of.is_duration() { (" / 1ns", " / 1000000000") } else { ("", "") };
                let number = format!("{}{nanos}", value_of(of)?);
                query.computed(&format!("coalesce({number})>=2"));
                query.step(format!("set {BUCKET} = pow(2, -floor(-log2({number}))){seconds}"));
                groups.push(BUCKET.to_owned());
                "count() as value".to_owned()
            }
            Function::Compare(..) => {
                return Err(unsupported(0, "`compare()` here", "use `needle compare`"));
            }
        };
        let by =
            if groups.is_empty() { String::new() } else { format!(" by {}", groups.join(", ")) };
        query.step(format!("{calls}{by} {every}"));
        if matches!(&self.function, Function::Quantiles(..)) && !self.steps.is_empty() {
            return Err(unsupported(0, "a stage after `quantile_over_time`", ""));
        }
        self.steps.iter().for_each(|step| query.step(step.clone()));
        Ok(())
    }

    pub(super) fn series(
        &self,
        table: &dyn ResultTable,
        keys: &KnownKeys,
        times: SampleTimes,
    ) -> Vec<TempoSeries> {
        let columns = table.column_names();
        let place = |name: &str| columns.iter().position(|column| *column == name);
        let values: Vec<(String, Option<f64>)> = match &self.function {
            Function::Quantiles(_, shares) => {
                shares.iter().map(|it| (quantile_column(*it), Some(*it))).collect()
            }
            _ => vec![("value".to_owned(), None)],
        };
        let mut all = Collected::default();
        for row in table.rows() {
            let cell = |name: &str| place(name).map_or(&Cell::Null, |at| &row[at]);
            let label = |it: &SpanAttribute| (it.name(), typed(it, cell(&column_of(it)), keys));
            let mut labels = Vec::from_iter(self.by.iter().map(label));
            labels.extend(cell(BUCKET).number().map(|it| (BUCKET.to_owned(), Value::Double(it))));
            for (column, share) in &values {
                let share = share.map(|share| ("p".to_owned(), Value::Double(share)));
                let labels = labels.iter().cloned().chain(share).collect();
                all.add(labels, cell("time"), cell(column), times);
            }
        }
        let mut all = all.finish((self.is_count() && self.steps.is_empty()).then_some(times));
        for series in all.iter_mut().filter(|series| series.labels.is_empty()) {
            let name = match &self.function {
                Function::Rate => "rate".to_owned(),
                Function::Of(name, _) => format!("{name}_over_time"),
                _ => "count_over_time".to_owned(),
            };
            series.labels.push(("__name__".to_owned(), Value::String(name)));
        }
        all
    }
}

/// The step that counts the spans with each value of an attribute on both sides of `compare`.
pub(super) fn comparison_step(
    (selection, times): (&Field, Option<(i64, i64)>),
    attribute: &SpanAttribute,
    keys: &KnownKeys,
) -> Translated<String> {
    let mut terms = Conditions(keys).holds(selection, None)?;
    terms.extend(times.map(|(start, end)| (format!("timestamp>={start} timestamp<{end}"), true)));
    let (selected, value) =
        (format!("({})", joined(&terms)), Conditions(keys).value_of(attribute, 0)?);
    let others = negated(&selected);
    Ok(format!(
        "count(where {selected}) as selection, count(where {others}) as baseline \
         by {value} as value"
    ))
}

/// The most frequent values of each side in the table of [`comparison_step`], and their totals.
pub(super) fn comparison_series(
    table: &dyn ResultTable,
    (attribute, values_max): (&SpanAttribute, usize),
    keys: &KnownKeys,
    times: SampleTimes,
) -> Vec<TempoSeries> {
    let mut all = Vec::new();
    for (side, place) in [("selection", 2), ("baseline", 3)] {
        let labels = |side: String, value| {
            vec![("__meta_type".to_owned(), Value::String(side)), (attribute.name(), value)]
        };
        let (mut values, mut total) = (Collected::default(), Collected::default());
        for row in table.rows().filter(|row| row[1] != Cell::Null && row[place] != Cell::Int(0)) {
            values.add(
                labels(side.to_owned(), typed(attribute, &row[1], keys)),
                &row[0],
                &row[place],
                times,
            );
            total.add(
                labels(format!("{side}_total"), Value::String(ABSENT.to_owned())),
                &row[0],
                &row[place],
                times,
            );
        }
        let sum = |series: &TempoSeries| series.samples.iter().map(|(_, count)| count).sum::<f64>();
        values.0.sort_by(|_, one, _, other| sum(other).total_cmp(&sum(one)));
        values.0.truncate(values_max);
        all.extend([values, total].into_iter().flat_map(|it| it.finish(Some(times))));
    }
    all
}

/// Series by the text of their labels.
#[derive(Default)]
struct Collected(IndexMap<String, TempoSeries>);

impl Collected {
    fn add(
        &mut self,
        labels: Vec<(String, Value)>,
        start: &Cell<'_>,
        value: &Cell<'_>,
        times: SampleTimes,
    ) {
        let (Cell::Time(start), Some(value)) = (start, value.number()) else { return };
        let series = self.0.entry(format!("{labels:?}")).or_insert(TempoSeries {
            labels,
            samples: Vec::new(),
            exemplars: Vec::new(),
        });
        let time = start.saturating_add(times.step_ns - 1);
        match series.samples.last_mut().filter(|(last, _)| *last == time) {
            Some((_, sum)) => *sum += value,
            None => series.samples.push((time, value)),
        }
    }

    /// With times, a series has 0 at those without spans.
    fn finish(self, filled: Option<SampleTimes>) -> Vec<TempoSeries> {
        let mut all = Vec::from_iter(self.0.into_values());
        for series in &mut all {
            series.samples.sort_by_key(|(time, _)| *time);
            let Some(SampleTimes { first_ns, step_ns, count }) = filled else { continue };
            let known = std::mem::take(&mut series.samples);
            let value =
                |time| known.binary_search_by_key(&time, |it| it.0).map_or(0.0, |at| known[at].1);
            series.samples.extend(
                (0..count).map(|at| first_ns + at * step_ns).map(|time| (time, value(time))),
            );
        }
        all
    }
}

/// Without its dot, a name could be that of another column.
fn column_of(attribute: &SpanAttribute) -> String {
    attribute.name().replace(':', ".")
}

fn percent(share: f64) -> f64 {
    (share * 1e12).round() / 1e10
}

fn quantile_column(share: f64) -> String {
    format!("p{}", percent(share))
}

/// The label of the spans without an attribute.
pub(super) fn absent_label(attribute: &SpanAttribute) -> Value {
    let is_empty =
        attribute.is("statusMessage") || attribute.name().starts_with("instrumentation:");
    Value::String(if is_empty { "" } else { ABSENT }.to_owned())
}

/// The value of a group, which is a text, in the type that its attribute has.
pub(super) fn typed(attribute: &SpanAttribute, group: &Cell<'_>, keys: &KnownKeys) -> Value {
    let Some(text) = group.text() else { return absent_label(attribute) };
    let kinds = attribute.kinds(keys).unwrap_or_default();
    let are_all =
        |wanted: &[ValueKind]| !kinds.is_empty() && kinds.iter().all(|it| wanted.contains(it));
    let typed = match group {
        Cell::Int(number) => Some(Value::Int(*number)),
        _ if are_all(&[ValueKind::Int]) => text.parse().ok().map(Value::Int),
        _ if are_all(&[ValueKind::Int, ValueKind::Double]) => text.parse().ok().map(Value::Double),
        _ if are_all(&[ValueKind::Bool]) => text.parse().ok().map(Value::Bool),
        _ => None,
    };
    typed.unwrap_or(Value::String(text))
}
