//! Answers a query of several scans for the newest part of its time range, if the whole takes too
//! long. A scan that ended early would make the others wrong, also for the time that it has
//! covered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use needle_storage::model::UnixNanos;
use needle_storage::{CoveredTime, ReadError};

use super::context::QueryContext;
use super::now;
use super::report::Answer;
use crate::error::QueryError;
use crate::response::CompletenessState;
use crate::search::timed_out;

/// The first shorter range, and the factor by which each next one is longer.
const FIRST_RANGE_NS: u64 = if cfg!(test) { 1_000_000_000 } else { 10_000_000_000 };
const RANGE_GROWTH: u64 = 6;
/// Shorter ranges get this fraction of the time that the whole had. The timeout leaves a ninth.
const EXTRA_TIME_SHARE: u32 = 13;
/// How often the timer asks whether the client still waits.
const POLL: Duration = Duration::from_millis(20);

/// Computes the answer for the time from a start on.
pub(super) type Compute<'a, T> =
    dyn Fn(&QueryContext, Option<UnixNanos>) -> Result<T, QueryError> + 'a;

impl QueryContext {
    /// The answer for a time range, or else for the longest of its newest parts that there is time
    /// for. The first of these parts is computed in any case.
    pub(super) fn newest_in_time<T: Answer>(
        &self,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
        compute: &Compute<'_, T>,
    ) -> Result<T, QueryError> {
        let Some((deadline, (first, last))) = self.deadline.zip(self.snapshot.time_bounds()) else {
            return compute(self, start);
        };
        let first = start.map_or(first, |start| start.max(first));
        let last = end.map_or(last.min(now()), |end| end.min(last));
        let lengths =
            std::iter::successors(Some(FIRST_RANGE_NS), |it| it.checked_mul(RANGE_GROWTH));
        let starts = lengths.map_while(|length| last.0.checked_sub(length).map(UnixNanos));
        let mut starts = starts.take_while(|from| *from > first);
        let Some(mut from) = starts.next() else { return compute(self, start) };

        let end_of_parts =
            deadline + deadline.saturating_duration_since(Instant::now()) / EXTRA_TIME_SHARE;
        if let Some(whole) = self.attempt(Some(deadline), start, compute) {
            return whole;
        }
        let mut answer = self.attempt(None, Some(from), compute).expect("it has no deadline")?;
        for earlier in starts {
            let Some(Ok(longer)) = self.attempt(Some(end_of_parts), Some(earlier), compute) else {
                break;
            };
            (answer, from) = (longer, earlier);
        }
        let ((_, completeness), covered) = (answer.remarks(), CoveredTime::From(from));
        (completeness.state, completeness.covered) = (CompletenessState::Partial, Some(covered));
        completeness.reasons.push(timed_out(covered));
        Ok(answer)
    }

    /// None if the deadline has stopped it.
    fn attempt<T: Answer>(
        &self,
        deadline: Option<Instant>,
        start: Option<UnixNanos>,
        compute: &Compute<'_, T>,
    ) -> Option<Result<T, QueryError>> {
        let is_late = || deadline.is_some_and(|deadline| Instant::now() >= deadline);
        if is_late() {
            return None;
        }
        let stopped = Arc::new(AtomicBool::new(false));
        let (context, cancelled) = (self.with_flag(stopped.clone()), self.cancelled());
        let (running, ended) = channel::<()>();
        let answer = std::thread::scope(|scope| {
            let (cancelled, stopped) = (&cancelled, &stopped);
            scope.spawn(move || {
                while ended.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
                    stopped.fetch_or(is_late() || cancelled(), Ordering::Relaxed);
                }
            });
            let _running = running;
            context.report.complete(compute(&context, start))
        });
        // A read that is stopped may return what it has so far.
        match stopped.load(Ordering::Relaxed) {
            true => cancelled().then(|| Err(ReadError::Cancelled.into())),
            false => Some(answer),
        }
    }
}
