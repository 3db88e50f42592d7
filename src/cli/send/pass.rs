//! Makes one pass over inputs of `--file`: sends them, and says what had to be assumed.

use std::collections::BTreeSet;

use indicatif::ProgressBar;
use parking_lot::Mutex;

use super::candidates::{Candidates, Skipping};
use super::input::{Input, Unreadable};
use super::tally::Tally;
use super::upload::Uploader;
use super::{SendCommand, archives, read_from};
use crate::cli::client::Client;
use crate::cli::output::shown;
use crate::missing_input;
use crate::terminal::note;

/// The counts of some inputs.
#[derive(Default)]
pub(super) struct Sent {
    pub(super) unreadable: usize,
    pub(super) accepted: u64,
    pub(super) has_records_without_time: bool,
    pub(super) has_skipped: bool,
}

/// Sends the inputs in their order, and names those that cannot be read.
pub(super) fn send(
    command: &SendCommand,
    client: &Client,
    inputs: impl IntoIterator<Item = Input>,
    skipping: Option<Skipping<'_>>,
    progress: &ProgressBar,
) -> anyhow::Result<Sent> {
    let mut uploader = Uploader::new(client, progress, command);
    let mut sent = Sent::default();
    let mut room_bytes = skipping.map_or(u64::MAX, |it| it.bytes_max);
    for input in inputs {
        let mut has_readable_file = false;
        let mut has_unreadable_file = false;
        archives::for_each_file(command, &input, progress, &mut |file, opened| {
            progress.set_message(shown(&file.name()));
            uploader.begin(file)?;
            let mut sink = Candidates::new(&mut uploader, skipping, &mut room_bytes);
            let outcome = opened.and_then(|reader| read_from(command, file, reader, &mut sink));
            sent.has_skipped |= sink.has_skipped;
            match outcome {
                Ok(()) => has_readable_file = true,
                Err(error) if error.is::<Unreadable>() => {
                    missing_input::note_loss();
                    note_once(progress, &advice_for_files(&error));
                    has_unreadable_file = true;
                }
                Err(error) => return Err(error),
            }
            Ok(())
        })?;
        sent.unreadable += usize::from(has_unreadable_file && !has_readable_file);
    }

    let tally = &uploader.tally;
    print_notices(command, tally, sent.has_skipped, progress);
    let has_records_without_time = tally.has_records_without_time();
    Ok(Sent { accepted: tally.accepted, has_records_without_time, ..sent })
}

/// Why a file cannot be read. The advice for a format must not lead to the configured server.
pub(super) fn advice_for_files(error: &anyhow::Error) -> String {
    format!("{error:#}").replace("needle send -", "needle ... --file -")
}

/// Prints what the reader and the server had to assume. The counts lack the skipped records.
pub(super) fn print_notices(
    command: &SendCommand,
    tally: &Tally,
    has_skipped: bool,
    progress: &ProgressBar,
) {
    let bound = if has_skipped { "at least " } else { "" };
    for text in tally.notices().iter().filter(|_| !command.quiet) {
        note_once(progress, &format!("{bound}{text}"));
    }
    for text in tally.text_notices() {
        note_once(progress, &text);
    }
}

/// Prints a note, unless an earlier pass over the files has. That one may have had other counts.
fn note_once(progress: &ProgressBar, text: &str) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let is_of_count = |character: char| character.is_ascii_digit() || character == ',';
    let without_count = text.trim_start_matches("at least ").trim_start_matches(is_of_count);
    let without_count = if without_count.starts_with(' ') { without_count } else { text };
    if PRINTED.lock().insert(without_count.to_owned()) {
        progress.suspend(|| note(&shown(text)));
    }
}
