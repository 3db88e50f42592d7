//! Reads the records behind a cause: an example of each error, and the fields that set the hurt
//! requests apart.

use std::collections::HashMap;
use std::sync::Arc;

use needle_storage::model::{Record, RecordId};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, DerivedRow, ReadError, RecordSets};

use super::causes::{Failure, Finding, Measure, Point, RecordKey, Suspect, Symptom, Timeline};
use super::scope::is_outcome_key;
use crate::journey::bulk::BulkReader;
use crate::response::CauseField;
use crate::search::compare::differences_in_attributes;

/// Of the hurt requests and of the others.
const COMPARED_MAX: usize = 300;
/// The least certain difference of the shares of a value.
const DIFFERENCE_MIN: f64 = 0.15;
const FIELDS_MAX: usize = 6;

pub(super) type Examples = HashMap<RecordId, Record>;

/// The error of a hurt request that a finding is about.
pub(super) fn failure_of(timeline: &Timeline, finding: &Finding) -> Option<Failure> {
    let Symptom::Errors { kind, statement } = finding.symptom else { return None };
    let is_it = |it: &&Failure| statement.is_none_or(|own| (it.kind, it.statement) == (kind, own));
    timeline.visit(finding.rise.hurt.last()?).failures.iter().find(is_it).copied()
}

/// The records of the errors of a suspect.
pub(super) fn examples(
    reader: &impl BulkReader,
    timeline: &Timeline,
    suspect: &Suspect,
    coverage: &mut Coverage,
) -> Result<Examples, ReadError> {
    let failures = suspect.findings.iter().filter_map(|finding| failure_of(timeline, finding));
    let row = |(record_id, time): RecordKey| DerivedRow { record_id, time, fields: Vec::new() };
    let rows: Vec<DerivedRow> = failures.map(|failure| row(failure.record)).collect();
    if rows.is_empty() {
        return Ok(Examples::new());
    }
    let (found, _) = reader.snapshot().records_of_rows(&rows, &|| reader.is_cancelled())?;
    coverage.add_failures(found.coverage.failures);
    Ok(found.records.into_iter().map(|record| (record.common().record_id, record)).collect())
}

/// The values that the hurt requests have far more often than others: in the record of the suspect,
/// or in the first record of the request, which often names the customer.
pub(super) fn telling(
    reader: &impl BulkReader,
    timeline: &Timeline,
    suspect: &Suspect,
    coverage: &mut Coverage,
) -> Result<Vec<CauseField>, ReadError> {
    let finding = &suspect.findings[0];
    let is_unanswered = finding.rise.hurt.iter().any(|point| timeline.visit(point).is_unanswered);
    let visits = |point: &Point| &timeline.requests[point.request as usize].visits;
    let of_suspect = |point: &Point| {
        if let Symptom::Slow { measure: Measure::OutsideCall(name), .. } = finding.symptom {
            // A release may have renamed the call.
            let calls = timeline.visit(point).outside_calls.iter();
            return calls.max_by_key(|it| (it.name == name, it.duration_ns)).map(|it| it.record);
        }
        // Only the caller has a record on both sides.
        if is_unanswered {
            return timeline.visit(point).call.map(|call| call.record);
        }
        let others = visits(point).iter().filter(|visit| visit.service == suspect.service);
        let own = Some(timeline.visit(point)).filter(|visit| visit.service == suspect.service);
        own.into_iter().chain(others).next().map(|visit| visit.record)
    };
    let of_entry =
        |point: &Point| Some(visits(point)[0].record).filter(|it| Some(*it) != of_suspect(point));
    let mut fields: Vec<CauseField> = Vec::new();
    let is_compared: fn(&str) -> bool = |key| !is_outcome_key(key);
    // After a release, the spared requests of the same time have the new version too.
    for (record_of, others, is_compared) in [
        (&of_suspect as &dyn Fn(&Point) -> Option<RecordKey>, &finding.spared, is_compared),
        (&of_entry, &finding.spared, is_compared),
        (&of_suspect, &finding.earlier, is_release_key),
    ] {
        let sides = [&finding.rise.hurt, others];
        if sides.iter().any(|points| points.is_empty()) {
            continue;
        }
        let [selected, baseline] = sides.map(|points| {
            let some = points.iter().step_by(points.len().div_ceil(COMPARED_MAX));
            Predicate::Among(Arc::new(some.filter_map(record_of).collect()))
        });
        let sets = RecordSets { selected, baseline: Some(baseline), start: None, end: None };
        let compared = reader.snapshot().compare(&sets, &|| reader.is_cancelled())?;
        coverage.add_failures(compared.coverage.failures.clone());
        for difference in differences_in_attributes(&compared, &is_compared) {
            let is_known = fields.iter().any(|known| known.field == difference.field);
            let values =
                difference.values.into_iter().filter(|it| !is_known && it.score >= DIFFERENCE_MIN);
            fields.extend(values.filter_map(|it| {
                Some(CauseField {
                    field: difference.field.clone(),
                    value: it.value?,
                    share: it.selected as f64 / it.selected_total as f64,
                    usual_share: it.baseline as f64 / it.baseline_total as f64,
                })
            }));
        }
    }
    let lead = |field: &CauseField| field.share - field.usual_share;
    fields.sort_by(|one, other| lead(other).total_cmp(&lead(one)));
    fields.truncate(FIELDS_MAX);
    Ok(fields)
}

/// Whether an attribute names a release, such as `service.version` or `container.image.tag`.
fn is_release_key(key: &str) -> bool {
    let words = ["version", "release", "revision", "commit", "image", "build"];
    key.to_ascii_lowercase().split(['.', '_', '-']).any(|word| words.contains(&word))
}
