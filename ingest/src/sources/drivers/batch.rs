//! Gathers messages into a body, so that the log and its replay treat them like a request.
//!
//! A body is a row of *parts*. Each has a kind (one byte), a length (four bytes, the lowest first)
//! and its bytes.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;
use needle_storage::model::Tenant;
use needle_storage::model::UnixNanos;
use needle_storage::{AppendError, RawRequest};

use crate::decode::DecodeError;
use crate::error::IngestError;
use crate::notes::{ClientAddress, note_client};
use crate::service::{ExportResult, Ingest, Transport};
use crate::sources::source::{Source, StreamSource};
use crate::tenant_limits::ByteReservation;

/// A body is full with so many bytes, or so many messages.
pub(crate) const BATCH_BYTES: usize = 2 << 20;
const BATCH_MESSAGES: usize = 20_000;

/// The pauses between two tries.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A message waits so long for the memory to decompress it. Others may hold it and wait too.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(60);

/// The kinds of parts.
pub(crate) const MESSAGE: u8 = b'M';
/// The address of the sender of the following messages, as text.
pub(crate) const SENDER: u8 = b'S';
/// The time of the next message: nanoseconds in eight bytes, the lowest first.
pub(crate) const TIME: u8 = b'T';
/// A field of the next message: its name, NUL, and its value.
pub(crate) const FIELD: u8 = b'F';
/// The origin of the following messages of Kafka: the topic, NUL, and the partition as text.
pub(crate) const ORIGIN: u8 = b'O';

/// A body while it is gathered.
#[derive(Debug, Default)]
pub(crate) struct Body {
    pub(crate) bytes: Vec<u8>,
    pub(crate) messages: usize,
}

impl Body {
    pub(crate) fn push(&mut self, kind: u8, part: &[u8]) {
        self.bytes.push(kind);
        self.bytes.extend((part.len() as u32).to_le_bytes());
        self.bytes.extend_from_slice(part);
        self.messages += usize::from(kind == MESSAGE);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes.len() >= BATCH_BYTES || self.messages >= BATCH_MESSAGES
    }
}

/// The parts of a body, each with its kind.
pub(crate) fn parts(mut body: &[u8]) -> impl Iterator<Item = Result<(u8, &[u8]), DecodeError>> {
    std::iter::from_fn(move || {
        let (kind, rest) = std::mem::take(&mut body).split_first()?;
        let part = rest
            .split_first_chunk()
            .and_then(|(length, rest)| rest.split_at_checked(u32::from_le_bytes(*length) as usize));
        let Some((part, rest)) = part else {
            return Some(Err(DecodeError::Protocol("the batch of messages is cut".to_owned())));
        };
        body = rest;
        Some(Ok((*kind, part)))
    })
}

/// The messages of a body.
pub(crate) fn messages(body: &[u8]) -> impl Iterator<Item = Result<&[u8], DecodeError>> {
    let is_message = |(kind, part)| (kind == MESSAGE).then_some(part);
    parts(body).filter_map(move |part| part.map(is_message).transpose())
}

/// Messages as they have arrived, with their senders.
pub(super) type Queue = VecDeque<(Option<IpAddr>, Bytes)>;

/// Is told why a record of a sender was rejected.
pub type Report<'r> = &'r (dyn Fn(Option<IpAddr>, String) + Sync);

/// Stores the messages of a connection or a port.
pub(super) struct Batcher<'b> {
    pub(super) ingest: &'b Ingest,
    pub(super) source: &'static Source,
    pub(super) tenant: Tenant,
    pub(super) report: Report<'b>,
    /// Whether it waits while the store is busy. Otherwise the client gets the error.
    pub(super) is_patient: bool,
}

/// What the client learns about some messages.
pub(super) enum Answer {
    Nothing,
    Acknowledgement(Vec<u8>),
    /// It waits for an acknowledgement and gets none, so the connection has to end.
    Refusal,
}

/// The first messages of a queue.
#[derive(Default)]
struct Batch {
    body: Body,
    /// Of all its messages, if they have the same.
    sender: Option<IpAddr>,
    acknowledgement: Option<Vec<u8>>,
    /// Messages that were taken and cannot be read.
    unreadable: Vec<(Option<IpAddr>, IngestError)>,
    /// Whether a client waits for the acknowledgement of one of those.
    is_refused: bool,
    /// Why the next message has to wait.
    busy: Option<IngestError>,
}

impl Batcher<'_> {
    pub(super) fn stream(&self) -> &'static StreamSource {
        self.source.stream.as_ref().expect("only sources with a stream have a batcher")
    }

    /// Stores the first messages of a queue.
    pub(super) async fn store(&self, queue: &mut Queue) -> Result<Answer, IngestError> {
        let (batch, _in_flight) = self.take(queue).await?;
        let Batch { body, sender, acknowledgement, unreadable, is_refused, .. } = batch;
        unreadable.iter().for_each(|(sender, error)| self.reject(*sender, 1, error));
        let otherwise = if is_refused { Answer::Refusal } else { Answer::Nothing };
        if body.messages == 0 {
            return Ok(otherwise);
        }
        // With a key, the store does not take the same messages for a retry. It still knows our own
        // second try, which follows a failure with an unknown outcome.
        let is_unique = acknowledgement.is_none() && !self.stream().is_equal_a_retry;
        let key = is_unique.then(|| uuid::Uuid::new_v4().to_string());
        let mut request =
            RawRequest::of(self.tenant.clone(), self.stream().format, UnixNanos::now(), body.bytes);
        // A batch of datagrams may have several senders, and each message names its host.
        note_client(
            &mut request,
            sender.filter(|_| !self.source.has_datagrams()).map(ClientAddress),
        );
        let transport = self.source.transport();
        match self.ingest.accept_patiently(transport, request, key, self.is_patient).await {
            Ok(ExportResult { rejections, .. }) => {
                let first = rejections.first.into_iter().next();
                first.inspect(|it| (self.report)(sender, it.reason.clone()));
            }
            Err(error) if error.is_temporary() => return Err(error),
            // A client that waits for the acknowledgement would send them again and again.
            Err(error) => self.reject(sender, body.messages, &error),
        }
        Ok(acknowledgement.map_or(otherwise, Answer::Acknowledgement))
    }

    /// Counts messages that cannot be stored.
    pub(super) fn reject(&self, sender: Option<IpAddr>, messages: usize, error: &IngestError) {
        self.ingest.count_unreadable(self.source.transport(), messages, error);
        (self.report)(sender, error.to_string());
    }

    async fn take(&self, queue: &mut Queue) -> Result<(Batch, ByteReservation), IngestError> {
        let (stream, limit) = (self.stream(), self.ingest.settings().request_bytes_max);
        let began = Instant::now();
        loop {
            let mut in_flight = self.ingest.empty_reservation(&self.tenant);
            let mut taken = std::mem::take(queue);
            let bytes = taken.iter().take(BATCH_MESSAGES).map(|(_, it)| it.len()).sum();
            let unpacked = self.ingest.spawn_cpu(bytes, move || {
                Ok((Batch::take(&mut taken, stream, limit, &mut in_flight), taken, in_flight))
            });
            let (mut batch, rest, in_flight) = unpacked.await?;
            *queue = rest;
            match batch.busy.take() {
                Some(error) if batch.body.messages == 0 && batch.unreadable.is_empty() => {
                    if began.elapsed() > MEMORY_WAIT_MAX {
                        return Err(error);
                    }
                    tokio::time::sleep(PAUSE_MIN).await;
                }
                _ => return Ok((batch, in_flight)),
            }
        }
    }
}

impl Batch {
    /// A message with an acknowledgement is a batch of its own, so that its retry is an equal one.
    fn take(
        queue: &mut Queue,
        stream: &StreamSource,
        limit: usize,
        in_flight: &mut ByteReservation,
    ) -> Batch {
        let (mut batch, mut named) = (Batch::default(), None);
        while !batch.body.is_full()
            && batch.acknowledgement.is_none()
            && !batch.is_refused
            && let Some((sender, sent)) = queue.front().cloned()
        {
            match (stream.unpack)(sent.clone(), limit, in_flight) {
                Ok(it) if it.acknowledgement.is_some() && batch.body.messages > 0 => break,
                Ok(unpacked) => {
                    if sender != named && unpacked.acknowledgement.is_none() {
                        let address = sender.map(|it| it.to_string()).unwrap_or_default();
                        batch.body.push(SENDER, address.as_bytes());
                        named = sender;
                    }
                    let is_only = batch.body.messages == 0 || batch.sender == sender;
                    batch.sender = sender.filter(|_| is_only);
                    batch.body.push(MESSAGE, &unpacked.message);
                    batch.acknowledgement = unpacked.acknowledgement;
                }
                Err(error) if error.is_temporary() => return Batch { busy: Some(error), ..batch },
                Err(error) => {
                    batch.unreadable.push((sender, error));
                    batch.is_refused = (stream.is_awaited)(&sent);
                }
            }
            queue.pop_front();
        }
        batch
    }
}

impl Ingest {
    /// Stores a request. With `waits`, it tries again while the store is busy, until the shutdown.
    pub(crate) async fn accept_patiently(
        &self,
        transport: Transport,
        request: RawRequest,
        key: Option<String>,
        waits: bool,
    ) -> Result<ExportResult, IngestError> {
        let mut pause = PAUSE_MIN;
        loop {
            let accepted = async {
                let _request_guard = self.begin_request()?;
                let _within_rate = self.reserve_bytes_of(&request.tenant)?;
                self.accept(transport, request.clone(), key.clone()).await
            };
            match accepted.await {
                Err(error @ IngestError::Store(AppendError::ShuttingDown)) => return Err(error),
                Err(error) if waits && error.is_temporary() => {
                    self.count_rejected(transport, &error);
                }
                outcome => return outcome,
            }
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }
}
