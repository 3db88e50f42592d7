//! Counts the fields and the values of several groups of records in one scan.

use super::compare::{ComparisonCollector, RecordSets};
use super::field_values::FieldComparison;
use crate::model::field_stats::{FieldCounts, field_columns};
use crate::model::{RecordsView, UnixNanos};
use crate::predicate::{Predicate, RequiredColumns, TIME_COLUMNS};
use crate::read::snapshot::scan::{RowNumbers, RowSink};
use crate::read::snapshot::{Coverage, ReadError, Snapshot};

/// What [`Snapshot::fields`] and [`Snapshot::compare`] find for a group, as the selected records.
pub type FieldProfile = (FieldCounts, FieldComparison);

/// Returns the number of the group of each of some rows; none to leave them out.
pub type GroupsOfRows<'a> = dyn FnMut(&RecordsView<'_>, &[u32]) -> Option<Vec<u32>> + 'a;

impl Snapshot {
    /// The profile of each group, by its number. The views have every field.
    pub fn field_profiles(
        &self,
        cancelled: &dyn Fn() -> bool,
        groups_of: &mut GroupsOfRows<'_>,
    ) -> Result<(Vec<FieldProfile>, Coverage), ReadError> {
        let all = RecordSets { selected: Predicate::All, baseline: None, start: None, end: None };
        let columns = RequiredColumns::default().with(&field_columns()).with(&TIME_COLUMNS);
        let mut sink = Profiles { all: &all, groups: Vec::new(), groups_of };
        let columns = columns.with_every_attribute();
        let coverage = self.sweep_alone(&Predicate::All, columns, cancelled, &mut sink)?;
        let profiles = sink.groups.into_iter().map(|(fields, values)| (fields, values.finish()));
        Ok((profiles.collect(), coverage))
    }
}

struct Profiles<'a, 'g> {
    all: &'a RecordSets,
    groups: Vec<(FieldCounts, ComparisonCollector<'a>)>,
    groups_of: &'a mut GroupsOfRows<'g>,
}

impl RowSink for Profiles<'_, '_> {
    fn wants(&mut self, _time_min: UnixNanos, _time_max: UnixNanos) -> bool {
        true
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        let Some(groups) = (self.groups_of)(view, rows) else { return };
        let count = groups.iter().max().map_or(0, |last| *last as usize + 1);
        let new = || (FieldCounts::default(), ComparisonCollector::new(self.all, false));
        self.groups.resize_with(count.max(self.groups.len()), new);
        let mut by_group = vec![Vec::new(); count];
        rows.iter().zip(groups).for_each(|(row, group)| by_group[group as usize].push(*row));
        for ((fields, values), rows) in self.groups.iter_mut().zip(by_group) {
            if !rows.is_empty() {
                fields.add(view, &rows);
                values.count(view, rows);
            }
        }
    }
}
