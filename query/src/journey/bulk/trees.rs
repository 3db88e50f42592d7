//! Stitches the journeys of a chunk. The neighbors that show their clocks are read together.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use needle_sql::steps::TreeNode;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::{Coverage, ReadError};

use super::groups::{Groups, Verdicts};
use super::id_graph::RawIds;
use super::load::Loader;
use super::members::{BulkJourney, hubs_of};
use super::reader::{BulkReader, Reading};
use crate::journey::call_models::CallModels;
use crate::journey::neighbor_clocks::{Appearance, appearances, neighbors, observations_by_id};
use crate::limits::{BULK_APPEARANCES_MAX, NEIGHBOR_RECORDS_MAX};
use crate::response::Node;
use crate::stitch::{
    CollectedRecords, OffsetObservation, RecordBits, SourceInterner, StitchOptions, UncertainClock,
    observe_offsets, read_texts,
};

/// Journeys whose neighbors are read at once. Each has at most 48.
const JOURNEYS_AT_ONCE: usize = 1_024;

type Observations = HashMap<String, Arc<Vec<OffsetObservation>>, ahash::RandomState>;

pub(super) struct Stitcher {
    options: StitchOptions,
    reads_neighbors: bool,
    calls: CallModels,
    /// The appearances of processes in periods that serve many journeys.
    periods: HashMap<(UncertainClock, Range<UnixNanos>), Arc<[Appearance]>>,
    appearances: usize,
}

impl Stitcher {
    pub(super) fn new(now: UnixNanos, reads_neighbors: bool) -> Stitcher {
        let options = StitchOptions { inferred: true, corrected: false, now };
        let calls = CallModels::default();
        Stitcher { options, reads_neighbors, calls, periods: HashMap::new(), appearances: 0 }
    }

    /// Replaces the headers of each journey by its tree.
    pub(super) fn stitch(
        &mut self,
        read: &Reading<'_, impl BulkReader>,
        journeys: &mut [BulkJourney],
    ) -> Result<(), ReadError> {
        let with_trees = journeys.iter_mut().filter(|journey| !journey.needs_no_tree);
        let mut collected = Vec::from_iter(with_trees.filter_map(|it| it.collected.as_mut()));
        let failures = read_texts(read.reader, &mut collected)?;
        read.cover(Coverage { failures, ..Coverage::default() });

        let mut uncertain = Vec::new();
        for (at, journey) in journeys.iter_mut().enumerate() {
            read.check()?;
            let Some(mut collected) = journey.collected.take().filter(|_| !journey.needs_no_tree)
            else {
                continue;
            };
            let copy = self.reads_neighbors.then(|| collected.copy_for_second_pass()).flatten();
            let id = &journey.opening;
            journey.tree =
                self.calls.stitch(read.reader, id, &mut collected, self.options, Arc::default())?;
            if let Some((copy, tree)) = copy.zip(journey.tree.as_ref()) {
                let ids = neighbors(tree, &mut |clock, period| self.around(read, clock, period))?;
                if !ids.is_empty() {
                    collected.restore(copy);
                    uncertain.push((at, collected, ids));
                }
            }
        }
        for part in uncertain.chunks_mut(JOURNEYS_AT_ONCE) {
            let known = observe(read, part.iter().flat_map(|(.., ids)| ids).collect())?;
            for (at, collected, ids) in part {
                read.check()?;
                let all: Vec<_> = ids.iter().flat_map(|id| known[id].iter().cloned()).collect();
                if !all.is_empty() {
                    let journey = &mut journeys[*at];
                    let id = &journey.opening;
                    let offsets = Arc::new(all);
                    journey.tree =
                        self.calls.stitch(read.reader, id, collected, self.options, offsets)?;
                }
            }
        }
        let is_stitched = |it: &&mut BulkJourney| it.nodes.is_empty() && !it.needs_no_tree;
        journeys.iter_mut().filter(is_stitched).for_each(place_members);
        Ok(())
    }

    /// The appearances of a process in a period that contains the given one.
    fn around(
        &mut self,
        read: &Reading<'_, impl BulkReader>,
        clock: &UncertainClock,
        period: Range<UnixNanos>,
    ) -> Result<Arc<[Appearance]>, ReadError> {
        let length = (period.end.0 - period.start.0).max(1);
        let start = period.start.0 - period.start.0 % length;
        let wider = UnixNanos(start)..UnixNanos(start.saturating_add(2 * length));
        let key = (clock.clone(), wider.clone());
        if let Some(known) = self.periods.get(&key) {
            return Ok(known.clone());
        }
        if self.appearances > BULK_APPEARANCES_MAX {
            (self.periods, self.appearances) = Default::default();
        }
        let found = appearances(read.reader, clock, wider)?;
        self.appearances += found.len() + 1;
        self.periods.insert(key, found.clone());
        Ok(found)
    }
}

/// What the journeys of some ids show about clocks.
fn observe(
    read: &Reading<'_, impl BulkReader>,
    ids: BTreeSet<&String>,
) -> Result<Observations, ReadError> {
    let (mut no_seeds, mut raw) = (RecordBits::default(), Vec::new());
    let mut loader = Loader::new(read, &mut no_seeds, read.reader.graph_bytes_max() / 4, false);
    for id in &ids {
        RawIds::write(&mut raw, None, [id.as_str()].into_iter());
        let set = loader.graph.set_of(RawIds(&raw));
        loader.graph.sets[set as usize].has_seed = true;
        loader.graph.reach(set);
    }
    let mut known = Observations::default();
    if loader.close()? {
        let groups = Groups::of(loader.graph, &Verdicts::default());
        // A neighbor is left out if a round finds too many records, and links add to these.
        let small = groups.iter().filter(|group| group.len() <= NEIGHBOR_RECORDS_MAX / 2);
        let plain: Vec<_> = small.filter(|it| it.is_plain && hubs_of(*it).is_empty()).collect();
        for part in super::chunks::of(plain.into_iter()) {
            let mut all: Vec<CollectedRecords> = part.iter().map(|_| Default::default()).collect();
            let places = (0..)
                .zip(&part)
                .flat_map(|(at, group)| group.records().map(move |record| (record.place, at)));
            let mut sources = SourceInterner::default();
            read.outlines(places.collect(), |at, it, place| all[at].add(it, place, &mut sources))?;
            for (group, collected) in part.iter().zip(all) {
                let observations = Arc::new(observe_offsets(collected));
                let openings =
                    group.opened.iter().filter_map(|set| group.graph.raw(*set).opening());
                known.extend(openings.map(|id| (id, observations.clone())));
            }
        }
    }
    for id in ids {
        if !known.contains_key(id) {
            known.insert(id.clone(), observations_by_id(read.reader, id)?);
        }
    }
    Ok(known)
}

/// Gives each member its node. Members that could not be read have none, and are removed.
fn place_members(journey: &mut BulkJourney) {
    let mut nodes: Vec<(RecordId, u32)> = Vec::with_capacity(journey.members.len());
    if let Some(tree) = &journey.tree {
        journey.nodes = nodes_of(&tree.journey.nodes);
        journey.lacks_parents = tree.journey.completeness.missing_parents > 0;
        for (number, (node, records)) in (0..).zip(tree.journey.nodes.iter().zip(&tree.records)) {
            let span = records.span_of(node);
            let logs = records.logs.iter().map(|log| log.record_id);
            nodes.extend(span.into_iter().chain(logs).map(|record_id| (record_id, number)));
        }
    }
    nodes.sort_unstable();
    journey.members.retain_mut(|member| {
        let kept =
            if member.is_copy { journey.copies[&member.record_id] } else { member.record_id };
        let found = nodes.binary_search_by_key(&kept, |(record_id, _)| *record_id);
        found.map(|at| member.node = nodes[at].1).is_ok()
    });
}

/// The parents and self times of nodes in pre-order.
pub(crate) fn nodes_of(nodes: &[Node]) -> Vec<TreeNode> {
    let mut above: Vec<u32> = Vec::new();
    let node_of = |(number, node): (u32, &Node)| {
        above.truncate(node.depth);
        let parent = above.last().copied();
        above.push(number);
        let is_inferred = parent.is_some() && node.inferred.is_some();
        TreeNode { parent, is_inferred, self_time_ns: node.self_time_ns }
    };
    (0..).zip(nodes).map(node_of).collect()
}
