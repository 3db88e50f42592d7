//! Entry points for fuzzing (`tests/fuzz`): the parsers of streams, datagrams and Kafka messages,
//! each for bytes in memory. Other code should not use them.

use std::net::Ipv4Addr;

use bytes::Bytes;
use needle_storage::BodyFormat;
use needle_storage::model::Tenant;

use crate::settings::IngestSettings;
use crate::sources::drivers::batch::{Body, MESSAGE};
use crate::sources::kafka::{self, KafkaMessage, KafkaRun};
use crate::sources::{Cut, Source};
use crate::tenant_limits::TenantLimits;

/// The messages of a stream that arrives in pieces of this length. None stands for a message that
/// is too large, and for the rest of a stream that cannot be read.
pub fn cut(
    source: &Source,
    settings: &IngestSettings,
    stream: &[u8],
    piece_bytes: usize,
) -> Vec<Option<Bytes>> {
    let Some(framing) = source.stream.as_ref().map(|it| it.framing) else { return Vec::new() };
    let (mut framing, mut messages, mut at) = (framing(settings), Vec::new(), 0);
    let ends = (piece_bytes..stream.len()).step_by(piece_bytes).chain([stream.len()]);
    for (end, is_last) in ends.map(|end| (end, false)).chain([(stream.len(), true)]) {
        while at < end {
            let buffer = &stream[at..end];
            at += match framing.cut(buffer, is_last) {
                Cut::More if !is_last => break,
                Cut::More | Cut::Invalid(_) => return [messages, vec![None]].concat(),
                Cut::Skip(bytes) => bytes,
                Cut::TooLarge(bytes) => {
                    messages.push(None);
                    bytes
                }
                Cut::Message(content, bytes) => {
                    messages.push(Some(Bytes::copy_from_slice(&buffer[content])));
                    bytes
                }
            };
        }
    }
    messages
}

/// The messages that datagrams make.
pub fn joined<'d>(source: &Source, sent: impl Iterator<Item = &'d [u8]>) -> Vec<Bytes> {
    let Some(mut datagrams) = source.datagrams.map(|new| new()) else { return Vec::new() };
    sent.filter_map(|datagram| datagrams.add(Ipv4Addr::LOCALHOST.into(), datagram)).collect()
}

/// The body that the log stores for those of the messages that can be unpacked.
pub fn batch(
    source: &Source,
    settings: &IngestSettings,
    messages: impl Iterator<Item = Bytes>,
) -> Option<(BodyFormat, Vec<u8>)> {
    let (stream, mut body) = (source.stream.as_ref()?, Body::default());
    let mut in_flight = TenantLimits::of(settings).empty_reservation(&Tenant::default());
    let unpack = |sent| (stream.unpack)(sent, settings.request_bytes_max, &mut in_flight).ok();
    messages.filter_map(unpack).for_each(|it| body.push(MESSAGE, &it.message));
    Some((stream.format, body.bytes))
}

/// The bodies that the log stores for messages of Kafka.
pub fn kafka_bodies(messages: Vec<KafkaMessage>) -> Vec<(BodyFormat, Vec<u8>)> {
    let run = KafkaRun { topic: String::new(), partition: 0, messages };
    kafka::requests(&[run], usize::MAX).into_iter().map(|it| (it.format, it.body.bytes)).collect()
}
