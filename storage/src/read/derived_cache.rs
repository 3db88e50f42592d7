//! Caches one value for each shard or segment, also after it is closed.

use std::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;

use crate::ownership::is_compound_file;
use crate::shard::CacheKey;

/// The maximum number of cached shards, including those without a value.
const SHARDS_MAX: usize = 16_384;

/// Values that are derived from shards; the least recently used are removed first.
pub(crate) struct DerivedCache<T> {
    kept: Mutex<Kept<T>>,
    bytes_max: usize,
    bytes_of: fn(&T) -> usize,
}

struct Kept<T> {
    /// None for a shard that is known to have no value.
    shards: LruCache<CacheKey, Option<Arc<T>>>,
    bytes: usize,
}

impl<T> DerivedCache<T> {
    pub(crate) fn new(bytes_max: usize, bytes_of: fn(&T) -> usize) -> DerivedCache<T> {
        let shards = LruCache::new(NonZeroUsize::new(SHARDS_MAX).expect("it is not 0"));
        DerivedCache { kept: Mutex::new(Kept { shards, bytes: 0 }), bytes_max, bytes_of }
    }

    /// The cached result for a shard; none if it was not read yet.
    pub(crate) fn get(&self, key: CacheKey) -> Option<Option<Arc<T>>> {
        self.kept.lock().shards.get(&key).cloned()
    }

    /// Caches the value of a shard, or that it has none.
    pub(crate) fn put(&self, key: CacheKey, value: Option<Arc<T>>) {
        let bytes = |value: &Option<Arc<T>>| value.as_deref().map_or(0, self.bytes_of);
        let mut kept = self.kept.lock();
        kept.bytes += bytes(&value);
        if let Some((_, before)) = kept.shards.push(key, value) {
            kept.bytes -= bytes(&before);
        }
        while kept.bytes > self.bytes_max
            && let Some((_, oldest)) = kept.shards.pop_lru()
        {
            kept.bytes -= bytes(&oldest);
        }
    }

    /// Removes a shard with its segments.
    pub(crate) fn forget(&self, path: &str) {
        let mut kept = self.kept.lock();
        for value in remove_file(&mut kept.shards, path).into_iter().flatten() {
            kept.bytes -= (self.bytes_of)(&value);
        }
    }
}

/// Removes the values of a shard and of its segments.
pub(super) fn remove_file<T>(cache: &mut LruCache<CacheKey, T>, path: &str) -> Vec<T> {
    let file = CacheKey::of_file(path);
    let keys: Vec<CacheKey> = match is_compound_file(path) {
        true => cache.iter().map(|(key, _)| *key).filter(|key| key.is_in_file_of(&file)).collect(),
        false => vec![file],
    };
    keys.iter().filter_map(|key| cache.pop(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_is_evicted_at_the_limit() {
        let (bytes, key) = (1_000, CacheKey::of_file);
        let cache = DerivedCache::new(2 * bytes, |bytes: &usize| *bytes);
        cache.put(key("one"), Some(Arc::new(bytes)));
        cache.put(key("two"), Some(Arc::new(bytes)));
        cache.put(key("none"), None);
        assert!(cache.get(key("one")).is_some());
        cache.put(key("three"), Some(Arc::new(bytes)));
        assert!(
            cache.get(key("two")).is_none()
                && matches!(cache.get(key("none")), Some(None))
                && cache.get(key("one")).is_some()
        );
        cache.put(key("one"), Some(Arc::new(bytes)));
        assert!(cache.get(key("three")).is_some(), "cached twice, counted once");
        cache.forget("one");
        assert!(cache.get(key("one")).is_none());
        assert_eq!(cache.kept.lock().bytes, bytes);
    }
}
