//! Remembers the learned format of each source, and decides when it is learned again.
//!
//! A format is *provisional* until it rests on enough lines. Until then the source keeps its lines,
//! and learns from all of them each time their number has doubled. Afterwards it collects only
//! lines that do not fit or bring a new key, and adds what these show.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use needle_storage::model::{Tenant, UnixNanos};

use super::compiled::CompiledFormat;
use super::format::{LearnedFormat, SourceName};
use super::layout::Layout;
use super::sample::{SampleLine, SourceCounts};

/// So many lines settle a format.
pub(crate) const SETTLING_LINES: usize = 64;
/// A node knows so many sources. It forgets those that have been silent for longest.
const SOURCES_MAX: usize = 10_000;
/// The lines that all sources keep between requests.
const KEPT_BYTES_MAX: usize = 16 << 20;
/// A source with more keys makes them of its data, and its new ones show nothing.
const KEYS_MAX: usize = 1_024;
/// A source whose odd lines show nothing looks at them again after at most so many.
const PAUSE_LINES_MAX: usize = 100_000;

/// The hashes of the keys that a format was learned from.
pub(crate) type KnownKeys = Arc<HashSet<u64, ahash::RandomState>>;

pub(crate) fn key_hash(key: &str) -> u64 {
    ahash::RandomState::with_seeds(9, 10, 11, 12).hash_one(key)
}

/// The sources that have sent to this node, or to another.
#[derive(Debug, Default)]
pub(crate) struct KnownSources {
    all: Mutex<HashMap<SourceKey, SharedSource, ahash::RandomState>>,
    kept_bytes: Arc<AtomicUsize>,
}

/// The number tells apart the files and pipes of clients. Two of them may have one name.
type SourceKey = (Tenant, SourceName, u64);

#[derive(Clone, Debug)]
pub(crate) struct SharedSource(Arc<Mutex<KnownSource>>);

/// What is known of one source.
#[derive(Debug, Default)]
pub(crate) struct KnownSource {
    /// What rests on enough lines.
    settled: LearnedFormat,
    /// The same with what the kept lines add.
    pub(crate) learned: LearnedFormat,
    compiled: Arc<CompiledFormat>,
    /// The format as the log stores it; none if it is empty.
    json: Option<Arc<str>>,
    pub(super) is_settled: bool,
    keys: KnownKeys,
    kept: KeptLines,
    /// How many of the kept lines it has learned from.
    learned_lines: usize,
    /// So many odd lines are passed over, and so many were the last time.
    pause: (usize, usize),
    /// Until then its lines count as a backlog, whose arrival shows no zone.
    pub(crate) late_until: UnixNanos,
    /// The records that the metadata store has not counted yet.
    pub(crate) counts: SourceCounts,
    /// Whether the metadata store lacks the format.
    pub(super) has_changed: bool,
    pub(crate) last_seen: UnixNanos,
}

/// What a client has learned from its file.
#[derive(Debug, Default)]
pub(crate) struct Seeds {
    pub(crate) formats: HashMap<SourceName, LearnedFormat>,
    /// Tells its file or its pipe from others. It is 0 for any other sender.
    pub(crate) input: u64,
}

/// What the reader needs to read the lines of a source.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lookup {
    pub(crate) format: Arc<CompiledFormat>,
    pub(crate) json: Option<Arc<str>>,
    /// Whether any line is wanted for a sample.
    pub(crate) wants_all: bool,
    /// Whether those are wanted that do not fit.
    pub(crate) wants_odd: bool,
    /// Lines with other keys are wanted. None if they are not.
    pub(crate) keys: Option<KnownKeys>,
}

/// What the reader has seen of a source in one request.
#[derive(Debug)]
pub(crate) struct ObservedSource {
    pub(crate) name: SourceName,
    /// The format that it was read with.
    pub(crate) json: Option<Arc<str>>,
    /// None if the request has noted that format.
    pub(crate) known: Option<SharedSource>,
    pub(crate) sample: Vec<SampleLine>,
    pub(crate) counts: SourceCounts,
    /// The latest clock of its lines that name no zone, as if it showed UTC.
    pub(crate) latest_clock: Option<UnixNanos>,
}

impl KnownSources {
    /// The source with this name. An unknown one begins with what its client has learned.
    pub(crate) fn get(&self, tenant: &Tenant, name: &SourceName, seeds: &Seeds) -> SharedSource {
        let mut all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (tenant.clone(), name.clone(), seeds.input);
        if let Some(known) = all.get(&key) {
            return known.clone();
        }
        if all.len() >= SOURCES_MAX {
            // A source that is learning is locked, and not silent.
            let seen = |it: &SharedSource| it.0.try_lock().map_or(u64::MAX, |it| it.last_seen.0);
            let mut times = Vec::from_iter(all.values().map(seen));
            let oldest_kept = *times.select_nth_unstable(SOURCES_MAX / 10).1;
            all.retain(|_, source| seen(source) > oldest_kept);
        }
        let source = SharedSource::new(name, seeds);
        source.lock().kept.all_bytes = self.kept_bytes.clone();
        all.insert(key, source.clone());
        source
    }

    pub(super) fn all(&self) -> Vec<(Tenant, SharedSource)> {
        let all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().map(|((tenant, ..), source)| (tenant.clone(), source.clone())).collect()
    }
}

impl SharedSource {
    /// A source that no other request shares.
    pub(crate) fn new(name: &SourceName, seeds: &Seeds) -> SharedSource {
        let mut source = KnownSource::default();
        source.learned.format.service.clone_from(&name.service);
        source.learned.format.file.clone_from(&name.file);
        source.settled = source.learned.clone();
        if let Some(learned) = seeds.formats.get(name) {
            source.replace(learned.clone());
        }
        SharedSource(Arc::new(Mutex::new(source)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, KnownSource> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KnownSource {
    pub(crate) fn lookup(&self) -> Lookup {
        Lookup {
            format: self.compiled.clone(),
            json: self.json.clone(),
            wants_all: !self.is_settled,
            wants_odd: self.pause.0 == 0,
            keys: (self.keys.len() < KEYS_MAX).then(|| self.keys.clone()),
        }
    }

    /// Forgets all that it has learned, and takes this format.
    pub(super) fn replace(&mut self, learned: LearnedFormat) {
        (self.settled, self.is_settled) = (learned.clone(), true);
        self.has_changed = true;
        (self.keys, self.learned_lines, self.pause) = Default::default();
        self.kept.clear();
        self.set(learned);
    }

    /// Takes the sample of a request, and calls `learn` if it has enough new lines.
    pub(crate) fn add_sample(
        &mut self,
        lines: Vec<SampleLine>,
        learn: impl FnOnce(&[SampleLine]) -> LearnedFormat,
    ) {
        if lines.is_empty() {
            return;
        }
        self.kept.add(lines);
        let count = self.kept.lines.len();
        let is_complete = count >= SETTLING_LINES || self.kept.is_memory_full();
        if !is_complete && count < 2 * self.learned_lines {
            return;
        }
        self.learned_lines = count;
        self.set(self.settled.extended(learn(&self.kept.lines)));
        if !is_complete {
            return;
        }

        let is_same = self.is_settled && self.settled == self.learned;
        let pause = if is_same { (2 * self.pause.1).clamp(count, PAUSE_LINES_MAX) } else { 0 };
        let keys = self.kept.lines.iter().flat_map(SampleLine::fields);
        Arc::make_mut(&mut self.keys).extend(keys.map(|(key, _)| key_hash(key)));
        self.has_changed |= !self.is_settled;
        (self.settled, self.is_settled) = (self.learned.clone(), true);
        (self.learned_lines, self.pause) = (0, (pause, pause));
        self.kept.clear();
    }

    /// Counts the records of a request.
    pub(crate) fn count(&mut self, counts: SourceCounts, arrival: UnixNanos) {
        let odd = usize::try_from(counts.records - counts.fitting).unwrap_or(usize::MAX);
        self.pause.0 = self.pause.0.saturating_sub(odd);
        self.counts.add(counts);
        self.last_seen = arrival;
    }

    /// Gives the times that name no zone this one.
    pub(crate) fn set_zone(&mut self, name: Option<String>) {
        self.settled.format.timezone = name;
        let mut learned = self.learned.clone();
        learned.format.timezone.clone_from(&self.settled.format.timezone);
        self.set(learned);
    }

    fn set(&mut self, mut learned: LearnedFormat) {
        let rank = |text: &String| Layout::parse(text).ok().map(|layout| layout.rank());
        learned.format.layouts.iter_mut().for_each(|all| all.sort_by_cached_key(rank));
        if learned == self.learned {
            return;
        }
        // Only a client or a later release can have written a format that is not valid.
        let Ok(compiled) = CompiledFormat::of_learned(&learned.format) else { return };
        let json = || serde_json::to_string(&learned.format).expect("a format is a plain struct");
        self.json = (!learned.format.is_empty()).then(|| json().into());
        (self.compiled, self.learned, self.has_changed) = (Arc::new(compiled), learned, true);
    }
}

/// The lines that a source has not finished learning from.
#[derive(Debug, Default)]
struct KeptLines {
    lines: Vec<SampleLine>,
    bytes: usize,
    /// Of all sources.
    all_bytes: Arc<AtomicUsize>,
}

impl KeptLines {
    fn add(&mut self, lines: Vec<SampleLine>) {
        let bytes = lines.iter().map(SampleLine::bytes).sum();
        self.all_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.bytes += bytes;
        self.lines.extend(lines);
    }

    fn is_memory_full(&self) -> bool {
        self.all_bytes.load(Ordering::Relaxed) > KEPT_BYTES_MAX
    }

    fn clear(&mut self) {
        self.all_bytes.fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
        self.lines = Vec::new();
    }
}

impl Drop for KeptLines {
    fn drop(&mut self) {
        self.clear();
    }
}
