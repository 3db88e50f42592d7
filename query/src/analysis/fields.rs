//! Reads the records behind a cause: an example of each error, and the fields that set the hurt
//! requests apart.

use std::collections::HashMap;
use std::mem::discriminant;
use std::sync::Arc;

use needle_storage::model::{Record, RecordId};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, DerivedRow, ReadError, RecordSets};

use super::causes::{Culprit, Finding, Incident, Measure, Point, RecordKey, Symptom, Timeline};
use super::scope::is_outcome_key;
use crate::journey::bulk::BulkReader;
use crate::response::CauseField;
use crate::search::compare::differences_in_attributes;
use crate::search::samples::SampleReader;

/// Of the hurt requests and of the others.
const COMPARED_MAX: usize = 300;
/// The least certain difference of the shares of a value.
const DIFFERENCE_MIN: f64 = 0.15;
const FIELDS_MAX: usize = 6;

pub(super) type Examples = HashMap<RecordId, Record>;

/// The records of the errors of an incident.
pub(super) fn examples(
    reader: &impl BulkReader,
    timeline: &Timeline,
    incident: &Incident,
    coverage: &mut Coverage,
) -> Result<Examples, ReadError> {
    let failures = incident.findings.iter().filter_map(|finding| finding.failure(timeline));
    let row = |(record_id, time): RecordKey| DerivedRow { record_id, time, fields: Vec::new() };
    let rows: Vec<DerivedRow> = failures.map(|failure| row(failure.record)).collect();
    if rows.is_empty() {
        return Ok(Examples::new());
    }
    let cancelled = || reader.is_cancelled();
    let (records, covered) = SampleReader::new(reader.snapshot(), &cancelled).read_rows(&rows)?;
    coverage.add_failures(covered.failures);
    Ok(records.into_iter().map(|record| (record.common().record_id, record)).collect())
}

/// The requests of all findings of an incident that have the same kind of rows as the first.
struct Compared {
    hurt: Vec<Point>,
    spared: Vec<Point>,
    earlier: Vec<Point>,
}

impl Compared {
    fn of(incident: &Incident) -> Compared {
        let rows = |it: &Finding| {
            let is_call = it.rise.hurt.first().is_some_and(|point| point.call.is_some());
            (discriminant(&it.symptom), it.measure(), is_call, it.is_on_the_way())
        };
        let all = |points_of: fn(&Finding) -> &[Point]| {
            let alike = incident.own().filter(|it| rows(it) == rows(&incident.findings[0]));
            let mut points = Vec::from_iter(alike.flat_map(points_of).copied());
            points.sort_by_key(|point| point.request);
            points.dedup_by_key(|point| point.request);
            points
        };
        let hurt = all(|finding| &finding.rise.hurt);
        let earlier = all(|finding| &finding.earlier);
        let mut spared = all(|finding| &finding.spared);
        spared.retain(|point| hurt.binary_search_by_key(&point.request, |it| it.request).is_err());
        if spared.is_empty() {
            spared.clone_from(&earlier);
        }
        Compared { hurt, spared, earlier }
    }
}

/// The values that the hurt requests have far more often than others: in the record of the culprit,
/// or in the first record of the request, which often names the customer.
pub(super) fn telling(
    reader: &impl BulkReader,
    timeline: &Timeline,
    incident: &Incident,
    coverage: &mut Coverage,
) -> Result<Vec<CauseField>, ReadError> {
    let finding = &incident.findings[0];
    let is_unanswered = finding.rise.hurt.iter().any(|point| timeline.visit(point).is_unanswered);
    let visits = |point: &Point| &timeline.request(point).visits;
    let of_culprit = |point: &Point| {
        let visit = timeline.visit(point);
        let service = match finding.blame.culprit {
            Culprit::Service(service) => service,
            _ => visit.service,
        };
        if let Some(call) = timeline.call(point).filter(|_| visit.service == service) {
            return Some(call.record);
        }
        // Only the caller has a record on both sides.
        let is_on_the_way =
            matches!(finding.symptom, Symptom::Slow { measure: Measure::Gap(_), .. });
        if is_unanswered || is_on_the_way && visit.service != service {
            let of_proxy = || Some(timeline.caller(point)?.record);
            return visit.call.map(|call| call.record).or_else(of_proxy);
        }
        let mut all = [visit].into_iter().chain(timeline.caller(point)).chain(visits(point));
        all.find(|visit| visit.service == service).map(|visit| visit.record)
    };
    let of_entry =
        |point: &Point| Some(visits(point)[0].record).filter(|it| Some(*it) != of_culprit(point));
    let Compared { hurt, spared, earlier } = Compared::of(incident);
    let mut fields: Vec<CauseField> = Vec::new();
    let is_compared: fn(&str) -> bool = |key| !is_outcome_key(key);
    // After a release, the spared requests of the same time have the new version too.
    for (record_of, others, is_compared) in [
        (&of_culprit as &dyn Fn(&Point) -> Option<RecordKey>, &spared, is_compared),
        (&of_entry, &spared, is_compared),
        (&of_culprit, &earlier, is_release_key),
    ] {
        let sides = [&hurt, others];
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
