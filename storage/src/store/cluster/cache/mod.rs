//! Keeps the parts of objects that queries read on the local disk, in pieces of one size. Objects
//! never change, so a piece is valid for as long as it is there. Each has a checksum: a piece that
//! was cut by a crash or damaged by the disk is read from the object store again.
//!
//! A request to an object store costs as much time as some megabytes do. So after the footer and
//! the index of a shard, the next miss reads ahead, and the columns need no further request. In a
//! compound shard that holds for each segment.
//!
//! Only shards and runs of the id index that the catalog lists are on disk, so deleted records
//! leave it with their shard. Queries that still read a removed shard keep its pieces in memory.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use chrono::DateTime;
use futures::stream::{self, BoxStream, StreamExt as _};
use lru::LruCache;
use object_store::path::Path;
use object_store::{
    Attributes, CopyOptions, GetOptions, GetRange, GetResult, GetResultPayload, ListResult,
    MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use tokio::sync::OnceCell;

use super::postgres::changes::Changes;
use crate::disk::{Disk, Entry, read_all};
use crate::id_index::run_of;
use crate::shard::ReadWithin;

const PIECE_BYTES: u64 = 256 << 10;
const CHECKSUM_BYTES: usize = 4;
/// From this miss in an object on, aligned windows of this many pieces are read.
const READ_AHEAD_MISS: u32 = 3;
const READ_AHEAD_PIECES: u64 = 64;
const COUNTED_OBJECTS_MAX: NonZeroUsize = NonZeroUsize::new(4_096).expect("not zero");
const UNLISTED_PIECES_MAX: NonZeroUsize = NonZeroUsize::new(64).expect("not zero");

/// How often the cache had a piece, and how often it had not.
#[derive(Clone, Debug, Default)]
pub(crate) struct CacheCounts {
    pub(crate) hits: Counter,
    pub(crate) misses: Counter,
}

/// An object store whose ranges are kept on disk.
#[derive(Debug)]
pub(super) struct CachedStore {
    store: Arc<dyn ObjectStore>,
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    /// The cluster: another one has other objects under the same names.
    lineage: String,
    /// For each object, the parts in which pieces were missing.
    misses: Mutex<LruCache<Path, Vec<Misses>>>,
    /// The requests that are not answered yet, by object and missing pieces.
    in_flight: Mutex<HashMap<(Path, Range<u64>), SharedRead>>,
    /// The pieces on disk, with their length.
    pieces: Mutex<Pieces>,
    bytes_max: u64,
    counts: CacheCounts,
}

/// How often pieces of one part of an object were missing.
#[derive(Debug)]
struct Misses {
    pieces: Range<u64>,
    count: u32,
}

/// Consecutive pieces, with the number of the first.
type ReadPieces = (u64, Bytes);
/// Holds none if the request failed.
type SharedRead = Arc<OnceCell<Option<ReadPieces>>>;

#[derive(Debug)]
struct Pieces {
    by_name: LruCache<String, u64>,
    bytes: u64,
    /// The shards and runs that the catalog lists.
    listed: HashSet<Owner>,
    /// Pieces of the others.
    unlisted: LruCache<String, Bytes>,
}

/// The hash of a shard or a run. The names of its pieces begin with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Owner(u128);

impl Pieces {
    fn is_listed(&self, name: &str) -> bool {
        let owner = name.split_once('-').and_then(|(hash, _)| u128::from_str_radix(hash, 16).ok());
        owner.is_some_and(|owner| self.listed.contains(&Owner(owner)))
    }
}

/// Whether a file is named as the cache names its pieces. It deletes no other file.
fn is_piece(entry: &Entry) -> bool {
    let name = entry.name.to_string_lossy();
    let mut parts = name.split('-');
    let is_owner = |part: &str| part.len() == 32 && u128::from_str_radix(part, 16).is_ok();
    !entry.is_folder
        && parts.next().is_some_and(is_owner)
        && parts.next_back().is_some_and(|piece| piece.parse::<u64>().is_ok())
}

impl CachedStore {
    /// A cache in this folder, with the pieces that an earlier process left there. It adds pieces
    /// once it [follows](CachedStore::follow) the catalog.
    pub(super) fn open(
        store: Arc<dyn ObjectStore>,
        disk: Arc<dyn Disk>,
        folder: &FilePath,
        lineage: String,
        bytes_max: u64,
        counts: CacheCounts,
    ) -> std::io::Result<CachedStore> {
        disk.create_folder(folder)?;
        let mut pieces = Pieces {
            by_name: LruCache::unbounded(),
            bytes: 0,
            listed: HashSet::new(),
            unlisted: LruCache::new(UNLISTED_PIECES_MAX),
        };
        for entry in disk.list(folder)?.into_iter().filter(is_piece) {
            pieces.by_name.put(entry.name.to_string_lossy().into_owned(), entry.bytes);
            pieces.bytes += entry.bytes;
        }
        let (folder, pieces) = (folder.to_owned(), Mutex::new(pieces));
        let misses = Mutex::new(LruCache::new(COUNTED_OBJECTS_MAX));
        let in_flight = Mutex::default();
        let cache = CachedStore {
            store,
            disk,
            folder,
            lineage,
            misses,
            in_flight,
            pieces,
            bytes_max,
            counts,
        };
        cache.shrink();
        Ok(cache)
    }

    /// Applies a change of the catalog, and removes the pieces of what it no longer lists. Call it
    /// before the new shards and runs are read.
    pub(super) fn follow(&self, changes: &Changes) {
        let shards = changes.shards.iter().map(|shard| self.owner(&shard.path));
        let added: Vec<Owner> =
            shards.chain(changes.runs.iter().map(|size| self.owner_of_run(size.run))).collect();
        let shards = changes.removed_shards.iter().map(|path| self.owner(path));
        let removed: Vec<Owner> =
            shards.chain(changes.removed_runs.iter().map(|run| self.owner_of_run(*run))).collect();
        let mut pieces = self.pieces.lock();
        if changes.is_whole {
            pieces.listed.clear();
            pieces.unlisted.clear();
        } else if removed.is_empty() {
            return pieces.listed.extend(added);
        }
        removed.iter().for_each(|owner| _ = pieces.listed.remove(owner));
        pieces.listed.extend(added);
        let names = pieces.by_name.iter().map(|(name, _)| name);
        let obsolete: Vec<String> = names.filter(|name| !pieces.is_listed(name)).cloned().collect();
        drop(pieces);
        obsolete.iter().for_each(|name| self.remove(name));
    }

    fn owner(&self, name: &str) -> Owner {
        let hash = blake3::hash(format!("{}/{name}", self.lineage).as_bytes());
        Owner(u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    fn owner_of_run(&self, run: u64) -> Owner {
        self.owner(&format!("run {run}"))
    }

    /// How the names of an object's pieces begin; none if it is neither a shard nor part of a run.
    fn stem(&self, location: &Path) -> Option<String> {
        if location.extension() == Some("parquet") {
            return Some(format!("{:032x}", self.owner(location.as_ref()).0));
        }
        Some(format!("{:032x}-{}", self.owner_of_run(run_of(location)?).0, location.filename()?))
    }

    /// Removes a piece from disk. If that fails, the next removal in the catalog tries again.
    fn remove(&self, name: &str) {
        match self.disk.remove(&self.folder.join(name)) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                tracing::warn!(%error, name, "an obsolete file of the cache cannot be deleted");
            }
            _ => {
                let mut pieces = self.pieces.lock();
                pieces.bytes -= pieces.by_name.pop(name).unwrap_or(0);
            }
        }
    }

    /// Reads a piece; none if it is not there or does not match its checksum.
    fn read(&self, name: &str) -> Option<Bytes> {
        if let Some(piece) = self.pieces.lock().unlisted.get(name) {
            return Some(piece.clone());
        }
        self.pieces.lock().by_name.get(name)?;
        let file = self.disk.open_read(&self.folder.join(name)).ok()?;
        let mut bytes = Bytes::from(read_all(file.as_ref()).ok()?);
        let checksum = bytes.get(..CHECKSUM_BYTES)?.try_into().ok().map(u32::from_le_bytes)?;
        let _ = bytes.split_to(CHECKSUM_BYTES);
        (crc32fast::hash(&bytes) == checksum).then_some(bytes)
    }

    /// Keeps a piece. A full disk only makes later reads slower.
    fn keep(&self, name: String, piece: &[u8]) {
        if !self.pieces.lock().is_listed(&name) {
            self.pieces.lock().unlisted.put(name, Bytes::copy_from_slice(piece));
            return;
        }
        let content = [&crc32fast::hash(piece).to_le_bytes(), piece].concat();
        let file = self.disk.create(&self.folder.join(&name));
        if let Err(error) = file.and_then(|file| file.write_at(&content, 0)) {
            tracing::debug!(%error, "a piece of an object is not kept on disk");
            return self.remove(&name);
        }
        let is_listed = {
            let mut pieces = self.pieces.lock();
            let replaced = pieces.by_name.put(name.clone(), content.len() as u64).unwrap_or(0);
            pieces.bytes = pieces.bytes + content.len() as u64 - replaced;
            pieces.is_listed(&name)
        };
        // A removal during the write has not seen this piece.
        if !is_listed {
            self.remove(&name);
        }
        self.shrink();
    }

    /// Removes the pieces that were not used for the longest time until the rest fits.
    fn shrink(&self) {
        loop {
            let name = {
                let mut pieces = self.pieces.lock();
                if pieces.bytes <= self.bytes_max {
                    return;
                }
                let Some((name, bytes)) = pieces.by_name.pop_lru() else { return };
                pieces.bytes -= bytes;
                name
            };
            let _ = self.disk.remove(&self.folder.join(name));
        }
    }

    /// The pieces of an object that are wanted, by number. Those that are not on disk are read in
    /// one request.
    async fn pieces(&self, location: &Path, stem: &str, wanted: &[u64]) -> Result<Vec<Bytes>> {
        let name = |piece: u64| format!("{stem}-{piece}");
        let mut found: Vec<Option<Bytes>> =
            wanted.iter().map(|piece| self.read(&name(*piece))).collect();
        let missing: Vec<usize> = (0..found.len()).filter(|at| found[*at].is_none()).collect();
        self.counts.hits.inc_by((found.len() - missing.len()) as u64);
        if let (Some(first), Some(last)) = (missing.first(), missing.last()) {
            self.counts.misses.inc_by(missing.len() as u64);
            let numbers = wanted[*first]..wanted[*last] + 1;
            let (first, read) = self.fetch_once(location, stem, numbers).await?;
            for (number, piece) in (first..).zip(read.chunks(PIECE_BYTES as usize)) {
                if let Ok(at) = wanted.binary_search(&number) {
                    found[at] = Some(read.slice_ref(piece));
                }
            }
        }
        Ok(found.into_iter().map(Option::unwrap_or_default).collect())
    }

    /// Queries that miss the same pieces at the same time share one request. If it fails, each
    /// makes its own.
    async fn fetch_once(
        &self,
        location: &Path,
        stem: &str,
        missing: Range<u64>,
    ) -> Result<ReadPieces> {
        let key = (location.clone(), missing.clone());
        let shared = self.in_flight.lock().entry(key.clone()).or_default().clone();
        let mut own_error = None;
        let read = shared.get_or_init(|| async {
            let read = self.fetch(location, stem, missing.clone()).await;
            self.in_flight.lock().remove(&key);
            read.map_err(|error| own_error = Some(error)).ok()
        });
        match (read.await.clone(), own_error) {
            (Some(read), _) => Ok(read),
            (None, Some(error)) => Err(error),
            (None, None) => self.fetch(location, stem, missing).await,
        }
    }

    /// Reads at least some missing pieces from the object store, and keeps them.
    async fn fetch(&self, location: &Path, stem: &str, missing: Range<u64>) -> Result<ReadPieces> {
        let name = |piece: u64| format!("{stem}-{piece}");
        let is_listed = self.pieces.lock().is_listed(&name(0));
        let numbers = if is_listed {
            self.with_read_ahead(location, missing.clone())
        } else {
            missing.clone()
        };
        // A range may reach beyond the end of the object (`object_store::GetRange::Bounded`).
        let range = numbers.start * PIECE_BYTES..numbers.end * PIECE_BYTES;
        let read = self.store.get_range(location, range).await?;
        for (number, piece) in numbers.clone().zip(read.chunks(PIECE_BYTES as usize)) {
            if missing.contains(&number) || !self.pieces.lock().by_name.contains(&name(number)) {
                self.keep(name(number), piece);
            }
        }
        Ok((numbers.start, read))
    }

    /// The pieces to read for these missing ones.
    fn with_read_ahead(&self, location: &Path, missing: Range<u64>) -> Range<u64> {
        let mut misses = self.misses.lock();
        let parts = misses.get_or_insert_mut_ref(location, Vec::new);
        let has_all =
            |it: &Misses| it.pieces.start <= missing.start && missing.end <= it.pieces.end;
        // The part that was named last comes first, and the whole object last.
        let at = parts.iter().position(has_all).unwrap_or_else(|| {
            parts.push(Misses { pieces: 0..u64::MAX, count: 0 });
            parts.len() - 1
        });
        let Misses { pieces: part, count } = &mut parts[at];
        *count = count.saturating_add(1);
        // Every lookup reads somewhere in each run of the id index.
        let is_worth_it = *count >= READ_AHEAD_MISS || location.extension() == Some("ids");
        if !is_worth_it || self.bytes_max < 2 * READ_AHEAD_PIECES * PIECE_BYTES {
            return missing;
        }
        let end = part.start + (missing.end - part.start).next_multiple_of(READ_AHEAD_PIECES);
        missing.start - (missing.start - part.start) % READ_AHEAD_PIECES..end.min(part.end)
    }

    /// Notes a part of an object, in which misses are counted separately.
    fn note_part(&self, location: &Path, ReadWithin(part): &ReadWithin) {
        let (mut misses, pieces) = (self.misses.lock(), touched(part));
        let parts = misses.get_or_insert_mut_ref(location, Vec::new);
        let known = parts.iter().position(|known| known.pieces == pieces);
        let part = known.map_or(Misses { pieces, count: 0 }, |at| parts.remove(at));
        parts.insert(0, part);
    }
}

/// The numbers of the pieces that a range touches.
fn touched(range: &Range<u64>) -> Range<u64> {
    range.start / PIECE_BYTES..range.end.div_ceil(PIECE_BYTES)
}

impl fmt::Display for CachedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with a cache", self.store)
    }
}

#[async_trait]
impl ObjectStore for CachedStore {
    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        let Some(stem) = self.stem(location) else {
            return self.store.get_ranges(location, ranges).await;
        };
        let mut wanted: Vec<u64> = ranges.iter().flat_map(touched).collect();
        wanted.sort_unstable();
        wanted.dedup();
        let pieces = self.pieces(location, &stem, &wanted).await?;
        let of_range = |range: &Range<u64>| {
            let mut bytes = BytesMut::with_capacity((range.end - range.start) as usize);
            for number in touched(range) {
                let piece = wanted.binary_search(&number).map_or(&[][..], |at| &pieces[at]);
                let start = range.start.saturating_sub(number * PIECE_BYTES) as usize;
                let end = (range.end - number * PIECE_BYTES).min(piece.len() as u64) as usize;
                bytes.extend_from_slice(piece.get(start..end).unwrap_or_default());
            }
            bytes.freeze()
        };
        Ok(ranges.iter().map(of_range).collect())
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let is_plain = !options.head && options.if_match.is_none() && options.version.is_none();
        let Some(GetRange::Bounded(range)) = options.range.clone().filter(|_| is_plain) else {
            return self.store.get_opts(location, options).await;
        };
        options.extensions.get().into_iter().for_each(|part| self.note_part(location, part));
        let bytes = self.get_ranges(location, std::slice::from_ref(&range)).await?.remove(0);
        let range = range.start..range.start + bytes.len() as u64;
        Ok(GetResult {
            payload: GetResultPayload::Stream(stream::iter([Ok(bytes)]).boxed()),
            // Callers of a range read only its bytes.
            meta: ObjectMeta {
                location: location.clone(),
                last_modified: DateTime::UNIX_EPOCH,
                size: range.end,
                e_tag: None,
                version: None,
            },
            range,
            attributes: Attributes::default(),
        })
    }

    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.store.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(location, options).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.store.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.store.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store.copy_opts(from, to, options).await
    }
}

#[cfg(test)]
mod tests;
