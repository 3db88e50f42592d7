//! Checks counts from columns against counts of the records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::super::{Group, Histogram, Search, Snapshot, TimeBuckets};
use crate::model::field_stats::FieldCounts;
use crate::model::{Log, Record, Span, UnixNanos, Value, column};
use crate::predicate::{Facet, Field, Predicate};

/// The number of different ways to count.
pub(super) const WAYS: usize = 13 * 3 * 2;

/// The number of records by value and bucket.
type Counted = BTreeMap<Option<String>, Vec<u64>>;

fn keys(keys: &[&str]) -> Vec<String> {
    keys.iter().map(|key| (*key).to_owned()).collect()
}

fn facets() -> Vec<Option<Facet>> {
    let fields = [
        vec![Field::Service],
        vec![Field::Severity],
        vec![Field::Name],
        vec![Field::Status],
        vec![Field::Body, Field::Name],
        vec![Field::Attribute(keys(&["code"]))],
        vec![Field::Attribute(keys(&["route", "tags"]))],
        vec![Field::Any(keys(&["code", "service.name"]))],
        vec![Field::Resource(keys(&["missing", "code"]))],
        vec![Field::EventName, Field::Duration],
        vec![Field::Anywhere(keys(&["exception.message"]))],
    ];
    [None, Some(Facet::Signal)]
        .into_iter()
        .chain(fields.into_iter().map(Facet::First).map(Some))
        .collect()
}

fn log(record: &Record) -> Option<&Log> {
    if let Record::Log(log) = record { Some(log) } else { None }
}

fn span(record: &Record) -> Option<&Span> {
    if let Record::Span(span) = record { Some(span) } else { None }
}

/// The value of a record, from the record alone.
fn value(facet: &Facet, record: &Record) -> Option<String> {
    const NULL: &str = "(null)";
    let common = record.common();
    // Null hides the values of further places, and then counts as no value.
    let text = |value: &Value| if *value == Value::Empty { NULL.to_owned() } else { value.text() };
    let find = |keys: &[String], among: &[(String, Value)]| {
        keys.iter().find_map(|wanted| Some(text(&among.iter().find(|(key, _)| key == wanted)?.1)))
    };
    let field = |field: &Field| match field {
        Field::Service => Some(common.service.clone()).filter(|service| !service.is_empty()),
        Field::Severity => {
            Some(log(record)?.severity.level().to_owned()).filter(|level| !level.is_empty())
        }
        Field::Body => log(record)?.body.as_ref().map(Value::text),
        Field::Name => Some(span(record)?.name.clone()),
        Field::Status => Some(span(record)?.status.name().to_owned()),
        Field::Duration => Some(span(record)?.duration_ns.to_string()),
        Field::Attribute(keys) => find(keys, &common.attributes),
        Field::Resource(keys) => find(keys, &common.resource),
        Field::Any(keys) => find(keys, &common.attributes).or_else(|| find(keys, &common.resource)),
        Field::EventName => log(record)?.event_name.clone(),
        Field::Anywhere(keys) => {
            find(keys, &common.attributes).or_else(|| find(keys, &common.resource)).or_else(|| {
                let events = span(record).map(|span| &span.events[..]).unwrap_or_default();
                events.iter().find_map(|event| find(keys, &event.attributes))
            })
        }
        _ => unreachable!("no test uses it"),
    };
    match facet {
        Facet::Signal => Some(if log(record).is_some() { "log" } else { "span" }.to_owned()),
        Facet::First(fields) => fields.iter().find_map(field).filter(|text| text != NULL),
    }
}

fn counted(records: &[Record], by: Option<&Facet>, buckets: TimeBuckets) -> Counted {
    let mut counted = Counted::new();
    for record in records {
        let bucket = (record.common().time.0 - buckets.first.0) / buckets.width_ns;
        let value = by.and_then(|facet| value(facet, record));
        counted.entry(value).or_insert_with(|| vec![0; buckets.count])[bucket as usize] += 1;
    }
    counted
}

/// How many records have each field, from the records alone.
fn fields_of(records: &[Record]) -> FieldCounts {
    let mut fields = FieldCounts::default();
    for record in records {
        let common = record.common();
        let of_both = [
            (column::SERVICE_NAME, !common.service.is_empty()),
            (column::TRACE_ID, common.trace_id.is_some()),
            (column::SPAN_ID, common.span_id.is_some()),
            (column::REQUEST_ID, !common.request_ids.is_empty()),
        ];
        let of_log = |log: &Log| {
            vec![
                (column::SEVERITY_NUMBER, log.severity.0 > 0),
                (column::BODY, log.body.is_some()),
                (column::EVENT_NAME, log.event_name.is_some()),
            ]
        };
        let of_span = |span: &Span| {
            let always = [column::NAME, column::DURATION, column::KIND, column::STATUS_CODE]
                .map(|name| (name, true));
            always
                .into_iter()
                .chain([(column::STATUS_MESSAGE, span.status_message.is_some())])
                .collect()
        };
        let own = log(record).map(of_log).or_else(|| span(record).map(of_span)).unwrap_or_default();
        for (name, _) in of_both.into_iter().chain(own).filter(|(_, has)| *has) {
            *fields.columns.entry(name.to_owned()).or_default() += 1;
        }
        for (counts, attributes) in [
            (&mut fields.attributes, &common.attributes[..]),
            (&mut fields.resource, &common.resource[..]),
        ] {
            for (key, value) in attributes {
                *Arc::make_mut(counts)
                    .entry(key.clone())
                    .or_default()
                    .entry(char::from(value.kind().letter()))
                    .or_default() += 1;
            }
        }
    }
    records.iter().for_each(|record| add_parts(record, &mut fields));
    fields
}

/// Counts the fields in the scope, the events and the links of a record.
fn add_parts(record: &Record, fields: &mut FieldCounts) {
    let add = |counts: &mut BTreeMap<String, BTreeMap<char, u64>>, entries: &[(String, Value)]| {
        let mut seen = BTreeSet::new();
        for (key, value) in entries.iter().filter(|(key, _)| seen.insert(key.clone())) {
            *counts
                .entry(key.clone())
                .or_default()
                .entry(char::from(value.kind().letter()))
                .or_default() += 1;
        }
    };
    let text = |key: &str, text: String| (key.to_owned(), Value::String(text));
    let member = |name: &str| {
        record.common().scope.iter().find(|(key, _)| key == name).map(|(_, value)| value.clone())
    };
    let named = ["name", "version"]
        .into_iter()
        .filter_map(|name| Some((format!("scope.{name}"), member(name)?)));
    let Some(Value::Map(attributes)) = member("attributes").or(Some(Value::Map(Vec::new()))) else {
        panic!("a map")
    };
    add(Arc::make_mut(&mut fields.scope), &named.chain(attributes).collect::<Vec<_>>());
    let Some(span) = span(record) else { return };
    let events = span
        .events
        .iter()
        .flat_map(|event| [vec![text("event.name", event.name.clone())], event.attributes.clone()]);
    add(Arc::make_mut(&mut fields.events), &events.flatten().collect::<Vec<_>>());
    for link in &span.links {
        let ids = [
            link.trace_id.map(|id| text("link.trace_id", id.to_string())),
            link.span_id.map(|id| text("link.span_id", id.to_string())),
        ];
        add(
            Arc::make_mut(&mut fields.links),
            &ids.into_iter().flatten().chain(link.attributes.clone()).collect::<Vec<_>>(),
        );
    }
}

/// Checks histograms of a predicate against the records that it matches; `number` selects one of
/// [`WAYS`] to count.
pub(super) fn assert_counted(snapshot: &Snapshot, predicate: &Predicate, number: usize) {
    let facets = facets();
    assert_eq!(facets.len() * 3 * 2, WAYS);
    let by = facets[number % facets.len()].clone();
    let number = number / facets.len();
    let width_ns = [1, 4, 30][number % 3];
    let (start, end) = if (number / 3).is_multiple_of(2) {
        (None, None)
    } else {
        (Some(UnixNanos(3)), Some(UnixNanos(17)))
    };
    let first = UnixNanos(start.map_or(0, |start| start.0 / width_ns * width_ns));
    let buckets = TimeBuckets { first, width_ns, count: (20 / width_ns + 1) as usize };
    let search = Search {
        predicate: predicate.clone(),
        start,
        end,
        ascending: true,
        after: None,
        limit: 1_000,
    };
    let found = snapshot.search(&search, &|| false).unwrap();
    let (fields, _) = snapshot.fields(predicate, start, end, &|| false).unwrap();
    // A record does not have the form of its line.
    let fields = FieldCounts { forms: Arc::default(), ..fields };
    assert_eq!(fields, fields_of(&found.records), "{predicate:?}");
    let histogram =
        Histogram { predicate: predicate.clone(), start, end, buckets, by, measure: None };
    let counts = snapshot.histogram(&histogram, &|| false).unwrap();
    assert_eq!(counts.coverage.failures, Vec::<String>::new());
    assert_eq!(counts.overflow, Vec::<u64>::new());
    let groups: Counted =
        counts.groups.iter().cloned().map(|Group { value, counts, .. }| (value, counts)).collect();
    assert_eq!(groups.len(), counts.groups.len(), "a value is in two groups");
    assert_eq!(groups, counted(&found.records, histogram.by.as_ref(), buckets), "{histogram:?}");
}
