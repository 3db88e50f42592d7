//! Learns the formats of an input from its start, its middle and its end, before it is sent.
//!
//! Each batch then tells the server the same formats, wherever the batches are cut.

use std::collections::HashMap;
use std::fs::{File, Metadata};
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::time::Duration;

use indicatif::ProgressBar;
use jiff::{SignedDuration, Timestamp};
use needle_ingest::{FileTime, IdTimes, LearnedFile, LineCutter};
use needle_storage::RawRequest;
use needle_storage::model::UnixNanos;
use parking_lot::Mutex;

use super::archives::for_each_file;
use super::input::{self, Input, Reader};
use super::{BATCH_BYTES, Format, SendCommand, Target, parameters};
use crate::cli::arguments::time::zone_name;
use crate::cli::client::Parameters;

/// The sample has so many bytes of the start of an input.
const START_BYTES: usize = 48 << 10;
/// It has so many of its middle, and as many of its end.
const PART_BYTES: usize = 12 << 10;
/// The server samples so many lines of one part. Further ones would hide the end of a small file.
const PART_LINES: usize = 400;
/// A file may be a copy if it was written within this time, or at so many bytes a second.
const COPY_TIME_MAX: Duration = Duration::from_millis(500);
const COPY_RATE_MIN: u64 = 1 << 20;
/// The lines of a file that was written longer ago do not show their zone by their arrival.
const LIVE_AGE_MAX: SignedDuration = SignedDuration::from_secs(30);

/// What the server is told about an input that is read once. `first` is its first body.
pub(super) fn describe_input(command: &SendCommand, input: &Input, first: &[u8]) -> Parameters {
    let is_pipe = !input.is_file();
    let (mut learned, parts) = learn(command, input, first, is_pipe);
    if learned.guesses_date_order() && !is_pipe {
        let learn_file = |file: &Input, first: &[u8]| learn(command, file, first, false).0;
        let learn = || map_files(command, |_, _| true, learn_file);
        for other in command.all_learned.get_or_init(learn) {
            learned.take_date_order(other);
        }
    }
    if learned.wants_zone() && !is_pipe {
        let known = command.zoned_ids.get_or_init(|| zoned_ids(command));
        learned.take_zone(&parts, known, machine_zone().as_deref());
    }
    describe(learned.to_json(), is_pipe.then(|| uuid::Uuid::new_v4().simple().to_string()))
}

fn describe(learned: String, stream: Option<String>) -> Parameters {
    let zone = stream.as_ref().and_then(|_| machine_zone());
    let all = [("learned", Some(learned)), ("stream", stream), ("machine_zone", zone)];
    all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

fn machine_zone() -> Option<String> {
    zone_name("local").ok()
}

/// The formats of the logs that are followed, by their paths.
#[derive(Default)]
pub(super) struct LearnedLogs(Mutex<HashMap<PathBuf, String>>);

impl LearnedLogs {
    /// What the server is told with a batch of a log.
    pub(super) fn describe(&self, command: &SendCommand, log: &Input, body: &[u8]) -> Parameters {
        /// The logs of pods come and go.
        const LOGS_MAX: usize = 10_000;
        let path = log.path.clone().unwrap_or_default();
        let log = Input { metadata: path.metadata().ok(), ..log.clone() };
        let is_live = log.exactly_modified().is_some_and(|it| it + LIVE_AGE_MAX > Timestamp::now());
        let known = self.0.lock().get(&path).cloned();
        let learned = known.unwrap_or_else(|| learn(command, &log, body, is_live).0.to_json());

        let mut all = self.0.lock();
        if all.len() >= LOGS_MAX {
            all.clear();
        }
        all.insert(path, learned.clone());
        describe(learned, is_live.then(|| "file".to_owned()))
    }
}

/// The ids in the samples of those files of a command that name their zone.
fn zoned_ids(command: &SendCommand) -> IdTimes {
    let may_have_zone = |file: &Input, start: &[u8]| {
        !LearnedFile::lacks_zone_in(
            &Target::Lines.request(start.into(), &parameters(command, file)),
        )
    };
    let id_times = |file: &Input, first: &[u8]| {
        LearnedFile::zoned_id_times(&as_requests(command, file, sample(file, first).0))
    };
    map_files(command, may_have_zone, id_times).into_iter().flatten().collect()
}

/// Passes each file of a command whose start `is_wanted` to `take`, with its first body.
fn map_files<T>(
    command: &SendCommand,
    is_wanted: impl Fn(&Input, &[u8]) -> bool,
    take: impl Fn(&Input, &[u8]) -> T,
) -> Vec<T> {
    const TESTED_BYTES: u64 = 2 << 10;
    let mut all = Vec::new();
    let take_file = |file: &Input, reader: Reader| {
        let mut first = Vec::new();
        let mut reader = reader.take(TESTED_BYTES);
        reader.read_to_end(&mut first).ok().filter(|_| is_wanted(file, &first))?;
        reader.set_limit((BATCH_BYTES - first.len()) as u64);
        reader.read_to_end(&mut first).ok()?;
        Some(take(file, &first))
    };
    let inputs = input::find(&command.files).map(|it| it.inputs).unwrap_or_default();
    for input in inputs.iter().filter(|input| input.is_file()) {
        // The import itself reports a file that cannot be read.
        let _ = for_each_file(command, input, &ProgressBar::hidden(), &mut |file, reader| {
            all.extend(reader.ok().and_then(|reader| take_file(file, reader)));
            Ok(())
        });
    }
    all
}

/// Returns the formats of an input, and the parts of its sample.
fn learn(
    command: &SendCommand,
    input: &Input,
    first: &[u8],
    is_growing: bool,
) -> (LearnedFile, Vec<RawRequest>) {
    if command.format == Format::Raw {
        return Default::default();
    }
    let (parts, has_end) = sample(input, first);
    let parts = as_requests(command, input, parts);

    let zone = machine_zone();
    let time = || {
        let modified = UnixNanos(input.exactly_modified()?.as_nanosecond().try_into().ok()?);
        let may_be_copy = input.metadata.as_ref().is_some_and(was_written_at_once);
        Some(FileTime { modified, may_be_copy, machine_zone: zone.as_deref() })
    };
    (LearnedFile::of(&parts, time().filter(|_| has_end), is_growing), parts)
}

fn as_requests(command: &SendCommand, input: &Input, bodies: Vec<Vec<u8>>) -> Vec<RawRequest> {
    let parameters = parameters(command, input);
    bodies.into_iter().map(|body| Target::Lines.request(body, &parameters)).collect()
}

fn was_written_at_once(file: &Metadata) -> bool {
    let age = || file.modified().ok()?.duration_since(file.created().ok()?).ok();
    age().is_some_and(|age| age < COPY_TIME_MAX + Duration::from_secs(file.len() / COPY_RATE_MIN))
}

/// The bodies of a sample, and whether the last of them is the end of the input.
fn sample(input: &Input, first: &[u8]) -> (Vec<Vec<u8>>, bool) {
    let (start, head) = start_of(first);
    let mut parts = vec![start.to_vec()];

    // Where the file cannot be read at any place, the first body stands for it.
    let plain = plain_file(input, start).filter(|(_, length)| *length > first.len());
    let length = plain.as_ref().map_or(first.len(), |(_, length)| *length);
    let end = length.saturating_sub(PART_BYTES);
    for at in [length / 2, end] {
        // The byte before a part tells whether it begins with a whole line.
        let at = at.max(start.len()).saturating_sub(1);
        let mut bytes = vec![0; (length - at).min(PART_BYTES + 1)];
        match &plain {
            Some((file, _)) if file.read_exact_at(&mut bytes, at as u64).is_ok() => {}
            Some(_) => return (parts, false),
            None => bytes = first[at..at + bytes.len()].to_vec(),
        }
        let is_last = at + bytes.len() == length;
        let lines = whole_records(&bytes, is_last);
        parts.extend((!lines.is_empty()).then(|| [&head, lines].concat()));
        if is_last {
            break;
        }
    }
    (parts, plain.is_some() || first.len() < BATCH_BYTES)
}

/// The first records of a body, and the lines that a later part needs before it.
fn start_of(body: &[u8]) -> (&[u8], Vec<u8>) {
    let mut cutter = LineCutter::new();
    let mut lines = body.split_inclusive(|byte| *byte == b'\n').peekable();
    let end_date = lines.peek().filter(|it| it.starts_with(b"#End-Date")).copied();
    let (mut length, mut count) = (0, 0);
    while let Some(line) = lines.next() {
        let begins = cutter.next(line, lines.peek().copied().unwrap_or_default()).begins_record;
        if begins && (length >= START_BYTES || count >= PART_LINES) {
            break;
        }
        (length, count) = (length + line.len(), count + 1);
    }
    (&body[..length], [end_date.unwrap_or_default(), cutter.header()].concat())
}

/// The file of an input with its length, if it has the same kind of bytes as its first body.
fn plain_file(input: &Input, start: &[u8]) -> Option<(File, usize)> {
    let length = input.metadata.as_ref().filter(|it| it.is_file())?.len();
    let file = File::open(input.path.as_ref()?).ok()?;
    let mut head = [0; 8];
    file.read_exact_at(&mut head, 0).ok()?;
    let is_text = !head.contains(&0) && (head.is_ascii() || start.starts_with(&head));
    (is_text || head.starts_with("\u{feff}".as_bytes())).then_some((file, length.try_into().ok()?))
}

/// The lines of some bytes from the first one on that may begin a record.
fn whole_records(bytes: &[u8], is_last: bool) -> &[u8] {
    let begins = |pair: &[u8]| pair[0] == b'\n' && !b" \t}]".contains(&pair[1]);
    let start = bytes.windows(2).position(begins).map_or(bytes.len(), |at| at + 1);
    let end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    bytes.get(start..if is_last { bytes.len() } else { end }).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_whole_rows_of_the_start_the_middle_and_the_end() {
        let row = |number| format!("2026-11-20T09:00:00Z,info,row {number}\n");
        let text = format!("time,level,message\n{}", String::from_iter((0..100_000).map(row)));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, &text).unwrap();
        let input = &input::find(&[file.path().to_owned()]).unwrap().inputs[0];

        let (parts, has_end) = sample(input, &text.as_bytes()[..BATCH_BYTES]);
        let parts = Vec::from_iter(parts.iter().map(|part| str::from_utf8(part).unwrap()));
        assert!(has_end && parts.iter().all(|it| it.starts_with("time,level,message\n2026")));
        assert!(parts[1].contains("row 50200\n") && parts[2].ends_with("row 99999\n"));
    }

    #[test]
    fn a_small_input_is_its_own_sample() {
        assert_eq!(sample(&Input::default(), b"one\ntwo"), (vec![b"one\ntwo".to_vec()], true));
    }
}
