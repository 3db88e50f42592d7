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

/// Divides some rows into groups in `N` ways. For each way, it returns the number of the group of
/// each row; none to leave them out.
pub type GroupsOfRows<'a, const N: usize> =
    dyn FnMut(&RecordsView<'_>, &[u32]) -> [Option<Vec<u32>>; N] + 'a;

impl Snapshot {
    /// For each way to divide the records, the profile of each group by its number. The views have
    /// every field.
    pub fn field_profiles<const N: usize>(
        &self,
        cancelled: &dyn Fn() -> bool,
        groups_of: &mut GroupsOfRows<'_, N>,
    ) -> Result<([Vec<FieldProfile>; N], Coverage), ReadError> {
        let all = RecordSets { selected: Predicate::All, baseline: None, start: None, end: None };
        let columns = RequiredColumns::default().with(&field_columns()).with(&TIME_COLUMNS);
        let ways = std::array::from_fn(|_| Vec::new());
        let mut sink = Profiles { all: &all, ways, groups_of };
        let columns = columns.with_every_attribute();
        let coverage = self.sweep_alone(&Predicate::All, columns, cancelled, &mut sink)?;
        let finish = |groups: Vec<GroupCounts<'_>>| {
            groups.into_iter().map(|(fields, values)| (fields, values.finish())).collect()
        };
        Ok((sink.ways.map(finish), coverage))
    }
}

type GroupCounts<'a> = (FieldCounts, ComparisonCollector<'a>);

struct Profiles<'a, 'g, const N: usize> {
    all: &'a RecordSets,
    ways: [Vec<GroupCounts<'a>>; N],
    groups_of: &'a mut GroupsOfRows<'g, N>,
}

impl<const N: usize> RowSink for Profiles<'_, '_, N> {
    fn wants(&mut self, _time_min: UnixNanos, _time_max: UnixNanos) -> bool {
        true
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        for (groups, numbers) in self.ways.iter_mut().zip((self.groups_of)(view, rows)) {
            let Some(numbers) = numbers else { continue };
            let count = numbers.iter().max().map_or(0, |last| *last as usize + 1);
            let new = || (FieldCounts::default(), ComparisonCollector::new(self.all, false));
            groups.resize_with(count.max(groups.len()), new);
            let mut by_group = vec![Vec::new(); count];
            rows.iter().zip(numbers).for_each(|(row, group)| by_group[group as usize].push(*row));
            for ((fields, values), rows) in groups.iter_mut().zip(by_group) {
                if !rows.is_empty() {
                    fields.add(view, &rows);
                    values.count(view, rows);
                }
            }
        }
    }
}
