//! Keeps the parts of objects that queries read on the local disk, in pieces. Objects
//! never change, so a piece is valid for as long as it is there. Each has a checksum: a piece that
//! was cut by a crash or damaged by the disk is read from the object store again.
//!
//! A request to an object store costs as much time as some megabytes do. So the reader of a shard
//! names the ranges that it needs next, and a miss fetches all of them at the same time. A reader
//! that needs a few pages of each column gets small pieces, unless the large ones are there.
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
use futures::future::join_all;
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
use crate::shard::ReadAhead;

/// A column of a segment has about a hundred kilobytes.
const PIECE_BYTES: u64 = 64 << 10;
const SMALL_PIECE_BYTES: u64 = 8 << 10;
const CHECKSUM_BYTES: usize = 4;
/// A miss reads ahead at most this many large pieces before and after it.
const READ_AHEAD_PIECES: u64 = 256;
/// The same in the blocks of the id index, of which a lookup needs a single one.
const ID_BLOCKS_AHEAD_PIECES: u64 = 8;
/// Pieces with at most this many others between them are read with one request.
const GAP_PIECES: u64 = 1;
const UNLISTED_PIECES_MAX: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");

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
    /// The requests that are not answered yet, by the names of their missing pieces.
    in_flight: Mutex<HashMap<(String, Vec<u64>), SharedRead>>,
    /// The pieces on disk, with their length.
    pieces: Mutex<Pieces>,
    bytes_max: u64,
    counts: CacheCounts,
}

/// Pieces, each with its number.
type ReadPieces = Vec<(u64, Bytes)>;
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
        let in_flight = Mutex::default();
        let cache =
            CachedStore { store, disk, folder, lineage, in_flight, pieces, bytes_max, counts };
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
        // Pieces of another size belong to nothing that is listed, and are removed.
        let hash = blake3::hash(format!("{}/{PIECE_BYTES}/{name}", self.lineage).as_bytes());
        Owner(u128::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    fn owner_of_run(&self, run: u64) -> Owner {
        self.owner(&format!("run {run}"))
    }

    /// How the names of an object's pieces begin; none if it is neither a shard nor part of a run.
    fn stem(&self, location: &Path) -> Option<String> {
        if location.extension() == Some("parquet") {
            return Some(format!("{:032x}-", self.owner(location.as_ref()).0));
        }
        Some(format!("{:032x}-{}-", self.owner_of_run(run_of(location)?).0, location.filename()?))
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

    /// Whether all pieces of a range are on disk.
    fn has(&self, read: Read<'_>, range: &Range<u64>) -> bool {
        let pieces = self.pieces.lock();
        read.touched(range).all(|piece| pieces.by_name.contains(&read.name(piece)))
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

    /// Reads ranges of a shard or a run.
    async fn ranges(&self, read: Read<'_>, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        let mut wanted: Vec<u64> = ranges.iter().flat_map(|range| read.touched(range)).collect();
        wanted.sort_unstable();
        wanted.dedup();
        let pieces = self.pieces(read, &wanted).await?;
        let of_range = |range: &Range<u64>| {
            let mut bytes = BytesMut::with_capacity((range.end - range.start) as usize);
            for number in read.touched(range) {
                let piece = wanted.binary_search(&number).map_or(&[][..], |at| &pieces[at]);
                let start = range.start.saturating_sub(number * read.piece_bytes) as usize;
                let end = (range.end - number * read.piece_bytes).min(piece.len() as u64) as usize;
                bytes.extend_from_slice(piece.get(start..end).unwrap_or_default());
            }
            bytes.freeze()
        };
        Ok(ranges.iter().map(of_range).collect())
    }

    /// The pieces with these numbers, which are ascending. A piece beyond the object is empty.
    async fn pieces(&self, read: Read<'_>, wanted: &[u64]) -> Result<Vec<Bytes>> {
        let mut found: Vec<Option<Bytes>> =
            wanted.iter().map(|piece| self.read(&read.name(*piece))).collect();
        let missing = wanted.iter().zip(&found).filter(|(_, found)| found.is_none());
        let missing: Vec<u64> = missing.map(|(piece, _)| *piece).collect();
        self.counts.hits.inc_by((found.len() - missing.len()) as u64);
        if !missing.is_empty() {
            self.counts.misses.inc_by(missing.len() as u64);
            for (number, piece) in self.fetch_once(read, missing).await? {
                if let Ok(at) = wanted.binary_search(&number) {
                    found[at] = Some(piece);
                }
            }
        }
        Ok(found.into_iter().map(Option::unwrap_or_default).collect())
    }

    /// Queries that miss the same pieces at the same time share their requests. If one fails, each
    /// makes its own.
    async fn fetch_once(&self, read: Read<'_>, missing: Vec<u64>) -> Result<ReadPieces> {
        let key = (read.name(0), missing);
        let shared = self.in_flight.lock().entry(key.clone()).or_default().clone();
        let mut own_error = None;
        let fetched = shared.get_or_init(|| async {
            let fetched = self.fetch(read, &key.1).await;
            self.in_flight.lock().remove(&key);
            fetched.map_err(|error| own_error = Some(error)).ok()
        });
        match (fetched.await.clone(), own_error) {
            (Some(fetched), _) => Ok(fetched),
            (None, Some(error)) => Err(error),
            (None, None) => self.fetch(read, &key.1).await,
        }
    }

    /// Reads missing pieces and those ahead from the object store, and keeps them. Returns the
    /// missing ones.
    async fn fetch(&self, read: Read<'_>, missing: &[u64]) -> Result<ReadPieces> {
        let numbers = self.with_read_ahead(read, missing);
        let runs = numbers.chunk_by(|one, next| next - one <= 1 + GAP_PIECES);
        let requests = runs.map(async |run| {
            // A range may reach beyond the end of the object (`object_store::GetRange::Bounded`).
            let range = run[0] * read.piece_bytes..(run[run.len() - 1] + 1) * read.piece_bytes;
            (run, self.store.get_range(read.location, range).await)
        });
        let is_missing = |number: &u64| missing.binary_search(number).is_ok();
        let mut fetched = Vec::new();
        for (run, bytes) in join_all(requests).await {
            let bytes = match bytes {
                Err(error) if run.iter().any(is_missing) => return Err(error),
                bytes => bytes.unwrap_or_default(),
            };
            for (number, piece) in (run[0]..).zip(bytes.chunks(read.piece_bytes as usize)) {
                if is_missing(&number) {
                    fetched.push((number, bytes.slice_ref(piece)));
                } else if self.pieces.lock().by_name.contains(&read.name(number)) {
                    continue;
                }
                self.keep(read.name(number), piece);
            }
        }
        Ok(fetched)
    }

    /// The pieces to read for these missing ones, ascending.
    fn with_read_ahead(&self, read: Read<'_>, missing: &[u64]) -> Vec<u64> {
        let around = |pieces: u64| missing[0].saturating_sub(pieces)..missing[0] + pieces;
        let near = around(READ_AHEAD_PIECES * PIECE_BYTES / read.piece_bytes);
        let ahead: Vec<Range<u64>> = match read.location.extension() {
            Some("parquet") => read.ahead.iter().map(|range| read.touched(range)).collect(),
            // Every lookup reads somewhere in each run of the id index.
            Some("ids") => Vec::from([near.clone()]),
            _ => Vec::from([around(ID_BLOCKS_AHEAD_PIECES)]),
        };
        let (mut numbers, pieces) = (missing.to_vec(), self.pieces.lock());
        if pieces.is_listed(read.stem) && self.bytes_max >= 2 * READ_AHEAD_PIECES * PIECE_BYTES {
            let ahead = ahead.iter().flat_map(|it| it.start.max(near.start)..it.end.min(near.end));
            numbers.extend(ahead.filter(|number| !pieces.by_name.contains(&read.name(*number))));
            numbers.sort_unstable();
            numbers.dedup();
        }
        numbers
    }
}

/// A read of a shard or a run.
#[derive(Clone, Copy)]
struct Read<'a> {
    location: &'a Path,
    /// How the names of its pieces begin.
    stem: &'a str,
    /// The ranges that the reader needs next.
    ahead: &'a [Range<u64>],
    piece_bytes: u64,
}

impl Read<'_> {
    fn name(&self, piece: u64) -> String {
        let size = if self.piece_bytes == PIECE_BYTES { "" } else { "small-" };
        format!("{}{size}{piece}", self.stem)
    }

    /// The numbers of the pieces that a range touches.
    fn touched(&self, range: &Range<u64>) -> Range<u64> {
        range.start / self.piece_bytes..range.end.div_ceil(self.piece_bytes)
    }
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
        self.ranges(Read { location, stem: &stem, ahead: &[], piece_bytes: PIECE_BYTES }, ranges)
            .await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let is_plain = !options.head && options.if_match.is_none() && options.version.is_none();
        let (Some(GetRange::Bounded(range)), Some(stem)) =
            (options.range.clone().filter(|_| is_plain), self.stem(location))
        else {
            return self.store.get_opts(location, options).await;
        };
        let ahead = options.extensions.get::<ReadAhead>();
        let ranges = ahead.map_or(&[][..], |ahead| &ahead.ranges);
        let mut read = Read { location, stem: &stem, ahead: ranges, piece_bytes: PIECE_BYTES };
        if ahead.is_some_and(|ahead| ahead.is_narrow) && !self.has(read, &range) {
            read.piece_bytes = SMALL_PIECE_BYTES;
        }
        let bytes = self.ranges(read, std::slice::from_ref(&range)).await?.remove(0);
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
