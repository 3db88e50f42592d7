//! Keeps the parts of an OTLP log record while its body is read.

use needle_storage::model::{SpanId, TraceId, ValueKind};

use super::RawLog;

/// What only a record of OTLP has.
#[derive(Debug)]
pub(crate) struct SentLog {
    pub(crate) time: u64,
    pub(crate) observed_time: u64,
    pub(crate) body_kind: ValueKind,
    pub(crate) trace_id: Option<TraceId>,
    pub(crate) span_id: Option<SpanId>,
    pub(crate) flags: u32,
    pub(crate) dropped_attributes_count: u32,
}

impl SentLog {
    /// Whether `next` has no other ids.
    pub(crate) fn covers(&self, next: &SentLog) -> bool {
        next.trace_id.is_none_or(|id| self.trace_id == Some(id))
            && next.span_id.is_none_or(|id| self.span_id == Some(id))
    }

    /// The row of a record that the reader has made of one body or of several.
    pub(crate) fn row<'r>(&self, read: RawLog<'r>, body: &'r str, is_one: bool) -> RawLog<'r> {
        RawLog {
            time: if read.time == self.observed_time { self.time } else { read.time },
            observed_time: self.observed_time,
            body: Some((if is_one { self.body_kind } else { ValueKind::String }, body)),
            message: read.body.map(|(_, message)| message),
            trace_id: self.trace_id,
            span_id: self.span_id,
            flags: self.flags,
            dropped_attributes_count: self.dropped_attributes_count,
            ..read
        }
    }
}
