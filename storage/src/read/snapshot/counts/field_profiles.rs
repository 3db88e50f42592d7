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

/// The profile of each group, by its number; none if the groups had too many values.
type GroupProfiles = Option<Vec<FieldProfile>>;

/// Divides some rows into groups in `N` ways. For each way, it returns the number of the group of
/// each row; none to leave them out.
pub type GroupsOfRows<'a, const N: usize> =
    dyn FnMut(&RecordsView<'_>, &[u32]) -> [Option<Vec<u32>>; N] + 'a;

impl Snapshot {
    /// The profiles for each way to divide the records. The groups of a way may hold its
    /// `values_max` together. The views have every field.
    pub fn field_profiles<const N: usize>(
        &self,
        cancelled: &dyn Fn() -> bool,
        values_max: [usize; N],
        groups_of: &mut GroupsOfRows<'_, N>,
    ) -> Result<([GroupProfiles; N], Coverage), ReadError> {
        let all = RecordSets { selected: Predicate::All, baseline: None, start: None, end: None };
        let columns = RequiredColumns::default().with(&field_columns()).with(&TIME_COLUMNS);
        let ways = values_max.map(|values_max| Way { groups: Some(Vec::new()), values_max });
        let mut sink = Profiles { all: &all, ways, groups_of };
        let columns = columns.with_every_attribute();
        let coverage = self.sweep_alone(&Predicate::All, columns, cancelled, &mut sink)?;
        let finish = |(fields, values): GroupCounts<'_>| (fields, values.finish());
        let profiles = sink.ways.map(|way| Some(way.groups?.into_iter().map(finish).collect()));
        Ok((profiles, coverage))
    }
}

type GroupCounts<'a> = (FieldCounts, ComparisonCollector<'a>);

struct Way<'a> {
    /// None after they had too many values.
    groups: Option<Vec<GroupCounts<'a>>>,
    values_max: usize,
}

struct Profiles<'a, 'g, const N: usize> {
    all: &'a RecordSets,
    ways: [Way<'a>; N],
    groups_of: &'a mut GroupsOfRows<'g, N>,
}

impl<const N: usize> RowSink for Profiles<'_, '_, N> {
    fn wants(&mut self, _time_min: UnixNanos, _time_max: UnixNanos) -> bool {
        true
    }

    fn take(&mut self, view: &RecordsView<'_>, rows: &[u32], _numbers: RowNumbers<'_>) {
        for (way, numbers) in self.ways.iter_mut().zip((self.groups_of)(view, rows)) {
            let Some((groups, numbers)) = way.groups.as_mut().zip(numbers) else { continue };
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
            if groups.iter().map(|(_, values)| values.values()).sum::<usize>() > way.values_max {
                way.groups = None;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{CommonFields, Log, Record, Value};

    #[test]
    fn a_way_with_too_many_values_is_given_up_and_the_other_is_not() {
        let log = |number| {
            let attributes = vec![("number".to_owned(), Value::Int(number))];
            let common = CommonFields { attributes, ..CommonFields::default() };
            Record::Log(Log { common, ..Log::default() })
        };
        let snapshot = Snapshot::of_records(&Vec::from_iter((0..20).map(log)));
        let found = snapshot.field_profiles(&|| false, [19, 1_000], &mut |_, rows| {
            [Some(rows.to_vec()), Some(rows.to_vec())]
        });
        assert_eq!(found.unwrap().0.map(|groups| groups.map(|it| it.len())), [None, Some(20)]);
    }
}
