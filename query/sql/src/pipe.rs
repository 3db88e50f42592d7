//! Describes an aggregation: its functions, groups and order.

use needle_storage::TableColumn;
use needle_storage::predicate::{Facet, Field};

pub use crate::steps::Direction;

/// The aggregation of matching records.
#[derive(Clone, Debug, PartialEq)]
pub struct Pipe {
    /// What is computed for each group.
    pub functions: Vec<Function>,
    /// The fields whose values form the groups.
    pub by: Vec<GroupKey>,
    /// The width of a time bucket.
    pub every_ns: Option<u64>,
    /// The columns to sort by, most important first. A column is given by its index among time,
    /// groups and functions.
    pub sort: Vec<(usize, Direction)>,
    /// The largest number of rows.
    pub limit: Option<usize>,
}

/// One function, as in `p95(duration)`.
#[derive(Clone, Debug, PartialEq)]
pub struct Function {
    /// The name of the column.
    pub name: String,
    /// What it computes.
    pub measure: Aggregate,
}

/// What a function computes.
#[derive(Clone, Debug, PartialEq)]
pub enum Aggregate {
    /// The number of records.
    Count,
    /// The number of records with a value.
    CountOf(TableColumn),
    /// Records per second.
    Rate,
    /// The number of different values.
    Distinct(TableColumn),
    /// The sum of the numbers.
    Sum(Vec<Field>),
    /// Their arithmetic mean.
    Average(Vec<Field>),
    /// The smallest number.
    Least(Vec<Field>),
    /// The largest number.
    Greatest(Vec<Field>),
    /// A percentile, as a fraction.
    Percentile(Vec<Field>, f64),
}

/// A field to group by.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupKey {
    /// The name of the column.
    pub name: String,
    /// Where its values come from.
    pub column: TableColumn,
}

/// The name of the column with the start of the time buckets.
const TIME_COLUMN: &str = "time";

impl Aggregate {
    /// The fields whose numbers the function computes with.
    pub fn number_fields(&self) -> Option<&[Field]> {
        match self {
            Aggregate::Count | Aggregate::CountOf(_) | Aggregate::Rate | Aggregate::Distinct(_) => {
                None
            }
            Aggregate::Sum(fields)
            | Aggregate::Average(fields)
            | Aggregate::Least(fields)
            | Aggregate::Greatest(fields)
            | Aggregate::Percentile(fields, _) => Some(fields),
        }
    }

    /// The fields that the function reads.
    fn fields(&self) -> &[Field] {
        match self {
            Aggregate::CountOf(column) | Aggregate::Distinct(column) => fields_of(column),
            _ => self.number_fields().unwrap_or_default(),
        }
    }

    /// Whether the result is a duration in nanoseconds.
    pub fn is_duration(&self) -> bool {
        self.number_fields() == Some(&[Field::Duration])
    }
}

impl Pipe {
    /// The fields that the pipe reads.
    pub fn fields(&self) -> impl Iterator<Item = &Field> {
        let measured = self.functions.iter().flat_map(|function| function.measure.fields());
        self.by.iter().flat_map(|by| fields_of(&by.column)).chain(measured)
    }

    /// The names of the result columns.
    pub fn column_names(&self) -> Vec<String> {
        let time = self.every_ns.map(|_| TIME_COLUMN.to_owned());
        let groups = self.by.iter().map(|by| by.name.clone());
        time.into_iter()
            .chain(groups)
            .chain(self.functions.iter().map(|function| function.name.clone()))
            .collect()
    }
}

fn fields_of(column: &TableColumn) -> &[Field] {
    match column {
        TableColumn::Text(Facet::First(fields)) | TableColumn::Value(fields, _) => fields,
        _ => &[],
    }
}
