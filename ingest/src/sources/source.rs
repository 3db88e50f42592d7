//! Describes a protocol: how its records arrive, and how they are decoded.

use std::ops::Range;

use axum::Router;
use axum::response::Response;
use bytes::Bytes;
use needle_storage::{BodyFormat, RawRequest};

use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::error::IngestError;
use crate::service::{Ingest, Transport};
use crate::settings::IngestSettings;
use crate::tenant_limits::ByteReservation;

/// A protocol by which records arrive.
#[derive(Debug)]
pub struct Source {
    /// Its label `transport` in metrics. With a port of its own, also the name of its flag.
    pub name: &'static str,
    /// Its name for people.
    pub title: &'static str,
    /// The paths at or below which it is served. A client is configured with the first.
    pub paths: &'static [&'static str],
    /// The ends of the paths that its clients ask for if their address is wrong.
    pub(crate) mistaken_paths: &'static [&'static str],
    /// The decoder of each of its formats.
    pub(crate) formats: &'static [(BodyFormat, Decode)],
    pub(crate) http: Option<HttpSource>,
    /// For messages that follow each other: on its port, or in the body of a request if it has
    /// paths.
    pub(crate) stream: Option<StreamSource>,
    /// For UDP on its port. The messages are stored as those of `stream`.
    pub(crate) datagrams: Option<fn() -> Box<dyn Datagrams>>,
}

pub(crate) type Decode = fn(&Decoder, &RawRequest) -> Result<DecodeResult, DecodeError>;

impl Source {
    /// The defaults of a row.
    pub(crate) const NONE: Source = Source {
        name: "",
        title: "",
        paths: &[],
        mistaken_paths: &[],
        formats: &[],
        http: None,
        stream: None,
        datagrams: None,
    };

    /// Whether it has a TCP port of its own.
    pub fn has_port(&self) -> bool {
        self.stream.is_some() && (self.http.is_none() || self.has_datagrams())
    }

    /// Whether its port also takes UDP.
    pub fn has_datagrams(&self) -> bool {
        self.datagrams.is_some()
    }

    pub(crate) fn transport(&self) -> Transport {
        Transport(self.name)
    }
}

/// The routes of a protocol.
#[derive(Debug)]
pub(crate) struct HttpSource {
    /// Those that need the scope `ingest`.
    pub(crate) routes: fn() -> Router<Ingest>,
    /// Those that clients call without a token.
    pub(crate) open_routes: fn() -> Router<Ingest>,
    /// The body of an error. The driver adds the status and `Retry-After`.
    pub(crate) refusal: fn(&IngestError) -> Response,
}

/// How a stream is cut into messages.
#[derive(Debug)]
pub(crate) struct StreamSource {
    /// The format of a batch of its messages.
    pub(crate) format: BodyFormat,
    pub(crate) framing: fn(&IngestSettings) -> Box<dyn Framing>,
    pub(crate) unpack: Unpack,
    /// Whether the client waits for the acknowledgement of this message.
    pub(crate) is_awaited: fn(&[u8]) -> bool,
    /// Whether an equal batch is a retry. Otherwise only an acknowledged message can be one.
    pub(crate) is_equal_a_retry: bool,
}

/// Checks a message, and decompresses it to at most so many bytes.
pub(crate) type Unpack = fn(Bytes, usize, &mut ByteReservation) -> Result<Unpacked, IngestError>;

/// A message as the log stores it.
#[derive(Debug)]
pub(crate) struct Unpacked {
    pub(crate) message: Bytes,
    /// What the client gets when the message is durable.
    pub(crate) acknowledgement: Option<Vec<u8>>,
}

/// For messages that are neither compressed nor acknowledged.
pub(crate) const AS_SENT: Unpack = |message, _, _| Ok(Unpacked { message, acknowledgement: None });

/// Finds the messages of one connection.
pub(crate) trait Framing: Send {
    /// Cuts the start of `buffer`. After [`Cut::More`], the next buffer begins with the same bytes.
    /// With `is_last`, no more bytes follow.
    fn cut(&mut self, buffer: &[u8], is_last: bool) -> Cut;
}

/// What stands at the start of a buffer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    /// The beginning of a message.
    More,
    /// The content of a message, and the end of its frame.
    Message(Range<usize>, usize),
    /// So many bytes that are no message.
    Skip(usize),
    /// So many bytes of a message that is above the limit. The rest of it is skipped.
    TooLarge(usize),
    /// Nothing behind this can be read, for this reason.
    Invalid(&'static str),
}

/// Makes messages of the datagrams of one port.
pub(crate) trait Datagrams: Send {
    /// Returns the message that a datagram is or completes.
    fn add(&mut self, sender: std::net::IpAddr, datagram: &[u8]) -> Option<Bytes>;

    /// Is called once a second. Returns the number of datagrams that it has given up since.
    fn tick(&mut self) -> usize {
        0
    }
}
