//! Log lines: text, JSON and columns. Batches end where a record ends; which form a line has is for
//! the server to tell.

use std::io::{self, BufRead};
use std::ops::ControlFlow;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::time::{Duration, Instant};

use needle_ingest::TextNotice;

use super::bodies::{BodyCutter, LineBody, LineOptions, Piece};
use super::input::{Reader, Unreadable};
use super::{BATCH_BYTES, Sink, note_lost};
use crate::terminal::note;

/// Buffers that are read ahead.
const CHUNKS_AHEAD: usize = 8;

/// When the lines that have arrived are passed on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// When they have grown to this many bytes.
    pub(crate) bytes: usize,
    /// After this long without a further line, if the input stays open.
    pub(crate) silence: Duration,
    /// At the latest this long after the first of them.
    pub(crate) delay_max: Duration,
}

impl Pace {
    /// The clock does not cut a file: sent again, it must have the same batches.
    pub(super) const FILE: Pace =
        Pace { bytes: BATCH_BYTES, silence: Duration::MAX, delay_max: Duration::MAX };
    pub(super) const PIPE: Pace = Pace {
        bytes: BATCH_BYTES,
        silence: Duration::from_secs(1),
        delay_max: Duration::from_secs(5),
    };
    /// A person waits for these lines.
    pub(super) const WATCHED_PIPE: Pace = Pace {
        bytes: BATCH_BYTES,
        silence: Duration::from_millis(100),
        delay_max: Duration::from_millis(500),
    };
}

/// Sends what `reader` holds; `send` passes a body on to the sink.
pub(super) fn read(
    name: &str,
    reader: Reader,
    (options, pace): (LineOptions, Pace),
    sink: &mut dyn Sink,
    send: &dyn Fn(LineBody, &mut dyn Sink) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    for_each_piece(name, reader, options, pace, &mut |piece| {
        match piece {
            Piece::Body(body) => send(body, sink)?,
            Piece::Rejected(line, reason) => sink.reject(line, &reason),
            Piece::Notice(notice) => sink.notice(name, notice),
        }
        Ok(ControlFlow::Continue(()))
    })
}

/// Cuts the lines of `reader` between records and passes them on, until the input ends or `take`
/// breaks. Lines that are too long and guesses of the character set are reported.
pub(super) fn for_each_body(
    name: &str,
    reader: Reader,
    options: LineOptions,
    pace: Pace,
    take: &mut Take<'_, LineBody>,
) -> anyhow::Result<()> {
    for_each_piece(name, reader, options, pace, &mut |piece| {
        match piece {
            Piece::Body(body) => return take(body),
            Piece::Rejected(line, reason) => note_lost(&format!("{name}:{line}: {reason}")),
            Piece::Notice(notice) => note(&sentence(notice, name)),
        }
        Ok(ControlFlow::Continue(()))
    })
}

/// A notice about the text of some files.
pub(super) fn sentence(notice: TextNotice, files: &str) -> String {
    match notice {
        TextNotice::Guessed(charset) => format!(
            "text in {files} that is not UTF-8 was read as {} (change with --encoding)",
            charset.name()
        ),
        TextNotice::Damaged(charset) => format!(
            "bytes in {files} that are not {} were replaced by \u{fffd} (name another character \
             set with --encoding)",
            charset.name()
        ),
    }
}

type Take<'t, T> = dyn FnMut(T) -> anyhow::Result<ControlFlow<()>> + 't;

fn for_each_piece(
    name: &str,
    mut reader: Reader,
    options: LineOptions,
    pace: Pace,
    take: &mut Take<'_, Piece>,
) -> anyhow::Result<()> {
    let (sender, chunks) = mpsc::sync_channel(CHUNKS_AHEAD);
    // A pipe that is silent keeps only this thread waiting.
    std::thread::spawn(move || pass_on(&mut reader, &sender));
    let mut bodies = BodyCutter::new(options, pace.bytes);
    // When the first of the lines came that wait for a cut.
    let mut begun = Instant::now();
    loop {
        let had_lines = bodies.has_lines();
        let mut end = None;
        match chunks.recv_timeout(if had_lines { pace.silence } else { Duration::MAX }) {
            Ok(Ok(chunk)) => bodies.push(&chunk),
            // The lines before an error are sent.
            Ok(Err(error)) => {
                bodies.cut_lines();
                end = Some(Err(Unreadable::new(name, error).into()));
            }
            Err(RecvTimeoutError::Timeout) => bodies.cut_lines(),
            Err(RecvTimeoutError::Disconnected) => {
                bodies.cut_all();
                end = Some(Ok(()));
            }
        }
        if !had_lines {
            begun = Instant::now();
        } else if begun.elapsed() >= pace.delay_max {
            bodies.cut_records();
        }
        while let Some(piece) = bodies.pop() {
            if take(piece)?.is_break() {
                return Ok(());
            }
            begun = Instant::now();
        }
        if let Some(end) = end {
            return end;
        }
    }
}

fn pass_on(source: &mut dyn BufRead, sender: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let chunk = match source.fill_buf() {
            Ok([]) => return,
            Ok(chunk) => Ok(chunk.to_vec()),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => Err(error),
        };
        let length = chunk.as_ref().map_or(0, Vec::len);
        if sender.send(chunk).is_err() || length == 0 {
            return;
        }
        source.consume(length);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Batch;
    use super::super::tests::{Collected, ConcatBodies};
    use super::*;

    fn send(body: LineBody, sink: &mut dyn Sink) -> anyhow::Result<()> {
        sink.batch(Batch::of_lines(body))
    }

    fn collected(file: Vec<u8>, options: LineOptions) -> Collected {
        let mut sink = Collected::default();
        let reader = Box::new(io::Cursor::new(file));
        read("x", reader, (options, Pace::FILE), &mut sink, &send).unwrap();
        sink
    }

    fn batches(text: &str) -> Vec<Batch> {
        collected(text.into(), LineOptions::default()).batches
    }

    #[test]
    fn no_record_is_cut_in_two() {
        let mut text = String::new();
        for record in 0..3_000 {
            text.push_str(&format!("2026-11-20 09:00:00.{record:06} ERROR failed\n"));
            text.push_str(
                &"Traceback (most recent call last):\n  File \"x.py\"\nValueError: no\n\n"
                    .repeat(10),
            );
        }
        let batches = batches(&text);
        assert!(
            batches.len() > 1
                && batches.iter().all(|batch| batch.body.starts_with(b"2026-11-20")
                    && batch.body.len() < BATCH_BYTES + 1_000)
        );
        assert!(
            batches.iter().flat_map(|batch| batch.body.clone()).eq(text.bytes()),
            "nothing is lost or moved"
        );
        let mut line = 1;
        for batch in &batches {
            assert_eq!(batch.first_line, line);
            line += batch.body.iter().filter(|byte| **byte == b'\n').count() as u64;
        }
    }

    #[test]
    fn lines_without_times_are_cut_where_nothing_is_indented() {
        let text = "first\n  more\n\tmore\n}\n".repeat(100_000);
        let batches = batches(&text);
        assert!(batches.len() > 1 && batches.iter().all(|batch| batch.body.starts_with(b"first")));
    }

    #[test]
    fn a_text_without_any_place_to_cut_is_cut_at_a_line() {
        let text = format!("  {}\n", "indented ".repeat(40)).repeat(90_000);
        let batches = batches(&text);
        assert!(
            batches.len() > 1
                && batches.iter().all(
                    |batch| batch.body.ends_with(b"\n") && batch.body.len() <= (16 << 20) + 400
                )
        );
    }

    #[test]
    fn every_batch_of_a_table_begins_with_its_header() {
        let text =
            format!("time,level,message\n{}", "2026-11-20T09:00:00Z,info,hello\n".repeat(100_000));
        let batches = batches(&text);
        assert!(
            batches.len() > 2
                && batches.iter().all(|batch| batch.body.starts_with(b"time,level,message\n2026"))
        );
        assert_eq!((batches[0].head_lines, batches[1].head_lines), (0, 1));
    }

    #[test]
    fn raw_lines_have_no_header() {
        let text = format!("time,level,message\n{}", "2026-11-20,info,hello\n".repeat(100_000));
        let options = LineOptions { is_raw: true, ..LineOptions::default() };
        let batches = collected(text.clone().into(), options).batches;
        assert!(batches.len() > 1 && batches.concat_bodies() == text.as_bytes());
    }

    #[test]
    fn a_large_line_costs_no_other() {
        let (large, too_large) = ("x".repeat(17 << 20), "x".repeat(65 << 20));
        let text = format!("one\n {large}\n three\n{too_large}\nfive\n");
        let sink = collected(text.into(), LineOptions::default());
        let lines: Vec<u64> = sink.batches.iter().map(|batch| batch.first_line).collect();
        assert_eq!(lines, [1, 2, 3, 5]);
        assert!(matches!(&sink.rejected[..], [(4, reason)] if reason.contains("66 MiB")));
    }

    #[test]
    fn the_objects_of_a_long_line_have_its_number() {
        let object = format!("{{\"msg\":\"{}\"}}", "x".repeat(1000));
        let batches = batches(&format!("one\n[{}]\nthree\n", vec![object; 3000].join(",")));
        let lines: Vec<u64> = batches.iter().map(|batch| batch.line_in_file(1)).collect();
        assert_eq!((lines, batches[1].line_in_file(7)), (vec![1, 2, 2, 2, 3], 2));
    }

    #[test]
    fn lines_of_a_pipe_that_stays_open_are_sent() {
        struct Pipe(mpsc::Receiver<&'static str>);
        impl std::io::Read for Pipe {
            fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
                let text = self.0.recv().unwrap_or_default();
                buffer[..text.len()].copy_from_slice(text.as_bytes());
                Ok(text.len())
            }
        }
        struct Closing(Option<mpsc::Sender<&'static str>>, Vec<Vec<u8>>);
        impl Sink for Closing {
            fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
                self.1.push(batch.body);
                self.0 = None;
                Ok(())
            }
            fn reject(&mut self, _: u64, reason: &str) {
                panic!("{reason}");
            }
        }
        let (sender, receiver) = mpsc::channel();
        sender.send("hello\n").unwrap();
        let reader = Box::new(io::BufReader::new(Pipe(receiver)));
        // The pipe is closed by what is sent: if that waited for its end, this would never return.
        let mut sink = Closing(Some(sender), Vec::new());
        read("x", reader, (LineOptions::default(), Pace::PIPE), &mut sink, &send).unwrap();
        assert_eq!(sink.1, [b"hello\n"]);
    }
}
