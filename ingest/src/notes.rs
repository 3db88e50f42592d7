//! Defines the notes that the server adds to a request. The log stores them with its options, so
//! that replay and other nodes find the same records. They do not tell a retry from a new request.

use std::borrow::Cow;
use std::collections::HashMap;
use std::net::IpAddr;

use needle_storage::model::Signal;
use needle_storage::{BodyFormat, RawRequest, Retention};

use crate::line_formats::{LearnedFormat, LineFormat, Seeds, SourceName, key_hash};
use crate::open_records::EarlierPart;

/// Raise it when a release finds other records in a body than the release before it. Older nodes
/// of a cluster then leave such bodies to newer ones.
pub(crate) const READER_VERSION: u32 = 5;

/// The version of the reader that has accepted a request of logs. Versions 1 and 2 wrote none.
const READER: &str = "note.reader";
/// Marks the copy of a request that comes from the log. It is never stored.
const REPLAYED: &str = "note.replayed";
/// The records of earlier requests that a request continues, as JSON.
const CONTINUED: &str = "note.continued";
/// The learned formats that a request was read with, as JSON.
const FORMATS: &str = "note.formats";
/// The formats that a client has learned from its file, as JSON. It is never stored.
pub(crate) const SEEDS: &str = "learned";
/// Names the pipe or the file whose lines a client sends when they are written.
pub(crate) const STREAM: &str = "stream";
/// The zone of the machine of that client.
pub(crate) const MACHINE_ZONE: &str = "machine_zone";
/// Marks a request whose records are accepted whatever their age is.
const ANY_AGE: &str = "note.any-age";
/// The address of the client. It is never stored.
const CLIENT: &str = "note.client";

/// In the extensions of a request: where it comes from.
#[derive(Clone, Copy, Debug)]
pub struct ClientAddress(pub IpAddr);

/// Notes where a request comes from, so that the lines of two machines never mix.
pub(crate) fn note_client(request: &mut RawRequest, client: Option<ClientAddress>) {
    request.options.extend(client.map(|client| (CLIENT.to_owned(), client.0.to_string())));
}

/// Tells the sender of a request that arrives from others: by its tenant, its address and what it
/// says about its lines.
pub(crate) fn client_key(request: &RawRequest) -> Option<u64> {
    let hasher = ahash::RandomState::with_seeds(5, 6, 7, 8);
    // A sum does not depend on the order of the options.
    let options = request.options.iter().filter(|(name, _)| name != FORMATS);
    let options = options.map(|it| hasher.hash_one(it)).fold(0, u64::wrapping_add);
    is_arriving(request).then(|| hasher.hash_one((&request.tenant, &request.service, options)))
}

pub(crate) fn is_arriving(request: &RawRequest) -> bool {
    request.option(READER).is_some() && !is_replayed(request)
}

/// Copies a request, and notes the learned formats with which it is read.
pub(crate) fn with_formats(request: &RawRequest, formats: &str) -> RawRequest {
    let mut request = request.clone();
    request.options.push((FORMATS.to_owned(), format!("[{formats}]")));
    request
}

/// The learned formats with which a request is read. None if they are still to be learned.
pub(crate) fn learned_formats(request: &RawRequest) -> Option<Vec<LineFormat>> {
    match request.option(FORMATS) {
        Some(json) => serde_json::from_str(json).ok(),
        None => (is_replayed(request) && !is_of_older_reader(request)).then(Vec::new),
    }
}

/// What the client of a request has learned from its file. The server learns what it cannot read.
pub(crate) fn seeds(request: &RawRequest) -> Seeds {
    let parts = [request.option(SEEDS), request.option(STREAM)];
    let named = |learned: LearnedFormat| {
        // This leaves out the parts that only a user may state.
        let format = LineFormat::default().filled_from(&learned.format);
        let LineFormat { service, file, .. } = learned.format;
        let learned = LearnedFormat { format: LineFormat { service, file, ..format }, ..learned };
        (SourceName::of_format(&learned.format), learned)
    };
    let all = parts[0].and_then(|json| serde_json::from_str::<Vec<_>>(json).ok());
    Seeds {
        formats: all.into_iter().flatten().map(named).collect(),
        input: parts.into_iter().flatten().map(key_hash).fold(0, u64::wrapping_add),
    }
}

/// Whether the lines of a request may have been written just now.
pub(crate) fn may_be_live(request: &RawRequest) -> bool {
    let is_body = matches!(request.format, BodyFormat::TextLogs | BodyFormat::JsonLogs);
    let is_import = request.option(SEEDS).is_some() && request.option(STREAM).is_none();
    is_body && is_arriving(request) && !is_import
}

/// Makes the notes of a request that was decoded those that the log stores.
pub(crate) fn note_result(
    request: &mut RawRequest,
    continued: &[(usize, EarlierPart)],
    formats: &str,
) {
    request.options.retain(|(name, _)| ![CLIENT, SEEDS, STREAM, MACHINE_ZONE].contains(&&**name));
    if !formats.is_empty() {
        request.options.push((FORMATS.to_owned(), format!("[{formats}]")));
    }
    if !continued.is_empty() {
        let json = serde_json::to_string(continued).expect("an earlier part is a plain struct");
        request.options.push((CONTINUED.to_owned(), json));
    }
}

/// The records of earlier requests that a request of the log continues.
pub(crate) fn continued(request: &RawRequest) -> HashMap<usize, EarlierPart> {
    let parts = request.option(CONTINUED).map(serde_json::from_str::<Vec<(usize, EarlierPart)>>);
    parts.and_then(Result::ok).into_iter().flatten().collect()
}

/// Adds the notes of a request that has arrived.
pub(crate) fn note_arrival(request: &mut RawRequest) {
    if request.format.signal() == Signal::Logs {
        request.options.push((READER.to_owned(), READER_VERSION.to_string()));
    }
}

/// Notes that the retention rejects no record of a request.
pub(crate) fn note_any_age(request: &mut RawRequest) {
    request.options.push((ANY_AGE.to_owned(), String::new()));
}

/// The retention that rejects old records of a request.
pub(crate) fn retention_of<'r>(request: &RawRequest, all: &'r Retention) -> Cow<'r, Retention> {
    match request.option(ANY_AGE) {
        Some(_) => Cow::default(),
        None => all.of_tenant(&request.tenant),
    }
}

/// A copy of a request that is marked as one from the log.
pub(crate) fn replayed(request: &RawRequest) -> RawRequest {
    let mut request = request.clone();
    request.options.push((REPLAYED.to_owned(), String::new()));
    request
}

pub(crate) fn is_replayed(request: &RawRequest) -> bool {
    request.option(REPLAYED).is_some()
}

/// Whether any reader before this one has accepted a request of logs.
pub(crate) fn is_of_older_reader(request: &RawRequest) -> bool {
    let version = request.option(READER).and_then(|version| version.parse().ok());
    is_replayed(request)
        && request.format.signal() == Signal::Logs
        && version < Some(READER_VERSION)
}
