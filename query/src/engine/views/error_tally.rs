//! Counts the errors of one group, with their requests, labels and first times.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::UnixNanos;

use crate::limits::ERROR_EXAMPLES;
use crate::search::error_records::{Occurrence, Shape};

/// The labels that a title names.
const LABELS_SHOWN: usize = 3;

/// Counts errors.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    pub(super) count: u64,
    pub(super) trend: BTreeMap<usize, u64>,
    pub(super) first: Option<UnixNanos>,
    pub(super) first_version: Option<(UnixNanos, String)>,
    /// The newest first.
    pub(super) newest: Vec<Occurrence>,
    /// The hashes of their requests. In a merged group they are ascending and different.
    pub(super) requests: Vec<u64>,
    /// The hashes of the traces of those that are background calls.
    pub(super) background: Vec<u64>,
    /// The first labels by name: one more than a title names.
    labels: BTreeSet<String>,
}

impl Tally {
    pub(super) fn add(&mut self, shape: &Shape, record: Occurrence, bucket: usize) {
        self.count += 1;
        *self.trend.entry(bucket).or_default() += 1;
        self.see(record);
        let traces = if shape.is_background { &mut self.background } else { &mut self.requests };
        traces.extend(record.request);
        shape.label.iter().for_each(|label| self.see_label(label));
    }

    pub(super) fn include(&mut self, other: &Tally) {
        self.count += other.count;
        self.requests.extend(&other.requests);
        self.background.extend(&other.background);
        other.labels.iter().for_each(|label| self.see_label(label));
        other.trend.iter().for_each(|(at, count)| *self.trend.entry(*at).or_default() += count);
        other.newest.iter().for_each(|record| self.see(*record));
        self.first = self.first.into_iter().chain(other.first).min();
        self.first_version =
            self.first_version.take().into_iter().chain(other.first_version.clone()).min();
    }

    pub(super) fn see_first(&mut self, time: UnixNanos, version: Option<&str>) {
        self.first = self.first.into_iter().chain([time]).min();
        let known = self.first_version.as_ref().map(|(time, version)| (*time, version.as_str()));
        if let Some(version) = version.filter(|it| known.is_none_or(|known| (time, *it) < known)) {
            self.first_version = Some((time, version.to_owned()));
        }
    }

    /// The number of hashes that it holds.
    pub(super) fn hashes(&self) -> usize {
        self.requests.len() + self.background.len()
    }

    /// A message that begins with the name of the spans, with their labels in place of the name.
    pub(super) fn title(&self, message: &str, name: &str) -> Option<String> {
        let rest = message.strip_prefix(name).filter(|it| it.is_empty() || it.starts_with(": "))?;
        let mut labels = Vec::from_iter(self.labels.iter().map(String::as_str));
        labels.iter_mut().skip(LABELS_SHOWN).for_each(|label| *label = "…");
        (!labels.is_empty()).then(|| labels.join(", ") + rest)
    }

    fn see_label(&mut self, label: &str) {
        if !self.labels.contains(label) {
            self.labels.insert(label.to_owned());
        }
        if self.labels.len() > LABELS_SHOWN + 1 {
            self.labels.pop_last();
        }
    }

    fn see(&mut self, record: Occurrence) {
        self.newest.insert(self.newest.partition_point(|known| *known > record), record);
        self.newest.truncate(ERROR_EXAMPLES);
    }
}
