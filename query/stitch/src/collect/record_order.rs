//! Sorts the spans and log records of a journey together.

use std::cmp::Ordering;
use std::sync::Arc;

use needle_model::{RecordId, SpanId, TraceId, UnixNanos};

use super::records::{LogHeader, RecordSource, SpanHeader};

/// Sorts both lists by time.
///
/// Records with the same time are sorted by their content, so that the result does not depend on
/// the order of arrival. Only records with equal content keep the order in which they arrived.
pub(crate) fn sort_by_time(spans: &mut [SpanHeader], logs: &mut [LogHeader]) {
    spans.sort_by(|a, b| RecordRef::Span(a).compare(RecordRef::Span(b)));
    // Sorting by the times alone first moves each header once.
    logs.sort_by_cached_key(|log| log.time);
    for at_one_time in logs.chunk_by_mut(|a, b| a.time == b.time) {
        at_one_time.sort_by(|a, b| RecordRef::Log(a).compare(RecordRef::Log(b)));
    }
}

/// A span or a log record.
#[derive(Clone, Copy)]
pub enum RecordRef<'a> {
    /// A span.
    Span(&'a SpanHeader),
    /// A log record.
    Log(&'a LogHeader),
}

impl<'a> RecordRef<'a> {
    /// All records in order. Both lists are sorted.
    pub(crate) fn merged(
        spans: &'a [SpanHeader],
        logs: &'a [LogHeader],
    ) -> impl Iterator<Item = RecordRef<'a>> {
        let mut spans = spans.iter().map(RecordRef::Span).peekable();
        let mut logs = logs.iter().map(RecordRef::Log).peekable();
        std::iter::from_fn(move || match (spans.peek(), logs.peek()) {
            (Some(span), Some(log)) if log.compare(*span) == Ordering::Less => logs.next(),
            (Some(_), _) => spans.next(),
            (None, _) => logs.next(),
        })
    }

    #[inline]
    pub(super) fn compare(self, other: RecordRef<'_>) -> Ordering {
        let by_time = self.time().cmp(&other.time());
        by_time
            .then_with(|| self.span_id().cmp(&other.span_id()))
            .then_with(|| self.source().service.cmp(&other.source().service))
            .then_with(|| self.source().request_ids.cmp(&other.source().request_ids))
            .then_with(|| self.record_id().cmp(&other.record_id()))
    }

    /// The start of a span, the time of a log record.
    pub fn time(self) -> UnixNanos {
        match self {
            RecordRef::Span(span) => span.start,
            RecordRef::Log(log) => log.time,
        }
    }

    /// The end of a span, or the time of a log record.
    pub fn end(self) -> UnixNanos {
        match self {
            RecordRef::Span(span) => span.end(),
            RecordRef::Log(log) => log.time,
        }
    }

    /// Its record id.
    pub fn record_id(self) -> RecordId {
        match self {
            RecordRef::Span(span) => span.record_id,
            RecordRef::Log(log) => log.record_id,
        }
    }

    /// Its trace id.
    pub fn trace_id(self) -> Option<TraceId> {
        match self {
            RecordRef::Span(span) => span.trace_id,
            RecordRef::Log(log) => log.trace_id,
        }
    }

    pub(crate) fn span_id(self) -> Option<SpanId> {
        match self {
            RecordRef::Span(span) => span.span_id,
            RecordRef::Log(log) => log.span_id,
        }
    }

    /// Its service, process and request ids.
    pub fn source(self) -> &'a Arc<RecordSource> {
        match self {
            RecordRef::Span(span) => &span.source,
            RecordRef::Log(log) => &log.source,
        }
    }
}
