//! Caches open shards, the least recently used closed first, and their recently read blocks and
//! pages.

use std::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use object_store::ObjectStore;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;

use super::derived_cache::{DerivedCache, remove_file};
use super::partial_cache::PartialCache;
use super::templates::RowTemplates;
use crate::model::field_stats::FieldCounts;
use crate::model::message::MessageParser;
use crate::settings::StoreSettings;
use crate::shard::{
    CacheKey, Directory, PackedFields, ReadCache, ShardError, ShardMeta, ShardReader, ShardSummary,
};

pub(crate) struct ShardCache {
    objects: Arc<dyn ObjectStore>,
    open: Mutex<LruCache<CacheKey, Arc<ShardReader>>>,
    read: Arc<ReadCache>,
    /// The log templates of shards that a query read completely.
    pub(crate) templates: DerivedCache<RowTemplates>,
    pub(crate) partials: Arc<PartialCache>,
    unpacked_fields: DerivedCache<FieldCounts>,
    summaries: DerivedCache<ShardSummary>,
    directories: DerivedCache<Directory>,
    /// The maximum size in bytes of the records in one page of a response.
    pub(crate) page_bytes_max: usize,
    parser: Option<MessageParser>,
}

impl ShardCache {
    /// A cache within the limits of the settings. It counts the partial results that queries reuse.
    pub(crate) fn new(
        objects: Arc<dyn ObjectStore>,
        settings: &StoreSettings,
        partial_hits: Counter,
        parser: Option<MessageParser>,
    ) -> ShardCache {
        let open_max = NonZeroUsize::new(settings.open_shards_max);
        let open_max = open_max.expect("settings are checked: at least one");
        ShardCache {
            objects,
            open: Mutex::new(LruCache::new(open_max)),
            read: Arc::new(ReadCache::new(settings.block_cache_bytes_max)),
            templates: DerivedCache::new(settings.template_cache_bytes_max, RowTemplates::bytes),
            partials: Arc::new(PartialCache::new(settings.block_cache_bytes_max, partial_hits)),
            unpacked_fields: DerivedCache::new(
                settings.block_cache_bytes_max / 2,
                FieldCounts::memory_bytes,
            ),
            summaries: DerivedCache::new(
                settings.block_cache_bytes_max / 2,
                ShardSummary::memory_bytes,
            ),
            directories: DerivedCache::new(
                settings.block_cache_bytes_max / 2,
                Directory::memory_bytes,
            ),
            page_bytes_max: settings.page_bytes_max,
            parser,
        }
    }

    /// Closes a shard.
    pub(crate) fn close(&self, path: &str) {
        remove_file(&mut self.open.lock(), path);
        self.directories.forget(path);
        self.templates.forget(path);
        self.partials.forget(path);
        self.summaries.forget(path);
        self.unpacked_fields.forget(path);
    }

    /// The summary of a shard, if it has one.
    pub(crate) fn summary(
        &self,
        meta: &ShardMeta,
    ) -> Result<Option<Arc<ShardSummary>>, ShardError> {
        if let Some(known) = self.summaries.get(meta.cache_key()) {
            return Ok(known);
        }
        let summary = self.get(meta)?.summary()?.map(Arc::new);
        self.summaries.put(meta.cache_key(), summary.clone());
        Ok(summary)
    }

    /// The counts of a shard with many keys.
    pub(crate) fn unpacked_fields(
        &self,
        meta: &ShardMeta,
        packed: impl FnOnce() -> Option<PackedFields>,
    ) -> Option<FieldCounts> {
        let known = self.unpacked_fields.get(meta.cache_key()).unwrap_or_else(|| {
            let fields = packed().and_then(|packed| packed.unpack()).map(Arc::new);
            self.unpacked_fields.put(meta.cache_key(), fields.clone());
            fields
        });
        known.as_deref().cloned()
    }

    pub(crate) fn objects(&self) -> &dyn ObjectStore {
        self.objects.as_ref()
    }

    /// Whether the directory of a compound shard needs no read.
    pub(crate) fn has_directory(&self, shard: &ShardMeta) -> bool {
        self.directories.get(shard.cache_key()).is_some()
    }

    /// The directory of a compound shard.
    pub(crate) fn directory(&self, shard: &ShardMeta) -> Result<Arc<Directory>, ShardError> {
        if let Some(known) = self.directories.get(shard.cache_key()).flatten() {
            return Ok(known);
        }
        let directory = Arc::new(Directory::read(self.objects.clone(), shard)?);
        self.directories.put(shard.cache_key(), Some(directory.clone()));
        Ok(directory)
    }

    pub(crate) fn is_open(&self, segment: &ShardMeta) -> bool {
        self.open.lock().contains(&segment.cache_key())
    }

    /// The open segment.
    pub(crate) fn get(&self, meta: &ShardMeta) -> Result<Arc<ShardReader>, ShardError> {
        if let Some(reader) = self.open.lock().get(&meta.cache_key()) {
            return Ok(reader.clone());
        }
        // Opened outside the lock: two threads may open the same shard at once, which costs little.
        let reader = ShardReader::open_with(self.objects.clone(), meta.clone(), self.read.clone())?;
        let reader = Arc::new(reader.with_parser(self.parser));
        self.open.lock().put(meta.cache_key(), reader.clone());
        Ok(reader)
    }
}
