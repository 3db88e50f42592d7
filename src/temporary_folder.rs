//! Owns the private folder in which a command keeps the records of files.
//!
//! The process removes the folder at its end, also after a signal. While it runs, it holds a lock
//! on the folder. The kernel releases that lock after a kill (flock(2)), so the next run can tell
//! which folders are left over.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

/// The folder is hidden, so `--file` does not read it with the folder around it.
const PREFIX: &str = ".needle-files-";
/// A flush may create a file while the folder is removed.
const REMOVAL_ATTEMPTS_MAX: usize = 100;

/// The folder of this process, and its lock.
static OWN: Mutex<Option<(PathBuf, File)>> = Mutex::new(None);

/// Removes the folder when it is dropped.
pub(crate) struct RemovalGuard;

impl Drop for RemovalGuard {
    fn drop(&mut self) {
        remove(&mut OWN.lock());
    }
}

/// Creates the folder in `parent`, and removes those that killed processes have left there.
pub(crate) fn create(parent: &Path) -> io::Result<PathBuf> {
    remove_abandoned(parent);
    let mut own = OWN.lock();
    let (path, _) = own.insert(create_locked(parent)?);
    Ok(path.clone())
}

/// Removes the folder, if there is one, and ends the process.
pub(crate) fn remove_and_exit(code: i32) -> ! {
    // The lock keeps other threads from creating the folder, and from exiting before it is gone.
    let mut own = OWN.lock();
    remove(&mut own);
    std::process::exit(code)
}

fn remove(own: &mut Option<(PathBuf, File)>) {
    let Some((path, _lock)) = own.take() else { return };
    for _ in 0..REMOVAL_ATTEMPTS_MAX {
        if fs::remove_dir_all(&path).is_ok() || !path.exists() {
            return;
        }
    }
}

fn create_locked(parent: &Path) -> io::Result<(PathBuf, File)> {
    loop {
        let mut builder = tempfile::Builder::new();
        let folder = builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700));
        let path = folder.tempdir_in(parent)?.keep();

        // Until it is locked, another run may take the folder for abandoned.
        match File::open(&path).and_then(|lock| lock.lock_shared().map(|()| lock)) {
            Ok(lock) if path.exists() => return Ok((path, lock)),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
}

fn remove_abandoned(parent: &Path) {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        // The metadata of an entry is that of a link, and not of its target.
        let is_own = entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes())
            && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == user);
        if is_own
            && let Ok(lock) = File::open(entry.path())
            && lock.try_lock().is_ok()
        {
            // The next run tries again.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_folders_without_a_process_are_abandoned() {
        let parent = tempfile::tempdir().unwrap();
        let (used, _lock) = create_locked(parent.path()).unwrap();
        let (left, _) = create_locked(parent.path()).unwrap();
        let other = parent.path().join("other");
        fs::create_dir(&other).unwrap();
        fs::write(other.join("file"), "x").unwrap();
        std::os::unix::fs::symlink(&other, parent.path().join(format!("{PREFIX}link"))).unwrap();

        remove_abandoned(parent.path());
        assert!(used.exists() && !left.exists() && other.join("file").exists());
        assert_eq!(used.metadata().unwrap().mode() & 0o777, 0o700);
    }
}
