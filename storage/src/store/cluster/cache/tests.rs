//! Tests what the cache reads, keeps and removes.

use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::executor::block_on;
use object_store::memory::InMemory;
use object_store::throttle::{ThrottleConfig, ThrottledStore};

use super::*;
use crate::id_index::RunSize;
use crate::id_index::tests::watched::Watched;

fn cache(folder: &std::path::Path, bytes_max: u64) -> (Arc<InMemory>, CachedStore) {
    let store = Arc::new(InMemory::new());
    let counts = CacheCounts::default();
    let disk = Arc::new(crate::disk::LocalDisk);
    let cache =
        CachedStore::open(store.clone(), disk, folder, String::new(), bytes_max, counts).unwrap();
    cache.pieces.lock().listed.insert(cache.owner("a.parquet"));
    (store, cache)
}

#[test]
fn any_range_reads_as_from_the_store_and_the_second_time_from_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (store, cache) = cache(folder.path(), u64::MAX);
    let bytes: Vec<u8> = (0..3 * PIECE_BYTES + 7).map(|at| (at % 251) as u8).collect();
    let (path, end) = (Path::from("a.parquet"), bytes.len() as u64);
    block_on(store.put(&path, bytes.clone().into())).unwrap();
    let ranges = [0..1, 5..PIECE_BYTES + 5, PIECE_BYTES - 1..end, end - 3..end, 9..9];
    for misses in [4, 4] {
        let read = block_on(cache.get_ranges(&path, &ranges)).unwrap();
        for (range, read) in ranges.iter().zip(read) {
            assert_eq!(read, bytes[range.start as usize..range.end as usize], "{range:?}");
        }
        assert_eq!(cache.counts.misses.get(), misses);
    }
    for file in fs::read_dir(folder.path()).unwrap() {
        fs::write(file.unwrap().path(), "damaged").unwrap();
    }
    let read = block_on(cache.get_ranges(&path, &ranges[..1])).unwrap();
    assert_eq!((&read[0][..], cache.counts.misses.get()), (&bytes[..1], 5));
}

#[test]
fn a_miss_reads_the_ranges_ahead_and_no_others() {
    let (folder, watched) = (tempfile::tempdir().unwrap(), Arc::new(Watched::new()));
    let (_, mut cache) = cache(folder.path(), u64::MAX);
    cache.store = watched.clone();
    let (path, far) = (Path::from("a.parquet"), 20 + READ_AHEAD_PIECES);
    let bytes: Vec<u8> = (0..(far + 1) * PIECE_BYTES).map(|at| (at / PIECE_BYTES) as u8).collect();
    watched.set(&path, &bytes);
    let ahead = [2..4, 5..6, 20..22, far..far + 1];
    let in_bytes = |pieces: Range<u64>| pieces.start * PIECE_BYTES..pieces.end * PIECE_BYTES;
    let read = |piece: u64| {
        let mut options = GetOptions::new().with_range(Some(in_bytes(piece..piece + 1)));
        options.extensions.insert(ReadAhead::of(ahead.clone().map(in_bytes)));
        let read = block_on(async { cache.get_opts(&path, options).await?.bytes().await });
        assert_eq!(read.unwrap(), vec![piece as u8; PIECE_BYTES as usize]);
        (watched.gets.load(Ordering::Relaxed), fs::read_dir(folder.path()).unwrap().count())
    };
    assert_eq!([3, 2, 5, 20, 21].map(read), [(2, 6); 5], "one request has the gap");
    assert_eq!([far, 10].map(read), [(3, 7), (4, 8)]);
}

#[test]
fn a_narrow_read_fetches_small_pieces_unless_the_large_ones_are_there() {
    let folder = tempfile::tempdir().unwrap();
    let (store, cache) = cache(folder.path(), u64::MAX);
    let bytes: Vec<u8> = (0..9 * PIECE_BYTES).map(|at| (at % 251) as u8).collect();
    let path = Path::from("a.parquet");
    block_on(store.put(&path, bytes.clone().into())).unwrap();
    let page = |piece: u64| piece * PIECE_BYTES + 9..piece * PIECE_BYTES + 99;
    let read = |(piece, is_narrow)| {
        let mut options = GetOptions::new().with_range(Some(page(piece)));
        options.extensions.insert(ReadAhead { is_narrow, ..ReadAhead::of([page(piece + 4)]) });
        let read = block_on(async { cache.get_opts(&path, options).await?.bytes().await });
        assert_eq!(read.unwrap(), bytes[page(piece).start as usize..page(piece).end as usize]);
        (cache.counts.misses.get(), cache.pieces.lock().bytes >> 10)
    };
    assert_eq!([(0, true), (4, true)].map(read), [(1, 16); 2]);
    assert_eq!([(1, false), (1, true), (5, true)].map(read), [(2, 144); 3]);
    assert!(cache.disk.list(folder.path()).unwrap().iter().all(is_piece));
}

#[tokio::test]
async fn equal_reads_at_the_same_time_share_one_request() {
    let (folder, watched) = (tempfile::tempdir().unwrap(), Arc::new(Watched::new()));
    let (_, mut cache) = cache(folder.path(), u64::MAX);
    let wait_get_per_call = Duration::from_millis(1);
    let slow = ThrottleConfig { wait_get_per_call, ..ThrottleConfig::default() };
    cache.store = Arc::new(ThrottledStore::new(watched.clone() as Arc<dyn ObjectStore>, slow));
    let path = Path::from("a.parquet");
    watched.set(&path, b"shard");
    let reads = join_all([0..5, 1..3, 0..5, 4..5].map(|range| cache.get_range(&path, range))).await;
    let reads: Vec<Bytes> = reads.into_iter().map(Result::unwrap).collect();
    assert_eq!(reads, ["shard", "ha", "shard", "d"]);
    assert_eq!(watched.gets.load(Ordering::Relaxed), 1);
    let missing = Path::from("b.parquet");
    let reads = join_all([0..1, 0..1].map(|range| cache.get_range(&missing, range))).await;
    assert!(reads.iter().all(|read| matches!(read, Err(object_store::Error::NotFound { .. }))));
    assert!(cache.in_flight.lock().is_empty());
}

#[test]
fn the_oldest_pieces_make_room() {
    let folder = tempfile::tempdir().unwrap();
    let (store, cache) = cache(folder.path(), 2 * PIECE_BYTES + 100);
    let path = Path::from("a.parquet");
    block_on(store.put(&path, vec![1; 4 * PIECE_BYTES as usize].into())).unwrap();
    for piece in 0..4 {
        let at = piece * PIECE_BYTES;
        block_on(cache.get_range(&path, at..at + 1)).unwrap();
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
}

#[test]
fn other_files_in_the_folder_of_the_cache_stay() {
    let folder = tempfile::tempdir().unwrap();
    let [piece, other] = [&format!("{:032x}-0", 7), "notes-1"].map(|name| folder.path().join(name));
    [&piece, &other].iter().for_each(|file| fs::write(file, "bytes").unwrap());
    cache(folder.path(), 0);
    assert!(!piece.exists() && other.exists());
}

#[test]
fn only_what_the_catalog_lists_is_on_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (store, cache) = cache(folder.path(), u64::MAX);
    let run = |run| RunSize { run, bytes: 1, pieces: 1, piece_bytes: 1 };
    cache.follow(&Changes { runs: vec![run(1), run(2)], ..Changes::default() });
    let paths = [
        "a.parquet",
        "_needle/ids/0000000001.ids",
        "_needle/ids/0000000001-00000.blocks",
        "_needle/ids/0000000002.ids",
        "_needle/journal/1",
        "_needle/log/1/1",
    ];
    let read_all = || {
        for path in paths {
            assert_eq!(
                block_on(cache.get_range(&path.into(), 0..path.len() as u64)).unwrap(),
                path
            );
        }
    };
    let on_disk = || {
        let files = fs::read_dir(folder.path())
            .unwrap()
            .map(|file| fs::read(file.unwrap().path()).unwrap());
        let files: Vec<Vec<u8>> = files.collect();
        let has = |path: &&str| files.iter().any(|file| file.ends_with(path.as_bytes()));
        paths.into_iter().filter(has).collect::<Vec<_>>()
    };
    paths
        .iter()
        .for_each(|path| drop(block_on(store.put(&(*path).into(), (*path).into())).unwrap()));
    read_all();
    assert_eq!(on_disk(), paths[..4]);

    let removed_shards = vec!["a.parquet".to_owned()];
    cache.follow(&Changes { removed_shards, removed_runs: vec![1], ..Changes::default() });
    assert_eq!(on_disk(), [paths[3]]);
    read_all();
    let misses = cache.counts.misses.get();
    read_all();
    assert_eq!((on_disk(), cache.counts.misses.get()), (vec![paths[3]], misses), "a late query");

    let (_, restarted) = self::cache(folder.path(), u64::MAX);
    restarted.follow(&Changes { is_whole: true, runs: vec![run(2)], ..Changes::default() });
    assert_eq!(on_disk(), [paths[3]]);
    restarted.follow(&Changes { is_whole: true, ..Changes::default() });
    assert_eq!((on_disk().len(), restarted.pieces.lock().bytes), (0, 0));
}
