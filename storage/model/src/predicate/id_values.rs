//! Reads an id of a record as the value of a field.

use std::borrow::Cow;

use super::IdKind;
use super::attributes::attribute_of;
use crate::{CanonicalId, RecordsView, SpanId, TraceId};

/// The value of [`Field::Id`](super::Field::Id) in a row.
pub(super) fn id_of<'a>(
    kind: IdKind,
    key: Option<&str>,
    view: &RecordsView<'a>,
    row: usize,
) -> Option<Cow<'a, str>> {
    let named = || {
        let text = attribute_of(key?, view, row)?.text();
        CanonicalId::of(&text).is_some().then_some(text)
    };
    let request = || view.request_ids(row).next().map(Cow::Borrowed);
    let trace = || view.trace_id(row).map(|id| id.to_string().into());
    let span = || view.span_id(row).map(|id| id.to_string().into());
    match kind {
        IdKind::Any => request().or_else(trace).or_else(span),
        // A record may have several, such as `request_id` and `correlation_id`.
        IdKind::Request => named().or_else(request),
        IdKind::Trace => trace().or_else(named),
        IdKind::Span => span().or_else(named),
    }
}

/// One text for all spellings of an id. A text that is no id stays as it is.
pub fn identity(spelling: &str) -> Cow<'_, str> {
    match CanonicalId::of(spelling) {
        Some(CanonicalId::Wide(bytes)) => TraceId(bytes).to_string().into(),
        Some(CanonicalId::Short(bytes)) => SpanId(bytes).to_string().into(),
        Some(CanonicalId::Opaque(text)) => String::from(text).into(),
        None => spelling.into(),
    }
}
