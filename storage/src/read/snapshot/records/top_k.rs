//! Collects the first matches in an order from rows in any order.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::model::record_place::{RecordPlace, RecordSource};
use crate::model::{RecordId, RecordsView, UnixNanos};
use crate::read::snapshot::scan::time_range::TimeRange;

use crate::read::snapshot::scan::{RowNumbers, RowSink};
use crate::read::snapshot::shared::{PartSources, SharedScan};
use crate::read::snapshot::sweep::Total;
use crate::read::snapshot::{Coverage, CoveredTime, ReadError, Search, Snapshot};

/// The position of a record in the total order.
pub(crate) type OrderKey = (UnixNanos, RecordId);

/// A matching record that is not read yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingHit {
    pub(crate) place: OrderKey,
    pub(crate) source: RecordSource,
    pub(crate) row: u32,
}

/// The first `limit` matches, and one more to know whether there are more.
#[derive(Clone)]
pub(crate) struct TopK<'a> {
    search: &'a Search,
    keep: usize,
    hits: Vec<PendingHit>,
    /// No later position is among the first.
    bound: Option<OrderKey>,
    /// The bound of the whole search, which its parts follow.
    shared_bound: Arc<Mutex<Option<OrderKey>>>,
    is_part: bool,
    /// Where the next rows are stored.
    source: RecordSource,
}

/// Hits are pruned when there are this many more than needed, so that each costs constant time on
/// average.
const SLACK: usize = 1_024;

impl<'a> TopK<'a> {
    pub(crate) fn new(search: &'a Search) -> TopK<'a> {
        TopK {
            search,
            keep: search.limit.saturating_add(1),
            hits: Vec::new(),
            bound: None,
            shared_bound: Arc::default(),
            is_part: false,
            source: RecordSource::Memory(0),
        }
    }

    /// Whether records between two times can be among the first.
    fn may_improve(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        if self.hits.len() > self.keep {
            self.prune();
        }
        if self.is_part {
            let shared = *self.shared_bound.lock();
            self.narrow(shared);
        }
        let search = self.search;
        let in_range = TimeRange(search.start, search.end).overlaps(time_min, time_max);
        let (first, last) = ((time_min, RecordId(0)), (time_max, RecordId(u64::MAX)));
        let nearest_place = if search.ascending { first } else { last };
        let farthest_place = if search.ascending { last } else { first };
        in_range
            && search.after.is_none_or(|after| self.before(after, farthest_place))
            && self.bound.is_none_or(|bound| self.before(nearest_place, bound))
    }

    /// Adds a matching row, if it can be among the first.
    fn offer(&mut self, view: &RecordsView<'_>, local: usize, row: u32) {
        let place = (view.time(local), view.record_id(local));
        let search = self.search;
        let wanted = TimeRange(search.start, search.end).contains(place.0, place.0)
            && search.after.is_none_or(|after| self.before(after, place))
            && self.bound.is_none_or(|bound| self.before(place, bound));
        if wanted {
            self.hits.push(PendingHit { place, source: self.source, row });
            if self.hits.len() >= self.keep.saturating_mul(2).saturating_add(SLACK) {
                self.prune();
            }
        }
    }

    /// Adds the hits of another node.
    pub(crate) fn add_remote(&mut self, hits: Vec<(OrderKey, RecordPlace)>, sources: &PartSources) {
        self.hits.extend(hits.into_iter().map(|(place, remote)| {
            let own = sources.place_of(remote);
            PendingHit { place, source: own.source(), row: own.row }
        }));
    }

    /// The first matches in order, and whether there are more.
    pub(crate) fn finish(mut self) -> (Vec<PendingHit>, bool) {
        self.prune();
        let more = self.hits.len() > self.search.limit;
        self.hits.truncate(self.search.limit);
        (self.hits, more)
    }

    fn before(&self, one: OrderKey, other: OrderKey) -> bool {
        if self.search.ascending { one < other } else { one > other }
    }

    fn prune(&mut self) {
        let ascending = self.search.ascending;
        self.hits.sort_unstable_by(|one, other| {
            let order = one.place.cmp(&other.place);
            if ascending { order } else { order.reverse() }
        });
        self.hits.truncate(self.keep);
        if self.hits.len() == self.keep {
            self.narrow(self.hits.last().map(|hit| hit.place));
        }
        if !self.is_part {
            *self.shared_bound.lock() = self.bound;
        }
    }

    fn narrow(&mut self, bound: Option<OrderKey>) {
        let is_nearer = |new: &OrderKey| self.bound.is_none_or(|old| self.before(*new, old));
        self.bound = bound.filter(is_nearer).or(self.bound);
    }
}

impl<'a> Total for TopK<'a> {
    type Part = TopK<'a>;

    fn needs(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.wants(time_min, time_max)
    }

    fn may_stop_with(&self, covered: CoveredTime) -> bool {
        self.search.advances_with(covered)
    }

    fn empty_part(&self) -> Self::Part {
        let shared_bound = self.shared_bound.clone();
        TopK { shared_bound, is_part: true, ..TopK::new(self.search) }
    }

    fn bytes_of(part: &Self::Part) -> Option<usize> {
        Some(size_of_val(&*part.hits))
    }

    fn merge(&mut self, part: Self::Part) {
        self.hits.extend(part.hits);
    }
}

impl RowSink for TopK<'_> {
    fn begin(&mut self, source: RecordSource) {
        self.source = source;
    }

    fn wants(&mut self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        self.may_improve(time_min, time_max)
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], numbers: RowNumbers<'_>) {
        for row in rows {
            self.offer(view, *row as usize, numbers.of(*row));
        }
    }
}

impl SharedScan for Search {
    const NAME: &'static str = "search";
    type Answer = Vec<(OrderKey, RecordPlace)>;

    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError> {
        // One more hit tells the caller whether there is a next page.
        let search = Search { limit: self.limit.saturating_add(1), ..self.clone() };
        let (hits, _, coverage) = part.nearest(&search, cancelled)?;
        let hits = hits.iter().map(|hit| (hit.place, RecordPlace::of(hit.source, hit.row)));
        Ok((Some(hits.collect()), coverage))
    }
}
