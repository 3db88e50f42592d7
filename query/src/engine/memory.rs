//! Counts the memory of one query against its grant, and keeps that of its answer until it is sent.

use std::convert::identity;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use needle_sql::MemoryAccount;
use needle_storage::PageCharge;
use parking_lot::Mutex;

use super::budget::{Budget, Grant};

/// A grant changes in such steps, because each change takes the lock of the budget.
const STEP_BYTES: usize = 1 << 20;
/// A page is in memory as records, and then also as a response.
pub(super) const PAGE_COPIES: usize = 3;

/// What a query holds outside of its plans. Each kind counts with its largest size so far.
#[derive(Clone, Copy, Debug)]
pub(super) enum Held {
    /// Records or rows, and the response that is made of them.
    Answer,
    /// The tables and trees from which it computes its answer.
    Work,
}

/// The memory of one run of a query.
#[derive(Debug)]
pub(super) struct QueryMemory {
    /// What it may use beside its grant.
    place_bytes: usize,
    grant_bytes_max: usize,
    state: Mutex<State>,
    /// Whether it lacks memory that it cannot do without.
    is_refused: AtomicBool,
}

#[derive(Debug)]
struct State {
    /// None after the end of the run.
    grant: Option<Grant>,
    /// The grant does not shrink below its first size.
    first_bytes: usize,
    used: usize,
    /// By [`Held`]; a part of `used`.
    held: [usize; 2],
    /// The largest grant that it has asked for in vain.
    lacked: usize,
}

/// How a run has ended.
pub(super) enum RunEnd {
    /// Its result counts. The grant has the memory of its answer.
    Done(Option<Grant>),
    /// It needs a grant of this size.
    Lacks(usize),
    /// It needs more than one query may have.
    TooLarge,
}

impl QueryMemory {
    pub(super) fn new(budget: &Budget, grant: Grant) -> Arc<QueryMemory> {
        let first_bytes = grant.bytes();
        let state = State { grant: Some(grant), first_bytes, used: 0, held: [0; 2], lacked: 0 };
        Arc::new(QueryMemory {
            place_bytes: budget.place_bytes(),
            grant_bytes_max: budget.tenant_bytes_max(),
            state: Mutex::new(state),
            is_refused: AtomicBool::new(false),
        })
    }

    /// Makes sure that so many bytes are counted for a kind. If they cannot be, the run has no
    /// result.
    pub(super) fn hold(&self, kind: Held, bytes: usize) -> bool {
        let mut state = self.state.lock();
        let more = bytes.saturating_sub(state.held[kind as usize]);
        let grant_for = if matches!(kind, Held::Work) { with_margin } else { identity };
        let is_granted = self.grow(&mut state, more, grant_for);
        match is_granted {
            true => state.held[kind as usize] += more,
            false => self.is_refused.store(true, Ordering::Relaxed),
        }
        is_granted
    }

    /// Holds an estimate, or as much of it as one query may have. A measured size is for
    /// [`QueryMemory::hold`].
    pub(super) fn hold_about(&self, kind: Held, bytes: usize) -> bool {
        let state = self.state.lock();
        let others = state.used - state.held[kind as usize];
        drop(state);
        // Work comes first, and leaves room for the rest. With their margins, two such queries run
        // at once, or one beside long work.
        let bytes_max =
            if matches!(kind, Held::Work) { self.bytes_max() / 3 } else { self.bytes_max() };
        self.hold(kind, bytes.min(bytes_max.saturating_sub(others)))
    }

    /// Holds the memory of a page. Its records count in full. What it needs beside them is an
    /// estimate, so that a page of one very large record still has an answer.
    pub(super) fn hold_page(&self, page: PageCharge) -> bool {
        match page {
            PageCharge::Scan(bytes) => self.hold_about(Held::Work, bytes),
            PageCharge::Records { record_bytes, expected_bytes, reading_bytes } => {
                let estimate = (record_bytes + reading_bytes).max(expected_bytes * PAGE_COPIES);
                self.hold_about(Held::Answer, estimate) && self.hold(Held::Answer, record_bytes)
            }
        }
    }

    /// Holds the estimate of work that takes many seconds. Under a small memory limit its grant is
    /// over half of the tenant's memory, so a second one waits and leaves the rest to others.
    pub(super) fn hold_long_work(&self, bytes: usize) -> bool {
        self.hold(Held::Work, bytes.min(self.bytes_max() / 2))
    }

    /// Whether it has lacked memory that it would get after a wait.
    pub(super) fn can_wait_for_more(&self) -> bool {
        (1..=self.grant_bytes_max).contains(&self.state.lock().lacked)
    }

    pub(super) fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    /// Gives back the place. A plan may have done without memory that it was refused, so only a run
    /// that `has_failed` lacks that.
    pub(super) fn end(&self, has_failed: bool) -> RunEnd {
        let mut state = self.state.lock();
        let mut grant = state.grant.take();
        if self.is_refused() || (has_failed && state.lacked > 0) {
            return match state.lacked > self.grant_bytes_max {
                true if self.is_refused() => RunEnd::TooLarge,
                true => RunEnd::Done(None),
                // Each grant is at least twice the last, so a query begins again only a few times.
                false => RunEnd::Lacks(with_margin(state.lacked).max(2 * state.first_bytes)),
            };
        }
        let answer_bytes = state.used - state.held[Held::Work as usize];
        grant
            .iter_mut()
            .for_each(|it| it.leave_place(answer_bytes.saturating_sub(self.place_bytes)));
        RunEnd::Done(grant.filter(|grant| grant.bytes() > 0))
    }

    fn grow(&self, state: &mut State, bytes: usize, grant_for: fn(usize) -> usize) -> bool {
        let needed = state.used.saturating_add(bytes).saturating_sub(self.place_bytes);
        let is_granted = state.grant.as_mut().is_none_or(|grant| {
            let wanted =
                || grant_for(needed).next_multiple_of(STEP_BYTES).min(self.grant_bytes_max);
            needed <= grant.bytes()
                || (needed <= self.grant_bytes_max && grant.try_grow_to(wanted()))
        });
        match is_granted {
            true => state.used += bytes,
            false => state.lacked = state.lacked.max(needed),
        }
        is_granted
    }
}

/// The grant for a need of so many bytes, with room for an answer. A query whose answer gets no
/// memory would have to repeat its work.
fn with_margin(bytes: usize) -> usize {
    bytes + bytes / 8
}

impl MemoryAccount for QueryMemory {
    fn try_grow(&self, bytes: usize) -> bool {
        self.grow(&mut self.state.lock(), bytes, identity)
    }

    fn shrink(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.used -= bytes;
        let needed = state.used.saturating_sub(self.place_bytes).next_multiple_of(STEP_BYTES);
        let kept = needed.max(state.first_bytes);
        state.grant.iter_mut().for_each(|grant| grant.shrink_to(kept));
    }

    fn unused(&self) -> usize {
        let state = self.state.lock();
        state.first_bytes.saturating_sub(state.used)
    }

    fn bytes_max(&self) -> usize {
        self.grant_bytes_max
    }
}

/// The memory of the largest answer to the queries of a request. It counts until this is dropped.
#[derive(Debug, Default)]
pub struct AnswerMemory(Mutex<KeptAnswer>);

#[derive(Debug, Default)]
struct KeptAnswer {
    grant: Option<Grant>,
    /// The queries of the request that wait for memory.
    waiting: usize,
}

impl AnswerMemory {
    /// Whether it counts for anything.
    pub fn is_empty(&self) -> bool {
        self.0.lock().grant.is_none()
    }

    pub(super) fn keep(&self, grant: Grant) {
        let mut kept = self.0.lock();
        if kept.waiting == 0 && kept.grant.as_ref().is_none_or(|it| it.bytes() < grant.bytes()) {
            kept.grant = Some(grant);
        }
    }

    /// Holds nothing while a query of the request waits for a grant. Otherwise it could wait for
    /// the answer of another query of the same request.
    pub(super) async fn released_during(&self, admission: impl Future<Output = Grant>) -> Grant {
        struct Waiting<'a>(&'a AnswerMemory);
        impl Drop for Waiting<'_> {
            fn drop(&mut self) {
                self.0.0.lock().waiting -= 1;
            }
        }
        {
            let mut kept = self.0.lock();
            (kept.grant, kept.waiting) = (None, kept.waiting + 1);
        }
        let _waiting = Waiting(self);
        admission.await
    }
}
