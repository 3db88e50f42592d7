//! Reads the values of fields, row by row.

use std::collections::HashMap;

use super::attributes::attribute;
use super::evaluate::is_plain_log;
use super::id_values::id_of;
use super::value_test::is_plain;
use super::within::WithinReader;
use super::{DurationReader, Field};
use crate::labels::LabelSourceReader;
use crate::{ColumnValue, RecordsView, Signal, SpanKind, StatusCode, Value, ValueKind, Within};

/// Reads the first value that a row has in some fields. A resource is parsed once, however many
/// rows have it.
pub struct FieldReader<'v, 'a> {
    fields: &'v [Field],
    view: &'v RecordsView<'a>,
    resources: HashMap<usize, Option<Value>, ahash::RandomState>,
    /// For each field, the readers for values within other parts of a record.
    within: Vec<Vec<WithinReader<'v, 'a>>>,
    durations: Option<DurationReader<'v, 'a>>,
    labels: Option<LabelSourceReader<'v, 'a>>,
}

impl<'v, 'a> FieldReader<'v, 'a> {
    /// A reader of these fields, for the rows of a view.
    pub fn new(fields: &'v [Field], view: &'v RecordsView<'a>) -> FieldReader<'v, 'a> {
        let within = fields.iter().map(|field| readers_within(field, view)).collect();
        let durations = fields.contains(&Field::Duration).then(|| DurationReader::new(view));
        let has_derived = fields.iter().any(|field| matches!(field, Field::Derived(_)));
        let labels = has_derived.then(|| LabelSourceReader::new(view));
        FieldReader { fields, view, resources: HashMap::default(), within, durations, labels }
    }

    /// The text of the row's value; none if the row has no value, or null.
    pub fn text(&mut self, row: usize) -> Option<String> {
        self.get(row, |value| Some(value.text().into_owned()))
    }

    /// Calls `of_value` with the row's value; none if the row has no value, or null.
    pub fn get<T>(
        &mut self,
        row: usize,
        of_value: impl Fn(&ColumnValue<'_>) -> Option<T>,
    ) -> Option<T> {
        let fields = self.fields;
        for (number, field) in fields.iter().enumerate() {
            let is_path = matches!(field, Field::Path(_));
            let of_value = |value: &ColumnValue<'_>| match value {
                _ if value.is_null() => None,
                _ if is_path => of_value(&value.before_query().unwrap_or(*value)),
                _ => of_value(value),
            };
            let field = whole(field);
            if let Field::Id(kind, key) = field
                && let Some(id) = id_of(*kind, key.as_deref(), self.view, row)
            {
                return of_value(&ColumnValue::Text(ValueKind::String, &id));
            }
            if let Field::Derived(derived) = field
                && let Some(text) = self.labels.as_ref().and_then(|it| it.get(row).get(*derived))
            {
                return of_value(&ColumnValue::Text(ValueKind::String, &text));
            }
            if matches!(field, Field::Message)
                && let Some(text) = self.view.message(row)
            {
                return of_value(&ColumnValue::Text(ValueKind::String, &text));
            }
            if let Some(value) = self.value(field, row) {
                return of_value(&value);
            }
            if let Field::Resource(keys) | Field::Any(keys) | Field::Anywhere(keys) = field
                && let Some(value) = self.resource(keys, row)
            {
                return of_value(&ColumnValue::Text(value.kind(), &value.text()));
            }
            let value = self.within[number].iter().find_map(|reader| reader.first(row));
            if let Some(value) = value {
                return of_value(&ColumnValue::Text(value.kind(), &value.text()));
            }
        }
        None
    }

    /// The value of a field that is not in the resource.
    fn value(&self, field: &Field, row: usize) -> Option<ColumnValue<'a>> {
        let view = self.view;
        let text =
            |text: Option<&'a str>| text.map(|text| ColumnValue::Text(ValueKind::String, text));
        match field {
            Field::Time => Some(ColumnValue::Int(view.time(row).saturating_i64())),
            Field::Service => text(Some(view.service(row)).filter(|service| !service.is_empty())),
            Field::Severity if view.signal == Signal::Logs => Some(view.severity(row).0)
                .filter(|number| *number > 0)
                .map(|number| ColumnValue::Int(number.into())),
            Field::Severity
            | Field::Message
            | Field::Resource(_)
            | Field::Within(..)
            | Field::Path(_)
            | Field::Id(..)
            | Field::Derived(_) => None,
            Field::Signal => text(Some(view.signal.of_record())),
            Field::OfPlainLog(field) => self.value(field, row).filter(|_| is_plain_log(view, row)),
            Field::Body => text(view.body(row)),
            Field::EventMessage => text(view.event_message(row)),
            Field::AppLine => text(view.app_line(row)),
            Field::LineForm => text(view.line_form(row)),
            Field::SeverityText => text(view.severity_text(row)),
            Field::Name => text(view.name(row)),
            Field::Duration => self.durations.as_ref()?.get(row).map(ColumnValue::Int),
            Field::Status => text(view.status(row).map(StatusCode::name)),
            Field::StatusMessage => text(view.status_message(row)),
            Field::SpanKind => text(view.kind(row).map(SpanKind::name)),
            Field::EventName => text(view.event_name(row)),
            Field::Attribute(keys) | Field::Any(keys) | Field::Anywhere(keys) => {
                attribute(keys, view, row)
            }
        }
    }

    fn resource(&mut self, keys: &[String], row: usize) -> Option<&Value> {
        let resources = self.view.resource()?;
        let code = resources.code(row)?;
        let parsed = self.resources.entry(code).or_insert_with(|| {
            let json = resources.values().value(code);
            let mut all_keys = self.fields.iter().map(whole).filter_map(Field::keys).flatten();
            // Most resources can be skipped without parsing them.
            let may_have_key = all_keys.any(|key| !is_plain(key) || json.contains(key.as_str()));
            may_have_key.then(|| Value::from_json(json).ok()).flatten()
        });
        keys.iter().find_map(|key| parsed.as_ref()?.get(key))
    }
}

/// The field that has the whole value of a field.
fn whole(field: &Field) -> &Field {
    if let Field::Path(whole) = field { whole } else { field }
}

fn readers_within<'v, 'a>(
    field: &'v Field,
    view: &'v RecordsView<'a>,
) -> Vec<WithinReader<'v, 'a>> {
    let (places, keys) = match whole(field) {
        Field::Within(within, keys) => (std::slice::from_ref(within), keys),
        Field::Anywhere(keys) => (&Within::ALL[..], keys),
        _ => return Vec::new(),
    };
    places.iter().filter_map(|within| WithinReader::new(*within, keys, view)).collect()
}
