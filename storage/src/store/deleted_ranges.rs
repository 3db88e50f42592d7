//! Tells the sender of a repeated request that its records may have been deleted since.
//!
//! A repeated request is never stored, so a retry cannot undo a deletion. But an import that is
//! repeated on purpose must not seem to succeed. Tombstones cannot tell: they end with the purge,
//! and ingest nodes have none. So each deletion leaves its *ranges* in a document of the tenant:
//! for each service, the times of the oldest and the newest deleted record. A record in a range may
//! still exist, if the deletion had a further condition.

use std::collections::BTreeMap;

use arrow::array::RecordBatch;
use serde::{Deserialize, Serialize};

use super::write_request::PreparedWrite;
use super::{Store, StoreInner};
use crate::catalog::CatalogError;
use crate::metadata::{DocumentKey, DocumentKind, MetadataError};
use crate::model::{RecordsView, Signal, Tenant, UnixNanos};
use crate::wal::RequestDigest;

/// The kind of the documents.
const KIND: &str = "deleted-ranges";
/// Above this number, the earliest ranges of a tenant become one range for all services.
const RANGES_MAX: usize = 256;

/// The ranges of one deletion.
#[derive(Clone, Debug, Default)]
pub struct DeletedRanges(BTreeMap<u32, DeletedRange>);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct DeletedRange {
    /// The result of [`source_of`]; none for all services.
    source: Option<u32>,
    oldest: UnixNanos,
    newest: UnixNanos,
    deleted_at: UnixNanos,
}

/// What is needed of a request after it has turned out to be a repeat.
#[derive(Debug)]
pub struct RepeatedRequest {
    digest: RequestDigest,
    tenant: Tenant,
    signal: Signal,
    records: RecordBatch,
}

impl Store {
    /// Stores the ranges of a deletion that is about to happen. A failure is only logged, because
    /// a full disk prevents no deletion.
    pub async fn note_deletion(&self, tenant: &Tenant, ranges: DeletedRanges) {
        if ranges.0.is_empty() {
            return;
        }
        let key = key_of(tenant);
        let documents = self.metadata();
        let noted = self.blocking(move |store| {
            let deleted_at = store.mode.arrival_clock(store).map_err(|error| error.to_string())?;
            let update = || {
                documents.update(&key, |content| {
                    let mut all = content.as_deref().map(parse).unwrap_or_default();
                    all.extend(
                        ranges.0.values().map(|range| DeletedRange { deleted_at, ..*range }),
                    );
                    merge_earliest(&mut all);
                    *content = Some(serde_json::to_vec(&all).expect("ranges have only numbers"));
                    Ok(())
                })
            };
            store.with_reserve(update).map_err(|error: MetadataError| error.to_string())
        });
        if let Err(error) = noted.await {
            tracing::warn!(%error, "a repeated import will not be told of this deletion");
        }
    }

    /// Counts the records of a request that are in the ranges of deletions since it was stored. A
    /// failure is only logged, because the request itself has succeeded.
    pub async fn count_deleted(&self, request: RepeatedRequest) -> usize {
        let documents = self.metadata();
        let counted = self.blocking(move |store| {
            let document = documents.get(&key_of(&request.tenant));
            let Some(document) = document.map_err(|error| error.to_string())? else { return Ok(0) };
            let arrival = first_arrival(store, &request.digest);
            let arrival = arrival.map_err(|error| error.to_string())?;
            let mut ranges = parse(&document.content);
            ranges.retain(|range| range.deleted_at >= arrival);

            let view = RecordsView::new(request.signal, &request.records);
            Ok((0..view.len()).filter(|row| is_in_any(&ranges, &view, *row)).count())
        });
        counted.await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot tell whether a repeated request was deleted");
            0
        })
    }
}

impl PreparedWrite {
    /// Returns the argument of [`Store::count_deleted`]; none if it can be no repeat.
    pub fn as_repeat(&self) -> Option<RepeatedRequest> {
        Some(RepeatedRequest {
            digest: self.digest?,
            tenant: self.batch.tenant.clone(),
            signal: self.batch.signal,
            records: self.batch.records.clone(),
        })
    }
}

impl DeletedRanges {
    /// Adds a record. The view needs its service and its time.
    pub fn add(&mut self, view: &RecordsView<'_>, row: usize) {
        let time = view.time(row);
        self.add_range(source_of(view.signal, view.service(row)), time, time);
    }

    /// Adds all records of a service up to a time.
    pub(crate) fn add_until(&mut self, service: &str, newest: UnixNanos) {
        for signal in Signal::ALL {
            self.add_range(source_of(signal, service), UnixNanos::MIN, newest);
        }
    }

    fn add_range(&mut self, source: u32, oldest: UnixNanos, newest: UnixNanos) {
        let own = DeletedRange { source: Some(source), oldest, newest, deleted_at: UnixNanos::MIN };
        self.0.entry(source).and_modify(|range| *range = range.union(own)).or_insert(own);
    }
}

impl DeletedRange {
    fn union(self, other: DeletedRange) -> DeletedRange {
        DeletedRange {
            source: self.source.filter(|_| self.source == other.source),
            oldest: self.oldest.min(other.oldest),
            newest: self.newest.max(other.newest),
            deleted_at: self.deleted_at.max(other.deleted_at),
        }
    }
}

fn is_in_any(ranges: &[DeletedRange], view: &RecordsView<'_>, row: usize) -> bool {
    let source = source_of(view.signal, view.service(row));
    // A record without a time gets another one at each arrival.
    let time = view.has_own_time(row).then(|| view.time(row));
    ranges.iter().any(|range| {
        range.source.is_none_or(|deleted| deleted == source)
            && time.is_none_or(|time| (range.oldest..=range.newest).contains(&time))
    })
}

/// Hashes the signal and the service of a record, so that no deleted text is kept.
fn source_of(signal: Signal, service: &str) -> u32 {
    crc32fast::hash(service.as_bytes()) ^ u32::from(signal == Signal::Spans)
}

fn merge_earliest(ranges: &mut Vec<DeletedRange>) {
    let count = (ranges.len() + 1).saturating_sub(RANGES_MAX);
    let merged = ranges.drain(..count).reduce(DeletedRange::union);
    ranges.splice(..0, merged);
}

/// Returns when a request was stored, or an earlier time if that is no longer known.
fn first_arrival(store: &StoreInner, digest: &RequestDigest) -> Result<UnixNanos, CatalogError> {
    let known = store.mode.arrival_of(store, digest)?;
    // A node that has seen only a repeat remembers it for up to one window longer than the catalog.
    let window_ns = store.settings.dedup_window_ms.saturating_mul(1_000_000);
    Ok(known.unwrap_or(UnixNanos(store.shard_writer.seen_since().0.saturating_sub(window_ns))))
}

fn key_of(tenant: &Tenant) -> DocumentKey {
    let kind = DocumentKind::new(KIND).expect("the kind has only letters and a dash");
    DocumentKey::new(Some(tenant.clone()), kind, "ranges").expect("the name has only letters")
}

/// Reads a document. A damaged one counts as empty, and the next deletion replaces it.
fn parse(content: &[u8]) -> Vec<DeletedRange> {
    serde_json::from_slice(content).unwrap_or_default()
}
