//! Receives syslog: RFC 5424, RFC 3164, or only a priority before a text. Over TCP, a message has
//! its length before it, or ends with a line feed or NUL (RFC 6587, sections 3.4.1 and 3.4.2).

use std::net::IpAddr;

use bytes::Bytes;
use needle_storage::{BodyFormat, RawRequest};

use super::drivers::batch::{MESSAGE, SENDER, parts};
use super::drivers::delimited::Delimited;
use super::source::{AS_SENT, Cut, Datagrams, Framing, Source, StreamSource};
use crate::decode::{DecodeError, DecodeResult, Decoder};
use crate::lines::{Field, Kind, LineReader, Message};

pub(super) static SOURCE: Source = Source {
    name: "syslog",
    title: "syslog",
    formats: &[(BodyFormat::Syslog, decode)],
    stream: Some(StreamSource {
        format: BodyFormat::Syslog,
        framing: |settings| Box::new(Frames::new(settings.record_bytes_max)),
        unpack: AS_SENT,
        is_awaited: |_| false,
        is_equal_a_retry: false,
    }),
    datagrams: Some(|| Box::new(Whole)),
    ..Source::NONE
};

fn decode(decoder: &Decoder, request: &RawRequest) -> Result<DecodeResult, DecodeError> {
    let (mut reader, mut sender) = (LineReader::new(decoder, request)?, "");
    for part in parts(&request.body) {
        match part? {
            (SENDER, address) => sender = std::str::from_utf8(address).unwrap_or_default(),
            (MESSAGE, bytes) => {
                let text = reader.text(bytes);
                let mut message = Message::of(Kind::Syslog, text.len());
                let address = (!sender.is_empty()).then(|| Field::text("host.ip", sender));
                message.add_fields(address.into_iter().collect());
                reader.push(message, &text)?;
            }
            _ => {}
        }
    }
    reader.finish()
}

/// A datagram is one message (RFC 5426, section 3.1).
struct Whole;

impl Datagrams for Whole {
    fn add(&mut self, _: IpAddr, datagram: &[u8]) -> Option<Bytes> {
        let message = datagram.strip_suffix(b"\0").unwrap_or(datagram).trim_ascii_end();
        (!message.is_empty()).then(|| Bytes::copy_from_slice(message))
    }
}

/// The digits of the length of a message.
const DIGITS_MAX: usize = 9;

struct Frames {
    lines: Delimited,
    bytes_max: usize,
    /// The bytes that are left of a counted message that was too large.
    skipped: usize,
}

impl Frames {
    fn new(bytes_max: usize) -> Frames {
        Frames { lines: Delimited::new([b'\n', 0], bytes_max), bytes_max, skipped: 0 }
    }

    /// Cuts a message that begins with its length.
    fn counted(&mut self, buffer: &[u8], is_last: bool) -> Option<Cut> {
        let digits = buffer.iter().take(DIGITS_MAX).take_while(|it| it.is_ascii_digit()).count();
        let (length, rest) = buffer.split_at(digits);
        let length: usize = std::str::from_utf8(length).ok()?.parse().ok()?;
        if matches!(rest, [] | [b' ']) && !is_last {
            return Some(Cut::More);
        }
        let end = rest.starts_with(b" <").then_some(digits + 1 + length)?;
        if length > self.bytes_max {
            self.skipped = end.saturating_sub(buffer.len());
            return Some(Cut::TooLarge(end.min(buffer.len())));
        }
        Some(if end <= buffer.len() { Cut::Message(digits + 1..end, end) } else { Cut::More })
    }

    /// The end of a message of several lines that NUL ends, as Python's `SysLogHandler` sends it.
    fn ended_by_nul(&self, buffer: &[u8], first_line: usize) -> Option<usize> {
        let goes_on = |at: &usize| buffer[*at] == b'\n' && buffer.get(at + 1) != Some(&b'<');
        let mut ends =
            memchr::memchr2_iter(b'\n', 0, &buffer[first_line..]).map(|it| it + first_line);
        let end = ends.find(|at| !goes_on(at))?;
        (buffer[end] == 0 && end <= self.bytes_max).then_some(end)
    }
}

impl Framing for Frames {
    fn cut(&mut self, buffer: &[u8], is_last: bool) -> Cut {
        if self.skipped > 0 {
            let bytes = self.skipped.min(buffer.len());
            self.skipped -= bytes;
            return Cut::Skip(bytes);
        }
        if self.lines.is_at_start()
            && let Some(cut) = self.counted(buffer, is_last)
        {
            return cut;
        }
        match self.lines.cut(buffer, is_last) {
            Cut::Message(line, end) if buffer[0] == b'<' => self
                .ended_by_nul(buffer, line.end)
                .map_or(Cut::Message(line, end), |nul| Cut::Message(0..nul, nul + 1)),
            cut => cut,
        }
    }
}
