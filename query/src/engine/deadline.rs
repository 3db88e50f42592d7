//! Answers a query of several scans for the newest part of its time range, if the whole takes too
//! long. A scan that ended early would make the others wrong, also for the time that it has
//! covered. So the query begins again with a later start.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use needle_storage::model::UnixNanos;
use needle_storage::{CoveredTime, ReadError, ScanProgress};

use super::context::QueryContext;
use super::forecast::Forecast;
use super::report::Answer;
use crate::error::QueryError;
use crate::language::Query;
use crate::output::completeness::timed_out;
use crate::response::CompletenessState;

const SECOND_NS: u64 = 1_000_000_000;
/// A range that is chosen by a forecast should take this share of the remaining time. A forecast
/// does not know the work that follows the scans.
const PLANNED_SHARE: f64 = 0.5;
/// Without a forecast: the first shorter range, and the factor by which each next one is longer.
const FIRST_RANGE_NS: u64 = if cfg!(test) { SECOND_NS } else { 10 * SECOND_NS };
const RANGE_GROWTH: u64 = 6;
/// These ranges get this fraction of the time that the whole had. The timeout leaves a ninth.
const EXTRA_TIME_SHARE: u32 = 13;
/// How often the timer looks at the query.
pub(super) const POLL: Duration = Duration::from_millis(10);

/// Computes the answer for the time from a start on.
pub(super) type Compute<'a, T> =
    dyn Fn(&QueryContext, Option<UnixNanos>) -> Result<T, QueryError> + 'a;

/// The time range that a client asks for.
#[derive(Clone, Copy)]
pub(super) struct AskedRange {
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
    /// Whether an answer for a later start is a part of the whole answer.
    may_shorten: bool,
}

impl AskedRange {
    pub(super) fn of(query: &Query, start: Option<UnixNanos>, end: Option<UnixNanos>) -> Self {
        AskedRange { start, end, may_shorten: query.matches_regardless_of_range() }
    }

    /// The end for an answer with rates, from a start on. A range with a start ends now. But all
    /// time ends with its last record, also if it gets a start because the whole takes too long.
    pub(super) fn end_of_rates(
        self,
        context: &QueryContext,
        start: Option<UnixNanos>,
    ) -> Option<UnixNanos> {
        if self.end.is_some() || self.start.is_some() || start.is_none() {
            return self.end;
        }
        let (_, last) = context.snapshot.time_bounds()?;
        Some(last.saturating_add_signed(1)).filter(|end| *end < UnixNanos::now())
    }
}

/// Why an attempt was stopped.
enum Stop {
    Cancelled,
    Deadline,
    /// It would take about so long in all.
    TooSlow(Duration),
}

impl QueryContext {
    /// The answer for a time range, or else for one of its newest parts that there is time for.
    pub(super) fn newest_in_time<T: Answer>(
        &self,
        AskedRange { start, end, may_shorten }: AskedRange,
        compute: &Compute<'_, T>,
    ) -> Result<T, QueryError> {
        let deadline = self.deadline.filter(|_| may_shorten);
        let Some((deadline, (first, last))) = deadline.zip(self.snapshot.time_bounds()) else {
            return compute(self, start);
        };
        let first = start.map_or(first, |start| start.max(first));
        let last = end.map_or(last.min(UnixNanos::now()), |end| end.min(last));
        let lengths =
            std::iter::successors(Some(FIRST_RANGE_NS), |it| it.checked_mul(RANGE_GROWTH));
        let starts = lengths.map_while(|length| last.0.checked_sub(length).map(UnixNanos));
        let starts: Vec<UnixNanos> = starts.take_while(|from| *from > first).collect();
        let Some(&latest) = starts.first() else { return compute(self, start) };

        let end_of_parts = deadline + (deadline - Instant::now()) / EXTRA_TIME_SHARE;
        let mut from = None;
        while from < Some(latest) {
            match self.attempt(Some(deadline), from.or(start), compute) {
                Ok(answer) => return Ok(marked(answer?, from)),
                Err(Stop::Cancelled) => return Err(ReadError::Cancelled.into()),
                Err(Stop::Deadline) => break,
                Err(Stop::TooSlow(needed)) => {
                    let share = (deadline - Instant::now()).div_duration_f64(needed);
                    let range = (from.unwrap_or(first), last);
                    let later = self.snapshot.start_of_newest(range, share * PLANNED_SHARE);
                    from = Some(UnixNanos(later.0 - later.0 % SECOND_NS + SECOND_NS));
                }
            }
        }
        self.longest_in_time(&starts, end_of_parts, compute)
    }

    /// The answer for the earliest of some descending starts that there is time for. The first is
    /// computed in any case.
    fn longest_in_time<T: Answer>(
        &self,
        starts: &[UnixNanos],
        deadline: Instant,
        compute: &Compute<'_, T>,
    ) -> Result<T, QueryError> {
        let mut from = Some(starts[0]);
        let mut answer = self.attempt(None, from, compute).map_err(|_| ReadError::Cancelled)??;
        for earlier in starts[1..].iter().copied().map(Some) {
            let Ok(Ok(longer)) = self.attempt(Some(deadline), earlier, compute) else { break };
            (answer, from) = (longer, earlier);
        }
        Ok(marked(answer, from))
    }

    /// Computes the answer while a timer thread watches the client and the deadline.
    fn attempt<T: Answer>(
        &self,
        deadline: Option<Instant>,
        start: Option<UnixNanos>,
        compute: &Compute<'_, T>,
    ) -> Result<Result<T, QueryError>, Stop> {
        let is_late = || deadline.is_some_and(|deadline| Instant::now() >= deadline);
        if is_late() {
            return Err(Stop::Deadline);
        }
        let (stopped, progress) = (Arc::<AtomicBool>::default(), Arc::<ScanProgress>::default());
        let (context, cancelled) = (self.watched(stopped.clone(), &progress), self.cancelled());
        let mut forecast = deadline.map(|deadline| Forecast::new(Instant::now(), deadline));
        let reason_to_stop = move || {
            if cancelled() {
                return Some(Stop::Cancelled);
            } else if is_late() {
                return Some(Stop::Deadline);
            }
            let (read, unread) = (progress.read(), progress.unread());
            forecast.as_mut()?.observe(Instant::now(), read, unread).map(Stop::TooSlow)
        };
        let work = || context.complete(compute(&context, start));
        let (answer, stop) = with_timer(&stopped, POLL, reason_to_stop, work);
        // A read that is stopped may return what it has so far.
        stop.map_or(Ok(answer), Err)
    }
}

/// Runs `work` while a timer thread looks for a reason to set `stopped`. Returns the result, and
/// the reason if there was one.
pub(super) fn with_timer<T, R: Send>(
    stopped: &AtomicBool,
    interval: Duration,
    mut reason_to_stop: impl FnMut() -> Option<R> + Send,
    work: impl FnOnce() -> T,
) -> (T, Option<R>) {
    let (running, ended) = channel::<()>();
    std::thread::scope(|scope| {
        let timer = scope.spawn(move || {
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                if let Some(reason) = reason_to_stop() {
                    stopped.store(true, Ordering::Relaxed);
                    return Some(reason);
                }
            }
            None
        });
        let result = work();
        drop(running);
        (result, timer.join().expect("the timer does not panic"))
    })
}

/// An answer that is partial if it has a later start than the client asked for.
fn marked<T: Answer>(mut answer: T, later_start: Option<UnixNanos>) -> T {
    if let Some(covered) = later_start.map(CoveredTime::From) {
        let completeness = answer.annotations().completeness;
        completeness.state = CompletenessState::Partial;
        completeness.covered = Some(covered.into());
        completeness.reasons.insert(0, timed_out(covered));
    }
    answer
}
