//! Defines the notes that the server adds to a request. The log stores them with its options, so
//! that replay and other nodes find the same records. They do not tell a retry from a new request.

use std::borrow::Cow;
use std::collections::HashMap;
use std::net::IpAddr;

use needle_storage::model::Signal;
use needle_storage::{RawRequest, Retention};

use crate::boundaries::Plan;
use crate::open_records::EarlierPart;

/// Raise it when a release finds other records in a body than the release before it. Older nodes
/// of a cluster then leave such bodies to newer ones.
pub(crate) const READER_VERSION: u32 = 4;

/// The version of the reader that has accepted a request of logs. Versions 1 and 2 wrote none.
const READER: &str = "note.reader";
/// Marks the copy of a request that comes from the log. It is never stored.
const REPLAYED: &str = "note.replayed";
/// The records of earlier requests that a request continues, as JSON.
const CONTINUED: &str = "note.continued";
/// Marks a request whose records are accepted whatever their age is.
const ANY_AGE: &str = "note.any-age";
/// The plan by which replay reads a request, as JSON. It is never stored.
const PLAN: &str = "note.plan";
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
    let is_arriving = request.option(READER).is_some() && !is_replayed(request);
    let hasher = ahash::RandomState::with_seeds(5, 6, 7, 8);
    // A sum does not depend on the order of the options.
    let options = request.options.iter().map(|it| hasher.hash_one(it)).fold(0, u64::wrapping_add);
    is_arriving.then(|| hasher.hash_one((&request.tenant, &request.service, options)))
}

/// Makes the notes of a request that was decoded those that the log stores.
pub(crate) fn note_result(request: &mut RawRequest, continued: &[(usize, EarlierPart)]) {
    request.options.retain(|(name, _)| name != CLIENT);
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

/// Copies a request of the log, and notes the plan by which it is read.
pub(crate) fn with_plan(request: &RawRequest, plan: &Plan) -> RawRequest {
    let mut request = request.clone();
    let json = serde_json::to_string(plan).expect("a plan is a plain struct");
    request.options.push((PLAN.to_owned(), json));
    if !plan.has_limits {
        note_any_age(&mut request);
    }
    request
}

/// The plan by which a request is read.
pub(crate) fn plan(request: &RawRequest) -> Option<Plan> {
    serde_json::from_str(request.option(PLAN)?).ok()
}

/// Whether any reader before this one has accepted a request of logs.
pub(crate) fn is_of_older_reader(request: &RawRequest) -> bool {
    let version = request.option(READER).and_then(|version| version.parse().ok());
    is_replayed(request)
        && request.format.signal() == Signal::Logs
        && version < Some(READER_VERSION)
}

/// Whether a reader has accepted the request that made one record of each message of a protocol.
pub(crate) fn is_of_earlier_version(request: &RawRequest) -> bool {
    is_replayed(request) && request.option(READER).is_none()
}
