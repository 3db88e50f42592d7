//! Marks a place that `needle backup`, `restore` or `migrate` has begun to fill. The marker is the
//! first file of a copy, and is deleted after the last one is written.

use object_store::{Error, ObjectStore, ObjectStoreExt as _};
use serde::{Deserialize, Serialize};

use crate::layout::{SYSTEM_DIR, UNFINISHED_COPY_FILE};

/// The content of the marker. Earlier versions wrote an empty one; then both fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UnfinishedCopy {
    /// The subcommand of needle that continues the copy.
    pub(crate) command: String,
    /// The place that is copied.
    pub(crate) source: String,
}

impl UnfinishedCopy {
    pub(crate) fn path() -> String {
        format!("{SYSTEM_DIR}/{UNFINISHED_COPY_FILE}")
    }

    /// The marker of a place, if it has one.
    pub(crate) async fn read(objects: &dyn ObjectStore) -> Result<Option<UnfinishedCopy>, Error> {
        let bytes = match objects.get(&UnfinishedCopy::path().into()).await {
            Err(Error::NotFound { .. }) => return Ok(None),
            found => found?.bytes().await?,
        };
        Ok(Some(serde_json::from_slice(&bytes).unwrap_or_default()))
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("two strings are valid JSON")
    }

    /// Why `place` cannot be used, and what to do.
    pub(crate) fn refusal(&self, place: &dyn std::fmt::Display) -> String {
        let (source, command) = if self.source.is_empty() {
            (String::new(), "`needle backup`, `needle restore` or `needle migrate`".to_owned())
        } else {
            (format!(" of {}", self.source), format!("`needle {}`", self.command))
        };
        format!(
            "{place} is an unfinished copy{source}: run the same {command} again to continue it; \
             if the source is lost, delete {} there and run `needle repair`, which keeps the \
             records that were copied",
            UnfinishedCopy::path()
        )
    }
}
