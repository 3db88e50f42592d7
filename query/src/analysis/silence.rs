//! Checks a silence against the store. A service may only be absent from the requests that were
//! read: between the slices of a sample, or because the requests of the query have stopped.

use needle_storage::predicate::{Comparison, Field, FieldTest, Literal, Predicate};
use needle_storage::{Coverage, ReadError};

use super::causes::{Finding, Symptom, Timeline};
use super::slices::RecordCounter;
use super::source::Source;
use crate::journey::bulk::BulkReader;

/// The finding, unless it is a silence that the store refutes.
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
    if counter.count(&own, &middle)? == 0 {
        // Of services that fall silent together, the one that the query asks about comes first.
        finding.score /= if is_selected { 1.0 } else { 2.0 };
        return Ok(Some(finding));
    }
    let matching = Predicate::And(vec![source.predicate.clone(), own]);
    finding.symptom = Symptom::Silent { for_ns, has_other_records: true };
    Ok((is_selected && counter.count(&matching, &middle)? == 0).then_some(finding))
}
