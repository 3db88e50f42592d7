//! Defines the settings of the store, and checks that the limits fit together.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::retention::Retention;

/// Settings of the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StoreSettings {
    /// The data folder.
    pub data: PathBuf,
    /// Bytes of records in memory at which a flush starts.
    pub flush_bytes: usize,
    /// Bytes of records in memory at which new requests wait or are rejected, until a flush is
    /// complete. In a cluster: the most bytes of unflushed records that a query node keeps.
    pub memtable_bytes_max: usize,
    /// Age in milliseconds at which records in memory are flushed, however few.
    pub flush_interval_ms: u64,
    /// Length in bytes of a file of the write-ahead log, which is preallocated.
    pub wal_segment_bytes: u64,
    /// What acknowledged records survive. With `disk`, the server syncs them first, and they
    /// survive a power failure. With `os`, it only writes them: they survive a crash of the
    /// program, but a crash of the machine can lose the latest.
    pub durability: Durability,
    /// A write-ahead log up to this size is replayed before the server accepts connections. A
    /// longer one is replayed in the background, and answers say that they are partial until then.
    pub blocking_replay_bytes_max: u64,
    /// Bytes that a preallocated file keeps for the catalog, so that deletions and the retention
    /// work on a full disk. The file also keeps room for a copy of the largest shard. 0: no file.
    pub disk_reserve_bytes: u64,
    /// The maximum size of all files in the data folder, in bytes; the oldest shards are deleted to
    /// stay below it. None: no limit.
    pub disk_limit_bytes: Option<u64>,
    /// How long, in milliseconds, duplicates of a batch are recognised; longer while the batch is
    /// still in the write-ahead log.
    pub dedup_window_ms: u64,
    /// Shards kept open for reading.
    pub open_shards_max: usize,
    /// Memory in bytes for the cache of blocks and pages of shards. Their summaries and directories
    /// may take as much again, and so may the partial results of queries.
    pub block_cache_bytes_max: usize,
    /// Memory in bytes for the cache of log templates (`| patterns`) of shards: two bytes a record,
    /// and the templates.
    pub template_cache_bytes_max: usize,
    /// The maximum size in bytes of the records in one page of a response; a cursor leads to the
    /// next. A larger record has a page of its own.
    pub page_bytes_max: usize,
    /// Memory in bytes for the encoded columns of one merge. While they are decoded, merged and
    /// sorted they need a few times as much.
    pub merge_bytes_max: usize,
    /// The maximum number of rows of a merged shard; 1 disables merging. The memory of a merge does
    /// not grow beyond 200,000 rows.
    pub merge_rows_max: u64,
    /// How long, in milliseconds, the file of a replaced shard is kept for external readers that
    /// have already listed it. A reader that lists the folder within this time finds the records in
    /// both files.
    pub delete_grace_ms: u64,
    /// Whether new shards also have the column `attributes.log.record.original`, for other programs
    /// that read them. Text lines then take more space.
    pub original_line_column: bool,
    /// How long records are kept.
    pub retention: Retention,
    /// Whether the retention is confirmed, and the disk limit may delete more than half of the
    /// stored data. It applies to one start, so it cannot be set in a file.
    #[serde(skip)]
    pub allow_shorter_retention: bool,
    /// Whether the data folder exists already and is removed when the process ends. The store then
    /// writes no log, and syncs nothing.
    #[serde(skip)]
    pub is_temporary: bool,
    /// The memory limit of the process in bytes, if it is known. A request of the log that needed
    /// more memory than a lower limit allowed is replayed again.
    #[serde(skip)]
    pub memory_limit_bytes: Option<u64>,
    /// How long, in milliseconds, the clock must have run without jumps before anything expires; 24
    /// times as long when no new records confirm the time.
    pub clock_trust_ms: u64,
}

/// What acknowledged records survive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Durability {
    /// A power cut: they were synced.
    #[default]
    Disk,
    /// The end of the process: they were written and not synced, so that a crash of the machine may
    /// lose the last ones.
    Os,
}

impl Default for StoreSettings {
    fn default() -> Self {
        StoreSettings {
            data: PathBuf::from("needle-data"),
            flush_bytes: 40 << 20,
            memtable_bytes_max: 112 << 20,
            flush_interval_ms: 60_000,
            wal_segment_bytes: 32 << 20,
            durability: Durability::default(),
            blocking_replay_bytes_max: 32 << 20,
            disk_reserve_bytes: 1 << 20,
            disk_limit_bytes: None,
            dedup_window_ms: 15 * 60_000,
            open_shards_max: 256,
            block_cache_bytes_max: 32 << 20,
            template_cache_bytes_max: 16 << 20,
            page_bytes_max: if cfg!(test) { 1 << 20 } else { 64 << 20 },
            merge_bytes_max: 96 << 20,
            merge_rows_max: MERGE_ROWS_DEFAULT,
            delete_grace_ms: 0,
            original_line_column: false,
            retention: Retention::default(),
            allow_shorter_retention: false,
            is_temporary: false,
            memory_limit_bytes: None,
            clock_trust_ms: 60 * 60_000,
        }
    }
}

/// More rows would not fit into the bytes and the segments of a compound shard.
const MERGE_ROWS_LIMIT: u64 = 10_000_000;

/// A log file uses at most this fraction of the disk limit (one of 64 parts).
const LIMIT_PARTS: u64 = 64;
/// The minimum length of a log file; smaller ones are inefficient.
const LIMITED_SEGMENT_BYTES_MIN: u64 = 1 << 20;

impl StoreSettings {
    /// These settings, adapted to a small disk limit: the log and the records in memory get a fixed
    /// share of it, so that nearly all of the space is for shards.
    pub(crate) fn within_disk_limit(&self) -> StoreSettings {
        let part = self.disk_limit_bytes.map_or(u64::MAX, |limit| limit / LIMIT_PARTS);
        let in_memory =
            |parts: u64| usize::try_from(part.saturating_mul(parts)).unwrap_or(usize::MAX);
        StoreSettings {
            wal_segment_bytes: self.wal_segment_bytes.min(part),
            flush_bytes: self.flush_bytes.min(in_memory(4)),
            memtable_bytes_max: self.memtable_bytes_max.min(in_memory(8)),
            ..self.clone()
        }
    }

    /// The maximum number of bytes that a merge of shards reads, and writes.
    pub(crate) fn merged_bytes_max(&self) -> u64 {
        self.disk_limit_bytes
            .map_or(COMPOUND_BYTES_MAX, |limit| COMPOUND_BYTES_MAX.min(limit / LIMIT_PARTS))
    }

    /// The maximum number of rows, and of bytes in their files, that a merge sorts and indexes.
    pub(crate) fn segment_limits(&self) -> (u64, u64) {
        let bytes_max = self.merged_bytes_max().min(MERGE_INPUT_BYTES_MAX);
        (self.merge_rows_max.min(SEGMENT_ROWS_MAX), bytes_max)
    }

    /// Checks that the disk limit is large enough.
    pub fn check_disk_limit(&self) -> Result<(), String> {
        let needed = LIMIT_PARTS * self.wal_segment_bytes.min(LIMITED_SEGMENT_BYTES_MIN)
            + self.disk_reserve_bytes;
        match self.disk_limit_bytes {
            Some(limit) if limit < needed => Err(format!(
                "disk_limit ({limit} bytes) is less than the write-ahead log and the reserve need: \
                 give at least {}MB",
                needed.div_ceil(1_000_000)
            )),
            _ => Ok(()),
        }
    }

    /// Checks the settings against each other.
    pub fn check(&self) -> Result<(), String> {
        if self.memtable_bytes_max < 2 * self.flush_bytes {
            return Err(format!(
                "memtable_bytes_max ({}) must be at least twice flush_bytes ({}), \
                 so that records are accepted during a flush",
                self.memtable_bytes_max, self.flush_bytes
            ));
        }
        if self.memtable_bytes_max > 1 << 30 {
            // The text columns of one flush are concatenated, and Arrow addresses at most 2 GiB of
            // text in one column.
            return Err(format!(
                "memtable_bytes_max ({}) must not be above 1 GiB",
                self.memtable_bytes_max
            ));
        }
        if self.open_shards_max == 0 {
            return Err("open_shards_max must be at least 1".to_owned());
        }
        if self.page_bytes_max == 0 {
            return Err(
                "page_bytes_max must be at least 1: a page has at least one record".to_owned()
            );
        }
        if !(1..=MERGE_ROWS_LIMIT).contains(&self.merge_rows_max) {
            return Err(format!(
                "merge_rows_max ({}) must be between 1 (nothing is merged) and {MERGE_ROWS_LIMIT}",
                self.merge_rows_max
            ));
        }
        self.check_disk_limit()?;
        self.retention.check()
    }
}

const MERGE_ROWS_DEFAULT: u64 = 5_000_000;
/// `needle check`, `repair` and `backup` hold a whole shard in memory.
const COMPOUND_BYTES_MAX: u64 = 256 << 20;

/// The limits of a merge that sorts and indexes its records, so that it fits into memory.
pub(crate) const SEGMENT_ROWS_MAX: u64 = 200_000;
pub(crate) const MERGE_INPUT_BYTES_MAX: u64 = 32 << 20;
