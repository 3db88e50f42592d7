//! Documents that hold their records in a list: `{"Records": [...]}` of CloudTrail, `{"logEvents":
//! [...]}` of CloudWatch.

use needle_storage::model::{Attributes, Value};

use crate::lines::fields::keys::{Role, TimeKey, role_of, time_key};
use crate::lines::fields::{Field, FieldValue, bytes_of, entry, flatten};

/// Keys that only lists of records have.
const LISTS: [&str; 4] = ["logevents", "hits.hits", "streams", "data.result"];
/// Keys of lists of anything. Their members must show that they are records, unless one of the
/// first two is the only key.
const OTHER_LISTS: [&str; 10] = [
    "records", "logs", "events", "entries", "items", "messages", "value", "results", "data",
    "lines",
];

/// Where the list of a document is. An object with a time, a level or a text of its own is a
/// record, whatever lists it has.
pub(crate) fn list_in(fields: &[Field<'_>]) -> Option<usize> {
    const FIELDS_MAX: usize = 12;
    const COPIED_BYTES_MAX: usize = 256 << 20;
    if fields.len() > FIELDS_MAX {
        return None;
    }
    let is_list = |field: &Field<'_>| {
        let FieldValue::Other(Value::Array(values)) = &field.value else { return false };
        let is_in = |lists: &[&str]| lists.iter().any(|key| key.eq_ignore_ascii_case(&field.key));
        let is_sure = is_in(&LISTS) || fields.len() == 1 && is_in(&OTHER_LISTS[..2]);
        let is_member = |value: &Value| match value {
            Value::Map(entries) if is_sure => !entries.is_empty(),
            Value::Map(entries) => is_record(entries),
            _ => false,
        };
        (is_sure || is_in(&OTHER_LISTS)) && !values.is_empty() && values.iter().all(is_member)
    };
    let at = fields.iter().position(is_list)?;
    let has_time = fields.iter().any(|field| time_key(&field.key) == Some(TimeKey::Event));
    // Each record gets a copy of the other fields.
    let FieldValue::Other(Value::Array(members)) = &fields[at].value else { return None };
    let copied =
        (bytes_of(&fields[..at]) + bytes_of(&fields[at + 1..])).saturating_mul(members.len());
    (!has_time && !entry::is_record(fields) && copied <= COPIED_BYTES_MAX).then_some(at)
}

/// Whether a member of a list has a time, or a level and a text.
fn is_record(entries: &Attributes) -> bool {
    let mut fields = Vec::new();
    entries.iter().for_each(|(key, value)| flatten(key.clone(), value.clone(), &mut fields));
    let has =
        |role| fields.iter().any(|field| role_of(&field.key).is_some_and(|it| it.role == role));
    has(Role::Time)
        || has(Role::Level) && has(Role::Text)
        || fields.iter().any(|field| time_key(&field.key) == Some(TimeKey::Record))
}

/// The records of a list.
pub(crate) fn records_of(list: Field<'_>) -> Vec<Attributes> {
    let FieldValue::Other(Value::Array(values)) = list.value else { return Vec::new() };
    values
        .into_iter()
        .filter_map(|value| if let Value::Map(entries) = value { Some(entries) } else { None })
        .flat_map(lines_of_stream)
        .collect()
}

/// The records of a stream of Loki, `{"stream": {...}, "values": [["1797556323123456789", "line"],
/// ...]}`; any other record is one.
fn lines_of_stream(record: Attributes) -> Vec<Attributes> {
    let is_pair = |value: &Value| {
        matches!(value, Value::Array(pair) if pair.len() >= 2
            && pair[..2].iter().all(|part| part.as_str().is_some()))
    };
    let values = record.iter().find_map(|(key, value)| match value {
        Value::Array(values) if key == "values" && values.iter().all(is_pair) => Some(values),
        _ => None,
    });
    let Some(values) = values.filter(|_| record.iter().any(|(key, _)| key == "stream")) else {
        return vec![record];
    };
    let labels = || record.iter().filter(|(key, _)| key != "values").cloned();
    let line = |value: &Value| {
        let Value::Array(pair) = value else { return labels().collect() };
        let own = [("timestamp", &pair[0]), ("line", &pair[1])];
        own.into_iter()
            .map(|(key, value)| (key.to_owned(), value.clone()))
            .chain(labels())
            .collect()
    };
    values.iter().map(line).collect()
}
