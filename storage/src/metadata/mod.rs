//! Stores the small state beside the records: tokens, saved searches and sessions.
//!
//! A *document* is a byte string with a key: a kind, a name, and a tenant unless it concerns all of
//! them. Its *version* is the hash of its content. So a version also changes when a person edits a
//! file, and names the same content after a catalog has lost transactions.

pub(crate) mod contract;
pub(crate) mod copy;
mod folder;
mod key;
mod memory;

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;

pub use folder::FolderMetadata;
pub use key::{DocumentKey, DocumentKind};
pub use memory::MemoryMetadata;

/// Documents with compare-and-swap. All methods may block on the disk or the network.
pub trait MetadataStore: Send + Sync + Debug {
    /// The documents with these keys that exist, in any order.
    fn get_many(&self, keys: &[DocumentKey]) -> Result<Vec<Document>, MetadataError>;

    /// The documents of a kind, of all tenants and in any order.
    fn list(&self, kind: &DocumentKind) -> Result<Vec<Document>, MetadataError>;

    /// Replaces a document if it has the expected version, and returns whether it had. `None`
    /// stands for no document, so this also creates and removes one.
    fn compare_and_swap(
        &self,
        key: &DocumentKey,
        expected: Option<DocumentVersion>,
        content: Option<&[u8]>,
    ) -> Result<bool, MetadataError>;

    /// A number that changes within a second after any document has. None if it is unknown, or if
    /// reading the documents costs as little.
    fn revision(&self) -> Option<u64> {
        None
    }

    /// Where a document is, for messages.
    fn place(&self, key: &DocumentKey) -> String;
}

impl dyn MetadataStore + '_ {
    /// The document with this key, if there is one.
    pub fn get(&self, key: &DocumentKey) -> Result<Option<Document>, MetadataError> {
        Ok(self.get_many(std::slice::from_ref(key))?.pop())
    }

    /// Changes the content of a document; `None` stands for no document. If another writer is
    /// faster, `change` runs again on the new content. If it fails, the document stays as it is.
    pub fn update<T, E: From<MetadataError>>(
        &self,
        key: &DocumentKey,
        mut change: impl FnMut(&mut Option<Vec<u8>>) -> Result<T, E>,
    ) -> Result<T, E> {
        loop {
            let found = self.get(key)?;
            let expected = found.as_ref().map(Document::version);
            let mut content = found.map(|document| document.content);
            let outcome = change(&mut content)?;
            let is_same = content.as_deref().map(DocumentVersion::of) == expected;
            if is_same || self.compare_and_swap(key, expected, content.as_deref())? {
                return Ok(outcome);
            }
        }
    }

    /// Creates, replaces or removes a document, whatever its version is.
    pub fn set(&self, key: &DocumentKey, content: Option<&[u8]>) -> Result<(), MetadataError> {
        self.update(key, |stored| {
            *stored = content.map(<[u8]>::to_vec);
            Ok(())
        })
    }
}

/// A document, as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// Its key.
    pub key: DocumentKey,
    /// Its bytes, in the format of its kind.
    pub content: Vec<u8>,
}

impl Document {
    /// The version of this content.
    pub fn version(&self) -> DocumentVersion {
        DocumentVersion::of(&self.content)
    }
}

/// Identifies the content of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DocumentVersion(blake3::Hash);

impl DocumentVersion {
    pub(crate) fn of(content: &[u8]) -> DocumentVersion {
        DocumentVersion(blake3::hash(content))
    }
}

/// Why documents were not read or written.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    /// The file system refused an operation.
    #[error("cannot {action} {path}: {error}")]
    File {
        /// The operation.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The answer of the operating system.
        error: io::Error,
    },
    /// Other users of the machine could have added tokens.
    #[error("{path} is writable by other users (mode {mode:o}): chmod 600 it and check its tokens")]
    Writable {
        /// The file.
        path: PathBuf,
        /// Its permissions.
        mode: u32,
    },
    /// The catalog of a cluster failed or did not answer. A retry may succeed.
    #[error("{0}")]
    Catalog(String),
}
