//! Makes a [`Fold`] an aggregate function of DataFusion.

use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use arrow::array::{Array as _, ArrayRef, BinaryViewBuilder, BooleanArray, new_empty_array};
use arrow::datatypes::DataType;
use datafusion::common::{Result, ScalarValue, internal_err};
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, Expr, GroupsAccumulator, Signature,
    Volatility, lit,
};
use datafusion::physical_expr::expressions::Literal;
use needle_storage::model::{Number, NumberColumn, ScalarBuilder};

use super::column::Values;
use super::distinct_groups::DistinctGroups;
use super::fold::{Fold, Sample};
use super::row_states::states_of_rows;
use crate::steps::tree::AggregateFunction;

/// A function over rows. Its arguments are the value, and then either the weight, or the time and
/// the record id of the row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct FoldFunction {
    pub(in crate::steps) function: AggregateFunction,
    /// Whether its only argument is the state of an earlier stage.
    pub(in crate::steps) takes_states: bool,
    /// Whether it returns its state for a later stage.
    pub(in crate::steps) returns_state: bool,
}

impl FoldFunction {
    /// The function in one stage.
    pub(in crate::steps) fn of(function: AggregateFunction) -> FoldFunction {
        FoldFunction { function, takes_states: false, returns_state: false }
    }

    /// The expression that applies it. Another node finds the function by its name, so the share of
    /// a percentile is a last argument.
    pub(in crate::steps) fn call(self, mut arguments: Vec<Expr>) -> Expr {
        if let AggregateFunction::Percentile(share) = self.function {
            arguments.push(lit(share));
        }
        self.named().call(arguments)
    }

    /// The functions that a task of another node may name.
    pub(crate) fn of_worker() -> impl Iterator<Item = Arc<AggregateUDF>> {
        use AggregateFunction::*;
        let all = [
            Count,
            Rate,
            Distinct,
            Sum,
            Average,
            Deviation,
            Least,
            Greatest,
            Percentile(0.0),
            First,
            Last,
        ];
        let stages = |function| {
            [false, true]
                .map(|returns_state| FoldFunction { returns_state, ..FoldFunction::of(function) })
        };
        all.into_iter().flat_map(stages).map(|fold| Arc::new(fold.named()))
    }

    fn named(mut self) -> AggregateUDF {
        if let AggregateFunction::Percentile(share) = &mut self.function {
            *share = 0.0;
        }
        let FoldFunction { function, takes_states, returns_state } = self;
        let name = format!("needle {function:?} {takes_states} {returns_state}").to_lowercase();
        NamedFold { name, fold: self }.into()
    }
}

/// Two are equal if their names are.
#[derive(Debug)]
struct NamedFold {
    name: String,
    fold: FoldFunction,
}

impl NamedFold {
    fn groups(&self, call: &AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator + Sync>> {
        let mut fold = self.fold;
        if let AggregateFunction::Percentile(share) = &mut fold.function {
            let last = call.exprs.last().and_then(|last| last.downcast_ref::<Literal>());
            let Some(ScalarValue::Float64(Some(given))) = last.map(Literal::value) else {
                return internal_err!("a percentile has no share");
            };
            *share = *given;
        }
        Ok(match fold.function {
            AggregateFunction::Distinct => {
                Box::new(DistinctGroups::new(fold.takes_states, fold.returns_state))
            }
            _ => Box::new(Groups::new(fold)),
        })
    }
}

impl PartialEq for NamedFold {
    fn eq(&self, other: &NamedFold) -> bool {
        self.name == other.name
    }
}

impl Eq for NamedFold {}

impl Hash for NamedFold {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl AggregateUDFImpl for NamedFold {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        static ANY: LazyLock<Signature> =
            LazyLock::new(|| Signature::variadic_any(Volatility::Immutable));
        &ANY
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::BinaryView)
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(OneGroup::new(self.groups(&call)?)?))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(
        &self,
        call: AccumulatorArgs<'_>,
    ) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(self.groups(&call)?)
    }
}

/// A fold for each group.
#[derive(Debug)]
struct Groups {
    of: FoldFunction,
    folds: Vec<Fold>,
    heap_bytes: usize,
}

impl Groups {
    fn new(of: FoldFunction) -> Groups {
        Groups { of, folds: Vec::new(), heap_bytes: 0 }
    }

    /// Calls `add` with each row and the fold of its group.
    fn change(
        &mut self,
        rows: impl Iterator<Item = (usize, usize)>,
        add: impl Fn(&mut Fold, usize),
    ) {
        for (row, group) in rows {
            let fold = &mut self.folds[group];
            let before = fold.heap_bytes();
            add(fold, row);
            self.heap_bytes = self.heap_bytes + fold.heap_bytes() - before;
        }
    }

    fn add(&mut self, arguments: &[ArrayRef], rows: impl Iterator<Item = (usize, usize)>) {
        use AggregateFunction::{Count, First, Last, Percentile, Rate};
        let columns = Vec::from_iter(arguments.iter().map(|array| Values::of(array)));
        let values = columns[0];
        let rows = rows.filter(|(row, _)| !values.is_null(*row));
        let function = self.of.function;
        if self.of.takes_states {
            return self.merge(&arguments[0], rows);
        }

        // The last argument of a percentile is its share.
        let further = &columns[1..columns.len() - usize::from(matches!(function, Percentile(_)))];
        match further {
            [] => {
                let reads_numbers = !matches!(function, Count | Rate | First | Last);
                match reads_numbers.then(|| NumberColumn::of(&arguments[0])).flatten() {
                    Some(NumberColumn { unit, numbers }) => self.change(rows, |fold, row| {
                        fold.add_number(unit, numbers.get(row), Number::Int(1));
                    }),
                    None => self.change(rows, |fold, row| fold.add(&Sample::of(values.get(row)))),
                }
            }
            [weights] => self.change(rows, |fold, row| {
                let weight = weights.get(row).number().unwrap_or(Number::Int(0));
                fold.add(&Sample { weight, ..Sample::of(values.get(row)) });
            }),
            [times, places, ..] => self.change(rows, |fold, row| {
                let Some(time) = times.integer(row) else { return };
                let position = (time, places.integer(row).unwrap_or(0));
                if fold.may_choose(position) {
                    fold.add(&Sample { position, ..Sample::of(values.get(row)) });
                }
            }),
        }
    }

    fn merge(&mut self, states: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) {
        self.change(rows, |fold, row| _ = fold.merge_encoded(Values::of(states).bytes(row)));
    }

    fn take(&mut self, emit_to: EmitTo) -> Vec<Fold> {
        let taken = emit_to.take_needed(&mut self.folds);
        self.heap_bytes = self.heap_bytes.saturating_sub(taken.iter().map(Fold::heap_bytes).sum());
        taken
    }

    fn results(&self, folds: Vec<Fold>) -> ArrayRef {
        if self.of.returns_state {
            return states(folds);
        }
        let mut results = ScalarBuilder::default();
        folds.into_iter().for_each(|mut fold| results.append(&fold.result()));
        results.finish()
    }
}

fn states(folds: Vec<Fold>) -> ArrayRef {
    let mut states = BinaryViewBuilder::with_capacity(folds.len());
    let mut state = Vec::new();
    for fold in folds {
        state.clear();
        fold.encode(&mut state);
        states.append_value(&state);
    }
    Arc::new(states.finish())
}

impl GroupsAccumulator for Groups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        groups_total: usize,
    ) -> Result<()> {
        self.folds.resize_with(groups_total, || Fold::new(self.of.function));
        let passes = |row| filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row));
        self.add(values, groups.iter().copied().enumerate().filter(|(row, _)| passes(*row)));
        Ok(())
    }

    fn merge_batch(
        &mut self,
        states: &[ArrayRef],
        groups: &[usize],
        groups_total: usize,
    ) -> Result<()> {
        self.folds.resize_with(groups_total, || Fold::new(self.of.function));
        self.merge(&states[0], groups.iter().copied().enumerate());
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let folds = self.take(emit_to);
        Ok(self.results(folds))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![states(self.take(emit_to))])
    }

    fn convert_to_state(
        &self,
        values: &[ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<Vec<ArrayRef>> {
        states_of_rows(Groups::new(self.of), values, filter)
    }

    fn size(&self) -> usize {
        self.folds.capacity() * size_of::<Fold>() + self.heap_bytes
    }
}

/// The function of an aggregation without groups. DataFusion asks it for its result or its state
/// once.
struct OneGroup(Box<dyn GroupsAccumulator + Sync>);

impl OneGroup {
    fn new(mut groups: Box<dyn GroupsAccumulator + Sync>) -> Result<OneGroup> {
        // The group has a result even without rows.
        groups.merge_batch(&[new_empty_array(&DataType::BinaryView)], &[], 1)?;
        Ok(OneGroup(groups))
    }
}

impl std::fmt::Debug for OneGroup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OneGroup")
    }
}

impl Accumulator for OneGroup {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.0.update_batch(values, &vec![0; values[0].len()], None, 1)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.0.merge_batch(states, &vec![0; states[0].len()], 1)
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        ScalarValue::try_from_array(&self.0.evaluate(EmitTo::All)?, 0)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let states = self.0.state(EmitTo::All)?;
        states.iter().map(|state| ScalarValue::try_from_array(state, 0)).collect()
    }

    fn size(&self) -> usize {
        self.0.size()
    }
}
