//! Reads the record batches that a broker returns (Kafka documentation, "Message Format").
//!
//! The reader of `rskafka` fails at a header without a value, and decompresses without a limit.

use bytes::{Buf as _, Bytes};

use super::KafkaMessage;
use crate::compression::Compression;
use crate::decode::DecodeError;
use crate::error::IngestError;
use crate::tenant_limits::ByteReservation;

/// After so many bytes of records, the other batches are left to the next fetch.
const RECORDS_BYTES: usize = 4 << 20;
/// The records and headers of one batch.
const ELEMENTS_MAX: usize = 1 << 20;
/// From the epoch of the leader to the number of records.
const HEAD_BYTES: usize = 49;

/// The bits of the attributes of a batch.
const CODEC: i16 = 0b111;
const HAS_APPEND_TIME: i16 = 1 << 3;
const IS_TRANSACTIONAL: i16 = 1 << 4;
const IS_CONTROL: i16 = 1 << 5;

/// What a broker has returned for a partition.
#[derive(Clone, Debug, Default)]
pub struct KafkaFetch {
    /// The offset that was asked for. The first batch may begin before it.
    pub offset: i64,
    /// Record batches. The last may be cut.
    pub batches: Bytes,
    /// The producer and the first offset of each aborted transaction among them.
    pub aborted: Vec<(i64, i64)>,
}

/// The messages of a fetch, and the offset behind them. Fails only if memory is short.
pub(crate) fn read(
    KafkaFetch { offset: from, mut batches, mut aborted }: KafkaFetch,
    limit: usize,
    in_flight: &mut ByteReservation,
) -> Result<(Vec<KafkaMessage>, i64), IngestError> {
    let (mut messages, mut next, mut bytes) = (Vec::new(), from, 0);
    while bytes < RECORDS_BYTES
        && let Some((base, batch)) = cut(&mut batches)
    {
        let head = Head::of(base, &batch);
        let read = head.as_ref().map_err(|reason| damaged(reason)).and_then(|head| {
            let is_own =
                |&(producer, first): &(i64, i64)| producer == head.producer && first <= base;
            if head.attributes & IS_CONTROL != 0 {
                // The mark ends the transaction of its producer.
                aborted.retain(|it| !is_own(it));
                return Ok(Vec::new());
            } else if head.attributes & IS_TRANSACTIONAL != 0 && aborted.iter().any(is_own) {
                return Ok(Vec::new());
            }
            let records = decompress(head, batch.slice(HEAD_BYTES..), limit, in_flight)?;
            bytes += records.len();
            head.messages(&records).ok_or_else(|| damaged("its records are not valid"))
        });
        // A damaged batch ends before the next one. Without that, each of its offsets is fetched.
        let (first, behind) =
            (base.max(next), batches.first_chunk().copied().map(i64::from_be_bytes));
        let guessed = behind.map_or(first, |behind| behind.saturating_sub(1).max(first));
        let last = head.as_ref().map_or(guessed, |head| head.last);
        let offsets =
            usize::try_from(last.saturating_sub(first)).map_or(1, |it| it.min(ELEMENTS_MAX) + 1);
        match read {
            Ok(read) => messages.extend(read.into_iter().filter(|it| it.offset >= from)),
            Err(error) if error.is_temporary() => return Err(error),
            Err(error) => messages.push(KafkaMessage {
                offset: last,
                unreadable: Some((head.map_or(offsets, |head| head.count), error.to_string())),
                ..KafkaMessage::default()
            }),
        }
        next = next.max(last.saturating_add(1));
    }
    Ok((messages, next))
}

fn damaged(reason: &str) -> IngestError {
    DecodeError::Protocol(format!("a batch of Kafka cannot be read: {reason}")).into()
}

/// Takes a whole batch, and returns it with its first offset.
fn cut(batches: &mut Bytes) -> Option<(i64, Bytes)> {
    let (base, length) = (batches.try_get_i64().ok()?, batches.try_get_u32().ok()? as usize);
    (length <= batches.len()).then(|| (base, batches.split_to(length)))
}

struct Head {
    base: i64,
    last: i64,
    attributes: i16,
    /// The time of the first record, and the latest time.
    times_ms: [i64; 2],
    producer: i64,
    count: usize,
}

impl Head {
    fn of(base: i64, batch: &[u8]) -> Result<Head, &'static str> {
        if batch.len() < HEAD_BYTES || batch[4] != 2 {
            return Err("it has the format of Kafka before 0.11");
        }
        let mut rest = &batch[5..];
        if rest.get_u32() != crc32c::crc32c(rest) {
            return Err("its checksum is wrong");
        }
        let (attributes, last) = (rest.get_i16(), base.saturating_add(rest.get_i32().into()));
        let (times_ms, producer) = ([rest.get_i64(), rest.get_i64()], rest.get_i64());
        rest.advance(6);
        Ok(Head { base, last, attributes, times_ms, producer, count: rest.get_u32() as usize })
    }

    fn messages(&self, mut records: &[u8]) -> Option<Vec<KafkaMessage>> {
        let (mut messages, mut left) = (Vec::new(), ELEMENTS_MAX.checked_sub(self.count)?);
        for _ in 0..self.count {
            // Its first byte has no meaning yet.
            let record = &mut sized(&mut records)?.get(1..)?;
            let own_time = self.times_ms[0].saturating_add(varint(record)?);
            let offset = self.base.checked_add(varint(record)?).filter(|it| *it <= self.last)?;
            let (key, value) = (sized(record)?.into(), sized(record)?.into());
            let count = usize::try_from(varint(record)?).ok()?;
            left = left.checked_sub(count)?;
            let mut header =
                || Some((String::from_utf8_lossy(sized(record)?).into(), sized(record)?.into()));
            let headers = (0..count).map(|_| header()).collect::<Option<_>>()?;
            let is_own = self.attributes & HAS_APPEND_TIME == 0;
            let time_ms = if is_own { own_time } else { self.times_ms[1] };
            messages.push(KafkaMessage { offset, time_ms, key, value, headers, unreadable: None });
        }
        Some(messages)
    }
}

/// A number in the zigzag encoding of protobuf.
fn varint(rest: &mut &[u8]) -> Option<i64> {
    let number = prost::encoding::decode_varint(rest).ok()?;
    Some((number >> 1) as i64 ^ -((number & 1) as i64))
}

/// Bytes behind their length. The length -1 is null, which is read as empty.
fn sized<'r>(rest: &mut &'r [u8]) -> Option<&'r [u8]> {
    let length = usize::try_from(varint(rest)?.max(0)).ok()?;
    rest.split_off(..length)
}

fn decompress(
    head: &Head,
    mut records: Bytes,
    limit: usize,
    in_flight: &mut ByteReservation,
) -> Result<Bytes, IngestError> {
    use Compression::{Gzip, Identity, Lz4, Snappy, Zstd};
    let codecs = [Identity, Gzip, Snappy, Lz4, Zstd];
    let codec = codecs.get((head.attributes & CODEC) as usize);
    let codec = *codec.ok_or_else(|| damaged("its compression is unknown"))?;
    if codec != Snappy || !records.starts_with(b"\x82SNAPPY\0") {
        return codec.decompress(records, limit, in_flight);
    }
    // Java's client writes a header of 16 bytes, and then each block behind its length
    // (xerial/snappy-java, `SnappyOutputStream`).
    records.advance(records.len().min(16));
    let mut all = Vec::new();
    while let Ok(length) = records.try_get_u32() {
        let block = records.split_to(records.len().min(length as usize));
        all.extend(Snappy.decompress(block, limit - all.len(), in_flight)?);
        in_flight.grow(all.len())?;
    }
    Ok(all.into())
}

#[cfg(test)]
mod tests {
    use needle_storage::model::Tenant;

    use super::*;
    use crate::settings::IngestSettings;
    use crate::tenant_limits::TenantLimits;

    /// A batch of the producer 7 with two records. Each has a null key and a null header.
    fn batch(base: i64, attributes: i16, pack: fn(Vec<u8>) -> Vec<u8>) -> Vec<u8> {
        let record = |at: u8| [20, 0, 2 * at, 2 * at, 1, 2, b'a' + at, 2, 2, b'h', 1];
        let numbers = [1_000_i64, 5_000, 7].map(i64::to_be_bytes).concat();
        let records = pack([record(0), record(1)].concat());
        let head = [&attributes.to_be_bytes()[..], &[0, 0, 0, 1], &numbers, &[0; 9], &[2]];
        crate::fuzzing::kafka_batch(base, &[head.concat(), records].concat())
    }

    fn plain(base: i64, attributes: i16) -> Vec<u8> {
        batch(base, attributes, |records| records)
    }

    /// Each message as `offset:value@time`, and the next offset.
    fn shown(offset: i64, batches: &[Vec<u8>], aborted: Vec<(i64, i64)>) -> String {
        let limits = TenantLimits::of(&IngestSettings::default());
        let fetch = KafkaFetch { offset, batches: batches.concat().into(), aborted };
        let (messages, next) =
            read(fetch, 100, &mut limits.empty_reservation(&Tenant::default())).unwrap();
        let show = |it: KafkaMessage| match it.unreadable {
            Some((count, _)) => format!("{count} lost "),
            None => format!("{}:{}@{} ", it.offset, it.value[0] as char, it.time_ms),
        };
        format!("{}next {next}", String::from_iter(messages.into_iter().map(show)))
    }

    #[test]
    fn reading_begins_at_the_offset_and_ends_before_a_cut_batch() {
        let batches = [plain(0, 0), plain(2, HAS_APPEND_TIME), plain(4, 0)[..30].to_vec()];
        assert_eq!(shown(1, &batches, Vec::new()), "1:b@1001 2:a@5000 3:b@5000 next 4");
        assert_eq!(shown(9, &[], Vec::new()), "next 9");
    }

    #[test]
    fn an_aborted_transaction_and_its_mark_are_no_messages() {
        let kinds = [IS_TRANSACTIONAL, IS_CONTROL, IS_TRANSACTIONAL];
        let batches = [0, 1, 2].map(|at| plain(2 * at as i64, kinds[at]));
        assert_eq!(shown(0, &batches, vec![(7, 0), (8, 0)]), "4:a@1000 5:b@1001 next 6");
    }

    #[test]
    fn a_batch_that_cannot_be_read_stops_nothing() {
        let mut flipped = plain(0, 0);
        flipped[40] ^= 1;
        let large = batch(2, 4, |_| zstd::encode_all(&[0; 101][..], 1).unwrap());
        let java = batch(4, 2, |records| {
            let block = snap::raw::Encoder::new().compress_vec(&records).unwrap();
            [&b"\x82SNAPPY\0"[..], &[0; 11], &[block.len() as u8], &block].concat()
        });
        let read = shown(0, &[flipped, large, java], Vec::new());
        assert_eq!(read, "2 lost 2 lost 4:a@1000 5:b@1001 next 6");
    }
}
