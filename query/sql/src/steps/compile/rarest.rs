//! Lets the cost of a relation follow the rarest condition.
//!
//! `tier:free | where journey(bounced)` can stitch the journeys of all free requests, or only those
//! of the few bounces. Both sides are counted up to a bound, which grows until one stays below it.

use std::cell::Cell;
use std::sync::Arc;

use needle_storage::predicate::Predicate;
use needle_storage::{ReadError, ScanPartition, TableScan};

use super::plan::Plan;
use super::planner::{Planned, Planner};
use super::relations::{stored_part, value_of_none};
use crate::limits::{RAREST_BOUNDS, RAREST_CHECKS_PER_RECORD};
use crate::steps::compute::holds;
use crate::steps::journeys::Seeds;
use crate::steps::tree::{Condition, Expression, Relation};

impl Planner<'_> {
    /// Restricts the scan to the journeys that have a match of the rarest relation which must hold,
    /// if these are fewer than the present records.
    pub(super) fn begin_at_rarest(
        &self,
        plan: &mut Plan,
        conditions: &[&Condition],
    ) -> Planned<()> {
        let required = conditions.iter().filter_map(|condition| required_match(condition));
        let seeds =
            |predicate| Seeds { predicate: self.prepared(&predicate), start: None, end: None };
        let required = Vec::from_iter(required.map(seeds));
        let Some(present) = plan.open_scan().filter(|_| !required.is_empty()).cloned() else {
            return Ok(());
        };
        for bound in RAREST_BOUNDS {
            let present_count = self.count_up_to(&present, bound, usize::MAX)?;
            let (mut rarest, mut bound) = (None, present_count.unwrap_or(bound));
            for seeds in &required {
                if let Some(count) =
                    self.count_up_to(seeds, bound, bound * RAREST_CHECKS_PER_RECORD)?
                {
                    (rarest, bound) = (Some(seeds), count);
                }
            }
            if let Some(seeds) = rarest
                && let Some((records, coverage)) = self.inputs.journeys.reaching(seeds)?
            {
                self.inputs.source.note(coverage);
                plan.push_down(Predicate::Among(Arc::new(records)));
                plan.is_local = true;
            }
            if rarest.is_some() || present_count.is_some() {
                break;
            }
        }
        Ok(())
    }

    /// The number of some records, if it is below a bound. A scan checks for cancellation after
    /// each piece of work, so `checks_max` bounds its cost.
    fn count_up_to(
        &self,
        seeds: &Seeds,
        bound: usize,
        checks_max: usize,
    ) -> Planned<Option<usize>> {
        let (source, Seeds { predicate, start, end }) = (self.inputs.source, seeds.clone());
        let (mut count, checks) = (0, Cell::new(0_usize));
        let stops = || {
            checks.set(checks.get() + 1);
            checks.get() > checks_max || source.is_cancelled()
        };
        let scan = TableScan { predicate, start, end, columns: Vec::new() };
        let read = source.snapshot.on_one_thread().table(
            &scan,
            ScanPartition { number: 0, of: 1 },
            &stops,
            &mut |batch| {
                count += batch.num_rows();
                count < bound
            },
        );
        match read {
            Err(ReadError::Cancelled) if source.is_cancelled() => Err(ReadError::Cancelled.into()),
            read => {
                Ok((read.is_ok() && checks.get() <= checks_max && count < bound).then_some(count))
            }
        }
    }
}

/// A predicate of which the journey of a record must have a match for a condition to hold.
fn required_match(condition: &Condition) -> Option<Predicate> {
    let related = match condition {
        Condition::Holds(Expression::Related(related)) if !holds(&value_of_none(related)) => {
            related
        }
        Condition::Test(Expression::Related(related), test)
            if !test.matches_value(&value_of_none(related)) =>
        {
            related
        }
        _ => return None,
    };
    stored_part(related).filter(|_| matches!(related.relation, Relation::Journey(_)))
}
