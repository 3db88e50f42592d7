//! Lets the threads of a query node share the log objects that it has decoded.
//!
//! It has the objects that the node holds, and *spare* ones: those that it has read for a failed
//! node, and those that it held until a moment ago, which a running query of another node may need.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::unflushed::{Batches, Held};
use crate::memtable::{LogBatch, LogObject, MemBatch};

/// A spare object is dropped when nobody has used it for so long.
const SPARE_FOR: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct DecodedObjects {
    /// By version.
    entries: Mutex<HashMap<u64, Entry>>,
    /// The objects of which the node holds only the records of some tenants, by version.
    partly_held: Mutex<HashMap<u64, PartlyHeld>>,
    spare_bytes_max: u64,
}

#[derive(Debug)]
struct PartlyHeld {
    object: LogObject,
    batches: Vec<Arc<MemBatch>>,
}

#[derive(Debug)]
struct Entry {
    object: LogObject,
    batches: Arc<OnceLock<Batches>>,
    /// None while the node holds it.
    used: Option<Instant>,
}

impl DecodedObjects {
    pub(crate) fn new(spare_bytes_max: u64) -> DecodedObjects {
        DecodedObjects { entries: Mutex::default(), partly_held: Mutex::default(), spare_bytes_max }
    }

    pub(super) fn get(&self, object: &LogObject) -> Option<Batches> {
        let mut entries = self.entries.lock();
        let entry = entries.get_mut(&object.version).filter(|entry| entry.object == *object)?;
        entry.used = entry.used.map(|_| Instant::now());
        entry.batches.get().cloned()
    }

    /// Some records of the object of a batch, if those of its tenant are among them.
    pub(super) fn get_part(&self, batch: &LogBatch) -> Option<Vec<Arc<MemBatch>>> {
        let partly_held = self.partly_held.lock();
        let held = partly_held.get(&batch.object.version).filter(|it| it.object == batch.object)?;
        let has_tenant = held.batches.iter().any(|it| it.tenant == batch.summary.tenant);
        has_tenant.then(|| held.batches.clone())
    }

    /// The records of an object. Of several callers only one decodes it. A failure is not kept.
    pub(super) fn get_or_decode(
        &self,
        object: &LogObject,
        decode: impl FnOnce() -> Batches,
    ) -> Batches {
        let cell = {
            let mut entries = self.entries.lock();
            self.drop_spare(&mut entries);
            entry_of(&mut entries, object).batches.clone()
        };
        cell.get_or_init(decode).clone().inspect_err(|_| {
            self.entries.lock().retain(|_, entry| !Arc::ptr_eq(&entry.batches, &cell));
        })
    }

    /// Sets the objects that the node holds. The others stay a moment if there are other nodes.
    pub(super) fn hold<'a>(&self, held: impl Iterator<Item = Held<'a>>, has_peers: bool) {
        let (whole, partly): (Vec<Held<'_>>, Vec<Held<'_>>) = held.partition(|it| it.is_whole);
        let partly = partly.into_iter().map(|Held { object, batches, .. }| {
            (object.version, PartlyHeld { object: object.clone(), batches: batches.to_vec() })
        });
        *self.partly_held.lock() = partly.collect();
        let (mut entries, now) = (self.entries.lock(), Instant::now());
        entries.retain(|_, entry| has_peers || entry.used.is_some());
        entries.values_mut().for_each(|entry| _ = entry.used.get_or_insert(now));
        for Held { object, batches, .. } in whole {
            let entry = entry_of(&mut entries, object);
            // Another thread may be decoding it, and a round does not wait for that.
            if entry.batches.get().is_none() {
                entry.batches = Arc::new(OnceLock::from(Ok(batches.to_vec())));
            }
            entry.used = None;
        }
        self.drop_spare(&mut entries);
    }

    pub(super) fn drop_unused(&self) {
        self.drop_spare(&mut self.entries.lock());
    }

    fn drop_spare(&self, entries: &mut HashMap<u64, Entry>) {
        let spare = entries.iter().filter_map(|(at, it)| Some((it.used?, *at, it.object.memory)));
        let (mut spare, mut bytes) = (spare.collect::<Vec<_>>(), 0);
        spare.sort_unstable();
        for (used, version, memory) in spare.into_iter().rev() {
            bytes += memory;
            if bytes > self.spare_bytes_max || used.elapsed() > SPARE_FOR {
                entries.remove(&version);
            }
        }
    }
}

fn entry_of<'e>(entries: &'e mut HashMap<u64, Entry>, object: &LogObject) -> &'e mut Entry {
    let new =
        || Entry { object: object.clone(), batches: Arc::default(), used: Some(Instant::now()) };
    let entry = entries.entry(object.version).or_insert_with(new);
    // After a repair, a version may stand for other records.
    if entry.object != *object {
        *entry = new();
    }
    entry
}
