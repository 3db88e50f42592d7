//! Reads what a data folder, a backup or a cluster has at one moment.

use std::collections::{BTreeMap, HashSet};
use std::convert::Infallible;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::executor::{block_on, block_on_stream};
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::{Contents, unusable};
use crate::catalog::{Catalog as _, CatalogCopy, SqliteCatalog};
use crate::check::{read_log_object, read_whole};
use crate::disk::LocalDisk;
use crate::layout::{CATALOG_FILE, POSTPONED_DIR, SYSTEM_DIR, WAL_DIR};
use crate::local_object_store::{DurableLocalStore, spell_as_known};
use crate::memtable::LogObject;
use crate::metadata::{
    Document, DocumentKey, FolderMetadata, MetadataError, MetadataStore as _, copy,
};
use crate::ownership::{Identity, ShardName, shard_name};
use crate::shard::ShardMeta;
use crate::side_by_side;
use crate::store::cluster::log_object::{self, Decoders};
use crate::store::cluster::{Changes, ClusterAdmin};
use crate::store::open::OpenError;
use crate::wal::{
    AcceptedRequest, Frame, PostponedFolder, ScannedRegion, SegmentFile, SeqNo, SharedDecoder,
    for_each_region,
};

pub(super) fn objects_in(folder: &Path) -> Arc<dyn ObjectStore> {
    Arc::new(DurableLocalStore::new(Arc::new(LocalDisk), folder.to_owned()))
}

pub(super) fn documents_of(cluster: &ClusterAdmin) -> Result<Vec<Document>, OpenError> {
    let mut documents = cluster.catalog.documents()?;
    documents.retain(|document| copy::is_copied(&document.key));
    // The copy of a cluster that has lost its tokens requires tokens too.
    if documents.iter().all(|document| document.key != DocumentKey::TOKENS)
        && cluster.access_record()?.requires_tokens
    {
        documents.push(copy::no_tokens());
    }
    Ok(documents)
}

pub(super) fn of_cluster(
    cluster: &ClusterAdmin,
    state: Changes,
    (documents, seen): (Vec<Document>, Vec<AcceptedRequest>),
    decoder: &SharedDecoder,
) -> Result<Contents, OpenError> {
    let (decoders, mut unflushed) = (Decoders::new(decoder.clone()), Vec::new());
    let read = |object: &LogObject| read_log_object(&cluster.objects, object);
    for (object, read) in side_by_side::read(&state.log_objects, |object| object.bytes, read) {
        let path = log_object::path(object.session, object.number);
        let unreadable = |reason| OpenError::Log(format!("{path} cannot be read: {reason}"));
        let (description, frames) = read?.map_err(unreadable)?;
        let decoder = decoders.described(description).map_err(unreadable)?;
        unflushed.extend(frames.into_iter().map(|frame| (frame, decoder.clone())));
    }
    Ok(Contents {
        shards: state.shards,
        unflushed,
        tombstones: state.tombstones.unwrap_or_default(),
        seen,
        retention: cluster.catalog.retention()?,
        next_record: state.next_record,
        documents,
        identity: Identity::read(&cluster.objects)?,
    })
}

pub(super) fn of_backup(objects: &dyn ObjectStore, address: &str) -> Result<Contents, OpenError> {
    let contents = catalog_of_backup(objects)?.ok_or_else(|| no_backup(address))?;
    if block_on(objects.list(Some(&format!("{SYSTEM_DIR}/{WAL_DIR}").into())).next()).is_some() {
        return Err(OpenError::Settings(format!(
            "a server has used {address}, so it has a log: give it as a folder"
        )));
    }
    refuse_unlisted_shard(objects, &contents.shards, &[], &|_| false)?;
    Ok(contents)
}

/// The contents of a backup; none if it has no catalog.
pub(super) fn catalog_of_backup(objects: &dyn ObjectStore) -> Result<Option<Contents>, OpenError> {
    let Some(catalog) = system_file(objects, CATALOG_FILE)? else { return Ok(None) };
    let folder = tempfile::tempdir().map_err(unusable("write to", std::env::temp_dir()))?;
    block_on(objects_in(folder.path()).put(&CATALOG_FILE.into(), catalog.into()))?;
    let catalog = SqliteCatalog::open(&folder.path().join(CATALOG_FILE))?;
    of_catalog(&catalog, objects, copy::documents_in(objects)?).map(Some)
}

pub(super) fn of_folder(
    folder: &Path,
    is_live: bool,
    decoder: &SharedDecoder,
) -> Result<Contents, OpenError> {
    let own = folder.join(SYSTEM_DIR);
    // As an object, a link to a missing token file is absent. The copy would then need no token.
    if let Err(MetadataError::File { action, path, error }) =
        FolderMetadata::of(folder).get_many(&[DocumentKey::TOKENS])
    {
        return Err(OpenError::Unusable { action, path, error });
    }
    let documents = copy::documents_in(&objects_in(folder))?;
    // The log before the catalog: a frame that leaves it meanwhile is in a shard of the catalog.
    let mut frames = frames_in(&own.join(WAL_DIR))?;
    let copy = CatalogCopy::of(&LocalDisk, &own.join(CATALOG_FILE))?
        .ok_or_else(|| no_backup(&folder.to_string_lossy()))?;
    let catalog =
        if is_live { SqliteCatalog::open(&own.join(CATALOG_FILE))? } else { copy.open()? };
    catalog.begin_reading()?;
    let mut contents = of_catalog(&catalog, &objects_in(folder), documents)?;
    let first = catalog.checkpoint()?.flushed.next();
    frames = frames.split_off(&first);
    let path = own.join(POSTPONED_DIR);
    let postponed = PostponedFolder::read(&LocalDisk, &path).map_err(unusable("read", &path))?;
    let gap = (first.0..).zip(frames.keys()).find(|(expected, found)| found.0 != *expected);
    if gap.is_some() || !postponed.damaged.is_empty() {
        return Err(OpenError::Log(
            "frames of the log are missing: run `needle flush` and retry, or run `needle check`"
                .to_owned(),
        ));
    }
    for file in postponed.frames {
        let frame = file.read(&LocalDisk).map_err(unusable("read", &file.path))?;
        frames.insert(frame.sequence, frame);
    }
    // The records of an unfinished flush are in the log, and those of a merge in its sources.
    let was_served = own.join(WAL_DIR).exists();
    let was_published = |name: ShardName| {
        was_served
            && name.rewrite.is_none()
            && name.last < first
            && !frames.contains_key(&name.last)
    };
    let replaced = catalog.replaced()?;
    refuse_unlisted_shard(&objects_in(folder), &contents.shards, &replaced, &was_published)?;
    contents.unflushed = frames.into_values().map(|frame| (frame, decoder.clone())).collect();
    Ok(contents)
}

/// Fails if the catalog lacks a shard that was published, or that has the name of a listed one. Of
/// two shards with one name, a backup by 608b8a4 has both files, and lists only one. Other unlisted
/// shards of a backup are those of an interrupted update.
fn refuse_unlisted_shard(
    objects: &dyn ObjectStore,
    listed: &[ShardMeta],
    replaced: &[String],
    was_published: &dyn Fn(ShardName) -> bool,
) -> Result<(), OpenError> {
    let without_day = |path: &str| {
        let (day, file) = path.rsplit_once('/')?;
        Some(format!("{}/{file}", day.rsplit_once('/')?.0))
    };
    let paths = || listed.iter().map(|shard| shard.path.as_str());
    let names: HashSet<String> = paths().filter_map(without_day).collect();
    let known: HashSet<&str> = paths().chain(replaced.iter().map(String::as_str)).collect();
    // A folder that cannot be listed does not stop the copy of the shards that can be read.
    let mut present: Vec<ObjectMeta> = block_on_stream(objects.list(None)).flatten().collect();
    spell_as_known(&mut present, known.iter().copied());
    for object in present {
        let path = object.location.as_ref();
        let Some(name) = shard_name(path).filter(|_| !known.contains(path)) else { continue };
        if was_published(name) || without_day(path).is_some_and(|name| names.contains(&name)) {
            return Err(OpenError::Shards(format!(
                "{path} is not in the catalog, so the copy would lack its records: run `needle \
                 repair --data FOLDER` on the source, or on a copy of its files in a folder"
            )));
        }
    }
    Ok(())
}

fn frames_in(folder: &Path) -> Result<BTreeMap<SeqNo, Frame>, OpenError> {
    let mut frames = BTreeMap::new();
    for (path, file) in SegmentFile::list(&LocalDisk, folder).map_err(unusable("list", folder))? {
        let file = match file {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            file => file.map_err(unusable("read", path))?,
        };
        let Ok(_) = for_each_region::<Infallible>(&file, SeqNo(0), &mut |region| {
            if let ScannedRegion::Frame(frame) = region {
                frames.insert(frame.sequence, *frame);
            }
            Ok(())
        });
    }
    Ok(frames)
}

fn of_catalog(
    catalog: &SqliteCatalog,
    objects: &dyn ObjectStore,
    documents: Vec<Document>,
) -> Result<Contents, OpenError> {
    Ok(Contents {
        shards: catalog.shards()?,
        unflushed: Vec::new(),
        tombstones: catalog.tombstones()?,
        seen: catalog.recent_requests()?,
        retention: catalog.retention()?,
        next_record: catalog.checkpoint()?.next_record,
        documents,
        identity: Identity::read(objects)?,
    })
}

pub(super) fn system_file(
    objects: &dyn ObjectStore,
    name: &str,
) -> Result<Option<Vec<u8>>, OpenError> {
    match read_whole(objects, &format!("{SYSTEM_DIR}/{name}")) {
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        read => Ok(Some(read?.into())),
    }
}

fn no_backup(place: &str) -> OpenError {
    OpenError::Settings(format!("{place} has no catalog: give a data folder or a finished backup"))
}
