//! Writes a large object in parts, so that only one part is in memory.

use bytes::Bytes;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt as _, PutPayload, Result};

/// S3 needs at least 5 MiB in all parts but the last, and R2 the same length in all of them
/// (`object_store::MultipartUpload::put_part`).
const PART_BYTES: usize = if cfg!(test) { 16 << 10 } else { 8 << 20 };

/// An object that exists only after [`Upload::finish`]. Dropping it removes its parts.
pub(super) struct Upload<'a> {
    objects: &'a dyn ObjectStore,
    path: Path,
    /// None until there is more than one part.
    parts: Option<Box<dyn MultipartUpload>>,
    pending: Vec<Bytes>,
    pending_bytes: usize,
}

impl<'a> Upload<'a> {
    pub(super) fn new(objects: &'a dyn ObjectStore, path: Path) -> Upload<'a> {
        Upload { objects, path, parts: None, pending: Vec::new(), pending_bytes: 0 }
    }

    pub(super) fn write(&mut self, mut bytes: Bytes) -> Result<()> {
        while !bytes.is_empty() {
            if self.pending_bytes == PART_BYTES {
                self.put_part()?;
            }
            let piece = bytes.split_to(bytes.len().min(PART_BYTES - self.pending_bytes));
            self.pending_bytes += piece.len();
            self.pending.push(piece);
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<()> {
        if self.parts.is_none() {
            let whole = self.take_pending();
            return block_on(self.objects.put(&self.path, whole)).map(drop);
        }
        block_on(self.put_part()?.complete())?;
        self.parts = None;
        Ok(())
    }

    fn put_part(&mut self) -> Result<&mut dyn MultipartUpload> {
        let part = self.take_pending();
        let parts = match self.parts.take() {
            Some(parts) => parts,
            None => block_on(self.objects.put_multipart(&self.path))?,
        };
        let parts = self.parts.insert(parts);
        block_on(parts.put_part(part))?;
        Ok(parts.as_mut())
    }

    fn take_pending(&mut self) -> PutPayload {
        self.pending_bytes = 0;
        self.pending.drain(..).collect()
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.parts.as_mut().map(|parts| block_on(parts.abort())) {
            tracing::warn!(path = %self.path, %error, "the parts of an unfinished upload remain");
        }
    }
}
