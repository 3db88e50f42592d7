//! Caches open shards, the least recently used closed first, and their recently read blocks and
//! pages.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use lru::LruCache;
use object_store::ObjectStore;
use parking_lot::Mutex;

use super::derived_cache::DerivedCache;
use super::templates::RowTemplates;
use crate::settings::StoreSettings;
use crate::shard::{ReadCache, ShardError, ShardMeta, ShardReader, ShardSummary};

pub(crate) struct ShardCache {
    objects: Arc<dyn ObjectStore>,
    open: Mutex<LruCache<String, Arc<ShardReader>>>,
    read: Arc<ReadCache>,
    /// The log templates of shards that a query read completely.
    pub(crate) templates: DerivedCache<RowTemplates>,
    summaries: DerivedCache<ShardSummary>,
    /// The maximum size in bytes of the records in one page of a response.
    pub(crate) page_bytes_max: usize,
    saw_lacking_terms: AtomicBool,
}

impl ShardCache {
    /// A cache within the limits of the settings.
    pub(crate) fn new(objects: Arc<dyn ObjectStore>, settings: &StoreSettings) -> ShardCache {
        let open_max = NonZeroUsize::new(settings.open_shards_max);
        let open_max = open_max.expect("settings are checked: at least one");
        ShardCache {
            objects,
            open: Mutex::new(LruCache::new(open_max)),
            read: Arc::new(ReadCache::new(settings.block_cache_bytes_max)),
            templates: DerivedCache::new(settings.template_cache_bytes_max, RowTemplates::bytes),
            summaries: DerivedCache::new(
                settings.block_cache_bytes_max / 2,
                ShardSummary::memory_bytes,
            ),
            page_bytes_max: settings.page_bytes_max,
            saw_lacking_terms: AtomicBool::new(false),
        }
    }

    /// Whether it has opened a shard whose index lacks terms.
    pub(crate) fn saw_lacking_terms(&self) -> bool {
        self.saw_lacking_terms.load(Ordering::Relaxed)
    }

    /// Closes a shard.
    pub(crate) fn close(&self, path: &str) {
        self.open.lock().pop(path);
        self.templates.forget(path);
        self.summaries.forget(path);
    }

    /// The summary of a shard, if it has one.
    pub(crate) fn summary(
        &self,
        meta: &ShardMeta,
    ) -> Result<Option<Arc<ShardSummary>>, ShardError> {
        if let Some(known) = self.summaries.get(&meta.path) {
            return Ok(known);
        }
        let summary = self.get(meta)?.summary()?.map(Arc::new);
        self.summaries.put(&meta.path, summary.clone());
        Ok(summary)
    }

    /// The open shard.
    pub(crate) fn get(&self, meta: &ShardMeta) -> Result<Arc<ShardReader>, ShardError> {
        if let Some(reader) = self.open.lock().get(&meta.path) {
            return Ok(reader.clone());
        }
        // Opened outside the lock: two threads may open the same shard at once, which costs little.
        let reader = Arc::new(ShardReader::open_with(
            self.objects.clone(),
            meta.clone(),
            self.read.clone(),
        )?);
        self.saw_lacking_terms.fetch_or(reader.lacks_terms(), Ordering::Relaxed);
        self.open.lock().put(meta.path.clone(), reader.clone());
        Ok(reader)
    }
}
