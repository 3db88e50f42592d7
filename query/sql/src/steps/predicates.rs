//! Changes the conditions on stored records within steps.

use std::sync::Arc;

use needle_storage::predicate::Predicate;

use super::tree::{AggregateCall, Aggregation, Condition, Expression, Related, Relation, Step};

type Change<'c> = dyn FnMut(&mut Predicate) + 'c;

impl Step {
    /// Calls `change` with each of its conditions on stored records.
    pub fn change_predicates(&mut self, change: &mut Change<'_>) {
        match self {
            Step::Where(condition) => in_condition(condition, change),
            Step::Set(output) | Step::Expand(output) => in_value(&mut output.value, change),
            Step::Parse { from, .. } => in_value(from, change),
            Step::Sort(keys) => keys.iter_mut().for_each(|(key, _)| in_value(key, change)),
            Step::Limit { by, .. } => by.iter_mut().for_each(|key| in_value(key, change)),
            Step::Fields(outputs) => {
                outputs.iter_mut().for_each(|output| in_value(&mut output.value, change));
            }
            Step::Journeys(_) => {}
            Step::Append(appended) => {
                change(&mut appended.filter);
                appended.steps.iter_mut().for_each(|step| step.change_predicates(change));
            }
            Step::Aggregate(aggregation) => {
                let Aggregation { calls, outputs, groups, weight, .. } = aggregation.as_mut();
                calls.iter_mut().for_each(|(_, call)| in_call(call, change));
                let values = groups.iter_mut().chain(outputs).map(|output| &mut output.value);
                values.chain(weight).for_each(|value| in_value(value, change));
            }
        }
    }
}

fn in_condition(condition: &mut Condition, change: &mut Change<'_>) {
    match condition {
        Condition::Stored(predicate) => change(predicate),
        Condition::And(all) | Condition::Or(all) => {
            all.iter_mut().for_each(|inner| in_condition(inner, change));
        }
        Condition::Not(inner) => in_condition(inner, change),
        Condition::Test(value, _) | Condition::TestParsed(value, _) | Condition::Holds(value) => {
            in_value(value, change);
        }
        Condition::Compare(left, _, right) => {
            in_value(left, change);
            in_value(right, change);
        }
    }
}

fn in_call(call: &mut AggregateCall, change: &mut Change<'_>) {
    call.argument.iter_mut().for_each(|argument| in_value(argument, change));
    call.filter.iter_mut().for_each(|filter| in_condition(filter, change));
}

fn in_value(value: &mut Expression, change: &mut Change<'_>) {
    match value {
        Expression::Call(_, arguments) => {
            arguments.iter_mut().for_each(|one| in_value(one, change));
        }
        Expression::If(parts) => {
            in_condition(&mut parts.0, change);
            in_value(&mut parts.1, change);
            in_value(&mut parts.2, change);
        }
        Expression::Total(value) => in_value(value, change),
        Expression::Related(related) => {
            let Related { relation, condition, call } = Arc::make_mut(related);
            if let Relation::Same(key) = relation {
                in_value(key, change);
            }
            in_condition(condition, change);
            call.iter_mut().for_each(|call| in_call(call, change));
        }
        Expression::Literal(_)
        | Expression::Stored(_)
        | Expression::Column(_)
        | Expression::SelfTime
        | Expression::SampleWeight => {}
    }
}
