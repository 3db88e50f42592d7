//! Makes the columns for attributes, and for the other names of the query language.

use needle_storage::model::{Signal, ValueKind, Within};
use needle_storage::predicate::{Facet, Field, IdKind, deciding};
use needle_storage::{FieldCounts, RecordColumn, TableColumn, ValueType};

use crate::columns::{self, ColumnKind, KeyPlace, NamedColumn};

/// Returns the places in a record that the query language reads under a name, by priority.
pub type NameResolver = fn(&str) -> Vec<Field>;

/// The column for a name that is no column of all records; none if no record can have a value.
pub(crate) fn of_name(
    signal: Signal,
    name: &str,
    places: &[Field],
    known: &FieldCounts,
) -> Option<NamedColumn> {
    let mut places = deciding(places, signal).to_vec();
    let key = Field::Any(vec![name.to_owned()]);
    if !kinds(&key, known).is_empty() {
        // An attribute keeps its name and its type: `time` may be a number of seconds.
        let has_numbers = || kinds(&key, known).iter().any(|kind| is_number(*kind));
        let is_typed = |field: &Field| field.is_time() || matches!(field, Field::Id(..));
        let has_capital = name.contains(|c: char| c.is_ascii_uppercase());
        match places.as_slice() {
            [Field::Anywhere(keys)] if keys.len() == 1 => {}
            [.., last] if has_capital && (has_numbers() || *last == Field::Duration) => {
                places = vec![Field::Any(with_numeric_keys(name, &places, known))];
            }
            [Field::Duration] if signal == Signal::Spans || !has_numbers() => {}
            [Field::Anywhere(_), ..] if !places.iter().any(is_typed) => {}
            [Field::Status, ..] => {}
            // `resource.a` is a key here, and no way to write `a`.
            [] | [Field::Attribute(_) | Field::Resource(_)] => places = vec![key],
            _ if has_numbers() || places.iter().any(is_typed) => places = vec![key],
            _ => places.insert(0, key),
        }
    }
    let places: Vec<Field> = places.iter().filter_map(|it| narrowed(it, signal, known)).collect();
    let record = |column| (TableColumn::Record(column), ColumnKind::Plain);
    let (column, values) = match places.as_slice() {
        [] => return None,
        [time] if time.is_time() => record(RecordColumn::Time),
        [Field::Body] => record(RecordColumn::Body),
        [Field::Id(IdKind::Trace, None)] => record(RecordColumn::TraceId),
        [Field::Id(IdKind::Span, None)] => record(RecordColumn::SpanId),
        [Field::Duration] if signal == Signal::Spans => {
            (TableColumn::Record(RecordColumn::Duration), ColumnKind::Duration)
        }
        [Field::Duration] => (TableColumn::Value(places, ValueType::Int), ColumnKind::Duration),
        [Field::Id(..), ..] => (TableColumn::Id(places), ColumnKind::Plain),
        _ => typed(places, known),
    };
    Some(NamedColumn { name: name.to_owned(), column, values })
}

/// A key as written, and the other keys of some places that have only numbers. The texts of the
/// remaining places would turn the numbers of `"Status"` into texts.
fn with_numeric_keys(name: &str, places: &[Field], known: &FieldCounts) -> Vec<String> {
    let keys = places.iter().flat_map(|place| match place {
        Field::Anywhere(keys) => keys.as_slice(),
        _ => &[],
    });
    let is_numeric =
        |key: &&String| kinds(&Field::Any(vec![(*key).clone()]), known).into_iter().all(is_number);
    let others = keys.filter(|key| *key != name).filter(is_numeric).cloned();
    std::iter::once(name.to_owned()).chain(others).collect()
}

/// The column for `attributes['key']` or `resource['key']`.
pub(crate) fn of_key(place: KeyPlace, key: &str, known: &FieldCounts) -> NamedColumn {
    let field = if place == KeyPlace::Resource { Field::Resource } else { Field::Attribute };
    let (column, values) = typed(vec![field(vec![key.to_owned()])], known);
    NamedColumn { name: columns::key_name(place, key), column, values }
}

/// The column with the numbers in the places of `status`.
pub(crate) fn of_status_code(name: &str, places: &[Field], known: &FieldCounts) -> NamedColumn {
    let codes: Vec<Field> = places.iter().filter(|it| **it != Field::Status).cloned().collect();
    let present: Vec<_> =
        codes.iter().filter_map(|it| narrowed(it, Signal::Spans, known)).collect();
    let places = if present.is_empty() { codes } else { present };
    let (column, mut values) = typed(places, known);
    // Some clients send the code as a text.
    if let (TableColumn::Text(_), ColumnKind::Attribute { is_mixed, .. }) = (&column, &mut values) {
        *is_mixed = true;
    }
    NamedColumn { name: name.to_owned(), column, values }
}

/// A place without the parts in which no record has a value, so that they are not read.
fn narrowed(field: &Field, signal: Signal, known: &FieldCounts) -> Option<Field> {
    let is_within = |within, keys| known.may_hold_within(within, keys, false);
    let is_there = match field {
        Field::Anywhere(keys) if Within::ALL.iter().any(|within| is_within(*within, keys)) => {
            !known.more || !kinds(field, known).is_empty()
        }
        Field::Any(_) if known.more => true,
        Field::Anywhere(keys) | Field::Any(keys) => {
            let in_records = keys.iter().any(|key| known.attributes.contains_key(key));
            let in_resources = keys.iter().any(|key| known.resource.contains_key(key));
            return match (in_records, in_resources) {
                (true, true) => Some(Field::Any(keys.clone())),
                (true, false) => Some(Field::Attribute(keys.clone())),
                (false, true) => Some(Field::Resource(keys.clone())),
                (false, false) => None,
            };
        }
        Field::Attribute(_) | Field::Resource(_) => !kinds(field, known).is_empty(),
        Field::Within(within, keys) => is_within(*within, keys),
        Field::Severity
        | Field::Body
        | Field::Message
        | Field::EventMessage
        | Field::AppLine
        | Field::LineForm
        | Field::SeverityText
        | Field::EventName
        | Field::OfPlainLog(_) => signal == Signal::Logs,
        Field::Name | Field::Status | Field::StatusMessage | Field::SpanKind => {
            signal == Signal::Spans
        }
        Field::Id(kind, Some(key)) if !known.attributes.contains_key(key) => {
            return Some(Field::Id(*kind, None));
        }
        Field::Time
        | Field::Service
        | Field::Duration
        | Field::Derived(_)
        | Field::Path(_)
        | Field::Signal
        | Field::Id(..) => true,
    };
    is_there.then(|| field.clone())
}

/// A column whose type is that of all values, or text if they differ.
fn typed(places: Vec<Field>, known: &FieldCounts) -> (TableColumn, ColumnKind) {
    let mut kinds: Vec<ValueKind> = places.iter().flat_map(|field| kinds(field, known)).collect();
    kinds.retain(|kind| *kind != ValueKind::Empty);
    let has_members = |field: &Field| match field {
        Field::Anywhere(keys) => !known.more && known.may_hold_within(Within::Members, keys, false),
        _ => false,
    };
    if places.iter().any(has_members) {
        kinds.extend([ValueKind::Int, ValueKind::String]);
    }
    let are_all = |wanted: &[ValueKind]| {
        !kinds.is_empty() && !known.more && kinds.iter().all(|kind| wanted.contains(kind))
    };
    let doubles = known.more || kinds.contains(&ValueKind::Double);
    let value_type = if are_all(&[ValueKind::Int]) {
        ValueType::Int
    } else if are_all(&[ValueKind::Int, ValueKind::Double]) {
        ValueType::Double
    } else if are_all(&[ValueKind::Bool]) {
        ValueType::Bool
    } else {
        let is_mixed = kinds.iter().any(|kind| is_number(*kind));
        return (
            TableColumn::Text(Facet::First(places)),
            ColumnKind::Attribute { doubles, is_mixed },
        );
    };
    (TableColumn::Value(places, value_type), ColumnKind::Attribute { doubles, is_mixed: false })
}

/// The types of the values in a place.
fn kinds(field: &Field, known: &FieldCounts) -> Vec<ValueKind> {
    let FieldCounts { attributes, resource, scope, events, links, .. } = known;
    let (keys, parts) = match field {
        Field::Attribute(keys) => (keys, vec![attributes]),
        Field::Resource(keys) => (keys, vec![resource]),
        Field::Any(keys) => (keys, vec![attributes, resource]),
        Field::Anywhere(keys) => (keys, vec![attributes, resource, scope, events, links]),
        Field::Within(_, keys) => (keys, vec![scope, events, links]),
        _ => return vec![ValueKind::String],
    };
    parts.into_iter().flat_map(|counts| columns::kinds(keys, counts)).collect()
}

pub(crate) fn is_number(kind: ValueKind) -> bool {
    matches!(kind, ValueKind::Int | ValueKind::Double)
}
