//! Notices when a file of settings changes.
//!
//! The file is compared by content, because Kubernetes replaces a link to it, and an editor the
//! file itself.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

const BYTES_MAX: u64 = 4 << 20;

/// The content of the file, or why it cannot be read.
type Content = Result<Vec<u8>, String>;

#[derive(Clone)]
pub(super) struct WatchedFile {
    pub(super) path: PathBuf,
    /// What messages call it.
    kind: &'static str,
    last_read: Content,
    /// What was last returned as a change.
    applied: Option<Content>,
}

pub(super) enum Change {
    /// It is as it was opened.
    First,
    Edited,
    /// A generator that fails leaves an empty file.
    Emptied,
}

impl WatchedFile {
    pub(super) fn open(path: PathBuf, kind: &'static str) -> WatchedFile {
        WatchedFile { last_read: read(&path, kind), path, kind, applied: None }
    }

    /// A change counts when two calls read the same: a file that is being written lacks a part.
    pub(super) fn change(&mut self) -> Option<Change> {
        let Some(applied) = &self.applied else {
            self.applied = Some(self.last_read.clone());
            return Some(Change::First);
        };
        let before = std::mem::replace(&mut self.last_read, read(&self.path, self.kind));
        if self.last_read != before || self.last_read == *applied {
            return None;
        }
        self.applied = Some(self.last_read.clone());
        let is_empty = self.content().is_ok_and(|content| content.trim_ascii().is_empty());
        Some(if is_empty { Change::Emptied } else { Change::Edited })
    }

    /// What it had at the last reading.
    pub(super) fn content(&self) -> Result<&[u8], String> {
        self.last_read.as_deref().map_err(String::clone)
    }

    /// A message about it.
    pub(super) fn problem(&self, text: &str) -> String {
        format!("{}: {text}", self.path.display())
    }
}

fn read(path: &Path, kind: &str) -> Content {
    let mut content = Vec::new();
    match File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut content)) {
        Ok(bytes) if bytes as u64 > BYTES_MAX => Err(format!("a {kind} has at most 4 MiB")),
        Ok(_) => Ok(content),
        Err(error) => Err(format!("cannot read the {kind}: {error}")),
    }
}
