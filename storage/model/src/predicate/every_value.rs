//! Searches every value of a record: its texts, its attributes, and what its parts hold.

use std::collections::HashMap;

use super::texts::some_text;
use crate::{RecordsView, Value, ValueKind, column};

/// The columns that it reads beside those of texts and attributes.
pub(super) const COLUMNS: [&str; 10] = [
    column::SERVICE_NAME,
    column::SEVERITY_TEXT,
    column::RESOURCE,
    column::SCOPE,
    column::LINKS,
    column::TRACE_STATE,
    column::TRACE_ID,
    column::SPAN_ID,
    column::REQUEST_ID,
    column::MORE_IDS,
];

/// A search in the rows of one batch.
pub(super) struct ValueSearch<'s, 'v> {
    view: &'s RecordsView<'v>,
    /// The result for each resource and scope, which many rows share.
    shared: HashMap<&'v str, bool, ahash::RandomState>,
}

impl<'s, 'v> ValueSearch<'s, 'v> {
    pub(super) fn new(view: &'s RecordsView<'v>) -> ValueSearch<'s, 'v> {
        ValueSearch { view, shared: HashMap::default() }
    }

    /// Whether one value of a row `matches` a test. All calls must give the same test.
    pub(super) fn holds(&mut self, row: usize, matches: impl Fn(&str) -> bool + Copy) -> bool {
        let ValueSearch { view, shared } = self;
        let in_json = |json: &str| Value::from_json(json).is_ok_and(|it| is_within(&it, &matches));
        let mut parts = [view.resource(), view.scope()].into_iter().filter_map(|it| it?.get(row));
        let mut names = view.request_ids(row).chain(view.severity_text(row)).chain(view.body(row));
        parts.any(|json| *shared.entry(json).or_insert_with(|| in_json(json)))
            || matches(view.service(row))
            || names.any(matches)
            || view.body(row).is_some_and(|body| body.starts_with(['{', '[']) && in_json(body))
            || view.trace_state(row).is_some_and(matches)
            || view.attributes(row).any(|(_, value)| match value.kind() {
                ValueKind::Array | ValueKind::Map => is_within(&value.to_value(), &matches),
                _ => matches(&value.text()),
            })
            || some_text(view, row, matches)
            || view.links_json(row).is_some_and(in_json)
            || view.trace_id(row).is_some_and(|id| matches(&id.to_string()))
            || view.span_id(row).is_some_and(|id| matches(&id.to_string()))
    }
}

fn is_within(value: &Value, matches: &impl Fn(&str) -> bool) -> bool {
    match value {
        Value::Array(values) => values.iter().any(|value| is_within(value, matches)),
        Value::Map(entries) => entries.iter().any(|(_, value)| is_within(value, matches)),
        Value::String(text) => matches(text),
        Value::Empty => false,
        other => matches(&other.text()),
    }
}
