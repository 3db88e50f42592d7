//! Gives a join with `USING (k)`, or a NATURAL one, the column `k` that SQL defines: the value of
//! whichever side has the row.
//!
//! DataFusion 55 keeps only `a.k` and `b.k`. It reads `k` as the first of them in the schema
//! (`normalize_with_schemas_and_ambiguity_check` in datafusion-common), and `*` as the first in the
//! alphabet (`exclude_using_columns` in datafusion-expr). In an outer join either may be NULL
//! (<https://github.com/apache/datafusion/issues/22881>).
//!
//! So the join gets a third, *merged* column, which comes first in both orders. Equal names are
//! ambiguous unless one join with USING compares them all. A *marker* is such a join. It only tells
//! the planner these columns, and is removed from the finished plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, NullEquality, Result, TableReference, plan_err};
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::logical_expr::{
    Expr, Join, JoinConstraint, JoinType, LogicalPlan, LogicalPlanBuilder, Projection, lit,
};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{self, JoinOperator, TableFactor, TableWithJoins};

use crate::statement::query_of;
use crate::walk::{Part, walk};

/// The table of a merged column is named `(a,b)`, which sorts before all letters and digits.
const MERGED_START: char = '(';

/// Puts each list of tables with such a join into parentheses. DataFusion shows no other joins to
/// [`UsingPlanner`].
pub(crate) fn nest(statement: &mut Statement) {
    let Some(query) = query_of(statement) else { return };
    walk(query, &mut |part| {
        let Part::Select(select) = part else { return };
        for from in &mut select.from {
            if from.joins.iter().any(|join| named_join(join).is_some()) {
                let joins = std::mem::take(&mut from.joins);
                from.relation = nested(TableWithJoins { relation: from.relation.clone(), joins });
            }
        }
    });
}

/// Replaces a step that is a marker by its rows.
pub(crate) fn remove_marker(step: LogicalPlan) -> Transformed<LogicalPlan> {
    match step {
        LogicalPlan::Join(Join { left, right, join_constraint: JoinConstraint::Using, .. })
            if right.schema().fields().is_empty() =>
        {
            Transformed::yes(Arc::unwrap_or_clone(left))
        }
        other => Transformed::no(other),
    }
}

/// Plans the joins by name within parentheses.
#[derive(Debug)]
pub(crate) struct UsingPlanner;

impl RelationPlanner for UsingPlanner {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let TableFactor::NestedJoin { table_with_joins: mut tables, alias } = relation else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let last = tables.joins.iter().rposition(|join| named_join(join).is_some());
        if last.is_none_or(|last| last + 1 < tables.joins.len()) {
            // DataFusion plans the later joins, and asks again for those up to the last by name.
            if let Some(last) = last {
                let joins = tables.joins.split_off(last + 1);
                *tables = TableWithJoins { relation: nested(*tables), joins };
            }
            let relation = TableFactor::NestedJoin { table_with_joins: tables, alias };
            return Ok(RelationPlanning::Original(Box::new(relation)));
        }

        let join = tables.joins.pop().expect("the last join is by name");
        let (kind, constraint) = named_join(&join).expect("the last join is by name");
        let left = context.plan(nested(*tables))?;
        let right = context.plan(join.relation.clone())?;
        let names = match constraint {
            ast::JoinConstraint::Using(names) => listed_names(names, context)?,
            _ => common_names(&left, &right),
        };
        let mut plan = join_by_names(left, right, kind, &names)?;
        if alias.is_some() {
            plan = without_own_columns(plan, &names)?;
        }
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, alias))))
    }
}

fn nested(tables: TableWithJoins) -> TableFactor {
    TableFactor::NestedJoin { table_with_joins: Box::new(tables), alias: None }
}

/// The kind of a join by name. A lateral one reads the tables before it, which only DataFusion's
/// own planner can give it.
fn named_join(join: &ast::Join) -> Option<(JoinType, &ast::JoinConstraint)> {
    let (kind, constraint) = match &join.join_operator {
        JoinOperator::Join(it) | JoinOperator::Inner(it) => (JoinType::Inner, it),
        JoinOperator::Left(it) | JoinOperator::LeftOuter(it) => (JoinType::Left, it),
        JoinOperator::Right(it) | JoinOperator::RightOuter(it) => (JoinType::Right, it),
        JoinOperator::FullOuter(it) => (JoinType::Full, it),
        _ => return None,
    };
    let is_lateral = matches!(
        join.relation,
        TableFactor::Derived { lateral: true, .. }
            | TableFactor::Function { lateral: true, .. }
            | TableFactor::UNNEST { .. }
    );
    let is_by_name =
        matches!(constraint, ast::JoinConstraint::Using(_) | ast::JoinConstraint::Natural);
    (is_by_name && !is_lateral).then_some((kind, constraint))
}

fn listed_names(
    names: &[ast::ObjectName],
    context: &dyn RelationPlannerContext,
) -> Result<BTreeSet<String>> {
    let read = |name: &ast::ObjectName| match name.0.as_slice() {
        [ast::ObjectNamePart::Identifier(name)] => Ok(context.normalize_ident(name.clone())),
        _ => plan_err!("USING takes the names of columns: write {name} without its table"),
    };
    names.iter().map(read).collect()
}

fn common_names(left: &LogicalPlan, right: &LogicalPlan) -> BTreeSet<String> {
    let names = right.schema().fields().iter().map(|field| field.name());
    names.filter(|name| left.schema().has_column_with_unqualified_name(name)).cloned().collect()
}

fn join_by_names(
    left: LogicalPlan,
    right: LogicalPlan,
    kind: JoinType,
    names: &BTreeSet<String>,
) -> Result<LogicalPlan> {
    if names.is_empty() {
        return LogicalPlanBuilder::from(left).join_on(right, kind, [lit(true)])?.build();
    }
    let sides = [left.schema().clone(), right.schema().clone()];
    let keys = names.iter().map(Column::from_name).collect();
    let mut plan = LogicalPlanBuilder::from(left).join_using(right, kind, keys)?.build()?;

    let mut merged = Vec::new();
    for name in names {
        // The first column of a name is the one that stands for its side.
        let [left, right] = sides.each_ref().map(|side| side.columns_with_unqualified_name(name));
        let [left_value, right_value] = [&left[0], &right[0]].map(|it| Expr::Column(it.clone()));
        let value = match kind {
            JoinType::Full => coalesce(vec![left_value, right_value]),
            JoinType::Right => right_value,
            JoinType::Left if right.iter().min() < left.iter().min() => left_value,
            _ => continue,
        };
        let own = left.iter().chain(&right).filter(|column| !is_merged(column));
        let tables = Vec::from_iter(own.filter_map(|it| Some(it.relation.as_ref()?.table())));
        let table = TableReference::bare(format!("{MERGED_START}{})", tables.join(",")));
        merged.push((left[0].clone(), value.alias_qualified(Some(table), name)));
    }
    if !merged.is_empty() {
        plan = with_merged_columns(plan, &merged)?;
    }
    with_marker(plan, names)
}

fn is_merged(column: &Column) -> bool {
    column.relation.as_ref().is_some_and(|table| table.table().starts_with(MERGED_START))
}

/// Puts each merged column before the first one of its name. It replaces those of earlier joins.
fn with_merged_columns(plan: LogicalPlan, merged: &[(Column, Expr)]) -> Result<LogicalPlan> {
    let mut columns = Vec::new();
    for column in plan.schema().columns() {
        let same = merged.iter().find(|(first, _)| first.name == column.name);
        columns.extend(same.filter(|(first, _)| *first == column).map(|(_, it)| it.clone()));
        if same.is_none() || !is_merged(&column) {
            columns.push(Expr::Column(column));
        }
    }
    Projection::try_new(columns, Arc::new(plan)).map(LogicalPlan::Projection)
}

/// Adds a marker, unless each name has only the two columns that the join itself compares.
fn with_marker(plan: LogicalPlan, names: &BTreeSet<String>) -> Result<LogicalPlan> {
    let schema = plan.schema().clone();
    let columns = names.iter().flat_map(|name| schema.columns_with_unqualified_name(name));
    let on = Vec::from_iter(columns.map(|it| (Expr::Column(it.clone()), Expr::Column(it))));
    if on.len() == 2 * names.len() {
        return Ok(plan);
    }
    Ok(LogicalPlan::Join(Join {
        left: Arc::new(plan),
        right: Arc::new(LogicalPlanBuilder::empty(true).build()?),
        on,
        filter: None,
        join_type: JoinType::Inner,
        join_constraint: JoinConstraint::Using,
        schema,
        null_equality: NullEquality::NullEqualsNothing,
        null_aware: false,
    }))
}

/// Keeps one column of each name. The alias of a join hides the names of its tables.
fn without_own_columns(plan: LogicalPlan, names: &BTreeSet<String>) -> Result<LogicalPlan> {
    let mut seen = BTreeSet::new();
    let mut columns = plan.schema().columns();
    columns.retain(|column| !names.contains(&column.name) || seen.insert(column.name.clone()));
    let columns = columns.into_iter().map(Expr::Column).collect();
    Projection::try_new(columns, Arc::new(plan)).map(LogicalPlan::Projection)
}
