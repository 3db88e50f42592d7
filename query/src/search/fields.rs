//! Lists fields and their values, with the names that they have in queries.

use std::collections::{BTreeMap, HashSet};

use needle_storage::model::{ORIGINAL_KEY, Record, RecordField, ValueKind};
use needle_storage::predicate::Predicate;
use needle_storage::{Coverage, FieldCounts, Histogram, HistogramCounts, TimeBuckets};

use super::histogram::{at_most, facet};
use crate::error::QueryError;
use crate::language;
use crate::limits::{VALUES, VALUES_MAX};
use crate::output::completeness::completeness;
use crate::response::{
    FieldPlace, FieldSummary, FieldType, FieldValue, FieldValuesAnswer, FieldValuesRequest,
    FieldsAnswer, Notes,
};

/// The name and the type of a field that is not an attribute.
fn name_and_type(field: RecordField) -> (&'static str, &'static str) {
    match field {
        RecordField::Service => ("service", "string"),
        RecordField::Severity => ("level", "level"),
        RecordField::Body => ("body", "string"),
        RecordField::EventName => ("event.name", "string"),
        RecordField::Name => ("name", "string"),
        RecordField::Duration => ("duration", "duration"),
        RecordField::SpanKind => ("span.kind", "string"),
        RecordField::Status => ("status", "string"),
        RecordField::StatusMessage => ("status_message", "string"),
        RecordField::TraceId => ("trace_id", "id"),
        RecordField::SpanId => ("span_id", "id"),
        RecordField::RequestId => ("request_id", "id"),
    }
}

/// The response for the counted fields.
pub(crate) fn answer(counts: FieldCounts, coverage: &Coverage) -> FieldsAnswer {
    let of_column = |(column, field): (&str, RecordField)| {
        let count = *counts.columns.get(column)?;
        let (name, kind) = name_and_type(field);
        Some(FieldSummary {
            name: name.to_owned(),
            kind: kind.to_owned(),
            place: FieldPlace::Record,
            count,
            types: vec![FieldType { kind: kind.to_owned(), count }],
        })
    };
    let mut fields: Vec<FieldSummary> = RecordField::all().filter_map(of_column).collect();
    for (key, kinds) in counts.attributes.iter() {
        fields.push(summary(attribute_name(key), FieldPlace::Attribute, kinds));
    }
    // The attribute `service.name` of a resource is the field `service`.
    for (key, kinds) in counts.resource.iter().filter(|(key, _)| *key != "service.name") {
        let name = resource_name(key, counts.attributes.contains_key(key));
        fields.push(summary(name, FieldPlace::Resource, kinds));
    }
    let parts = [
        (FieldPlace::Scope, "scope.", &counts.scope),
        (FieldPlace::Event, "event.", &counts.events),
        (FieldPlace::Link, "link.", &counts.links),
    ];
    for (place, prefix, known) in parts {
        for (key, kinds) in known.iter() {
            let is_free = |name: &str| fields.iter().all(|field| field.name != name);
            let own = key.starts_with(prefix) || (language::is_attribute(key) && is_free(key));
            let name = if own { key.clone() } else { format!("{prefix}{key}") };
            let summary = summary(name, place, kinds);
            // The event names of logs and of spans are one field.
            match fields.iter_mut().find(|field| field.name == summary.name) {
                Some(same) => join(same, summary),
                None => fields.push(summary),
            }
        }
    }
    fields.sort_by(|one, other| {
        other
            .count
            .cmp(&one.count)
            .then(one.place.cmp(&other.place))
            .then_with(|| one.name.cmp(&other.name))
    });
    FieldsAnswer {
        fields,
        more: counts.more,
        notes: Notes::default(),
        completeness: completeness(coverage),
    }
}

/// The name of a column in queries.
pub(crate) fn column_name(column: &str) -> Option<&'static str> {
    RecordField::of_column(column).map(|field| name_and_type(field).0)
}

/// The name of a record attribute in queries.
pub(crate) fn attribute_name(key: &str) -> String {
    if language::is_attribute(key) { key.to_owned() } else { format!("attr.{key}") }
}

/// Writes `attr.ns` for `attr.attr.ns`, as the row of a record does. The short name also finds the
/// key `ns`, so the long one stays if that key `exists`.
fn short_name(name: &str, exists: impl Fn(&str) -> bool) -> &str {
    match name.strip_prefix("attr.attr.") {
        Some(key) if !exists(key) => &name["attr.".len()..],
        _ => name,
    }
}

/// The fields with their [short names](short_name).
pub(crate) fn with_short_names(mut fields: Vec<FieldSummary>) -> Vec<FieldSummary> {
    let names: HashSet<String> = fields.iter().map(|field| field.name.clone()).collect();
    for field in &mut fields {
        field.name = short_name(&field.name, |key| names.contains(&attribute_name(key))).to_owned();
    }
    fields
}

/// The name of a resource attribute in queries.
pub(crate) fn resource_name(key: &str, is_attribute_too: bool) -> String {
    if language::is_attribute(key) && !is_attribute_too {
        key.to_owned()
    } else {
        format!("resource.{key}")
    }
}

/// The values that a user can select a record by, each with the name of its field in queries.
pub(crate) fn named_values(record: &Record) -> Vec<(String, String)> {
    let common = record.common();
    let mut values = vec![("service".to_owned(), common.service.clone())];
    values.push(match record {
        Record::Log(log) => ("level".to_owned(), log.severity.level().to_owned()),
        Record::Span(span) => ("name".to_owned(), span.name.clone()),
    });
    for (key, value) in common.attributes.iter().filter(|(key, _)| key != ORIGINAL_KEY) {
        let exists = |key: &str| common.attributes.iter().any(|(own, _)| own == key);
        values.push((short_name(&attribute_name(key), exists).to_owned(), value.text()));
    }
    for (key, value) in common.resource.iter().filter(|(key, _)| key != "service.name") {
        let is_attribute_too = common.attributes.iter().any(|(own, _)| own == key);
        values.push((resource_name(key, is_attribute_too), value.text()));
    }
    values
}

/// Adds the counts of another field with the same name.
fn join(field: &mut FieldSummary, other: FieldSummary) {
    field.count += other.count;
    for added in other.types {
        match field.types.iter_mut().find(|known| known.kind == added.kind) {
            Some(known) => known.count += added.count,
            None => field.types.push(added),
        }
    }
}

fn summary(name: String, place: FieldPlace, kinds: &BTreeMap<char, u64>) -> FieldSummary {
    let of_kind = |(letter, count): (&char, &u64)| FieldType {
        kind: type_name(*letter).to_owned(),
        count: *count,
    };
    let mut types = Vec::from_iter(kinds.iter().map(of_kind));
    types.sort_by(|a, b| b.count.cmp(&a.count).then_with(|| a.kind.cmp(&b.kind)));
    let kind = types.first().map_or("empty", |most| &most.kind).to_owned();
    FieldSummary { name, kind, place, count: kinds.values().sum(), types }
}

fn type_name(letter: char) -> &'static str {
    match ValueKind::from_letter(u8::try_from(letter).unwrap_or(b's')) {
        ValueKind::Empty => "empty",
        ValueKind::String => "string",
        ValueKind::Int => "int",
        ValueKind::Double => "double",
        ValueKind::Bool => "bool",
        ValueKind::Bytes => "bytes",
        ValueKind::Array => "array",
        ValueKind::Map => "map",
    }
}

/// The histogram for the values of a field, and how the response is limited.
pub(crate) struct ValuesPlan {
    pub(crate) histogram: Histogram,
    prefix: String,
    limit: usize,
}

impl ValuesPlan {
    pub(crate) fn of(
        request: &FieldValuesRequest,
        predicate: Predicate,
    ) -> Result<ValuesPlan, QueryError> {
        let (start, end) = (request.of.start, request.of.end);
        let by = Some(facet(&request.of.query, &request.name)?);
        let limit = at_most("limit", request.limit.unwrap_or(VALUES), VALUES_MAX)?;
        let histogram =
            Histogram { predicate, start, end, buckets: TimeBuckets::ONE, measure: None, by };
        Ok(ValuesPlan { histogram, prefix: request.prefix.to_lowercase(), limit })
    }

    pub(crate) fn answer(&self, counts: HistogramCounts) -> FieldValuesAnswer {
        let mut by_value: BTreeMap<String, u64> = BTreeMap::new();
        let mut without = 0;
        let mut unlike = 0;
        for group in counts.groups {
            let count = group.total();
            match group.value {
                Some(value) if value.to_lowercase().starts_with(&self.prefix) => {
                    *by_value.entry(value).or_default() += count;
                }
                Some(_) => unlike += count,
                None => without = count,
            }
        }

        let values = by_value.into_iter().map(|(value, count)| FieldValue { value, count });
        let mut values = Vec::from_iter(values);
        values.sort_unstable_by(|a, b| b.count.cmp(&a.count).then_with(|| a.value.cmp(&b.value)));
        let beyond: u64 = counts.overflow.iter().sum();
        let cut = values.split_off(self.limit.min(values.len()));
        FieldValuesAnswer {
            values,
            other: cut.iter().map(|it| it.count).sum::<u64>() + unlike + beyond,
            without,
            exact: counts.overflow.is_empty(),
            notes: Notes::default(),
            completeness: completeness(&counts.coverage),
        }
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::Group;
    use needle_storage::model::column;
    use needle_storage::predicate::{Facet, Field};

    use super::*;

    #[test]
    fn fields_that_are_not_attributes_are_found_by_their_names() {
        for (column, field) in RecordField::all() {
            let (name, _) = name_and_type(field);
            match (Field::of_column(column), language::facet(name)) {
                (Some(own), Ok(Facet::First(fields))) => assert_eq!(fields[0], own, "{name}"),
                (None, Err(reason)) => assert!(reason.contains("nearly every record"), "{reason}"),
                (_, found) => panic!("{name} is {found:?}"),
            }
        }
    }

    #[test]
    fn fields_are_named_as_a_query_finds_them() {
        let one = |kind| BTreeMap::from([(kind, 1)]);
        let owned = |(key, kinds): (&str, _)| (key.to_owned(), kinds);
        let attributes = [
            ("http.route", one('s')),
            ("level", one('s')),
            ("code", BTreeMap::from([('s', 2), ('i', 3)])),
        ];
        let resource = [("service.name", one('s')), ("code", one('i')), ("host.name", one('s'))];
        let events = [("event.name", one('s')), ("code", one('i')), ("exception.type", one('s'))];
        let counts = FieldCounts {
            columns: BTreeMap::from([(column::SERVICE_NAME.to_owned(), 9)]),
            attributes: BTreeMap::from(attributes.map(owned)).into(),
            resource: BTreeMap::from(resource.map(owned)).into(),
            events: BTreeMap::from(events.map(owned)).into(),
            ..FieldCounts::default()
        };
        let answer = answer(counts, &Coverage::default());
        let named: Vec<_> =
            answer.fields.iter().map(|field| (field.name.as_str(), field.count)).collect();
        let expected = [
            ("service", 9),
            ("code", 5),
            ("attr.level", 1),
            ("http.route", 1),
            ("host.name", 1),
            ("resource.code", 1),
            ("event.code", 1),
            ("event.name", 1),
            ("exception.type", 1),
        ];
        assert_eq!(named, expected);
        let types = answer.fields[1].types.iter().map(|it| (it.kind.as_str(), it.count));
        assert_eq!(Vec::from_iter(types), [("int", 3), ("string", 2)]);
        assert_eq!(answer.fields[1].kind, "int");
        for field in &answer.fields {
            assert!(
                facet(&crate::Query::default(), &field.name).is_ok(),
                "{} is not a valid field name",
                field.name
            );
        }
    }

    #[test]
    fn the_most_frequent_values_come_first_and_the_others_are_summed() {
        let request = |prefix: &str| FieldValuesRequest {
            name: "service".to_owned(),
            prefix: prefix.to_owned(),
            limit: Some(1),
            ..FieldValuesRequest::default()
        };
        let group = |value: Option<&str>, count| Group {
            integers: Vec::new(),
            distinct: Vec::new(),
            value: value.map(str::to_owned),
            counts: vec![count],
        };
        let counts = HistogramCounts {
            groups: vec![group(Some("cart"), 2), group(None, 7), group(Some("Checkout"), 5)],
            ..HistogramCounts::default()
        };
        let plan = |prefix| ValuesPlan::of(&request(prefix), Predicate::All).expect("a plan");
        let answer = plan("").answer(counts.clone());
        assert_eq!(
            (answer.values.as_slice(), answer.other, answer.without, answer.exact),
            (&[FieldValue { value: "Checkout".to_owned(), count: 5 }][..], 2, 7, true)
        );
        assert_eq!(
            plan("CA").answer(counts.clone()).values,
            [FieldValue { value: "cart".to_owned(), count: 2 }]
        );
        let beyond = plan("").answer(HistogramCounts { overflow: vec![4], ..counts });
        assert_eq!((beyond.other, beyond.exact), (6, false));
        let refused = |request| {
            ValuesPlan::of(&request, Predicate::All).map(|_| ()).expect_err("refused").to_string()
        };
        assert!(
            refused(FieldValuesRequest { name: "trace_id".to_owned(), ..request("") })
                .contains("nearly every record")
        );
        assert!(
            refused(FieldValuesRequest { limit: Some(0), ..request("") }).contains("1 or more")
        );
    }
}
