//! Runs the store on a folder that is removed when the process ends. Nothing must survive a crash,
//! so the store writes no log and syncs no file.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::disk::{Disk, DiskFile, Entry, LocalDisk};
use crate::wal::{Frame, SeqNo, Wal, WalError};

/// A log that keeps no frame.
#[derive(Debug)]
pub(super) struct NoLog;

impl Wal for NoLog {
    fn append(&mut self, _: &[Frame]) -> Result<(), WalError> {
        Ok(())
    }

    fn forget(&mut self, _: SeqNo) -> Result<(), WalError> {
        Ok(())
    }

    fn end_file(&mut self) {}

    fn oldest(&self) -> SeqNo {
        SeqNo(u64::MAX)
    }
}

/// The local file system below a folder, without syncs.
#[derive(Debug)]
pub(super) struct UnsyncedDisk {
    pub(super) root: PathBuf,
}

impl Disk for UnsyncedDisk {
    /// Never creates the root, because its owner may remove it during a flush.
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        let mut folder = self.root.clone();
        for name in path.strip_prefix(&self.root).map_err(io::Error::other)? {
            folder.push(name);
            match DirBuilder::new().mode(0o700).create(&folder) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                created => created?,
            }
        }
        Ok(())
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        LocalDisk.list(folder)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(UnsyncedFile(LocalDisk.create(path)?)))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(UnsyncedFile(LocalDisk.open(path)?)))
    }

    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(UnsyncedFile(LocalDisk.open_read(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        LocalDisk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        LocalDisk.remove(path)
    }

    fn sync_folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Debug)]
struct UnsyncedFile(Box<dyn DiskFile>);

impl DiskFile for UnsyncedFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_at(bytes, offset)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_at(buffer, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        self.0.allocate(bytes)
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.0.set_len(bytes)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}
