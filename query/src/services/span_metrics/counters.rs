//! Holds a bounded number of counters.

use std::collections::{BTreeMap, BTreeSet};

use needle_storage::model::{RecordId, RecordsView, StatusCode, UnixNanos};
use serde::{Deserialize, Serialize};

/// The upper bounds of the buckets of a histogram, in seconds. They are Tempo's defaults.
pub const LATENCY_BOUNDS_S: [f64; 14] = [
    0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192,
    16.384,
];
/// Groups of spans with their own name, and pairs of services. A quarter as many more keep their
/// first label, and all others share one.
const GROUPS_MAX: usize = 2_000;
/// The label of those that have no group of their own.
const OTHER: &str = "(other)";
/// A label is cut after so many characters.
const LABEL_CHARS_MAX: usize = 256;
/// A group without new spans gives up its place after this time.
const IDLE_MAX_NS: u64 = 86_400_000_000_000;
/// Between the labels in the key of a group.
const SEPARATOR: char = '\u{1f}';

/// The counters of a tenant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SpanMetrics {
    /// The times of recent scrapes, each with the first record that it has not counted.
    pub(super) marks: Vec<(u64, RecordId)>,
    /// The scrapes that have left out unreadable spans.
    #[serde(default)]
    pub partial_scrapes: u64,
    /// Counts deletions, so that a scrape which has read deleted spans cannot store them.
    #[serde(default)]
    erasures: u64,
    spans: Groups,
    calls: Groups,
    /// The key that was looked up last.
    #[serde(skip)]
    key: String,
}

type Groups = BTreeMap<String, Counts>;

/// The counters of one group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// For each bound, the spans above the bound before it. The last are above all.
    pub buckets: [u64; LATENCY_BOUNDS_S.len() + 1],
    /// The sum of the durations.
    pub seconds: f64,
    /// The calls of which a span has failed.
    pub failed: u64,
    changed_ns: u64,
}

impl SpanMetrics {
    /// Each group of spans with its service, name, kind and status.
    pub fn spans(&self) -> impl Iterator<Item = (Vec<&str>, &Counts)> {
        self.spans.iter().map(|(key, counts)| (key.split(SEPARATOR).collect(), counts))
    }

    /// Each group of calls with its client and its server.
    pub fn calls(&self) -> impl Iterator<Item = (Vec<&str>, &Counts)> {
        self.calls.iter().map(|(key, counts)| (key.split(SEPARATOR).collect(), counts))
    }

    pub(super) fn add_span(
        &mut self,
        view: &RecordsView<'_>,
        row: usize,
        status: StatusCode,
        now: UnixNanos,
    ) {
        let kind = view.kind(row).unwrap_or_default();
        let labels =
            [view.service(row), view.name(row).unwrap_or_default(), kind.name(), status.name()];
        group(&mut self.spans, &mut self.key, labels).add(view.duration_ns(row).unwrap_or(0), now);
    }

    pub(super) fn add_call(
        &mut self,
        services: [&str; 2],
        has_failed: bool,
        duration_ns: i64,
        now: UnixNanos,
    ) {
        let counts = group(&mut self.calls, &mut self.key, services);
        counts.failed += u64::from(has_failed);
        counts.add(duration_ns, now);
    }

    /// The names of the services and spans in all groups.
    pub(super) fn names(&self) -> Vec<String> {
        let keys = self.spans.keys().chain(self.calls.keys());
        keys.flat_map(|key| names_in(key)).map(str::to_owned).collect()
    }

    /// Removes the groups that have one of these names.
    pub(super) fn erase(&mut self, gone: &BTreeSet<String>) {
        self.erasures += 1;
        for groups in [&mut self.spans, &mut self.calls] {
            groups.retain(|key, _| !names_in(key).any(|name| gone.contains(name)));
        }
    }

    pub(super) fn expire(&mut self, now: UnixNanos) {
        for groups in [&mut self.spans, &mut self.calls] {
            groups.retain(|_, counts| now.0.saturating_sub(counts.changed_ns) < IDLE_MAX_NS);
        }
    }
}

impl Counts {
    fn add(&mut self, duration_ns: i64, now: UnixNanos) {
        let seconds = duration_ns.max(0) as f64 / 1e9;
        self.buckets[LATENCY_BOUNDS_S.partition_point(|bound| *bound < seconds)] += 1;
        self.seconds += seconds;
        self.changed_ns = now.0;
    }
}

/// The service and the name in the key of spans, or the two services in that of calls.
fn names_in(key: &str) -> impl Iterator<Item = &str> {
    key.split(SEPARATOR).take(2).filter(|name| !name.is_empty())
}

fn group<'g, const N: usize>(
    groups: &'g mut Groups,
    key: &mut String,
    mut labels: [&str; N],
) -> &'g mut Counts {
    for (room, replaced) in [(GROUPS_MAX, 1), (GROUPS_MAX + GROUPS_MAX / 4, 0), (usize::MAX, 0)] {
        key.clear();
        for label in labels {
            key.extend(label.chars().filter(|c| *c != SEPARATOR).take(LABEL_CHARS_MAX));
            key.push(SEPARATOR);
        }
        key.pop();
        if groups.contains_key(key) {
            break;
        } else if groups.len() < room {
            groups.insert(key.clone(), Counts::default());
            break;
        }
        labels[replaced] = OTHER;
    }
    groups.get_mut(key).expect("the last group always has room")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_groups_are_bounded_and_no_call_is_lost() {
        let mut metrics = SpanMetrics::default();
        for number in 0..10_000 {
            let [client, server] = [number % 1_000, number].map(|it| it.to_string());
            metrics.add_call([&client, &server], false, 1, UnixNanos(1));
        }
        let counted: u64 = metrics.calls().map(|(_, counts)| counts.buckets[0]).sum();
        assert_eq!((metrics.calls().count(), counted), (2_501, 10_000));
        metrics.expire(UnixNanos(1 + IDLE_MAX_NS));
        assert_eq!(metrics.calls().count(), 0);
    }
}
