//! Chooses *exemplars*: spans that lead from a sample of a series to a trace.
//!
//! The query for the samples often reads no span at all. So a few searches follow it, each for the
//! newest spans of one step. Their number does not grow with the time range or with the series.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{Span, Value};

use super::attribute::SpanAttribute;
use super::metrics::{BUCKET, TempoExemplar, TempoSeries};
use super::tree::{Function, Metrics};

/// The searches for the exemplars of an answer.
const SEARCHES_MAX: usize = 8;

impl Metrics {
    /// The attribute that its function computes with.
    pub(super) fn measured(&self) -> Option<&SpanAttribute> {
        match &self.function {
            Function::Of(_, of) | Function::Quantiles(of, _) | Function::Histogram(of) => Some(of),
            Function::Rate | Function::Count | Function::Compare(..) => None,
        }
    }

    /// Divides the times with spans into parts, and returns that of the highest sample of each.
    pub(super) fn exemplar_times(&self, all: &[TempoSeries], wanted: usize) -> Vec<i64> {
        let mut peaks = BTreeMap::<i64, f64>::new();
        let samples = all.iter().flat_map(|series| &series.samples);
        for (time, value) in samples.filter(|(_, value)| *value != 0.0 || !self.is_count()) {
            let peak = peaks.entry(*time).or_insert(*value);
            *peak = peak.max(*value);
        }
        let peaks = Vec::from_iter(peaks);
        let parts = wanted.min(SEARCHES_MAX);
        let highest = |part: usize| {
            let own = &peaks[part * peaks.len() / parts..(part + 1) * peaks.len() / parts];
            own.iter().max_by(|one, other| one.1.total_cmp(&other.1)).map(|(time, _)| *time)
        };
        (0..parts).filter_map(highest).collect()
    }

    /// Makes exemplars of the spans of the step that ends at a time, at most one for a series.
    pub(super) fn add_exemplars(
        &self,
        all: &mut [TempoSeries],
        time_ns: i64,
        spans: &[Span],
        wanted: usize,
    ) {
        let mut served = BTreeSet::new();
        for span in spans {
            if served.len() < wanted
                && let Some((place, exemplar)) = self.exemplar(all, time_ns, span)
                && served.insert(place)
            {
                all[place].exemplars.push(exemplar);
            }
        }
    }

    /// The place of the series that counts a span, and the span as its exemplar.
    fn exemplar(
        &self,
        all: &[TempoSeries],
        time_ns: i64,
        span: &Span,
    ) -> Option<(usize, TempoExemplar)> {
        let groups =
            self.by.iter().map(|attribute| Some((attribute.name(), attribute.read(span)?)));
        let mut labels = groups.collect::<Option<Vec<_>>>()?;
        let mut own = 0.0;
        if let Some(attribute) = self.measured() {
            let number = number_of(&attribute.read(span)?)?;
            let unit = if attribute.is_duration() { 1e9 } else { 1.0 };
            own = number / unit;
            if matches!(self.function, Function::Histogram(_)) {
                let bucket = (number >= 2.0).then(|| number.log2().ceil().exp2() / unit)?;
                labels.push((BUCKET.to_owned(), Value::Double(bucket)));
            }
        }
        let samples = all.iter().enumerate().filter_map(|(place, series)| {
            let at = series.samples.binary_search_by_key(&time_ns, |(time, _)| *time).ok()?;
            let is_own = labels.iter().zip(&series.labels).all(|(a, b)| is_equal(&a.1, &b.1));
            is_own.then_some((place, series.samples[at].1))
        });
        // Only quantiles have several series for a span. The nearest gets it.
        let distance = |sample: f64| (sample - own).abs();
        let (place, sample) = samples.min_by(|a, b| distance(a.1).total_cmp(&distance(b.1)))?;
        let exemplar = TempoExemplar {
            trace_id: span.common.trace_id?,
            time: span.common.time,
            // That of a count lies on its graph (`attachExemplars` in Tempo's `modules/frontend`).
            value: if self.is_count() { sample } else { own },
        };
        Some((place, exemplar))
    }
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
