//! Defines intervals of time and the windows of calls.

use needle_model::UnixNanos;

/// When something was recorded: one moment for a log record, the whole duration for a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Interval {
    pub(crate) start: UnixNanos,
    pub(crate) end: UnixNanos,
}

impl Interval {
    /// The interval by a clock that is moved.
    pub(crate) fn shifted(self, shift_ns: i64) -> Interval {
        Interval {
            start: self.start.saturating_add_signed(shift_ns),
            end: self.end.saturating_add_signed(shift_ns),
        }
    }

    /// The smallest interval that contains both.
    pub(crate) fn joined(self, other: Interval) -> Interval {
        Interval { start: self.start.min(other.start), end: self.end.max(other.end) }
    }
}

/// A call, as the time in which its callee was at work. The end is [`UnixNanos::MAX`] if the caller
/// does not wait, because it sent a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CallWindow {
    pub(crate) start: UnixNanos,
    pub(crate) end: UnixNanos,
    /// Whether the call names the service whose records are matched.
    pub(crate) named: bool,
    /// Whether the call failed. It may never have arrived.
    pub(crate) failed: bool,
}

impl CallWindow {
    /// Whether the callee should have left records.
    pub(crate) fn needs_answer(self) -> bool {
        self.named && !self.failed
    }

    pub(crate) fn duration_ns(self) -> i64 {
        self.end.since(self.start)
    }
}

/// The position of an interval relative to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Containment {
    Within,
    /// It ends after the call, or begins soon after it: a service may go on after it answered.
    After,
    /// It begins before all calls, or long after the last one. Something else caused it.
    Outside,
}
