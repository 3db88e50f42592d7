//! Reads the backup that an update replaces.
//!
//! An update adds the new shards first, then replaces the catalog, and deletes the old shards last.
//! So the place has the records of one whole backup at every moment.

use object_store::ObjectStore;

use super::source::{catalog_of_backup, system_file};
use super::{Contents, checkpoint};
use crate::layout::BACKUP_SOURCE_FILE;
use crate::ownership::{Place, UnfinishedCopy};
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
    let ends = contents.unflushed.iter().map(|(frame, _)| frame.record_next());
    let next_record = ends.fold(checkpoint(contents).next_record, Ord::max);
    let reason = match source.as_deref().map(String::from_utf8_lossy) {
        None => "is no backup of this version of needle, or a server has opened it".to_owned(),
        Some(source) if source != copy.source => {
            format!("is a backup of {source}, not of {}", copy.source)
        }
        Some(_) if next_record < earlier.next_record => {
            format!("has later records than {}, which was replaced or restored", copy.source)
        }
        Some(_) => return Ok(Some(earlier)),
    };
    Err(OpenError::Settings(format!("{place} {reason}: give an empty destination")))
}
