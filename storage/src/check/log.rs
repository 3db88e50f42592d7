//! Checks the write-ahead log: every frame must be complete, in order, and none missing.

use std::convert::Infallible;

use super::{BAD_DISK, Check, REPAIR};
use crate::catalog::Checkpoint;
use crate::disk::is_bad_medium;
use crate::layout::{POSTPONED_DIR, SYSTEM_DIR, WAL_DIR};
use crate::wal::{Frame, PostponedFolder, ScannedRegion, SegmentFile, SeqNo, for_each_region};

/// The position of the check in the log.
struct Progress {
    /// The last frame whose records are in shards; unknown without a catalog.
    flushed: Option<SeqNo>,
    last: SeqNo,
}

const QUARANTINED: &str =
    "nothing: the next start quarantines it and replays the later frames; its records are lost";
const KEEP_COPY: &str =
    "if there was no crash, copy the file before the next start, which truncates it";

const NO_REQUEST: &str = "has no valid request";
const RESTORE_FRAME: &str = "restore it from a backup; otherwise its records are lost";

impl Check<'_> {
    /// Checks every frame that is not in a shard yet.
    pub(super) fn log(&mut self, position: Option<Checkpoint>) {
        let folder = self.folder.join(SYSTEM_DIR).join(WAL_DIR);
        let name = |path: &std::path::Path| {
            path.strip_prefix(self.folder).unwrap_or(path).display().to_string()
        };
        let disk = self.disk;
        let files = match SegmentFile::list(disk, &folder) {
            Ok(files) => files,
            Err(error) => {
                let is_lost = is_bad_medium(&error);
                return self.report.not_read(name(&folder), &error, is_lost, BAD_DISK);
            }
        };
        let flushed = position.map(|position| position.flushed);
        let mut progress = Progress { flushed, last: flushed.unwrap_or_default() };
        for (path, file) in files {
            let name = path.strip_prefix(self.folder).unwrap_or(&path).display().to_string();
            match file {
                Ok(file) => self.segment(&name, &file, &mut progress),
                Err(error) => self.report.not_read(name, &error, is_bad_medium(&error), BAD_DISK),
            }
        }
    }

    /// Reports frames that wait for more memory. Their records are in no shard.
    pub(super) fn postponed_frames(&mut self) {
        let folder = self.folder.join(SYSTEM_DIR).join(POSTPONED_DIR);
        let base = self.folder;
        let name =
            |path: &std::path::Path| path.strip_prefix(base).unwrap_or(path).display().to_string();
        let found = match PostponedFolder::read(self.disk, &folder) {
            Ok(found) => found,
            Err(error) => {
                let is_lost = is_bad_medium(&error);
                return self.report.not_read(name(&folder), &error, is_lost, BAD_DISK);
            }
        };
        for path in &found.damaged {
            self.report.damage(name(path), NO_REQUEST, RESTORE_FRAME);
        }
        for postponed in &found.frames {
            self.logged.insert(postponed.header.sequence);
            match postponed.read(self.disk) {
                Ok(frame) => {
                    self.report.bytes += frame.bytes() as u64;
                    let (path, fix) = (name(&postponed.path), postponed.remedy());
                    self.report.damage(path, postponed.problem(), &fix);
                }
                Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                    self.report.damage(name(&postponed.path), NO_REQUEST, RESTORE_FRAME);
                }
                Err(error) => {
                    let is_lost = is_bad_medium(&error);
                    self.report.not_read(name(&postponed.path), &error, is_lost, BAD_DISK);
                }
            }
        }
    }

    fn segment(&mut self, name: &str, file: &SegmentFile, progress: &mut Progress) {
        self.report.bytes += file.bytes.len() as u64;
        if !file.has_header() {
            self.report.damage(
                name,
                "does not begin with the header of a log file",
                "nothing: its frames can still be read",
            );
        }
        let Ok(_) = for_each_region::<Infallible>(file, progress.last, &mut |piece| {
            match piece {
                ScannedRegion::Frame(frame)
                    if progress.flushed.is_some_and(|flushed| frame.sequence <= flushed) => {}
                ScannedRegion::Frame(frame) => self.frame(name, &frame, progress),
                ScannedRegion::Damaged(range) => {
                    self.report.damage(
                        name,
                        format!("bytes {} to {} are not a valid frame", range.start, range.end),
                        QUARANTINED,
                    );
                }
                ScannedRegion::Torn(range) => {
                    let found = format!(
                        "ends at byte {} with an unfinished frame, which is normal after a crash: \
                         it was not acknowledged",
                        range.start
                    );
                    self.report.note(name, found, KEEP_COPY);
                }
            }
            Ok(())
        });
    }

    fn frame(&mut self, name: &str, frame: &Frame, progress: &mut Progress) {
        self.report.frames += 1;
        self.logged.insert(frame.sequence);
        let SeqNo(number) = frame.sequence;
        // Without a catalog the first frame of the log is unknown.
        let expected = if progress.flushed.is_none() && progress.last == SeqNo(0) {
            frame.sequence
        } else {
            progress.last.next()
        };
        if frame.sequence > expected {
            let found = format!(
                "frames {} to {} are missing before frame {number}",
                expected.0,
                number - 1
            );
            self.report.damage(
                name,
                found,
                "restore the missing file from a backup; otherwise their records are lost",
            );
        } else if frame.sequence < expected {
            self.report.damage(
                name,
                format!("frame {number} comes after frame {}", progress.last.0),
                "rename the log files so that each is named after its first frame",
            );
        }
        // Without a catalog it is also unknown which frames are in shards.
        let twice = progress.flushed.and_then(|_| {
            self.record_ids.add_frame(name, frame.record_first.0, frame.record_count)
        });
        if let Some((record, other)) = twice {
            let found = format!("frame {number} has record {record}, which is also in {other}");
            self.report.damage(name, found, REPAIR);
        }
        if let Err(error) = frame.request() {
            self.report.damage(
                name,
                format!("frame {number} has no valid request: {error}"),
                "nothing: the next start moves it to `_needle/undecodable`",
            );
        }
        progress.last = progress.last.max(frame.sequence);
    }
}
