//! Gives a join with `USING (k)`, or a NATURAL one, the column `k` that SQL defines: the value of
//! whichever side has the row.
//!
//! DataFusion 55 keeps only the *own* columns `a.k` and `b.k`. It reads `k` as the first of them in
//! the schema (`normalize_with_schemas_and_ambiguity_check` in datafusion-common), and `*` as the
//! first in the alphabet (`exclude_using_columns` in datafusion-expr). In an outer join either may
//! be NULL (<https://github.com/apache/datafusion/issues/22881>).
//!
//! So the join gets a *merged* column, which comes first in both orders, and keeps only the own
//! columns that the statement names. Equal names are ambiguous unless one join with USING compares
//! them all. A *marker* is such a join. It only tells the planner these columns, and is removed
//! from the finished plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, DFSchema, NullEquality, Result, TableReference, plan_err};
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::logical_expr::{
    Expr, Join, JoinConstraint, JoinType, LogicalPlan, LogicalPlanBuilder, Projection, lit,
};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::SelectItemQualifiedWildcardKind::ObjectName;
use datafusion::sql::sqlparser::ast::{
    self, JoinOperator, SelectItem, TableFactor, TableWithJoins,
};

use crate::statement::{plain_name, query_of};
use crate::walk::{Part, walk};

/// Plans the joins by name of one statement.
#[derive(Debug, Default)]
pub(crate) struct UsingPlanner {
    /// The tables and columns of names such as `a.k`. `a.*` has no column.
    qualified: BTreeSet<(String, Option<String>)>,
    /// The names without a table in the SELECTs that have such a join.
    bare: BTreeSet<String>,
}

impl UsingPlanner {
    /// Also puts each list of tables with such a join into parentheses, because DataFusion shows no
    /// other joins to a planner.
    pub(crate) fn prepare(statement: &mut Statement) -> UsingPlanner {
        let mut planner = UsingPlanner::default();
        let Some(query) = query_of(statement) else { return planner };
        walk(query, &mut |part| match part {
            Part::Select(select) => planner.add_select(select),
            Part::Expression(expression) => planner.add_qualified(expression),
            _ => {}
        });
        planner
    }

    fn add_select(&mut self, select: &mut ast::Select) {
        for item in &select.projection {
            if let SelectItem::QualifiedWildcard(ObjectName(table), _) = item
                && let Some(table) = table.0.last().and_then(|part| part.as_ident())
            {
                self.qualified.insert((plain_name(table), None));
            }
        }

        let mut is_joined = false;
        for from in &mut select.from {
            if from.joins.iter().any(|join| named_join(join).is_some()) {
                let joins = std::mem::take(&mut from.joins);
                from.relation = nested(TableWithJoins { relation: from.relation.clone(), joins });
                is_joined = true;
            }
        }
        if is_joined {
            walk(select, &mut |part| {
                if let Part::Expression(ast::Expr::Identifier(name)) = part {
                    self.bare.insert(plain_name(name));
                }
            });
        }
    }

    fn add_qualified(&mut self, expression: &ast::Expr) {
        let parts = name_parts(expression);
        for pair in parts.windows(2) {
            self.qualified.insert((plain_name(pair[0]), Some(plain_name(pair[1]))));
        }
    }

    /// Whether the statement names a column with its table.
    fn names(&self, column: &Column) -> bool {
        let Some(table) = &column.relation else { return false };
        let is_named = |name| self.qualified.contains(&(table.table().to_owned(), name));
        is_named(None) || is_named(Some(column.name.clone()))
    }

    /// DataFusion reads a name that several columns have as the column of an enclosing query
    /// (`sql_identifier_to_expr` in datafusion-sql).
    fn refuse_hidden(
        &self,
        plan: &LogicalPlan,
        name: &str,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<()> {
        if !self.bare.contains(name) || plan.schema().columns_with_unqualified_name(name).len() < 2
        {
            return Ok(());
        }
        let identifier = ast::Expr::Identifier(ast::Ident::with_quote('"', name));
        match context.sql_expr_to_logical_expr(identifier, &DFSchema::empty())? {
            Expr::OuterReferenceColumn(..) => {
                plan_err!("a subquery has {name} with and without its table: use only one of these")
            }
            _ => Ok(()),
        }
    }
}

/// The parts of a name such as `a.k` or `a.k[1]`.
fn name_parts(expression: &ast::Expr) -> Vec<&ast::Ident> {
    match expression {
        ast::Expr::Identifier(name) => vec![name],
        ast::Expr::CompoundIdentifier(names) => names.iter().collect(),
        ast::Expr::CompoundFieldAccess { root, access_chain } => {
            let dotted = access_chain.iter().filter_map(|access| match access {
                ast::AccessExpr::Dot(part) => Some(part),
                ast::AccessExpr::Subscript(_) => None,
            });
            std::iter::once(&**root).chain(dotted).flat_map(name_parts).collect()
        }
        _ => Vec::new(),
    }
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
        // The alias of a join hides the names of its tables.
        let is_named = |column: &Column| alias.is_none() && self.names(column);
        let plan = join_by_names([left, right], kind, &names, &is_named)?;
        for name in &names {
            self.refuse_hidden(&plan, name, context)?;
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
    [left, right]: [LogicalPlan; 2],
    kind: JoinType,
    names: &BTreeSet<String>,
    is_named: &dyn Fn(&Column) -> bool,
) -> Result<LogicalPlan> {
    if names.is_empty() {
        return LogicalPlanBuilder::from(left).join_on(right, kind, [lit(true)])?.build();
    }
    let sides = [left.schema().clone(), right.schema().clone()];
    let keys = names.iter().map(Column::from_name).collect();
    let joined = LogicalPlanBuilder::from(left).join_using(right, kind, keys)?.build()?;

    let mut columns = Vec::new();
    for column in joined.schema().columns() {
        if !names.contains(&column.name) {
            columns.push(Expr::Column(column));
            continue;
        }
        let same = sides.each_ref().map(|side| side.columns_with_unqualified_name(&column.name));
        let is_first = column == same[0][0];
        let merged = is_first.then(|| merged_column(&same, kind, is_named)).flatten();
        let is_kept = is_named(&column) || is_first && merged.is_none();
        columns.extend(merged);
        columns.extend(is_kept.then_some(Expr::Column(column)));
    }
    with_marker(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(joined))?), names)
}

/// The merged column for the columns of one name, of which the first stands for each side. None if
/// that of the left side serves as well.
fn merged_column(
    [left, right]: &[Vec<Column>; 2],
    kind: JoinType,
    is_named: &dyn Fn(&Column) -> bool,
) -> Option<Expr> {
    let all = || left.iter().chain(right);
    let [left_value, right_value] = [left, right].map(|side| Expr::Column(side[0].clone()));
    let value = match kind {
        JoinType::Full => coalesce(vec![left_value, right_value]),
        JoinType::Right => right_value,
        JoinType::Inner if all().count() == 2 => return None,
        _ if all().any(|column| is_named(column) && *column < left[0]) => left_value,
        _ => return None,
    };

    // A name such as `(a,b)` sorts before all letters and digits.
    let tables = [left, right].map(|side| side[0].relation.as_ref().map_or("", |it| it.table()));
    let table = TableReference::bare(format!("({})", tables.join(",")));
    Some(value.alias_qualified(Some(table), &left[0].name))
}

/// Adds a marker if a name has several columns.
fn with_marker(plan: LogicalPlan, names: &BTreeSet<String>) -> Result<LogicalPlan> {
    let schema = plan.schema().clone();
    let columns = names.iter().flat_map(|name| schema.columns_with_unqualified_name(name));
    let on = Vec::from_iter(columns.map(|it| (Expr::Column(it.clone()), Expr::Column(it))));
    if on.len() == names.len() {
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
