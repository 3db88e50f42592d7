//! Computes the relations of a step for the present records, and gives their values to the plan.
//!
//! The journeys of the records come in chunks. For each chunk, a plan finds the records that match
//! the condition of a relation. The relations within that condition are computed in the same way.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::logical_expr::Expr;
use needle_storage::model::{Number, RecordId, Scalar};
use needle_storage::predicate::{Predicate, RecordSet};
use needle_storage::{RecordColumn, TableColumn};

use super::expression::{OWN_TIME, SELF_TIME, address};
use super::kinship::{Kin, Matches, Traces};
use super::plan::{Plan, TimeRange};
use super::planner::{Planned, Planner};
use crate::steps::compute::{Fold, Operation, RelatedValues, Values, holds};
use crate::steps::journeys::{JourneyDetail, JourneyTree};
use crate::steps::tree::{
    AggregateFunction, Condition, Expression, Kinship, Part, Related, Relation, Visitor,
};

/// Calls a visitor with the parts of a step.
pub(super) type Parts<'t, 'p> = dyn Fn(&mut Visitor<'t, '_>) + 'p;

/// The value of a relation for a record without related records.
pub(super) fn value_of_none(related: &Related) -> Scalar<'static> {
    related.call.as_ref().map_or(Scalar::Bool(false), |call| Fold::new(call.function).result())
}

/// A predicate that every record passes which counts for a relation; none if all records pass.
pub(super) fn stored_part(related: &Related) -> Option<Predicate> {
    let parts = related.condition.conjuncts().into_iter().cloned();
    let stored =
        parts.filter_map(Condition::into_stored).filter(|part| !matches!(part, Predicate::All));
    Some(stored.collect()).filter(|all: &Vec<Predicate>| !all.is_empty()).map(Predicate::And)
}

impl Planner<'_> {
    /// Computes the relations, self times and own times in some parts of a step.
    pub(super) fn relate<'t>(&self, plan: &mut Plan, parts: &Parts<'t, '_>) -> Planned<()> {
        let (mut relations, mut needs_self_time) = (Vec::<&Related>::new(), false);
        let mut needs_own_time = false;
        parts(&mut |part| match part {
            Part::Value(Expression::Related(related)) => {
                if relations.iter().all(|known| address(known) != address(related)) {
                    relations.push(related);
                }
                false
            }
            other => {
                needs_self_time |= matches!(other, Part::Value(Expression::SelfTime));
                needs_own_time |= matches!(other, Part::Value(Expression::OwnTime));
                true
            }
        });
        // What an earlier step has computed holds for the rows that are left.
        relations.retain(|related| !plan.related.contains_key(&address(related)));
        needs_self_time &= !plan.related.contains_key(&SELF_TIME);
        let mut of_journeys = Vec::new();
        for related in relations {
            match &related.relation {
                Relation::Journey(kinship) => of_journeys.push((related, *kinship)),
                Relation::TraceGroup(_) => of_journeys.push((related, Kinship::Trace)),
                Relation::Same(key) => {
                    let value = self.same(plan, related, key)?;
                    plan.related.insert(address(related), value);
                }
            }
        }
        if !of_journeys.is_empty() || needs_self_time {
            self.relate_in_journeys(plan, &of_journeys, needs_self_time)?;
        }
        if needs_own_time && !plan.related.contains_key(&OWN_TIME) {
            self.add_own_times(plan)?;
        }
        Ok(())
    }

    fn add_own_times(&self, plan: &mut Plan) -> Planned<()> {
        let mut values = self.related_values(Scalar::Null);
        let seeds = self.seeds(plan)?;
        let coverage = self.inputs.journeys.own_times(&seeds, &mut |record_id, nanos| {
            add(&mut values, record_id, Scalar::Duration(Number::Int(nanos)))
        })?;
        self.inputs.source.note(coverage);
        let record_id = plan.record_id();
        let value = looked_up(plan, values, record_id);
        plan.related.insert(OWN_TIME, value);
        Ok(())
    }

    fn relate_in_journeys(
        &self,
        plan: &mut Plan,
        relations: &[(&Related, Kinship)],
        needs_self_time: bool,
    ) -> Planned<()> {
        let needs_tree = relations.iter().any(|(_, kinship)| kinship.needs_tree());
        let needs_traces = relations
            .iter()
            .any(|(it, _)| matches!(it.relation, Relation::Journey(Kinship::Trace)));
        let detail = match (needs_self_time, needs_tree) {
            (true, _) => JourneyDetail::Tree,
            (false, true) => JourneyDetail::Shape,
            (false, false) => JourneyDetail::Members,
        };
        let mut values: Vec<_> = relations
            .iter()
            .map(|(related, _)| self.related_values(value_of_none(related)))
            .collect();
        let mut self_times = self.related_values(Scalar::Null);
        let seeds = self.seeds(plan)?;
        // In a journey without a match, a relation has the same value wherever a record stands.
        let of_trees = relations.iter().filter(|(_, kinship)| kinship.needs_tree());
        let matches = of_trees.map(|(related, _)| stored_part(related)).collect::<Option<_>>();
        let trees_with = self
            .prepared(&matches.filter(|_| !needs_self_time).map_or(Predicate::All, Predicate::Or));
        let coverage =
            self.inputs.journeys.journeys(&seeds, detail, &trees_with, &mut |trees| {
                let members = trees.iter().flat_map(|tree| &tree.members);
                let members: Arc<RecordSet> =
                    Arc::new(members.map(|member| (member.record_id, member.time)).collect());
                let traces =
                    if needs_traces { self.traces(&members, None)? } else { Traces::default() };
                for ((related, kinship), values) in relations.iter().zip(&mut values) {
                    let matches = self.matches(related, &members, plan.range)?;
                    let groups = match &related.relation {
                        Relation::TraceGroup(key) => Some(self.traces(&members, Some(key))?),
                        _ => None,
                    };
                    for tree in trees {
                        let results = self.in_journey(
                            tree,
                            related,
                            *kinship,
                            (&matches, groups.as_ref().unwrap_or(&traces)),
                            !plan.is_within_relation,
                        )?;
                        let seeds = tree.members.iter().filter(|member| member.is_seed);
                        seeds
                            .zip(results)
                            .try_for_each(|(seed, value)| add(values, seed.record_id, value))?;
                    }
                }
                for tree in trees.iter().filter(|_| needs_self_time) {
                    for span in
                        tree.members.iter().filter(|member| member.is_seed && member.is_span)
                    {
                        let nanos = Number::Int(tree.nodes[span.node as usize].self_time_ns);
                        add(&mut self_times, span.record_id, Scalar::Duration(nanos))?;
                    }
                }
                Ok(())
            })?;
        self.inputs.source.note(coverage);
        let keys = relations.iter().map(|(related, _)| address(related));
        for (key, values) in
            keys.zip(values).chain(needs_self_time.then_some((SELF_TIME, self_times)))
        {
            let record_id = plan.record_id();
            let value = looked_up(plan, values, record_id);
            plan.related.insert(key, value);
        }
        Ok(())
    }

    pub(super) fn related_values(&self, default: Scalar<'static>) -> RelatedValues {
        let memory = self.memory.new_empty();
        RelatedValues { by_record: HashMap::default(), by_key: HashMap::default(), default, memory }
    }

    /// The plan of the records that count for a relation, among those of a scan.
    pub(super) fn related_records(&self, related: &Related, mut plan: Plan) -> Planned<Plan> {
        plan.is_within_relation = true;
        plan.is_local = true;
        self.keep(&mut plan, &related.condition)?;
        if let Some(call) = &related.call {
            self.relate(&mut plan, &|visit| call.visit(visit))?;
        }
        Ok(plan)
    }

    /// The members of some journeys that count for a relation.
    fn matches(
        &self,
        related: &Related,
        members: &Arc<RecordSet>,
        range: TimeRange,
    ) -> Planned<Matches> {
        let mut plan = Plan::of_records(Predicate::Among(members.clone()), TimeRange::default());
        plan.range = range;
        let mut plan = self.related_records(related, plan)?;
        let mut columns = vec![plan.record_id()];
        if let Some(call) = &related.call {
            call.filter.iter().try_for_each(|filter| self.keep(&mut plan, filter))?;
            let (value, is_duration) = self.argument(&mut plan, call)?;
            columns.push(if is_duration {
                Operation::AsDuration.of(vec![value.expr])
            } else {
                value.expr
            });
        }
        let (mut matches, memory) = (Matches::default(), self.memory.new_empty());
        self.scan(&plan, columns, &mut |batch| {
            let mut bytes = 0;
            for row in 0..batch.num_rows() {
                let record_id =
                    Values::of(batch.column(0)).integer(row).unwrap_or(0).unsigned_abs();
                let value = batch
                    .columns()
                    .get(1)
                    .map_or(Scalar::Bool(true), |values| Values::of(values).get(row));
                bytes += entry_bytes(&value);
                matches.insert(RecordId(record_id), value.into_owned());
            }
            memory.try_grow(bytes)?;
            Ok(true)
        })?;
        Ok(matches)
    }

    /// The traces of the members of some journeys. Each value of a key counts as a trace.
    fn traces(&self, members: &Arc<RecordSet>, key: Option<&Expression>) -> Planned<Traces> {
        let mut traces = Traces::default();
        let mut numbers = HashMap::new();
        let mut plan = Plan::of_records(Predicate::Among(members.clone()), TimeRange::default());
        let mut columns =
            vec![plan.record_id(), plan.read(TableColumn::Record(RecordColumn::TraceId))];
        if let Some(key) = key {
            plan.is_local = true;
            columns.push(self.key(&mut plan, key)?.0);
        }
        let memory = self.memory.new_empty();
        self.scan(&plan, columns, &mut |batch| {
            for row in 0..batch.num_rows() {
                let Scalar::Text(id) = Values::of(batch.column(1)).get(row) else { continue };
                let record_id =
                    Values::of(batch.column(0)).integer(row).unwrap_or(0).unsigned_abs();
                let next = numbers.len();
                let value = batch.columns().get(2).map(|values| Values::of(values).get(row));
                let group = value.as_ref().and_then(Scalar::text).map(String::from);
                let number = *numbers.entry((id.into_owned(), group)).or_insert(next);
                if let Some(value) = value.filter(|_| number == next) {
                    memory.try_grow(entry_bytes(&value))?;
                }
                traces.insert(RecordId(record_id), number);
            }
            Ok(true)
        })?;
        Ok(traces)
    }

    /// The value of a relation for each seed of a journey; none if no member matches.
    fn in_journey(
        &self,
        tree: &JourneyTree,
        related: &Related,
        kinship: Kinship,
        (matches, traces): (&Matches, &Traces),
        is_noted: bool,
    ) -> Planned<Vec<Scalar<'static>>> {
        let results = |function, follows_inferred| {
            Kin { tree, matches, traces, function, follows_inferred, work_bytes: 0 }
                .results(kinship)
        };
        let found = |follows_inferred| -> Planned<Vec<bool>> {
            Ok(results(AggregateFunction::Count, follows_inferred)?.iter().map(holds).collect())
        };
        let mut doubts = self.doubts.borrow_mut();
        if !tree.members.iter().any(|member| matches.contains_key(&member.record_id)) {
            let seeds = tree.members.iter().filter(|member| member.is_seed);
            doubts.open += if is_noted && tree.is_open { seeds.count() } else { 0 };
            return Ok(Vec::new());
        }
        let are_found = found(true)?;
        if is_noted && tree.is_open {
            doubts.open += are_found.iter().filter(|is_found| !**is_found).count();
        }
        if is_noted && kinship.needs_tree() && tree.nodes.iter().any(|node| node.is_inferred) {
            doubts.inferred += are_found
                .iter()
                .zip(found(false)?)
                .filter(|(with, without)| **with != *without)
                .count();
        }
        match &related.call {
            Some(call) => results(call.function, true),
            None => Ok(are_found.into_iter().map(Scalar::Bool).collect()),
        }
    }
}

/// The column with the values of a relation, by a record id or a key.
pub(super) fn looked_up(plan: &mut Plan, values: RelatedValues, key: Expr) -> Expr {
    plan.is_local = true;
    plan.extend(Operation::Lookup(Arc::new(values)).of(vec![key]))
}

/// The memory of a value in a hash table, which may be half empty.
pub(super) fn entry_bytes(value: &Scalar<'_>) -> usize {
    let text = if let Scalar::Text(text) | Scalar::Json(text) = value { text.len() } else { 0 };
    2 * size_of::<(RecordId, Scalar<'_>)>() + text
}

fn add(values: &mut RelatedValues, record_id: RecordId, value: Scalar<'static>) -> Planned<()> {
    if value != values.default {
        values.memory.try_grow(entry_bytes(&value))?;
        values.by_record.insert(record_id.0 as i64, value);
    }
    Ok(())
}
