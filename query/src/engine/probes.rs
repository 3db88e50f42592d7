//! Tries other queries than that of the client, within one budget of time.
//!
//! A *probe* is a search for the newest matches of such a query. It runs on one thread, so the
//! budget also bounds its CPU time.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use needle_sql::steps::RecordPage;
use needle_storage::Search;
use needle_storage::predicate::{Predicate, RecordSet};

use super::context::QueryContext;
use super::deadline::{POLL, with_timer};
use super::selection::Selection;
use crate::language::Query;
use crate::limits::{PROBE_ANSWERS_MAX, PROBE_TIME_MAX, PROBED_RECORDS_MAX};
use crate::response::Suggest;

/// How long all probes of an answer may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProbeBudget {
    None,
    /// The client waits for the answer, so only queries with a good chance are tried.
    Short(Duration),
    /// The client has the answer already.
    Long(Duration),
    /// The tenant has few records.
    Unlimited,
}

impl ProbeBudget {
    /// The budget beside an answer that took so long.
    pub(super) fn of(context: &QueryContext, suggest: Suggest, answer: Duration) -> ProbeBudget {
        match suggest {
            _ if context.snapshot.has_at_most(PROBED_RECORDS_MAX) => ProbeBudget::Unlimited,
            Suggest::Untried => ProbeBudget::None,
            Suggest::Quick => ProbeBudget::Short(PROBE_TIME_MAX.min(answer * PROBE_ANSWERS_MAX)),
            Suggest::Thorough => ProbeBudget::Long(PROBE_TIME_MAX),
        }
    }
}

/// Runs probes in the time range of a selection. A probe returns none if it did not finish.
pub(super) struct Prober<'s> {
    selection: &'s Selection,
    context: QueryContext,
    budget: ProbeBudget,
    deadline: Option<Instant>,
}

impl Selection {
    /// Passes a prober to `work`.
    pub(super) fn probing<T>(&self, budget: ProbeBudget, work: impl FnOnce(&Prober<'_>) -> T) -> T {
        let time = match budget {
            ProbeBudget::None => Some(Duration::ZERO),
            ProbeBudget::Short(time) | ProbeBudget::Long(time) => Some(time),
            ProbeBudget::Unlimited => None,
        };
        let own_deadline = time.map(|time| Instant::now() + time);
        let deadline = own_deadline.into_iter().chain(self.context.deadline).min();
        let run = |mut context: QueryContext| {
            context.snapshot = Arc::new(context.snapshot.on_one_thread());
            work(&Prober { selection: self, context, budget, deadline })
        };
        let Some(time) = time.filter(|time| !time.is_zero()) else {
            return run(self.context.unreported());
        };
        // Steps and `is:failed` know no deadline. They only look at this flag.
        let stopped = Arc::<AtomicBool>::default();
        let context = self.context.watched(stopped.clone(), &Arc::default());
        let cancelled = self.context.cancelled();
        let is_over = || (cancelled() || has_passed(deadline)).then_some(());
        with_timer(&stopped, time.min(POLL), is_over, || run(context)).0
    }
}

impl Prober<'_> {
    pub(super) fn budget(&self) -> ProbeBudget {
        self.budget
    }

    /// Whether a query has a match.
    pub(super) fn finds(&self, query: &str) -> Option<bool> {
        self.newest(query, 1).map(|records| !records.is_empty())
    }

    /// The newest matches of a query. An invalid one has none.
    pub(super) fn newest(&self, query: &str, limit: usize) -> Option<RecordSet> {
        // One probe leaves half of the time to those that follow it.
        let deadline = self.deadline.map(|end| end - (end - Instant::now()) / 2);
        if has_passed(deadline) {
            return None;
        }
        let Ok(query) = Query::parse(query) else { return Some(RecordSet::from_iter([])) };
        let Selection { filter, start, end, .. } = self.select(&query)?;
        let cancelled = self.context.cancelled();
        let stops = || cancelled() || has_passed(deadline);
        let search = Search { predicate: filter, start, end, ascending: false, after: None, limit };
        let found = self.context.snapshot.search(&search, &stops).ok()?.records;
        let places = found.iter().map(|record| (record.common().record_id, record.common().time));
        (!found.is_empty() || !stops()).then(|| places.collect())
    }

    /// Whether one of some records passes some steps.
    pub(super) fn passes(&self, records: RecordSet, steps: &str) -> Option<bool> {
        let page = RecordPage::First { limit: 1, ascending: false, after: None };
        let mut selection = self.select(&Query::parse(steps).ok()?)?;
        selection.filter = Predicate::Among(Arc::new(records));
        let is_found = !selection.collect(page).ok()?.is_empty();
        (is_found || !has_passed(self.deadline)).then_some(is_found)
    }

    fn select(&self, query: &Query) -> Option<Selection> {
        if has_passed(self.deadline) {
            return None;
        }
        self.context.select(query, self.selection.start, self.selection.end).ok()
    }
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() >= deadline)
}
