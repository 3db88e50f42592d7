//! Decides which stored rows a snapshot does not show: those that are deleted, and those outside
//! the filter of its reader.
//!
//! Every read passes its rows through here, so nothing above a snapshot enforces a filter. What was
//! counted in advance (summaries, rollups, field counts) is used only where no row is hidden.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::staged_filter::FilterSteps;
use crate::catalog::Tombstone;
use crate::memtable::{MemBatch, Tombstones};
use crate::model::column;
use crate::predicate::{Predicate, RecordFilter, RequiredColumns};
use crate::shard::{RowRanges, ShardError, ShardReader};

/// The number of a tombstone that only shows what a deletion would leave.
pub(crate) const PREVIEW_NUMBER: u64 = u64::MAX;

/// The default hides nothing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Sent", into = "Sent")]
pub(crate) struct HiddenRows {
    pub(crate) tombstones: Arc<Tombstones>,
    pub(crate) filter: Option<RecordFilter>,
}

impl HiddenRows {
    pub(crate) fn is_empty(&self) -> bool {
        self.tombstones.is_empty() && self.filter.is_none()
    }

    /// Tells apart what is cached of one segment for readers that see different rows. None for the
    /// preview of a deletion.
    pub(crate) fn identity(&self) -> Option<(Vec<u64>, Option<&Predicate>)> {
        let deletions = Vec::from_iter(self.tombstones.iter().map(|tombstone| tombstone.number));
        let filter = self.filter.as_ref().map(RecordFilter::predicate);
        (!deletions.contains(&PREVIEW_NUMBER)).then_some((deletions, filter))
    }

    /// Those of some ascending rows of a batch that are not hidden.
    pub(crate) fn visible_in_batch(&self, batch: &MemBatch, mut rows: Vec<u32>) -> Vec<u32> {
        if rows.is_empty() || self.is_empty() {
            return rows;
        }
        let deleted = self.tombstones.rows_of_batch(batch);
        rows.retain(|row| !deleted.contains(*row));
        match &self.filter {
            Some(filter) => filter.predicate().select(&batch.view(), &rows),
            None => rows,
        }
    }

    /// Those of some rows of a shard that are not hidden.
    pub(crate) fn visible_in_shard(
        &self,
        shard: &ShardReader,
        rows: RowRanges,
    ) -> Result<RowRanges, ShardError> {
        if rows.is_empty() || self.is_empty() {
            return Ok(rows);
        }
        let rows = rows.without(&self.tombstones.rows_among(shard, &rows)?);
        let Some(filter) = self.filter.as_ref().map(RecordFilter::predicate) else {
            return Ok(rows);
        };
        let (steps, mut visible) = (FilterSteps::of(filter), RowRanges::default());
        let (candidates, filters) = steps.begin_shard(shard, filter);
        let columns = RequiredColumns::default().with(&[column::SERVICE_NAME]);
        let rows = rows.and(&candidates);
        steps.read((shard, &filters), rows, &columns, &|| false, &mut |_, matching, numbers| {
            let matching = matching.iter().map(|row| numbers[*row as usize]);
            matching.for_each(|row| visible.push(row..row + 1));
        })?;
        Ok(visible)
    }
}

/// The form for another node. One that knows no filters cannot read the second form. So it fails
/// instead of answering with hidden rows, and the caller reads them itself.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Sent {
    Deleted(Vec<Tombstone>),
    Filtered { deleted: Vec<Tombstone>, filter: RecordFilter },
}

impl From<HiddenRows> for Sent {
    fn from(hidden: HiddenRows) -> Sent {
        let deleted = hidden.tombstones.iter().cloned().collect();
        match hidden.filter {
            Some(filter) => Sent::Filtered { deleted, filter },
            None => Sent::Deleted(deleted),
        }
    }
}

impl From<Sent> for HiddenRows {
    fn from(sent: Sent) -> HiddenRows {
        let (deleted, filter) = match sent {
            Sent::Deleted(deleted) => (deleted, None),
            Sent::Filtered { deleted, filter } => (deleted, Some(filter)),
        };
        HiddenRows { tombstones: Arc::new(Tombstones::new(deleted)), filter }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_knows_no_filters_cannot_read_a_request_with_one() {
        for filter in [None, Some(RecordFilter::new("is:root", Predicate::IsRoot))] {
            let hidden = HiddenRows { filter: filter.clone(), ..HiddenRows::default() };
            let sent = serde_json::to_string(&hidden).unwrap();
            assert_eq!(serde_json::from_str::<Vec<Tombstone>>(&sent).is_ok(), filter.is_none());
            assert_eq!(serde_json::from_str::<HiddenRows>(&sent).unwrap().filter, filter);
        }
    }
}
