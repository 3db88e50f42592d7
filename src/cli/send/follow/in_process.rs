//! Follows the files of `--file`, and imports those that a follower leaves out, such as archives.
//!
//! The server ends with this process, so no journal is kept. A file may be rotated at any time, so
//! it is imported only while its path leads to the file that was found there.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Instant;

use indicatif::ProgressBar;
use jiff::Timestamp;

use super::super::SendCommand;
use super::super::input::Input;
use super::super::pass::{self, Sent};
use super::super::patterns;
use super::super::tally::Tally;
use super::followed_file::RECORD_SILENCE;
use super::journal::State;
use super::outbox::Outbox;
use super::position::{Identity, Stamp};
use super::sending::BatchSender;
use super::tracker::{Archive, Tracker};
use super::{POLL_INTERVAL, SEARCH_INTERVAL, open_files_max};
use crate::cli::client::Client;
use crate::terminal::note;

/// Runs until an error. `listed` are the files that the command has found at its start. `caught_up`
/// gets their counts once they are read to their present end, and whether any is followed.
pub(in super::super) fn run_in_process(
    command: &SendCommand,
    listed: Vec<Input>,
    ignored: Vec<PathBuf>,
    client: &Client,
    progress: &ProgressBar,
    caught_up: impl FnOnce(Sent, bool),
) -> anyhow::Result<()> {
    let now = Timestamp::now();
    let mut follower = InProcessFollower {
        tracker: Tracker::new(command, State::default(), ignored, open_files_max(), now),
        outbox: Outbox::default(),
        sender: BatchSender::new(command, client, progress),
        progress,
        tally: Tally::default(),
    };
    follower.tracker.search(now, &mut follower.outbox);

    // The user must not wait for the silence that shows a record to be complete. The import says
    // what is wrong with the files that are not followed.
    follower.tracker.assume_silence();
    follower.outbox.drop_notes();
    while follower.send_new(&|| now + RECORD_SILENCE)? {}
    pass::print_notices(command, &follower.tally, false, progress);

    let once = SendCommand { follow: false, ..command.clone() };
    let followed = follower.tracker.followed_identities();
    let mut imported = ImportedArchives::default();
    let left_out = listed.into_iter().filter(|input| {
        let stamp = input.metadata.as_ref().map(Stamp::of);
        stamp.is_some_and(|it| !followed.contains(&it.identity) && imported.claim(input, it))
    });
    let mut sent = pass::send(&once, client, left_out, None, progress)?;
    sent.has_records_without_time |= follower.tally.has_records_without_time();
    caught_up(sent, !followed.is_empty());

    // Other archives were renamed or have appeared since the command listed the files.
    loop {
        let archives = named_only(follower.tracker.take_archives(), &command.files);
        let new = archives.into_iter().filter_map(|archive| imported.claim_archive(archive));
        pass::send(&once, client, new, None, &ProgressBar::hidden())?;

        let next_search = Instant::now() + SEARCH_INTERVAL;
        while Instant::now() < next_search {
            if !follower.send_new(&Timestamp::now)? {
                std::thread::sleep(POLL_INTERVAL);
            }
        }
        follower.tracker.search(Timestamp::now(), &mut follower.outbox);
    }
}

/// Drops the archives that only lie beside a named log, which no other command reads.
fn named_only(mut archives: Vec<Archive>, arguments: &[PathBuf]) -> Vec<Archive> {
    let named = LazyCell::new(|| {
        let paths = arguments.iter().flat_map(|it| patterns::expand(it, &mut Vec::new())).flatten();
        Vec::from_iter(paths.filter_map(|path| path.canonicalize().ok()))
    });
    archives.retain(|archive| {
        archive.input.path.iter().any(|path| named.iter().any(|named| path.starts_with(named)))
    });
    archives
}

/// Sends one batch at a time, because the server of this process answers at once.
struct InProcessFollower<'a> {
    tracker: Tracker<'a>,
    outbox: Outbox,
    sender: BatchSender,
    progress: &'a ProgressBar,
    tally: Tally,
}

impl InProcessFollower<'_> {
    /// Reads up to a batch of each file and sends it. Returns whether a file has more.
    fn send_new(&mut self, clock: &dyn Fn() -> Timestamp) -> anyhow::Result<bool> {
        self.empty_outbox()?;
        let mut has_more = false;
        for index in 0..self.tracker.len() {
            has_more |= self.tracker.read(index, clock(), &mut self.outbox);
            self.empty_outbox()?;
        }
        Ok(has_more)
    }

    fn empty_outbox(&mut self) -> anyhow::Result<()> {
        let (notes, batches) = self.outbox.take();
        notes.iter().for_each(|text| note(text));
        for batch in batches {
            self.progress.inc(batch.body.len() as u64);
            self.tally.add(self.sender.send(&batch)?);
        }
        Ok(())
    }
}

/// The archives that must not be imported again.
#[derive(Default)]
struct ImportedArchives {
    /// The time tells a file from a later one that gets its inode.
    files: HashSet<(Identity, Timestamp)>,
    /// The ids of positions. A content keeps its id when a rotation compresses it.
    contents: HashSet<u64>,
}

impl ImportedArchives {
    /// Whether a file is new and still at its path. It then counts as imported.
    fn claim(&mut self, input: &Input, stamp: Stamp) -> bool {
        let present = input.path.as_ref().and_then(|path| path.metadata().ok());
        present.is_some_and(|it| Stamp::of(&it).identity == stamp.identity)
            && self.files.insert((stamp.identity, stamp.modified))
    }

    fn claim_archive(&mut self, Archive { mut input, stamp, id }: Archive) -> Option<Input> {
        let is_known = id.is_some_and(|id| self.contents.contains(&id))
            || self.files.contains(&(stamp.identity, stamp.modified));
        let is_new = !is_known && self.claim(&input, stamp);
        if is_known || is_new {
            self.contents.extend(id);
        }
        if !is_new {
            return None;
        }
        input.metadata = input.path.as_ref()?.metadata().ok();
        Some(input)
    }
}
