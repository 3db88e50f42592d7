//! Searches once for the causes that several rules need.
//!
//! An incident makes many rules fire at the same time, and a search takes seconds. So rules that
//! see the same records search one at a time, and each first looks at the latest results.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::predicate::RecordFilter;
use parking_lot::Mutex;

use super::queries::causes;
use super::rule::Rule;
use crate::analysis::Diagnosis;
use crate::engine::QueryEngine;
use crate::language::Query;

/// The results that are kept, for rules with different windows.
const KEPT_MAX: usize = 4;
/// Time ranges count as equal if they differ by less. The first evaluations after a start of the
/// server are not on the schedule, and so not at exactly the same time.
const TOLERANCE_NS: u64 = 1_000_000_000;

/// A tenant, and the filter of a role.
type Reader = (Tenant, Option<RecordFilter>);
/// The latest results of one reader. A rule holds the lock while it searches.
type Searches = tokio::sync::Mutex<VecDeque<Search>>;

/// The latest searches for the causes of alerts.
#[derive(Debug, Default)]
pub struct SharedCauses(Mutex<HashMap<Reader, Arc<Searches>>>);

#[derive(Debug)]
pub(super) struct Search {
    range: Range<UnixNanos>,
    deletion_epoch: u64,
    diagnosis: Arc<Diagnosis>,
}

impl Search {
    fn is_of(&self, range: &Range<UnixNanos>) -> bool {
        self.range.start.0.abs_diff(range.start.0) < TOLERANCE_NS
            && self.range.end.0.abs_diff(range.end.0) < TOLERANCE_NS
    }
}

impl SharedCauses {
    /// Finds the causes among all records that a rule sees. None after a failure or a timeout.
    pub(super) async fn find(
        &self,
        engine: &QueryEngine,
        rule: &Rule,
        range: Range<UnixNanos>,
        timeout: Duration,
    ) -> Option<Arc<Diagnosis>> {
        let began = Instant::now();
        let searches = self.searches_of(engine, rule);
        let mut searches = tokio::time::timeout(timeout, searches.lock()).await.ok()?;
        // An older result may quote deleted records.
        let deletion_epoch = engine.deletion_epoch();
        searches.retain(|search| search.deletion_epoch == deletion_epoch);
        if let Some(search) = searches.iter().find(|search| search.is_of(&range)) {
            return Some(search.diagnosis.clone());
        }
        let left = timeout.checked_sub(began.elapsed())?;
        // The rule's query selects the affected requests, and would hide the healthy ones.
        let diagnosis = causes(engine, rule, Query::default(), range.clone(), left).await;
        let diagnosis = Arc::new(diagnosis.ok()?);
        searches.push_front(Search { range, deletion_epoch, diagnosis: diagnosis.clone() });
        searches.truncate(KEPT_MAX);
        Some(diagnosis)
    }

    /// The searches on the records that a rule sees.
    pub(super) fn searches_of(&self, engine: &QueryEngine, rule: &Rule) -> Arc<Searches> {
        let reader = (rule.id.tenant.clone(), engine.filter().cloned());
        self.0.lock().entry(reader).or_default().clone()
    }
}
