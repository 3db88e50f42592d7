//! Opens the object store of a cluster. Its requests run on the threads of [`Network`], have a
//! deadline, and are counted. An object is written once and never changed: a name that exists with
//! other bytes is an error, so a process that was suspended for a long time overwrites nothing.

pub(super) mod create;
pub(super) mod deletion;
mod multipart;
mod store_address;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::HashMap;
use std::error::Error as _;
use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt as _};
use object_store::client::HttpError;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload,
    ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload,
    PutResult, Result,
};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use regex::Regex;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

use super::metrics::ObjectRequests;
use super::network::Network;
use crate::layout::SYSTEM_DIR;
use create::{Creation, transfer_time};
pub use store_address::fuzzing::store_settings;
pub use store_address::{AwsCredentialProvider, aws_credentials};

/// How long the first byte of a read, or the listing of one small folder, may take.
const READ_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a write may take, beside the time for its bytes.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a listing, a deletion or the body of a read may make no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A read without an answer after this time is sent a second time, and the first answer counts
/// (<https://docs.aws.amazon.com/AmazonS3/latest/userguide/optimizing-performance-design-patterns.html>).
const HEDGE_AFTER: Duration = Duration::from_secs(2);
/// A read without an answer after this time starts a *probe*: a request for an absent object. If
/// that fails, reads fail at once for at least this long. A query over many shards then says what
/// is missing, and does not wait for each of them. One failing object affects no other.
const FAIL_FAST_FOR: Duration = Duration::from_secs(1);
/// After a read has failed in spite of retries, others of the same object fail at once for so long.
const FAILED_OBJECT_FOR: Duration = Duration::from_secs(5);
/// The probe fails before the read that has started it.
const PROBE_TIMEOUT: Duration = Duration::from_millis(6_500);

/// Opens `s3://BUCKET/PREFIX`, `gs://`, `az://` or `file://`.
pub(crate) fn open(
    address: &str,
    network: &Network,
    requests: ObjectRequests,
) -> std::result::Result<Arc<dyn ObjectStore>, String> {
    Ok(Arc::new(RemoteStore {
        store: store_address::client(address)?,
        network: network.handle().clone(),
        requests,
        probe: Arc::default(),
        failed_objects: Arc::default(),
    }))
}

/// How long to wait for the write of an object, if `wait` is right for a small one.
pub(super) fn write_wait(wait: Duration, bytes: usize) -> Duration {
    wait + transfer_time(bytes)
}

/// An object store whose requests run on the network threads.
#[derive(Clone, Debug)]
struct RemoteStore {
    store: Arc<dyn ObjectStore>,
    network: Handle,
    requests: ObjectRequests,
    probe: Arc<Mutex<Probe>>,
    /// When and why slow reads of objects have failed.
    failed_objects: Arc<Mutex<HashMap<Path, (Instant, String)>>>,
}

#[derive(Debug, Default)]
enum Probe {
    #[default]
    Idle,
    Running,
    /// Why the last one has failed. They are repeated until the store answers again.
    Failed(String),
}

impl RemoteStore {
    /// Runs a request on the network threads. A caller that stops waiting cancels it, so a write is
    /// not repeated after it was reported as failed.
    fn run<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
        &self,
        counter: &Counter,
        request: F,
    ) -> impl Future<Output = Result<T>> + use<T, F> {
        let (network, counter) = (self.network.clone(), counter.clone());
        let failures = self.requests.failures.clone();
        async move {
            counter.inc();
            let task = network.spawn(request);
            let mut running = Running { task: task.abort_handle(), failures, has_failed: true };
            let result = task.await.unwrap_or_else(|error| Err(failed(error.to_string())));
            running.has_failed = result.as_ref().is_err_and(is_failure);
            result.map_err(with_cause)
        }
    }

    /// Why a read of this object fails without a request.
    fn known_failure(&self, path: &Path) -> Option<String> {
        if let Probe::Failed(reason) = &*self.probe.lock() {
            return Some(reason.clone());
        }
        let mut failed = self.failed_objects.lock();
        failed.retain(|_, (time, _)| time.elapsed() < FAILED_OBJECT_FOR);
        failed.get(path).map(|(_, reason)| reason.clone())
    }

    /// Probes the store in the background, unless a probe is running.
    fn start_probe(&self) {
        match &mut *self.probe.lock() {
            probe @ Probe::Idle => *probe = Probe::Running,
            Probe::Running | Probe::Failed(_) => return,
        }
        let remote = self.clone();
        self.network.spawn(async move {
            let absent = Path::from_iter([SYSTEM_DIR, "probe"]);
            while let Err(error @ Error::Generic { .. }) =
                within(PROBE_TIMEOUT, remote.store.head(&absent)).await
            {
                *remote.probe.lock() = Probe::Failed(with_cause(error).to_string());
                tokio::time::sleep(FAIL_FAST_FOR).await;
            }
            if let Probe::Failed(_) = std::mem::take(&mut *remote.probe.lock()) {
                remote.failed_objects.lock().clear();
            }
        });
    }

    /// Runs a request with many results, for as long as they keep coming.
    fn run_stream<T: Send + 'static>(
        &self,
        counter: &Counter,
        request: impl FnOnce(&dyn ObjectStore) -> BoxStream<'static, Result<T>> + Send + 'static,
    ) -> BoxStream<'static, Result<T>> {
        let (store, failures) = (self.store.clone(), self.requests.failures.clone());
        let running = self.run(counter, async move {
            let results = until_stalled(request(store.as_ref()), STALL_TIMEOUT).await;
            if results.iter().any(|result| result.as_ref().is_err_and(is_failure)) {
                failures.inc();
            }
            Ok(results.into_iter().map(|result| result.map_err(with_cause)).collect::<Vec<_>>())
        });
        let results =
            async { stream::iter(running.await.unwrap_or_else(|error| vec![Err(error)])) };
        stream::once(results).flatten().boxed()
    }
}

/// A request that somebody waits for.
struct Running {
    task: AbortHandle,
    failures: Counter,
    has_failed: bool,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
        self.failures.inc_by(u64::from(self.has_failed));
    }
}

/// That an object exists, or does not, is an answer.
fn is_failure(error: &Error) -> bool {
    !matches!(error, Error::NotFound { .. } | Error::AlreadyExists { .. })
}

/// Adds why a connection failed, such as an unknown certificate. The client leaves that out.
fn with_cause(error: Error) -> Error {
    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    without_signature(match causes.skip_while(|cause| !cause.is::<HttpError>()).skip(1).last() {
        Some(cause) => failed(format!("{error}: {cause}")),
        None => error,
    })
}

/// The client names the URL of a request, and that has the secret of a shared access signature
/// (<https://learn.microsoft.com/rest/api/storageservices/create-account-sas>).
fn without_signature(mut error: Error) -> Error {
    static SIGNATURE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"([?&]sig=)[^&\s)]+").expect("it is valid"));
    if let Error::Generic { source, .. }
    | Error::NotFound { source, .. }
    | Error::AlreadyExists { source, .. }
    | Error::Precondition { source, .. }
    | Error::PermissionDenied { source, .. }
    | Error::Unauthenticated { source, .. } = &mut error
        && let Cow::Owned(hidden) = SIGNATURE.replace_all(&source.to_string(), "${1}***")
    {
        *source = hidden.into();
    }
    error
}

/// The timer starts when this is first polled, so on a thread of the runtime.
async fn within<T>(timeout: Duration, request: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(timeout, request).await.unwrap_or_else(|_| Err(timed_out(timeout)))
}

/// Collects results. If one takes longer than `timeout`, an error is the last.
async fn until_stalled<T>(
    mut results: BoxStream<'_, Result<T>>,
    timeout: Duration,
) -> Vec<Result<T>> {
    let mut all = Vec::new();
    loop {
        match tokio::time::timeout(timeout, results.next()).await {
            Ok(Some(result)) => all.push(result),
            Ok(None) => return all,
            Err(_) => {
                all.push(Err(timed_out(timeout)));
                return all;
            }
        }
    }
}

fn timed_out(timeout: Duration) -> Error {
    failed(format!("no answer within {} s", timeout.as_secs()))
}

fn failed(reason: String) -> Error {
    Error::Generic { store: "object store", source: reason.into() }
}

impl fmt::Display for RemoteStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.store.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for RemoteStore {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let (store, location, requests) =
            (self.store.clone(), location.clone(), self.requests.clone());
        let timeout = write_wait(WRITE_TIMEOUT, payload.content_length());
        let writing = async move {
            let creation = Creation { store: store.as_ref(), location, payload, options };
            match creation.run(&requests).await {
                // The bucket is missing.
                Err(error @ Error::NotFound { .. }) => Err(failed(error.to_string())),
                written => written,
            }
        };
        self.run(&self.requests.writes, within(timeout, writing)).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(multipart::RemoteUpload::begin(self.clone(), location.clone(), options).await?))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        if let Some(reason) = self.known_failure(location) {
            return Err(failed(reason));
        }
        let (path, began) = (location, Instant::now());
        let (store, location) = (self.store.clone(), location.clone());
        let remote = self.clone();
        let reading = async move {
            let again = async {
                tokio::time::sleep(FAIL_FAST_FOR).await;
                remote.start_probe();
                tokio::time::sleep(HEDGE_AFTER.saturating_sub(FAIL_FAST_FOR)).await;
                remote.requests.reads.inc();
                store.get_opts(&location, options.clone()).await
            };
            let found = tokio::select! {
                found = store.get_opts(&location, options.clone()) => found?,
                found = again => found?,
                () = tokio::time::sleep(READ_TIMEOUT) => return Err(timed_out(READ_TIMEOUT)),
            };
            let (meta, range, attributes) =
                (found.meta.clone(), found.range.clone(), found.attributes.clone());
            // The caller's thread may have no runtime to read a stream with.
            let chunks = until_stalled(found.into_stream(), STALL_TIMEOUT).await;
            let chunks: Vec<Bytes> = chunks.into_iter().collect::<Result<_>>()?;
            let bytes = if let [one] = &chunks[..] { one.clone() } else { chunks.concat().into() };
            let payload = GetResultPayload::Stream(stream::iter([Ok(bytes)]).boxed());
            Ok(GetResult { payload, meta, range, attributes })
        };
        let read = self.run(&self.requests.reads, reading).await;
        // A quick failure costs the next read nothing.
        if let Err(Error::Generic { source, .. }) = &read
            && began.elapsed() > FAIL_FAST_FOR
        {
            self.failed_objects.lock().insert(path.clone(), (Instant::now(), source.to_string()));
        }
        read
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.run_stream(&self.requests.deletes, |store| store.delete_stream(locations))
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = prefix.cloned();
        self.run_stream(&self.requests.lists, move |store| store.list(prefix.as_ref()))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let (store, prefix) = (self.store.clone(), prefix.cloned());
        let listing = async move { store.list_with_delimiter(prefix.as_ref()).await };
        self.run(&self.requests.lists, within(READ_TIMEOUT, listing)).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let (store, from, to) = (self.store.clone(), from.clone(), to.clone());
        let copying = async move { store.copy_opts(&from, &to, options).await };
        self.run(&self.requests.writes, within(WRITE_TIMEOUT, copying)).await
    }
}
