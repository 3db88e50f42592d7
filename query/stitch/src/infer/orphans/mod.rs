//! Places orphans: log records and root spans whose parent no record and no call names.
//!
//! Only time is left to find their parents. In this order:
//!
//! 1. [`front_door`]: services that called the first span go above it.
//! 2. [`split`]: log records that lie in several short calls are divided between them.
//! 3. [`in_calls`]: each orphan goes into the call without a callee that it fills best.
//! 4. [`split`] again: log records that fit into no single call are divided between several.
//! 5. [`by_time`]: the rest goes under the innermost span around it.
//!
//! A journey without spans and access lines has no calls, so each of its orphans is a root.

mod by_time;
mod front_door;
mod in_calls;
mod orphan;
mod placer;
mod split;

pub(crate) use front_door::attach_enclosed_roots;
pub(crate) use orphan::Orphan;

use super::calls::CallIndex;
use super::clock_skew::ClockOffsets;
use super::related_traces::RelatedTraces;
use crate::tree::Tree;
use placer::OrphanPlacer;

/// Finds a parent for each orphan.
pub(crate) fn place_orphans(
    tree: &mut Tree,
    traces: &RelatedTraces,
    calls: &mut CallIndex,
    mut orphans: Vec<Orphan>,
    clocks: &mut ClockOffsets,
) {
    if traces.spans_of.is_empty() {
        let mut placer = OrphanPlacer { tree, traces, calls, clocks };
        return orphans
            .into_iter()
            .for_each(|it| _ = placer.add_root(it, "its logs have the id", 0.7));
    }
    // Earlier steps may have shown more about clocks.
    clocks.update_prior();
    for orphan in orphans.iter_mut().filter(|orphan| orphan.offset_ns == 0) {
        orphan.prior = clocks.prior_of(&orphan.service, &orphan.process);
    }
    let mut placer = OrphanPlacer { tree, traces, calls, clocks };
    let orphans = front_door::add_callers_of_roots(&mut placer, orphans);
    let orphans = split::split_by_call(&placer, orphans);
    let orphans = in_calls::attach_to_calls(&mut placer, orphans);
    let orphans = split::split_over_calls(&mut placer, orphans);
    by_time::attach_by_time(&mut placer, orphans);
}
