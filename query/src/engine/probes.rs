//! Tries other queries than that of the client, within one budget of time.
//!
//! A *probe* is a search or a count of such a query. It runs on one thread, so the budget also
//! bounds its CPU time.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use needle_sql::steps::RecordPage;
use needle_storage::Search;
use needle_storage::model::{Record, UnixNanos};
use needle_storage::predicate::{Predicate, RecordSet};

use super::context::QueryContext;
use super::deadline::{POLL, with_timer};
use super::selection::Selection;
use crate::error::QueryError;
use crate::language::Query;
use crate::limits::{PROBE_ANSWERS_MAX, PROBE_TIME_MAX, PROBED_RECORDS_MAX};
use crate::response::{Order, SearchRequest, Suggest};

/// How long all probes of an answer may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProbeBudget {
    None,
    Limited(Duration),
    /// The tenant has few records.
    Unlimited,
}

impl ProbeBudget {
    /// The budget beside an answer that took so long.
    pub(super) fn of(context: &QueryContext, suggest: Suggest, answer: Duration) -> ProbeBudget {
        let time = match suggest {
            Suggest::Untried => Duration::ZERO,
            Suggest::Quick => PROBE_TIME_MAX.min(answer * PROBE_ANSWERS_MAX),
            Suggest::Thorough => PROBE_TIME_MAX,
        };
        ProbeBudget::up_to(context, time)
    }

    /// So much time, unless the tenant has few records.
    pub(super) fn up_to(context: &QueryContext, time: Duration) -> ProbeBudget {
        match context.snapshot.has_at_most(PROBED_RECORDS_MAX) {
            true => ProbeBudget::Unlimited,
            false if time.is_zero() => ProbeBudget::None,
            false => ProbeBudget::Limited(time),
        }
    }
}

/// The matches of a query.
#[derive(Clone, Debug)]
pub(super) struct Matches {
    pub(super) count: u64,
    /// Whether all records were counted.
    pub(super) is_whole: bool,
    pub(super) newest: Record,
}

/// Runs probes in a time range. A probe returns none if it did not finish.
pub(super) struct Prober<'p> {
    context: &'p QueryContext,
    start: Option<UnixNanos>,
    end: Option<UnixNanos>,
    /// The condition for all records that a probe may find.
    among: Option<&'p Predicate>,
    deadline: Option<Instant>,
    /// Whether some search did not finish.
    unfinished: &'p Cell<bool>,
}

impl Selection {
    /// Passes a prober for its time range to `work`.
    pub(super) fn probing<T>(&self, budget: ProbeBudget, work: impl FnOnce(&Prober<'_>) -> T) -> T {
        let time = match budget {
            ProbeBudget::None => Some(Duration::ZERO),
            ProbeBudget::Limited(time) => Some(time),
            ProbeBudget::Unlimited => None,
        };
        let own_deadline = time.map(|time| Instant::now() + time);
        let deadline = own_deadline.into_iter().chain(self.context.deadline).min();
        let run = |mut context: QueryContext| {
            context.snapshot = Arc::new(context.snapshot.on_one_thread());
            let unfinished = &Cell::new(false);
            work(&Prober {
                context: &context,
                start: self.start,
                end: self.end,
                among: None,
                deadline,
                unfinished,
            })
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

impl<'p> Prober<'p> {
    /// A prober for all times, with the same budget; none if this one has no time range.
    pub(super) fn at_any_time(&self) -> Option<Prober<'p>> {
        self.start.or(self.end).map(|_| Prober { start: None, end: None, ..*self })
    }

    /// A prober with the same budget, which finds only records that fulfil a condition.
    pub(super) fn among(&self, condition: &'p Predicate) -> Prober<'p> {
        Prober { among: Some(condition), ..*self }
    }

    /// Whether some query could not be tried on all records.
    pub(super) fn has_unfinished(&self) -> bool {
        self.unfinished.get()
    }

    /// Whether a query has a match.
    pub(super) fn finds(&self, query: &str) -> Option<bool> {
        self.first(query, Order::Descending, 1).map(|records| !records.is_empty())
    }

    /// The matches of a query; none if it has none, or if none was found in time.
    pub(super) fn matches(&self, query: &str) -> Option<Matches> {
        let newest = self.first(query, Order::Descending, 1)?.pop()?;
        let counted = self.select(query).and_then(|selection| selection.count()).ok();
        let is_whole = counted.as_ref().is_some_and(|(_, coverage)| {
            coverage.covered.is_none() && coverage.failures.is_empty()
        });
        Some(Matches { count: counted.map_or(1, |(count, _)| count.max(1)), is_whole, newest })
    }

    /// The first matches of a query. An invalid one has none.
    pub(super) fn first(&self, query: &str, order: Order, limit: usize) -> Option<Vec<Record>> {
        let searched = self.select(query).and_then(|it| it.first_matches(order, limit));
        match searched {
            Ok(Some(records)) => Some(records),
            Err(QueryError::Language { .. }) => Some(Vec::new()),
            Ok(None) | Err(_) => {
                self.unfinished.set(true);
                None
            }
        }
    }

    /// Runs another read than a search on the records of a query.
    pub(super) fn read<T>(
        &self,
        query: &str,
        read: impl FnOnce(Selection) -> Result<T, QueryError>,
    ) -> Option<T> {
        self.select(query).and_then(read).ok()
    }

    /// Whether one of some records passes some steps.
    pub(super) fn passes(&self, records: &[Record], steps: &str) -> Option<bool> {
        let places = records.iter().map(|it| (it.common().record_id, it.common().time));
        let page = RecordPage::First { limit: 1, ascending: false, after: None };
        let mut selection = self.select(steps).ok()?;
        selection.filter = Predicate::Among(Arc::new(RecordSet::from_iter(places)));
        let is_found = !selection.collect(page).ok()?.is_empty();
        (is_found || !has_passed(self.deadline)).then_some(is_found)
    }

    fn select(&self, query: &str) -> Result<Selection, QueryError> {
        if has_passed(self.deadline) {
            return Err(QueryError::TimedOut);
        }
        // One probe leaves half of the time to those that follow it.
        let mut context = self.context.clone();
        context.deadline = self.deadline.map(|end| end - (end - Instant::now()) / 2);
        let mut selection = context.select(&Query::parse(query)?, self.start, self.end)?;
        if let Some(condition) = self.among {
            selection.filter = Predicate::And(vec![selection.filter, condition.clone()]);
        }
        Ok(selection)
    }
}

impl Selection {
    /// The first matches; none if there is none among the records that could be read in time.
    fn first_matches(&self, order: Order, limit: usize) -> Result<Option<Vec<Record>>, QueryError> {
        let Selection { context, query, filter, start, end } = self.clone();
        let cancelled = context.cancelled();
        let stops = || cancelled() || context.is_late();
        let (records, has_failures) = if query.has_steps() {
            let request = SearchRequest { query, start, end, limit, order, ..Default::default() };
            let page = self.page(&request)?;
            (page.records, page.completeness.is_partial())
        } else {
            let ascending = order == Order::Ascending;
            let search = Search { predicate: filter, start, end, ascending, after: None, limit };
            let found = context.snapshot.search(&search, &stops)?;
            (found.records, !found.coverage.failures.is_empty())
        };
        Ok((!records.is_empty() || !(has_failures || stops())).then_some(records))
    }
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() >= deadline)
}
