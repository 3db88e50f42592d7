//! Defines what a receiver hands to the store: the request as received, and the batch decoded from
//! it.

use crate::memtable::MemBatch;
use crate::model::Signal;
use crate::wal::{DecodedRequest, Frame, RawRequest, RequestDigest};

/// A decoded request for the store.
#[derive(Clone, Debug)]
pub struct WriteRequest {
    /// The request.
    pub request: RawRequest,
    /// Its records.
    pub decoded: DecodedRequest,
    /// The `Idempotency-Key` header, if the client sent one: it identifies the request instead of
    /// its content.
    pub idempotency_key: Option<String>,
}

/// A request after all slow steps: its digest is computed, its frame is compressed, and the ids of
/// its records are sorted.
#[derive(Debug)]
pub struct PreparedWrite {
    pub(crate) digest: Option<RequestDigest>,
    pub(crate) frame: Frame,
    pub(crate) batch: MemBatch,
}

impl WriteRequest {
    /// Prepares the request. This takes long for a long request, so it runs where it delays no
    /// other request.
    pub fn prepare(self) -> Result<PreparedWrite, AppendError> {
        let digest = digest_of(&self);
        self.prepare_with(digest)
    }

    /// The same for records that were changed after decoding. The log gets them in place of the
    /// body. A repeated request is still recognised by its body.
    pub fn prepare_changed(mut self) -> Result<PreparedWrite, AppendError> {
        let digest = digest_of(&self);
        let changed = self.decoded.in_place_of(&self.request);
        self.request = changed.map_err(|error| AppendError::Disk(error.to_string()))?;
        self.prepare_with(digest)
    }

    /// The same for a store that writes no log. It needs no copy of the body.
    pub fn prepare_unlogged(mut self) -> Result<PreparedWrite, AppendError> {
        let digest = digest_of(&self);
        self.request.body.clear();
        self.prepare_with(digest)
    }

    fn prepare_with(self, digest: Option<RequestDigest>) -> Result<PreparedWrite, AppendError> {
        let records = self.decoded.records.num_rows();
        let record_count = u32::try_from(records)
            .map_err(|_| AppendError::Disk("more than 2^32 records in one request".to_owned()))?;
        let frame = Frame::new(&self.request, record_count, digest)
            .map_err(|error| AppendError::Disk(error.to_string()))?;
        Ok(PreparedWrite { digest, frame, batch: MemBatch::new(self.request.tenant, self.decoded) })
    }
}

/// The result of an accepted request. When it is returned, its records are on disk and every query
/// that starts now finds them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteResult {
    /// Records stored by this request.
    pub stored: usize,
    /// Records that were not stored, because the request is a duplicate.
    pub deduplicated: usize,
}

/// Why a request was not accepted. Nothing of it is stored.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AppendError {
    /// The memory for records that are not yet in a shard is full; the current flush frees it.
    #[error(
        "memory for new records is full ({live_bytes} of {memtable_bytes_max} bytes): \
         retry after the current flush"
    )]
    Full {
        /// The bytes in use.
        live_bytes: usize,
        /// The limit (`memtable_bytes_max`).
        memtable_bytes_max: usize,
    },
    /// The index nodes of the cluster are further behind than `backlog_age_max_ms` allows.
    #[error(
        "too many records wait for an index node, the oldest for {age_s} s: add index nodes, and retry"
    )]
    Backlog {
        /// How long the oldest record has waited.
        age_s: u64,
    },
    /// The disk is full or a write failed; the client may retry.
    #[error("the log cannot be written: {0}")]
    Disk(String),
    /// A sync failed, so no write can be guaranteed until the process restarts.
    #[error(
        "the log is closed after a failed sync ({0}): restart needle; acknowledged records are safe"
    )]
    Poisoned(String),
    /// The store is shutting down.
    #[error("the server is shutting down: retry in a few seconds")]
    ShuttingDown,
}

/// The digest of a request: of its tenant, its signal, and its idempotency key or decoded body.
/// None for a request without a key whose timestamps do not identify it: its records may occur
/// twice.
pub(crate) fn digest_of(incoming: &WriteRequest) -> Option<RequestDigest> {
    let mut hasher = blake3::Hasher::new();
    let mut part = |bytes: &[u8]| {
        hasher.update(&(bytes.len() as u64).to_le_bytes());
        hasher.update(bytes);
    };
    part(incoming.request.tenant.as_str().as_bytes());
    part(match incoming.decoded.signal {
        Signal::Logs => b"logs",
        Signal::Spans => b"spans",
    });
    match &incoming.idempotency_key {
        Some(key) => {
            part(b"key");
            part(key.as_bytes());
        }
        None if incoming.decoded.has_own_timestamps => {
            part(&[incoming.request.format as u8]);
            part(incoming.request.service.as_deref().unwrap_or_default().as_bytes());
            part(&incoming.request.body);
            // Last, and only if there is one: earlier versions wrote digests without a time zone.
            incoming.request.timezone.iter().for_each(|zone| part(zone.as_bytes()));
            for (name, value) in
                incoming.request.options.iter().filter(|it| !it.0.starts_with("note."))
            {
                part(name.as_bytes());
                part(value.as_bytes());
            }
        }
        None => return None,
    }
    Some(hasher.finalize().as_bytes()[..16].try_into().expect("16 of 32 bytes"))
}
