//! Gives queries the rollups of compound shards, and the records that these do not answer for.
//!
//! The store computes the files of a rollup with a [`Summarizer`], and does not know their content.
//! The newest segments are in no compound shard yet. For these, a query may compute some files
//! itself, as [partial results](crate::read::partial_cache).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;

use super::{Coverage, ReadError, Snapshot};
use crate::memtable::ShardList;
use crate::model::message::MessageParser;
use crate::model::{Signal, UnixNanos};
use crate::predicate::Predicate;
use crate::read::snapshot::scan::time_range::TimeRange;
use crate::scan_threads;
use crate::shard::{Directory, ShardMeta, unpack};

/// Twice the number of large shards that wait for their compound shard. There are more only if the
/// settings allow no merge. The limit bounds the memory of a query.
const COMPUTED_ROLLUPS_MAX: usize = 16;

/// Computes the files of a rollup, by name, from a snapshot of its records. They have one signal.
/// The same records must give the same bytes, because `needle check` compares them. So a file whose
/// meaning changes needs a new name.
pub type Summarizer = fn(&Snapshot, Signal, &dyn Fn() -> bool) -> Result<RollupContent, ReadError>;

/// The files of a rollup, by name.
pub type RollupContent = BTreeMap<String, Vec<u8>>;

/// Computes some files of a rollup. None if not all of its records could be read.
type ComputeFiles<'a> = dyn Fn(&Snapshot) -> Result<Option<RollupContent>, ReadError> + 'a;

/// Some records of one signal, and files with what was computed of them. The files count no
/// deleted record.
#[derive(Clone, Debug)]
pub struct Rollup {
    /// The signal of its records.
    pub signal: Signal,
    /// The number of its records.
    pub rows: u64,
    /// Their earliest time.
    pub time_min: UnixNanos,
    /// Their latest time.
    pub time_max: UnixNanos,
    /// The number of its shard in the snapshot.
    shard: usize,
    origin: Origin,
}

/// Where the files of a rollup come from.
#[derive(Clone, Debug)]
enum Origin {
    /// A compound shard has them, under this number of its directory.
    Stored(Arc<Directory>, usize),
    /// A query has computed them of a plain shard.
    Computed(Arc<ShardMeta>, Arc<BTreeMap<String, Bytes>>),
}

impl Origin {
    fn segments(&self) -> &[Arc<ShardMeta>] {
        match self {
            Origin::Stored(directory, at) => {
                &directory.segments[directory.rollups[*at].segments.clone()]
            }
            Origin::Computed(shard, _) => std::slice::from_ref(shard),
        }
    }
}

impl Rollup {
    fn of(shard: usize, origin: Origin) -> Rollup {
        let segments = origin.segments();
        Rollup {
            signal: segments[0].signal,
            rows: segments.iter().map(|it| it.rows).sum(),
            time_min: segments.iter().map(|it| it.time_min).min().unwrap_or_default(),
            time_max: segments.iter().map(|it| it.time_max).max().unwrap_or_default(),
            shard,
            origin,
        }
    }

    /// A predicate that selects the same of its records, without tests of fields that they lack.
    pub fn simplify(&self, predicate: &Predicate) -> Predicate {
        let Origin::Stored(directory, _) = &self.origin else { return predicate.clone() };
        let fields = directory.fields.as_ref();
        fields.map_or_else(|| predicate.clone(), |fields| predicate.simplify_for(fields))
    }

    fn segments(&self) -> &[Arc<ShardMeta>] {
        self.origin.segments()
    }
}

impl Snapshot {
    /// The rollups with records between two times, newest first. Derived and filtered records have
    /// none.
    pub fn rollups(
        &self,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<Rollup>, ReadError> {
        let is_wanted = |(first, last)| TimeRange(start, end).overlaps(first, last);
        let mut shards = self.shards_among(&self.candidates(None), |it| is_wanted(it.times()));
        let is_as_stored = self.derivation.is_none() && self.filter().is_none();
        shards.retain(|at| is_as_stored && self.shards[*at].is_compound());
        let mut rollups = Vec::new();
        // The scan of the other records reports a shard that cannot be read.
        self.for_each_directory(&shards, cancelled, &mut Coverage::default(), &mut |shard, it| {
            let Some(directory) = it else { return };
            let all = (0..directory.rollups.len())
                .map(|at| Rollup::of(shard, Origin::Stored(directory.clone(), at)));
            rollups.extend(all.filter(|rollup| is_wanted((rollup.time_min, rollup.time_max))));
        })?;
        if !self.hidden.tombstones.is_empty() && !rollups.is_empty() {
            let deleted = self.hidden.tombstones.locate(&self.id_index);
            rollups.retain(|rollup| !rollup.segments().iter().any(|it| deleted.may_be_in(it)));
        }
        rollups.sort_by_key(|rollup| Reverse(rollup.time_max));
        Ok(rollups)
    }

    /// Rollups of the newest plain shards of spans that lie between two times and have at least
    /// `rows_min` records. `name` stands for what `compute` does.
    pub fn computed_rollups(
        &self,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
        rows_min: u64,
        name: &str,
        compute: &ComputeFiles<'_>,
    ) -> Result<Vec<Rollup>, ReadError> {
        let Some(question) = self.question(&name, &Predicate::All) else { return Ok(Vec::new()) };
        let is_whole = |(first, last)| TimeRange(start, end).contains(first, last);
        let overlaps = |(first, last)| TimeRange(start, end).overlaps(first, last);
        let mut shards = self.shards_among(&self.candidates(None), |it| overlaps(it.times()));
        shards.retain(|at| {
            let shard = &self.shards[*at];
            let is_large = shard.signal == Signal::Spans && shard.rows >= rows_min;
            is_large && !shard.is_compound() && is_whole((shard.time_min, shard.time_max))
        });
        shards.sort_by_key(|at| Reverse(self.shards[*at].time_max));

        let mut rollups = Vec::new();
        for at in shards.into_iter().take(COMPUTED_ROLLUPS_MAX) {
            if self.deadline.is_some_and(|end| Instant::now() >= end) {
                break;
            }
            let shard = &self.shards[at];
            let mut files = question.get(shard, ());
            if files.is_none()
                && let Some(content) = compute(&self.of_some(vec![shard.clone()]))?
            {
                let bytes = content.values().map(Vec::capacity).sum();
                let content = content.into_iter().map(|(name, file)| (name, Bytes::from(file)));
                let content = files.insert(Arc::new(BTreeMap::from_iter(content)));
                question.put(shard, (), content.clone(), bytes);
            }
            rollups.extend(files.map(|it| Rollup::of(at, Origin::Computed(shard.clone(), it))));
        }
        Ok(rollups)
    }

    /// A file of a rollup. None if it has none, or if it cannot be read: then scan its records.
    pub fn rollup_file(&self, rollup: &Rollup, name: &str) -> Option<Bytes> {
        let entry = match &rollup.origin {
            Origin::Stored(directory, at) => &directory.rollups[*at],
            Origin::Computed(_, files) => return files.get(name).cloned(),
        };
        let path = &self.shards[rollup.shard].path;
        let stored = entry.read(self.cache.objects(), path, name);
        let content = stored.and_then(|stored| stored.as_ref().map(unpack).transpose());
        let warn = |error: &_| {
            tracing::warn!(shard = path, %error, "a rollup is not used; its records are scanned");
        };
        content.inspect_err(warn).ok()?
    }

    /// Calls `read` with the numbers of so many rollups side by side, and `take` with its results
    /// in order. It leaves out the rollups that remain at the deadline.
    pub fn read_rollups<T: Send>(
        &self,
        count: usize,
        cancelled: &dyn Fn() -> bool,
        read: &(dyn Fn(usize) -> Option<T> + Sync),
        take: &mut dyn FnMut(usize, T),
    ) -> Result<(), ReadError> {
        /// What a result is assumed to take, so that few of them wait.
        const RESULT_BYTES: usize = 1 << 20;
        const ALONE_MAX: usize = 2;
        let stops = || cancelled() || self.deadline.is_some_and(|end| Instant::now() >= end);
        let mut take_next = |job: usize, prepared: Option<Option<T>>| {
            if stops() {
                return Err(ReadError::Cancelled);
            }
            let result = prepared.unwrap_or_else(|| read(job));
            result.into_iter().for_each(|result| take(job, result));
            Ok(())
        };
        let prepare = |job: usize, _: &dyn Fn() -> bool| Some((read(job), RESULT_BYTES));
        let outcome = match self.is_on_one_thread || count <= ALONE_MAX {
            true => (0..count).try_for_each(|job| take_next(job, None)),
            false => scan_threads::in_order(count, &stops, &prepare, &mut take_next),
        };
        if cancelled() { outcome } else { Ok(()) }
    }

    /// The records of a rollup. This snapshot has to live as long as the result is read.
    pub fn only(&self, rollup: &Rollup) -> Snapshot {
        self.of_some(rollup.segments().to_vec())
    }

    fn of_some(&self, segments: Vec<Arc<ShardMeta>>) -> Snapshot {
        let shards = Arc::new(ShardList::new(segments));
        Snapshot { batches: Vec::new(), shards, deadline: None, ..self.clone() }
    }

    /// All records but those of some rollups. This snapshot has to live as long as the result is
    /// read.
    pub fn without(&self, rollups: &[&Rollup]) -> Snapshot {
        if rollups.is_empty() {
            return self.clone();
        }
        let mut by_shard = BTreeMap::<usize, Vec<&Origin>>::new();
        rollups.iter().for_each(|it| by_shard.entry(it.shard).or_default().push(&it.origin));

        // The segments of the other rollups of a compound shard take its place.
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for (shard, left_out) in by_shard {
            removed.push(self.shards[shard].clone());
            let Origin::Stored(directory, _) = left_out[0] else { continue };
            for (at, rollup) in directory.rollups.iter().enumerate() {
                if !left_out.iter().any(|it| matches!(it, Origin::Stored(_, own) if *own == at)) {
                    added.extend_from_slice(&directory.segments[rollup.segments.clone()]);
                }
            }
        }
        Snapshot { shards: Arc::new(self.shards.changed(&removed, &added)), ..self.clone() }
    }

    /// A sample: the records in memory, and of the segments between two times the first of each
    /// `step` of either signal. This snapshot has to live as long as the result is read.
    pub fn sample(
        &self,
        (start, end): (Option<UnixNanos>, Option<UnixNanos>),
        step: usize,
    ) -> Result<Snapshot, ReadError> {
        let is_wanted = |(first, last)| TimeRange(start, end).overlaps(first, last);
        let (all, unread) = (self.candidates(None), &mut Coverage::default());
        let segments = self.segments(&all, |it| is_wanted(it.times()), unread)?;
        let sample = Signal::ALL.into_iter().flat_map(|signal| {
            let all = segments.iter().map(|segment| &segment.meta);
            all.filter(move |it| it.signal == signal && is_wanted((it.time_min, it.time_max)))
                .step_by(step)
                .cloned()
        });
        Ok(Snapshot { shards: Arc::new(ShardList::new(sample.collect())), ..self.clone() })
    }

    /// The coverage of this snapshot, from that of scans of its parts.
    pub fn coverage_of_all(&self, parts: impl IntoIterator<Item = Coverage>) -> Coverage {
        let mut all = self.coverage_of_parts();
        for part in parts {
            all.include(Coverage { shards_searched: 0, ..part });
        }
        if let Some(super::CoveredTime::From(time)) = all.covered {
            all.shards_searched = self.shards.select(|it| it.time_max >= time).count();
        }
        all
    }
}

/// The files of a rollup of these segments. A summarizer that panics gives none.
pub(crate) fn summarize(
    summarizer: Summarizer,
    parser: Option<MessageParser>,
    segments: &[(ShardMeta, Bytes)],
    cancelled: &dyn Fn() -> bool,
) -> Result<RollupContent, ReadError> {
    let (records, signal) = (Snapshot::of_segments(segments, parser), segments[0].0.signal);
    let summarizing = AssertUnwindSafe(|| summarizer(&records, signal, cancelled));
    catch_unwind(summarizing).unwrap_or_else(|_| {
        tracing::error!(shard = segments[0].0.path, "the rollup of a shard cannot be computed");
        Ok(RollupContent::new())
    })
}
