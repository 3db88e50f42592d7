//! Tells what the steps of a valid query make of its records.

use needle_api::{ColumnRole, Description, ResultKind};

use crate::fields::{self, Target};
use crate::query::Query;
use crate::tree::{Expression, JOURNEY_COLUMNS, Output, Part, Step, TIME_COLUMN};

/// The part of a description that only a valid query has.
pub(super) fn of(query: &Query) -> Description {
    let steps = query.steps.as_slice();
    let on_records = &steps[..steps.iter().position(Step::makes_table).unwrap_or(steps.len())];
    let mut of_records = query.clone();
    of_records.steps.truncate(on_records.len());
    let mut fields: Vec<String> = Vec::new();
    for name in of_records.written_names() {
        if !fields.iter().any(|known| known == name) {
            fields.push(name.to_owned());
        }
    }
    // A new value of a field such as `level` also changes conditions that do not name it.
    let hides_stored =
        of_records.set_names().is_none() || fields.iter().any(|name| fields::is_known(name));
    let result = match query.makes_table() {
        _ if query.asks_for_patterns() => ResultKind::Patterns,
        true => ResultKind::Table,
        false => ResultKind::Records,
    };
    Description {
        result: Some(result),
        can_tail: result == ResultKind::Records && query.is_row_by_row(),
        sorted: of_records.sorts(),
        fields,
        filter_takes_conditions: !hides_stored && !on_records.iter().any(depends_on_selection),
        columns: roles(&steps[on_records.len()..]),
        ..Description::default()
    }
}

/// Whether fewer records before a step change what it does with the others. A relation sees all
/// records anyway.
fn depends_on_selection(step: &Step) -> bool {
    let mut has_total = false;
    step.visit(&mut |part| {
        has_total |= matches!(part, Part::Value(Expression::Total(_)));
        true
    });
    has_total || matches!(step, Step::Limit { .. })
}

/// The roles of the columns after these steps, of which the first makes a table.
pub(crate) fn roles(steps: &[Step]) -> Vec<ColumnRole> {
    let mut columns: Vec<(&str, ColumnRole)> = Vec::new();
    for step in steps {
        let kept = |output: &Output| match &output.value {
            Expression::Stored(field) if matches!(fields::target(&field.name), Target::Id(_)) => {
                ColumnRole::Id
            }
            _ => {
                let known = columns.iter().find(|(name, _)| *name == output.name);
                known.map_or(ColumnRole::Group, |(_, role)| *role)
            }
        };
        match step {
            Step::Journeys(_) => {
                let role = |name| match name {
                    "id" => ColumnRole::Id,
                    "duration" | "spans" | "logs" | "errors" => ColumnRole::Value,
                    _ => ColumnRole::Group,
                };
                columns = JOURNEY_COLUMNS.map(|name| (name, role(name))).to_vec();
            }
            Step::Fields(outputs) => {
                columns = outputs.iter().map(|one| (one.name.as_str(), kept(one))).collect();
            }
            Step::Aggregate(aggregation) => {
                let time = aggregation.buckets.iter().map(|_| (TIME_COLUMN, ColumnRole::Group));
                let groups = aggregation.groups.iter().map(|one| match kept(one) {
                    ColumnRole::Id => (one.name.as_str(), ColumnRole::Id),
                    _ => (one.name.as_str(), ColumnRole::Group),
                });
                let values = aggregation.outputs.iter();
                let values = values.map(|one| (one.name.as_str(), ColumnRole::Value));
                columns = time.chain(groups).chain(values).collect();
            }
            Step::Append(appended) => {
                let added = &appended.columns[columns.len().min(appended.columns.len())..];
                columns.extend(added.iter().map(|(name, _)| (name.as_str(), ColumnRole::Value)));
            }
            Step::Set(Output { name, .. }) if columns.iter().all(|(other, _)| other != name) => {
                columns.push((name, ColumnRole::Value));
            }
            _ => {}
        }
    }
    columns.into_iter().map(|(_, role)| role).collect()
}
