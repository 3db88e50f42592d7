//! Limits the time between the envelopes of two lines of one record.

use needle_storage::model::UnixNanos;

const SECOND_NS: u64 = 1_000_000_000;
/// The lines within a stack trace follow each other within this time.
pub(crate) const TRACE_GAP_MAX_NS: u64 = 5 * SECOND_NS;
/// A logger writes a message of several lines at once, so its lines reach a runtime within this.
pub(crate) const MESSAGE_GAP_MAX_NS: u64 = SECOND_NS / 4;

/// Whether the stamps of two lines are as close as those of one message, as far as they are known.
pub(crate) fn is_at_once(last: Option<UnixNanos>, next: Option<UnixNanos>) -> bool {
    last.zip(next).is_none_or(|(last, next)| last.0.abs_diff(next.0) <= MESSAGE_GAP_MAX_NS)
}

/// Whether two lines may have reached their envelopes within this time. Stamps in whole seconds
/// mean any moment within their seconds.
pub(crate) fn is_within(last: Option<UnixNanos>, next: Option<UnixNanos>, gap_max_ns: u64) -> bool {
    let Some((last, next)) = last.zip(next) else { return true };
    let are_whole = last.0.is_multiple_of(SECOND_NS) && next.0.is_multiple_of(SECOND_NS);
    let unknown_ns = if are_whole { SECOND_NS - 1 } else { 0 };
    last.0.abs_diff(next.0) <= gap_max_ns + unknown_ns
}
