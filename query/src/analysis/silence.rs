//! Checks a silence against the store. A service may only be absent from the requests that were
//! read: between the slices of a sample, or because the requests of the query have stopped.

use std::ops::Range;

use needle_storage::model::UnixNanos;
use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use needle_storage::{Coverage, ReadError, Search};

use super::causes::{Finding, Symptom, Timeline};
use super::slices::RecordCounter;
use super::source::Source;
use crate::journey::bulk::BulkReader;

/// The finding, unless it is a silence that the store refutes. A silence gets its exact ends.
pub(super) fn checked(
    source: &Source<'_, impl BulkReader>,
    timeline: &Timeline,
    mut finding: Finding,
    coverage: &mut Coverage,
) -> Result<Option<Finding>, ReadError> {
    let Symptom::Silent { for_ns, .. } = finding.symptom else { return Ok(Some(finding)) };
    // The ends of a silence are uncertain, so only its middle half counts.
    let began = timeline.time(finding.rise.began);
    let [from, to] = [1, 3].map(|quarters| began.saturating_add_signed(for_ns / 4 * quarters));
    let name = Literal::of(timeline.names.text(finding.service));
    let own = Predicate::Field {
        field: Field::Service,
        test: FieldTest::Compare(Comparison::Equal, name),
    };
    let mut counter = RecordCounter { reader: source.reader, coverage };
    let middle = from..to;
    let is_selected = finding.spared.iter().any(|point| timeline.visit(point).is_match);
    let has_other_records = counter.count(&own, &middle)? > 0;
    let silent = match has_other_records {
        true => Predicate::And(vec![source.predicate.clone(), own]),
        false => own,
    };
    if has_other_records && (!is_selected || counter.count(&silent, &middle)? > 0) {
        return Ok(None);
    }
    // Of services that fall silent together, the one that the query asks about comes first.
    finding.score /= if is_selected { 1.0 } else { 2.0 };
    let nearest = |time: Range<UnixNanos>, ascending| {
        let search = Search {
            predicate: silent.clone(),
            start: Some(time.start),
            end: Some(time.end),
            ascending,
            after: None,
            limit: 1,
        };
        let found = source.reader.snapshot().search(&search, &|| source.reader.is_cancelled());
        found.map(|found| found.records.first().map(|record| record.common().time))
    };
    let end = timeline.periods.range.end;
    let last = nearest(UnixNanos::MIN..from, false)?.unwrap_or(began);
    let next = nearest(to..end, true)?.unwrap_or(end);
    finding.symptom = Symptom::Silent { last, for_ns: next.since(last), has_other_records };
    Ok(Some(finding))
}
