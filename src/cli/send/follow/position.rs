//! What is remembered of a file: which content it has, and how much of it was sent.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::super::input::Input;
use super::super::pod::Pod;

/// The length of the head and of the tail by which a content is recognized.
pub(super) const SAMPLE_BYTES: usize = 256;

/// The place where a log is written. Its records keep it when their file is rotated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Log {
    /// Absolute, without links.
    #[serde(with = "path_text")]
    pub(super) path: PathBuf,
    /// The service of records that name none.
    pub(super) service: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) pod: Option<Pod>,
}

impl Log {
    pub(super) fn is_of_other_pod(&self, other: &Log) -> bool {
        self.pod.is_some() && other.pod.is_some() && self.pod != other.pod
    }

    pub(super) fn input(&self) -> Input {
        let Log { path, service, pod } = self.clone();
        Input { resolved: Some(path.clone()), path: Some(path), service, pod, ..Input::default() }
    }
}

/// How far a content was sent. Offsets count the bytes after decompression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Position {
    /// Unique in the journal, counted from 1.
    pub(super) id: u64,
    #[serde(flatten)]
    pub(super) log: Log,
    /// The argument of the command under which the file was found.
    pub(super) argument: Option<String>,
    /// Bytes that were sent.
    pub(super) offset: u64,
    /// Lines that were sent.
    pub(super) lines: u64,
    /// The lines that name the columns of those behind `offset`.
    #[serde(with = "base64_text", skip_serializing_if = "Vec::is_empty")]
    pub(super) header: Vec<u8>,
    /// Bytes that were read.
    pub(super) read: u64,
    /// The first of these bytes. Empty in the first format of the journal.
    #[serde(with = "base64_text")]
    pub(super) head: Vec<u8>,
    /// The last of them.
    #[serde(with = "base64_text")]
    pub(super) tail: Vec<u8>,
    /// The CRC-32 of all of them. A large file has none if it is an archive, or if its position is
    /// of the first format.
    pub(super) checksum: Option<u32>,
    /// The file when it was last found to have this content.
    pub(super) stamp: Option<Stamp>,
    /// Whether that file has nothing more to send.
    pub(super) is_complete: bool,
    /// Whether the content is not sent, because it is a copy or an archive.
    pub(super) is_skipped: bool,
    /// When the content was first seen.
    pub(super) found: Timestamp,
    /// Since when no file has it.
    pub(super) lost: Option<Timestamp>,
}

impl Position {
    /// Notes the bytes of the file from `offset` on, which is not behind `read`.
    pub(super) fn note_read(&mut self, offset: u64, bytes: &[u8]) {
        let behind = |known: u64| bytes.get(usize::try_from(known.checked_sub(offset)?).ok()?..);
        let head = behind(self.head.len() as u64).unwrap_or_default();
        self.head.extend(head.iter().take(SAMPLE_BYTES.saturating_sub(self.head.len())));
        let new = behind(self.read).unwrap_or_default();
        let checksum = if self.read == 0 { Some(0) } else { self.checksum };
        self.checksum = checksum.map(|checksum| extend_checksum(checksum, new));
        self.read += new.len() as u64;
        self.tail.extend_from_slice(&new[new.len().saturating_sub(SAMPLE_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(SAMPLE_BYTES));
    }
}

/// The CRC-32 of the bytes that have `checksum`, followed by `bytes`. That of no bytes is 0.
pub(super) fn extend_checksum(checksum: u32, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(checksum);
    hasher.update(bytes);
    hasher.finalize()
}

/// Tells a file from all others that exist at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Identity {
    device: u64,
    pub(super) inode: u64,
    /// A file system may give the inode of a deleted file to the next one.
    created: Option<Timestamp>,
}

/// Changes when a file is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) identity: Identity,
    pub(super) bytes: u64,
    pub(super) modified: Timestamp,
}

impl Stamp {
    pub(super) fn of(file: &Metadata) -> Stamp {
        let time = |time: std::io::Result<std::time::SystemTime>| time.ok()?.try_into().ok();
        let created = time(file.created());
        Stamp {
            identity: Identity { device: file.dev(), inode: file.ino(), created },
            bytes: file.len(),
            modified: time(file.modified()).unwrap_or_default(),
        }
    }
}

/// Bytes as base64.
pub(super) mod base64_text {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD as BASE64;

    use super::*;

    pub(in super::super) fn serialize<S: Serializer>(
        bytes: &[u8],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(bytes))
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(deserializer)?;
        BASE64.decode(text).map_err(serde::de::Error::custom)
    }
}

/// A path as text, or as a list of bytes if it is not UTF-8.
mod path_text {
    use std::ffi::OsString;
    use std::os::unix::ffi::{OsStrExt, OsStringExt};
    use std::path::Path;

    use super::*;

    pub(super) fn serialize<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
        match path.to_str() {
            Some(text) => serializer.serialize_str(text),
            None => serializer.collect_seq(path.as_os_str().as_bytes()),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<PathBuf, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Written {
            Text(String),
            Bytes(Vec<u8>),
        }
        Ok(match Written::deserialize(deserializer)? {
            Written::Text(text) => text.into(),
            Written::Bytes(bytes) => OsString::from_vec(bytes).into(),
        })
    }
}
