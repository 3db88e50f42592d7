//! Gives the steps of a query the journeys of their records.

use needle_sql::SqlError;
use needle_sql::steps::{
    JourneyDetail, JourneyRow, JourneySource, JourneyTree, JourneyVisitor, Seeds, TreeNode,
};
use needle_storage::Coverage;
use needle_storage::model::UnixNanos;
use needle_storage::predicate::{Predicate, RecordSet};

use super::context::QueryContext;
use super::now;
use crate::bulk::{self, BulkJourney, Detail};
use crate::journey_search::summary_without_error;
use crate::prefer_ids::prefer_ids;
use crate::response::{Journey, JourneySummary, Node};
use crate::stitch::is_arriving;

impl JourneySource for QueryContext {
    fn journeys(
        &self,
        seeds: &Seeds,
        detail: JourneyDetail,
        visit: &mut JourneyVisitor<'_>,
    ) -> Result<Coverage, SqlError> {
        let now = now();
        let wanted =
            if detail == JourneyDetail::Members { Detail::Members } else { Detail::Tree(now) };
        bulk::journeys(self, seeds, wanted, &mut |journeys| {
            let trees = journeys.into_iter().map(|journey| tree_of(journey, detail, now));
            visit(&trees.collect::<Vec<_>>())
        })
    }

    fn reaching(&self, seeds: &Seeds) -> Result<Option<(RecordSet, Coverage)>, SqlError> {
        Ok(bulk::reaching(self, seeds)?)
    }

    fn prefer_ids(&self, predicate: &mut Predicate) -> Result<(), SqlError> {
        Ok(prefer_ids(predicate, &self.snapshot, &self.cancelled())?)
    }
}

fn tree_of(found: BulkJourney, detail: JourneyDetail, now: UnixNanos) -> JourneyTree {
    let journey = found.tree.as_ref().map(|tree| &tree.journey);
    JourneyTree {
        nodes: journey.map_or_else(Vec::new, |journey| nodes_of(&journey.nodes)),
        is_open: found.lacks_parents || is_arriving(found.extent.1, now),
        summary: journey.filter(|_| detail == JourneyDetail::Summary).map(row_of),
        members: found.members,
    }
}

fn nodes_of(nodes: &[Node]) -> Vec<TreeNode> {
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

fn row_of(journey: &Journey) -> JourneyRow {
    let JourneySummary { id, start, duration_ns, root, services, spans, logs, errors, .. } =
        summary_without_error(journey);
    JourneyRow { id, start, duration_ns, root, services, spans, logs, errors }
}

#[cfg(test)]
mod tests;
