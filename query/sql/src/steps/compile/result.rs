//! Runs the plan of a query, and turns its columns into a table or into the fields of records.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, BooleanArray, Float64Array, Int64Array, RecordBatch, StringArray,
    TimestampNanosecondArray,
};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::lit;
use needle_storage::model::{Number, Scalar, Value};

use super::plan::{Kind, Plan, TimeRange, sorted};
use super::planner::{Doubts, Planned, Planner, numbered, position};
use crate::copied_bytes::{copied_rows_bytes, pieces};
use crate::limits::RECORD_ROWS_BYTES;
use crate::rows::{Rows, VALUES_KEY};
use crate::steps::compute::{Values, parsed_fields};
use crate::steps::pipeline::{RecordPage, RecordRow, RecordVisitor};

impl Planner<'_> {
    pub(in crate::steps) fn table(&self) -> Planned<(Rows, Vec<String>)> {
        self.with_units(|| self.table_once())
    }

    fn table_once(&self) -> Planned<(Rows, Vec<String>)> {
        let (steps, range) = (self.pipeline.steps, self.range());
        if let Some((rows, columns)) = self.plain_summary(steps, range)? {
            return Ok((typed(rows, &columns), Vec::new()));
        }
        let mut plan = self.plan(steps, range)?;
        let order = plan.total_order(false);
        let named = plan.shown.iter().filter_map(|(name, value)| Some((name.clone()?, value)));
        let (columns, values): (Vec<_>, Vec<_>) =
            named.map(|(name, value)| ((name, value.kind), value.expr.clone())).unzip();
        let rows = sorted(plan.build(self.inputs.source)?, order)?.project(numbered(values))?;
        Ok((typed(self.collect(rows, plan.is_local)?, &columns), self.notes()))
    }

    pub(in crate::steps) fn records(
        &self,
        page: RecordPage,
        take: &mut RecordVisitor<'_>,
    ) -> Planned<Vec<String>> {
        let mut plan = self.with_units(|| self.plan(self.pipeline.steps, self.range()))?;
        let order = match page {
            RecordPage::First { limit, ascending, after } => {
                if let Some((time, record_id)) = after.filter(|_| plan.order.is_empty()) {
                    keep_after(&mut plan, time.saturating_i64(), record_id.0, ascending);
                }
                let is_sorted = !plan.order.is_empty();
                Some((plan.total_order(ascending && !is_sorted), limit))
            }
            RecordPage::All | RecordPage::Ids => None,
        };
        let shown = if page == RecordPage::Ids { Vec::new() } else { plan.shown.clone() };
        let mut columns = vec![plan.record_id(), plan.record_time()];
        columns.extend(shown.iter().map(|(_, value)| value.expr.clone()));
        let mut rows = plan.build(self.inputs.source)?;
        if let Some((order, limit)) = order {
            rows = rows
                .sort(order)?
                .limit(0, Some(limit).filter(|limit| i32::try_from(*limit).is_ok()))?;
        }
        let names: Vec<Option<&str>> = shown.iter().map(|(name, _)| name.as_deref()).collect();
        self.stream(rows.project(numbered(columns))?, &mut |batch| {
            for piece in pieces(batch, RECORD_ROWS_BYTES) {
                let copied = self.memory.new_empty();
                copied.try_grow(copied_rows_bytes(&piece, 0..piece.num_rows()))?;
                take((0..piece.num_rows()).map(|row| record_row(&piece, &names, row)).collect())?;
            }
            Ok(true)
        })?;
        Ok(self.notes())
    }

    pub(super) fn range(&self) -> TimeRange {
        TimeRange { start: self.pipeline.start, end: self.pipeline.end }
    }

    fn notes(&self) -> Vec<String> {
        let Doubts { inferred, open, notes } = self.doubts.take();
        let records =
            |count| if count == 1 { "1 record".to_owned() } else { format!("{count} records") };
        let inferred = (inferred > 0).then(|| {
            format!("for {}, a match of a relation rests on an inferred parent", records(inferred))
        });
        let open = (open > 0).then(|| {
            format!("for {}, a relation found nothing in a journey that is still arriving or lacks parents", records(open))
        });
        inferred.into_iter().chain(open).chain(notes).collect()
    }
}

/// Keeps the records after a position.
fn keep_after(plan: &mut Plan, time: i64, record_id: u64, ascending: bool) {
    let time = lit(ScalarValue::TimestampNanosecond(Some(time), Some("UTC".into())));
    let follows = if ascending {
        datafusion::logical_expr::Expr::gt
    } else {
        datafusion::logical_expr::Expr::lt
    };
    let in_same_time =
        plan.record_time().eq(time.clone()).and(follows(plan.record_id(), lit(record_id)));
    let condition = follows(plan.record_time(), time).or(in_same_time);
    plan.filter(condition);
}

/// A row whose columns after the record id and the time have these names.
fn record_row(batch: &RecordBatch, names: &[Option<&str>], row: usize) -> RecordRow {
    let (record_id, time) = position(batch, row);
    let mut fields: Vec<(String, Value)> = Vec::new();
    for (name, column) in names.iter().zip(&batch.columns()[2..]) {
        let values = Values::of(column);
        match name {
            Some(name) => fields.push(((*name).to_owned(), values.get(row).to_value())),
            None => fields.extend(parsed_fields(values.bytes(row)).map(|(name, value)| {
                (String::from_utf8_lossy(name).into_owned(), value.to_value())
            })),
        }
    }
    // The sort is stable, so the last value of each name comes first and stays.
    fields.reverse();
    fields.sort_by(|one, other| one.0.cmp(&other.0));
    fields.dedup_by(|later, first| later.0 == first.0);
    RecordRow { record_id, time, fields }
}

/// The type of a column of the result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultType {
    Bool,
    Text,
    Time,
    Number {
        is_integer: bool,
        is_duration: bool,
    },
    /// Lists, objects, or values of several types.
    Json,
}

impl ResultType {
    fn of(value: &Scalar<'_>) -> Option<ResultType> {
        Some(match value {
            Scalar::Null => return None,
            Scalar::Bool(_) => ResultType::Bool,
            Scalar::Text(_) => ResultType::Text,
            Scalar::Time(_) => ResultType::Time,
            Scalar::Json(_) => ResultType::Json,
            Scalar::Number(number) | Scalar::Duration(number) => ResultType::Number {
                is_integer: matches!(number, Number::Int(_)),
                is_duration: matches!(value, Scalar::Duration(_)),
            },
        })
    }

    fn of_nulls(kind: Kind) -> ResultType {
        match kind {
            Kind::Text => ResultType::Text,
            Kind::Time => ResultType::Time,
            _ => ResultType::Number {
                is_integer: kind != Kind::Double,
                is_duration: kind == Kind::Duration,
            },
        }
    }

    /// The type that holds the values of both.
    fn with(self, other: ResultType) -> ResultType {
        match (self, other) {
            (
                ResultType::Number { is_integer, is_duration },
                ResultType::Number { is_integer: too, is_duration: also },
            ) => ResultType::Number {
                is_integer: is_integer && too,
                is_duration: is_duration || also,
            },
            _ if self == other => self,
            _ => ResultType::Json,
        }
    }

    fn array<'a>(self, values: impl Iterator<Item = Scalar<'a>>) -> ArrayRef {
        let number = |value| match value {
            Scalar::Number(number) | Scalar::Duration(number) => Some(number),
            Scalar::Time(nanos) => Some(Number::Int(nanos)),
            _ => None,
        };
        let integer =
            |value| if let Number::Int(integer) = number(value)? { Some(integer) } else { None };
        match self {
            ResultType::Bool => {
                let truth = |value| (value != Scalar::Null).then(|| value == Scalar::Bool(true));
                Arc::new(values.map(truth).collect::<BooleanArray>())
            }
            ResultType::Text => Arc::new(
                values.map(|value| value.text().map(String::from)).collect::<StringArray>(),
            ),
            ResultType::Time => Arc::new(
                values.map(integer).collect::<TimestampNanosecondArray>().with_timezone("UTC"),
            ),
            ResultType::Number { is_integer: true, .. } => {
                Arc::new(values.map(integer).collect::<Int64Array>())
            }
            ResultType::Number { .. } => Arc::new(
                values.map(|value| number(value).map(Number::as_f64)).collect::<Float64Array>(),
            ),
            ResultType::Json => Arc::new(values.map(|value| json(&value)).collect::<StringArray>()),
        }
    }

    fn field(self, name: &str) -> Field {
        let field = Field::new(name, self.array(std::iter::empty()).data_type().clone(), true);
        let values = match self {
            ResultType::Json => "json",
            ResultType::Number { is_duration: true, .. } => "duration",
            _ => return field,
        };
        field.with_metadata([(VALUES_KEY.to_owned(), values.to_owned())].into())
    }
}

fn json(value: &Scalar<'_>) -> Option<String> {
    match value {
        Scalar::Null => None,
        Scalar::Json(json) => Some(json.to_string()),
        other => {
            let mut json = String::new();
            other.to_value().write_json(&mut json);
            Some(json)
        }
    }
}

/// Names the columns of a result, and gives each the Arrow type of its values.
fn typed(rows: Rows, columns: &[(String, Kind)]) -> Rows {
    let values = |batch: &'_ RecordBatch, place| -> Vec<ResultType> {
        let column = Values::of(batch.column(place));
        (0..batch.num_rows())
            .filter_map(|row| ResultType::of(&column.get(row)))
            .reduce(ResultType::with)
            .into_iter()
            .collect()
    };
    let types = columns.iter().enumerate().map(|(place, (_, kind))| {
        let types = rows.batches().iter().flat_map(|batch| values(batch, place));
        types.reduce(ResultType::with).unwrap_or(ResultType::of_nulls(*kind))
    });
    let types: Vec<ResultType> = types.collect();
    let fields = types.iter().zip(columns).map(|(result_type, (name, _))| result_type.field(name));
    let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
    rows.converted(schema.clone(), |batch| {
        let arrays = batch.columns().iter().zip(&types).map(|(array, result_type)| {
            match (array.data_type(), result_type) {
                (DataType::Utf8, ResultType::Text) => array.clone(),
                _ => result_type.array((0..array.len()).map(|row| Values::of(array).get(row))),
            }
        });
        RecordBatch::try_new(schema.clone(), arrays.collect())
            .expect("the arrays have the types of the fields")
    })
}
