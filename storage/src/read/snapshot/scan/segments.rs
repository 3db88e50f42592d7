//! Finds the segments of shards that a read needs. Only a compound shard has more than one, and its
//! directory is read when a query first needs it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Instant;

use super::ScanError;
use crate::id_index::LookupResult;
use crate::memtable::Extent;
use crate::model::IdHash;
use crate::model::record_place::RecordSource;
use crate::read::snapshot::scan;
use crate::read::snapshot::scan::failures::note_shard;
use crate::read::snapshot::{Coverage, ReadError, Snapshot};
use crate::scan_threads::{self, ALONE_MAX};
use crate::shard::{Directory, ShardError, ShardMeta, ShardReader};

/// A segment, and its place in the snapshot.
#[derive(Clone)]
pub(crate) struct Segment {
    pub(crate) source: RecordSource,
    pub(crate) meta: Arc<ShardMeta>,
}

/// What the id index says of the shards that a read may need.
pub(crate) struct Candidates {
    /// If each wanted record has one of some ids, the flushes that may have them.
    pub(crate) hits: Option<LookupResult>,
}

impl Candidates {
    /// Whether the id index has selected them.
    pub(crate) fn has_keys(&self) -> bool {
        self.hits.is_some()
    }

    /// The segments of one of the shards that may have a wanted record.
    pub(crate) fn within(&self, shard: usize, directory: &Directory) -> Vec<Segment> {
        let may_hold = |meta: &ShardMeta| self.hits.as_ref().is_none_or(|it| it.may_be_in(meta));
        let numbered = directory.segments.iter().enumerate().filter(|(_, meta)| may_hold(meta));
        let segment = |(number, meta): (usize, &Arc<ShardMeta>)| Segment {
            source: RecordSource::Shard(shard, number as u8),
            meta: meta.clone(),
        };
        numbered.map(segment).collect()
    }
}

impl Snapshot {
    /// The shards that may have one of the keys; without keys, all.
    pub(crate) fn candidates(&self, keys: Option<&[IdHash]>) -> Candidates {
        let keys = keys.filter(|_| !self.shards.is_empty());
        Candidates { hits: keys.map(|keys| self.id_index.find(keys)) }
    }

    /// The numbers of the wanted candidates, by latest time.
    pub(crate) fn shards_among(
        &self,
        candidates: &Candidates,
        is_wanted: impl Fn(&Extent) -> bool + Copy,
    ) -> Vec<usize> {
        let Some(hits) = &candidates.hits else {
            return self.shards.select(is_wanted).map(|(number, _)| number).collect();
        };
        let mut shards = self.shards.not_ruled_out(hits);
        shards.retain(|number| is_wanted(&Extent::of(&self.shards[*number])));
        shards
    }

    /// The segments of the wanted candidates. A directory that cannot be read goes into the
    /// coverage.
    pub(crate) fn segments(
        &self,
        candidates: &Candidates,
        is_wanted: impl Fn(&Extent) -> bool + Copy,
        coverage: &mut Coverage,
    ) -> Result<Vec<Segment>, ReadError> {
        let mut segments = Vec::new();
        self.for_each_directory(
            &self.shards_among(candidates, is_wanted),
            &|| false,
            coverage,
            &mut |shard, directory| match directory {
                Some(directory) => segments.extend(candidates.within(shard, directory)),
                None => segments.push(self.only_segment(shard)),
            },
        )?;
        Ok(segments)
    }

    /// The segment of a shard that is not compound.
    pub(crate) fn only_segment(&self, shard: usize) -> Segment {
        Segment { source: RecordSource::Shard(shard, 0), meta: self.shards[shard].clone() }
    }

    /// Calls `visit` with each of some shards in order, and with its directory if it is compound.
    /// Directories are read side by side. A shard whose directory cannot be read goes into the
    /// coverage instead.
    pub(crate) fn for_each_directory(
        &self,
        shards: &[usize],
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
        visit: &mut dyn FnMut(usize, Option<&Arc<Directory>>),
    ) -> Result<(), ReadError> {
        let metas = shards.iter().map(|shard| self.shards[*shard].as_ref());
        let unread: Vec<&ShardMeta> =
            metas.filter(|shard| shard.is_compound() && !self.cache.has_directory(shard)).collect();
        let mut read = Vec::new();
        if unread.len() > 1 && !self.is_on_one_thread {
            let prepare = |job: usize, _: &dyn Fn() -> bool| Some((self.directory(unread[job]), 0));
            scan_threads::in_order(unread.len(), cancelled, &prepare, &mut |job, prepared| {
                read.push((unread[job], prepared.unwrap_or_else(|| self.directory(unread[job]))));
                if cancelled() { Err(ReadError::Cancelled) } else { Ok(()) }
            })?;
        }
        let mut read = read.into_iter().peekable();
        for (number, shard) in shards.iter().map(|at| (*at, self.shards[*at].as_ref())) {
            if !shard.is_compound() {
                visit(number, None);
                continue;
            }
            let known = read.next_if(|(next, _)| std::ptr::eq(*next, shard));
            let directory = known.map_or_else(|| self.directory(shard), |(_, it)| it);
            note_shard(
                coverage,
                shard,
                directory.map(|directory| visit(number, Some(&directory))),
            )?;
        }
        Ok(())
    }

    fn directory(&self, shard: &ShardMeta) -> Result<Arc<Directory>, ScanError> {
        scan::unreadable_if_failed(catch_unwind(AssertUnwindSafe(|| self.cache.directory(shard))))
    }

    /// The segment that a place names. A directory that cannot be read goes into the coverage.
    pub(crate) fn segment_at(
        &self,
        (shard, number): (usize, u8),
        coverage: &mut Coverage,
    ) -> Result<Option<Segment>, ReadError> {
        let mut found = None;
        self.for_each_directory(&[shard], &|| false, coverage, &mut |_, directory| {
            let meta =
                directory.map_or(&self.shards[shard], |it| &it.segments[usize::from(number)]);
            found =
                Some(Segment { source: RecordSource::Shard(shard, number), meta: meta.clone() });
        })?;
        Ok(found)
    }

    /// Calls `read` for some segments side by side, and `take` with its small results in order.
    /// Both get the place of the segment in the list. Failures go into the coverage.
    pub(crate) fn read_segments<T: Send>(
        &self,
        segments: &[Segment],
        cancelled: &dyn Fn() -> bool,
        coverage: &mut Coverage,
        read: &(dyn Fn(usize, &ShardReader) -> Result<T, ShardError> + Sync),
        take: &mut dyn FnMut(usize, T) -> Result<(), ScanError>,
    ) -> Result<(), ReadError> {
        /// What a result is assumed to take.
        const RESULT_BYTES: usize = 512 << 10;
        let outcome_of = |at: usize| {
            let mut result = None;
            scan::guarded(&self.cache, &segments[at].meta, &mut |reader| {
                read(at, reader).map(|found| result = Some(found))
            })?;
            result.ok_or(ScanError::Cancelled)
        };
        let mut finish = |at: usize, prepared: Option<Result<T, ScanError>>| {
            if cancelled() {
                return Err(ReadError::Cancelled);
            }
            let outcome = prepared.unwrap_or_else(|| outcome_of(at));
            note_shard(coverage, &segments[at].meta, outcome.and_then(|found| take(at, found)))
        };
        // Open segments are mostly read in less time than a thread needs to start.
        let (began, mut first) = (Instant::now(), 0);
        while let Some(next) = segments.get(first)
            && (self.is_on_one_thread
                || (began.elapsed() < ALONE_MAX && self.cache.is_open(&next.meta)))
        {
            finish(first, None)?;
            first += 1;
        }
        let prepare = |job, _: &dyn Fn() -> bool| Some((outcome_of(first + job), RESULT_BYTES));
        scan_threads::in_order(segments.len() - first, cancelled, &prepare, &mut |job, prepared| {
            finish(first + job, prepared)
        })
    }
}
