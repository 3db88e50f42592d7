//! The request `Fetch` for one partition, in its versions 4 to 10 (Kafka protocol guide).
//!
//! It leaves the record batches as bytes. `rskafka` has only version 4, to which a broker refuses
//! topics that it compresses with zstd (KIP-110).

use std::io::{Read, Write};

use needle_ingest::KafkaFetch;
use rskafka::protocol::api_key::ApiKey;
use rskafka::protocol::api_version::{ApiVersion, ApiVersionRange};
use rskafka::protocol::messages::{
    ReadVersionedError, ReadVersionedType, RequestBody, WriteVersionedError, WriteVersionedType,
};
use rskafka::protocol::primitives::{Int8, Int16, Int32, Int64, NullableBytes, String_};
use rskafka::protocol::traits::{ReadType as _, WriteType as _};

/// A broker answers when it has the first number of bytes, or after the wait. It sends at most the
/// second number, but always one whole batch.
const BYTES_MIN: i32 = 256 << 10;
const BYTES_MAX: i32 = 1 << 20;
const WAIT_MS: i32 = 500;
const READ_COMMITTED: i8 = 1;

pub(super) struct Fetch {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
}

#[derive(Default)]
pub(super) struct Fetched {
    /// 0 if there is no error.
    pub(super) error: i16,
    pub(super) content: KafkaFetch,
}

impl RequestBody for Fetch {
    type ResponseBody = Fetched;
    const API_KEY: ApiKey = ApiKey::Fetch;
    const API_VERSION_RANGE: ApiVersionRange =
        ApiVersionRange::new(ApiVersion(Int16(4)), ApiVersion(Int16(10)));
    const FIRST_TAGGED_FIELD_IN_REQUEST_VERSION: ApiVersion = ApiVersion(Int16(12));
}

impl<W: Write> WriteVersionedType<W> for Fetch {
    fn write_versioned(&self, out: &mut W, version: ApiVersion) -> Result<(), WriteVersionedError> {
        let numbers = |out: &mut W, since: i16, numbers: &[i32]| {
            let mut numbers = numbers.iter().filter(|_| version.0.0 >= since);
            numbers.try_for_each(|number| Int32(*number).write(out))
        };
        // The client is no replica, and has no fetch session.
        numbers(out, 4, &[-1, WAIT_MS, BYTES_MIN, BYTES_MAX])?;
        Int8(READ_COMMITTED).write(out)?;
        numbers(out, 7, &[0, -1])?;
        // One topic with one partition.
        numbers(out, 4, &[1])?;
        String_(self.topic.clone()).write(out)?;
        numbers(out, 4, &[1, self.partition])?;
        // It knows neither the epoch of the leader nor, in 64 bits, the start of the log.
        numbers(out, 9, &[-1])?;
        Int64(self.offset).write(out)?;
        numbers(out, 5, &[-1, -1])?;
        numbers(out, 4, &[BYTES_MAX])?;
        // No topics leave a session.
        Ok(numbers(out, 7, &[0])?)
    }
}

impl<R: Read> ReadVersionedType<R> for Fetched {
    fn read_versioned(from: &mut R, version: ApiVersion) -> Result<Fetched, ReadVersionedError> {
        let (mut fetched, _throttle_ms) = (Fetched::default(), Int32::read(from)?);
        if version.0.0 >= 7 {
            (fetched.error, _) = (Int16::read(from)?.0, Int32::read(from)?);
        }
        // A broker that enforces a quota answers without topics.
        for _ in 0..Int32::read(from)?.0 {
            String_::read(from)?;
            for _ in 0..Int32::read(from)?.0 {
                (_, fetched.error) = (Int32::read(from)?, Int16::read(from)?.0);
                // The high watermark, the last stable offset, and the start of the log.
                for _ in 0..if version.0.0 >= 5 { 3 } else { 2 } {
                    Int64::read(from)?;
                }
                for _ in 0..Int32::read(from)?.0 {
                    fetched.content.aborted.push((Int64::read(from)?.0, Int64::read(from)?.0));
                }
                fetched.content.batches = NullableBytes::read(from)?.0.unwrap_or_default().into();
            }
        }
        Ok(fetched)
    }
}
