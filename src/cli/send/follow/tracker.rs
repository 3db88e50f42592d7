//! Decides which content each file has, so that every content is sent once.
//!
//! A content is recognized by the bytes that were read of it: first by those at both ends, then by
//! the checksum of all. It is *lost* while no file has it. A file that is not known to hold a
//! content is the first of these that fits:
//!
//! | it is | if | and is |
//! |---|---|---|
//! | a successor | it holds a lost content | read from where that was left |
//! | an archive | it is compressed or rotated, and older than the first run | not sent |
//! | a copy | it has a rotated name and equals the beginning of its log | not sent |
//! | new | | sent from its beginning |
//!
//! An archive or a copy that grows is judged again. Two logs may be equal, and losing one is worse
//! than sending a copy. So equal bytes under an unrelated name make no copy, and a successor only
//! if they have a time.

use std::collections::{HashMap, HashSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;

use super::super::detect::Head;
use super::super::input::Input;
use super::super::services::service_of_file;
use super::super::{SendCommand, input};
use super::content::{Content, begin_alike};
use super::followed_file::{CLOSE_SILENCE, FollowedFile, LINE_SILENCE, has_passed};
use super::journal::{Arguments, State};
use super::listing::{self, Candidate, Reason, argument_name};
use super::outbox::Outbox;
use super::position::{Identity, Log, Position, Stamp};
use super::rotation::{self, Addition};
use super::successor::{self, ROTATION_TIME, Share};

/// A lost content is remembered so long, because its disk may come back.
const LOST_TIME_MAX: Duration = Duration::from_secs(7 * 86_400);
/// So many lost contents are remembered beyond the time of a rotation.
const LOST_MAX: usize = 10_000;
/// A compressed file keeps its decoder while it is read, or each batch would decompress it anew.
const DECODERS_MAX: usize = 2;

/// All contents, and the files that have them.
pub(super) struct Tracker<'a> {
    command: &'a SendCommand,
    /// Those of all runs with this journal, and those of this run.
    arguments: Arguments,
    own_arguments: HashSet<String>,
    journal_files: Vec<PathBuf>,
    files: Vec<FollowedFile>,
    next_id: u64,
    has_searched: bool,
    /// Files that have no position, and are not judged again until they change.
    passed: HashMap<(PathBuf, Reason), (Stamp, Passed)>,
    /// Only for `--file`, which imports them.
    compressed_archives: Vec<Archive>,
    open_max: usize,
    /// How many files are open, and how many of them have a decoder.
    open: (usize, usize),
}

/// A file that is not followed.
pub(super) struct Archive {
    pub(super) input: Input,
    pub(super) stamp: Stamp,
    /// Of its position, if it has one.
    pub(super) id: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Passed {
    /// Empty, binary or not asked for.
    Ignored,
    Archive,
    /// A copy of the content with this id, which is not yet sent up to this length. If that is lost
    /// before, the copy is its successor.
    Copy(u64, u64),
}

/// What becomes of a file that is no successor.
enum Verdict {
    Send,
    /// It gets a position, so that it is known after a rotation.
    Skip,
    Pass(Passed),
    /// The next search judges it.
    Later,
}

impl<'a> Tracker<'a> {
    pub(super) fn new(
        command: &'a SendCommand,
        state: State,
        journal_files: Vec<PathBuf>,
        open_max: usize,
        now: Timestamp,
    ) -> Tracker<'a> {
        let State { mut arguments, mut positions, upgraded, .. } = state;
        for path in &command.files {
            arguments.entry(argument_name(path)).or_insert(upgraded.unwrap_or(now));
            let resolved = path.canonicalize().or_else(|_| std::path::absolute(path));
            let is_below = |log: &Path| resolved.as_ref().is_ok_and(|path| log.starts_with(path));
            for position in positions.iter_mut().filter(|it| is_below(&it.log.path)) {
                position.argument = Some(argument_name(path));
            }
        }
        Tracker {
            command,
            arguments,
            own_arguments: command.files.iter().map(|path| argument_name(path)).collect(),
            journal_files,
            next_id: positions.last().map_or(0, |position| position.id) + 1,
            files: positions.into_iter().map(|position| FollowedFile::new(position, now)).collect(),
            has_searched: false,
            passed: HashMap::new(),
            compressed_archives: Vec::new(),
            open_max,
            open: (0, 0),
        }
    }

    pub(super) fn arguments(&self) -> &Arguments {
        &self.arguments
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = &Position> + Clone {
        self.files.iter().map(|file| &file.position)
    }

    pub(super) fn len(&self) -> usize {
        self.files.len()
    }

    /// How many files are sent, and the archives and copies that are not, in order of name.
    pub(super) fn sent_and_skipped(&self) -> (u64, Vec<&Path>) {
        let places = |is_skipped: bool| {
            let files = self.files.iter().filter(move |it| it.position.is_skipped == is_skipped);
            files.filter_map(|file| file.place.as_ref().map(|(path, _)| path.as_path()))
        };
        let archives = self.passed.iter().filter(|(_, (_, why))| *why == Passed::Archive);
        let archives = archives.map(|((path, _), _)| path.as_path());
        let mut skipped: Vec<&Path> = places(true).chain(archives).collect();
        skipped.sort_unstable();
        (places(false).count() as u64, skipped)
    }

    /// The files that are sent.
    pub(super) fn followed_identities(&self) -> HashSet<Identity> {
        let sent = self.files.iter().filter(|file| !file.position.is_skipped);
        sent.filter_map(|file| Some(file.place.as_ref()?.1.identity)).collect()
    }

    /// The files that have a position and are not sent, and the compressed archives that the
    /// searches have found since the last call.
    pub(super) fn take_archives(&mut self) -> Vec<Archive> {
        let skipped = self.files.iter().filter(|file| file.position.is_skipped);
        let skipped = skipped.filter_map(|FollowedFile { place, position, .. }| {
            let (path, stamp) = place.clone()?;
            let input = Log { path, ..position.log.clone() }.input();
            Some(Archive { input, stamp, id: Some(position.id) })
        });
        self.compressed_archives.drain(..).chain(skipped).collect()
    }

    /// Counts the silence of each file from its last change.
    pub(super) fn assume_silence(&mut self) {
        self.files.iter_mut().for_each(FollowedFile::assume_silence);
    }

    /// Reads up to a batch of a content. Returns whether it has more.
    pub(super) fn read(&mut self, index: usize, now: Timestamp, outbox: &mut Outbox) -> bool {
        let (command, file) = (self.command, &self.files[index]);
        let lacks_decoder = match &file.content {
            Some(content) => content.is_compressed && !content.has_decoder(),
            None => file.place.as_ref().is_some_and(|(path, _)| rotation::is_compressed(path)),
        };
        if lacks_decoder && self.open.1 >= DECODERS_MAX {
            return false;
        }
        let read = self.with_file(index, |file| file.read(command, now, outbox));
        read.unwrap_or_else(|error| {
            report(&self.files[index].position.log.path, &error, outbox);
            false
        })
    }

    /// Does something with a file, and closes it if too many are open.
    fn with_file<T>(&mut self, index: usize, act: impl FnOnce(&mut FollowedFile) -> T) -> T {
        let file = &mut self.files[index];
        let before = open_count(file);
        let result = act(file);
        let others = (self.open.0 - before.0, self.open.1 - before.1);
        if others.1 >= DECODERS_MAX {
            file.content.iter_mut().for_each(Content::drop_decoder);
        }
        let is_closed = file.content.as_ref().is_some_and(|content| {
            let is_finished = content.is_compressed && file.position.is_complete;
            is_finished || others.0 >= self.open_max && !content.has_decoder()
        });
        if is_closed || file.position.is_skipped {
            file.content = None;
        }
        let after = open_count(file);
        self.open = (others.0 + after.0, others.1 + after.1);
        result
    }

    /// Finds new, renamed and changed files.
    pub(super) fn search(&mut self, now: Timestamp, outbox: &mut Outbox) {
        let mut candidates = listing::list(&self.command.files, self.positions(), outbox);
        candidates.retain(|candidate| !self.journal_files.contains(&candidate.path));
        let mut unknown = self.find_known(candidates, now, outbox);
        self.keep_passed(&mut unknown);
        // A rotated file is older than the new log, which may begin with the same lines.
        unknown.sort_by_key(|candidate| candidate.stamp.modified);
        for share in [Share::Whole, Share::Earlier] {
            let files = self.files.iter().enumerate();
            let lost = files.filter(|(_, file)| file.place.is_none()).map(|(index, _)| index);
            let lost: Vec<usize> = lost.collect();
            unknown.retain(|candidate| {
                let is_taken = self.take_successor(candidate, share, &lost, now, outbox);
                !is_taken
                    .inspect_err(|error| report_candidate(candidate, error, outbox))
                    .unwrap_or(true)
            });
        }
        // A log comes before its copies.
        unknown.sort_by_key(|candidate| candidate.path.file_name().map(|name| name.len()));
        let known = self.files.len();
        for candidate in unknown {
            if let Err(error) = self.take_other(&candidate, known, now, outbox) {
                report_candidate(&candidate, &error, outbox);
            }
        }
        self.files[known..].sort_by_key(|file| file.position.stamp.map(|stamp| stamp.modified));
        self.forget(now, outbox);
        if !std::mem::replace(&mut self.has_searched, true) {
            self.report_replaced(known, now, outbox);
        }
        self.open_unfinished(now, outbox);
        outbox.end_search();
    }

    /// Opens the files whose lines may have to wait for the server, so that a deletion loses none.
    fn open_unfinished(&mut self, now: Timestamp, outbox: &mut Outbox) {
        for index in 0..self.files.len() {
            let file = &self.files[index];
            let is_closed = file.place.is_some() && file.content.is_none();
            let is_wanted = is_closed && file.is_unfinished() && self.open.0 < self.open_max;

            // The search has not seen whether a deleted file has grown.
            if (is_wanted || file.place.is_none() && file.content.is_some())
                && let Err(error) = self.with_file(index, |file| file.refresh(now).map(drop))
            {
                report(&self.files[index].position.log.path, &error, outbox);
            }
        }
    }

    /// Whether a content has unsent lines that only this process can still read.
    pub(super) fn has_deleted_lines(&self, index: usize) -> bool {
        let file = &self.files[index];
        file.place.is_none() && file.content.is_some() && file.is_unfinished()
    }

    /// Reports the logs whose content of the last run is in no file any more.
    fn report_replaced(&self, known: usize, now: Timestamp, outbox: &mut Outbox) {
        let sent = self.positions().take(known).filter(|position| !position.is_skipped);
        let mut sent: Vec<&Position> = sent.collect();
        sent.sort_by_key(|position| position.stamp.map(|stamp| stamp.modified));
        let newest: HashMap<&Path, &Position> =
            sent.into_iter().map(|it| (&*it.log.path, it)).collect();
        for (log, position) in newest {
            if position.lost == Some(now) && log.exists() {
                let log = log.display();
                outbox.say(format!("{log} was replaced since the last run: lines may be missing"));
            }
        }
    }

    /// Gives each content the file that it had, if that still holds it. Returns the other files.
    fn find_known(
        &mut self,
        candidates: Vec<Candidate>,
        now: Timestamp,
        outbox: &mut Outbox,
    ) -> Vec<Candidate> {
        let mut unknown: HashMap<Identity, Candidate> =
            candidates.into_iter().map(|it| (it.stamp.identity, it)).collect();
        let (mut grown, is_full) = (HashSet::new(), self.open.0 >= self.open_max);
        for index in 0..self.files.len() {
            let position = &self.files[index].position;
            let identity = position.stamp.filter(|_| position.lost.is_none()).map(|it| it.identity);
            let candidate = identity.and_then(|identity| unknown.remove(&identity));
            let is_own =
                position.argument.as_ref().is_some_and(|it| self.own_arguments.contains(it));
            self.with_file(index, |file| {
                file.place = candidate.as_ref().map(|it| (it.path.clone(), it.stamp));
                let Some(candidate) = candidate else {
                    // An open file is read to its end, wherever it is.
                    if file.content.is_none() && is_own {
                        file.lose(now);
                    }
                    return;
                };
                let has_grown =
                    file.position.stamp.is_some_and(|it| it.bytes < candidate.stamp.bytes);
                if file.has_changed()
                    && let Err(error) = file.refresh(now)
                {
                    report(&candidate.path, &error, outbox);
                } else if file.position.lost.is_some() {
                    unknown.insert(candidate.stamp.identity, candidate);
                } else if file.position.is_skipped && has_grown {
                    grown.insert(file.position.id);
                    unknown.insert(candidate.stamp.identity, candidate);
                } else {
                    successor::take_name(&mut file.position, &candidate);
                }
                if is_full && !file.is_unfinished() && file.is_silent_for(CLOSE_SILENCE, now) {
                    file.content = None;
                }
            });
        }
        self.files.retain(|file| !grown.contains(&file.position.id));
        let mut unknown: Vec<Candidate> = unknown.into_values().collect();
        unknown.sort_by(|one, other| one.path.cmp(&other.path));
        unknown
    }

    /// Removes the files from `unknown` that would be passed over again.
    fn keep_passed(&mut self, unknown: &mut Vec<Candidate>) {
        let mut passed = std::mem::take(&mut self.passed);
        unknown.retain(|candidate| {
            let is_valid = |(stamp, why): &(Stamp, Passed)| match *why {
                _ if *stamp != candidate.stamp => false,
                Passed::Copy(id, length) => self.files.iter().any(|file| {
                    file.position.id == id && file.place.is_some() && file.position.offset < length
                }),
                Passed::Ignored | Passed::Archive => true,
            };
            let key = (candidate.path.clone(), candidate.reason);
            let kept = passed.remove(&key).filter(is_valid);
            self.passed.extend(kept.map(|kept| (key, kept)));
            kept.is_none()
        });
    }

    /// Continues a lost content in a file, if the file holds one. Returns whether the file is
    /// dealt with.
    fn take_successor(
        &mut self,
        candidate: &Candidate,
        share: Share,
        lost: &[usize],
        now: Timestamp,
        outbox: &mut Outbox,
    ) -> io::Result<bool> {
        if lost.is_empty() || share == Share::Earlier && self.is_archive(candidate) {
            return Ok(false);
        }
        let mut content = Content::open(&candidate.path, candidate.stamp)?;
        let head = content.head()?;
        let mut lost = lost.to_vec();
        lost.retain(|index| {
            let FollowedFile { place, position, .. } = &self.files[*index];
            place.is_none()
                && !head.is_empty()
                && begin_alike(&position.head, &head)
                && successor::may_succeed(candidate, position, now)
                && !(candidate.path == position.log.path
                    && self.positions().any(|other| successor::is_replaced_by(position, other)))
        });
        lost.sort_by_key(|index| {
            let position = &self.files[*index].position;
            let is_related = rotation::are_related(&candidate.path, &position.log.path);
            (!is_related, position.is_skipped, std::cmp::Reverse(position.read))
        });
        if !lost.is_empty() && is_being_written(&mut content, now)? {
            return Ok(true);
        }
        for index in lost {
            let is_taken = self.with_file(index, |file| {
                if !successor::has_share(share, file, candidate, &mut content)? {
                    return Ok(false);
                }
                successor::succeed(file, candidate, &mut content, now, outbox).map(|()| true)
            });
            if is_taken? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Judges a file that is no successor. The files before `known` are of earlier searches.
    fn take_other(
        &mut self,
        candidate: &Candidate,
        known: usize,
        now: Timestamp,
        outbox: &mut Outbox,
    ) -> io::Result<()> {
        let mut content = Content::open(&candidate.path, candidate.stamp)?;
        let head = content.head()?;
        let verdict = if head.is_empty() {
            Verdict::Pass(Passed::Ignored)
        } else if self.is_archive(candidate) {
            if content.is_compressed { Verdict::Pass(Passed::Archive) } else { Verdict::Skip }
        } else if is_being_written(&mut content, now)? {
            Verdict::Later
        } else if let Some(verdict) = self.judge_copy(candidate, &mut content, now)? {
            verdict
        } else if !self.is_asked_for(candidate, known)
            || !self.is_log(candidate, &mut content, outbox)?
        {
            Verdict::Pass(Passed::Ignored)
        } else {
            Verdict::Send
        };
        let (stamp, mut position) = (content.stamp, Position::default());
        position.note_read(0, &head);
        position.log = candidate.log.clone();
        match verdict {
            Verdict::Send => {
                position.log = self.log_before_rotation(candidate, known).unwrap_or(position.log);
            }
            Verdict::Skip => {
                position.read = content.length()?;
                position.checksum = content.cheap_checksum(position.read)?;
                position.tail = content.tail(position.read)?;
                (position.offset, position.is_skipped) = (position.read, true);
            }
            Verdict::Pass(why) => {
                if why == Passed::Archive && self.command.is_in_process {
                    let input = Log { path: candidate.path.clone(), ..position.log }.input();
                    self.compressed_archives.push(Archive { input, stamp, id: None });
                }
                self.passed.insert((candidate.path.clone(), candidate.reason), (stamp, why));
                return Ok(());
            }
            Verdict::Later => return Ok(()),
        }
        (position.id, position.found) = (self.next_id, now);
        position.argument = Some(candidate.argument.clone());
        self.next_id += 1;
        let mut file = FollowedFile::new(position, now);
        file.continue_in(candidate.path.clone(), stamp, now);
        self.files.push(file);
        Ok(())
    }

    /// The log of a file in a folder that was written and rotated between two searches.
    fn log_before_rotation(&self, candidate: &Candidate, known: usize) -> Option<Log> {
        let (path, mut names) = (&candidate.path, rotation::logs_of(&candidate.path));
        // A file is not rotated from a log that has kept its content since the file was written.
        let is_unrotated = |name: &PathBuf| {
            self.files[..known].iter().any(|file| {
                file.place.as_ref().is_some_and(|(place, _)| place == name)
                    && file.position.found < candidate.stamp.modified
            })
        };
        names.retain(|(name, addition)| {
            *addition != Addition::Doubtful
                && (rotation::is_compressed(path) || !is_unrotated(name))
        });
        if candidate.reason != Reason::InFolder {
            return None;
        }
        let followed = names.iter().find_map(|(name, addition)| {
            // Logs that appear together may be named `app.log` and `app.1.log`.
            let count = if *addition == Addition::Suffix { self.files.len() } else { known };
            self.positions().take(count).find(|it| !it.is_skipped && it.log.path == *name)
        });
        let empty = || {
            let (name, _) = names.iter().find(|(name, addition)| {
                *addition == Addition::Suffix
                    && name.symlink_metadata().is_ok_and(|it| it.is_file() && it.len() == 0)
            })?;
            let mut log = Log { path: name.clone(), ..candidate.log.clone() };
            if log.service == service_of_file(path) {
                log.service = service_of_file(name);
            }
            Some(log)
        };
        // With logrotate's `olddir`, an earlier file of the log was moved to the same folder.
        let moved = || {
            let file =
                self.files[..known].iter().find(|FollowedFile { place, position, .. }| {
                    place.as_ref().is_some_and(|(place, _)| place.parent() == path.parent())
                        && position.log.path.parent() != path.parent()
                        && names
                            .iter()
                            .any(|(it, _)| it.file_name() == position.log.path.file_name())
                });
            file.map(|file| file.position.log.clone())
        };
        followed.map(|position| position.log.clone()).or_else(empty).or_else(moved)
    }

    /// Whether a file was rotated before its folder or log was first followed.
    fn is_archive(&self, candidate: &Candidate) -> bool {
        let (path, modified) = (&candidate.path, candidate.stamp.modified);
        let is_rotated_from = |(log, addition): &(PathBuf, Addition)| {
            let Ok(log) = log.metadata() else { return false };
            match addition {
                Addition::Suffix => log.is_file(),
                Addition::Date => Stamp::of(&log).modified > modified,
                Addition::Number | Addition::Doubtful => false,
            }
        };
        let is_old = self.arguments.get(&candidate.argument).is_some_and(|it| modified < *it);
        is_old
            && match candidate.reason {
                Reason::Named => false,
                Reason::BesideLog => *path != candidate.log.path,
                Reason::InFolder => {
                    rotation::is_compressed(path)
                        || rotation::logs_of(path).iter().any(is_rotated_from)
                }
            }
    }

    /// Whether a file with an unknown content is one that the arguments mean. A rotated file is, if
    /// its log was written and rotated between two searches.
    fn is_asked_for(&self, candidate: &Candidate, known: usize) -> bool {
        let logs = rotation::logs_of(&candidate.path);
        // When the content was found that its log has now, if that was before this search.
        let found = self.files[..known].iter().find_map(|file| {
            let (path, _) = file.place.as_ref()?;
            logs.iter().any(|(log, _)| log == path).then_some(file.position.found)
        });
        let addition = logs.iter().find(|(log, _)| *log == candidate.log.path).map(|(_, it)| *it);
        match (candidate.reason, addition) {
            (Reason::Named, _) => true,
            // The first format of the journal has no times, and forgets the files that were sent.
            _ if rotation::is_compressed(&candidate.path) => found != Some(Timestamp::default()),
            (Reason::InFolder, _) | (_, Some(Addition::Suffix)) => true,
            // Another log may have such a name. It is written although this one is not rotated.
            (_, Some(Addition::Date | Addition::Number)) => {
                found.is_none_or(|found| found >= candidate.stamp.modified)
            }
            (_, Some(Addition::Doubtful) | None) => false,
        }
    }

    /// Whether an import would take the file. If not, says why.
    fn is_log(
        &self,
        candidate: &Candidate,
        content: &mut Content,
        outbox: &mut Outbox,
    ) -> io::Result<bool> {
        let name = candidate.path.display();
        let say =
            if candidate.reason == Reason::BesideLog { Outbox::say } else { Outbox::say_lost };
        if content.is_cut {
            say(outbox, format!("{name}: the compressed data is damaged: its end is not sent"));
        }
        let head = Head::read(&mut content.reader(), self.command)?;
        match head.format(self.command.format, candidate.reason != Reason::Named) {
            Err(reason) if !input::has_compressed_messages(&head.bytes) => {
                say(outbox, format!("{name}: {reason}"));
                Ok(false)
            }
            _ => Ok(head.bytes.iter().any(|byte| *byte != 0)),
        }
    }

    /// The verdict on a rotated file that equals the beginning of a content of its log.
    fn judge_copy(
        &mut self,
        candidate: &Candidate,
        content: &mut Content,
        now: Timestamp,
    ) -> io::Result<Option<Verdict>> {
        let (head, length) = (content.head()?, content.length()?);
        for index in 0..self.files.len() {
            let file = &self.files[index];
            let is_open = file.place.is_some() || file.content.is_some();
            if !is_open || !begin_alike(&file.position.head, &head) {
                continue;
            }
            let (log, place) = (&file.position.log, file.place.as_ref().map(|(path, _)| path));
            let is_rotated = place.into_iter().chain([&log.path]).any(|original| {
                rotation::is_rotated(&candidate.path, original)
                    || content.is_compressed && rotation::are_related(&candidate.path, original)
            });
            let is_other_log = candidate.path == log.path || candidate.log.is_of_other_pod(log);
            if is_other_log || !is_rotated {
                continue;
            }
            let is_copy = self.with_file(index, |file| {
                let Some(original) = file.refresh(now)? else { return Ok(None) };
                let is_copy = original.begins_with(content)?;
                // The original may have been truncated just now.
                io::Result::Ok(file.refresh(now)?.map(|_| is_copy))
            });
            let Position { id, offset, is_complete, .. } = self.files[index].position;
            match is_copy {
                Ok(Some(true)) if offset >= length || is_complete => {
                    return Ok(Some(Verdict::Skip));
                }
                Ok(Some(true)) => return Ok(Some(Verdict::Pass(Passed::Copy(id, length)))),
                Ok(None) => return Ok(Some(Verdict::Later)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    return Ok(Some(Verdict::Later));
                }
                Ok(Some(false)) | Err(_) => {}
            }
        }
        Ok(None)
    }

    /// Reports contents that were lost before they were sent, and drops those that are long lost.
    fn forget(&mut self, now: Timestamp, outbox: &mut Outbox) {
        let mut lost = Vec::new();
        for position in self.positions() {
            let Some(since) = position.lost else { continue };
            lost.push(since);
            let is_unread = position.stamp.is_none_or(|stamp| stamp.bytes > position.read);
            let is_new =
                has_passed(LINE_SILENCE, since, now) && !has_passed(CLOSE_SILENCE, since, now);
            if is_new && is_unread && !position.is_complete && !position.is_skipped {
                let name = position.log.path.display();
                outbox.say_lost(format!(
                    "{name} was removed before it was read: lines may be missing"
                ));
            }
        }
        lost.sort_unstable();
        let oldest_kept = lost.len().checked_sub(LOST_MAX).map(|at| lost[at]);
        self.files.retain(|file| {
            let Some(since) = file.position.lost else { return true };
            let is_surplus = oldest_kept.is_some_and(|oldest| since < oldest);
            !has_passed(if is_surplus { ROTATION_TIME } else { LOST_TIME_MAX }, since, now)
        });
    }
}

fn open_count(file: &FollowedFile) -> (usize, usize) {
    file.content.as_ref().map_or((0, 0), |content| (1, usize::from(content.has_decoder())))
}

/// Says why a file cannot be read. It is tried again.
fn report(path: &Path, error: &io::Error, outbox: &mut Outbox) {
    // Logs are renamed at any time.
    if error.kind() != io::ErrorKind::NotFound {
        outbox.say_unreadable(format!("{}: {error}", path.display()));
    }
}

/// Says why an unknown file cannot be read. One that only lies beside a log is no missing input.
fn report_candidate(candidate: &Candidate, error: &io::Error, outbox: &mut Outbox) {
    if candidate.reason != Reason::BesideLog {
        report(&candidate.path, error, outbox);
    } else if error.kind() != io::ErrorKind::NotFound {
        outbox.say(format!("{}: {error}", candidate.path.display()));
    }
}

/// Whether a compressed file has no end yet.
fn is_being_written(content: &mut Content, now: Timestamp) -> io::Result<bool> {
    content.length()?;
    Ok(content.is_cut && !has_passed(CLOSE_SILENCE, content.stamp.modified, now))
}
