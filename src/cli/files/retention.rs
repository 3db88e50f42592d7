//! Keeps only the records that a following command can still show, so it runs in constant space.
//!
//! Each write first drops the records that the command is done with. A tail is done with those
//! before its *position*, the id of the next record that it looks at. While too many records lie
//! behind that, writes wait. So a slow reader of the output slows the input, and misses nothing.
//!
//! A tail has no position while it reads what the files had at its start. It then takes the matches
//! that it may print from each few megabytes, and these are dropped too.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use needle_storage::Store;
use needle_storage::model::UnixNanos;
use tokio::sync::{Mutex, watch};

use crate::cli::client::Client;

/// A write waits while the bodies that a tail has not read have so many bytes or records.
const UNREAD_BYTES_MAX: usize = 8 << 20;
const UNREAD_RECORDS_MAX: u64 = 50_000;
/// A body with more lines is refused, so that its sender halves it. The server skips records for a
/// tail that is 200,000 behind (`TAIL_BEHIND_RECORDS_MAX`).
const BODY_LINES_MAX: usize = 100_000;

/// Takes what a tail may print of the stored records. Returns whether it needs no others of them.
type SaveMatches = dyn Fn(&Client) -> bool + Send + Sync;

/// The records that a command can still show.
#[derive(Clone)]
pub(crate) enum KeptRecords {
    /// Those that are not older than this.
    Recent(Duration),
    /// Those that a tail has not read.
    Unread(Arc<SaveMatches>),
}

/// Lets the writes to a store pass one at a time, and drops the records that are not kept.
pub(super) struct Retention {
    store: Arc<Store>,
    /// A client whose requests do not come here.
    client: Client,
    /// Without it, all records are kept.
    kept: OnceLock<KeptRecords>,
    tail_position: watch::Sender<Option<u64>>,
    /// The oldest first. A write holds the lock until its records are stored.
    unread: Mutex<VecDeque<StoredBody>>,
}

struct StoredBody {
    bytes: usize,
    records: u64,
    /// The id behind its last record.
    end: u64,
}

impl Retention {
    pub(super) fn new(store: Arc<Store>, client: Client) -> Retention {
        let (kept, tail_position, unread) = Default::default();
        Retention { store, client, kept, tail_position, unread }
    }

    pub(super) fn keep_only(&self, kept: KeptRecords) {
        self.kept.get_or_init(|| kept);
    }

    /// Keeps all records until the tail has a position. Returns the id of the first new record.
    pub(super) fn begin_tail(&self) -> u64 {
        let mut unread = self.unread.blocking_lock();
        unread.clear();
        self.set_tail_position(0);
        self.next_record()
    }

    pub(super) fn set_tail_position(&self, next_record: u64) {
        self.tail_position.send_replace(Some(next_record));
    }

    /// The id that the next record gets.
    pub(super) fn next_record(&self) -> u64 {
        self.store.accepted().borrow().0
    }

    /// Passes a request with records on when there is room for it.
    pub(super) async fn write(
        self: &Arc<Self>,
        request: Request,
        next: Next,
    ) -> Result<Response, String> {
        let Some(kept) = self.kept.get().cloned() else { return Ok(next.run(request).await) };
        let (head, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.map_err(|it| it.to_string())?;
        let mut unread = self.unread.lock().await;
        let has_tail = self.tail_position.borrow().is_some();
        if has_tail
            && head.uri.path() == "/api/v1/logs"
            && memchr::memchr_iter(b'\n', &body).count() > BODY_LINES_MAX
        {
            return Ok(needle_web::deny(
                StatusCode::PAYLOAD_TOO_LARGE,
                "too many lines".to_owned(),
            ));
        }

        if has_tail {
            let has_room = |position: &Option<u64>| {
                while unread.pop_front_if(|body| Some(body.end) <= *position).is_some() {}
                !is_full(&unread)
            };
            drop(self.tail_position.subscribe().wait_for(has_room).await);
        }
        if has_tail || is_full(&unread) {
            let retention = self.clone();
            let dropped = tokio::task::spawn_blocking(move || retention.drop_others(&kept));
            dropped.await.map_err(|error| error.to_string())??;
            unread.retain(|_| has_tail);
        }

        let (bytes, first) = (body.len(), self.next_record());
        let response = next.run(Request::from_parts(head, Body::from(body))).await;
        let end = self.next_record();
        unread.push_back(StoredBody { bytes, records: end - first, end });
        Ok(response)
    }

    /// Drops the records before the position of the tail.
    pub(super) fn drop_read(&self) -> Result<(), String> {
        let position = self.tail_position.borrow().unwrap_or(0);
        self.store.release(|bounds| bounds.record_max.0 < position)
    }

    fn drop_others(&self, kept: &KeptRecords) -> Result<(), String> {
        let has_tail = self.tail_position.borrow().is_some();
        match kept {
            KeptRecords::Recent(age_max) => {
                let age_ns = u64::try_from(age_max.as_nanos()).unwrap_or(u64::MAX);
                let oldest = UnixNanos::now().0.saturating_sub(age_ns);
                self.store.release(|bounds| bounds.time_max.0 < oldest)
            }
            KeptRecords::Unread(_) if has_tail => self.drop_read(),
            KeptRecords::Unread(save) if save(&self.client) => self.store.release(|_| true),
            KeptRecords::Unread(_) => Ok(()),
        }
    }
}

fn is_full(unread: &VecDeque<StoredBody>) -> bool {
    unread.iter().map(|body| body.bytes).sum::<usize>() >= UNREAD_BYTES_MAX
        || unread.iter().map(|body| body.records).sum::<u64>() >= UNREAD_RECORDS_MAX
}
