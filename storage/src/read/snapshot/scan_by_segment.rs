//! Divides a table scan for a caller that computes the partial results of its segments with a plan
//! of its own. [`reuse`](super::reuse) explains the terms.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use super::progress::RunningScan;
use super::scan::time_range::TimeRange;
use super::{Coverage, ReadError, Snapshot};
use crate::memtable::{Extent, ShardList};
use crate::read::partial_cache::CachedQuestion;
use crate::read::table::TableScan;
use crate::shard::ShardMeta;

/// The records of a scan, of which each is in one known result or in one [`UnreadPart`].
pub struct ScanBySegment<T> {
    /// The results of the whole segments that the cache has.
    pub known: Vec<Arc<T>>,
    /// The other records.
    pub unread: UnreadParts,
}

/// Lists the whole segments while their results have room in the cache, and then all other records.
pub struct UnreadParts {
    /// It keeps the files of its shards.
    all: Arc<Snapshot>,
    question: Arc<CachedQuestion>,
    whole: Vec<Arc<ShardMeta>>,
    /// None after the last part.
    others: Option<Vec<Arc<ShardMeta>>>,
    running: RunningScan,
}

/// Some records of a scan.
pub struct UnreadPart {
    /// The records. The part has to live as long as they are read.
    pub records: Arc<Snapshot>,
    /// Where its result belongs; none unless it is one whole segment.
    place: Option<(Arc<CachedQuestion>, Arc<ShardMeta>)>,
    _all: Arc<Snapshot>,
}

impl Snapshot {
    /// Divides a scan whose rows the caller turns into the answer to a question. None if no result
    /// would be kept.
    pub fn scan_by_segment<T: Any + Send + Sync>(
        self: &Arc<Self>,
        scan: &TableScan,
        question: &impl Serialize,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<ScanBySegment<T>>, ReadError> {
        let question = self.question(&(question, &scan.columns), &scan.predicate);
        let Some(question) = question.filter(|it| it.room_bytes() > 0) else { return Ok(None) };

        let range = TimeRange(scan.start, scan.end);
        let mut known = Vec::new();
        let mut whole = Vec::new();
        let mut others = Vec::new();
        for segment in self.matching_segments(scan, cancelled)? {
            if segment.is_compound() || !range.contains(segment.time_min, segment.time_max) {
                others.push(segment);
            } else if let Some(result) = question.get(&segment, ()) {
                known.push(result);
            } else {
                whole.push(segment);
            }
        }
        if known.is_empty() && whole.is_empty() {
            return Ok(None);
        }

        // The newest come first, because they stay longest in a range that moves.
        whole.sort_by_key(|segment| segment.time_max);
        let running = self.running_scan();
        running.set_unread(whole.iter().chain(&others).map(|segment| segment.rows).sum());
        let question = Arc::new(question);
        let unread =
            UnreadParts { all: self.clone(), question, whole, others: Some(others), running };
        Ok(Some(ScanBySegment { known, unread }))
    }

    /// The segments that may have matching records. A shard whose directory cannot be read is
    /// listed whole, so that its scan reports it.
    fn matching_segments(
        &self,
        TableScan { predicate, start, end, .. }: &TableScan,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<Arc<ShardMeta>>, ReadError> {
        let is_wanted = |&Extent { time_min, time_max, .. }: &Extent| {
            TimeRange(*start, *end).overlaps(time_min, time_max)
                && predicate.may_match_between(time_min, time_max)
        };
        let mut shards = self.shards_among(&self.candidates(None), is_wanted);
        shards.retain(|at| !predicate.excludes_signal(self.shards[*at].signal));

        let mut unopened = BTreeSet::from_iter(shards.iter().copied());
        let mut segments = Vec::new();
        self.for_each_directory(&shards, cancelled, &mut Coverage::default(), &mut |at, it| {
            let Some(directory) = it else { return };
            unopened.remove(&at);
            let fields = directory.fields.as_ref();
            if !fields.is_some_and(|fields| predicate.simplify_for(fields).is_nothing()) {
                let wanted = directory.segments.iter().filter(|it| is_wanted(&Extent::of(it)));
                segments.extend(wanted.cloned());
            }
        })?;
        segments.extend(unopened.into_iter().map(|at| self.shards[at].clone()));
        Ok(segments)
    }
}

impl Iterator for UnreadParts {
    type Item = UnreadPart;

    fn next(&mut self) -> Option<UnreadPart> {
        let all = self.all.as_ref();
        let next = self.whole.pop_if(|_| self.question.room_bytes() > 0);
        let (batches, segments) = match &next {
            Some(segment) => (Vec::new(), vec![segment.clone()]),
            None => {
                let others = self.others.take()?;
                (all.batches.clone(), [others, std::mem::take(&mut self.whole)].concat())
            }
        };

        // The scan of the part reports its own progress.
        self.running.hand_over(segments.iter().map(|segment| segment.rows).sum());
        let shards = Arc::new(ShardList::new(segments));
        Some(UnreadPart {
            records: Arc::new(Snapshot { batches, shards, ..all.clone() }),
            place: next.map(|segment| (self.question.clone(), segment)),
            _all: self.all.clone(),
        })
    }
}

impl UnreadPart {
    /// Whether it is one whole segment.
    pub fn is_whole_segment(&self) -> bool {
        self.place.is_some()
    }

    /// Whether the cache would keep its result with so much memory.
    pub fn has_room_for(&self, bytes: usize) -> bool {
        self.place.as_ref().is_some_and(|(question, _)| bytes < question.room_bytes())
    }

    /// Keeps its result, which has so much memory.
    pub fn keep<T: Any + Send + Sync>(&self, result: T, bytes: usize) {
        if let Some((question, segment)) = &self.place {
            question.put(segment, (), Arc::new(result), bytes);
        }
    }

    /// Keeps no result of it. The later segments of its scan then come in one part.
    pub fn give_up(&self) {
        if let Some((question, _)) = &self.place {
            question.close();
        }
    }
}
