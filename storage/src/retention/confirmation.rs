//! Stores which records an admin has agreed to lose with a new retention. The purge deletes them
//! without waiting for a trusted clock, also after a restart and on another node.

use serde::{Deserialize, Serialize};

use super::Retention;
use crate::metadata::{DocumentKey, DocumentKind, MetadataError, MetadataStore};
use crate::model::{RecordId, UnixNanos};

/// The moment of a preview that an admin has confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmation {
    /// The time at which the preview has judged the age of records.
    pub(crate) time: UnixNanos,
    /// The preview has not seen the records from this id on. If `time` came from a wrong clock, it
    /// does not harm them.
    pub(crate) before: RecordId,
}

/// The content of the document.
#[derive(Serialize, Deserialize)]
struct Stored {
    confirmation: Confirmation,
    digest: String,
}

impl Confirmation {
    /// Reads the confirmation of a retention. That of another retention, or a damaged one, is none.
    pub(crate) fn read(
        documents: &dyn MetadataStore,
        retention: &Retention,
    ) -> Result<Option<Confirmation>, MetadataError> {
        let Some(document) = documents.get(&key())? else { return Ok(None) };
        let stored = serde_json::from_slice::<Stored>(&document.content).ok();
        let valid = stored.filter(|it| it.digest == it.confirmation.digest(retention));
        Ok(valid.map(|it| it.confirmation))
    }

    /// Replaces the stored confirmation.
    pub(crate) fn save(
        self,
        documents: &dyn MetadataStore,
        retention: &Retention,
    ) -> Result<(), MetadataError> {
        let stored = Stored { confirmation: self, digest: self.digest(retention) };
        let content = serde_json::to_vec(&stored).expect("a confirmation is a plain struct");
        documents.set(&key(), Some(&content))
    }

    fn digest(self, retention: &Retention) -> String {
        let both = serde_json::to_vec(&(self, retention)).expect("both are plain structs");
        blake3::hash(&both).to_string()
    }
}

fn key() -> DocumentKey {
    let kind = DocumentKind::new("retention").expect("the kind is a valid name");
    DocumentKey::new(None, kind, "confirmation").expect("the name is valid")
}
