//! What a file holds, from its first bytes.

use std::io::{BufRead, Cursor, Read};

use needle_ingest::TextDecoder;

use super::input::{Input, Reader, Unreadable};
use super::{Format, SendCommand, Target, protobuf};

/// Bytes looked at.
const HEAD_BYTES: usize = 64 << 10;
/// Within so many the first key of an OTLP request stands.
const OTLP_KEY_BYTES: usize = 4096;
/// A header of a tar archive is one block.
pub(super) const TAR_BLOCK_BYTES: usize = 512;

/// What was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DetectedFormat {
    Empty,
    /// Text, JSON, columns: the server judges each line.
    Lines,
    OtlpJson,
    OtlpProtobuf,
    /// Of Zipkin or Jaeger.
    Traces(Target),
}

/// The kinds of files that hold other files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ArchiveFormat {
    Tar,
    Zip,
}

impl ArchiveFormat {
    /// Old tar archives have no signature, but each header has a checksum. A zip archive begins
    /// with its first file, or else with its end (APPNOTE.TXT, 4.3.7 and 4.3.16).
    pub(super) fn of_head(head: &[u8]) -> Option<ArchiveFormat> {
        let is_tar = head.get(..TAR_BLOCK_BYTES).is_some_and(|bytes| {
            let header = tar::Header::from_byte_slice(bytes);
            let mut summed = header.clone();
            summed.set_cksum();
            bytes.contains(&0) && header.cksum().is_ok_and(|sum| summed.cksum().ok() == Some(sum))
        });
        let is_zip = head.starts_with(b"PK\x03\x04") || head.starts_with(b"PK\x05\x06");
        is_tar.then_some(ArchiveFormat::Tar).or(is_zip.then_some(ArchiveFormat::Zip))
    }
}

/// The beginning of an input.
pub(super) struct Head {
    pub(super) bytes: Vec<u8>,
    /// Whether that is all there is.
    is_whole: bool,
    /// Whether the text is UTF-16.
    pub(super) is_wide: bool,
    /// The bytes, as UTF-8 if they are UTF-16.
    text: Vec<u8>,
}

/// Looks at the begin of `reader`, and puts it back.
pub(super) fn format(
    command: &SendCommand,
    input: &Input,
    reader: &mut Reader,
) -> anyhow::Result<(DetectedFormat, Head)> {
    let head = peek(command, input, reader)?;
    let format = head.format(command.format, input.is_in_folder);
    Ok((format.map_err(|reason| Unreadable::new(&input.name(), reason))?, head))
}

/// The format of an input that is an archive. `--format` applies to its members.
pub(super) fn archive_format(
    command: &SendCommand,
    input: &Input,
    reader: &mut Reader,
) -> anyhow::Result<Option<ArchiveFormat>> {
    Ok(ArchiveFormat::of_head(&peek(command, input, reader)?.bytes))
}

fn peek(command: &SendCommand, input: &Input, reader: &mut Reader) -> anyhow::Result<Head> {
    let head =
        Head::read(reader, command).map_err(|error| Unreadable::new(&input.name(), error))?;
    let rest = std::mem::replace(reader, Box::new(std::io::empty()));
    *reader = Box::new(Cursor::new(head.bytes.clone()).chain(rest));
    Ok(head)
}

impl Head {
    /// The first line that is not empty, and what arrived with it. Of an indented document more
    /// lines are needed. Long runs of zeros before it are left out.
    pub(super) fn read(reader: &mut dyn BufRead, command: &SendCommand) -> std::io::Result<Head> {
        let mut head = Head { bytes: vec![], is_whole: false, is_wide: false, text: vec![] };
        while head.bytes.len() < HEAD_BYTES && !head.tells_enough() && !head.is_whole {
            let arrived = reader.fill_buf()?;
            let taken = arrived.len().min(HEAD_BYTES);
            head.is_whole = taken == 0;
            head.bytes.extend_from_slice(&arrived[..taken]);
            reader.consume(taken);
            if head.bytes.len() >= HEAD_BYTES && head.bytes.iter().all(|byte| *byte == 0) {
                head.bytes.clear();
            }
            let mut decoder = TextDecoder::new(&head.bytes, command.encoding);
            head.is_wide = decoder.line_feed().len() > 1;
            head.text = match head.is_wide {
                true => decoder.whole(&head.bytes).into_owned().into_bytes(),
                false => head.bytes.clone(),
            };
            // Only `auto` waits for the end of a document. A lone bracket shows nothing.
            let has_line = head.bytes.contains(&b'\n') && head.bytes.trim_ascii().len() > 1;
            let shows_kind = has_line || head.bytes.len() >= TAR_BLOCK_BYTES;
            if command.format != Format::Auto && shows_kind {
                break;
            }
        }
        Ok(head)
    }

    /// Whether more bytes would change nothing.
    pub(super) fn tells_enough(&self) -> bool {
        self.bytes.len() >= HEAD_BYTES || tells_enough(&self.text)
    }

    /// What the input holds, or why it is refused. `--format` does not hold for the binary files
    /// of a folder.
    pub(super) fn format(
        &self,
        stated: Format,
        is_in_folder: bool,
    ) -> Result<DetectedFormat, String> {
        let is_binary = self.bytes.iter().any(|byte| matches!(byte, 0..=8));
        match stated {
            Format::Auto
                if is_binary && !self.is_wide && protobuf::looks_like_a_request(&self.bytes) =>
            {
                Ok(DetectedFormat::OtlpProtobuf)
            }
            Format::Auto => of_head(&self.text, self.is_whole),
            Format::OtlpProto => Ok(DetectedFormat::OtlpProtobuf),
            _ if is_in_folder && refused(&self.text).is_some() => of_head(&self.text, false),
            Format::AnyText if of_signature(&self.text).is_some() => of_head(&self.text, false),
            Format::AnyText => {
                Ok(self.format(Format::Auto, false).unwrap_or(DetectedFormat::Lines))
            }
            Format::OtlpJson => Ok(DetectedFormat::OtlpJson),
            Format::Zipkin => Ok(DetectedFormat::Traces(Target::Zipkin)),
            Format::Jaeger => Ok(DetectedFormat::Traces(Target::Jaeger)),
            Format::Json | Format::Text | Format::Raw => Ok(DetectedFormat::Lines),
        }
    }
}

fn tells_enough(head: &[u8]) -> bool {
    let text = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(head).trim_ascii_start();
    let Some(end) = text.iter().position(|byte| *byte == b'\n') else { return false };
    let line = text[..end].trim_ascii_end();
    let inner = line.strip_prefix(b"[").unwrap_or(line).trim_ascii_start();
    let key = inner.strip_prefix(b"{").map(<[u8]>::trim_ascii_start);
    let is_json = inner.is_empty() || key.is_some_and(|key| matches!(key, [] | [b'"', ..]));
    !is_json
        || matches!(line.last(), Some(b'}' | b']'))
        || memchr::memmem::find(text, b"\n}").is_some()
        || !may_go_on(&text[..=end])
}

/// Whether a line is the beginning of a JSON document. `{"a":1} and more` is not.
fn may_go_on(line: &[u8]) -> bool {
    serde_json::from_slice::<serde::de::IgnoredAny>(line).is_err_and(|error| error.is_eof())
}

fn of_head(head: &[u8], whole: bool) -> Result<DetectedFormat, String> {
    let text = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(head).trim_ascii_start();
    if let Some((name, way)) = refused(head) {
        return Err(format!("is {name}: {way}"));
    }
    if text.is_empty() {
        return Ok(if whole { DetectedFormat::Empty } else { DetectedFormat::Lines });
    }
    let is_object = matches!(text[0], b'{' | b'[');
    let otlp = [
        "\"resourceSpans\"",
        "\"resourceLogs\"",
        "\"resource_spans\"",
        "\"resource_logs\"",
        "\"resourceMetrics\"",
    ];
    // A log line may speak about OTLP; a request begins with it.
    if is_object
        && otlp.into_iter().any(|key| {
            memchr::memmem::find(&text[..text.len().min(OTLP_KEY_BYTES)], key.as_bytes()).is_some()
        })
    {
        return Ok(DetectedFormat::OtlpJson);
    }
    // A log line may quote a span. The keys of a span stand in the first object of a file.
    let has = |key: &str| {
        memchr::memmem::find_iter(text, key)
            .any(|at| text[..at].ends_with(b"\"") && text[at + key.len()..].starts_with(b"\""))
    };
    let is_log = || {
        let first =
            serde_json::Deserializer::from_slice(text).into_iter::<serde_json::Value>().next();
        first
            .and_then(Result::ok)
            .is_some_and(|it| ["message", "msg", "level"].iter().any(|key| it.get(key).is_some()))
    };
    if is_object && ["traceId", "id", "localEndpoint"].into_iter().all(has) && !is_log() {
        return Ok(DetectedFormat::Traces(Target::Zipkin));
    }
    if is_object
        && ["traceID", "spans", "spanID", "operationName"].into_iter().all(has)
        && !is_log()
    {
        return Ok(DetectedFormat::Traces(Target::Jaeger));
    }
    let is_of_tempo = has("batches") && (has("scopeSpans") || has("instrumentationLibrarySpans"));
    if is_object && is_of_tempo && !is_log() {
        return Err("is a trace of Tempo or Grafana: convert it to OTLP, or send it with \
                    --format json to store it as text"
            .to_owned());
    }
    let is_of_v1 = has("binaryAnnotations") || has("annotations") && has("endpoint");
    if is_object && has("traceId") && has("id") && is_of_v1 && !is_log() {
        return Err("has spans of Zipkin v1: export them from /api/v2/traces".to_owned());
    }
    Ok(DetectedFormat::Lines)
}

/// What is neither text nor OTLP, and what to do with it.
fn refused(head: &[u8]) -> Option<(&'static str, &'static str)> {
    // Only a follower meets an archive here.
    let archive = ArchiveFormat::of_head(head)
        .map(|_| ("an archive", "needle reads one only at its start, and not with --follow"));
    of_signature(head).or(archive).or_else(|| {
        // Rotation and power cuts leave a few long runs of zeros in a log. Records of fixed size,
        // as in wtmp and lastlog, have a run behind each field.
        let runs = head.windows(2).filter(|pair| pair[0] != 0 && pair[1] == 0).count();
        let others = head.iter().filter(|byte| matches!(byte, 1..=6 | 14..=26 | 28..=31)).count();
        let filled = head.iter().filter(|byte| **byte != 0).count();
        ((others + runs.saturating_sub(1)) * 20 > filled)
            .then_some(("binary, and no OTLP", "name it by itself, with --format"))
    })
}

/// The same for a file that its first bytes name. A text may begin with the same letters.
fn of_signature(head: &[u8]) -> Option<(&'static str, &'static str)> {
    const KINDS: [(&[u8], &str, &str); 7] = [
        (b"BZh", "compressed with bzip2", "bzip2 -dc FILE | needle send -"),
        (b"\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc FILE | needle send -"),
        (b"\xff\x06\0\0sNaPpY", "compressed with snappy", "decompress it first"),
        // systemd, "Journal File Format".
        (b"LPKSHHRH", "a journal of systemd", "journalctl --file FILE -o json | needle send -"),
        (b"PAR1", "Parquet", "name the log or the OTLP that it was made of"),
        (b"SQLite format 3", "a SQLite database", "name a log file"),
        (b"\x7fELF", "a program", "name a log file"),
    ];
    let is_text = str::from_utf8(head).is_ok() && !head.iter().any(|byte| matches!(byte, 0..=8));
    let (_, name, way) = KINDS.into_iter().find(|(magic, ..)| head.starts_with(magic))?;
    (!is_text).then_some((name, way))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_told_by_their_begin() {
        for (head, found) in [
            ("", DetectedFormat::Empty),
            ("\n \n", DetectedFormat::Empty),
            ("2026-11-20 09:00:00 ERROR x\n", DetectedFormat::Lines),
            ("[2026-11-20 09:00:00] {\"a\":1}\n", DetectedFormat::Lines),
            ("{} is what it said\n", DetectedFormat::Lines),
            ("{not json}\n", DetectedFormat::Lines),
            ("[main] INFO x\n", DetectedFormat::Lines),
            ("BZh is a user\n", DetectedFormat::Lines),
            ("{\"msg\":\"x\"}\n{\"msg\":\"y\"}\n", DetectedFormat::Lines),
            ("\u{feff}{\n  \"msg\": \"x\",\n", DetectedFormat::Lines),
            ("[\n {\"msg\":1},", DetectedFormat::Lines),
            ("{\"resourceSpans\":[{", DetectedFormat::OtlpJson),
            ("{\n  \"resourceLogs\": [", DetectedFormat::OtlpJson),
            ("\0\0\0\0one\n\0\0\0\0two\n", DetectedFormat::Lines),
            ("\n\ntext after blank lines", DetectedFormat::Lines),
            (
                r#"[{"traceId":"1","id":"2","localEndpoint":{}}]"#,
                DetectedFormat::Traces(Target::Zipkin),
            ),
            (r#"{"msg":"sent","traceId":"1","id":"2","localEndpoint":{}}"#, DetectedFormat::Lines),
        ] {
            assert_eq!(of_head(head.as_bytes(), true), Ok(found), "{head}");
        }
        for (head, named) in [
            (&b"\x7fELF\x02\x01\x01\0\0\0"[..], "a program"),
            (b"BZh91AY&SY\x94\x01", "bzip2 -dc"),
            (b"\x01\x02\x03\x04", "binary"),
            (br#"{"batches":[{"resource":{},"scopeSpans":[]}]}"#, "Tempo"),
            (br#"[{"traceId":"1","id":"2","binaryAnnotations":[]}]"#, "Zipkin v1"),
            (b"\0\0\0\0abcd\0\0pts/0\0\0\0\0web1.example\0\0\0", "binary"),
        ] {
            let error = of_head(head, true).unwrap_err();
            assert!(error.contains(named), "{error}");
        }
    }

    #[test]
    fn what_was_looked_at_is_read_again() {
        let text = "2026-11-20 line\n".repeat(20_000);
        let mut reader: Reader = Box::new(Cursor::new(text.clone().into_bytes()));
        let (found, _) =
            format(&super::super::tests::command(&[]), &Input::default(), &mut reader).unwrap();
        assert_eq!(found, DetectedFormat::Lines);
        let mut read = String::new();
        reader.read_to_string(&mut read).unwrap();
        assert!(read == text);
    }

    #[test]
    fn the_first_line_of_a_pipe_is_enough() {
        struct Silent;
        impl Read for Silent {
            fn read(&mut self, _: &mut [u8]) -> std::io::Result<usize> {
                panic!("a pipe would wait here")
            }
        }
        for line in ["x\n", "hello\n", "{\"a\":1}\n", "{\"a\":1} more\n", "{\"a\":\"cut\n"] {
            let pipe = Box::new(line.as_bytes().chain(Silent));
            let mut reader = super::super::input::decompressed(pipe).unwrap();
            let head = Head::read(&mut reader, &super::super::tests::command(&[])).unwrap();
            assert_eq!(head.bytes, line.as_bytes());
        }
    }
}
