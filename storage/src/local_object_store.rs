//! Stores shards on the local disk behind the `object_store` trait, so that an S3-compatible store
//! can replace it. The crate's own `LocalFileSystem` does not sync. Here `put` returns only when
//! the object survives a power cut: it is written under a temporary name, synced and renamed, then
//! its folder is synced.

use std::collections::{HashMap, HashSet};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use async_trait::async_trait;
use bytes::Bytes;
use chrono::DateTime;
use futures::stream::{self, BoxStream, StreamExt as _};
use lru::LruCache;
use object_store::path::Path;
use object_store::{
    Attributes, CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult,
    MultipartUpload, ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions, PutPayload,
    PutResult, Result, UploadPart,
};
use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile, is_bad_medium, is_out_of_space, is_own_folder, with_suffix};
use crate::reserve_loan::ReserveLoan;

/// The suffix of unfinished files; recovery deletes them.
pub(crate) const TEMPORARY_SUFFIX: &str = ".tmp";

/// An object store in a folder.
#[derive(Debug)]
pub(crate) struct DurableLocalStore {
    disk: Arc<dyn Disk>,
    root: PathBuf,
    open: Arc<OpenFiles>,
    loan: Arc<ReserveLoan>,
}

/// Open files, the least recently used closed first. A lookup reads some ranges of each column, and
/// opening a file costs more than reading one.
#[derive(Debug)]
struct OpenFiles(Mutex<LruCache<PathBuf, Arc<dyn DiskFile>>>);

const OPEN_FILES_MAX: NonZeroUsize = NonZeroUsize::new(64).expect("not zero");

impl OpenFiles {
    fn get(&self, disk: &dyn Disk, path: &FilePath) -> io::Result<Arc<dyn DiskFile>> {
        if let Some(file) = self.0.lock().get(path) {
            return Ok(file.clone());
        }
        let file: Arc<dyn DiskFile> = disk.open_read(path)?.into();
        self.0.lock().put(path.to_owned(), file.clone());
        Ok(file)
    }

    /// Closes a replaced or deleted file. Otherwise its disk space would stay in use.
    fn close(&self, path: &FilePath) {
        self.0.lock().pop(path);
    }
}

impl DurableLocalStore {
    pub(crate) fn new(disk: Arc<dyn Disk>, root: PathBuf) -> DurableLocalStore {
        DurableLocalStore {
            disk,
            root,
            open: Arc::new(OpenFiles(Mutex::new(LruCache::new(OPEN_FILES_MAX)))),
            loan: Arc::default(),
        }
    }

    /// Lets its writes take space from a reserve.
    pub(crate) fn with_loan(self, loan: Arc<ReserveLoan>) -> DurableLocalStore {
        DurableLocalStore { loan, ..self }
    }

    fn file(&self, location: &Path) -> PathBuf {
        self.root.join(location.as_ref())
    }

    fn write(&self, location: &Path, payload: &PutPayload) -> io::Result<()> {
        let mut unfinished = self.begin(location)?;
        if let Err(error) = unfinished.append(payload) {
            // On a full disk, the part would keep the space that a purge needs for the catalog.
            _ = self.disk.remove(&with_suffix(&unfinished.path, TEMPORARY_SUFFIX));
            return Err(error);
        }
        unfinished.finish()
    }

    fn begin(&self, location: &Path) -> io::Result<UnfinishedFile> {
        let path = self.file(location);
        self.disk.create_folder(path.parent().expect("an object lies below the root"))?;
        Ok(UnfinishedFile {
            file: self.disk.create(&with_suffix(&path, TEMPORARY_SUFFIX))?,
            bytes: 0,
            location: location.clone(),
            path,
            disk: self.disk.clone(),
            open: self.open.clone(),
            loan: self.loan.clone(),
        })
    }

    /// Writes an object unless it exists. Of several processes that try at once, one succeeds.
    fn write_new(&self, location: &Path, payload: &PutPayload) -> io::Result<()> {
        let file_path = self.file(location);
        let folder = file_path.parent().expect("an object lies below the root");
        self.disk.create_folder(folder)?;
        let (mut temporary, mut taken) = (with_suffix(&file_path, TEMPORARY_SUFFIX), 0);
        let file = loop {
            match self.disk.create_new(&temporary) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => taken += 1,
                created => break created?,
            }
            temporary = with_suffix(&file_path, &format!(".{taken}{TEMPORARY_SUFFIX}"));
        };
        let written = fill(file.as_ref(), payload)
            .and_then(|()| self.disk.rename_new(&temporary, &file_path));
        if written.is_err() {
            // The first error says more.
            let _ = self.disk.remove(&temporary);
        }
        self.open.close(&file_path);
        // Also if the object exists, because the caller relies on it if it has the same bytes.
        self.disk.sync_folder(folder).and(written)
    }

    fn read(&self, location: &Path, ranges: &[Range<u64>]) -> io::Result<Vec<Bytes>> {
        let file = self.open.get(self.disk.as_ref(), &self.file(location))?;
        ranges
            .iter()
            .map(|range| {
                let mut buffer = vec![0; (range.end - range.start) as usize];
                file.read_at(&mut buffer, range.start)?;
                Ok(Bytes::from(buffer))
            })
            .collect()
    }

    fn size(&self, location: &Path) -> io::Result<u64> {
        self.open.get(self.disk.as_ref(), &self.file(location))?.len()
    }

    fn walk(&self, prefix: Option<&Path>) -> io::Result<Vec<ObjectMeta>> {
        let mut folders = vec![prefix.cloned().unwrap_or_default()];
        let mut objects = Vec::new();
        while let Some(folder) = folders.pop() {
            for entry in self.disk.list(&self.file(&folder))? {
                let location = folder.clone().join(entry.name.to_string_lossy().as_ref());
                if entry.is_folder {
                    folders.extend(is_own_folder(&entry.name).then_some(location));
                } else {
                    objects.push(meta(location, entry.bytes));
                }
            }
        }
        Ok(objects)
    }
}

/// An object that is being written under its temporary name.
#[derive(Debug)]
struct UnfinishedFile {
    file: Box<dyn DiskFile>,
    bytes: u64,
    location: Path,
    path: PathBuf,
    disk: Arc<dyn Disk>,
    open: Arc<OpenFiles>,
    loan: Arc<ReserveLoan>,
}

impl UnfinishedFile {
    fn append(&mut self, payload: &PutPayload) -> io::Result<()> {
        self.loan.draw(payload.content_length() as u64);
        for chunk in payload {
            self.file.write_at(chunk, self.bytes)?;
            self.bytes += chunk.len() as u64;
        }
        self.file.sync_data()
    }

    fn finish(&self) -> io::Result<()> {
        self.disk.rename(&with_suffix(&self.path, TEMPORARY_SUFFIX), &self.path)?;
        self.open.close(&self.path);
        self.disk.sync_folder(self.path.parent().expect("an object lies below the root"))
    }
}

/// Each part is synced, because one sync of a large file would delay those of the log.
#[async_trait]
impl MultipartUpload for UnfinishedFile {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let written = self.append(&part).map_err(|error| failed(&self.location, error));
        Box::pin(std::future::ready(written))
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.finish().map_err(|error| failed(&self.location, error))?;
        Ok(PutResult { e_tag: None, version: None })
    }

    async fn abort(&mut self) -> Result<()> {
        let removed = self.disk.remove(&with_suffix(&self.path, TEMPORARY_SUFFIX));
        removed.map_err(|error| failed(&self.location, error))
    }
}

/// Writes the content of a new file, and syncs it.
fn fill(file: &dyn DiskFile, payload: &PutPayload) -> io::Result<()> {
    let mut offset = 0;
    for chunk in payload {
        file.write_at(chunk, offset)?;
        offset += chunk.len() as u64;
    }
    file.sync_data()
}

impl fmt::Display for DurableLocalStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DiskObjects({})", self.root.display())
    }
}

/// Corrects the spelling of listed paths to the known one. A case-insensitive file system lists the
/// files of `Shop` and `shop` under one of the two names.
pub(crate) fn spell_as_known<'a>(listed: &mut [ObjectMeta], known: impl Iterator<Item = &'a str>) {
    let present: HashSet<String> =
        listed.iter().map(|object| object.location.to_string()).collect();
    let (found, missing): (HashSet<&str>, HashSet<&str>) =
        known.partition(|path| present.contains(*path));
    let missing: HashMap<String, &str> =
        missing.into_iter().map(|path| (path.to_ascii_lowercase(), path)).collect();
    if missing.is_empty() {
        return;
    }
    for object in listed.iter_mut().filter(|object| !found.contains(object.location.as_ref())) {
        if let Some(path) = missing.get(&object.location.as_ref().to_ascii_lowercase()) {
            object.location = Path::from(*path);
        }
    }
}

/// Shards are immutable, and nothing here reads their modification time.
fn meta(location: Path, size: u64) -> ObjectMeta {
    ObjectMeta { location, last_modified: DateTime::UNIX_EPOCH, size, e_tag: None, version: None }
}

/// An error of the operating system for an object.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {error}")]
struct DiskError {
    path: String,
    error: io::Error,
}

fn failed(location: &Path, error: io::Error) -> Error {
    let path = location.to_string();
    match error.kind() {
        io::ErrorKind::NotFound => Error::NotFound { path, source: error.into() },
        io::ErrorKind::AlreadyExists => Error::AlreadyExists { path, source: error.into() },
        _ => Error::Generic { store: "disk", source: DiskError { path, error }.into() },
    }
}

/// Whether the disk has lost the bytes of an object. Other errors (permission, too many open files)
/// do not affect its bytes.
pub(crate) fn is_lost(error: &Error) -> bool {
    match error {
        Error::NotFound { .. } => true,
        Error::Generic { source, .. } => {
            source.downcast_ref::<DiskError>().is_some_and(|found| is_bad_medium(&found.error))
        }
        _ => false,
    }
}

/// Whether a write has failed because the disk is full.
pub(crate) fn is_disk_full(error: &Error) -> bool {
    let Error::Generic { source, .. } = error else { return false };
    source.downcast_ref::<DiskError>().is_some_and(|found| is_out_of_space(&found.error))
}

fn unsupported(operation: &str) -> Error {
    Error::NotImplemented { operation: operation.to_owned(), implementer: "DiskObjects".to_owned() }
}

#[async_trait]
impl ObjectStore for DurableLocalStore {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let written = match options.mode {
            PutMode::Overwrite => self.write(location, &payload),
            PutMode::Create => self.write_new(location, &payload),
            PutMode::Update(_) => return Err(unsupported("conditional update")),
        };
        written.map_err(|error| failed(location, error))?;
        Ok(PutResult { e_tag: None, version: None })
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        _options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(self.begin(location).map_err(|error| failed(location, error))?))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let size = self.size(location).map_err(|error| failed(location, error))?;
        let range = match options.range {
            None => 0..size,
            Some(wanted) => wanted
                .as_range(size)
                .map_err(|error| Error::Generic { store: "disk", source: Box::new(error) })?,
        };
        let bytes = if options.head {
            Vec::new()
        } else {
            self.read(location, std::slice::from_ref(&range)).map_err(|e| failed(location, e))?
        };
        let payload = GetResultPayload::Stream(stream::iter(bytes.into_iter().map(Ok)).boxed());
        Ok(GetResult {
            payload,
            meta: meta(location.clone(), size),
            range,
            attributes: Attributes::default(),
        })
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.read(location, ranges).map_err(|error| failed(location, error))
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let (disk, root, open) = (self.disk.clone(), self.root.clone(), self.open.clone());
        locations
            .map(move |location| {
                let location = location?;
                let path = root.join(location.as_ref());
                disk.remove(&path).map_err(|error| failed(&location, error))?;
                open.close(&path);
                // The caller removes it from the catalog next: after a power cut it must not
                // reappear.
                disk.sync_folder(path.parent().expect("an object lies below the root"))
                    .map_err(|error| failed(&location, error))?;
                Ok(location)
            })
            .boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let listed =
            self.walk(prefix).map_err(|error| failed(&prefix.cloned().unwrap_or_default(), error));
        match listed {
            Ok(objects) => stream::iter(objects.into_iter().map(Ok)).boxed(),
            Err(error) => stream::once(async { Err(error) }).boxed(),
        }
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let folder = prefix.cloned().unwrap_or_default();
        let mut result = ListResult { common_prefixes: Vec::new(), objects: Vec::new() };
        for entry in self.disk.list(&self.file(&folder)).map_err(|error| failed(&folder, error))? {
            let location = folder.clone().join(entry.name.to_string_lossy().as_ref());
            if entry.is_folder {
                result.common_prefixes.push(location);
            } else {
                result.objects.push(meta(location, entry.bytes));
            }
        }
        Ok(result)
    }

    async fn copy_opts(&self, _from: &Path, _to: &Path, _options: CopyOptions) -> Result<()> {
        Err(unsupported("copy"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_medium_errors_count_as_lost_data() {
        let is_lost = |error: io::Error| is_lost(&failed(&Path::from("a"), error));
        assert!(is_lost(io::ErrorKind::NotFound.into()));
        assert!(is_lost(rustix::io::Errno::IO.into()));
        for errno in [rustix::io::Errno::ACCESS, rustix::io::Errno::MFILE, rustix::io::Errno::NOMEM]
        {
            assert!(!is_lost(errno.into()), "{errno:?}");
        }
    }

    #[test]
    fn listed_objects_get_their_known_spelling() {
        let spelled = |listed: &[&str], known: &[&str]| {
            let mut listed: Vec<ObjectMeta> =
                listed.iter().map(|path| meta(Path::from(*path), 1)).collect();
            spell_as_known(&mut listed, known.iter().copied());
            listed.into_iter().map(|object| object.location.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(
            spelled(&["Shop/a", "Shop/b", "x"], &["Shop/a", "shop/b"]),
            ["Shop/a", "shop/b", "x"]
        );
        assert_eq!(
            spelled(&["Shop/a", "shop/a"], &["shop/a"]),
            ["Shop/a", "shop/a"],
            "these are two"
        );
    }
}
