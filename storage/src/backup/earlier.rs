//! Reads the backup that an update replaces.
//!
//! An update adds the new shards first, then replaces the catalog, and deletes the old shards last.
//! So the place has the records of one whole backup at every moment.

use std::collections::HashMap;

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
    let identity = Identity::read(objects)?;
    let continued = match catalog_of_backup(objects)? {
        Some(earlier) => require_continued(&earlier, contents),
        None if contents.identity.has_loss_since(&identity) => Err(Loss::Damage),
        None if contents.identity.descends_from(&identity) => Ok(()),
        None => Err(Loss::OtherRecords),
    };
    continued.map_err(|loss| loss.refusal(place, copy))
}

/// Fails unless the source has once had every record of the backup, and no damage has lost any.
fn require_continued(backup: &Contents, source: &Contents) -> Result<(), Loss> {
    if source.identity.has_loss_since(&backup.identity) {
        return Err(Loss::Damage);
    }
    if source.record_end() < backup.next_record {
        return Err(Loss::LaterRecords);
    }
    // 0.2.0 copies records without their epochs.
    let has_same_epoch = source.identity.agrees_with(&backup.identity, backup.next_record);
    if !has_same_epoch && !lists_all_shards(source, backup) {
        return Err(Loss::OtherRecords);
    }
    Ok(())
}

/// Whether the backup has shards, and the source lists each of them with the same checksum.
fn lists_all_shards(source: &Contents, backup: &Contents) -> bool {
    let footers: HashMap<_, _> =
        source.shards.iter().map(|shard| (&shard.path, shard.footer)).collect();
    !backup.shards.is_empty()
        && backup.shards.iter().all(|shard| footers.get(&shard.path) == Some(&shard.footer))
}

/// What a backup would lose if the source replaced it.
#[derive(Clone, Copy, Debug)]
enum Loss {
    LaterRecords,
    OtherRecords,
    Damage,
}

impl Loss {
    fn refusal(self, place: &Place, copy: &UnfinishedCopy) -> OpenError {
        let source = &copy.source;
        let reason = match self {
            Loss::LaterRecords => {
                format!("has later records than {source}, which was replaced or restored")
            }
            Loss::OtherRecords => format!(
                "may have other records than {source} (the source was replaced or restored, an \
                 identity file was lost, or needle 0.2.0 has written the backup)"
            ),
            Loss::Damage => {
                format!("may have records that were lost to damage in {source}")
            }
        };
        OpenError::Settings(format!(
            "{place} {reason}: keep this backup, and give an empty destination"
        ))
    }
}
