//! Reads a log file. Its parts must follow each other without gaps, and every request in it must be
//! decoded or rejected. Also reads the log objects of a cluster, and the bodies of frames.

use std::sync::LazyLock;

use bytes::Bytes;
use needle_ingest::{IngestSettings, decoder};
use needle_storage::fuzzing::{self, LogPiece};
use needle_storage::model::RecordsView;
use needle_storage::{BodyFormat, RawRequest, SharedDecoder};

use super::decoded::every_record;
use super::protocols::stored_bodies;
use super::{decode_request, request, same};
use crate::files::{Kind, of_store, workload};
use crate::workload::Signal;
use crate::{Target, fix_checksums};

pub(super) const LOG: Target = Target {
    name: "log",
    read: log,
    seeds: || of_store(Kind::Log),
    words: &["NDLF\x03", "NDLF\x02", "NDLWAL01", "NDLF\x01", "(\u{b5}/\u{fd}"],
    bytes_max: 12 << 10,
    // A frame can be compressed by a factor of 100 and more. The page on the file format describes
    // up to which length the uncompressed size is trusted.
    memory_bytes: 8 << 20,
    soak_runs: 20_000,
};
pub(super) const LOG_OBJECT: Target =
    Target { name: "log_object", read: log_object, seeds: object_seeds, ..LOG };
pub(super) const LOG_BODY: Target =
    Target { name: "log_body", read: log_body, seeds: body_seeds, bytes_max: 16 << 10, ..LOG };

static DECODER: LazyLock<SharedDecoder> = LazyLock::new(|| decoder(&IngestSettings::default()));

/// The number of records that the frame of a body states.
const RECORD_IDS: u32 = 8;
const HEADER_BYTES: usize = 8;

fn log(input: &[u8]) {
    let Some(bytes) = fix_checksums::chosen(input, fix_checksums::log).map(Bytes::from) else {
        return;
    };
    let (pieces, end) = fuzzing::log(&bytes);
    let mut at = HEADER_BYTES.min(bytes.len());
    for piece in &pieces {
        match piece {
            LogPiece::Frame(length, request) => {
                at += length;
                if let Ok(request) = request {
                    drop(decode_request(request));
                }
            }
            LogPiece::Damaged(range) => {
                same(&at, &range.start, "where damaged bytes begin");
                at = range.end;
            }
            LogPiece::Torn(range) => {
                same(&(at, bytes.len()), &(range.start, range.end), "where the torn end is");
            }
        }
    }
    same(&at, &end, "where the next frame goes");
}

fn log_object(input: &[u8]) {
    let Some(bytes) = fix_checksums::chosen(input, fix_checksums::log) else { return };
    let Ok(content) = fuzzing::log_object(bytes.into()) else { return };
    let (description, requests) = &content;
    let written = fuzzing::log_object_of(description, requests).unwrap();
    same(&fuzzing::log_object(written.into()), &Ok(content), "an object that was written again");
}

fn object_seeds() -> Vec<Vec<u8>> {
    let plain = request(BodyFormat::TextLogs, b"paid");
    let with_options = RawRequest {
        service: Some("shop".to_owned()),
        timezone: Some("Europe/Berlin".to_owned()),
        options: vec![("attr.a".to_owned(), "b".to_owned())],
        ..plain.clone()
    };
    let object = fuzzing::log_object_of("{}", &[plain, with_options]).unwrap();
    [0, 1].map(|first| [&[first], object.as_slice()].concat()).into()
}

/// Decodes a body as replay does. The first byte is the number of its format.
fn log_body(input: &[u8]) {
    let Some((first, body)) = input.split_first() else { return };
    let Some(format) = BodyFormat::from_number(*first) else { return };
    if let Ok(Some(decoded)) = fuzzing::replayed(request(format, body), RECORD_IDS, &DECODER) {
        let records = every_record(&RecordsView::new(decoded.signal, &decoded.records));
        assert!(records.len() <= RECORD_IDS as usize, "it has more records than ids");
    }
}

fn body_seeds() -> Vec<Vec<u8>> {
    let mut bodies = stored_bodies();
    // Replay joins lines if there are more records than ids.
    bodies.push((BodyFormat::TextLogs, b"12:00:00 INFO paid\n".repeat(RECORD_IDS as usize + 2)));
    for (format, signal) in [
        (BodyFormat::OtlpLogsProtobuf, Signal::Logs),
        (BodyFormat::OtlpTracesProtobuf, Signal::Spans),
    ] {
        let sent = request(format, &workload(signal)[0]);
        let changed = fuzzing::changed_request(&sent, &decode_request(&sent).unwrap()).unwrap();
        bodies.push((changed.format, changed.body.into()));
    }
    bodies.into_iter().map(|(format, body)| [vec![format as u8], body].concat()).collect()
}
