//! Writes the contents of a source to a data folder, a backup or a cluster.

use std::collections::{BTreeMap, HashMap, HashSet};

use arrow::array::RecordBatch;
use bytes::Bytes;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload};

use super::attempt::Attempt;
use super::source::objects_in;
use super::target::{Kind, Listing, Target};
use super::{Contents, CopyCommand, CopyReport, DataLocation, checkpoint, earlier, unusable};
use crate::catalog::{Catalog as _, Checkpoint, Deletion, FlushCommit, SqliteCatalog, Tombstone};
use crate::check::read_whole;
use crate::compaction::{NewShard, ShardName};
use crate::layout::{BACKUP_SOURCE_FILE, CATALOG_FILE, SYSTEM_DIR};
use crate::local_object_store::TEMPORARY_SUFFIX;
use crate::memtable::MemBatch;
use crate::metadata::{Document, DocumentKey, MetadataStore};
use crate::model::{Signal, Tenant, UnixNanos};
use crate::ownership::{Identity, UnfinishedCopy, shard_name};
use crate::shard::{FlushIdSet, ShardMeta, verify_checksums};
use crate::side_by_side;
use crate::store::cluster::{ClusterAdmin, NewContents};
use crate::store::open::OpenError;

/// Records of the log become shards when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;

pub(super) struct Destination {
    target: Target,
    attempt: Attempt,
    /// For a backup: what it is a copy of.
    source: Option<String>,
    /// For an update: the shards of the earlier backup by their paths, and its documents.
    earlier: Option<(HashMap<String, ShardMeta>, Vec<Document>)>,
}

impl Destination {
    /// Opens a place that is empty, or has an unfinished copy of the same source. For an update it
    /// may have an earlier backup of these contents.
    pub(super) fn open(
        location: &DataLocation,
        (command, copy): (CopyCommand, &UnfinishedCopy),
        contents: &Contents,
    ) -> Result<Destination, OpenError> {
        let target = Target::open(location)?;
        let earlier = match command {
            CopyCommand::Update => earlier::read(&target.objects, &target.place, copy, contents)?,
            _ => None,
        };
        let is_backup = matches!(command, CopyCommand::Backup | CopyCommand::Update);
        if is_backup && earlier.is_none() {
            earlier::refuse_unfinished_of_other(&target.objects, &target.place, copy, contents)?;
        }
        let mut attempt = target.take(copy, earlier.is_some())?;
        let earlier = earlier.map(|Contents { shards, documents, .. }| {
            (HashMap::from_iter(shards.into_iter().map(|it| (it.path.clone(), it))), documents)
        });
        if let Some((shards, _)) = &earlier {
            attempt.announce(shards.keys().cloned().collect())?;
        }
        Ok(Destination { attempt, target, source: is_backup.then(|| copy.source.clone()), earlier })
    }

    /// Makes the copy. The inner error names a shard that the source does not have.
    pub(super) fn fill(
        &mut self,
        source: &dyn ObjectStore,
        mut contents: Contents,
    ) -> Result<Result<CopyReport, String>, OpenError> {
        let digest = digest_of(&contents);
        if let Kind::Cluster(cluster) = &self.target.kind
            && !cluster.hold_if_empty()?
        {
            return self.finish_installed(cluster, &digest).map(Ok);
        }
        let mut missing = self.prepare(&contents.shards)?;
        self.require_tokens(&contents.documents)?;
        self.write_identity(&contents)?;
        // The smallest first, because a running server merges them soon.
        missing.sort_by_key(|shard| shard.bytes);
        // A shard of the earlier backup is replaced when the others have its records.
        let is_taken =
            |it: &&ShardMeta| self.earlier.iter().any(|(all, _)| all.contains_key(&it.path));
        let (last, first): (Vec<&ShardMeta>, Vec<_>) = missing.iter().copied().partition(is_taken);
        for group in
            [&first, &last].into_iter().flat_map(|it| side_by_side::groups(it, |it| it.bytes))
        {
            if let Some(gone) = self.copy(source, group)? {
                return Ok(Err(gone));
            }
        }
        let kept_shards = contents.shards.len() - missing.len();
        self.flush(&mut contents)?;
        let obsolete = self.obsolete(&contents.shards)?;
        let obsolete: Vec<&str> = obsolete.iter().map(String::as_str).collect();
        // The catalog of an earlier backup needs its shards until it is replaced.
        let (before, after) =
            obsolete.split_at(if self.earlier.is_some() { 0 } else { obsolete.len() });
        self.attempt.delete(before)?;
        let report = CopyReport { kept_shards, ..CopyReport::of(&contents.shards) };
        match &self.target.kind {
            Kind::Cluster(cluster) => {
                self.attempt.announce(vec![digest])?;
                self.attempt.confirm()?;
                write_cluster_catalog(cluster, contents)?;
            }
            Kind::Folder { .. } | Kind::Objects { .. } => self.write_catalog(contents)?,
        }
        self.attempt.delete(after)?;
        self.attempt.finish()?;
        Ok(Ok(report))
    }

    /// Ends a copy that was interrupted after it had filled the catalog of a cluster. Its nodes may
    /// have gone on since, so no shard is touched.
    fn finish_installed(
        &self,
        cluster: &ClusterAdmin,
        digest: &str,
    ) -> Result<CopyReport, OpenError> {
        if !self.attempt.is_announced(digest) {
            return Err(OpenError::Cluster(format!(
                "the cluster is in use, and may lack records that the source has now: give an \
                 empty database and an empty prefix, or delete {} in {} to use it as it is",
                UnfinishedCopy::path(),
                self.target.place
            )));
        }
        cluster.journal.write_whole()?;
        self.attempt.finish()?;
        Ok(CopyReport::of(&cluster.catalog.read_changes(0)?.shards))
    }

    /// Announces the shards, and returns those that are not copied yet. Fails if the destination
    /// has a shard that is neither one of them nor written by this copy.
    fn prepare<'a>(&mut self, shards: &'a [ShardMeta]) -> Result<Vec<&'a ShardMeta>, OpenError> {
        let present = self.list()?;
        let (mut missing, mut copied) = (Vec::new(), HashSet::new());
        let (kept, others): (Vec<_>, Vec<_>) = shards.iter().partition(|shard| {
            let earlier = self.earlier.as_ref().and_then(|(shards, _)| shards.get(&shard.path));
            earlier.is_some_and(|it| it.footer == shard.footer)
                && present.get(&shard.path) == Some(&shard.bytes)
        });
        copied.extend(kept.iter().map(|shard| shard.path.as_str()));
        let has = |shard: &&ShardMeta| self.has(shard, &present);
        for (&shard, has) in side_by_side::read(&others, |shard| footer_bytes(shard), has) {
            if has? {
                copied.insert(shard.path.as_str());
            } else {
                missing.push(shard);
            }
        }
        let paths = present.keys().map(String::as_str).filter(|path| shard_name(path).is_some());
        let needed = missing.iter().map(|shard| shard.path.as_str());
        let mut paths = paths.chain(needed.filter(|path| present.contains_key(*path)));
        if let Some(path) =
            paths.find(|path| !copied.contains(path) && !self.attempt.is_announced(path))
        {
            return Err(OpenError::Settings(format!(
                "the destination has a shard that this copy is not known to have written \
                 ({path}): move it away, or give an empty destination"
            )));
        }
        let catalog = system_path(CATALOG_FILE);
        if present.contains_key(&catalog) && self.earlier.is_none() {
            self.attempt.delete(&[&catalog])?;
        }
        self.announce(shards)?;
        Ok(missing)
    }

    /// Before the first shard, so that a repair of an interrupted copy does not leave it open.
    fn require_tokens(&mut self, documents: &[Document]) -> Result<(), OpenError> {
        let Some(tokens) = documents.iter().find(|one| one.key == DocumentKey::TOKENS) else {
            return Ok(());
        };
        match &self.target.kind {
            Kind::Cluster(cluster) => {
                let metadata: &dyn MetadataStore = cluster.catalog.as_ref();
                let written = metadata.set(&tokens.key, Some(&tokens.content));
                written.map_err(|error| OpenError::Catalog(error.to_string()))
            }
            _ => self.put(system_path(&tokens.key.path()), tokens.content.clone().into()),
        }
    }

    /// Writes the identity of the source. It comes before the first shard, so that no other source
    /// continues an interrupted copy.
    fn write_identity(&mut self, contents: &Contents) -> Result<(), OpenError> {
        let mut identity = contents.identity.clone();
        match self.target.kind {
            Kind::Cluster(_) => identity.begin_epoch(contents.record_end()),
            Kind::Folder { .. } | Kind::Objects { .. } => identity.truncate(contents.record_end()),
        }
        self.put(Identity::path(), identity.to_bytes().into())
    }

    fn announce(&mut self, shards: &[ShardMeta]) -> Result<(), OpenError> {
        let paths = || shards.iter().map(|shard| shard.path.as_str());
        self.target.require_no_links(paths())?;
        self.attempt.announce(paths().map(str::to_owned).collect())
    }

    /// The files of the destination. None of them is from a later attempt.
    fn list(&self) -> Result<Listing, OpenError> {
        let present = self.target.list()?;
        self.attempt.confirm()?;
        Ok(present)
    }

    /// Whether a shard is copied already. Its footer has the checksums of all other bytes.
    fn has(&self, shard: &ShardMeta, present: &Listing) -> Result<bool, OpenError> {
        if present.get(&shard.path) != Some(&shard.bytes) {
            return Ok(false);
        }
        let (path, footer) = (Path::from(shard.path.as_str()), shard.footer.offset..shard.bytes);
        let footer = block_on(self.target.objects.get_range(&path, footer))?;
        Ok(crc32fast::hash(&footer) == shard.footer.crc32)
    }

    /// Copies a group of shards. Returns one that the source does not have.
    fn copy(
        &self,
        source: &dyn ObjectStore,
        group: &[&ShardMeta],
    ) -> Result<Option<String>, OpenError> {
        let read = side_by_side::each(group, |shard| read_verified(source, shard));
        let (mut found, mut gone) = (Vec::new(), None);
        for (shard, bytes) in group.iter().zip(read) {
            match bytes? {
                Some(bytes) => found.push((&shard.path, bytes)),
                None => gone = Some(shard.path.clone()),
            }
        }
        self.attempt.confirm()?;
        let put = |(path, bytes): &(&String, Bytes)| self.attempt.put(path, bytes.clone().into());
        side_by_side::each(&found, put).into_iter().collect::<Result<(), _>>()?;
        Ok(gone)
    }

    fn put(&mut self, path: String, bytes: PutPayload) -> Result<(), OpenError> {
        self.attempt.confirm()?;
        self.attempt.put(&path, bytes)
    }

    /// What this copy wrote and no longer needs. Fails if one of the shards is not there.
    fn obsolete(&self, shards: &[ShardMeta]) -> Result<Vec<String>, OpenError> {
        let present = self.list()?;
        if let Some(shard) = shards.iter().find(|s| present.get(&s.path) != Some(&s.bytes)) {
            return Err(OpenError::Shards(format!(
                "{} was changed in the destination during the copy: run the command again",
                shard.path
            )));
        }
        let needed: HashSet<&str> = shards.iter().map(|shard| shard.path.as_str()).collect();
        let is_left = |path: &String| {
            !needed.contains(path.as_str())
                && self.attempt.is_announced(path.strip_suffix(TEMPORARY_SUFFIX).unwrap_or(path))
        };
        Ok(present.into_keys().filter(is_left).collect())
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
                let (shard, bytes, _) = NewShard { id, tenant, signal, flush_ids }.build(
                    &batches,
                    &|_| Ok(Vec::new()),
                    crate::shard::LineColumns::Template,
                )?;
                self.announce(std::slice::from_ref(&shard))?;
                self.put(shard.path.clone(), bytes)?;
                contents.shards.push(shard);
            }
        }
        Ok(())
    }

    fn write_catalog(&mut self, contents: Contents) -> Result<(), OpenError> {
        let checkpoint = checkpoint(&contents);
        let Contents { shards, tombstones, seen, retention, documents, .. } = contents;
        let earlier = self.earlier.iter().flat_map(|(_, documents)| documents);
        let removed = earlier.filter(|old| documents.iter().all(|new| new.key != old.key));
        let removed: Vec<String> = removed.map(|old| system_path(&old.key.path())).collect();
        self.attempt.delete(&Vec::from_iter(removed.iter().map(String::as_str)))?;
        if let Some(source) = self.source.clone().filter(|_| self.earlier.is_none()) {
            self.put(system_path(BACKUP_SOURCE_FILE), source.into())?;
        }
        for Document { key, content } in
            documents.into_iter().filter(|one| one.key != DocumentKey::TOKENS)
        {
            self.put(system_path(&key.path()), content.into())?;
        }
        let folder = tempfile::tempdir().map_err(unusable("write to", std::env::temp_dir()))?;
        let catalog = SqliteCatalog::open(&folder.path().join(CATALOG_FILE))?;
        catalog.publish(&FlushCommit { shards, checkpoint, seen, ..FlushCommit::default() })?;
        for Tombstone { tenant, target, before, .. } in tombstones {
            let time = UnixNanos::MIN;
            catalog.add_tombstones(&Deletion {
                tenant: &tenant,
                targets: &[target],
                before,
                time,
            })?;
        }
        retention.map_or(Ok(()), |retention| catalog.save_retention(&retention))?;
        catalog.empty_journal()?;
        let bytes = read_whole(&objects_in(folder.path()), CATALOG_FILE)?;
        self.put(system_path(CATALOG_FILE), bytes.into())
    }
}

/// The bytes of a shard; none if the source does not have it.
fn read_verified(source: &dyn ObjectStore, shard: &ShardMeta) -> Result<Option<Bytes>, OpenError> {
    let bytes = match read_whole(source, &shard.path) {
        Err(object_store::Error::NotFound { .. }) => return Ok(None),
        read => read?,
    };
    verify_checksums(&bytes, shard).map_err(|error| {
        OpenError::Shards(format!("{}: {error}: run `needle check`", shard.path))
    })?;
    Ok(Some(bytes))
}

fn footer_bytes(shard: &ShardMeta) -> u64 {
    shard.bytes.saturating_sub(shard.footer.offset)
}

/// Identifies the records and deletions of a source. It is announced in the place of a path before
/// the catalog of a cluster is filled with them.
fn digest_of(contents: &Contents) -> String {
    let shards =
        contents.shards.iter().map(|shard| format!("{} {}", shard.path, shard.footer.crc32));
    let frames = contents.unflushed.iter().map(|(frame, _)| frame.record_next().0.to_string());
    let deletions =
        contents.tombstones.iter().map(|Tombstone { tenant, target, before, .. }| {
            format!("{} {} {}", tenant.as_str(), blake3::hash(&target.to_bytes()), before.0)
        });
    let mut parts: Vec<String> = shards.chain(frames).chain(deletions).collect();
    parts.sort();
    format!("catalog {}", blake3::hash(parts.join("\n").as_bytes()))
}

fn write_cluster_catalog(cluster: &ClusterAdmin, contents: Contents) -> Result<(), OpenError> {
    let Checkpoint { flushed, next_record, next_flush_id } = checkpoint(&contents);
    let metadata: &dyn MetadataStore = cluster.catalog.as_ref();
    for Document { key, content } in &contents.documents {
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

fn system_path(name: &str) -> String {
    format!("{SYSTEM_DIR}/{name}")
}
