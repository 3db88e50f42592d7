//! Decides whether a text is the next of the parts into which a container runtime cuts a long line.

use needle_storage::model::UnixNanos;

use crate::lines::head;
use crate::lines::multiline::gaps::is_within;
use crate::timestamps::TimestampParser;

/// The parts of a line follow each other within this time.
const PART_GAP_MAX_NS: u64 = 5_000_000_000;

/// Whether a text is the next part of a line whose last part has the time `last`. The rest of that
/// line may have been lost; then the next text comes later, or begins as a record does.
pub(crate) fn goes_on(
    last: Option<UnixNanos>,
    time: Option<UnixNanos>,
    text: &str,
    times: &TimestampParser<'_>,
) -> bool {
    let is_object =
        || text.starts_with("{\"") && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let has_head = || {
        let head = head::guess(text, times);
        head.is_complete() && head.time.is_some_and(|time| text.len() - time.len() <= 1)
    };
    is_within(last, time, PART_GAP_MAX_NS) && !is_object() && !has_head()
}
