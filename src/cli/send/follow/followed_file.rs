//! A content that is followed: reads what is appended to it, and cuts it into batches of whole
//! records.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;

use super::super::bodies::{BodyCutter, Mark, Piece};
use super::super::detect::{DetectedFormat, Head};
use super::super::splitter::Place;
use super::super::{BATCH_BYTES, LineBody, SendCommand, input, lines, protobuf};
use super::content::Content;
use super::documents::{self, Documents};
use super::outbox::{BatchKind, Outbox};
use super::position::{Position, Stamp};

/// After so long without a new line, the last record is taken for complete.
pub(super) const RECORD_SILENCE: Duration = Duration::from_secs(1);
/// After so long, a line without its line break is taken for complete. A record that keeps growing
/// is cut after as long.
pub(super) const LINE_SILENCE: Duration = Duration::from_secs(10);
/// A program that fills a buffer of this size, or a multiple, stops within a line and writes its
/// rest with the next buffer.
const BLOCK_BYTES: u64 = 4096;
/// The rest of such a line is waited for so long.
const BLOCK_SILENCE: Duration = Duration::from_secs(300);
/// A file that was deleted or moved away is closed after so long without a new line: a program may
/// write to it until it is told to open the new one.
pub(super) const CLOSE_SILENCE: Duration = Duration::from_secs(60);
/// What was read of a lost content is sent after so long, unless its copy is found.
const LOST_SILENCE: Duration = Duration::from_secs(3);
/// So many bytes of a file are read at once. A log has one request at a time, so this limits how
/// fast it is sent: 16 MiB a second to a node that answers once in 250 ms.
const READ_BYTES: usize = 4 * BATCH_BYTES;
/// A body has room for one read, and for the record that the read before has left.
const BODY_BYTES: usize = READ_BYTES + BATCH_BYTES;
/// So many bytes at the beginning of a file are read again to continue in it.
const RESUME_BYTES: usize = 64 << 10;

pub(super) struct FollowedFile {
    pub(super) position: Position,
    /// Where the last search found its file, and in which state.
    pub(super) place: Option<(PathBuf, Stamp)>,
    pub(super) content: Option<Content>,
    /// `None` until there is something to read.
    reading: Option<Reading>,
    /// When the file was last seen to change.
    active: Timestamp,
    /// Whether a command with `--file` has found it at its start, and imports it if it is skipped.
    is_of_start: bool,
}

struct Reading {
    frames: Frames,
    /// Behind the bytes that it has got.
    offset: u64,
    /// Since when bytes wait and none were sent.
    waiting: Timestamp,
}

enum Frames {
    Lines(Box<BodyCutter>, BatchKind),
    /// The bytes behind the last whole message.
    Messages(Vec<u8>),
    Documents(Documents),
}

/// How much of what was read is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cut {
    Records,
    Lines,
    All,
}

impl FollowedFile {
    pub(super) fn new(position: Position, now: Timestamp) -> FollowedFile {
        FollowedFile {
            position,
            place: None,
            content: None,
            reading: None,
            active: now,
            is_of_start: false,
        }
    }

    /// Whether the file has not changed for so long.
    pub(super) fn is_silent_for(&self, duration: Duration, now: Timestamp) -> bool {
        has_passed(duration, self.active, now)
    }

    /// Counts the silence of the file from its last change, and not from when it was found.
    pub(super) fn assume_silence(&mut self) {
        let Some((_, stamp)) = &self.place else { return };
        self.active = self.active.min(stamp.modified);
        self.is_of_start = true;
    }

    /// Whether the last search found its file in another state than the position has.
    pub(super) fn has_changed(&self) -> bool {
        self.place.as_ref().is_some_and(|(_, stamp)| Some(*stamp) != self.position.stamp)
    }

    /// Whether it has lines that are neither skipped nor in a batch yet.
    pub(super) fn is_unfinished(&self) -> bool {
        !self.position.is_complete && !self.position.is_skipped
    }

    /// Opens the file and looks whether it still has the content. If not, the content is lost.
    pub(super) fn refresh(&mut self, now: Timestamp) -> io::Result<Option<&mut Content>> {
        let content = match (self.content.take(), &self.place) {
            (Some(mut content), _) => content.refresh().map(|()| content),
            (None, Some((path, stamp))) => Content::open(path, *stamp),
            (None, None) => Err(io::ErrorKind::NotFound.into()),
        };
        let mut content = content?;
        if Some(content.stamp) != self.position.stamp {
            if !content.still_holds(&self.position)? {
                self.lose(now);
                return Ok(None);
            }
            (self.position.stamp, self.position.is_complete) = (Some(content.stamp), false);
            self.active = now;
        }
        if let Some((_, stamp)) = &mut self.place {
            *stamp = content.stamp;
        }
        Ok(Some(self.content.insert(content)))
    }

    /// No file has the content any more.
    pub(super) fn lose(&mut self, now: Timestamp) {
        (self.place, self.content) = (None, None);
        self.position.lost.get_or_insert(now);
    }

    /// Continues in another file, which holds the position.
    pub(super) fn continue_in(&mut self, path: PathBuf, stamp: Stamp, now: Timestamp) {
        (self.place, self.content, self.active) = (Some((path, stamp)), None, now);
        let position = &mut self.position;
        (position.stamp, position.lost, position.is_complete) = (Some(stamp), None, false);
    }

    /// Sends all that was read, and forgets how it was cut.
    pub(super) fn finish(&mut self, outbox: &mut Outbox) {
        self.cut(Cut::All, outbox);
        self.reading = None;
    }

    /// Reads up to a batch, and sends what is complete. Returns whether the file has more.
    pub(super) fn read(
        &mut self,
        command: &SendCommand,
        now: Timestamp,
        outbox: &mut Outbox,
    ) -> io::Result<bool> {
        if let Some(lost) = self.position.lost {
            if has_passed(LOST_SILENCE, lost, now) {
                self.finish(outbox);
            }
            return Ok(false);
        }
        // An open file is asked; of a closed one the last search tells.
        let must_look = self.content.is_some() || self.has_changed() || !self.position.is_complete;
        if self.position.is_skipped || must_look && self.refresh(now)?.is_none() {
            return Ok(false);
        }
        if !self.position.is_complete {
            if self.reading.is_none() && !self.begin(command, now, outbox)? {
                return Ok(false);
            }
            if self.read_bytes(now)? {
                // Only the last record stays in memory until the next turn of the file.
                self.cut(Cut::Records, outbox);
                return Ok(true);
            }
        }
        self.cut_at_end(command, now, outbox);
        Ok(false)
    }

    /// Finds the format and prepares to read from the position on. False if that must wait.
    fn begin(
        &mut self,
        command: &SendCommand,
        now: Timestamp,
        outbox: &mut Outbox,
    ) -> io::Result<bool> {
        let (Some(content), position) = (&mut self.content, &mut self.position) else {
            return Ok(false);
        };
        let is_silent = !content.is_compressed && {
            let last_bytes = content.tail(content.stamp.bytes)?;
            has_passed(line_silence(command, &last_bytes), self.active, now)
        };
        let head = Head::read(&mut content.reader(), command)?;
        let first = content.read_at(0, RESUME_BYTES)?;
        let lines = |kind| {
            let until = input::long_ago(content.stamp.modified, now);
            let mut cutter = BodyCutter::new(command.line_options(until), BODY_BYTES);
            if position.offset > 0 {
                let place = Place { offset: position.offset, lines: position.lines };
                cutter.resume(&first, Mark { place, header: position.header[..].into() });
            }
            Frames::Lines(Box::new(cutter), kind)
        };
        let format = head.format(command.format, false);
        let is_document = matches!(format, Ok(DetectedFormat::Traces(_)));
        let may_change = !head.tells_enough() && !is_silent && !content.is_compressed;
        let may_change = may_change && !is_document;

        // `--file` follows documents, but imports those of its start that may be too large.
        let may_be_large =
            content.is_compressed || content.stamp.bytes > documents::BYTES_MAX as u64;
        let follows_documents = command.is_in_process && !(self.is_of_start && may_be_large);
        let format = format.and_then(|format| match is_document && !follows_documents {
            true => Err("holds traces: send it without --follow".to_owned()),
            false => Ok(format),
        });
        let frames = match format {
            _ if input::has_compressed_messages(&first) => Frames::Messages(Vec::new()),
            Ok(DetectedFormat::OtlpProtobuf) => Frames::Messages(Vec::new()),
            Ok(DetectedFormat::Traces(_)) => Frames::Documents(Documents::default()),
            Ok(DetectedFormat::OtlpJson) => lines(BatchKind::OtlpJson),
            _ if may_change && position.offset == 0 => return Ok(false),
            Ok(_) => lines(BatchKind::Lines),
            Err(reason) => {
                if !self.is_of_start {
                    outbox.say_lost(format!("{}: {reason}", position.log.path.display()));
                }
                position.is_skipped = true;
                return Ok(false);
            }
        };
        self.reading = Some(Reading { frames, offset: position.offset, waiting: now });
        Ok(true)
    }

    /// Returns whether a whole batch was read, so that there may be more.
    fn read_bytes(&mut self, now: Timestamp) -> io::Result<bool> {
        let (Some(content), Some(reading)) = (&mut self.content, &mut self.reading) else {
            return Ok(false);
        };
        let bytes = content.read_at(reading.offset, READ_BYTES)?;
        if bytes.is_empty() {
            return Ok(false);
        }
        // The file may have been truncated and written again since it was last looked at.
        if !content.is_compressed && !content.has_samples(&self.position)? {
            self.lose(now);
            return Ok(true);
        }
        if reading.offset == self.position.offset || bytes.len() == READ_BYTES {
            reading.waiting = now;
        }
        self.position.note_read(reading.offset, &bytes);
        reading.offset += bytes.len() as u64;
        match &mut reading.frames {
            Frames::Lines(cutter, _) => cutter.push(&bytes),
            Frames::Messages(rest) => rest.extend_from_slice(&bytes),
            Frames::Documents(documents) => documents.push(&bytes),
        }
        Ok(bytes.len() == READ_BYTES)
    }

    /// Sends as much as the silence of the file shows to be complete.
    fn cut_at_end(&mut self, command: &SendCommand, now: Timestamp, outbox: &mut Outbox) {
        let is_compressed = self.content.as_ref().is_some_and(|content| content.is_compressed);
        let is_gone = self.place.is_none() && self.is_silent_for(CLOSE_SILENCE, now);
        if is_compressed || is_gone {
            self.finish(outbox);
            (self.position.is_complete, self.content) = (true, None);
            return;
        }
        let Some(reading) = &self.reading else { return };
        let is_silent_for = |duration| self.is_silent_for(duration, now);
        let is_block = reading.offset.is_multiple_of(BLOCK_BYTES);
        let line_silence =
            if is_block { BLOCK_SILENCE } else { line_silence(command, &self.position.tail) };
        let cut = match &reading.frames {
            Frames::Lines(cutter, _) if cutter.is_within_line() && is_silent_for(line_silence) => {
                Cut::All
            }
            Frames::Lines(..) if has_passed(LINE_SILENCE, reading.waiting, now) => Cut::Lines,
            Frames::Lines(cutter, _) if cutter.is_within_record() => Cut::Records,
            _ if is_silent_for(RECORD_SILENCE) => Cut::Lines,
            _ => Cut::Records,
        };
        let offset = self.position.offset;
        self.cut(cut, outbox);
        let Some(reading) = &mut self.reading else { return };
        if self.position.offset > offset || cut != Cut::Records {
            reading.waiting = now;
        }
        self.position.is_complete = match &reading.frames {
            Frames::Lines(cutter, _) => !cutter.has_lines() && !cutter.is_within_line(),
            Frames::Messages(rest) => rest.is_empty(),
            Frames::Documents(_) => cut == Cut::Lines,
        };
    }

    /// Puts batches into the outbox and moves the position behind them.
    fn cut(&mut self, cut: Cut, outbox: &mut Outbox) {
        let (Some(reading), position) = (&mut self.reading, &mut self.position) else { return };
        let name = position.log.path.display();
        match &mut reading.frames {
            Frames::Lines(cutter, kind) => {
                match cut {
                    Cut::Records => cutter.cut_records(),
                    Cut::Lines => cutter.cut_lines(),
                    Cut::All => cutter.cut_all(),
                }
                while let Some(piece) = cutter.pop() {
                    match piece {
                        Piece::Body(body) => outbox.push(&position.log, *kind, body),
                        Piece::Rejected(line, why) => {
                            outbox.say_lost(format!("{name}:{line}: {why}"));
                        }
                        Piece::Notice(it) => outbox.say(lines::sentence(it, &name.to_string())),
                    }
                }
                let Mark { place, header } = cutter.mark();
                (position.offset, position.lines) = (place.offset, place.lines);
                position.header = header.to_vec();
            }
            Frames::Messages(rest) => {
                let whole = protobuf::whole_bytes(rest);
                let lines: Vec<u8> = rest.drain(..whole.unwrap_or(rest.len())).collect();
                position.offset += lines.len() as u64;
                if whole.is_none() {
                    outbox
                        .say_lost(format!("{name}: bytes that are no OTLP protobuf are not sent"));
                } else if !lines.is_empty() {
                    let body = LineBody { lines, first_line: 1, ..LineBody::default() };
                    outbox.push(&position.log, BatchKind::Messages, body);
                }
            }
            Frames::Documents(_) if cut == Cut::Records => {}
            Frames::Documents(documents) => {
                let lines = documents.take_whole();
                position.offset += lines.len() as u64;
                let body = LineBody { lines, first_line: 1, ..LineBody::default() };
                outbox.push(&position.log, BatchKind::Documents, body);
                if let Some(problem) = documents.problem() {
                    outbox.say_lost(format!("{name}: {problem}"));
                }
            }
        }
    }
}

/// The silence after which a file that ends with these bytes is taken for whole. The user of
/// `--file` is watching, and programs often save JSON without a line break.
fn line_silence(command: &SendCommand, last_bytes: &[u8]) -> Duration {
    let ends_as_json = matches!(last_bytes.trim_ascii_end(), [.., b'}' | b']']);
    if command.is_in_process && ends_as_json { RECORD_SILENCE } else { LINE_SILENCE }
}

/// Whether so much time has passed. A clock that was set back ends every wait.
pub(super) fn has_passed(duration: Duration, since: Timestamp, now: Timestamp) -> bool {
    now.duration_since(since).unsigned_abs() >= duration
}
