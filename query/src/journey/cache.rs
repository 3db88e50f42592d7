//! Caches the last large journey while a client reads it page by page. Otherwise each page would
//! need seconds for stitching. No cursor relies on the cache.

use std::sync::Arc;
use std::time::Duration;

use needle_storage::Snapshot;
use needle_storage::model::Tenant;
use parking_lot::Mutex;

use crate::journey::stated_calls::StatedCalls;
use crate::journey::{JourneyOutline, is_intact_in};
use crate::response::StatedCall;
use crate::response::cursor::JourneySnapshot;
use crate::response::{CompletenessState, JourneyRequest};
use crate::stitch::JourneyLimit;

/// Time in the cache after the last page. The shard files that it refers to are cached as long.
const CACHED_FOR: Duration = Duration::from_secs(60);

/// Identifies a journey in the cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CacheKey {
    tenant: Tenant,
    id: String,
    inferred: bool,
    corrected: bool,
    /// The limit of the journey.
    bytes_max: usize,
    stated_calls: Arc<[StatedCall]>,
}

impl CacheKey {
    pub(crate) fn of(
        tenant: &Tenant,
        request: &JourneyRequest,
        limit: &JourneyLimit,
        stated: &StatedCalls,
    ) -> CacheKey {
        CacheKey {
            tenant: tenant.clone(),
            id: request.id.clone(),
            inferred: request.inferred,
            corrected: request.corrected,
            bytes_max: limit.bytes_max(),
            stated_calls: stated.of(tenant),
        }
    }
}

/// A stitched journey, and the snapshot that contains its records.
#[derive(Clone)]
pub(crate) struct CachedJourney {
    pub(crate) name: JourneySnapshot,
    pub(crate) outline: Arc<JourneyOutline>,
    pub(crate) snapshot: Arc<Snapshot>,
}

impl CachedJourney {
    /// Whether stitching all records of `present` would give the same answer.
    fn is_fresh(&self, present: &Snapshot) -> bool {
        let completeness = &self.outline.journey.completeness;
        completeness.state != CompletenessState::Arriving
            && completeness.shards_failed == 0
            && self.name.until == present.next_record_id()
            && self.snapshot.is_same(present)
    }

    /// Whether `present` has the same filter, and still all its records.
    fn is_intact(&self, present: &Snapshot) -> bool {
        self.snapshot.is_same(present)
            || (self.snapshot.filter() == present.filter()
                && is_intact_in(&self.outline, present, self.name.until))
    }
}

/// The cache holds one journey.
#[derive(Clone, Default)]
pub(crate) struct JourneyCache(Arc<Mutex<Slot>>);

#[derive(Default)]
struct Slot {
    /// The number of uses. The journey is dropped if no further use follows the last one in time.
    uses: u64,
    cached: Option<(CacheKey, CachedJourney)>,
}

impl JourneyCache {
    /// The cached journey if it has this key, has this name if one is given, and `present` still
    /// has all its records.
    pub(crate) fn get(
        &self,
        key: &CacheKey,
        name: Option<JourneySnapshot>,
        present: &Snapshot,
    ) -> Option<CachedJourney> {
        self.get_if(key, |cached| {
            name.is_none_or(|name| name == cached.name) && cached.is_intact(present)
        })
    }

    /// The cached journey if it has this key and no records were added or deleted since.
    pub(crate) fn get_fresh(&self, key: &CacheKey, present: &Snapshot) -> Option<CachedJourney> {
        self.get_if(key, |cached| cached.is_fresh(present))
    }

    /// A journey with this key that does not fit is dropped, to free its memory before the next
    /// stitching.
    fn get_if(
        &self,
        key: &CacheKey,
        fits: impl FnOnce(&CachedJourney) -> bool,
    ) -> Option<CachedJourney> {
        let (_, cached) = self.0.lock().cached.clone().filter(|(own, _)| own == key)?;
        // Without the lock, because it may read shards.
        if fits(&cached) {
            self.note_use();
            return Some(cached);
        }
        self.0.lock().cached.take_if(|(_, now)| Arc::ptr_eq(&now.outline, &cached.outline));
        None
    }

    /// Caches a journey in place of the previous one.
    pub(crate) fn insert(&self, key: CacheKey, journey: CachedJourney) {
        self.0.lock().cached = Some((key, journey));
        self.note_use();
    }

    /// Drops the journey, so that its snapshot keeps no files with deleted records.
    pub(crate) fn clear(&self) {
        self.0.lock().cached = None;
    }

    /// Counts a use, and drops the journey if no other use follows in time.
    fn note_use(&self) {
        let use_number = {
            let mut slot = self.0.lock();
            slot.uses += 1;
            slot.uses
        };
        let slot = Arc::downgrade(&self.0);
        tokio::spawn(async move {
            tokio::time::sleep(CACHED_FOR).await;
            let Some(slot) = slot.upgrade() else { return };
            let mut slot = slot.lock();
            if slot.uses == use_number {
                slot.cached = None;
            }
        });
    }
}

impl std::fmt::Debug for JourneyCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JourneyCache")
    }
}
