//! Checks comparisons by columns against comparisons of the records.

use std::collections::{BTreeMap, BTreeSet};

use super::super::{
    ComparedPlace, FieldComparison, RecordSets, Search, SelectedAndBaseline, SkipReason, Snapshot,
};
use crate::model::{Record, UnixNanos, Value, column};
use crate::predicate::Predicate;
use crate::read::snapshot::counts::field_values::VALUES_MAX;

/// By field: the number of records that have it, the number for each value, and why values were
/// skipped.
type Fields = BTreeMap<
    ComparedPlace,
    (SelectedAndBaseline, BTreeMap<String, SelectedAndBaseline>, Option<SkipReason>),
>;

/// The fields of a record with their values.
fn values(record: &Record) -> Vec<(ComparedPlace, String)> {
    let common = record.common();
    let named = |name, value: &str| (ComparedPlace::Column(name), value.to_owned());
    let mut values = vec![named(column::SERVICE_NAME, &common.service)];
    match record {
        Record::Log(log) => {
            values.push((ComparedPlace::Signal, "log".to_owned()));
            values.extend(
                (log.severity.0 > 0).then(|| named(column::SEVERITY_NUMBER, log.severity.level())),
            );
            values.extend(log.event_name.iter().map(|name| named(column::EVENT_NAME, name)));
        }
        Record::Span(span) => {
            values.push((ComparedPlace::Signal, "span".to_owned()));
            values.extend([
                named(column::NAME, &span.name),
                named(column::KIND, span.kind.name()),
                named(column::STATUS_CODE, span.status.name()),
            ]);
            values.extend(
                span.status_message.iter().map(|message| named(column::STATUS_MESSAGE, message)),
            );
        }
    }
    values.extend(
        common
            .attributes
            .iter()
            .filter(|(_, value)| *value != Value::Empty)
            .map(|(key, value)| (ComparedPlace::Attribute(key.clone()), value.text())),
    );
    let resource = common.resource.iter().filter(|(key, _)| key != "service.name");
    values
        .extend(resource.map(|(key, value)| (ComparedPlace::Resource(key.clone()), value.text())));
    values
}

/// The expected result, from the records alone.
fn compared(sides: [&[Record]; 2]) -> Fields {
    let mut fields = Fields::new();
    let mut ids = BTreeSet::new();
    for (side, record) in sides
        .iter()
        .enumerate()
        .flat_map(|(side, records)| records.iter().map(move |record| (side, record)))
    {
        for (place, value) in values(record) {
            if matches!(place, ComparedPlace::Attribute(_))
                && record.common().request_ids.first() == Some(&value)
            {
                ids.insert(place.clone());
            }
            let (present, values, _) = fields.entry(place).or_default();
            present[side] += 1;
            values.entry(value).or_default()[side] += 1;
        }
    }
    for (place, (_, values, left_out)) in &mut fields {
        *left_out = (values.len() > VALUES_MAX).then_some(SkipReason::TooMany);
        *left_out = if ids.contains(place) { Some(SkipReason::Ids) } else { *left_out };
        if left_out.is_some() {
            values.clear();
        }
    }
    fields
}

/// Checks the comparison of two predicates against the records that they match.
pub(super) fn assert_compared(
    snapshot: &Snapshot,
    selected: &Predicate,
    baseline: Option<&Predicate>,
    in_range: bool,
) {
    let (start, end) =
        if in_range { (Some(UnixNanos(3)), Some(UnixNanos(17))) } else { (None, None) };
    let find = |predicate: &Predicate| {
        let search = Search {
            predicate: predicate.clone(),
            start,
            end,
            ascending: true,
            after: None,
            limit: 1_000,
        };
        snapshot.search(&search, &|| false).unwrap().records
    };
    let others = baseline.cloned().unwrap_or_else(|| Predicate::Not(Box::new(selected.clone())));
    let (one, other) = (find(selected), find(&others));
    let comparison =
        RecordSets { selected: selected.clone(), baseline: baseline.cloned(), start, end };
    let FieldComparison { fields, records, more, coverage } =
        snapshot.compare(&comparison, &|| false).unwrap();
    assert_eq!(
        (records, more, coverage.failures),
        ([one.len() as u64, other.len() as u64], false, Vec::new()),
        "{comparison:?}"
    );
    let fields: Fields = fields
        .into_iter()
        .map(|(place, field)| {
            (place, (field.present, field.values.into_iter().collect(), field.skip_reason))
        })
        .collect();
    assert_eq!(fields, compared([&one, &other]), "{comparison:?}");
}
