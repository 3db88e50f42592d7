//! Stores the log in files of a fixed size. They are preallocated, so that a full disk is noticed
//! when a file is created and not in the middle of a frame. A file is named after its first frame
//! and removed when all its frames are in shards.
//!
//! Copy-on-write file systems do not keep preallocated space: a write into it may find the disk
//! full (OpenZFS, commit f734301d: "preallocating blocks for a file cannot guarantee that writes to
//! the file will not run out of space"). Even a sync may fail this way after writes that succeeded
//! (Linux, commit 8ecebf4d for btrfs; fsync(2) for NFS). The frames of that write are rejected, and
//! nothing else is written until they are cut off the file. So the log continues without a restart
//! when there is space again.
//!
//! That is safe only after a sync that failed for lack of space. The kernel marks the pages that it
//! could not write as clean, so a second sync proves nothing about them. But those pages have only
//! rejected frames: all earlier frames were synced and are unchanged, because the new data was
//! never allocated. The second sync only has to make the new length of the file durable. After any
//! other error it is unknown what the disk has, also of earlier frames.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use super::frame::Frame;
use super::replay::ReplayReader;
use super::scan::{HEADER, ScannedRegion, SegmentFile, for_each_region};
use super::{SeqNo, Wal, WalError};
use crate::disk::{Disk, DiskFile, is_out_of_space, read_all};
use crate::settings::Durability;

const EXTENSION: &str = "wal";

/// The length of a file on a disk that has no room for one of `segment_bytes`.
pub(crate) fn short_segment_bytes(segment_bytes: u64) -> u64 {
    segment_bytes.div_ceil(128)
}

/// A log in files of `segment_bytes`.
#[derive(Debug)]
pub(crate) struct SegmentedWal {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    segment_bytes: u64,
    durability: Durability,
    /// Closed files, oldest first, each with its last frame.
    closed: VecDeque<(PathBuf, SeqNo)>,
    active: Option<ActiveSegment>,
    /// The frames up to this one are in shards.
    flushed: SeqNo,
}

#[derive(Debug)]
struct ActiveSegment {
    path: PathBuf,
    file: Box<dyn DiskFile>,
    /// Where the next frame is written.
    pub(super) offset: u64,
    /// The file's length.
    pub(super) bytes: u64,
    pub(super) last: SeqNo,
    /// Whether rejected frames may still follow `offset`.
    has_refused: bool,
}

impl ActiveSegment {
    /// Appends frames. An error comes with the operation that failed.
    fn write(
        &self,
        bytes: &[u8],
        durability: Durability,
    ) -> Result<(), (&'static str, std::io::Error)> {
        self.file.write_at(bytes, self.offset).map_err(|error| ("write", error))?;
        match durability {
            Durability::Disk => self.file.sync_data().map_err(|error| ("sync", error)),
            Durability::Os => Ok(()),
        }
    }

    /// Cuts off rejected frames, so that recovery does not find them.
    fn cut_rejected(&mut self) -> Result<(), WalError> {
        self.has_refused = true;
        let failed = |error| ("undo a failed write to", self.path.clone(), error);
        match cut(self.file.as_ref(), self.offset, self.bytes).map_err(failed) {
            Ok(bytes) => {
                (self.bytes, self.has_refused) = (bytes, false);
                Ok(())
            }
            Err((action, path, error)) if is_out_of_space(&error) => {
                Err(WalError::Refused { action, path, error })
            }
            Err((action, path, error)) => Err(WalError::Poisoned { action, path, error }),
        }
    }
}

/// What recovery found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecoveryReport {
    /// The last frame in the log.
    pub(crate) last: SeqNo,
    /// Whether an unfinished frame at the end was cut off: it was never acknowledged.
    pub(crate) torn_tail: bool,
    /// The number of unreadable frames that readable frames follow; their bytes were quarantined.
    pub(crate) lost_frames: u64,
    /// The files with the quarantined bytes.
    pub(crate) quarantined: Vec<PathBuf>,
}

/// The folder of a log and its options.
#[derive(Clone, Debug)]
pub(crate) struct WalConfig {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
    pub(crate) segment_bytes: u64,
    pub(crate) durability: Durability,
}

/// The result of opening a log.
#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(crate) wal: SegmentedWal,
    pub(crate) report: RecoveryReport,
    /// Its frames that are in no shard and must be replayed.
    pub(crate) unreplayed: ReplayReader,
}

impl SegmentedWal {
    /// Opens a log: verifies every frame and passes it to `visit`, cuts a torn tail and quarantines
    /// damaged bytes. Then new frames can be appended and those after `after` replayed. Opening the
    /// log twice gives the same frames.
    pub(crate) fn recover(
        place: WalConfig,
        after: SeqNo,
        visit: &mut dyn FnMut(&Frame),
    ) -> Result<RecoveredLog, WalError> {
        let WalConfig { disk, folder, segment_bytes, durability } = place;
        disk.create_folder(&folder).map_err(refused("create", &folder))?;
        let names = segment_paths(disk.as_ref(), &folder).map_err(refused("list", &folder))?;
        let mut unreplayed = ReplayReader::new(disk.clone(), after);
        let mut wal = SegmentedWal {
            disk,
            folder,
            segment_bytes,
            durability,
            closed: VecDeque::new(),
            active: None,
            flushed: after,
        };
        let mut report = RecoveryReport { last: after, ..RecoveryReport::default() };
        let mut buffer = Vec::new();
        let mut names = names.into_iter().peekable();
        while let Some(path) = names.next() {
            if let Some(active) = wal.active.take() {
                wal.closed.push_back((active.path, active.last));
            }
            let is_newest = names.peek().is_none();
            let (active, bytes_after) =
                wal.recover_segment(path, is_newest, &mut report, &mut buffer, visit)?;
            unreplayed.add(&active.path, active.offset, bytes_after, active.last);
            wal.active = Some(active);
        }
        Ok(RecoveredLog { wal, report, unreplayed })
    }

    /// Returns also the number of bytes of the frames that are in no shard. `buffer` is reused for
    /// each file, because a log may be long and fresh memory is slow.
    fn recover_segment(
        &self,
        path: PathBuf,
        is_newest: bool,
        report: &mut RecoveryReport,
        buffer: &mut Vec<u8>,
        visit: &mut dyn FnMut(&Frame),
    ) -> Result<(ActiveSegment, u64), WalError> {
        let file = self.disk.open(&path).map_err(refused("open", &path))?;
        read_into(file.as_ref(), buffer).map_err(refused("read", &path))?;
        let content = SegmentFile { bytes: Bytes::from(std::mem::take(buffer)), is_newest };
        let mut bytes_after = 0;
        let mut length = content.bytes.len() as u64;
        let offset = for_each_region(&content, report.last, &mut |piece| match piece {
            ScannedRegion::Frame(frame) => {
                visit(&frame);
                if frame.sequence > self.flushed {
                    bytes_after += frame.bytes() as u64;
                    report.lost_frames += frame.sequence.0.saturating_sub(report.last.0 + 1);
                    report.last = report.last.max(frame.sequence);
                }
                Ok(())
            }
            ScannedRegion::Damaged(range) => {
                let copy = self.quarantined(&path, range.start, &content.bytes[range])?;
                report.quarantined.push(copy);
                Ok(())
            }
            ScannedRegion::Torn(range) => {
                report.torn_tail = true;
                let cut = cut(file.as_ref(), range.start as u64, range.end as u64);
                length = cut.map_err(refused("cut the torn tail of", &path))?;
                Ok(())
            }
        })?;
        if self.durability == Durability::Disk {
            // Frames of a killed process may be only in the kernel's memory. They count as stored
            // from here on.
            file.sync_data().map_err(refused("sync", &path))?;
        }
        let offset = offset.max(HEADER.len()) as u64;
        let active = ActiveSegment {
            path,
            file,
            offset,
            bytes: length,
            last: report.last,
            has_refused: false,
        };
        *buffer = content.bytes.try_into_mut().map(Vec::from).unwrap_or_default();
        Ok((active, bytes_after))
    }

    fn quarantined(
        &self,
        segment: &Path,
        offset: usize,
        bytes: &[u8],
    ) -> Result<PathBuf, WalError> {
        let stem = segment.file_stem().unwrap_or_default().to_string_lossy();
        let path = self.folder.join(format!("{stem}-{offset}.damaged"));
        let write = || {
            let file = self.disk.create(&path)?;
            file.write_at(bytes, 0)?;
            file.sync_data()?;
            self.disk.sync_folder(&self.folder)
        };
        write().map_err(refused("write", &path))?;
        Ok(path)
    }

    /// Creates a new file with space for at least `frame_bytes`.
    fn rotate(&mut self, first: SeqNo, frame_bytes: u64) -> Result<(), WalError> {
        let needed = HEADER.len() as u64 + frame_bytes;
        match self.begin_file(first, self.segment_bytes.max(needed)) {
            Err(WalError::Refused { error, .. }) if is_out_of_space(&error) => {
                self.end_file();
                self.forget(SeqNo(0))?;
                self.begin_file(first, short_segment_bytes(self.segment_bytes).max(needed))
            }
            begun => begun,
        }
    }

    fn begin_file(&mut self, first: SeqNo, bytes: u64) -> Result<(), WalError> {
        let path = segment_path(&self.folder, first);
        // A file that was created and has no frame has the same name as the new one, which replaces
        // it. If creating the new one fails, the old one must neither be written to nor be closed
        // like a file with frames.
        self.active.take_if(|active| active.path == path);
        let begin = || {
            let file = self.disk.create(&path)?;
            file.allocate(bytes)?;
            file.write_at(HEADER, 0)?;
            file.sync_data()?;
            self.disk.sync_folder(&self.folder)?;
            Ok(file)
        };
        let file = match begin() {
            Ok(file) => file,
            Err(error) => {
                // Leaves no incomplete file behind; if removing fails too, recovery reads it as
                // empty.
                let _ = self.disk.remove(&path);
                return Err(refused("begin", &path)(error));
            }
        };
        if let Some(active) = self.active.take() {
            self.closed.push_back((active.path, active.last));
        }
        self.active = Some(ActiveSegment {
            path,
            file,
            offset: HEADER.len() as u64,
            bytes,
            last: SeqNo(first.0 - 1),
            has_refused: false,
        });
        Ok(())
    }
}

impl Wal for SegmentedWal {
    fn append(&mut self, frames: &[Frame]) -> Result<(), WalError> {
        let (Some(first), Some(last)) = (frames.first(), frames.last()) else { return Ok(()) };
        let bytes = Frame::one_write(frames);
        if let Some(active) = self.active.as_mut().filter(|active| active.has_refused) {
            active.cut_rejected()?;
        }
        let has_room = |active: &ActiveSegment| active.offset + bytes.len() as u64 <= active.bytes;
        if !self.active.as_ref().is_some_and(has_room) {
            self.rotate(first.sequence, bytes.len() as u64)?;
        }
        let active = self.active.as_mut().expect("rotation left an active segment");
        if let Err((action, error)) = active.write(&bytes, self.durability) {
            let path = active.path.clone();
            if action == "sync" {
                if !is_out_of_space(&error) {
                    return Err(WalError::Poisoned { action, path, error });
                }
                // Nothing more is written into a file that could not be synced.
                active.bytes = active.offset;
            }
            return match active.cut_rejected() {
                Err(poisoned @ WalError::Poisoned { .. }) => Err(poisoned),
                Ok(()) | Err(WalError::Refused { .. }) => {
                    Err(WalError::Refused { action, path, error })
                }
            };
        }
        active.offset += bytes.len() as u64;
        active.last = last.sequence;
        Ok(())
    }

    fn forget(&mut self, through: SeqNo) -> Result<(), WalError> {
        self.flushed = self.flushed.max(through);
        while let Some((path, last)) = self.closed.front() {
            if *last > self.flushed {
                break;
            }
            self.disk.remove(path).map_err(refused("remove", path))?;
            self.closed.pop_front();
        }
        Ok(())
    }

    fn end_file(&mut self) {
        // A file without frames has the name of the next one. Rejected frames are cut off first.
        let can_end = |active: &mut ActiveSegment| {
            active.path != segment_path(&self.folder, active.last.next()) && !active.has_refused
        };
        if let Some(active) = self.active.take_if(can_end) {
            // The flush that frees the file may need its unused space. After a failure or a crash,
            // the file only keeps its zeros.
            _ = active.file.set_len(active.offset);
            self.closed.push_back((active.path, active.last));
        }
    }

    fn oldest(&self) -> SeqNo {
        let oldest = self
            .closed
            .front()
            .map(|(path, _)| path)
            .or(self.active.as_ref().map(|active| &active.path));
        oldest
            .and_then(|path| path.file_stem()?.to_str()?.parse().ok())
            .map_or(SeqNo(u64::MAX), SeqNo)
    }
}

impl SegmentFile {
    /// The files of a log in `folder`, oldest first, one at a time.
    pub(crate) fn list<'a>(
        disk: &'a dyn Disk,
        folder: &Path,
    ) -> std::io::Result<impl Iterator<Item = (PathBuf, std::io::Result<SegmentFile>)> + 'a> {
        let paths = segment_paths(disk, folder)?;
        let newest = paths.last().cloned();
        let read = move |path: &Path| -> std::io::Result<SegmentFile> {
            let file = disk.open_read(path)?;
            let bytes = match read_all(file.as_ref()) {
                // A running server has cut the unused space off meanwhile.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => read_all(file.as_ref())?,
                read => read?,
            };
            let bytes = bytes.into();
            Ok(SegmentFile { bytes, is_newest: newest.as_deref() == Some(path) })
        };
        Ok(paths.into_iter().map(move |path| (path.clone(), read(&path))))
    }
}

fn read_into(file: &dyn DiskFile, buffer: &mut Vec<u8>) -> std::io::Result<()> {
    let bytes = usize::try_from(file.len()?)
        .map_err(|_| std::io::Error::other("file larger than memory"))?;
    buffer.resize(bytes, 0);
    file.read_at(buffer, 0)
}

fn segment_path(folder: &Path, first: SeqNo) -> PathBuf {
    folder.join(format!("{:020}.{EXTENSION}", first.0))
}

fn segment_paths(disk: &dyn Disk, folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let paths = disk.list(folder)?.into_iter().map(|entry| folder.join(entry.name));
    // The log cuts and deletes its files, so it takes no other name for one of them.
    let is_segment = |path: &PathBuf| {
        let first = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
        first.is_some_and(|first| *path == segment_path(folder, SeqNo(first)))
    };
    let mut paths: Vec<PathBuf> = paths.filter(is_segment).collect();
    paths.sort();
    Ok(paths)
}

/// Overwrites everything from `offset` on with zeros, durably. Returns the new length of the file:
/// `bytes`, or `offset` if there is no space.
fn cut(file: &dyn DiskFile, offset: u64, bytes: u64) -> std::io::Result<u64> {
    file.set_len(offset)?;
    let is_allocated = file.allocate(bytes).is_ok();
    if !is_allocated {
        file.set_len(offset)?;
    }
    file.sync_data()?;
    Ok(if is_allocated { bytes } else { offset })
}

fn refused(action: &'static str, path: &Path) -> impl Fn(std::io::Error) -> WalError {
    let path = path.to_owned();
    move |error| WalError::Refused { action, path: path.clone(), error }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::LocalDisk;
    use crate::model::{RecordId, Tenant, UnixNanos};
    use crate::wal::request::{BodyFormat, RawRequest};

    const SEGMENT_BYTES: u64 = 4096;

    fn frame(sequence: u64, text: &str) -> Frame {
        let request = RawRequest {
            tenant: Tenant::default(),
            format: BodyFormat::TextLogs,
            arrival: UnixNanos(1),
            service: None,
            timezone: None,
            options: Vec::new(),
            body: Bytes::copy_from_slice(text.as_bytes()),
        };
        let mut frame = Frame::new(&request, 1, None).unwrap();
        frame.sequence = SeqNo(sequence);
        frame.record_first = RecordId(sequence);
        frame
    }

    fn recover(folder: &Path, after: u64) -> (SegmentedWal, RecoveryReport, Vec<u64>) {
        let place = WalConfig {
            disk: Arc::new(LocalDisk),
            folder: folder.to_owned(),
            segment_bytes: SEGMENT_BYTES,
            durability: Durability::Disk,
        };
        let mut visited = Vec::new();
        let RecoveredLog { wal, report, mut unreplayed } =
            SegmentedWal::recover(place, SeqNo(after), &mut |frame| visited.push(frame.sequence.0))
                .unwrap();
        let mut seen = Vec::new();
        while let Some(frame) = unreplayed.next().unwrap() {
            seen.push(frame.sequence.0);
        }
        assert_eq!(
            seen,
            visited.into_iter().filter(|sequence| *sequence > after).collect::<Vec<_>>(),
            "the frames that recovery verified"
        );
        assert_eq!(unreplayed.bytes_read(), unreplayed.bytes());
        (wal, report, seen)
    }

    fn write(folder: &Path, frames: std::ops::RangeInclusive<u64>) -> SegmentedWal {
        let (mut wal, _, _) = recover(folder, 0);
        for sequence in frames {
            wal.append(&[frame(sequence, &format!("frame {sequence} {}", "x".repeat(50)))])
                .unwrap();
        }
        wal
    }

    #[test]
    fn frames_after_the_checkpoint_are_replayed_in_order() {
        let folder = tempfile::tempdir().unwrap();
        drop(write(folder.path(), 1..=100));
        let (_, report, seen) = recover(folder.path(), 40);
        assert_eq!(seen, (41..=100).collect::<Vec<_>>());
        assert_eq!(report, RecoveryReport { last: SeqNo(100), ..Default::default() });
    }

    #[test]
    fn a_file_that_could_not_be_allocated_is_created_again_and_not_lost() {
        for begun in [&b""[..], &HEADER[..3], HEADER] {
            let folder = tempfile::tempdir().unwrap();
            drop(write(folder.path(), 1..=3));
            std::fs::write(folder.path().join("00000000000000000004.wal"), begun).unwrap();
            let mut wal = write(folder.path(), 4..=5);
            wal.forget(SeqNo(3)).unwrap();
            assert_eq!(wal.oldest(), SeqNo(4), "{begun:?}");
            drop(wal);
            assert_eq!(recover(folder.path(), 3).2, [4, 5], "{begun:?}");
        }
    }

    #[test]
    fn a_torn_tail_is_cut_at_every_offset_and_writing_goes_on() {
        let folder = tempfile::tempdir().unwrap();
        drop(write(folder.path(), 1..=3));
        let path = folder.path().join("00000000000000000001.wal");
        let whole = std::fs::read(&path).unwrap();
        let ends: Vec<usize> = (1..=3)
            .scan(8, |at, n| {
                *at += frame(n, &format!("frame {n} {}", "x".repeat(50))).bytes();
                Some(*at)
            })
            .collect();
        for end in ends[1]..ends[2] {
            let mut torn = whole[..end].to_vec();
            torn.resize(whole.len(), 0);
            std::fs::write(&path, &torn).unwrap();
            let (mut wal, report, seen) = recover(folder.path(), 0);
            assert_eq!(seen, [1, 2], "cut at {end}");
            assert_eq!(report.torn_tail, end > ends[1], "cut at {end}");
            assert_eq!(report.lost_frames, 0);
            wal.append(&[frame(3, "again")]).unwrap();
            assert_eq!(recover(folder.path(), 0).2, [1, 2, 3]);
        }
    }

    /// A log with frame 1, and then frames 2 to 7 in one write. Returns where each frame ends.
    fn write_group(folder: &Path) -> (SegmentedWal, Vec<usize>) {
        let noise = |seed: u64| {
            String::from_iter(
                (0..50_u64)
                    .map(|at| format!("{:x}", crc32fast::hash(&(seed * 100 + at).to_le_bytes()))),
            )
        };
        let frames = Vec::from_iter((1..=7).map(|sequence| frame(sequence, &noise(sequence))));
        let (mut wal, _, _) = recover(folder, 0);
        wal.append(&frames[..1]).unwrap();
        wal.append(&frames[1..]).unwrap();
        let ends = frames.iter().scan(HEADER.len(), |end, frame| {
            *end += frame.bytes();
            Some(*end)
        });
        (wal, ends.collect())
    }

    #[test]
    fn a_write_that_lost_any_of_its_sectors_is_a_torn_tail() {
        let folder = tempfile::tempdir().unwrap();
        let (_, ends) = write_group(folder.path());
        let path = segment_path(folder.path(), SeqNo(1));
        let whole = std::fs::read(&path).unwrap();
        let sectors = ends[6].div_ceil(512);
        assert!((4..=8).contains(&sectors), "{ends:?}");
        for lost in 1..1 << sectors {
            let mut torn = whole.clone();
            (ends[0]..ends[6]).filter(|at| lost >> (at / 512) & 1 == 1).for_each(|at| torn[at] = 0);
            std::fs::write(&path, &torn).unwrap();
            let intact = ends.iter().filter(|end| torn[..**end] == whole[..**end]).count() as u64;
            let (mut wal, report, seen) = recover(folder.path(), 0);
            assert_eq!(seen, Vec::from_iter(1..=intact), "{lost:b}");
            assert_eq!((report.lost_frames, report.quarantined), (0, Vec::new()), "{lost:b}");
            wal.append(&[frame(intact + 1, "again")]).unwrap();
            let (_, report, _) = recover(folder.path(), 0);
            assert_eq!(report, RecoveryReport { last: SeqNo(intact + 1), ..Default::default() });
        }
    }

    #[test]
    fn damage_to_a_write_that_was_synced_keeps_its_other_frames() {
        for proof in ["a later write", "a later file", "no sector of zeros"] {
            let folder = tempfile::tempdir().unwrap();
            let (mut wal, ends) = write_group(folder.path());
            if proof == "a later file" {
                wal.end_file();
            }
            let path = segment_path(folder.path(), SeqNo(1));
            if proof != "no sector of zeros" {
                wal.append(&[frame(8, "later")]).unwrap();
            }
            let mut bytes = std::fs::read(&path).unwrap();
            match proof {
                "no sector of zeros" => bytes[ends[0] + 100] ^= 4,
                _ => bytes[ends[0]..512].fill(0),
            }
            std::fs::write(&path, &bytes).unwrap();
            let (_, report, seen) = recover(folder.path(), 0);
            assert_eq!(seen[..6], [1, 3, 4, 5, 6, 7], "{proof}");
            assert_eq!((report.lost_frames, report.quarantined.len()), (1, 1), "{proof}");
        }
    }

    #[test]
    fn zeros_in_flushed_frames_do_not_cut_the_write_after_them() {
        let folder = tempfile::tempdir().unwrap();
        let (_, ends) = write_group(folder.path());
        let path = segment_path(folder.path(), SeqNo(1));
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[HEADER.len()..ends[0]].fill(0);
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(recover(folder.path(), 1).2, [2, 3, 4, 5, 6, 7]);
    }

    #[test]
    fn damage_in_the_middle_is_quarantined_and_the_rest_is_replayed() {
        let folder = tempfile::tempdir().unwrap();
        drop(write(folder.path(), 1..=5));
        let path = folder.path().join("00000000000000000001.wal");
        let mut bytes = std::fs::read(&path).unwrap();
        let second = Frame::find_magic(&bytes, 100).unwrap();
        bytes[second + 80] ^= 4;
        std::fs::write(&path, &bytes).unwrap();
        let (_, report, seen) = recover(folder.path(), 0);
        assert_eq!(seen, [1, 3, 4, 5]);
        assert_eq!(report.lost_frames, 1);
        assert!(report.quarantined[0].exists());
    }

    #[test]
    fn files_whose_frames_are_all_in_shards_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let mut wal = write(folder.path(), 1..=100);
        let files = || std::fs::read_dir(folder.path()).unwrap().count();
        let before = files();
        wal.forget(SeqNo(60)).unwrap();
        assert!(files() < before);
        assert_eq!(recover(folder.path(), 60).2, (61..=100).collect::<Vec<_>>());
        wal.forget(SeqNo(100)).unwrap();
        assert_eq!(files(), 1);
    }

    #[test]
    fn without_syncs_frames_outlive_the_process() {
        let folder = tempfile::tempdir().unwrap();
        let place = WalConfig {
            disk: Arc::new(LocalDisk),
            folder: folder.path().to_owned(),
            segment_bytes: SEGMENT_BYTES,
            durability: Durability::Os,
        };
        let mut wal = SegmentedWal::recover(place, SeqNo(0), &mut |_| {}).unwrap().wal;
        (1..=100).for_each(|sequence| wal.append(&[frame(sequence, "written")]).unwrap());
        drop(wal);
        assert_eq!(recover(folder.path(), 0).2, (1..=100).collect::<Vec<_>>());
        assert_eq!(
            crate::settings::StoreSettings::default().durability,
            Durability::Disk,
            "syncing is the caller's choice"
        );
    }

    #[test]
    fn the_oldest_frame_is_that_of_the_oldest_file() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(recover(folder.path(), 0).0.oldest(), SeqNo(u64::MAX), "the log is empty");
        let mut wal = write(folder.path(), 1..=100);
        assert_eq!(wal.oldest(), SeqNo(1));
        wal.forget(SeqNo(60)).unwrap();
        assert!(wal.oldest() > SeqNo(1) && wal.oldest() <= SeqNo(61));
    }
}
