//! Keeps the space that deletions and the retention need on a full disk. They free space only after
//! they have written a transaction of the catalog, and a copy of a shard without their records.
//!
//! The *reserve* is a preallocated file with room for both. Work that frees space runs through
//! [`StoreInner::with_reserve`], which lends it that room and takes it back afterwards.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, file_system_of, is_out_of_space};
use crate::layout::RESERVE_FILE;
use crate::reserve_loan::ReserveLoan;
use crate::store::{Store, StoreInner};

/// The file that tests whether the disk has room.
const PROBE_FILE: &str = "space";
/// The copy of a shard may be larger than the shard by this fraction (one 16th), because it is
/// encoded and indexed again.
const GROWTH_SHARE: u64 = 16;
/// A file system needs blocks of its own for a file, so no file fits into all of the free space.
const SLACK_BYTES: u64 = 32 << 10;

/// The preallocated file.
#[derive(Debug)]
pub(crate) struct DiskReserve {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    /// The room for the catalog. With 0 there is no reserve.
    base_bytes: u64,
    /// The length of the file.
    held_bytes: u64,
    /// What the reserve takes back from a disk that has less room than it wants.
    granted_bytes: u64,
    loan: Arc<ReserveLoan>,
}

impl Store {
    /// Runs blocking work that a deletion needs. On a full disk it runs again, with the reserve.
    pub fn with_reserve<T, E>(&self, work: impl FnMut() -> Result<T, E>) -> Result<T, E> {
        self.shared.with_reserve(work)
    }
}

impl StoreInner {
    /// Runs work that frees space. If it fails on a full disk, it runs again with the space of the
    /// reserve and the unused space of the log. Calls must not be nested.
    pub(crate) fn with_reserve<T, E>(
        &self,
        mut work: impl FnMut() -> Result<T, E>,
    ) -> Result<T, E> {
        let error = match work() {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        let mut reserve = self.disk_reserve.lock();
        let lent_bytes = reserve.granted_bytes + self.settings.wal_segment_bytes;
        if reserve.base_bytes == 0 || !reserve.lacks_room(lent_bytes) {
            return Err(error);
        }

        let _senders_wait = self.reserve_lent.lock();
        tracing::debug!("the disk is full: retrying with the reserve");
        self.mode.end_log_file();
        reserve.open_loan();
        let mut result = work();
        let has_written_objects = reserve.close_loan();

        // A long list of records or a large document needs more than the room for the catalog.
        if result.is_err() && !has_written_objects {
            reserve.release();
            result = work();
        }
        reserve.hold(self.largest_shard_bytes());
        result
    }

    /// Fits the reserve to the shards, unless it is lent.
    pub(crate) fn resize_reserve(&self) {
        if let Some(mut reserve) = self.disk_reserve.try_lock().filter(|it| it.base_bytes > 0) {
            reserve.hold(self.largest_shard_bytes());
        }
    }

    fn largest_shard_bytes(&self) -> u64 {
        let shards = self.state.read().shards.clone();
        shards.iter().map(|shard| shard.bytes).max().unwrap_or(0)
    }
}

impl DiskReserve {
    /// The reserve in a folder, as the last process has left it.
    pub(crate) fn open(disk: Arc<dyn Disk>, folder: &Path, base_bytes: u64) -> DiskReserve {
        let held_bytes = file_bytes(disk.as_ref(), folder);
        DiskReserve {
            disk,
            folder: folder.to_owned(),
            base_bytes,
            held_bytes,
            granted_bytes: held_bytes.max(base_bytes),
            loan: Arc::default(),
        }
    }

    /// The loan for the object store of the same disk.
    pub(crate) fn loan(&self) -> Arc<ReserveLoan> {
        self.loan.clone()
    }

    /// Frees half of the room for the catalog now, and the other half with each object.
    fn open_loan(&mut self) {
        let half = self.base_bytes / 2;
        if self.held_bytes > 0 {
            self.resize(self.held_bytes.saturating_sub(half));
        }
        self.loan.open(self.disk.clone(), self.folder.join(RESERVE_FILE), half);
    }

    /// Returns whether an object has drawn on the loan.
    fn close_loan(&mut self) -> bool {
        let was_drawn = self.loan.close();
        self.held_bytes = file_bytes(self.disk.as_ref(), &self.folder);
        was_drawn
    }

    /// Lends the room for the catalog to a store that opens on a full disk.
    pub(crate) fn make_room_to_open(&mut self) {
        if self.base_bytes > 0 && self.held_bytes > 0 && self.lacks_room(self.base_bytes) {
            self.resize(self.held_bytes.saturating_sub(self.base_bytes));
        }
    }

    /// Whether the disk is too full for a file of this length. It is tried, because a quota does
    /// not show in the free space.
    fn lacks_room(&self, bytes: u64) -> bool {
        self.probe(bytes).is_err_and(|error| is_out_of_space(&error))
    }

    /// Creates and removes a file of this length.
    pub(super) fn probe(&self, bytes: u64) -> io::Result<()> {
        let path = self.folder.join(PROBE_FILE);
        let allocated = self.disk.create(&path).and_then(|file| file.allocate(bytes));
        allocated.and(self.disk.remove(&path))
    }

    /// Takes the room for the catalog and for a copy of a shard. If the disk lacks that room, the
    /// reserve does not grow beyond its former size, so that it leaves the rest to senders.
    fn hold(&mut self, shard_bytes: u64) {
        let wanted = self.base_bytes + shard_bytes + shard_bytes / GROWTH_SHARE;
        if wanted == self.held_bytes {
            return;
        }
        let free_bytes = file_system_of(&self.folder).map_or(u64::MAX, |it| it.free_bytes);
        let available = self.held_bytes.saturating_add(free_bytes);
        if wanted <= available && self.resize(wanted) {
            self.granted_bytes = wanted;
            return;
        }
        let restored = self.granted_bytes.min(available.saturating_sub(SLACK_BYTES));
        if self.held_bytes < restored {
            self.resize(restored);
        }
    }

    /// Returns whether the file has this length now. It is not synced: after a power cut it is
    /// created again.
    fn resize(&mut self, bytes: u64) -> bool {
        let path = self.folder.join(RESERVE_FILE);
        let held = self.held_bytes;
        let file = if held == 0 { self.disk.create(&path) } else { self.disk.open(&path) };
        let resized = file.and_then(|file| {
            if bytes <= held {
                return file.set_len(bytes);
            }
            // An allocation that fails may keep a part of the space.
            file.allocate(bytes).inspect_err(|_| _ = file.set_len(held))
        });
        match &resized {
            Ok(()) => self.held_bytes = bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.held_bytes = 0,
            Err(error) if is_out_of_space(error) => {}
            Err(error) => {
                tracing::warn!(%error, path = %path.display(), "cannot resize the disk reserve");
            }
        }
        resized.is_ok()
    }

    /// Deletes the file, which also frees its inode.
    fn release(&mut self) {
        if self.disk.remove(&self.folder.join(RESERVE_FILE)).is_ok() {
            self.held_bytes = 0;
        }
    }
}

/// The length of the reserve in a folder; 0 without one.
fn file_bytes(disk: &dyn Disk, folder: &Path) -> u64 {
    disk.open_read(&folder.join(RESERVE_FILE)).and_then(|file| file.len()).unwrap_or(0)
}
