//! Counts the different values of each group of an aggregation.
//!
//! DataFusion's `count_distinct` allocates a hash table for each group, which takes a gigabyte for
//! 50,000 groups. Here all groups share one table of texts.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, BinaryViewBuilder, BooleanArray, Int64Array};
use datafusion::common::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use needle_storage::DistinctValues;
use needle_storage::model::{Number, NumberColumn, Numbers, Scalar, Unit};

use super::arithmetic::identity;
use super::column::{Values, parts, write_part};
use super::row_states::states_of_rows;

/// The state of a group has a part with its unit, as that of a fold, and one for each value.
#[derive(Debug)]
pub(super) struct DistinctGroups {
    /// Whether its argument is the state of an earlier stage.
    takes_states: bool,
    /// Whether it returns its state for a later stage.
    returns_state: bool,
    /// The cell of a value is its group.
    values: DistinctValues,
    groups: usize,
}

impl DistinctGroups {
    pub(super) fn new(takes_states: bool, returns_state: bool) -> DistinctGroups {
        DistinctGroups { takes_states, returns_state, values: DistinctValues::default(), groups: 0 }
    }

    fn add_values(&mut self, values: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) {
        let values = Values::of(values);
        // The rows of a request are neighbours, and often have the same value.
        let mut last = (Scalar::Null, None);
        for (row, group) in rows {
            let value = values.get(row);
            if value != last.0 {
                let number = identity(&value).map(|text| self.values.number(&text));
                last = (value, number);
            }
            if let Some(number) = last.1 {
                self.values.insert(group, number);
            }
        }
    }

    fn add_states(&mut self, states: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) {
        let states = Values::of(states);
        for (row, group) in rows {
            for part in parts(states.bytes(row)).skip(1) {
                if let Scalar::Text(text) = Scalar::decode(part) {
                    let number = self.values.number(&text);
                    self.values.insert(group, number);
                }
            }
        }
    }

    /// Removes some groups. Returns their number, and values in which they are the first cells.
    fn take(&mut self, emit_to: EmitTo) -> (usize, DistinctValues) {
        let all = std::mem::take(&mut self.values);
        let taken = match emit_to {
            EmitTo::All => self.groups,
            EmitTo::First(count) => count,
        };
        self.groups -= taken;
        if self.groups > 0 {
            for (group, number) in all.pairs().filter(|(group, _)| *group >= taken) {
                let number = self.values.number(all.text(number));
                self.values.insert(group - taken, number);
            }
        }
        (taken, all)
    }
}

impl GroupsAccumulator for DistinctGroups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        groups_total: usize,
    ) -> Result<()> {
        self.groups = groups_total;
        let passes = |row| filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row));
        let rows = groups.iter().copied().enumerate().filter(|(row, _)| passes(*row));
        if self.takes_states {
            self.add_states(&values[0], rows);
        } else {
            self.add_values(&values[0], rows);
        }
        Ok(())
    }

    fn merge_batch(
        &mut self,
        states: &[ArrayRef],
        groups: &[usize],
        groups_total: usize,
    ) -> Result<()> {
        self.groups = groups_total;
        self.add_states(&states[0], groups.iter().copied().enumerate());
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        if self.returns_state {
            return Ok(self.state(emit_to)?.remove(0));
        }
        let (groups, values) = self.take(emit_to);
        let counts = values.counts(groups).into_iter().map(u64::cast_signed);
        let numbers = Numbers::Ints(Int64Array::from_iter_values(counts));
        Ok(NumberColumn { unit: Unit::None, numbers }.scalars())
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let (groups, values) = self.take(emit_to);
        let mut states = BinaryViewBuilder::with_capacity(groups);
        let mut state = Vec::new();
        values.for_each_cell(groups, &mut |numbers| {
            state.clear();
            write_part(&mut state, |out| Unit::None.of(Number::Int(0)).encode(out));
            for number in numbers {
                write_part(&mut state, |out| Scalar::Text(values.text(*number).into()).encode(out));
            }
            states.append_value(&state);
        });
        Ok(vec![Arc::new(states.finish())])
    }

    fn convert_to_state(
        &self,
        values: &[ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<Vec<ArrayRef>> {
        states_of_rows(DistinctGroups::new(self.takes_states, self.returns_state), values, filter)
    }

    fn size(&self) -> usize {
        self.values.bytes()
    }
}
