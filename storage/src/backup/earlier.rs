//! Reads the backup that an update replaces.
//!
//! An update adds the new shards first, then replaces the catalog, and deletes the old shards last.
//! So the place has the records of one whole backup at every moment.

use futures::executor::block_on;
use object_store::ObjectStore;

use super::Contents;
use super::source::{catalog_of_backup, system_file};
use crate::layout::BACKUP_SOURCE_FILE;
use crate::ownership::{Identity, Place, UnfinishedCopy};
use crate::store::open::OpenError;

/// What the destination has; none if it has no catalog. Fails unless it is an earlier backup of
/// these contents.
pub(super) fn read(
    objects: &dyn ObjectStore,
    place: &Place,
    copy: &UnfinishedCopy,
    contents: &Contents,
) -> Result<Option<Contents>, OpenError> {
    let Some(earlier) = catalog_of_backup(objects)? else { return Ok(None) };
    let source = system_file(objects, BACKUP_SOURCE_FILE)?;
    let reason = match source.as_deref().map(String::from_utf8_lossy) {
        None => "is no backup of this version of needle, or a server has opened it".to_owned(),
        Some(source) if source != copy.source => {
            format!("is a backup of {source}, not of {}", copy.source)
        }
        Some(_) => {
            require_continued(&earlier, contents).map_err(|loss| loss.refusal(place, copy))?;
            return Ok(Some(earlier));
        }
    };
    Err(OpenError::Settings(format!("{place} {reason}: give an empty destination")))
}

/// Fails if the destination is an unfinished backup of a place that the source has replaced.
/// Continuing it would delete what may be the only copy of those records.
pub(super) fn refuse_unfinished_of_other(
    objects: &dyn ObjectStore,
    place: &Place,
    copy: &UnfinishedCopy,
    contents: &Contents,
) -> Result<(), OpenError> {
    let unfinished = block_on(UnfinishedCopy::read(objects))?;
    if unfinished.is_none_or(|unfinished| unfinished.source != copy.source) {
        return Ok(());
    }
    let continued = match catalog_of_backup(objects)? {
        Some(earlier) => require_continued(&earlier, contents),
        None if contents.identity.descends_from(&Identity::read(objects)?) => Ok(()),
        None => Err(Loss::OtherRecords),
    };
    continued.map_err(|loss| loss.refusal(place, copy))
}

/// Fails unless the source has once had every record of the backup.
fn require_continued(backup: &Contents, source: &Contents) -> Result<(), Loss> {
    if source.record_end() < backup.next_record {
        return Err(Loss::LaterRecords);
    }
    if !source.identity.agrees_with(&backup.identity, backup.next_record) {
        return Err(Loss::OtherRecords);
    }
    Ok(())
}

/// What a backup would lose if the source replaced it.
#[derive(Clone, Copy, Debug)]
enum Loss {
    LaterRecords,
    OtherRecords,
}

impl Loss {
    fn refusal(self, place: &Place, copy: &UnfinishedCopy) -> OpenError {
        let records = match self {
            Loss::LaterRecords => "later records",
            Loss::OtherRecords => "other records",
        };
        OpenError::Settings(format!(
            "{place} has {records} than {}, which was replaced or restored: keep this backup, and \
             give an empty destination",
            copy.source
        ))
    }
}
