//! Continues a lost content in another file.

use std::io;
use std::sync::LazyLock;
use std::time::Duration;

use jiff::Timestamp;

use super::content::Content;
use super::followed_file::{FollowedFile, has_passed};
use super::listing::Candidate;
use super::outbox::Outbox;
use super::position::{Position, SAMPLE_BYTES};
use super::rotation;

/// So many equal bytes under a name of the same log are no chance.
const DISTINCT_BYTES_MIN: u64 = 1024;
/// A rotation with its compression takes at most so long.
pub(super) const ROTATION_TIME: Duration = Duration::from_secs(600);

/// How much of a lost content a file has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Share {
    /// All that was read.
    Whole,
    /// Less: it is a copy, and the log was written and read between the copy and its truncation.
    Earlier,
}

/// Whether a file that has the bytes of a lost content is its successor, and not a log that begins
/// with the same lines.
pub(super) fn may_succeed(candidate: &Candidate, position: &Position, now: Timestamp) -> bool {
    static CLOCK: LazyLock<regex::bytes::Regex> = LazyLock::new(|| {
        regex::bytes::Regex::new("[0-9]{2}:[0-9]{2}:[0-9]{2}").expect("a constant expression")
    });
    let (path, log) = (&candidate.path, &position.log.path);
    let is_related = rotation::are_related(path, log);
    if position.head.is_empty() {
        return is_related;
    }
    // `run-1.log` and `run-2.log` are related, but two runs of a job may write the same lines.
    let is_of_log = path == log
        || rotation::is_rotated(path, log)
        || is_related && rotation::is_compressed(path);
    let is_recent = position.lost.is_none_or(|lost| !has_passed(ROTATION_TIME, lost, now));
    let has_time = CLOCK.is_match(&position.tail);
    let is_same = match is_of_log {
        true => is_recent || has_time || position.read >= DISTINCT_BYTES_MIN,
        false => is_recent && has_time,
    };
    let is_same_file = position.stamp.is_some_and(|it| it.identity == candidate.stamp.identity);
    is_same_file || is_same && !candidate.log.is_of_other_pod(&position.log)
}

/// Whether the log of `position` has had the content of `other` since. If it then has the first
/// lines again, they were written again.
pub(super) fn is_replaced_by(position: &Position, other: &Position) -> bool {
    let modified = |position: &Position| position.stamp.map(|stamp| stamp.modified);
    !other.is_skipped
        && other.found > position.found
        && modified(other) > modified(position)
        && other.log.path == position.log.path
}

/// Whether `content` has this share of what `file` has lost.
pub(super) fn has_share(
    share: Share,
    file: &mut FollowedFile,
    candidate: &Candidate,
    content: &mut Content,
) -> io::Result<bool> {
    let (position, length) = (&file.position, content.length()?);
    // A file that is still open may have more than was read.
    if let Some(open) = &mut file.content
        && open.refresh().is_ok()
        && open.has_samples(position)?
        && !content.begins_with(open)?
    {
        return Ok(false);
    }
    Ok(match share {
        _ if position.is_skipped && length != position.read => false,
        Share::Whole => content.holds(position)?,
        Share::Earlier => {
            length < position.read
                && rotation::is_rotated(&candidate.path, &position.log.path)
                && position.stamp.is_some_and(|stamp| content.stamp.modified <= stamp.modified)
        }
    })
}

/// Continues `file` in `content`, which has a share of it.
pub(super) fn succeed(
    file: &mut FollowedFile,
    candidate: &Candidate,
    content: &mut Content,
    now: Timestamp,
    outbox: &mut Outbox,
) -> io::Result<()> {
    let read = content.length()?.min(file.position.read);
    let head = content.read_at(0, read.min(SAMPLE_BYTES as u64) as usize)?;
    if read < file.position.read {
        let (tail, checksum) = (content.tail(read)?, content.checksum(read)?);
        file.finish(outbox);
        let position = &mut file.position;
        (position.read, position.tail, position.offset) = (read, tail, position.offset.min(read));
        position.checksum = checksum;
    } else if file.position.checksum.is_none() {
        file.position.checksum = content.cheap_checksum(read)?;
    }
    file.position.head = head;
    take_name(&mut file.position, candidate);
    file.continue_in(candidate.path.clone(), content.stamp, now);
    Ok(())
}

/// Records keep the name of their log when it is rotated, and take any other new name.
pub(super) fn take_name(position: &mut Position, candidate: &Candidate) {
    let is_rotated = || {
        candidate.path != position.log.path
            && rotation::are_related(&candidate.path, &position.log.path)
    };
    if position.log != candidate.log && !is_rotated() {
        position.log = candidate.log.clone();
    }
    if position.argument.as_ref() != Some(&candidate.argument) {
        position.argument = Some(candidate.argument.clone());
    }
}
