//! Finds the patterns and the differences of the records of queries, which may have steps.

use std::collections::HashMap;
use std::sync::Arc;

use needle_sql::steps::RecordPage;
use needle_storage::model::{RecordId, Signal, Value};
use needle_storage::predicate::{Predicate, RecordSet};
use needle_storage::{DerivedRow, FieldComparison, RecordPlace, RecordSets, template_of};

use super::context::QueryContext;
use super::selection::{Selection, derived_row};
use crate::error::QueryError;
use crate::language::Query;
use crate::response::{CompareAnswer, CompareRequest, PatternsAnswer, PatternsRequest};
use crate::rollups::reader::Reader;
use crate::search::compare::ComparePlan;
use crate::search::field_rollups;
use crate::search::patterns::{PatternsPlan, Sample, rollup};
use crate::search::samples::SampleReader;

pub(super) fn patterns(
    context: &QueryContext,
    request: &PatternsRequest,
) -> Result<PatternsAnswer, QueryError> {
    let selection = context
        .select(&request.query.without_patterns(), request.start, request.end)?
        .noting_skipped();
    let (bounds, cancelled) = (context.snapshot.time_bounds(), context.cancelled());
    let records = SampleReader::new(&context.snapshot, &cancelled);
    if !selection.query.sets_fields() {
        let plan = PatternsPlan::of(request, selection.stored()?, bounds)?;
        // Only the oldest records can show that a pattern is not new.
        let snapshot = context.snapshot.until(context.deadline.filter(|_| request.since.is_none()));
        let reader = Reader::new(&snapshot, &cancelled, (request.start, request.end));
        let (counted, has_places) = rollup::count(&reader, &plan.wanted)?;
        let answer = plan.answer(counted).with_samples(|samples| {
            if !has_places {
                let row = |it: &Sample| DerivedRow {
                    record_id: it.record_id,
                    time: it.time,
                    fields: Vec::new(),
                };
                return Ok(records.read_rows(&Vec::from_iter(samples.iter().map(row)))?);
            }
            Ok(records.read_places(&Vec::from_iter(samples.iter().map(|sample| sample.place)))?)
        });
        context.report.add_notes(records.notes());
        return answer;
    }
    let (snapshot, predicate) = selection.clone().derived();
    let plan = PatternsPlan::of(request, predicate, bounds)?;
    let found = plan.answer(snapshot.count_templates(&plan.wanted, &cancelled)?);
    let rows = sample_rows(selection, found.samples())?;
    let answer = found.with_samples(|samples| {
        let rows: Vec<_> = samples.iter().filter_map(|it| rows.get(&it.place)).cloned().collect();
        Ok(records.read_rows(&rows)?)
    });
    context.report.add_notes(records.notes());
    answer
}

/// Runs the steps again for the rows of the samples. Of the rows of a record, a sample is one whose
/// body has its template.
fn sample_rows<'s>(
    mut selection: Selection,
    samples: impl Iterator<Item = &'s Sample>,
) -> Result<HashMap<RecordPlace, DerivedRow>, QueryError> {
    let mut wanted: HashMap<RecordId, Vec<&Sample>> = HashMap::new();
    samples.for_each(|sample| wanted.entry(sample.record_id).or_default().push(sample));
    if selection.query.is_row_by_row() {
        let records: RecordSet = wanted.iter().map(|(id, same)| (*id, same[0].time)).collect();
        selection.filter = Predicate::Among(Arc::new(records));
    }
    let mut found = HashMap::new();
    selection.run(RecordPage::All, &mut |rows| {
        for row in rows {
            let Some(samples) = wanted.get(&row.record_id) else { continue };
            let body = row.fields.iter().find(|(name, _)| name == "body");
            let template = body.map(|(_, body): &(_, Value)| template_of(&body.text()));
            let is_it = |sample: &&&Sample| {
                !found.contains_key(&sample.place)
                    && template.as_ref().is_none_or(|template| *template == sample.template)
            };
            if let Some(sample) = samples.iter().find(is_it) {
                found.insert(sample.place, derived_row(row));
            }
        }
        Ok(())
    })?;
    Ok(found)
}

/// Without a baseline, the stored records are compared: the others have not passed the steps, and
/// would differ in every field that these set.
pub(super) fn compare(
    context: &QueryContext,
    request: &CompareRequest,
) -> Result<CompareAnswer, QueryError> {
    let plan = ComparePlan::of(request)?;
    let (start, end, cancelled) = (request.start, request.end, context.cancelled());
    let selected = context.select(&request.query, start, end)?.noting_skipped();
    let baseline = request.baseline.as_ref().map(|query| context.select(query, start, end));
    let alone = |selection: Selection| {
        let (snapshot, selected) = selection.derived();
        // Both sides must cover the same time.
        let snapshot = snapshot.until(None);
        let baseline = Some(Predicate::Not(Box::new(Predicate::All)));
        snapshot.compare(&RecordSets { selected, baseline, start, end }, &cancelled)
    };
    let compared = match baseline.transpose()? {
        Some(baseline) if selected.query.sets_fields() || baseline.query.sets_fields() => {
            FieldComparison::of_both(alone(selected)?, alone(baseline)?)
        }
        baseline => {
            let baseline = baseline.map(Selection::stored).transpose()?;
            let mut sets = RecordSets { selected: selected.stored()?, baseline, start, end };
            if sets.baseline.is_none() && Query::pipe_position(request.query.text()).is_some() {
                sets.baseline = others_of_kind(context, &sets)?;
            }
            let snapshot = context.until_deadline();
            field_rollups::compare(&Reader::new(&snapshot, &cancelled, (start, end)), &sets)?
        }
    };
    Ok(plan.answer(compared))
}

/// If only logs are selected, the other logs, and the same for spans: otherwise the fields of the
/// other kind would be the largest differences. No query can name the records that steps drop.
fn others_of_kind(
    context: &QueryContext,
    sets: &RecordSets,
) -> Result<Option<Predicate>, QueryError> {
    let mut kinds = Vec::new();
    for kind in Signal::ALL.map(Predicate::Signal) {
        let of_kind = Predicate::And(vec![kind.clone(), sets.selected.clone()]);
        let (count, _) =
            context.snapshot.count(&of_kind, sets.start, sets.end, &context.cancelled())?;
        kinds.extend((count > 0).then_some(kind));
    }
    let others = Predicate::Not(Box::new(sets.selected.clone()));
    Ok(<[_; 1]>::try_from(kinds).ok().map(|[kind]| Predicate::And(vec![kind, others])))
}
