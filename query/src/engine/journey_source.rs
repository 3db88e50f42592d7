//! Gives the steps of a query the journeys of their records.

use needle_sql::steps::{JourneyDetail, JourneySource, JourneyTree, JourneyVisitor, Seeds};
use needle_sql::{JourneyTables, NamedJourney, NamedJourneyVisitor, SqlError};
use needle_storage::Coverage;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::{Predicate, RecordSet};

use super::context::QueryContext;
use crate::analysis::own_times;
use crate::journey::bulk::{self, BulkJourney, Detail};
use crate::journey::list::summary_without_error;
use crate::stitch::is_arriving;

impl JourneySource for QueryContext {
    fn journeys(
        &self,
        seeds: &Seeds,
        detail: JourneyDetail,
        trees_with: &Predicate,
        visit: &mut JourneyVisitor<'_>,
    ) -> Result<Coverage, SqlError> {
        let now = UnixNanos::now();
        let wanted = match detail {
            JourneyDetail::Members => Detail::Members,
            JourneyDetail::Shape => Detail::Shape(now),
            JourneyDetail::Tree | JourneyDetail::Summary => Detail::Tree(now),
        };
        bulk::journeys_with(self, seeds, (wanted, trees_with), &mut |journeys| {
            let trees = journeys.into_iter().map(|journey| tree_of(journey, detail, now));
            visit(&trees.collect::<Vec<_>>())
        })
    }

    fn own_times(
        &self,
        seeds: &Seeds,
        visit: &mut dyn FnMut(RecordId, i64) -> Result<(), SqlError>,
    ) -> Result<Coverage, SqlError> {
        bulk::journeys(self, seeds, Detail::OwnTree(UnixNanos::now()), &mut |journeys| {
            journeys.iter().flat_map(own_times).try_for_each(|(seed, nanos)| visit(seed, nanos))
        })
    }

    fn reaching(&self, seeds: &Seeds) -> Result<Option<(RecordSet, Coverage)>, SqlError> {
        Ok(bulk::reaching(self, seeds)?)
    }

    fn prepare(&self, predicate: &mut Predicate) {
        self.apply_requests(predicate);
    }
}

impl JourneyTables for QueryContext {
    fn named_journeys(
        &self,
        seeds: &Seeds,
        with_nodes: bool,
        visit: &mut NamedJourneyVisitor<'_>,
    ) -> Result<Coverage, SqlError> {
        let detail = if with_nodes { Detail::Tree(UnixNanos::now()) } else { Detail::Members };
        let named = |BulkJourney { id, members, tree, .. }| {
            let nodes =
                tree.into_iter().flat_map(|it| it.journey.nodes.into_iter().zip(it.records));
            let nodes = nodes.map(|(node, records)| {
                let span = records.span_of(&node);
                (node, span)
            });
            let records = |is_seed| {
                let own = members.iter().filter(|member| member.is_seed == is_seed);
                own.map(|member| (member.record_id, member.time)).collect()
            };
            NamedJourney {
                id,
                seeds: records(true),
                others: records(false),
                nodes: nodes.collect(),
            }
        };
        bulk::journeys(self, seeds, detail, &mut |all| visit(all.into_iter().map(named).collect()))
    }
}

fn tree_of(found: BulkJourney, detail: JourneyDetail, now: UnixNanos) -> JourneyTree {
    let journey = found.tree.as_ref().map(|tree| &tree.journey);
    JourneyTree {
        nodes: found.nodes,
        is_open: found.lacks_parents || is_arriving(found.extent.1, now),
        summary: journey.filter(|_| detail == JourneyDetail::Summary).map(summary_without_error),
        members: found.members,
    }
}

#[cfg(test)]
mod tests;
