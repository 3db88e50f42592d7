//! Holds a plan while steps are added to it. A scan must know its columns, so the plan of
//! DataFusion is built only when it is needed.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::common::{Column, Result, UnnestOptions};
use datafusion::datasource::provider_as_source;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Expr, ExprFunctionExt as _, LogicalPlan, LogicalPlanBuilder, SortExpr, ident, lit,
};
use needle_storage::model::UnixNanos;
use needle_storage::predicate::Predicate;
use needle_storage::{RecordColumn, TableColumn};

use crate::columns::{ColumnKind, NamedColumn};
use crate::steps::journeys::Seeds;
use crate::steps::tree::{ColumnId, Step};
use crate::table_provider::{QuerySource, RecordsTable};

/// The rows after some steps.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) input: Input,
    operators: Vec<Operator>,
    /// The time range of the query.
    pub(super) range: TimeRange,
    /// The order that `sort` or an aggregation gave the rows.
    pub(super) order: Vec<SortExpr>,
    /// The order of the rows that `expand` made of one.
    pub(super) member_order: Vec<SortExpr>,
    pub(super) columns: HashMap<ColumnId, Value>,
    /// The steps that have made these columns.
    pub(super) assignments: Vec<Step>,
    /// The columns of a table, or the fields that steps gave to records. The fields of a `parse`
    /// have no name.
    pub(super) shown: Vec<(Option<String>, Value)>,
    pub(super) is_table: bool,
    /// The values of the relations of the present step, by their address.
    pub(super) related: HashMap<usize, Expr>,
    /// Whether it refers to data that only this node has.
    pub(super) is_local: bool,
    /// Whether it selects the records of a relation.
    pub(super) is_within_relation: bool,
    /// The rows for which the value that is being compiled is wanted, if not all.
    pub(super) guard: Option<Expr>,
}

/// From `start` on, inclusive, up to `end`, exclusive.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::steps) struct TimeRange {
    pub(in crate::steps) start: Option<UnixNanos>,
    pub(in crate::steps) end: Option<UnixNanos>,
}

#[derive(Clone)]
pub(super) enum Input {
    Records(Seeds, Vec<NamedColumn>),
    /// The result of a plan that has not run yet.
    Planned(LogicalPlan),
    /// Rows in memory.
    Computed(LogicalPlan),
}

/// No operator removes a column. The optimizer removes those that nothing reads.
#[derive(Clone)]
enum Operator {
    Filter(Expr),
    Extend(Expr),
    Unnest(Vec<String>),
    First { order: Vec<SortExpr>, count: usize },
    FirstOfEach { keys: Vec<Expr>, order: Vec<SortExpr>, count: usize, name: String },
}

/// A column of a plan, or an expression over its columns.
#[derive(Clone, Debug)]
pub(super) struct Value {
    pub(super) expr: Expr,
    pub(super) kind: Kind,
    /// Whether DataFusion orders it as `sort` does.
    pub(super) is_ordered: bool,
}

/// The type that a column of the result has if all its values are null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Int,
    Double,
    Time,
    Duration,
}

impl Value {
    /// Scalars, or texts.
    pub(super) fn of(expr: Expr, kind: Kind) -> Value {
        Value { expr, kind, is_ordered: false }
    }

    /// Numbers or times of an Arrow type.
    pub(super) fn ordered(expr: Expr, kind: Kind) -> Value {
        Value { expr, kind, is_ordered: true }
    }
}

impl Plan {
    /// The matching records of a time range.
    pub(super) fn of_records(predicate: Predicate, range: TimeRange) -> Plan {
        let seeds = Seeds { predicate, start: range.start, end: range.end };
        Plan::of(Input::Records(seeds, Vec::new()), range)
    }

    pub(super) fn of(input: Input, range: TimeRange) -> Plan {
        Plan {
            is_table: !matches!(input, Input::Records(..)),
            is_local: matches!(input, Input::Computed(_)),
            input,
            operators: Vec::new(),
            range,
            order: Vec::new(),
            member_order: Vec::new(),
            columns: HashMap::new(),
            assignments: Vec::new(),
            shown: Vec::new(),
            related: HashMap::new(),
            is_within_relation: false,
            guard: None,
        }
    }

    /// Reads a column of the stored records.
    pub(super) fn read(&mut self, column: TableColumn) -> Expr {
        let Input::Records(_, columns) = &mut self.input else {
            unreachable!("the parser allows stored fields only for records")
        };
        let place = columns.iter().position(|known| known.column == column).unwrap_or_else(|| {
            let name = format!("stored {}", columns.len());
            columns.push(NamedColumn { name, column, values: ColumnKind::Plain });
            columns.len() - 1
        });
        ident(&columns[place].name)
    }

    pub(super) fn record_id(&mut self) -> Expr {
        self.read(TableColumn::Record(RecordColumn::RecordId))
    }

    pub(super) fn record_time(&mut self) -> Expr {
        self.read(TableColumn::Record(RecordColumn::Time))
    }

    /// The name that the query has given to a column.
    pub(super) fn name_of(&self, column: ColumnId) -> Option<String> {
        let wanted = &self.columns.get(&column)?.expr;
        self.shown.iter().rfind(|(_, value)| value.expr == *wanted)?.0.clone()
    }

    pub(super) fn has_records(&self) -> bool {
        matches!(self.input, Input::Records(..))
    }

    /// The scan, if a condition on it has the same effect as one on the present rows.
    pub(super) fn open_scan(&mut self) -> Option<&mut Seeds> {
        let is_cut = |operator: &Operator| {
            matches!(operator, Operator::First { .. } | Operator::FirstOfEach { .. })
        };
        match &mut self.input {
            Input::Records(seeds, _) if !self.operators.iter().any(is_cut) => Some(seeds),
            _ => None,
        }
    }

    /// The number to which `limit` has cut the rows, if it has and each row is a record.
    pub(super) fn records_max(&self) -> Option<usize> {
        let counts = self.operators.iter().filter_map(|operator| match operator {
            Operator::First { count, .. } => Some(*count),
            _ => None,
        });
        counts.min().filter(|_| self.has_records() && self.member_order.is_empty())
    }

    /// The scan, if the present rows are exactly its records.
    pub(super) fn whole_scan(&self) -> Option<&Seeds> {
        let keeps_rows = |operator: &Operator| matches!(operator, Operator::Extend(_));
        match &self.input {
            Input::Records(seeds, _) if self.operators.iter().all(keeps_rows) => Some(seeds),
            _ => None,
        }
    }

    /// Lets the scan test a predicate. Returns it if the scan cannot.
    pub(super) fn push_down(&mut self, predicate: Predicate) -> Option<Predicate> {
        let Some(scan) = self.open_scan() else { return Some(predicate) };
        scan.predicate = match std::mem::replace(&mut scan.predicate, Predicate::All) {
            Predicate::All => predicate,
            other => Predicate::And(vec![other, predicate]),
        };
        None
    }

    pub(super) fn filter(&mut self, condition: Expr) {
        self.operators.push(Operator::Filter(condition));
    }

    /// Makes an expression a column, so that it is computed once.
    pub(super) fn extend(&mut self, expr: Expr) -> Expr {
        if matches!(expr, Expr::Column(_)) { expr } else { ident(self.new_column(expr)) }
    }

    fn new_column(&mut self, expr: Expr) -> String {
        let name = format!("made {}", self.operators.len());
        self.operators.push(Operator::Extend(expr.alias(&name)));
        name
    }

    /// Makes a row for each member of a list. Returns the member and its place in the list.
    pub(super) fn unnest(&mut self, list: Expr, places: impl FnOnce(Expr) -> Expr) -> (Expr, Expr) {
        let members = self.new_column(list);
        let places = self.new_column(places(ident(&members)));
        self.operators.push(Operator::Unnest(vec![members.clone(), places.clone()]));
        (ident(members), ident(places))
    }

    /// Keeps the first rows in an order, of all rows or of each group.
    pub(super) fn limit(&mut self, order: Vec<SortExpr>, count: usize, keys: Vec<Expr>) {
        let name = format!("made {}", self.operators.len());
        self.operators.push(match keys.is_empty() {
            true => Operator::First { order, count },
            false => Operator::FirstOfEach { keys, order, count, name },
        });
    }

    /// The order of the rows, in which no two are equal. Without `sort`, records are in the order
    /// of their times.
    pub(super) fn total_order(&mut self, oldest_first: bool) -> Vec<SortExpr> {
        let mut order = self.order.clone();
        if self.has_records() {
            let position = [self.record_time(), self.record_id()];
            order.extend(position.map(|column| column.sort(oldest_first, false)));
        }
        order.extend(self.member_order.iter().cloned());
        order
    }

    /// The rows with all columns, in any order.
    pub(super) fn build(&self, source: &QuerySource) -> Result<LogicalPlanBuilder> {
        let mut plan = match &self.input {
            Input::Planned(plan) | Input::Computed(plan) => LogicalPlanBuilder::new(plan.clone()),
            Input::Records(Seeds { predicate, start, end }, columns) => {
                let table = RecordsTable::new(
                    source.clone(),
                    predicate.clone(),
                    *start,
                    *end,
                    columns.clone(),
                );
                LogicalPlanBuilder::scan("records", provider_as_source(Arc::new(table)), None)?
            }
        };
        for operator in self.operators.iter().cloned() {
            plan = match operator {
                Operator::Filter(condition) => plan.filter(condition)?,
                Operator::Extend(column) => extended(plan, column)?,
                Operator::Unnest(lists) => unnested(plan, lists)?,
                Operator::First { order, count } => sorted(plan, order)?.limit(0, Some(count))?,
                Operator::FirstOfEach { keys, order, count, name } => {
                    let place = row_number().partition_by(keys).order_by(order).build()?;
                    plan.window([place.alias(&name)])?
                        .filter(ident(name).lt_eq(lit(count as u64)))?
                }
            };
        }
        Ok(plan)
    }
}

/// The rows with one more column.
pub(super) fn extended(plan: LogicalPlanBuilder, column: Expr) -> Result<LogicalPlanBuilder> {
    let known = plan.schema().columns().into_iter().map(Expr::Column);
    plan.project(known.chain([column]))
}

/// A row for each member of some lists of equal length.
pub(super) fn unnested(plan: LogicalPlanBuilder, lists: Vec<String>) -> Result<LogicalPlanBuilder> {
    let lists = lists.into_iter().map(Column::new_unqualified).collect();
    plan.unnest_columns_with_options(lists, UnnestOptions::new())
}

/// The rows in an order. A table with one row has none.
pub(super) fn sorted(plan: LogicalPlanBuilder, order: Vec<SortExpr>) -> Result<LogicalPlanBuilder> {
    if order.is_empty() { Ok(plan) } else { plan.sort(order) }
}
