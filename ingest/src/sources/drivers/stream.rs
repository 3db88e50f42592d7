//! Reads the messages of a connection, or of a request that stays open.
//!
//! The driver stores what has arrived, and reads again when that is durable. So batches grow with
//! the load, and a busy store stops the client through TCP.

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use bytes::{BufMut, Bytes};
use futures::FutureExt as _;
use needle_storage::AppendError;
use needle_storage::model::Tenant;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::batch::{Answer, BATCH_BYTES, Batcher, Queue, Report};
use crate::body_buffer::grow_capacity;
use crate::decode::DecodeError;
use crate::error::IngestError;
use crate::service::Ingest;
use crate::sources::source::{Cut, Framing, Source};
use crate::tenant_limits::ByteReservation;

/// The buffer of a quiet connection. A larger one counts as bytes in flight.
const BUFFER_BYTES_MIN: usize = 8 << 10;
/// The time between two tries to grow a buffer.
const MEMORY_PAUSE: Duration = Duration::from_millis(200);
/// A client has this time for the next bytes of a message, and for reading an acknowledgement.
const STALL_MAX: Duration = Duration::from_secs(60);
/// After our side is closed, what the client has sent is still read: until a pause of the first
/// length, and at most for the second.
const CLOSING_PAUSE: Duration = Duration::from_millis(200);
const CLOSING_MAX: Duration = Duration::from_secs(3);

/// The client of a connection.
pub struct Client<'c> {
    /// Its address.
    pub address: Option<IpAddr>,
    /// Is cancelled when the connection has to end.
    pub closing: &'c CancellationToken,
    /// Is called when the client has sent something.
    pub on_data: &'c (dyn Fn() + Sync),
    /// Is told why a record was rejected.
    pub report: Report<'c>,
}

impl Ingest {
    /// Serves a connection to the port of a source. Its records belong to the default tenant.
    pub async fn serve_stream(
        &self,
        source: &'static Source,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        client: Client<'_>,
    ) {
        let (tenant, report) = (Tenant::default(), client.report);
        let batcher = Batcher { ingest: self, source, tenant, report, is_patient: true };
        if let Err(error) = receive(batcher, stream, &client).await {
            tracing::debug!(transport = source.name, %error, "a connection has ended");
        }
    }

    /// Stores the messages of a request as they arrive.
    pub(crate) async fn receive_stream(
        &self,
        source: &'static Source,
        tenant: Tenant,
        body: impl AsyncRead + Unpin,
        report: Report<'_>,
    ) -> Result<(), IngestError> {
        let client = Client { address: None, closing: self.closing(), on_data: &|| {}, report };
        let batcher = Batcher { ingest: self, source, tenant, report, is_patient: false };
        receive(batcher, tokio::io::join(body, tokio::io::sink()), &client).await
    }
}

/// Succeeds if the client has ended the stream after a whole message.
async fn receive(
    mut batcher: Batcher<'_>,
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    client: &Client<'_>,
) -> Result<(), IngestError> {
    let mut input = Input::new(&batcher);
    loop {
        let end = input.read(&batcher, &mut stream, client.closing).await;
        (client.on_data)();
        let buffered = input.buffer.len();
        let (mut queue, mut invalid) = input.cut(&batcher, client.address, end.is_some());
        while !queue.is_empty() {
            let stored = batcher.store(&mut queue).await;
            let answer = stored.inspect_err(|error| {
                // Only the client of a request learns that it has to send them again.
                if batcher.is_patient {
                    batcher.reject(client.address, queue.len().max(1), error);
                }
            })?;
            // After an error, the client would send again what is stored already.
            batcher.is_patient = true;
            if let Answer::Refusal = answer {
                invalid = Some(DecodeError::Protocol("a chunk is refused".to_owned()).into());
            } else if let Answer::Acknowledgement(acknowledgement) = answer {
                let sent = async {
                    stream.write_all(&acknowledgement).await?;
                    stream.flush().await
                };
                // The messages of a client that has left are stored all the same.
                drop(timeout(STALL_MAX, sent).await.map_err(|_| IngestError::Slow)?);
            }
        }
        input.release(input.buffer.len() < buffered);
        if let Some(end) = invalid.map(Err).or(end) {
            return end;
        }
    }
}

/// The bytes of a stream that are not stored yet.
struct Input {
    framing: Box<dyn Framing>,
    buffer: Vec<u8>,
    /// The length up to which reads fill the buffer. Its capacity may be larger.
    room: usize,
    /// The room for the largest message.
    room_max: usize,
    in_flight: ByteReservation,
    /// Streams wait for memory while they hold some. With this, one can always end its message.
    overdraft: Option<OwnedSemaphorePermit>,
    is_first: bool,
    /// When reading ends, after our side was closed.
    closing_until: Option<Instant>,
}

impl Input {
    fn new(batcher: &Batcher<'_>) -> Input {
        Input {
            framing: (batcher.stream().framing)(batcher.ingest.settings()),
            buffer: Vec::new(),
            room: 0,
            room_max: batcher.ingest.settings().request_bytes_max + BATCH_BYTES,
            in_flight: batcher.ingest.empty_reservation(&batcher.tenant),
            overdraft: None,
            is_first: true,
            closing_until: None,
        }
    }

    /// Waits for bytes, and takes those that have arrived. Returns how the stream has ended, if it
    /// has.
    async fn read(
        &mut self,
        batcher: &Batcher<'_>,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        closing: &CancellationToken,
    ) -> Option<Result<(), IngestError>> {
        let (limit, mut overdraft) =
            (self.buffer.len() + BATCH_BYTES, pin!(batcher.ingest.overdraft()));
        while let Err(busy) = self.make_room() {
            batcher.ingest.count_rejected(batcher.source.transport(), &busy);
            self.overdraft = timeout(MEMORY_PAUSE, &mut overdraft).await.ok().flatten();
        }
        let mut read = self.wait(stream, closing).await;
        while matches!(read, Ok(1..)) && self.buffer.len() < limit && self.make_room().is_ok() {
            read = stream.read_buf(&mut self.free_room()).now_or_never()?;
        }
        match read {
            Ok(1..) => None,
            _ if self.closing_until.is_some() => Some(Err(AppendError::ShuttingDown.into())),
            Ok(0) => Some(Ok(())),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Some(Err(IngestError::Slow)),
            Err(error) => Some(Err(IngestError::Broken(error.to_string()))),
        }
    }

    async fn wait(
        &mut self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        closing: &CancellationToken,
    ) -> io::Result<usize> {
        if self.closing_until.is_none() {
            let limit = if self.buffer.is_empty() { Duration::MAX } else { STALL_MAX };
            let mut free_room = self.free_room();
            let read = timeout(limit, stream.read_buf(&mut free_room));
            if let Some(read) = closing.run_until_cancelled(read).await {
                return read?;
            }
            // A client that notices this connects again. Others lose what they send afterwards.
            drop(timeout(CLOSING_PAUSE, stream.shutdown()).await);
        }
        let (now, until) = (Instant::now(), self.closing_until);
        let until = *self.closing_until.insert(until.unwrap_or(now + CLOSING_MAX));
        if now >= until {
            return Ok(0);
        }
        timeout_at(now + CLOSING_PAUSE, stream.read_buf(&mut self.free_room())).await?
    }

    fn free_room(&mut self) -> impl BufMut {
        let free = self.room - self.buffer.len();
        (&mut self.buffer).limit(free)
    }

    fn make_room(&mut self) -> Result<(), IngestError> {
        let length = self.buffer.len();
        if length == self.room {
            let room = (length + length.min(BATCH_BYTES)).max(BUFFER_BYTES_MIN);
            if room > BUFFER_BYTES_MIN && self.overdraft.is_none() {
                // The batch is a second copy.
                self.in_flight.grow_within_half(room + room.min(BATCH_BYTES))?;
            }
            grow_capacity(&mut self.buffer, room, self.room_max);
            self.room = room;
        }
        Ok(())
    }

    /// Frees the bytes in flight of the messages that are stored.
    fn release(&mut self, has_stored: bool) {
        let held = if self.room > BUFFER_BYTES_MIN { self.room } else { 0 };
        self.in_flight.shrink(held);
        if has_stored && self.overdraft.is_some() {
            // Without room for the rest, the next read waits for its turn.
            drop(self.in_flight.grow_within_half(held));
            self.overdraft = None;
        }
    }

    /// Takes the whole messages. Also returns why no more can be read, if that is so.
    fn cut(
        &mut self,
        batcher: &Batcher<'_>,
        sender: Option<IpAddr>,
        is_last: bool,
    ) -> (Queue, Option<IngestError>) {
        let (mut ranges, mut at, mut invalid) = (Vec::new(), 0, None);
        if !self.buffer.is_empty() && std::mem::take(&mut self.is_first) {
            invalid = other_protocol(&self.buffer);
        }
        while at < self.buffer.len() && invalid.is_none() {
            match self.framing.cut(&self.buffer[at..], is_last) {
                Cut::More if is_last => invalid = Some("the stream ends within a message"),
                Cut::More => break,
                Cut::Message(content, end) => {
                    ranges.push(at + content.start..at + content.end);
                    at += end;
                }
                Cut::Skip(bytes) => at += bytes,
                Cut::TooLarge(bytes) => {
                    let limit = batcher.ingest.settings().record_bytes_max;
                    batcher.reject(sender, 1, &IngestError::MessageTooLarge(limit));
                    at += bytes;
                }
                Cut::Invalid(reason) => invalid = Some(reason),
            }
        }
        let invalid = invalid.map(|reason| DecodeError::Protocol(reason.to_owned()).into());
        invalid.iter().for_each(|error| batcher.reject(sender, 1, error));
        if at == 0 {
            return (Queue::new(), invalid);
        }
        let rest = self.buffer[at..].to_vec();
        self.room = rest.len();
        let taken = Bytes::from(std::mem::replace(&mut self.buffer, rest));
        (ranges.into_iter().map(|range| (sender, taken.slice(range))).collect(), invalid)
    }
}

/// What is wrong if a connection begins like another protocol. Web pages can send HTTP to any port.
fn other_protocol(start: &[u8]) -> Option<&'static str> {
    let first_line = start.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let is_request = ["GET /", "POST /", "PUT /", "HEAD /", "OPTIONS /", "PRI * "]
        .iter()
        .any(|method| start.starts_with(method.as_bytes()));
    match start {
        // A handshake record (RFC 8446, section 5.1).
        [22, 3, ..] => {
            Some("the client uses TLS: switch that off, or start needle with --tls-cert")
        }
        _ if is_request && memchr::memmem::find(first_line, b" HTTP/").is_some() => {
            Some("the client sends HTTP: use the port of --http")
        }
        _ => None,
    }
}
