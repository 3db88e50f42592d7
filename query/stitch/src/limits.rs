//! The limits of stitching, with assertions about how they relate.

/// Largest journey, in records, whose records are read completely while it is stitched. Of a larger
/// one, only outlines are read, and the complete records of the requested page.
pub const JOURNEY_WHOLE_MAX: usize = 10_000;

/// A journey with more access lines, or without spans and with more logs, gets no inferred parents
/// for them. That bounds the time and the memory of inference.
pub(crate) const INFERRED_LINES_MAX: usize = 10_000;

/// A gap without children and logs is reported if it is at least this fraction (one tenth) of the
/// journey.
pub(crate) const GAP_SHARE: i64 = 10;
/// Siblings of the same service and label that are grouped in a separate line, at least.
pub const SIBLINGS_MIN: usize = 5;

/// A longer span most likely has a wrong time.
pub(crate) const LONG_SPAN_NS: i64 = 30 * 86_400_000_000_000;

/// Rounds in which ids of found records lead to further records.
pub const CLOSE_ROUNDS_MAX: usize = 32;
/// Ids that are followed for one journey.
pub(crate) const CLOSE_IDS_MAX: usize = 10_000;
/// Records of one journey, however much memory there is.
pub(crate) const CLOSE_RECORDS_MAX: usize = 2_000_000;
/// The memory that a record of a journey counts for: its header, its node and its response.
pub const RECORD_BYTES: usize = 1_536;
/// The same for an access line, which also has many possible parents.
pub(crate) const ACCESS_LINE_BYTES: usize = 4 * RECORD_BYTES;
/// A header keeps so much of the text of an attribute. An exception may have a very long message.
pub(crate) const HEADER_TEXT_BYTES_MAX: usize = 1_024;
/// A larger span is compared with its copies by a hash, so that it need not stay in memory.
pub(crate) const COMPARED_SPAN_BYTES_MAX: usize = 4_096;
/// A hub is large if its records take this fraction (one sixteenth) of the memory of a journey.
pub(crate) const LARGE_HUB_SHARE: usize = 16;
/// An id that occurs together with more other ids than this (traces or request ids) is a hub: a
/// session, a load test, a batch job. A retried request has a handful of traces, a fan-out by
/// messages about a dozen.
pub const HUB_IDS_MAX: usize = 50;
/// The longest silence within one request that has only a counter as its id: before another process
/// writes, and within a process. The first allows for clocks that are off, and for a short queue.
pub(crate) const WEAK_ID_GAP_NS: i64 = 10_000_000_000;
pub(crate) const WEAK_ID_GAP_IN_PROCESS_NS: i64 = 3_600_000_000_000;
/// The latest requests with the same counter that a record is compared with.
pub(crate) const WEAK_ID_USES_OPEN_MAX: usize = 256;

/// Age of the last record up to which more records of a journey may arrive. SDKs export spans every
/// 5 s, and a collector in between adds another batch delay.
pub(crate) const SETTLE_NS: u64 = 10_000_000_000;
/// Largest clock error that is assumed when the logs of a named callee lie outside of the calling
/// span.
pub(crate) const CLOCK_ERROR_MAX_NS: i64 = 60_000_000_000;
/// A longer gap between the logs of a service that only logs starts a new inferred span, if the
/// logs are within different calls.
pub(crate) const VISIT_GAP_NS: i64 = 1_000_000_000;

/// How many times more likely than all others a caller must be, to be shown as the caller.
pub(crate) const DECIDED_BY: f64 = 2.0;
/// Possible callers that are listed if the caller is uncertain.
pub(crate) const CANDIDATES_MAX: usize = 16;
/// How long after the end of a call the last log of the callee can be, before a clock error or
/// another call is assumed. Loggers write on separate threads, and container runtimes record the
/// time at which they read the log.
pub(crate) const LATE_MAX_NS: i64 = 10_000_000;
/// Largest assumed clock error of a service that no call names. Synchronized hosts differ by
/// milliseconds. With a larger value, almost any call would match.
pub(crate) const UNNAMED_CLOCK_ERROR_MAX_NS: i64 = 250_000_000;
/// Calls that are compared with one inferred span that no call names: the last ones that started
/// before it.
pub(crate) const UNNAMED_CALLS_MAX: usize = 64;
/// Lines and spans that are compared with an access line: so many before it and after it, of those
/// with its name, those that name its service, and others.
pub(crate) const ACCESS_NEARBY_MAX: usize = 32;
/// The likeliest of them, among which its parent is chosen.
pub(crate) const ACCESS_LINKS_MAX: usize = 32;
/// How many traces with a lost context can follow each other.
pub(crate) const LOST_CONTEXT_ROUNDS_MAX: usize = 8;

const _: () = {
    assert!(HUB_IDS_MAX < CLOSE_IDS_MAX, "a hub is found before the ids run out");
    assert!(JOURNEY_WHOLE_MAX <= CLOSE_RECORDS_MAX);
    assert!(LATE_MAX_NS < UNNAMED_CLOCK_ERROR_MAX_NS);
    assert!(VISIT_GAP_NS < CLOCK_ERROR_MAX_NS);
    assert!(UNNAMED_CLOCK_ERROR_MAX_NS < CLOCK_ERROR_MAX_NS, "a name weighs more than time");
};
