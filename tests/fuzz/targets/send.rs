//! Reads a file as `needle send` does. Each batch of JSON that it makes must be valid JSON, and
//! each batch of lines must be UTF-8.

use needle::fuzzing::{requests_of_file, whole_message_bytes};
use needle_storage::BodyFormat;
use needle_test_support::protocols::{jaeger, zipkin};
use serde::de::IgnoredAny;

use super::decoded::JSON_LOGS;
use crate::Target;
use crate::files::{log_samples, workload};
use crate::workload::Signal;

pub(super) const SEND: Target = Target {
    name: "send",
    read: send,
    seeds,
    // A compressed message of the Collector is decompressed as a whole.
    memory_bytes: 512 << 20,
    soak_runs: 5_000,
    ..JSON_LOGS
};

/// After this prefix, the input continues a line of JSON that is longer than a batch. It is a word,
/// so that few inputs have it.
const LONG_LINE: &[u8] = b"long line";

fn send(input: &[u8]) {
    let content = match input.strip_prefix(LONG_LINE) {
        Some(rest) => [&b"[{}"[..], &vec![b' '; 1 << 20], rest].concat(),
        None => input.to_vec(),
    };
    if let Some(whole) = whole_message_bytes(input) {
        assert_eq!(whole_message_bytes(&input[..whole]), Some(whole));
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    for request in requests_of_file(file.path()).unwrap_or_default() {
        match request.format {
            BodyFormat::OtlpLogsProtobuf | BodyFormat::OtlpTracesProtobuf => {}
            BodyFormat::TextLogs => assert!(str::from_utf8(&request.body).is_ok()),
            _ => assert!(serde_json::from_slice::<IgnoredAny>(&request.body).is_ok()),
        }
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let with_length = |message: &[u8]| [&(message.len() as u32).to_be_bytes(), message].concat();
    let in_utf16 = |ascii: &[u8]| {
        [0xff, 0xfe].into_iter().chain(ascii.iter().flat_map(|byte| [*byte, 0])).collect()
    };
    let otlp = br#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]},{}]}"#;
    let mut seeds = vec![
        zipkin(),
        jaeger(),
        otlp.into(),
        in_utf16(otlp),
        in_utf16(&zipkin()),
        zstd_frame(b"one\ntwo\n"),
        with_length(&zstd_frame(otlp)),
        workload(Signal::Spans).swap_remove(0),
        with_length(&workload(Signal::Logs)[0]),
        [LONG_LINE, br#",{"msg":"a \"}"},{"b":{}}]"#].concat(),
    ];
    seeds.extend(log_samples().map(|sample| sample[1..].to_vec()));
    seeds
}

/// Makes a zstd frame with one uncompressed block of at most 255 bytes (RFC 8878, section 3.1.1).
pub(super) fn zstd_frame(content: &[u8]) -> Vec<u8> {
    let length = u8::try_from(content.len()).unwrap();
    let block = (u32::from(length) << 3 | 1).to_le_bytes();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0x20, length], &block[..3], content].concat()
}
