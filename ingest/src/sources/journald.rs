//! Receives what `systemd-journal-upload` sends: entries in the export format (systemd, "Journal
//! Export Formats"), in a request that may stay open.
//!
//! A field is `NAME=value` on a line. Or it is the name on a line, a length of eight bytes, the
//! value and a line feed. An empty line ends the entry.

use std::io;
use std::sync::OnceLock;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use futures::TryStreamExt as _;
use http::StatusCode;
use needle_storage::{BodyFormat, RawRequest};
use tokio_util::io::StreamReader;

use super::drivers::batch::messages;
use super::drivers::http::{plain_refusal, wrong_method};
use super::source::{AS_SENT, Cut, Framing, HttpSource, Source, StreamSource};
use crate::body::MayStayOpen;
use crate::compression::Compression;
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::lines::{Field, Kind, LineReader, Message};
use crate::request::RejectedRecords;
use crate::service::{Ingest, tenant_of};

pub(super) static SOURCE: Source = Source {
    name: "journald",
    title: "journald upload",
    // The client adds `/upload`.
    paths: &["/journald"],
    mistaken_paths: &["/upload"],
    formats: &[(BodyFormat::Journal, decode)],
    http: Some(HttpSource {
        routes: || Router::new().route("/journald/upload", post(upload).fallback(wrong_method)),
        open_routes: Router::new,
        refusal: plain_refusal,
    }),
    stream: Some(StreamSource {
        format: BodyFormat::Journal,
        framing: |settings| {
            Box::new(Entries { bytes_max: settings.request_bytes_max, read: 0, searched: 0 })
        },
        unpack: AS_SENT,
        is_awaited: |_| false,
        // Each entry has a time in microseconds.
        is_equal_a_retry: true,
    }),
    datagrams: None,
};

async fn upload(State(ingest): State<Ingest>, request: Request) -> Response {
    let first_problem = OnceLock::new();
    let report = |_, problem| drop(first_problem.set(problem));
    let received = async {
        let tenant = tenant_of(request.extensions())?;
        if Compression::of(request.headers())? != Compression::Identity {
            return Err(IngestError::Parameter("content-encoding: set Compression=no".to_owned()));
        }
        drop(ingest.begin_request()?);
        request.extensions().get().inspect(|it| MayStayOpen::allow(it));
        let body = request.into_body().into_data_stream().map_err(io::Error::other);
        ingest.receive_stream(&SOURCE, tenant, StreamReader::new(body), &report).await
    };
    if let Err(error) = received.await {
        return ingest.refuse_http(&SOURCE, &error);
    }
    let mut response = (StatusCode::ACCEPTED, "OK.\n").into_response();
    if let Some(problem) = first_problem.into_inner() {
        response.extensions_mut().insert(RejectedRecords(problem));
    }
    response
}

/// What stands at the start of the rest of an entry.
enum Next<'t> {
    Field { name: &'t [u8], value: &'t [u8], bytes: usize },
    End,
    More,
    Invalid,
}

/// The first `searched` bytes have no line feed.
fn next(rest: &[u8], searched: usize) -> Next<'_> {
    let Some(end) = memchr::memchr(b'\n', &rest[searched..]).map(|at| searched + at) else {
        return Next::More;
    };
    let (line, after) = (&rest[..end], &rest[end + 1..]);
    let name = line.split(|byte| *byte == b'=').next().unwrap_or_default();
    if line.is_empty() {
        return Next::End;
    } else if !name.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_') {
        return Next::Invalid;
    } else if let Some(value) = line.get(name.len() + 1..) {
        return Next::Field { name, value, bytes: end + 1 };
    }
    let value = after.split_first_chunk().and_then(|(length, after)| {
        after.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
    });
    match value {
        Some((value, [b'\n', ..])) => Next::Field { name, value, bytes: end + 10 + value.len() },
        None | Some((_, [])) => Next::More,
        Some(_) => Next::Invalid,
    }
}

struct Entries {
    bytes_max: usize,
    /// The bytes of the whole fields of the entry, and those behind them that have no line feed.
    read: usize,
    searched: usize,
}

impl Framing for Entries {
    fn cut(&mut self, buffer: &[u8], is_last: bool) -> Cut {
        loop {
            let (rest, searched) = (&buffer[self.read..], std::mem::take(&mut self.searched));
            match next(rest, searched) {
                Next::Field { bytes, .. } => self.read += bytes,
                Next::End if self.read == 0 => return Cut::Skip(1),
                Next::End => {
                    let end = std::mem::take(&mut self.read);
                    return Cut::Message(0..end, end + 1);
                }
                Next::More if is_last && rest.is_empty() => {
                    return Cut::Message(0..buffer.len(), std::mem::take(&mut self.read));
                }
                Next::More if buffer.len() > self.bytes_max => {
                    return Cut::Invalid("an entry is larger than request_bytes_max");
                }
                Next::More => {
                    let line = memchr::memchr(b'\n', &rest[searched..]);
                    self.searched = line.map_or(rest.len(), |at| searched + at);
                    return Cut::More;
                }
                Next::Invalid => return Cut::Invalid("it is not the export format of journald"),
            }
        }
    }
}

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let mut reader = LineReader::new(decoder, request)?;
    for entry in messages(&request.body) {
        let (mut rest, mut fields) = (entry?, Vec::new());
        let mut message = Message::of(Kind::Line, rest.len());
        while let Next::Field { name, value, bytes } = next(rest, 0) {
            reader.budget.element()?;
            let field = if name == b"MESSAGE" { Field::text } else { Field::typed };
            fields.push(field(String::from_utf8_lossy(name), reader.text(value)));
            rest = &rest[bytes..];
        }
        // Docker's identifier is the id of the container.
        let container = fields.iter().find(|it| it.key == "CONTAINER_NAME");
        if let Some(name) = container.and_then(|it| it.value.as_str()) {
            fields.push(Field::text("container_name", name.to_owned()));
            let is_id = |it: &Field<'_>| it.key == "SYSLOG_IDENTIFIER";
            message.add_fields(fields.extract_if(.., |it| is_id(it)).collect());
        }
        reader.push_carried(message, fields, None)?;
    }
    reader.finish()
}
