//! Decompresses a body. The size is limited per request and by the bytes that all requests together
//! may hold in memory.

use std::io::{self, Read};

use bytes::Bytes;
use flate2::{Decompress, FlushDecompress, Status};
use http::header::CONTENT_ENCODING;
use http::{HeaderMap, HeaderValue};

use crate::body_buffer::BodyBuffer;
use crate::error::IngestError;
use crate::tenant_limits::ByteReservation;

/// The largest window that zstd bodies may have: 64 MiB. `zstd -22` needs 128 MiB and is rejected.
const ZSTD_WINDOW_LOG_MAX: u32 = 26;
/// The first bytes of a framed snappy stream (google/snappy, framing_format.txt, section 4.1).
const SNAPPY_STREAM: &[u8] = b"\xff\x06\x00\x00sNaPpY";

/// Decompressing one byte takes about as long as decoding this many uncompressed ones.
pub(crate) const EXPANSION: usize = 8;

/// The compression of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compression {
    Identity,
    Gzip,
    /// zlib (RFC 1950), which HTTP calls deflate (RFC 9110, section 8.4.1.2), or raw deflate, which
    /// some clients send under the same name.
    Zlib,
    Zstd,
    /// One block or a framed stream. Collectors send the framed form under the name of the block
    /// form (opentelemetry-collector, config/confighttp/compression.go, `snappyHandler`).
    Snappy,
    Lz4,
    /// The one that [`Compression::of_start`] finds.
    Detected,
}

impl Compression {
    pub(crate) fn of(headers: &HeaderMap) -> Result<Compression, IngestError> {
        Compression::named(headers.get(CONTENT_ENCODING))
    }

    /// The compression of JSON that may be gzip (RFC 1952, section 2.3.1) or zlib.
    pub(crate) fn of_start(body: &[u8]) -> Compression {
        match body {
            [0x1f, 0x8b, ..] => Compression::Gzip,
            _ if is_zlib(body) => Compression::Zlib,
            _ => Compression::Identity,
        }
    }

    /// Parses the value of a `Content-Encoding` header. Without one the body is not compressed.
    pub(crate) fn named(header: Option<&HeaderValue>) -> Result<Compression, IngestError> {
        let Some(value) = header else { return Ok(Compression::Identity) };
        let name = String::from_utf8_lossy(value.as_bytes()).trim().to_ascii_lowercase();
        match name.as_str() {
            "" | "identity" | "none" => Ok(Compression::Identity),
            "gzip" | "x-gzip" => Ok(Compression::Gzip),
            "deflate" | "zlib" => Ok(Compression::Zlib),
            "zstd" => Ok(Compression::Zstd),
            "snappy" | "x-snappy-framed" => Ok(Compression::Snappy),
            "lz4" => Ok(Compression::Lz4),
            _ => Err(IngestError::Encoding(name)),
        }
    }

    /// Decompresses `body` with all its members and frames, to at most `limit` bytes.
    pub(crate) fn decompress(
        self,
        body: Bytes,
        limit: usize,
        in_flight: &mut ByteReservation,
    ) -> Result<Bytes, IngestError> {
        let mut all = |encoding, decoder: &mut dyn Read| {
            read_all(encoding, decoder, body.len(), limit, in_flight)
        };
        match self {
            Compression::Identity => Ok(body),
            Compression::Detected => {
                Compression::of_start(&body).decompress(body, limit, in_flight)
            }
            // An empty body is neither a gzip member nor a zstd frame, but clients without data
            // send it.
            _ if body.is_empty() => Ok(body),
            Compression::Gzip => {
                all("gzip", &mut flate2::bufread::MultiGzDecoder::new(body.as_ref()))
            }
            Compression::Zlib => all("deflate", &mut Inflate::new(&body)),
            Compression::Zstd => {
                let failed = |error: io::Error| IngestError::Compression {
                    encoding: "zstd",
                    reason: error.to_string(),
                };
                let mut decoder =
                    zstd::stream::read::Decoder::with_buffer(body.as_ref()).map_err(failed)?;
                decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).map_err(failed)?;
                all("zstd", &mut decoder)
            }
            Compression::Snappy if body.starts_with(SNAPPY_STREAM) => {
                all("snappy", &mut snap::read::FrameDecoder::new(body.as_ref()))
            }
            Compression::Snappy => snappy_block(&body, limit, in_flight),
            Compression::Lz4 => all("lz4", &mut Lz4Frames::new(&body)),
        }
    }
}

fn read_all(
    encoding: &'static str,
    decoder: &mut dyn Read,
    compressed: usize,
    limit: usize,
    in_flight: &mut ByteReservation,
) -> Result<Bytes, IngestError> {
    const CHUNK_BYTES: usize = 64 << 10;
    let mut buffer = BodyBuffer::new(limit + CHUNK_BYTES + 1, compressed);
    loop {
        buffer.reserve(CHUNK_BYTES, in_flight)?;
        let out = &mut buffer.bytes;
        let begin = out.len();
        out.resize(begin + CHUNK_BYTES, 0);
        let read = decoder
            .read(&mut out[begin..])
            .map_err(|error| IngestError::Compression { encoding, reason: error.to_string() })?;
        out.truncate(begin + read);
        if out.len() > limit {
            return Err(IngestError::TooLarge { limit, when: "when decompressed" });
        }
        if read == 0 {
            return Ok(buffer.finish());
        }
    }
}

/// Decompresses one block. It begins with its decompressed length.
fn snappy_block(
    body: &[u8],
    limit: usize,
    in_flight: &mut ByteReservation,
) -> Result<Bytes, IngestError> {
    let failed = |error: snap::Error| IngestError::Compression {
        encoding: "snappy",
        reason: error.to_string(),
    };
    let length = snap::raw::decompress_len(body).map_err(failed)?;
    if length > limit {
        return Err(IngestError::TooLarge { limit, when: "when decompressed" });
    }
    in_flight.grow(body.len() + length)?;
    snap::raw::Decoder::new().decompress_vec(body).map(Bytes::from).map_err(failed)
}

/// A zlib header has the method 8 and 16 bits that are a multiple of 31 (RFC 1950, section 2.2).
fn is_zlib(body: &[u8]) -> bool {
    matches!(body, [method, flags, ..]
        if method & 0x0f == 8 && u16::from_be_bytes([*method, *flags]) % 31 == 0)
}

/// Reads a zlib or deflate stream. Unlike the readers of `flate2`, it reports a truncated stream as
/// an error.
struct Inflate<'a> {
    stream: Decompress,
    rest: &'a [u8],
    is_ended: bool,
}

impl<'a> Inflate<'a> {
    fn new(body: &'a [u8]) -> Inflate<'a> {
        Inflate { stream: Decompress::new(is_zlib(body)), rest: body, is_ended: false }
    }
}

impl Read for Inflate<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.is_ended {
            return Ok(0);
        }
        let (read, written) = (self.stream.total_in(), self.stream.total_out());
        let status = self.stream.decompress(self.rest, out, FlushDecompress::None)?;
        self.rest = &self.rest[(self.stream.total_in() - read) as usize..];
        let written = (self.stream.total_out() - written) as usize;
        self.is_ended = status == Status::StreamEnd;
        match (self.is_ended, self.rest.is_empty()) {
            (true, false) => Err(io::Error::other("data after the end of the stream")),
            (false, _) if written == 0 => {
                Err(io::Error::new(io::ErrorKind::UnexpectedEof, "truncated stream"))
            }
            _ => Ok(written),
        }
    }
}

/// Reads all frames of an lz4 body. Unlike the reader of `lz4_flex`, it reports a truncated frame
/// as an error.
struct Lz4Frames<'a>(lz4_flex::frame::FrameDecoder<Source<'a>>);

/// Compressed bytes, and whether the decoder tried to read past their end.
struct Source<'a> {
    rest: &'a [u8],
    ran_out: bool,
}

impl<'a> Lz4Frames<'a> {
    fn new(body: &'a [u8]) -> Lz4Frames<'a> {
        Lz4Frames(lz4_flex::frame::FrameDecoder::new(Source { rest: body, ran_out: false }))
    }
}

impl Read for Lz4Frames<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.0.read(out)?;
            let Source { rest, ran_out } = self.0.get_ref();
            match (read, ran_out) {
                (0, true) => {
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "truncated frame"));
                }
                // Another frame follows.
                (0, false) if !rest.is_empty() => {}
                _ => return Ok(read),
            }
        }
    }
}

impl Read for Source<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.ran_out |= self.rest.is_empty() && !out.is_empty();
        self.rest.read(out)
    }
}

#[cfg(test)]
mod tests;
