//! One journey, page by page, whatever its size.
//!
//! A large journey is stitched from the outlines of its records: what tells where they belong,
//! without what they say. Only the records of the requested page are read completely.

pub(crate) mod background;
pub(crate) mod bulk;
pub(crate) mod cache;
pub(crate) mod call_models;
mod call_sample;
pub(crate) mod first_error;
pub(crate) mod late_ids;
pub(crate) mod list;
pub(crate) mod mentions;
pub(crate) mod neighbor_clocks;
pub(crate) mod neighbors;
pub(crate) mod records;
pub(crate) mod slowest;
pub(crate) mod stated_calls;
mod title;

use std::collections::HashSet;
use std::ops::Range;

use needle_storage::model::{CanonicalId, IdTerm, RecordId};
use needle_storage::{
    Coverage, ExcludedRecords, FoundRecords, HeaderProjection, ReadError, Search, Snapshot,
};

use crate::error::QueryError;
use crate::limits::{PAGE_LOGS_MAX, PAGE_NODES_DEFAULT};
use crate::response::cursor::{self, CursorTree, JourneySnapshot, NodePosition};
use crate::response::{Journey, JourneyRequest};
pub(crate) use crate::stitch::{JourneyOutline, JourneyReader, read_collected, read_copies};
use crate::stitch::{LOG_KEYS, NodeRecords, PageEnd, RecordVisitor, SPAN_KEYS, filled};

/// What a search for journeys reads from.
pub(crate) trait SearchReader: JourneyReader {
    /// Matching records in order.
    fn search(&self, search: &Search) -> Result<FoundRecords, ReadError>;
    /// The same with only their times, ids and names.
    fn search_headers(&self, search: &Search) -> Result<FoundRecords, ReadError>;
}

/// Reads outlines from a snapshot.
pub(crate) fn read_outlines(
    snapshot: &Snapshot,
    terms: &[IdTerm],
    known: &ExcludedRecords<'_>,
    whole_max: usize,
    cancelled: &dyn Fn() -> bool,
    take: &mut RecordVisitor<'_>,
) -> Result<Coverage, ReadError> {
    snapshot.outline_by_ids(terms, known, projection(whole_max), cancelled, take)
}

/// What an outline contains.
pub(crate) fn projection(whole_max: usize) -> HeaderProjection<'static> {
    HeaderProjection { log_attributes: &LOG_KEYS, span_attributes: &SPAN_KEYS, whole_max }
}

/// The ids that identify a journey. Hubs do not, because they belong to many journeys.
pub(crate) fn ids_of(journey: &Journey) -> Vec<CanonicalId> {
    let hubs: HashSet<CanonicalId> =
        journey.hubs.iter().filter_map(|hub| CanonicalId::of(&hub.id)).collect();
    let traces = journey.trace_ids.iter().map(|trace_id| CanonicalId::of_trace(*trace_id));
    let requests = journey
        .request_ids
        .iter()
        .filter_map(|id| CanonicalId::of(id))
        .filter(|id| !hubs.contains(id));
    let mut ids: Vec<CanonicalId> = traces.chain(requests).collect();
    // A journey that was opened by the id of a hub is identified by it.
    ids.extend(CanonicalId::of(&journey.id).filter(|id| !ids.contains(id)));
    ids
}

/// Whether a later snapshot has the same records of a journey before `until`. No record is
/// added there, so their number tells: it falls with each deletion and expiry, whichever node
/// did that and whether or not a tombstone is left.
pub(crate) fn is_intact_in(outline: &JourneyOutline, snapshot: &Snapshot, until: RecordId) -> bool {
    let (records, coverage) = snapshot.count_with(&outline.terms, until);
    records == outline.records_found && coverage.failures == outline.failures
}

/// Which part of a journey is requested.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JourneyPage {
    from: NodePosition,
    /// The tree that `from` is a position in.
    pub(crate) tree: CursorTree,
    nodes: usize,
    logs: usize,
}

impl JourneyPage {
    pub(crate) fn of(request: &JourneyRequest) -> Result<JourneyPage, QueryError> {
        if request.limit == Some(0) {
            return Err(QueryError::Parameter(
                "limit is 0: ask for at least 1, or leave it out".to_owned(),
            ));
        }
        let (from, tree) =
            request.cursor.as_deref().map(cursor::to_node).transpose()?.unwrap_or_default();
        Ok(JourneyPage {
            from,
            tree,
            nodes: request.limit.unwrap_or(PAGE_NODES_DEFAULT),
            logs: PAGE_LOGS_MAX,
        })
    }

    /// Whether the page begins at the first node.
    pub(crate) fn is_first(&self) -> bool {
        self.from == NodePosition::default()
    }

    /// Whether this page is not all of a journey.
    pub(crate) fn leaves_some(&self, outlined: &JourneyOutline) -> bool {
        let (nodes, end) = self.range(&outlined.records);
        nodes.start > 0 || self.from.log > 0 || end.node < outlined.records.len()
    }

    /// This page of a journey of which it [leaves](Self::leaves_some) nothing, unless its records
    /// are too large.
    pub(crate) fn with_all(
        &self,
        read: &impl JourneyReader,
        outlined: JourneyOutline,
        snapshot: JourneySnapshot,
    ) -> Result<Journey, ReadError> {
        Ok(self.with_early_end(outlined.into_page(read)?, snapshot))
    }

    /// This page of a journey, its records as a whole. It ends after so many nodes, or before the
    /// node whose records are too many or too large for one page; a node that has more than a page
    /// of them by itself goes on where the next page begins.
    pub(crate) fn of_cached(
        &self,
        read: &impl JourneyReader,
        outlined: &JourneyOutline,
        snapshot: JourneySnapshot,
    ) -> Result<Journey, ReadError> {
        let JourneyOutline { journey, records, log_bodies, .. } = outlined;
        let (range, end) = self.range(records);
        let journey = Journey {
            nodes: journey.nodes[range.clone()].to_vec(),
            next_cursor: (end.node < records.len()).then(|| cursor::of_node(end, snapshot)),
            head: journey.head.clone(),
        };
        let mut records = records[range].to_vec();
        if end.log > 0
            && let Some(last) = records.last_mut()
        {
            last.logs.truncate(end.log);
        }
        if let Some(first) = records.first_mut() {
            first.logs.drain(..self.from.log.min(first.logs.len()));
        }
        let page = filled(read, journey, records, |record_id| log_bodies.get(&record_id).cloned())?;
        Ok(self.with_early_end(page, snapshot))
    }

    /// Gives a page that has ended because of its bytes the cursor behind its last record.
    fn with_early_end(
        &self,
        (mut journey, end): (Journey, Option<PageEnd>),
        snapshot: JourneySnapshot,
    ) -> Journey {
        if let Some(PageEnd { node, log }) = end {
            let earlier_logs = if node == 0 { self.from.log } else { 0 };
            let end = NodePosition { node: self.from.node + node, log: earlier_logs + log };
            journey.next_cursor = Some(cursor::of_node(end, snapshot));
        }
        journey
    }

    /// The nodes of this page, and where the next one begins.
    fn range(&self, records: &[NodeRecords]) -> (Range<usize>, NodePosition) {
        let first = self.from.node.min(records.len());
        let last = first.saturating_add(self.nodes).min(records.len());
        let mut logs = 0;
        for (node, NodeRecords { logs: on_node, .. }) in (first..last).zip(&records[first..last]) {
            let from = if node == first { self.from.log.min(on_node.len()) } else { 0 };
            let more = on_node.len() - from;
            if logs > 0 && logs + more > self.logs {
                return (first..node, NodePosition { node, log: 0 });
            }
            if more > self.logs {
                return (first..node + 1, NodePosition { node, log: from + self.logs });
            }
            logs += more;
        }
        (first..last, NodePosition { node: last, log: 0 })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use needle_storage::model::UnixNanos;
    use needle_storage::{PlacedRecords, RecordPlace};

    use super::*;
    use crate::response::CompletenessState;
    use crate::stitch::outline;
    use crate::stitch::test_records::{Shop, checkout, options, trace};

    const SNAPSHOT: JourneySnapshot =
        JourneySnapshot { until: RecordId(1), now: UnixNanos(2), digest: 3 };

    /// All pages, each from a journey that was stitched again.
    fn pages(shop: &Shop, nodes: Option<usize>) -> Vec<Journey> {
        let id = trace(1).to_string();
        let mut request = JourneyRequest {
            id: id.clone(),
            inferred: true,
            corrected: false,
            limit: nodes,
            cursor: None,
        };
        let mut pages = Vec::new();
        loop {
            let outlined = outline(shop, &id, options(), 2)
                .expect("memory does not fail")
                .expect("the id is carried");
            let page = JourneyPage::of(&request)
                .expect("our own cursor")
                .of_cached(shop, &outlined, SNAPSHOT)
                .expect("memory does not fail");
            request.cursor = page.next_cursor.clone();
            pages.push(page);
            if request.cursor.is_none() {
                return pages;
            }
        }
    }

    #[test]
    fn pages_of_a_journey_are_the_whole_in_tree_order() {
        let whole = checkout().stitched();
        let pages = pages(&checkout(), Some(3));
        assert!(pages.len() > 1 && pages.iter().all(|page| page.nodes_total == whole.nodes.len()));
        let nodes: Vec<_> = pages.into_iter().flat_map(|page| page.nodes).collect();
        assert_eq!(format!("{nodes:?}"), format!("{:?}", whole.nodes));
    }

    #[test]
    fn a_page_may_lie_behind_the_end_and_needs_a_size() {
        let mut request = JourneyRequest {
            id: String::new(),
            inferred: true,
            corrected: false,
            limit: None,
            cursor: Some("n999".to_owned()),
        };
        let behind = outline(&checkout(), &trace(1).to_string(), options(), 2)
            .expect("memory does not fail")
            .expect("the id is carried");
        let page = JourneyPage::of(&request)
            .expect("a cursor")
            .of_cached(&checkout(), &behind, SNAPSHOT)
            .expect("memory does not fail");
        assert!(page.nodes.is_empty() && page.next_cursor.is_none());
        request.limit = Some(0);
        assert!(JourneyPage::of(&request).is_err());
    }

    #[test]
    fn a_node_with_very_many_logs_goes_on_on_the_next_page() {
        let mut shop = checkout();
        let (many, few) = (PAGE_LOGS_MAX * 2 + 5, PAGE_LOGS_MAX - 5);
        for (span, logs) in [(1, 3), (2, many), (3, few), (4, 6)] {
            for n in 0..logs {
                shop.log("web", n as i64 % 50, "").of_trace(1).on_span(span);
            }
        }
        let whole = shop.stitched();
        let expected: Vec<(Arc<str>, RecordId)> = placed_logs(&whole).collect();
        let pages = pages(&shop, None);
        assert!(
            pages.iter().all(|page| page.nodes.iter().map(|node| node.logs.len()).sum::<usize>()
                <= PAGE_LOGS_MAX)
        );
        assert!(pages.len() >= 4, "{many} logs take three pages, and the others at least one more");
        assert!(pages.iter().flat_map(placed_logs).eq(expected), "every log once, in order");
        let mut nodes: Vec<&str> =
            pages.iter().flat_map(|page| page.nodes.iter().map(|node| &*node.node_id)).collect();
        nodes.dedup();
        assert!(
            nodes.into_iter().eq(whole.nodes.iter().map(|node| &*node.node_id)),
            "every node, the long one on several pages"
        );
    }

    /// A store whose shards can no longer be read when the page is.
    struct Blind(Shop);

    impl JourneyReader for Blind {
        fn by_ids(
            &self,
            terms: &[IdTerm],
            known: &ExcludedRecords<'_>,
            whole_max: usize,
            take: &mut RecordVisitor<'_>,
        ) -> Result<Coverage, ReadError> {
            self.0.by_ids(terms, known, whole_max, take)
        }

        fn records_at(&self, places: &[RecordPlace]) -> Result<PlacedRecords, ReadError> {
            let failures = vec!["shard a: checksum".to_owned()];
            let coverage = Coverage { failures, ..Coverage::default() };
            Ok(PlacedRecords { records: Vec::new(), places: places.len(), coverage })
        }
    }

    #[test]
    fn what_cannot_be_read_any_more_is_said() {
        let stitched = |read: &Blind, whole_max| {
            let outlined = outline(read, &trace(1).to_string(), options(), whole_max)
                .expect("memory does not fail");
            outlined.expect("the id is carried").whole(read).head.completeness
        };
        let blind = Blind(checkout());
        assert_eq!(
            stitched(&blind, usize::MAX).state,
            CompletenessState::Complete,
            "all was read as a whole"
        );
        let partial = stitched(&blind, 0);
        assert_eq!(partial.state, CompletenessState::Partial);
        assert!(
            partial.reasons.iter().any(|reason| reason.contains("shard a: checksum")),
            "{:?}",
            partial.reasons
        );
    }

    fn placed_logs(journey: &Journey) -> impl Iterator<Item = (Arc<str>, RecordId)> {
        journey.nodes.iter().flat_map(|node| {
            node.logs.iter().map(|log| (node.node_id.clone(), log.record.common().record_id))
        })
    }
}
