//! Selects the series of `/metrics` that every tenant may read.

/// The labels whose values the program chooses. Any other label may name something of a tenant,
/// such as a drop rule or a Kafka topic.
const SHARED_LABELS: [&str; 13] = [
    "form",
    "kind",
    "le",
    "listener",
    "method",
    "outcome",
    "reason",
    "route",
    "signal",
    "status",
    "step",
    "transport",
    "version",
];

/// Returns a page of metrics without the series that have another label.
pub(super) fn select(page: &str) -> String {
    page.split_inclusive('\n').filter(|line| line.starts_with('#') || is_shared(line)).collect()
}

fn is_shared(series: &str) -> bool {
    let Some((_, labels)) = series.split_once('{') else { return true };
    let mut pairs = labels.split("\",").filter_map(|pair| pair.split_once('='));
    pairs.all(|(name, _)| SHARED_LABELS.contains(&name))
}
