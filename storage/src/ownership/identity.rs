//! Tells whether the same record ids mean the same records in two places.
//!
//! An *epoch* is a random id for all records from one record id on, like a timeline of PostgreSQL.
//! The *identity* of a place is the list of its epochs, and a copy inherits it. A folder begins an
//! epoch with each start of its server, because it may be a snapshot. A cluster begins one when an
//! empty database is filled. Records that 0.2.0 or an earlier version stored have no epoch.
//!
//! ```text
//! backup of records 1 to 100          a from 1
//! its source, or a restore of it      a from 1, b from 101     continues the backup
//! a restore of an older backup        a from 1, c from 61      has other records from 61 on
//! a new folder                        d from 1                 has other records
//! ```
//!
//! A loss of records to damage gets a random id too. A backup without it may have their only copy.

use std::hash::{BuildHasher as _, RandomState};

use futures::executor::block_on;
use object_store::{Error, ObjectStore, ObjectStoreExt as _};
use serde::{Deserialize, Serialize};

use crate::layout::{IDENTITY_FILE, SYSTEM_DIR};
use crate::local_object_store::is_lost;
use crate::model::RecordId;

/// A backup can be updated until its source has begun so many epochs with records.
const EPOCHS_MAX: usize = 4_096;

/// The epochs of a place, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    epochs: Vec<Epoch>,
    /// The id of the last repair or start that has lost records, or could not rule that out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_loss: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Epoch {
    id: String,
    first_record: RecordId,
}

impl Identity {
    /// Begins an epoch with the next record. It replaces those that have no records.
    pub(crate) fn begin_epoch(&mut self, next_record: RecordId) {
        self.truncate(next_record);
        if self.epochs.len() >= EPOCHS_MAX {
            // Without the first one, its records would count as those of an earlier version.
            self.epochs.remove(1);
        }
        self.epochs.push(Epoch { id: random_id(), first_record: next_record });
    }

    /// Notes a loss of records. It has to be stored before the catalog stops listing them.
    pub(crate) fn note_loss(&mut self) {
        self.last_loss = Some(random_id());
    }

    /// Whether this place has noted a loss that its copy does not know.
    pub(crate) fn has_loss_since(&self, copy: &Identity) -> bool {
        self.last_loss.is_some() && self.last_loss != copy.last_loss
    }

    /// Removes the epochs that have no record before this one.
    pub(crate) fn truncate(&mut self, next_record: RecordId) {
        self.epochs.retain(|epoch| epoch.first_record < next_record);
    }

    /// Whether both places gave the ids before `end` to the same records.
    pub(crate) fn agrees_with(&self, other: &Identity, end: RecordId) -> bool {
        self.epoch_before(end) == other.epoch_before(end)
    }

    /// Whether this place has the last epoch of the other one, or that has none.
    pub(crate) fn descends_from(&self, other: &Identity) -> bool {
        other.epochs.last().is_none_or(|last| self.epochs.contains(last))
    }

    fn epoch_before(&self, end: RecordId) -> Option<&Epoch> {
        self.epochs.iter().rfind(|epoch| epoch.first_record < end)
    }

    /// Reads the identity of a place. A damaged file has no epochs, since no record depends on it.
    pub(crate) fn read(objects: &dyn ObjectStore) -> Result<Identity, Error> {
        Ok(Identity::read_intact(objects)?.unwrap_or_default())
    }

    /// Reads the identity of a place; none if its file is damaged.
    pub(crate) fn read_intact(objects: &dyn ObjectStore) -> Result<Option<Identity>, Error> {
        match block_on(async { objects.get(&Identity::path().into()).await?.bytes().await }) {
            Err(Error::NotFound { .. }) => Ok(Some(Identity::default())),
            Err(error) if is_lost(&error) => Ok(None),
            read => Ok(serde_json::from_slice(&read?).ok()),
        }
    }

    pub(crate) fn path() -> String {
        format!("{SYSTEM_DIR}/{IDENTITY_FILE}")
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("an identity is a plain struct")
    }
}

fn random_id() -> String {
    format!("{:016x}", RandomState::new().hash_one(0_u8))
}
