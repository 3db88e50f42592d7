//! Makes a snapshot of records that are in no store, so that queries can run on them.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use futures::executor::block_on;
use object_store::memory::InMemory;
use object_store::{ObjectStore, ObjectStoreExt as _};
use prometheus_client::metrics::counter::Counter;

use super::Snapshot;
use super::scan::batch::Batch;
use crate::id_index::MeteredIdIndex;
use crate::memtable::{MemBatch, ShardList};
use crate::metrics::Metrics;
use crate::model::message::MessageParser;
use crate::model::{Record, RecordId};
use crate::read::shard_cache::ShardCache;
use crate::settings::StoreSettings;
use crate::shard::ShardMeta;

/// Has neither records nor shards, so that its cache and its index stay empty.
static EMPTY: LazyLock<Snapshot> = LazyLock::new(|| {
    let objects: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
    let id_index = MeteredIdIndex::open(objects.clone(), Metrics::default());
    Snapshot {
        origin: None,
        batches: Vec::new(),
        shards: Arc::default(),
        next_record: RecordId(0),
        cache: Arc::new(ShardCache::new(
            objects,
            &StoreSettings::default(),
            Counter::default(),
            None,
        )),
        id_index: Arc::new(id_index.expect("an empty folder in memory can be listed")),
        hidden: Default::default(),
        deletion_epoch: 0,
        read_set: None,
        read_log: None,
        new_records: Arc::default(),
        damaged: Vec::new(),
        unreadable: Vec::new(),
        is_outdated: false,
        opened_at: RecordId(0),
        replayed: None,
        derivation: None,
        is_on_one_thread: false,
        deadline: None,
        progress: None,
        page_bytes_max: StoreSettings::default().page_bytes_max,
        page_memory: None,
        peers: None,
        is_part: false,
        unread_objects: Arc::default(),
        _catalog_version: Arc::default(),
    }
});

/// The records of one batch. A scan can be cancelled between batches.
const BATCH_RECORDS: usize = 4_096;

impl Snapshot {
    /// A snapshot of these records. Each needs a record id of its own.
    pub fn of_records(records: &[Record]) -> Snapshot {
        let last = records.iter().map(|record| record.common().record_id.0).max();
        let batches = records.chunks(BATCH_RECORDS).flat_map(MemBatch::of_records);
        Snapshot {
            batches: batches.map(Arc::new).map(Batch::Here).collect(),
            next_record: RecordId(last.map_or(0, |last| last.saturating_add(1))),
            ..EMPTY.clone()
        }
    }

    /// A snapshot of segments in memory. Its scans are on one thread, and have small caches.
    pub(super) fn of_segments(
        segments: &[(ShardMeta, Bytes)],
        parser: Option<MessageParser>,
    ) -> Snapshot {
        let objects = Arc::new(InMemory::new());
        let store = |(number, (segment, bytes)): (usize, &(ShardMeta, Bytes))| {
            let path = number.to_string();
            let stored = block_on(objects.put(&path.as_str().into(), bytes.clone().into()));
            stored.expect("memory can be written to");
            Arc::new(ShardMeta { path, offset: 0, ..segment.clone() })
        };
        let shards = Arc::new(ShardList::new(segments.iter().enumerate().map(store).collect()));
        let settings = StoreSettings { block_cache_bytes_max: 1 << 20, ..StoreSettings::default() };
        Snapshot {
            shards,
            next_record: RecordId(u64::MAX),
            cache: Arc::new(ShardCache::new(objects, &settings, Counter::default(), parser)),
            is_on_one_thread: true,
            ..EMPTY.clone()
        }
    }
}
