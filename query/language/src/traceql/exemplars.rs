//! Chooses *exemplars*: spans that lead from a sample of a series to a trace.
//!
//! The query for the samples often reads no span at all. So a few searches follow it, each for
//! spans that explain some samples of one step. Their number does not grow with the time range or
//! with the series.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use needle_model::{Span, Value, ValueKind};

use super::attribute::SpanAttribute;
use super::conditions::{Conditions, Terms, either};
use super::metrics::{ABSENT, BUCKET, TempoExemplar, TempoSeries, absent_label};
use super::parser::{KINDS, STATUSES};
use super::tree::{Constant, Function, Metrics, Test};
use crate::foreign::{Filter, KnownKeys, Translated, single_quoted};

/// The steps of an answer that have exemplars.
const STEPS_MAX: usize = 8;
/// The spans that one search reads: for each sample, and in all.
const SPANS_PER_SAMPLE: usize = 3;
const SPANS_MAX: usize = 24;
/// The share by which rounding may have moved a sample beyond the values of its spans.
const ROUNDING: f64 = 1e-10;

/// The samples of one step for which one search finds exemplars.
#[derive(Clone, Debug)]
pub struct ExemplarTargets {
    /// The end of the step.
    pub time_ns: i64,
    samples: Vec<Target>,
}

impl ExemplarTargets {
    /// The number of spans that the search reads.
    pub fn limit(&self) -> usize {
        (self.samples.len() * SPANS_PER_SAMPLE).min(SPANS_MAX)
    }
}

/// A sample that is to get an exemplar.
#[derive(Clone, Debug)]
struct Target {
    /// The place of its series in the answer.
    place: usize,
    labels: Vec<(String, Value)>,
    height: Height,
}

/// The height of a sample in the graph.
#[derive(Clone, Copy, Debug)]
struct Height {
    /// The upper bound of its bucket; 0 outside of a histogram.
    bucket: f64,
    value: f64,
}

impl Height {
    fn compare(self, other: Height) -> Ordering {
        self.bucket.total_cmp(&other.bucket).then(self.value.total_cmp(&other.value))
    }
}

impl Metrics {
    /// The attribute that its function computes with.
    pub(super) fn measured(&self) -> Option<&SpanAttribute> {
        match &self.function {
            Function::Of(_, of) | Function::Quantiles(of, _) | Function::Histogram(of) => Some(of),
            Function::Rate | Function::Count | Function::Compare(..) => None,
        }
    }

    /// The measured value that is 1 in the graph.
    fn unit(&self) -> f64 {
        if self.measured().is_some_and(SpanAttribute::is_duration) { 1e9 } else { 1.0 }
    }

    /// The height of a sample; none if it has no spans.
    fn height(&self, series: &TempoSeries, value: f64) -> Option<Height> {
        let bucket = series.labels.last().filter(|it| it.0 == BUCKET);
        let bucket = bucket.and_then(|it| number_of(&it.1)).unwrap_or(0.0);
        (value != 0.0 || !self.is_count()).then_some(Height { bucket, value })
    }

    /// Divides the times with spans into parts, and returns that of the highest sample of each.
    fn peak_times(&self, all: &[TempoSeries], parts: usize) -> Vec<i64> {
        let mut peaks = BTreeMap::new();
        for series in all {
            for (time, value) in &series.samples {
                let Some(height) = self.height(series, *value) else { continue };
                let peak = peaks.entry(*time).or_insert(height);
                if height.compare(*peak).is_gt() {
                    *peak = height;
                }
            }
        }
        let peaks = Vec::from_iter(peaks);
        let highest = |part: usize| {
            let own = &peaks[part * peaks.len() / parts..(part + 1) * peaks.len() / parts];
            own.iter().max_by(|one, other| one.1.compare(other.1)).map(|(time, _)| *time)
        };
        (0..parts).filter_map(highest).collect()
    }

    /// Plans the searches: first one for each peak alone, whose spans may be rare, then one for the
    /// next highest samples of its step.
    pub(super) fn exemplar_targets(
        &self,
        all: &[TempoSeries],
        wanted: usize,
    ) -> Vec<ExemplarTargets> {
        let times = self.peak_times(all, wanted.min(STEPS_MAX));
        let mut peaks = Vec::new();
        let mut others = Vec::new();
        for &time_ns in &times {
            let mut heights =
                Vec::from_iter(all.iter().enumerate().filter_map(|(place, series)| {
                    let at =
                        series.samples.binary_search_by_key(&time_ns, |(time, _)| *time).ok()?;
                    Some((place, self.height(series, series.samples[at].1)?))
                }));
            heights.sort_by(|one, other| other.1.compare(one.1));
            heights.truncate((wanted / times.len()).min(SPANS_MAX));
            let mut samples = heights.into_iter().map(|(place, height)| Target {
                place,
                labels: all[place].labels.clone(),
                height,
            });
            peaks.push(ExemplarTargets { time_ns, samples: Vec::from_iter(samples.next()) });
            others.push(ExemplarTargets { time_ns, samples: samples.collect() });
        }
        peaks.into_iter().chain(others).filter(|it| !it.samples.is_empty()).collect()
    }

    /// The measured values of the spans that explain a sample.
    fn explaining(&self, height: Height) -> RangeInclusive<f64> {
        let value = height.value * self.unit();
        let slack = value.abs() * ROUNDING;
        let bucket = (height.bucket * self.unit()).round();
        match self.function {
            Function::Histogram(_) => (bucket / 2.0).next_up().max(2.0)..=bucket,
            Function::Of("sum", _) => f64::NEG_INFINITY..=f64::INFINITY,
            Function::Of("min", _) => f64::NEG_INFINITY..=value + slack,
            _ => value - slack..=f64::INFINITY,
        }
    }

    /// The terms for the spans that count in the series of a sample, and explain it.
    fn target_terms(&self, target: &Target, keys: &KnownKeys, tests: &[Test]) -> Translated<Terms> {
        let mut terms = Terms::new();
        for (attribute, (_, label)) in self.by.iter().zip(&target.labels) {
            terms.extend(label_terms(attribute, label, keys, tests)?);
        }
        let Some(measured) = self.measured() else { return Ok(terms) };
        let (low, high) = self.explaining(target.height).into_inner();
        for (operator, exact, whole) in [(">=", low, low.ceil()), ("<=", high, high.floor())] {
            let bound = if measured.is_duration() { whole } else { exact };
            if bound.is_finite() {
                let bound = Constant::Number(bound.to_string());
                terms.extend(Conditions(keys).compared(measured, operator, &bound, 0)?);
            }
        }
        Ok(terms)
    }

    /// Narrows a query to the spans for some samples, and computes what is read of them.
    pub(super) fn write_exemplar_search(
        &self,
        query: &mut Filter,
        keys: &KnownKeys,
        tests: &[Test],
        targets: &ExemplarTargets,
    ) -> Translated<()> {
        let sides = targets.samples.iter().map(|it| self.target_terms(it, keys, tests));
        let sides = sides.collect::<Translated<Vec<_>>>()?;
        super::add_terms(
            query,
            if let [only] = &sides[..] { only.clone() } else { either(&sides) },
        );
        for attribute in self.by.iter().chain(self.measured()).filter(|it| !it.is_plain()) {
            query.step(attribute.step_to_read(&selected(attribute, keys, tests)?));
        }
        if let Some(of) = self.summand() {
            let value = Conditions(keys).number_of(of, tests, 0)?;
            query.step(format!("set summand.value = {value}"));
            query.step(format!("sort -summand.value | limit {}", targets.limit()));
        }
        Ok(())
    }

    /// The attribute that a sum or a mean adds up. Its largest value explains the sample.
    fn summand(&self) -> Option<&SpanAttribute> {
        self.measured().filter(|_| matches!(self.function, Function::Of("sum" | "avg", _)))
    }

    /// Gives each sample its largest summand, or else the nearest span, as its exemplar. Returns
    /// the samples without one, if the spans of the others have filled the search.
    pub(super) fn add_exemplars(
        &self,
        all: &mut [TempoSeries],
        targets: &ExemplarTargets,
        spans: &[Span],
    ) -> Option<ExemplarTargets> {
        let mut samples = Vec::new();
        for target in &targets.samples {
            let rank = |it: &TempoExemplar| match self.summand() {
                Some(_) => -it.value,
                None => (it.value - target.height.value).abs(),
            };
            let found = spans.iter().filter_map(|span| self.exemplar(target, span));
            let exemplars = &mut all[target.place].exemplars;
            match found.min_by(|one, other| rank(one).total_cmp(&rank(other))) {
                Some(best) => exemplars.push(best),
                None => samples.push(target.clone()),
            }
            exemplars.sort_by_key(|it| it.time);
        }
        let has_progress = (1..targets.samples.len()).contains(&samples.len());
        (has_progress && spans.len() >= targets.limit())
            .then_some(ExemplarTargets { time_ns: targets.time_ns, samples })
    }

    /// A span as an exemplar; none unless it counts in the series and explains the sample.
    fn exemplar(&self, target: &Target, span: &Span) -> Option<TempoExemplar> {
        let mut groups = self
            .by
            .iter()
            .map(|it| it.read(span).unwrap_or_else(|| absent_label(it)))
            .zip(&target.labels);
        if !groups.all(|(value, (_, label))| is_equal(&value, label)) {
            return None;
        }
        let explaining = self.explaining(target.height);
        let own = match self.measured() {
            Some(of) => number_of(&of.read(span)?).filter(|it| explaining.contains(it))?,
            None => 0.0,
        };
        Some(TempoExemplar {
            trace_id: span.common.trace_id?,
            time: span.common.time,
            // That of a count lies on its graph (`attachExemplars` in Tempo's `modules/frontend`).
            value: if self.is_count() { target.height.value } else { own / self.unit() },
        })
    }
}

/// The value of an attribute as the samples have read it.
fn selected(attribute: &SpanAttribute, keys: &KnownKeys, tests: &[Test]) -> Translated<String> {
    let first = Conditions(keys).value_of(attribute, 0)?;
    Ok(Conditions(keys).selected(attribute, tests).unwrap_or(first))
}

/// The terms for the spans with a label. They can use an index if the type of its value is known.
fn label_terms(
    attribute: &SpanAttribute,
    label: &Value,
    keys: &KnownKeys,
    tests: &[Test],
) -> Translated<Terms> {
    let text = label.text();
    let word = STATUSES.iter().chain(&KINDS).find(|word| **word == text);
    let is_word = attribute.is("status") || attribute.is("kind");
    let is_text =
        attribute.kinds(keys).is_some_and(|all| all.iter().all(|it| *it == ValueKind::String));
    let is_plain_text = is_text && attribute.is_plain() && !is_word && !attribute.is_duration();
    let constant = match (label, word) {
        (Value::Int(_) | Value::Double(_), _) => Constant::Number(text),
        (Value::Bool(truth), _) => Constant::Bool(*truth),
        (_, Some(word)) if is_word => Constant::Word(word),
        _ if is_plain_text && text != ABSENT => Constant::Text(text),
        _ => {
            let value = selected(attribute, keys, tests)?;
            let absent = single_quoted(&absent_label(attribute).text());
            let text = single_quoted(&text);
            return Ok(vec![(
                format!("concat(coalesce({value}, {absent})):concat({text})"),
                false,
            )]);
        }
    };
    Conditions(keys).compared(attribute, "=", &constant, 0)
}

fn number_of(value: &Value) -> Option<f64> {
    match value {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) if number.is_finite() => Some(*number),
        _ => None,
    }
}

/// Whether a value of a span is that of a label, which may have another type.
fn is_equal(value: &Value, label: &Value) -> bool {
    match (value, label) {
        (Value::String(value), Value::String(label)) => value == label,
        (_, Value::Double(label)) => number_of(value) == Some(*label),
        _ => value.text() == label.text(),
    }
}
