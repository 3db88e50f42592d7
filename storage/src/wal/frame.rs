//! One frame of the log: a request as received, compressed, under two checksums.
//!
//! ```text
//! offset  size  field (little-endian)
//!      0     4  magic "NDLF"
//!      4     1  version of the frame format, 3; 2 has no options, 1 no time zone either
//!      5     1  body format (`BodyFormat`)
//!      6     2  zero
//!      8     8  sequence
//!     16     8  record id of the first record
//!     24     4  number of records
//!     28     4  payload bytes, compressed
//!     32     4  payload bytes, uncompressed
//!     36     4  CRC-32 of the compressed payload
//!     40     8  arrival, nanoseconds since the epoch
//!     48    16  digest for deduplication; zero: exempt
//!     64     4  number of earlier frames in the same write
//!     68     4  CRC-32 of bytes 0 to 67
//!     72        payload, zstd: u16 length and tenant, u16 length and service (0xffff: none),
//!               u16 length and time zone (0xffff: none), u32 number of options, for each a u32
//!               length and name and a u32 length and value, body
//! ```

use std::cell::Cell;
use std::io::Read as _;

use bytes::{Buf as _, Bytes};
use zstd::bulk::Compressor;

use super::SeqNo;
use super::request::{BodyFormat, RawRequest};
use crate::model::{RecordId, Tenant, UnixNanos};

const MAGIC: &[u8; 4] = b"NDLF";
pub(crate) const VERSION: u8 = 3;
/// The version whose payload has no options. A request without options is written in it.
const VERSION_WITHOUT_OPTIONS: u8 = 2;
/// The version whose payload has no time zone.
const VERSION_WITHOUT_ZONE: u8 = 1;
pub(super) const HEADER_BYTES: usize = 72;
/// The length that marks an absent text.
const ABSENT: u16 = u16::MAX;
/// The log is written once and rarely read, so CPU time matters more than size. A negative level
/// builds no Huffman table (`ZSTD_literalsCompressionIsDisabled` in zstd).
const COMPRESSION_LEVEL: i32 = -1;

/// Requests of many records rarely compress by more than this factor.
const EXPANSION_USUAL: usize = 16;

/// A 128-bit hash of the content of a request; equal requests have equal digests.
pub(crate) type RequestDigest = [u8; 16];

/// A frame whose payload is still compressed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    version: u8,
    pub(crate) sequence: SeqNo,
    pub(crate) record_first: RecordId,
    pub(crate) record_count: u32,
    pub(crate) digest: Option<RequestDigest>,
    format: BodyFormat,
    arrival: UnixNanos,
    payload_bytes: u32,
    payload: Bytes,
}

/// The result of reading at a position where a frame should begin.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FrameReadResult {
    /// A complete frame, and its length.
    Frame(Box<Frame>, usize),
    /// Zeros: nothing was written here.
    Blank,
    /// No complete frame.
    Damaged,
}

impl Frame {
    /// The frame of a request. Its sequence number and record ids are assigned when it is
    /// committed.
    pub(crate) fn new(
        request: &RawRequest,
        record_count: u32,
        digest: Option<RequestDigest>,
    ) -> std::io::Result<Frame> {
        let envelope = envelope(request);
        let payload = Bytes::from(compressed([&envelope, &request.body])?);
        let too_large = |_| std::io::Error::other("request larger than a frame can hold (4 GiB)");
        Ok(Frame {
            version: if request.options.is_empty() { VERSION_WITHOUT_OPTIONS } else { VERSION },
            sequence: SeqNo(0),
            record_first: RecordId(0),
            record_count,
            digest,
            format: request.format,
            arrival: request.arrival,
            payload_bytes: u32::try_from(envelope.len() + request.body.len()).map_err(too_large)?,
            payload: u32::try_from(payload.len()).map(|_| payload).map_err(too_large)?,
        })
    }

    /// The request in the frame.
    pub(crate) fn request(&self) -> std::io::Result<RawRequest> {
        let damaged =
            || std::io::Error::other("frame payload does not match the documented format");
        let payload = self.decompressed()?;
        let mut rest = payload.clone();
        let mut text = |absent: Option<u16>| -> std::io::Result<Option<String>> {
            let length =
                rest.get(..2).map(|b| u16::from_le_bytes([b[0], b[1]])).ok_or_else(damaged)?;
            rest = rest.slice(2..);
            if Some(length) == absent {
                return Ok(None);
            }
            let bytes = rest.get(..usize::from(length)).ok_or_else(damaged)?;
            let text = std::str::from_utf8(bytes).map_err(|_| damaged())?.to_owned();
            rest = rest.slice(usize::from(length)..);
            Ok(Some(text))
        };
        let tenant = text(None)?.ok_or_else(damaged)?;
        let service = text(Some(ABSENT))?;
        let timezone =
            if self.version == VERSION_WITHOUT_ZONE { None } else { text(Some(ABSENT))? };
        let options = if self.version > VERSION_WITHOUT_OPTIONS {
            take_options(&mut rest).ok_or_else(damaged)?
        } else {
            Vec::new()
        };
        Ok(RawRequest {
            tenant: Tenant::new(&tenant).map_err(std::io::Error::other)?,
            format: self.format,
            arrival: self.arrival,
            service,
            timezone,
            options,
            body: rest,
        })
    }

    /// The payload. The length in the header is only a hint for the first allocation, so that a
    /// damaged header cannot allocate more memory than the payload fills.
    fn decompressed(&self) -> std::io::Result<Bytes> {
        let length = self.payload_bytes as usize;
        let mut payload = Vec::with_capacity(length.min(EXPANSION_USUAL * self.payload.len()));
        let decoder = zstd::stream::Decoder::with_buffer(self.payload.as_ref())?;
        decoder.take(u64::from(self.payload_bytes) + 1).read_to_end(&mut payload)?;
        if payload.len() != length {
            return Err(std::io::Error::other(format!(
                "frame payload is not {length} bytes long, as its header says"
            )));
        }
        Ok(payload.into())
    }

    /// When the request arrived.
    pub(crate) fn arrival(&self) -> UnixNanos {
        self.arrival
    }

    /// The request as an entry of the deduplication window; none if it is exempt.
    pub(crate) fn seen(&self) -> Option<AcceptedRequest> {
        self.digest.map(|digest| AcceptedRequest {
            digest,
            arrival: self.arrival,
            records: self.record_count,
        })
    }

    /// The id that the first record of the next frame gets.
    pub(crate) fn record_next(&self) -> RecordId {
        RecordId(self.record_first.0 + u64::from(self.record_count))
    }

    /// The same frame with an empty payload.
    pub(crate) fn without_payload(&self) -> Frame {
        Frame { payload: Bytes::new(), ..self.clone() }
    }

    /// The length of its payload when it is decompressed.
    pub(crate) fn payload_bytes(&self) -> usize {
        self.payload_bytes as usize
    }

    /// Its length in the log.
    pub(crate) fn bytes(&self) -> usize {
        HEADER_BYTES + self.payload.len()
    }

    /// Appends the frame's bytes.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        self.write_as_part(0, out);
    }

    /// The bytes of frames that the log writes and syncs at once.
    pub(super) fn one_write(frames: &[Frame]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(frames.iter().map(Frame::bytes).sum());
        (0..).zip(frames).for_each(|(earlier, frame)| frame.write_as_part(earlier, &mut bytes));
        bytes
    }

    /// The first frame of the write that has the frame with this valid header.
    pub(super) fn first_of_write(header: &[u8]) -> SeqNo {
        let earlier = u32::from_le_bytes(field(header, 64));
        SeqNo(u64::from_le_bytes(field(header, 8)).saturating_sub(earlier.into()))
    }

    fn write_as_part(&self, earlier_frames: u32, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend(MAGIC);
        out.extend([self.version, self.format as u8, 0, 0]);
        out.extend(self.sequence.0.to_le_bytes());
        out.extend(self.record_first.0.to_le_bytes());
        out.extend(self.record_count.to_le_bytes());
        out.extend((self.payload.len() as u32).to_le_bytes());
        out.extend(self.payload_bytes.to_le_bytes());
        out.extend(crc32fast::hash(&self.payload).to_le_bytes());
        out.extend(self.arrival.0.to_le_bytes());
        out.extend(self.digest.unwrap_or_default());
        out.extend(earlier_frames.to_le_bytes());
        let crc = crc32fast::hash(&out[start..]);
        out.extend(crc.to_le_bytes());
        out.extend(&self.payload);
    }

    /// Reads the frame at the start of `bytes`.
    pub(crate) fn parse(bytes: &Bytes) -> FrameReadResult {
        let Some(header) = bytes.get(..HEADER_BYTES) else {
            return if bytes.iter().all(|byte| *byte == 0) {
                FrameReadResult::Blank
            } else {
                FrameReadResult::Damaged
            };
        };
        if header.iter().all(|byte| *byte == 0) {
            return FrameReadResult::Blank;
        }
        let Some(mut frame) = Frame::parse_header(header) else { return FrameReadResult::Damaged };
        let u32_at = |at| u32::from_le_bytes(field(header, at));
        let end = HEADER_BYTES + u32_at(28) as usize;
        let Some(payload) = bytes.get(HEADER_BYTES..end) else { return FrameReadResult::Damaged };
        if crc32fast::hash(payload) != u32_at(36) {
            return FrameReadResult::Damaged;
        }
        frame.payload = bytes.slice(HEADER_BYTES..end);
        FrameReadResult::Frame(Box::new(frame), end)
    }

    /// Reads the header of a frame; the payload stays empty. None if it does not match its
    /// checksum.
    pub(crate) fn parse_header(header: &[u8]) -> Option<Frame> {
        let header = header.get(..HEADER_BYTES)?;
        let u32_at = |at| u32::from_le_bytes(field(header, at));
        let u64_at = |at| u64::from_le_bytes(field(header, at));
        let version = header[4];
        let readable = (VERSION_WITHOUT_ZONE..=VERSION).contains(&version);
        if &header[..4] != MAGIC || !readable || crc32fast::hash(&header[..68]) != u32_at(68) {
            return None;
        }
        let digest: RequestDigest = field(header, 48);
        Some(Frame {
            version,
            sequence: SeqNo(u64_at(8)),
            record_first: RecordId(u64_at(16)),
            record_count: u32_at(24),
            digest: Some(digest).filter(|digest| *digest != RequestDigest::default()),
            format: BodyFormat::from_number(header[5])?,
            arrival: UnixNanos(u64_at(40)),
            payload_bytes: u32_at(32),
            payload: Bytes::new(),
        })
    }

    /// The first position in `bytes`, at or after `from`, that has a frame's magic.
    pub(super) fn find_magic(bytes: &[u8], from: usize) -> Option<usize> {
        memchr::memmem::find(bytes.get(from..)?, MAGIC).map(|at| from + at)
    }
}

/// The bytes of a header field.
fn field<const N: usize>(header: &[u8], at: usize) -> [u8; N] {
    header[at..at + N].try_into().expect("the header has all fields")
}

/// Compresses each part where it is, because a stream would first copy it. A decoder reads
/// consecutive frames of zstd as one content (RFC 8878, 3.1).
fn compressed(parts: [&[u8]; 2]) -> std::io::Result<Vec<u8>> {
    thread_local! {
        /// For a request of ten lines, a new context costs a third as much as the compression.
        static UNUSED: Cell<Option<Compressor<'static>>> = const { Cell::new(None) };
    }
    let mut compressor = UNUSED.take().map_or_else(|| Compressor::new(COMPRESSION_LEVEL), Ok)?;
    let bytes_max = parts.iter().map(|part| zstd::zstd_safe::compress_bound(part.len())).sum();
    let mut payload = Vec::with_capacity(bytes_max);
    for part in parts {
        let end = payload.len() as u64;
        let mut rest = std::io::Cursor::new(&mut payload);
        rest.set_position(end);
        compressor.compress_to_buffer(part, &mut rest)?;
    }
    UNUSED.set(Some(compressor));
    payload.shrink_to_fit();
    Ok(payload)
}

/// The part of the payload that precedes the body.
fn envelope(request: &RawRequest) -> Vec<u8> {
    let mut envelope = Vec::new();
    for text in
        [Some(request.tenant.as_str()), request.service.as_deref(), request.timezone.as_deref()]
    {
        envelope.extend(text.map_or(ABSENT, |text| text.len() as u16).to_le_bytes());
        envelope.extend(text.unwrap_or_default().as_bytes());
    }
    if !request.options.is_empty() {
        envelope.extend((request.options.len() as u32).to_le_bytes());
        for text in request.options.iter().flat_map(|(name, value)| [name, value]) {
            envelope.extend((text.len() as u32).to_le_bytes());
            envelope.extend(text.as_bytes());
        }
    }
    envelope
}

/// Takes the options from the start of `rest`; none if they are cut or not UTF-8.
fn take_options(rest: &mut Bytes) -> Option<Vec<(String, String)>> {
    let count = rest.try_get_u32_le().ok()?;
    let mut text = || {
        let length = rest.try_get_u32_le().ok()? as usize;
        let text = std::str::from_utf8(rest.get(..length)?).ok()?.to_owned();
        rest.advance(length);
        Some(text)
    };
    (0..count).map(|_| Some((text()?, text()?))).collect()
}

/// A recently accepted request: another one with the same digest is a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AcceptedRequest {
    pub(crate) digest: RequestDigest,
    pub(crate) arrival: UnixNanos,
    pub(crate) records: u32,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A request that arrived at 7 ns.
    fn request(body: &[u8], service: Option<String>, timezone: Option<String>) -> RawRequest {
        let body = Bytes::copy_from_slice(body);
        RawRequest {
            tenant: Tenant::default(),
            format: BodyFormat::JsonLogs,
            arrival: UnixNanos(7),
            service,
            timezone,
            options: Vec::new(),
            body,
        }
    }

    fn frame(request: &RawRequest, digest: Option<RequestDigest>) -> Frame {
        let mut frame = Frame::new(request, 3, digest).unwrap();
        frame.sequence = SeqNo(5);
        frame.record_first = RecordId(9);
        assert_eq!(frame.request().unwrap(), *request);
        frame
    }

    /// A frame as the first version wrote it.
    const OF_VERSION_1: &str = "4e444c46010500000500000000000000090000000000000003000000260000001d000000009f52c4\
        07000000000000000707070707070707070707070707070700000000910bce77\
        28b52ffd0048e90000070064656661756c74040073686f707b226d7367223a2270616964227d";

    #[test]
    fn a_frame_of_the_first_version_is_read_and_written_unchanged() {
        let digits = OF_VERSION_1.as_bytes().chunks(2);
        let bytes: Vec<u8> = digits
            .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
            .collect();
        let FrameReadResult::Frame(frame, length) = Frame::parse(&bytes.clone().into()) else {
            panic!("it is not read")
        };
        assert_eq!(
            (frame.sequence, frame.record_first, frame.digest, length),
            (SeqNo(5), RecordId(9), Some([7; 16]), bytes.len())
        );
        assert_eq!(
            frame.request().unwrap(),
            request(br#"{"msg":"paid"}"#, Some("shop".to_owned()), None)
        );
        let mut again = Vec::new();
        frame.write(&mut again);
        assert_eq!(again, bytes);
    }

    proptest! {
        #[test]
        fn a_frame_reads_back(
            body: Vec<u8>,
            service: Option<String>,
            timezone: Option<String>,
            options in prop::collection::vec(any::<(String, String)>(), 0..3),
            digest in prop::option::of(prop::array::uniform16(1u8..)),
        ) {
            let frame = frame(&RawRequest { options, ..request(&body, service, timezone) }, digest);
            let mut bytes = Vec::new();
            frame.write(&mut bytes);
            prop_assert_eq!(bytes.len(), frame.bytes());
            let length = bytes.len();
            prop_assert_eq!(Frame::parse(&bytes.into()), FrameReadResult::Frame(Box::new(frame), length));
        }

        #[test]
        fn a_flipped_bit_is_detected(body: Vec<u8>, at: prop::sample::Index, bit in 0..8) {
            let mut bytes = Vec::new();
            frame(&request(&body, None, None), None).write(&mut bytes);
            let at = at.index(bytes.len());
            bytes[at] ^= 1u8 << bit;
            prop_assert_eq!(Frame::parse(&bytes.into()), FrameReadResult::Damaged);
        }
    }
}
