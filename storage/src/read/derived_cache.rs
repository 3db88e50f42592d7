//! Caches one value for each shard, also after the shard is closed.

use std::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;

/// The maximum number of cached shards, including those without a value.
const SHARDS_MAX: usize = 16_384;

/// Values that are derived from shards; the least recently used are removed first.
pub(crate) struct DerivedCache<T> {
    kept: Mutex<Kept<T>>,
    bytes_max: usize,
    bytes_of: fn(&T) -> usize,
}

struct Kept<T> {
    /// By the path of the shard; none if it is known to have no value.
    shards: LruCache<String, Option<Arc<T>>>,
    bytes: usize,
}

impl<T> DerivedCache<T> {
    pub(crate) fn new(bytes_max: usize, bytes_of: fn(&T) -> usize) -> DerivedCache<T> {
        let shards = LruCache::new(NonZeroUsize::new(SHARDS_MAX).expect("it is not 0"));
        DerivedCache { kept: Mutex::new(Kept { shards, bytes: 0 }), bytes_max, bytes_of }
    }

    /// The cached result for a shard; none if it was not read yet.
    pub(crate) fn get(&self, path: &str) -> Option<Option<Arc<T>>> {
        self.kept.lock().shards.get(path).cloned()
    }

    /// Caches the value of a shard, or that it has none.
    pub(crate) fn put(&self, path: &str, value: Option<Arc<T>>) {
        let bytes = |value: &Option<Arc<T>>| value.as_deref().map_or(0, self.bytes_of);
        let mut kept = self.kept.lock();
        kept.bytes += bytes(&value);
        if let Some((_, before)) = kept.shards.push(path.to_owned(), value) {
            kept.bytes -= bytes(&before);
        }
        while kept.bytes > self.bytes_max
            && let Some((_, oldest)) = kept.shards.pop_lru()
        {
            kept.bytes -= bytes(&oldest);
        }
    }

    /// Removes a shard.
    pub(crate) fn forget(&self, path: &str) {
        let mut kept = self.kept.lock();
        if let Some(Some(value)) = kept.shards.pop(path) {
            kept.bytes -= (self.bytes_of)(&value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_is_evicted_at_the_limit() {
        let bytes = 1_000;
        let cache = DerivedCache::new(2 * bytes, |bytes: &usize| *bytes);
        cache.put("one", Some(Arc::new(bytes)));
        cache.put("two", Some(Arc::new(bytes)));
        cache.put("none", None);
        assert!(cache.get("one").is_some());
        cache.put("three", Some(Arc::new(bytes)));
        assert!(
            cache.get("two").is_none()
                && matches!(cache.get("none"), Some(None))
                && cache.get("one").is_some()
        );
        cache.put("one", Some(Arc::new(bytes)));
        assert!(cache.get("three").is_some(), "cached twice, counted once");
        cache.forget("one");
        assert!(cache.get("one").is_none());
        assert_eq!(cache.kept.lock().bytes, bytes);
    }
}
