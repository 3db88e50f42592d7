//! Defines the headers of spans and log records: the few fields that stitching needs.
//!
//! A journey may have a million records. What many of them have in common (service, process,
//! request ids, resource) is stored once, as a [`RecordSource`]. Messages, and most attributes, are
//! read later, for the page that shows them.

use std::num::NonZeroU64;
use std::sync::Arc;

use needle_api::{Inference, TargetKind};
use needle_model::conventions::{Convention, INSTANCE, MACHINE};
use needle_model::{
    Attributes, CanonicalId, Link, RecordId, RecordPlace, Severity, Span, SpanId, SpanKind,
    StatusCode, TraceId, UnixNanos, Value,
};

use super::access_line::{AccessLine, SECOND_NS, duration_in};
use super::line_text::LineText;
use crate::duplicate_statements::Text;

/// The fields of a span that stitching needs.
#[derive(Clone, Debug)]
pub struct SpanHeader {
    pub(crate) record_id: RecordId,
    pub(crate) trace_id: Option<TraceId>,
    pub span_id: Option<SpanId>,
    pub parent_span_id: Option<SpanId>,
    pub(crate) start: UnixNanos,
    pub(crate) duration_ns: i64,
    pub kind: SpanKind,
    /// It is `error` if the span has failed, whatever the service has set.
    pub(crate) status: StatusCode,
    pub(crate) name: Arc<str>,
    pub(crate) label: Arc<str>,
    /// The name of its target, and what that is.
    pub(crate) target: Option<(Arc<str>, TargetKind)>,
    /// The name of its instrumentation and its statement, if it calls a database or a cache.
    pub(crate) statement: Option<(Arc<str>, Text)>,
    pub(crate) source: Arc<RecordSource>,
    /// Those of [`SPAN_KEYS`](super::SPAN_KEYS) that are not only read for the label and target.
    pub(crate) attributes: Attributes,
    pub(crate) links: Vec<Link>,
    pub(crate) body: SpanBody,
    /// A hash of all that it says, if it is large and another span has its id.
    pub(crate) digest: Option<NonZeroU64>,
}

/// The whole span, or where to read it.
#[derive(Clone, Debug)]
pub enum SpanBody {
    /// The whole span.
    Loaded(Box<Span>),
    /// Where the span can be read.
    OnDisk(RecordPlace),
}

impl SpanHeader {
    /// The end of the span, and never before its start.
    pub(crate) fn end(&self) -> UnixNanos {
        self.start.saturating_add_signed(self.duration_ns).max(self.start)
    }

    /// Whether two spans with the same ids, kind and start are equal in everything else too.
    pub(crate) fn is_copy_of(&self, other: &SpanHeader) -> bool {
        if self.digest.is_some() || other.digest.is_some() {
            return self.digest == other.digest;
        }
        if let (SpanBody::Loaded(own), SpanBody::Loaded(others)) = (&self.body, &other.body) {
            let mut others = others.clone();
            others.common.record_id = own.common.record_id;
            return *own == others;
        }
        // One of them could not be read, so only the headers can be compared.
        self.duration_ns == other.duration_ns
            && self.parent_span_id == other.parent_span_id
            && self.status == other.status
            && self.name == other.name
            && self.source.service == other.source.service
            && self.attributes == other.attributes
            && self.links == other.links
    }
}

/// The fields of a log record that stitching needs.
#[derive(Clone, Debug)]
pub struct LogHeader {
    /// Its record id.
    pub record_id: RecordId,
    /// Where to read the whole record; `None` if it was read already.
    pub(crate) place: Option<RecordPlace>,
    /// Its time, by the clock of its process.
    pub time: UnixNanos,
    /// The trace that it names.
    pub trace_id: Option<TraceId>,
    /// The span that it names.
    pub span_id: Option<SpanId>,
    pub(crate) severity: Severity,
    pub(crate) has_failed_response: bool,
    pub(crate) source: Arc<RecordSource>,
    /// Those of [`LOG_KEYS`](super::LOG_KEYS) that are not only read for `access`.
    pub(crate) attributes: Attributes,
    /// The request, if the record is an access line.
    pub(crate) access: Option<Arc<AccessLine>>,
    /// Whether it is an access line, or has an HTTP status and a duration as such a line does.
    pub(crate) is_response: bool,
    /// What it says. Only read for a journey without spans.
    pub(crate) text: Option<Arc<LineText>>,
    /// How it came to its node.
    pub(crate) placement: LogPlacement,
}

impl LogHeader {
    /// Whether it has the type or the message of an exception.
    pub(crate) fn has_exception(&self) -> bool {
        self.attributes.iter().any(|(key, _)| super::keys::EXCEPTION_KEYS.contains(&key.as_str()))
    }

    /// The start and the end of the work that the record is about. A record with a duration is
    /// written at the end, unless it is an access line that says otherwise.
    pub fn request_range(&self) -> (UnixNanos, UnixNanos) {
        range_of(self.time, &self.attributes, self.access.as_deref())
    }

    /// Whether its time has no fraction of a second. Such a time may mean any moment of its second.
    pub(crate) fn has_whole_second(&self) -> bool {
        self.time.0.is_multiple_of(SECOND_NS.unsigned_abs())
    }
}

/// [`LogHeader::request_range`] of a log record with this time and these attributes.
pub fn request_range_of(time: UnixNanos, attributes: &Attributes) -> (UnixNanos, UnixNanos) {
    range_of(time, attributes, AccessLine::of(time, attributes).as_ref())
}

fn range_of(
    time: UnixNanos,
    attributes: &Attributes,
    line: Option<&AccessLine>,
) -> (UnixNanos, UnixNanos) {
    match line {
        Some(line) => (line.start, line.end()),
        None => (time.saturating_add_signed(-duration_in(attributes).unwrap_or(0)), time),
    }
}

/// How a log record was attached to its span.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LogPlacement {
    /// It names the span, or its node consists of log records.
    #[default]
    Named,
    /// Its time lies within the span, the only one of its service there.
    WithinSpan,
    /// Its time lies within the span, the innermost of several nested ones of its service.
    WithinNested,
    /// Its time lies within this span and within another one that is no ancestor.
    WithinSeveral,
    /// Its time lies within no span of its service. This one is nearest in time.
    NearestSpan,
}

impl LogPlacement {
    /// Why the log record belongs to its span, if it does not name it. The confidences are measured
    /// (`make soak IN=stitch_accuracy`).
    pub(crate) fn inference(self) -> Option<Inference> {
        let (because, confidence) = match self {
            LogPlacement::Named => return None,
            LogPlacement::WithinSpan => ("this span of its service ran at that time", 0.97),
            LogPlacement::WithinNested => {
                ("this is the innermost span of its service at that time", 0.8)
            }
            LogPlacement::WithinSeveral => {
                ("this is one of several spans of its service at that time", 0.6)
            }
            LogPlacement::NearestSpan => ("this is the nearest span of its service in time", 0.7),
        };
        Some(Inference::placed("The log has no span id.", because, confidence))
    }
}

/// Whether all log records name the same span.
pub(crate) fn all_on_one_span(logs: &[LogHeader]) -> bool {
    let first = logs.first().and_then(|first| first.span_id);
    first.is_some() && logs.iter().all(|log| log.span_id == first)
}

/// What many records of a process have in common.
#[derive(Debug)]
pub struct RecordSource {
    pub service: Arc<str>,
    pub(crate) process: Arc<ProcessId>,
    /// As written in the records.
    pub request_ids: Vec<String>,
    /// The request ids in canonical form.
    pub ids: Vec<CanonicalId>,
    pub(crate) resource: Arc<Attributes>,
}

impl RecordSource {
    /// The same source with only some of its request ids.
    pub(super) fn with_ids(&self, is_kept: impl Fn(&CanonicalId) -> bool) -> RecordSource {
        let is_written = |raw: &&String| CanonicalId::of(raw).is_some_and(|id| is_kept(&id));
        RecordSource {
            service: self.service.clone(),
            process: self.process.clone(),
            request_ids: self.request_ids.iter().filter(is_written).cloned().collect(),
            ids: self.ids.iter().filter(|id| is_kept(id)).cloned().collect(),
            resource: self.resource.clone(),
        }
    }
}

/// The process that sent a record, as far as the record names it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ProcessId {
    /// The instance of the service, for example a pod.
    pub(crate) instance: Option<String>,
    /// The host it runs on. All processes of a host have the same clock.
    pub(crate) host: Option<String>,
}

/// A service with one of its processes.
pub(crate) type ServiceProcess = (Arc<str>, Arc<ProcessId>);

impl ProcessId {
    /// Reads the process from the resource, else from the attributes of a record.
    pub(crate) fn of(resource: &[(String, Value)], attributes: &[(String, Value)]) -> ProcessId {
        let find = |convention: Convention, attributes: &[(String, Value)]| {
            let value_of = |key| {
                let found = attributes.iter().rev().find(|(name, _)| name == key);
                found.map(|(_, value)| value.text())
            };
            convention.keys().filter_map(value_of).find(|text| !text.is_empty())
        };
        let first =
            |convention| find(convention, resource).or_else(|| find(convention, attributes));
        ProcessId { instance: first(INSTANCE), host: first(MACHINE) }
    }
}
