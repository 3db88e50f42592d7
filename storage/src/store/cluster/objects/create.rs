//! Writes an object that does not exist yet. `object_store` does not repeat such a write after an
//! interruption, because it may have succeeded (`client/retry.rs`). Here a write that finds its own
//! bytes is a success, so any number of tries may run, also at the same time.

use std::error::Error as _;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use object_store::client::{HttpError, HttpErrorKind};
use object_store::path::Path;
use object_store::{
    Error, ObjectStore, ObjectStoreExt as _, PutMode, PutOptions, PutPayload, PutResult, Result,
};
use tokio::time::{Instant, sleep_until};

use crate::store::cluster::metrics::ObjectRequests;

/// A small write without an answer after this time is sent again, and the first answer counts.
const HEDGE_AFTER: Duration = Duration::from_secs(1);
const RUNNING_MAX: usize = 3;
/// The pause after a failed try doubles, up to `HEDGE_AFTER`.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
const FAILURES_MAX: u32 = 10;
/// The slowest connection with which writes end in time.
const BYTES_PER_SECOND_MIN: f64 = (1 << 20) as f64;

/// How long these bytes take on the slowest connection.
pub(super) fn transfer_time(bytes: usize) -> Duration {
    Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND_MIN)
}

/// Among the extensions of a write: it may replace an object. Only copies and repairs do that.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replace;

/// The write of one object.
pub(super) struct Creation<'a> {
    pub(super) store: &'a dyn ObjectStore,
    pub(super) location: Path,
    pub(super) payload: PutPayload,
    pub(super) options: PutOptions,
}

impl Creation<'_> {
    /// Returns `AlreadyExists` only if the name has other bytes. The caller sets the deadline, and
    /// counts the first try and the last failure.
    pub(super) async fn run(&self, requests: &ObjectRequests) -> Result<PutResult> {
        let hedge_after = HEDGE_AFTER + transfer_time(self.payload.content_length()) / 2;
        let mut running = FuturesUnordered::from_iter([self.try_once()]);
        let (mut next_try, mut failures) = (Instant::now() + hedge_after, 0);
        loop {
            tokio::select! {
                biased;
                Some(outcome) = running.next() => match outcome {
                    Err(error) if is_worth_repeating(&error) && failures < FAILURES_MAX => {
                        requests.failures.inc();
                        next_try = Instant::now() + (FIRST_PAUSE * (1 << failures)).min(HEDGE_AFTER);
                        failures += 1;
                    }
                    outcome => return outcome,
                },
                () = sleep_until(next_try), if running.len() < RUNNING_MAX => {
                    requests.writes.inc();
                    requests.repeated_writes.inc();
                    running.push(self.try_once());
                    next_try = Instant::now() + hedge_after * running.len() as u32;
                }
            }
        }
    }

    async fn try_once(&self) -> Result<PutResult> {
        let put = |mode| {
            let options = PutOptions { mode, ..self.options.clone() };
            self.store.put_opts(&self.location, self.payload.clone(), options)
        };
        if self.options.extensions.get::<Replace>().is_some() {
            return put(PutMode::Overwrite).await;
        }
        match put(PutMode::Create).await {
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                let conflict = Error::Generic { store: "object store", source: Box::new(Conflict) };
                self.compare().await?.ok_or(conflict)
            }
            // `AWS_CONDITIONAL_PUT=disabled`, for a server without conditional writes. Then only a
            // write of the same name at the same moment is not noticed.
            Err(Error::NotImplemented { .. } | Error::NotSupported { .. }) => {
                match self.compare().await? {
                    Some(written) => Ok(written),
                    None => put(PutMode::Overwrite).await,
                }
            }
            outcome => outcome,
        }
    }

    /// The outcome of the write if the object exists.
    async fn compare(&self) -> Result<Option<PutResult>> {
        let there = match self.store.get(&self.location).await {
            Err(Error::NotFound { .. }) => return Ok(None),
            there => there?.bytes().await?,
        };
        if there == Bytes::from(self.payload.clone()) {
            return Ok(Some(PutResult { e_tag: None, version: None }));
        }
        let path = self.location.to_string();
        Err(Error::AlreadyExists { path, source: "it has other bytes".into() })
    }
}

/// S3 answers 409 while another write of the name is running, and asks to retry
/// (<https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html>).
#[derive(Debug, thiserror::Error)]
#[error("a write conflicts with another write of the same name")]
struct Conflict;

/// The client has already repeated a request that met a server error or found no connection.
fn is_worth_repeating(error: &Error) -> bool {
    std::iter::successors(error.source(), |error| (*error).source()).any(|cause| {
        let is_cut = |error: &HttpError| error.kind() != HttpErrorKind::Connect;
        cause.is::<Conflict>() || cause.downcast_ref().is_some_and(is_cut)
    })
}
