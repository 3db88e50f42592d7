//! Finds the times of the first and the last record.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::memtable::ShardList;
use crate::model::UnixNanos;
use crate::predicate::Predicate;
use crate::read::snapshot::scan::batch::Batch;
use crate::read::snapshot::{Search, Snapshot};
use crate::shard::ShardMeta;

type Bounds = (UnixNanos, UnixNanos);

/// After this time, the range of a shard stands for that of its visible records. The next call goes
/// on from there.
const SEARCH_MAX: Duration = Duration::from_secs(2);

fn widest(all: impl Iterator<Item = Bounds>) -> Option<Bounds> {
    all.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
}

impl Snapshot {
    /// The range of all record times; none if there are no records. Without a filter it comes from
    /// the metadata of batches and shards.
    pub fn time_bounds(&self) -> Option<Bounds> {
        if self.filter().is_none() {
            return self.stored_bounds();
        }
        let question = self.question_of_metadata("time bounds");
        let bare = Snapshot { batches: Vec::new(), shards: Arc::default(), ..self.clone() };
        let bare = Snapshot { deadline: None, progress: None, unreadable: Vec::new(), ..bare };
        let unflushed = Snapshot { batches: self.batches.clone(), ..bare.clone() };
        let mut bounds = unflushed.searched_bounds().unwrap_or_else(|| unflushed.stored_bounds());
        let began = Instant::now();
        let bounds_of = |shard: &Arc<ShardMeta>| {
            // A compound shard begins where its first segment does, but is longer.
            if let Some(known) = question.as_ref().and_then(|it| it.get(shard, shard.bytes)) {
                return *known;
            }
            let only = || Snapshot {
                shards: Arc::new(ShardList::new(vec![shard.clone()])),
                ..bare.clone()
            };
            let found = (began.elapsed() < SEARCH_MAX).then(|| only().searched_bounds()).flatten();
            if let Some((question, found)) = question.as_ref().zip(found) {
                question.put(shard, shard.bytes, Arc::new(found), size_of_val(&found));
            }
            found.unwrap_or(Some((shard.time_min, shard.time_max)))
        };
        // The shards are sorted by their latest time.
        for shard in self.shards.iter().rev() {
            if bounds.is_some_and(|(_, last)| last >= shard.time_max) {
                break;
            }
            bounds = widest(bounds.into_iter().chain(bounds_of(shard)));
        }
        for shard in self.shards.iter() {
            if bounds.is_some_and(|(first, _)| shard.time_min < first) {
                bounds = widest(bounds.into_iter().chain(bounds_of(shard)));
            }
        }
        bounds
    }

    fn stored_bounds(&self) -> Option<Bounds> {
        widest(
            self.batches.iter().map(Batch::times).chain(self.shards.extent().map(|it| it.times())),
        )
    }

    /// None if something cannot be read.
    fn searched_bounds(&self) -> Option<Option<Bounds>> {
        let end = |ascending| {
            let (predicate, limit) = (Predicate::All, 1);
            let search =
                Search { predicate, start: None, end: None, ascending, after: None, limit };
            let (hits, _, coverage) = self.nearest(&search, &|| false).ok()?;
            coverage.failures.is_empty().then(|| hits.first().map(|hit| hit.place.0))
        };
        let Some(first) = end(true)? else { return Some(None) };
        Some(Some(first).zip(end(false)?))
    }
}
