//! Counts the errors of one group, with their requests, labels and first times.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordId, UnixNanos};

use crate::limits::ERROR_EXAMPLES;
use crate::search::error_records::{Occurrence, Shape};

/// The labels that a title names.
const LABELS_SHOWN: usize = 3;

/// An error that leads to a journey.
#[derive(Clone, Copy, Debug)]
pub(super) struct JourneyError {
    /// The hash of its trace id, or else of its request id.
    pub(super) hash: u64,
    pub(super) record: (RecordId, UnixNanos),
    pub(super) has_trace: bool,
}

/// Counts errors.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    pub(super) count: u64,
    pub(super) trend: BTreeMap<usize, u64>,
    pub(super) first: Option<UnixNanos>,
    pub(super) first_version: Option<(UnixNanos, String)>,
    /// The newest first.
    pub(super) newest: Vec<Occurrence>,
    /// Those with an id. A merged group has one for each id, ascending by its hash.
    pub(super) journeys: Vec<JourneyError>,
    /// The failed access lines without an id. Each is a request.
    pub(super) lines_without_id: u64,
    /// Whether errors were left out, because others explain them.
    pub(super) has_explained: bool,
    /// The first labels by name: one more than a title names.
    labels: BTreeSet<String>,
}

impl Tally {
    pub(super) fn add(&mut self, shape: &Shape, record: Occurrence, bucket: usize) {
        self.count += 1;
        *self.trend.entry(bucket).or_default() += 1;
        self.see(record);
        self.lines_without_id += u64::from(shape.is_failed_line && record.request.is_none());
        self.journeys.extend(record.request.map(|hash| JourneyError {
            hash,
            record: (record.id, record.time),
            has_trace: shape.has_trace,
        }));
        shape.label.iter().for_each(|label| self.see_label(label));
    }

    pub(super) fn include(&mut self, other: &Tally) {
        self.count += other.count;
        self.lines_without_id += other.lines_without_id;
        self.has_explained |= other.has_explained;
        self.journeys.extend(&other.journeys);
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
