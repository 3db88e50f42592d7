//! Follows the files of `--file`, and imports those that a follower leaves out, such as archives.
//!
//! The server ends with this process, so no journal is kept. A file may be rotated at any time, so
//! it is imported only while its path leads to the file that was found there.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Instant;

use indicatif::ProgressBar;
use jiff::Timestamp;

use super::super::SendCommand;
use super::super::input::{Input, Unreadable};
use super::super::pass::{self, Sent};
use super::super::upload::Uploader;
use super::followed_file::RECORD_SILENCE;
use super::journal::State;
use super::outbox::{Outbox, PendingBatch};
use super::position::{Identity, Stamp};
use super::tracker::{Archive, Tracker};
use super::{Follower, SEARCH_INTERVAL, open_files_max, upload};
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
    let mut uploader = Uploader::new(client, progress, command);
    let send = |batch: &PendingBatch, uploader: &mut Uploader<'_>| {
        progress.inc(batch.body.len() as u64);
        match upload(command, batch, uploader) {
            Err(error) if error.is::<Unreadable>() => note(&format!("{error:#}")),
            sent => sent?,
        }
        Ok(())
    };
    let now = Timestamp::now();
    let tracker = Tracker::new(command, State::default(), ignored, open_files_max(), now);
    let mut follower = Follower { tracker, journal: None, outbox: Outbox::default() };
    follower.search(now);

    // The user must not wait for the silence that shows a record to be complete. The import says
    // what is wrong with the files that are not followed.
    follower.tracker.assume_silence();
    follower.outbox.drop_notes();
    while follower.send_new(&|| now + RECORD_SILENCE, &mut |batch| send(batch, &mut uploader))? {}
    pass::print_notices(command, &uploader, false, progress);

    let once = SendCommand { follow: false, ..command.clone() };
    let followed = follower.tracker.followed_identities();
    let mut imported = ImportedArchives::default();
    let left_out = listed.into_iter().filter(|input| {
        let stamp = input.metadata.as_ref().map(Stamp::of);
        stamp.is_some_and(|it| !followed.contains(&it.identity) && imported.claim(input, it))
    });
    let mut sent = pass::send(&once, client, left_out, None, progress)?;
    sent.has_records_without_time |= uploader.has_records_without_time();
    caught_up(sent, !followed.is_empty());

    // Other archives were renamed or have appeared since the command listed the files.
    loop {
        let archives = follower.tracker.take_archives().into_iter();
        let new = archives.filter_map(|archive| imported.claim_archive(archive));
        pass::send(&once, client, new, None, &ProgressBar::hidden())?;

        // The follower searches again at the end of this time.
        let next_search = Instant::now() + SEARCH_INTERVAL;
        let is_due = || Instant::now() >= next_search;
        follower.run(&is_due, &mut |batch| send(batch, &mut uploader))?;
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
