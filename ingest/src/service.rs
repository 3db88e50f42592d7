//! Handles a request: receive, decode (which finds ids and validates), drop and redact, append,
//! acknowledge.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, PoisonError, RwLock};

use ::http::Extensions;
use needle_storage::model::{Signal, Tenant};
use needle_storage::{
    AccountLabels, AppendError, InFlightRecords, PreparedWrite, RawRequest, RecordAccounting,
    RepeatedRequest, Room, Store, WriteRequest, WriteResult,
};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::cpu_pool::CpuPool;
use crate::decode::{DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::message_of_body;
use crate::metrics::{MalformedInputLabel, Metrics, RejectionLabels, RequestLabels};
use crate::notes::note_result;
use crate::open_records::Replaced;
use crate::parse_warnings::ParseWarnings;
use crate::policy::PolicyOutcome;
use crate::settings::{IngestSettings, MetricsPolicy};
use crate::tenant_limits::{ByteReservation, TenantLimits};
use crate::validate::{Rejections, describe_reasons, records_name};

/// The task of a request decodes a body up to this size itself. That takes a fraction of a
/// millisecond, and handing it to another thread would take as long as decoding a few lines.
const IN_PLACE_BYTES_MAX: usize = 4 << 10;

/// Receives records over the network and appends them to a store. Cheap to clone.
#[derive(Clone)]
pub struct Ingest {
    inner: Arc<IngestInner>,
}

struct IngestInner {
    target: WriteTarget,
    accounting: RecordAccounting,
    /// Requests that are being handled. When it is closed, new requests are rejected.
    in_flight_requests: TaskTracker,
    /// Is cancelled at the same time, to end the requests that stay open.
    closing: CancellationToken,
    /// As they were at the start. The decoder has the parts that can change.
    settings: IngestSettings,
    decoder: RwLock<Arc<Decoder>>,
    cpu_pool: CpuPool,
    tenant_limits: TenantLimits,
    metrics: Metrics,
}

/// The destination of batches.
pub(crate) enum WriteTarget {
    Store(Arc<Store>),
    #[cfg(test)]
    Memory(crate::otlp::tests::MemoryStore),
}

/// A batch that is ready for its destination.
enum PreparedBatch {
    Store(Box<PreparedWrite>),
    #[cfg(test)]
    Memory(Box<WriteRequest>),
}

impl PreparedBatch {
    fn as_repeat(&self) -> Option<RepeatedRequest> {
        match self {
            PreparedBatch::Store(prepared) => prepared.as_repeat(),
            #[cfg(test)]
            PreparedBatch::Memory(_) => None,
        }
    }
}

impl WriteTarget {
    async fn wait_for_room(&self, body_bytes: usize) -> Result<Option<Room>, AppendError> {
        match self {
            WriteTarget::Store(store) => store.wait_for_room(body_bytes).await.map(Some),
            #[cfg(test)]
            WriteTarget::Memory(_) => Ok(None),
        }
    }

    /// Encodes a batch for the store. This takes long for a large batch, so it runs on the CPU
    /// pool.
    fn prepare(
        &self,
        incoming: WriteRequest,
        keeps_body: bool,
    ) -> Result<PreparedBatch, AppendError> {
        match self {
            WriteTarget::Store(store) if store.settings().is_temporary => {
                Ok(PreparedBatch::Store(Box::new(incoming.prepare_unlogged()?)))
            }
            WriteTarget::Store(_) => {
                let prepared =
                    if keeps_body { incoming.prepare() } else { incoming.prepare_changed() };
                Ok(PreparedBatch::Store(Box::new(prepared?)))
            }
            #[cfg(test)]
            WriteTarget::Memory(_) => Ok(PreparedBatch::Memory(Box::new(incoming))),
        }
    }

    async fn append(
        &self,
        ready: PreparedBatch,
        entry: InFlightRecords,
    ) -> Result<WriteResult, AppendError> {
        match (self, ready) {
            (WriteTarget::Store(store), PreparedBatch::Store(prepared)) => {
                store.append_received(*prepared, entry).await
            }
            #[cfg(test)]
            (WriteTarget::Memory(memory), PreparedBatch::Memory(incoming)) => {
                memory.append(&incoming, entry)
            }
            #[cfg(test)]
            _ => unreachable!("prepared by the same target"),
        }
    }

    fn deletion_epoch(&self) -> u64 {
        match self {
            WriteTarget::Store(store) => store.deletion_epoch(),
            #[cfg(test)]
            WriteTarget::Memory(_) => 0,
        }
    }

    fn is_ready(&self) -> bool {
        match self {
            WriteTarget::Store(store) => store.not_ready().is_empty(),
            #[cfg(test)]
            WriteTarget::Memory(memory) => memory.refuse.lock().is_ok_and(|error| error.is_none()),
        }
    }

    fn accounting(&self) -> RecordAccounting {
        match self {
            WriteTarget::Store(store) => store.accounting().clone(),
            #[cfg(test)]
            WriteTarget::Memory(_) => RecordAccounting::default(),
        }
    }

    /// Stores a request whose decoding failed because of a bug.
    fn keep_dead_letter(&self, request: &RawRequest) {
        let kept = match self {
            WriteTarget::Store(store) => store.keep_dead_letter(request),
            #[cfg(test)]
            WriteTarget::Memory(_) => Ok(None),
        };
        match kept {
            Ok(Some(path)) => {
                tracing::error!(
                    path,
                    "decoding a request failed: the request was kept, report the bug with this file"
                );
            }
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot keep the request whose decoding failed");
            }
        }
    }
}

/// How a request has arrived: the value of the label `transport` in metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Transport(pub(crate) &'static str);

impl Transport {
    /// Those of OTLP. Each other protocol has one, which is its name.
    pub(crate) const GRPC: Transport = Transport("grpc");
    pub(crate) const HTTP_PROTOBUF: Transport = Transport("http_protobuf");
    pub(crate) const HTTP_JSON: Transport = Transport("http_json");
}

/// The result of a request that was accepted, completely or partly.
#[derive(Debug)]
pub(crate) struct ExportResult {
    pub(crate) signal: Signal,
    pub(crate) accepted: usize,
    /// How many of the accepted records an equal request had stored before.
    pub(crate) repeats: usize,
    /// How many of the repeats may have been deleted since.
    pub(crate) deleted: usize,
    /// How many of the accepted records a drop rule has matched.
    pub(crate) dropped: usize,
    pub(crate) rejections: Rejections,
    /// A warning for the client although its records were stored, or an empty string.
    pub(crate) warning: String,
    /// The number of accepted deviations, by their label in metrics.
    pub(crate) forms: Vec<(&'static str, usize)>,
}

impl ExportResult {
    /// Refuses a request without valid records: partial success would mean that some were stored.
    /// `place` is what the numbers of rejections count.
    pub(crate) fn usable(self, place: &str) -> Result<ExportResult, IngestError> {
        if self.accepted > 0 || self.rejections.count == 0 {
            return Ok(self);
        }
        let (count, reasons) = (self.rejections.count, describe_reasons(place, &self.rejections));
        Err(IngestError::NoneUsable { count, what: records_name(self.signal), reasons })
    }
}

impl Ingest {
    pub(crate) fn with_target(
        target: WriteTarget,
        settings: IngestSettings,
        metrics: &mut Registry,
    ) -> Ingest {
        let tenant_limits = TenantLimits::of(&settings);
        let decoder = RwLock::new(Arc::new(Decoder::new(settings.clone())));
        let accounting = target.accounting();
        let (metrics, in_flight_requests) = (Metrics::register(metrics), TaskTracker::new());
        metrics.count_policy(&settings.policy, &PolicyOutcome::default());
        Ingest {
            inner: Arc::new(IngestInner {
                target,
                accounting,
                in_flight_requests,
                closing: CancellationToken::new(),
                settings,
                decoder,
                cpu_pool: CpuPool::new(),
                tenant_limits,
                metrics,
            }),
        }
    }

    /// Rejects new requests with a retry hint, and waits for the requests in flight. Listeners stay
    /// open meanwhile, so that new connections get the same response.
    pub async fn drain(&self) {
        let in_flight_requests = &self.inner.in_flight_requests;
        in_flight_requests.close();
        self.inner.closing.cancel();
        match &self.inner.target {
            WriteTarget::Store(store) => store.announce_shutdown(),
            #[cfg(test)]
            WriteTarget::Memory(_) => {}
        }
        in_flight_requests.wait().await;
    }

    /// For the shutdown: the messages that wait at a port cannot be sent again.
    pub fn lift_rate_limits(&self) {
        self.inner.tenant_limits.lift_rate();
    }

    /// Waits for the right to buffer one message beyond the bytes in flight.
    pub(crate) async fn overdraft(&self) -> Option<tokio::sync::OwnedSemaphorePermit> {
        self.inner.tenant_limits.overdraft.clone().acquire_owned().await.ok()
    }

    /// Registers a request as in flight until the returned guard is dropped.
    pub(crate) fn begin_request(&self) -> Result<TaskTrackerToken, IngestError> {
        // The request is registered before the check. Otherwise `drain` could miss a request that
        // was accepted at the same time.
        let in_flight_requests = self.inner.in_flight_requests.token();
        if self.inner.in_flight_requests.is_closed() {
            Err(AppendError::ShuttingDown.into())
        } else {
            Ok(in_flight_requests)
        }
    }

    pub(crate) fn closing(&self) -> &CancellationToken {
        &self.inner.closing
    }

    /// Lets the metrics show the records of a transport before the first arrives.
    pub(crate) fn open_account(&self, signal: Signal, transport: Transport) {
        self.inner.accounting.open(AccountLabels::new(signal, transport.0));
    }

    /// Returns whether records are accepted at the moment.
    pub(crate) fn is_ready(&self) -> bool {
        !self.inner.in_flight_requests.is_closed() && self.inner.target.is_ready()
    }

    /// The settings of the start, for the limits.
    pub(crate) fn settings(&self) -> &IngestSettings {
        &self.inner.settings
    }

    /// The decoder of the next request, with the present formats and policy.
    pub(crate) fn decoder(&self) -> Arc<Decoder> {
        self.inner.decoder.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes the formats or the policy for the requests that arrive from now on.
    pub(crate) fn change_settings(&self, change: impl FnOnce(&mut IngestSettings)) {
        let mut decoder = self.inner.decoder.write().unwrap_or_else(PoisonError::into_inner);
        let mut settings = decoder.settings.clone();
        change(&mut settings);
        self.inner.metrics.count_policy(&settings.policy, &PolicyOutcome::default());
        let (sources, open_records) = (decoder.sources.clone(), decoder.open_records.clone());
        *decoder = Arc::new(Decoder { sources, open_records, ..Decoder::new(settings) });
    }

    /// Creates the byte reservation of one request. Fails if the tenant exceeds its rate limit.
    pub(crate) fn reserve_bytes_of(&self, tenant: &Tenant) -> Result<ByteReservation, IngestError> {
        self.inner.tenant_limits.reserve(tenant)
    }

    /// The same for a stream, whose rate is checked for each batch.
    pub(crate) fn empty_reservation(&self, tenant: &Tenant) -> ByteReservation {
        self.inner.tenant_limits.empty_reservation(tenant)
    }

    /// Runs `work`, which handles `bytes` bytes, on the CPU pool. A panic in it fails only this
    /// request. Work that has not started when the request is aborted is cancelled.
    pub(crate) async fn spawn_cpu<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> Result<T, IngestError> + Send + 'static,
    ) -> Result<T, IngestError> {
        AbortOnDropHandle::new(self.inner.cpu_pool.spawn(bytes, work)).await.unwrap_or_else(
            |error| {
                tracing::error!(%error, "decoding a request panicked");
                Err(IngestError::Fault)
            },
        )
    }

    /// Decodes a received request, stores its valid records and returns the result.
    pub(crate) async fn accept(
        &self,
        transport: Transport,
        request: RawRequest,
        idempotency_key: Option<String>,
    ) -> Result<ExportResult, IngestError> {
        let signal = request.format.signal();
        let source = RequestLabels { signal: signal.as_str(), transport: transport.0 };
        let metrics = &self.inner.metrics;
        metrics.body_bytes.get_or_create(&source).inc_by(request.body.len() as u64);
        let room = self.inner.target.wait_for_room(request.body.len()).await?;
        self.inner.tenant_limits.charge(&request.tenant, request.body.len());
        let (has_key, decoder) = (idempotency_key.is_some(), self.decoder());
        decoder.open_records.follow_deletions(self.inner.target.deletion_epoch());
        let DecodedBatch { usable, received, rejections, warnings, outcome, replaced, ready } =
            self.decode(&decoder, request, idempotency_key).await?;
        metrics.requests.get_or_create(&source).inc();
        let forms: Vec<_> = warnings.forms().into_iter().filter(|(_, count)| *count > 0).collect();
        for (form, count) in &forms {
            metrics
                .lenient_forms
                .get_or_create(&MalformedInputLabel { form })
                .inc_by(*count as u64);
        }
        let account = AccountLabels::new(signal, transport.0);
        let mut entry = self.inner.accounting.receive(account, received, rejections.count, usable);
        let dropped = outcome.dropped.iter().sum();
        entry.dropped(dropped);
        metrics.count_policy(&decoder.settings.policy, &outcome);
        // Only a sender that chooses its keys can have deleted records stored again.
        let repeat = ready.as_ref().filter(|_| has_key).and_then(PreparedBatch::as_repeat);
        drop(room);
        let written = match ready {
            Some(ready) => self.inner.target.append(ready, entry).await,
            None => Ok(WriteResult { stored: 0, deduplicated: 0 }),
        };
        if !matches!(written, Ok(WriteResult { deduplicated: 0, .. })) {
            decoder.open_records.restore(replaced);
        }
        let WriteResult { stored, deduplicated: repeats } = written?;
        let deleted = match (&self.inner.target, repeat) {
            (WriteTarget::Store(store), Some(repeat)) if repeats > 0 => {
                store.count_deleted(repeat).await
            }
            _ => 0,
        };
        let accepted = stored + repeats + dropped;
        Ok(ExportResult {
            signal,
            accepted,
            repeats,
            deleted,
            dropped,
            rejections,
            warning: warnings.warning(),
            forms,
        })
    }

    /// Decodes a request and prepares it for the store. If decoding panics, the request is kept as
    /// a dead letter and no other request is affected.
    async fn decode(
        &self,
        decoder: &Arc<Decoder>,
        mut request: RawRequest,
        idempotency_key: Option<String>,
    ) -> Result<DecodedBatch, IngestError> {
        decoder.note_arrival(&mut request);
        if matches!(&self.inner.target, WriteTarget::Store(store) if store.retention_is_waiting()) {
            crate::notes::note_any_age(&mut request);
        }
        let (letter, inner) = (request.clone(), self.inner.clone());
        let (bytes, own) = (request.body.len(), decoder.clone());
        let decode = move || inner.decode(&own, request, idempotency_key);
        let decoded = if bytes <= IN_PLACE_BYTES_MAX {
            catch_unwind(AssertUnwindSafe(decode)).unwrap_or(Err(IngestError::Fault))
        } else {
            self.spawn_cpu(bytes, decode).await
        };
        if matches!(decoded, Err(IngestError::Fault)) {
            self.inner.metrics.dead_letters.inc();
            if decoder.settings.policy.redaction.is_on() {
                tracing::error!(
                    "decoding a request failed: it cannot be redacted, so it is not kept"
                );
                return decoded;
            }
            let inner = self.inner.clone();
            // The letter is written even if the request is aborted.
            let kept = self
                .inner
                .cpu_pool
                .spawn(letter.body.len(), move || inner.target.keep_dead_letter(&letter));
            kept.await.map_err(|_| IngestError::Fault)?;
        }
        decoded
    }

    /// Counts discarded data points. Returns the number that the response reports as rejected.
    pub(crate) fn count_discarded(&self, points: usize) -> usize {
        let before = self.inner.metrics.discarded_data_points.inc_by(points as u64);
        if before == 0 && points > 0 {
            tracing::info!(
                "metrics are received and discarded, because needle stores logs and traces only: \
                 to stop sending them, set OTEL_METRICS_EXPORTER=none for the services; \
                 needle_ingest_discarded_data_points_total counts them"
            );
        }
        if self.settings().metrics == MetricsPolicy::Discard { points } else { 0 }
    }

    /// The counter of the data points of metrics that were discarded.
    pub fn discarded_data_points(&self) -> prometheus_client::metrics::counter::Counter {
        self.inner.metrics.discarded_data_points.clone()
    }

    /// Counts messages that were rejected before or without decoding, each as one record.
    pub(crate) fn count_unreadable(&self, transport: Transport, count: usize, error: &IngestError) {
        self.count_rejected(transport, error);
        let account = AccountLabels::new(Signal::Logs, transport.0);
        drop(self.inner.accounting.receive(account, count, count, 0));
    }

    /// The counter of the datagrams that were dropped for a reason.
    pub(crate) fn dropped_datagrams(
        &self,
        transport: &'static str,
        reason: &'static str,
    ) -> Counter {
        let labels = RejectionLabels { reason, transport };
        self.inner.metrics.dropped_datagrams.get_or_create(&labels).clone()
    }

    /// Counts a request that was rejected as a whole.
    pub(crate) fn count_rejected(&self, transport: Transport, error: &IngestError) {
        tracing::debug!(transport = transport.0, %error, "request rejected");
        self.inner
            .metrics
            .rejected_requests
            .get_or_create(&RejectionLabels { reason: error.label(), transport: transport.0 })
            .inc();
    }
}

impl IngestInner {
    /// Decodes a request, applies the policy, and prepares the records for the store.
    fn decode(
        &self,
        decoder: &Decoder,
        mut request: RawRequest,
        idempotency_key: Option<String>,
    ) -> Result<DecodedBatch, IngestError> {
        let Decoder { settings, ids, open_records, .. } = decoder;
        let DecodeResult {
            mut decoded,
            rejections,
            received,
            warnings,
            open_rows,
            table_rows,
            continued,
            formats,
            ..
        } = decoder.decode(&request)?;
        note_result(&mut request, &continued, &formats);
        let valid = decoded.records.clone();
        let usable = valid.num_rows();
        let (policy, has_parts) = (&settings.policy, !continued.is_empty());
        let outcome = policy.apply(
            &request.tenant,
            ids,
            message_of_body,
            &mut decoded,
            &table_rows,
            has_parts,
        );
        // Open rows count the records before some were dropped, and those are not redacted.
        let open = match decoded.records.num_rows() == usable {
            true => Some(&decoded.records),
            false => (!policy.redaction.is_on()).then_some(&valid),
        };
        let replaced = open_records.remember(&open_rows, open, request.arrival);
        // The store can only shrink columns that nothing else refers to.
        drop(valid);

        // A log may be accepted only for its second name. Replay finds it by accepting any age,
        // which would also let rejected records in. So such a request is logged as its records.
        let is_repeatable = rejections.count == 0
            || settings.retention.of_tenant(&request.tenant).services.is_empty();
        let ready = (decoded.records.num_rows() > 0).then(|| {
            let incoming = WriteRequest { request, decoded, idempotency_key };
            self.target.prepare(incoming, is_repeatable && policy.may_keep_body(&outcome))
        });
        let ready = ready.transpose()?;
        Ok(DecodedBatch { usable, received, rejections, warnings, outcome, replaced, ready })
    }
}

/// A decoded request.
struct DecodedBatch {
    /// The number of valid records.
    usable: usize,
    /// The number of all records.
    received: usize,
    rejections: Rejections,
    warnings: ParseWarnings,
    outcome: PolicyOutcome,
    replaced: Replaced,
    /// `None` if no record is left.
    ready: Option<PreparedBatch>,
}

/// Returns the tenant that the authentication layer has added to the request. Routes without that
/// layer accept nothing.
pub(crate) fn tenant_of(extensions: &Extensions) -> Result<Tenant, IngestError> {
    extensions.get::<Tenant>().cloned().ok_or_else(|| {
        tracing::error!("the request has no tenant because the authentication layer is missing");
        IngestError::Fault
    })
}
