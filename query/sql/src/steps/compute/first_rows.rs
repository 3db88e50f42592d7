//! Keeps the first rows of each group in an order, as an aggregate function of DataFusion.
//!
//! A window function sorts all rows, and so holds all of them. Here a group has a heap of its best
//! rows in Arrow's row format, whose bytes compare as the rows do.

use std::collections::BinaryHeap;
use std::sync::{Arc, LazyLock};

use arrow::array::{Array as _, ArrayRef, BinaryViewBuilder, BooleanArray, ListArray, StructArray};
use arrow::buffer::OffsetBuffer;
use arrow::compute::{SortOptions, cast};
use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use arrow::row::{RowConverter, SortField};
use datafusion::common::{Result, ScalarValue, internal_err};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, Expr, GroupsAccumulator, Signature,
    SortExpr, Volatility, lit,
};
use datafusion::physical_expr::expressions::Literal;
use serde::{Deserialize, Serialize};

use super::column::{Values, parts, write_part};
use super::fold_function::OneGroup;
use super::row_states::states_of_rows;

/// The function. Its result is a list of structs, with a field for each argument but the first.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct FirstRows;

/// The first argument, as JSON. Another node finds the function by its name alone.
#[derive(Serialize, Deserialize)]
struct Selection {
    count: usize,
    /// For each sort key, whether it is descending, and whether its nulls come first.
    directions: Vec<(bool, bool)>,
}

impl FirstRows {
    /// The expression for the first rows of a group. Their fields are the sort keys, and then the
    /// columns.
    pub(in crate::steps) fn call(count: usize, order: Vec<SortExpr>, columns: Vec<Expr>) -> Expr {
        let directions = order.iter().map(|key| (!key.asc, key.nulls_first)).collect();
        let selection = serde_json::json!(Selection { count, directions }).to_string();
        let keys = order.into_iter().map(|key| key.expr);
        let arguments = [lit(selection)].into_iter().chain(keys).chain(columns);
        AggregateUDF::from(FirstRows).call(arguments.collect())
    }

    /// The name of a field of the rows.
    pub(in crate::steps) fn field_name(place: usize) -> String {
        format!("field {place}")
    }
}

fn fields_of<'t>(arguments: impl Iterator<Item = &'t DataType>) -> Fields {
    let field = |(place, kind): (usize, &DataType)| {
        Field::new(FirstRows::field_name(place), kind.clone(), true)
    };
    arguments.skip(1).enumerate().map(field).collect()
}

impl AggregateUDFImpl for FirstRows {
    fn name(&self) -> &'static str {
        "needle first rows"
    }

    fn signature(&self) -> &Signature {
        static ANY: LazyLock<Signature> =
            LazyLock::new(|| Signature::variadic_any(Volatility::Immutable));
        &ANY
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        Ok(DataType::new_list(DataType::Struct(fields_of(arguments.iter())), true))
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[rows]", call.name), DataType::BinaryView, true))])
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(OneGroup::new(Box::new(Heaps::of(&call)?))?))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(
        &self,
        call: AccumulatorArgs<'_>,
    ) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(Heaps::of(&call)?))
    }
}

/// The best rows of a group. The worst of them is on top.
type Heap = BinaryHeap<Vec<u8>>;

/// A heap for each group.
struct Heaps {
    count: usize,
    fields: Fields,
    converter: Arc<RowConverter>,
    heaps: Vec<Heap>,
    /// The memory of all their rows.
    row_bytes: usize,
}

fn bytes_of(row: &Vec<u8>) -> usize {
    // A heap may have room for twice its rows.
    2 * size_of_val(row) + row.capacity()
}

impl Heaps {
    fn of(call: &AccumulatorArgs<'_>) -> Result<Heaps> {
        let first = call.exprs.first().and_then(|first| first.downcast_ref::<Literal>());
        let selection = match first.map(Literal::value) {
            Some(ScalarValue::Utf8(Some(json))) => serde_json::from_str(json).ok(),
            _ => None,
        };
        let Some(Selection { count, directions }) = selection else {
            return internal_err!("the first rows have no order");
        };

        let fields = fields_of(call.expr_fields.iter().map(|field| field.data_type()));
        let sort_fields = fields.iter().enumerate().map(|(place, field)| {
            let (descending, nulls_first) = directions.get(place).copied().unwrap_or_default();
            let options = SortOptions { descending, nulls_first };
            SortField::new_with_options(field.data_type().clone(), options)
        });
        let converter = Arc::new(RowConverter::new(sort_fields.collect())?);
        Ok(Heaps { count, fields, converter, heaps: Vec::new(), row_bytes: 0 })
    }

    #[inline]
    fn offer(&mut self, group: usize, row: &[u8]) {
        let heap = &mut self.heaps[group];
        if heap.len() < self.count {
            let row = row.to_vec();
            self.row_bytes += bytes_of(&row);
            // Most groups of many have one row, and `push` would make room for four.
            heap.reserve_exact(usize::from(heap.is_empty()));
            heap.push(row);
        } else if let Some(mut worst) = heap.peek_mut().filter(|worst| row < &worst[..]) {
            self.row_bytes -= bytes_of(&worst);
            worst.clear();
            worst.extend_from_slice(row);
            self.row_bytes += bytes_of(&worst);
        }
    }

    fn take(&mut self, emit_to: EmitTo) -> Vec<Heap> {
        let taken = emit_to.take_needed(&mut self.heaps);
        self.row_bytes -= taken.iter().flatten().map(bytes_of).sum::<usize>();
        taken
    }
}

impl GroupsAccumulator for Heaps {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        groups_total: usize,
    ) -> Result<()> {
        self.heaps.resize_with(groups_total, Heap::new);
        let rows = self.converter.convert_columns(&values[1..])?;
        let passes = |row| filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row));
        for (row, group) in groups.iter().enumerate().filter(|(row, _)| passes(*row)) {
            self.offer(*group, rows.row(row).data());
        }
        Ok(())
    }

    fn merge_batch(
        &mut self,
        states: &[ArrayRef],
        groups: &[usize],
        groups_total: usize,
    ) -> Result<()> {
        self.heaps.resize_with(groups_total, Heap::new);
        let states = Values::of(&states[0]);
        for (state, group) in groups.iter().enumerate() {
            parts(states.bytes(state)).for_each(|row| self.offer(*group, row));
        }
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let heaps = self.take(emit_to);
        let parser = self.converter.parser();
        let rows = heaps.iter().flatten().map(|row| parser.parse(row));
        let columns = self.converter.convert_rows(rows)?;

        // The row format does not keep dictionaries (the docs of `RowConverter`).
        let typed = columns.iter().zip(&self.fields).map(|(it, field)| cast(it, field.data_type()));
        let rows =
            StructArray::try_new(self.fields.clone(), typed.collect::<Result<_, _>>()?, None)?;
        let item = Arc::new(Field::new_list_field(rows.data_type().clone(), true));
        let offsets = OffsetBuffer::from_lengths(heaps.iter().map(Heap::len));
        Ok(Arc::new(ListArray::try_new(item, offsets, Arc::new(rows), None)?))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let mut states = BinaryViewBuilder::new();
        let mut state = Vec::new();
        for heap in self.take(emit_to) {
            state.clear();
            heap.iter().for_each(|row| write_part(&mut state, |out| out.extend(row)));
            states.append_value(&state);
        }
        Ok(vec![Arc::new(states.finish())])
    }

    fn convert_to_state(
        &self,
        values: &[ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<Vec<ArrayRef>> {
        let empty = Heaps {
            count: self.count,
            fields: self.fields.clone(),
            converter: self.converter.clone(),
            heaps: Vec::new(),
            row_bytes: 0,
        };
        states_of_rows(empty, values, filter)
    }

    fn size(&self) -> usize {
        self.heaps.capacity() * size_of::<Heap>() + self.row_bytes
    }
}
