//! Tests the id index from outside: results, costs and recovery.

mod closed;
mod faults;
mod model;
pub(crate) mod watched;

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;

use super::*;
use crate::disk::LocalDisk;
use crate::local_object_store::DurableLocalStore;
use watched::Watched;

/// Uniformly distributed keys (splitmix64) that differ between series.
fn keys(series: u64, count: usize) -> Vec<IdHash> {
    keys_of(series).take(count).collect()
}

fn keys_of(series: u64) -> impl Iterator<Item = IdHash> {
    let mix = move |n: u64| {
        let mut hash = (series << 32 | n).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        IdHash(hash ^ hash >> 31)
    };
    (0..1 << 32).map(mix)
}

/// A series that no test stores.
const FOREIGN: u64 = 0xf0e1;

const PIECE_BLOCKS: u32 = Limits::DEFAULT.piece_blocks;

impl IdIndex {
    /// Adds keys as one machine does.
    pub(super) fn add(&self, shards: &[(FlushId, Vec<IdHash>)]) -> Result<(), IdIndexError> {
        self.add_run(shards, &|| Ok(None))
    }

    /// Does the next task. Returns whether there was one, and it was not stopped.
    fn tick_merge(
        &self,
        place: impl Fn(FlushId) -> Option<FlushId>,
        stop: impl Fn() -> bool,
    ) -> Result<bool, IdIndexError> {
        let context = MergeContext { today: 1, place: &place, next_run: &|| Ok(None), stop: &stop };
        self.next_task(1, &place, &|_| false).map_or(Ok(false), |it| self.run_task(it, &context))
    }
}

fn pieces_of(piece_blocks: u32) -> Limits {
    Limits { piece_blocks, ..Limits::DEFAULT }
}

fn open(objects: &Arc<Watched>, piece_blocks: u32) -> IdIndex {
    let (id_index, unreadable) =
        IdIndex::open_with(objects.clone(), folder(), pieces_of(piece_blocks)).unwrap();
    assert_eq!(unreadable, Vec::<String>::new());
    id_index
}

fn folder() -> Path {
    Path::from("_needle/ids")
}

/// Every flush id is in its own shard.
fn apart(flush_id: FlushId) -> Option<FlushId> {
    Some(flush_id)
}

fn never() -> bool {
    false
}

fn merge_all(id_index: &IdIndex, place: impl Fn(FlushId) -> Option<FlushId>) {
    while id_index.tick_merge(&place, never).unwrap() {}
}

fn found(id_index: &IdIndex, key: IdHash) -> BTreeSet<FlushId> {
    let hits = id_index.find(&[key]);
    assert_eq!(hits.unreadable, Vec::<String>::new());
    hits.flush_ids
}

#[test]
fn ten_thousand_flushes_cost_eight_reads_at_most_for_a_hit_and_for_a_miss() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    let foreign = keys(FOREIGN, 10_000);
    let reads = |key: IdHash| {
        let before = objects.gets.load(Ordering::Relaxed);
        let hits = id_index.find(&[key]);
        assert_eq!(objects.gets.load(Ordering::Relaxed) - before, hits.reads);
        assert!(hits.reads <= 8, "{} reads", hits.reads);
        hits.flush_ids
    };
    for flush_id in 0..10_000_u64 {
        let own = keys(flush_id, 20);
        id_index.add(&[(FlushId(flush_id), own.clone())]).unwrap();
        if flush_id % 101 == 0 {
            assert_eq!(reads(own[7]), BTreeSet::from([FlushId(flush_id)]), "before the merge");
            reads(foreign[flush_id as usize]);
        }
        id_index.tick_merge(apart, never).unwrap();
        assert!(id_index.size().runs <= RUNS_MAX);
    }
    for flush_id in (0..10_000).step_by(37) {
        assert!(reads(keys(flush_id, 20)[3]).contains(&FlushId(flush_id)));
        assert!(reads(foreign[flush_id as usize]).len() <= 1);
    }
    let size = id_index.size();
    assert_eq!(size.entries, 200_000);
    // Flushes as small as these pay 20 bytes for the flush id itself, one for each id.
    assert!(size.bytes < 200_000 * 7, "{} bytes", size.bytes);
    let written = objects.put_bytes.load(Ordering::Relaxed);
    assert!(written as u64 <= 10 * size.bytes, "{written} bytes written for {}", size.bytes);
}

#[test]
fn an_entry_takes_as_many_bytes_as_the_formula_says() {
    for (entries, flush_ids) in [(100_000_u32, 10_u32), (1_000_000, 1_000), (10_000_000, 10_000)] {
        let objects = Arc::new(Watched::new());
        let folder = RunStore { objects: objects.clone(), path: folder() };
        let table = FlushGroups::apart(&(0..flush_ids.into()).map(FlushId).collect());
        let coding = EntryEncoding::of(entries.into(), flush_ids);
        let mut writer = RunWriter::new(&folder, NewRun::whole(1, coding, PIECE_BLOCKS, table));
        // Sorted keys of a uniform hash have exponentially distributed gaps.
        let gap = (1_u64 << KEY_BITS) as f64 / f64::from(entries);
        let mut key = 0.0;
        for (n, IdHash(random)) in keys_of(5).take(entries as usize).enumerate() {
            key += 1.0 - gap * (((random >> 11) + 1) as f64 / (1_u64 << 53) as f64).ln() * 0.999;
            writer.push(Entry { key: key as u64, group: n as u32 % flush_ids }).unwrap();
        }
        let bytes = writer.finish().unwrap().bytes();
        assert_eq!(bytes, objects.put_bytes.load(Ordering::Relaxed) as u64);
        let entry_bits = f64::from(KEY_BITS) - f64::from(entries).log2()
            + 1.6
            + f64::from(flush_ids).log2().ceil();
        let formula = f64::from(entries) * entry_bits / 8.0;
        // Blocks lose space for their headers and at their end.
        let tables = f64::from(flush_ids) * 20.0 + formula / 4096.0 * 6.0 + 96.0;
        let ratio = bytes as f64 / (formula * 1.005 + tables);
        assert!(
            (0.96..1.0).contains(&ratio),
            "{bytes} bytes for {entries} entries, {ratio} of the formula"
        );
        assert!(bytes < u64::from(entries) * 11 / 2, "{bytes} bytes for {entries} entries");
    }
}

#[test]
fn an_absent_id_matches_as_rarely_as_documented() {
    // All keys among 2^20 instead of 2^48, so that a match occurs once in 64 lookups.
    let crowded = |series, count| {
        keys(series, count)
            .into_iter()
            .map(|IdHash(key)| IdHash(key >> (KEY_BITS - 20)))
            .collect::<Vec<_>>()
    };
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    let own = crowded(1, 1 << 14);
    let kept: BTreeSet<u64> = own.iter().map(|key| key.key(KEY_BITS)).collect();
    id_index.add(&[(FlushId(1), own)]).unwrap();
    let wrongly_found = crowded(FOREIGN, 3_000)
        .into_iter()
        .filter(|key| !found(&id_index, *key).is_empty())
        .count();
    let expected = 3_000.0 * kept.len() as f64 / f64::from(1 << 20);
    assert!(
        (expected * 0.6..expected * 1.4).contains(&(wrongly_found as f64)),
        "{wrongly_found} instead of {expected}"
    );

    let uniform = open(&Arc::new(Watched::new()), PIECE_BLOCKS);
    uniform.add(&[(FlushId(1), keys(1, 1 << 18))]).unwrap();
    let wrongly_found =
        keys(FOREIGN, 2_000).into_iter().filter(|key| !found(&uniform, *key).is_empty()).count();
    assert!(wrongly_found == 0, "{wrongly_found} of 2,000 although p is 2^-30");
}

#[test]
fn an_id_in_every_flush_is_found_in_all_of_them_with_one_read() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    let hub = keys(77, 1)[0];
    let add: Vec<_> =
        (0..20_000).map(|n| (FlushId(n), [keys(n + 100, 3), vec![hub]].concat())).collect();
    id_index.add(&add).unwrap();
    let hits = id_index.find(&[hub]);
    assert_eq!((hits.flush_ids.len(), hits.reads), (20_000, 1));
    let before = id_index.size();
    // Once their shards are merged, one entry applies to all of them.
    id_index.add(&(20_000..20_007).map(|n| (FlushId(n), vec![hub])).collect::<Vec<_>>()).unwrap();
    (20_007..20_014).for_each(|n| id_index.add(&[(FlushId(n), vec![hub])]).unwrap());
    merge_all(&id_index, |_| Some(FlushId(0)));
    assert_eq!(found(&id_index, hub).len(), 20_014);
    assert_eq!(id_index.size().entries, 60_001);
    assert!(id_index.size().bytes < before.bytes);
}

#[test]
fn merging_needs_little_memory() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, 16);
    for flush_id in 0..8 {
        id_index.add(&[(FlushId(flush_id), keys(flush_id, 60_000))]).unwrap();
    }
    objects.get_bytes_max.store(0, Ordering::Relaxed);
    objects.put_bytes_max.store(0, Ordering::Relaxed);
    merge_all(&id_index, apart);
    assert_eq!(id_index.size().runs, 1);
    assert_eq!(id_index.size().entries, 480_000);
    assert!(id_index.size().bytes > 1 << 20);
    let (get, put) = (
        objects.get_bytes_max.load(Ordering::Relaxed),
        objects.put_bytes_max.load(Ordering::Relaxed),
    );
    assert!(get <= 16 * 4096, "{get} bytes read at once");
    assert!(put <= 18 * 4096, "{put} bytes written at once");
    assert_eq!(id_index.verify().unwrap(), Vec::<String>::new());
    for (flush_id, key) in (0..8)
        .flat_map(|n| keys(n, 60_000).into_iter().step_by(997).map(move |key| (FlushId(n), key)))
    {
        assert!(found(&id_index, key).contains(&flush_id));
    }
}

#[test]
fn runs_are_deleted_only_after_the_last_lookup_has_ended() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    (0..8).for_each(|n| id_index.add(&[(FlushId(n), keys(n, 10))]).unwrap());
    let hits = id_index.find(&keys(3, 1));
    merge_all(&id_index, apart);
    assert_eq!(objects.names().len(), 9);
    drop(hits);
    merge_all(&id_index, apart);
    assert_eq!(objects.names().len(), 1);
}

#[test]
fn parts_that_a_crash_left_beside_their_merged_run_are_removed_at_the_next_start() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, 1);
    (0..8).for_each(|n| id_index.add(&[(FlushId(n), keys(n, 1_000))]).unwrap());
    let parts = objects.copy();
    merge_all(&id_index, apart);
    let merged = objects.copy();
    parts.iter().for_each(|(path, bytes)| objects.set(path, bytes));
    let again = open(&objects, 1);
    assert_eq!(again.size(), id_index.size());
    assert_eq!(objects.copy(), merged);
}

#[test]
fn removed_flush_ids_leave_the_id_index() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    id_index.add(&(0..10).map(|n| (FlushId(n), keys(n, 100))).collect::<Vec<_>>()).unwrap();
    let from = |oldest: u64| move |flush_id: FlushId| (flush_id.0 >= oldest).then_some(flush_id);
    merge_all(&id_index, from(5));
    assert_eq!(id_index.size().entries, 1_000, "half of them may stay");
    merge_all(&id_index, from(6));
    assert_eq!((id_index.size().entries, id_index.covered().to_string()), (400, "6-9".to_owned()));
    assert_eq!(found(&id_index, keys(9, 1)[0]), BTreeSet::from([FlushId(9)]));
    merge_all(&id_index, from(10));
    assert_eq!(id_index.size(), IdIndexSize::default());
    assert_eq!(objects.names(), Vec::<Path>::new());
}

#[test]
fn a_merge_that_is_stopped_leaves_everything_unchanged() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, 1);
    (0..8).for_each(|n| id_index.add(&[(FlushId(n), keys(n, 5_000))]).unwrap());
    let before = objects.copy();
    assert!(!id_index.tick_merge(apart, || true).unwrap());
    assert_eq!(objects.copy(), before);
    assert!(id_index.tick_merge(apart, never).unwrap());
    assert_eq!(id_index.size().runs, 1);
}

#[test]
fn lookups_miss_nothing_while_flush_ids_are_added_and_merged() {
    let objects = Arc::new(Watched::new());
    let id_index = open(&objects, PIECE_BLOCKS);
    let (added, is_done) = (AtomicU64::new(0), AtomicBool::new(false));
    thread::scope(|scope| {
        let reader = || {
            let mut lookups = 0;
            while !is_done.load(Ordering::Acquire) || lookups == 0 {
                let newest = added.load(Ordering::Acquire);
                for flush_id in (0..newest).step_by(17) {
                    let hits = id_index.find(&[keys(flush_id, 1)[0]]);
                    assert_eq!(hits.unreadable, Vec::<String>::new());
                    assert!(
                        hits.flush_ids.contains(&FlushId(flush_id)),
                        "origin {flush_id} of {newest}"
                    );
                    assert!(hits.may_hold(FlushId(600)), "what was never added is never ruled out");
                    lookups += 1;
                }
            }
        };
        let readers = [scope.spawn(reader), scope.spawn(reader)];
        for flush_id in 0..600 {
            id_index.add(&[(FlushId(flush_id), keys(flush_id, 30))]).unwrap();
            added.store(flush_id + 1, Ordering::Release);
            merge_all(&id_index, |flush_id| Some(FlushId(flush_id.0 / 8)));
        }
        is_done.store(true, Ordering::Release);
        readers.into_iter().for_each(|reader| reader.join().unwrap());
    });
}

#[test]
fn an_id_index_on_disk_survives_a_restart() {
    let data = tempfile::tempdir().unwrap();
    let objects: Arc<dyn ObjectStore> =
        Arc::new(DurableLocalStore::new(Arc::new(LocalDisk), data.path().to_owned()));
    let (id_index, _) = IdIndex::open_with(objects.clone(), folder(), pieces_of(2)).unwrap();
    for flush_id in 0..20 {
        id_index.add(&[(FlushId(flush_id), keys(flush_id, 2_000))]).unwrap();
        merge_all(&id_index, apart);
    }
    let size = id_index.size();
    drop(id_index);
    // The files that a crash leaves of an unfinished run.
    std::fs::write(data.path().join("_needle/ids/0000000099-00000.blocks"), [1; 9]).unwrap();
    std::fs::write(data.path().join("_needle/ids/0000000099.ids.tmp"), [1; 9]).unwrap();
    let (id_index, unreadable) = IdIndex::open(objects, folder()).unwrap();
    assert_eq!((unreadable, id_index.size()), (Vec::new(), size));
    assert!(!data.path().join("_needle/ids/0000000099-00000.blocks").exists());
    assert!(!data.path().join("_needle/ids/0000000099.ids.tmp").exists());
    for flush_id in 0..20 {
        assert!(id_index.covered().contains(flush_id));
        assert_eq!(
            found(&id_index, keys(flush_id, 2_000)[1_999]),
            BTreeSet::from([FlushId(flush_id)])
        );
    }
    assert!(!id_index.covered().contains(20));
    assert_eq!(id_index.verify().unwrap(), Vec::<String>::new());
}
