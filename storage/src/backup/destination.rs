//! Writes the contents of a source to a data folder, a backup or a cluster.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use arrow::array::RecordBatch;
use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutPayload};

use super::source::objects_in;
use super::{Contents, CopyReport, DataLocation, unusable};
use crate::catalog::{Catalog as _, Checkpoint, Deletion, FlushCommit, SqliteCatalog};
use crate::check::read_whole;
use crate::compaction::{NewShard, ShardName};
use crate::disk::{Disk as _, FolderLock, LocalDisk};
use crate::layout::{CATALOG_FILE, SYSTEM_DIR};
use crate::memtable::MemBatch;
use crate::metadata::{Document, DocumentKey, MetadataStore};
use crate::model::{Signal, Tenant, UnixNanos};
use crate::ownership::shard_name;
use crate::shard::{FlushIdSet, ShardMeta, verify_checksums};
use crate::store::cluster::{ClusterAdmin, NewContents, ObjectsAt, access};
use crate::store::open::{OpenError, lock};
use crate::wal::SeqNo;

/// Exists while a copy is not finished. Only then may the objects beside it be replaced.
const UNFINISHED_FILE: &str = "unfinished-copy";
/// Records of the log become shards when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;

pub(super) struct Destination {
    objects: Arc<dyn ObjectStore>,
    kind: Kind,
    /// The objects that are there, also those of an interrupted copy.
    present: HashSet<String>,
}

enum Kind {
    Folder { _lock: FolderLock },
    Objects { _threads: ObjectsAt },
    Cluster(ClusterAdmin),
}

impl Destination {
    /// Opens a place that is empty, or has an unfinished copy.
    pub(super) fn open(location: &DataLocation) -> Result<Destination, OpenError> {
        let (objects, kind) = match location {
            DataLocation::Folder(folder) | DataLocation::LiveFolder(folder) => {
                let own = folder.join(SYSTEM_DIR);
                LocalDisk.create_folder(&own).map_err(unusable("create", &own))?;
                (objects_in(folder), Kind::Folder { _lock: lock(folder, &own)? })
            }
            DataLocation::Objects(address) => {
                let backup = ObjectsAt::open(address)?;
                (backup.objects.clone(), Kind::Objects { _threads: backup })
            }
            DataLocation::Cluster(settings) => {
                let cluster = ClusterAdmin::connect(settings)?;
                cluster.require_empty()?;
                (cluster.objects.clone(), Kind::Cluster(cluster))
            }
        };
        let listed: Vec<ObjectMeta> = block_on(objects.list(None).try_collect())?;
        let present: HashSet<String> =
            listed.into_iter().map(|object| object.location.into()).collect();
        let is_unfinished = present.contains(&system_path(UNFINISHED_FILE));
        let in_the_way = |path: &&String| {
            let is_of_cluster = path.starts_with(&system_path("cluster/"));
            **path == system_path(CATALOG_FILE)
                || (is_shard(path) && !is_unfinished)
                || (is_of_cluster && !matches!(kind, Kind::Cluster(_)))
        };
        if let Some(path) = present.iter().filter(in_the_way).min() {
            return Err(OpenError::Settings(format!(
                "the destination has data already ({path}): give an empty one"
            )));
        }
        block_on(objects.put(&system_path(UNFINISHED_FILE).into(), PutPayload::new()))?;
        Ok(Destination { objects, kind, present })
    }

    /// Makes the copy. The inner error names a shard that the source does not have.
    pub(super) fn fill(
        &mut self,
        source: &dyn ObjectStore,
        mut contents: Contents,
    ) -> Result<Result<CopyReport, String>, OpenError> {
        // The smallest first, because a running server merges them soon.
        contents.shards.sort_by_key(|shard| shard.bytes);
        for shard in &contents.shards {
            if self.has(shard) {
                continue;
            }
            let bytes = match read_whole(source, &shard.path) {
                Err(object_store::Error::NotFound { .. }) => return Ok(Err(shard.path.clone())),
                read => read?,
            };
            verify_checksums(&bytes, shard.footer).map_err(|error| {
                OpenError::Shards(format!("{}: {error}: run `needle check`", shard.path))
            })?;
            self.put(shard.path.clone(), bytes.into())?;
        }
        self.flush(&mut contents)?;
        let listed: HashSet<&String> = contents.shards.iter().map(|shard| &shard.path).collect();
        for left in self.present.iter().filter(|path| is_shard(path) && !listed.contains(path)) {
            block_on(self.objects.delete(&left.as_str().into()))?;
        }
        let report = CopyReport {
            shards: contents.shards.len(),
            rows: contents.shards.iter().map(|shard| shard.rows).sum(),
            bytes: contents.shards.iter().map(|shard| shard.bytes).sum(),
        };
        match &self.kind {
            Kind::Cluster(cluster) => write_cluster_catalog(cluster, contents)?,
            Kind::Folder { .. } | Kind::Objects { .. } => self.write_catalog(contents)?,
        }
        block_on(self.objects.delete(&system_path(UNFINISHED_FILE).into()))?;
        Ok(Ok(report))
    }

    /// Whether a shard is copied already. Its footer has the checksums of all other bytes.
    fn has(&self, shard: &ShardMeta) -> bool {
        let (path, footer) = (Path::from(shard.path.as_str()), shard.footer.offset..shard.bytes);
        self.present.contains(&shard.path)
            && block_on(self.objects.get_range(&path, footer))
                .is_ok_and(|footer| crc32fast::hash(&footer) == shard.footer.crc32)
    }

    fn put(&mut self, path: String, bytes: PutPayload) -> Result<(), OpenError> {
        let location = Path::from(path.as_str());
        if !self.present.insert(path) {
            block_on(self.objects.delete(&location))?;
        }
        block_on(self.objects.put(&location, bytes))?;
        Ok(())
    }

    /// Writes the records of the log as shards. Their attributes get columns in a later merge.
    fn flush(&mut self, contents: &mut Contents) -> Result<(), OpenError> {
        let mut frames = std::mem::take(&mut contents.unflushed).into_iter();
        while frames.len() > 0 {
            let mut groups: BTreeMap<(Tenant, Signal), Vec<RecordBatch>> = BTreeMap::new();
            let mut bytes = 0;
            while bytes < FLUSH_BYTES
                && let Some((frame, decoder)) = frames.next()
            {
                contents.next_record = contents.next_record.max(frame.record_next());
                contents.seen.extend(frame.seen());
                let batch = MemBatch::of_frame(&frame, frame.record_first, &decoder);
                let failed = |reason| OpenError::Log(format!("a request in the log: {reason}"));
                if let Some(batch) = batch.map_err(failed)? {
                    bytes += batch.bytes;
                    groups.entry((batch.tenant, batch.signal)).or_default().push(batch.records);
                }
            }
            for ((tenant, signal), batches) in groups {
                let Checkpoint { flushed, next_flush_id, .. } = checkpoint(contents);
                let id =
                    ShardName { first: flushed.next(), last: flushed.next(), rewrite: None }.id();
                let flush_ids = FlushIdSet::one(next_flush_id);
                let (shard, bytes, _) = NewShard { id, tenant, signal, flush_ids }
                    .build(&batches, &|_| Ok(Vec::new()))?;
                self.put(shard.path.clone(), bytes)?;
                contents.shards.push(shard);
            }
        }
        Ok(())
    }

    fn write_catalog(&mut self, contents: Contents) -> Result<(), OpenError> {
        let checkpoint = checkpoint(&contents);
        let Contents { shards, tombstones, seen, retention, documents, .. } = contents;
        for Document { key, content } in documents {
            self.put(system_path(&key.path()), content.into())?;
        }
        let folder = tempfile::tempdir().map_err(unusable("write to", std::env::temp_dir()))?;
        let catalog = SqliteCatalog::open(&folder.path().join(CATALOG_FILE))?;
        catalog.publish(&FlushCommit { shards, checkpoint, seen, ..FlushCommit::default() })?;
        for tombstone in tombstones {
            let (tenant, terms, before) = (&tombstone.tenant, &[tombstone.term], tombstone.before);
            catalog.add_tombstones(&Deletion { tenant, terms, before, time: UnixNanos::MIN })?;
        }
        retention.map_or(Ok(()), |retention| catalog.save_retention(&retention))?;
        catalog.empty_journal()?;
        let bytes = read_whole(&objects_in(folder.path()), CATALOG_FILE)?;
        self.put(system_path(CATALOG_FILE), bytes.into())
    }
}

fn write_cluster_catalog(cluster: &ClusterAdmin, contents: Contents) -> Result<(), OpenError> {
    let Checkpoint { flushed, next_record, next_flush_id } = checkpoint(&contents);
    let metadata: &dyn MetadataStore = cluster.catalog.as_ref();
    for Document { key, content } in &contents.documents {
        if *key == DocumentKey::TOKENS {
            block_on(access::require_tokens(&cluster.objects))?;
        }
        metadata.set(key, Some(content)).map_err(|error| OpenError::Catalog(error.to_string()))?;
    }
    contents.retention.map_or(Ok(()), |retention| cluster.catalog.save_retention(&retention))?;
    cluster.install(&NewContents {
        shards: contents.shards,
        new_tombstones: contents.tombstones,
        seen: contents.seen.iter().map(|request| request.digest).collect(),
        next_record,
        last_number: flushed.0,
        last_flush_id: next_flush_id,
        ..NewContents::default()
    })
}

/// Where names, record ids and flush ids go on after these contents.
fn checkpoint(contents: &Contents) -> Checkpoint {
    let names = contents.shards.iter().filter_map(|shard| ShardName::parse(&shard.id));
    let flush_ids = contents.shards.iter().filter_map(|shard| shard.flush_ids.last());
    let deleted = contents.tombstones.iter().map(|tombstone| tombstone.before);
    Checkpoint {
        flushed: names.map(|name| name.last).max().unwrap_or(SeqNo(0)),
        next_record: deleted.fold(contents.next_record, Ord::max),
        next_flush_id: flush_ids.max().unwrap_or(0) + 1,
    }
}

fn system_path(name: &str) -> String {
    format!("{SYSTEM_DIR}/{name}")
}

fn is_shard(path: &str) -> bool {
    shard_name(path).is_some()
}
