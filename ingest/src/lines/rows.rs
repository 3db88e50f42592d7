//! Appends records of all decoders to the columns: finds their ids, validates them and adds a row.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use needle_storage::model::{
    Attributes, LogRow, LogsBuilder, RowIds, Severity, Signal, SpanId, SpanRow, SpansBuilder,
    TraceId, UnixNanos, Value, ValueKind,
};
use needle_storage::{DecodedRequest, RawRequest, Retention};

use super::body::{SentRecord, is_file_key};
use super::entry::Entry;
use super::envelope::workload_of;
use super::fields::Field;
use super::join::exception_type;
use crate::decode::{DecodeBudget, DecodeResult, Decoder};
use crate::ids::{FoundIds, IdFinder, KnownKeys, RecordIds};
use crate::line_formats::LineFormats;
use crate::timestamps::TimestampParser;
use crate::validate::{RecordToValidate, Rejections, validate_record};

/// The resource of the following records: typed JSON, the service, and the ids in its attributes.
#[derive(Debug, Default)]
pub(crate) struct Resource {
    /// The attributes as a plain map, plus `$schema_url` and `$dropped_attributes_count` if they
    /// are set. Attribute keys that begin with `$` have it doubled, so they cannot collide.
    pub(crate) json: String,
    pub(crate) service: Option<String>,
    pub(crate) ids: FoundIds,
}

/// The attributes that name the service of a resource without `service.name`, in order of
/// preference.
const SERVICE_KEYS: [&str; 12] = [
    "k8s.deployment.name",
    "k8s.statefulset.name",
    "k8s.daemonset.name",
    "k8s.cronjob.name",
    "k8s.job.name",
    "k8s.container.name",
    "container.name",
    "k8s.pod.name",
    "faas.name",
    "aws.ecs.task.family",
    "systemd.unit",
    "service",
];

impl Resource {
    /// The resource with these attributes. Of a repeated key, the last counts.
    pub(crate) fn of(attributes: Attributes, finder: &IdFinder) -> Resource {
        let attributes = Vec::from_iter(BTreeMap::from_iter(attributes));
        let (mut resource, mut known) = (Resource::default(), KnownKeys::default());
        let texts =
            attributes.iter().filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)));
        resource.service =
            texts.clone().find(|(key, _)| *key == "service.name").map(|it| it.1.to_owned());
        finder.attributes(
            texts.map(|(key, it)| (key, ValueKind::String, it)),
            &mut known,
            &mut resource.ids,
        );
        Value::Map(attributes).write_json(&mut resource.json);
        resource
    }

    /// Returns the service. SDKs without a configured name send `unknown_service:node`, which is
    /// used only if no other attribute names the service.
    fn service_name(&self) -> Option<String> {
        let named = self
            .service
            .as_deref()
            .filter(|name| !name.is_empty() && !name.starts_with("unknown_service"));
        named.map(str::to_owned).or_else(|| self.workload()).or_else(|| self.service.clone())
    }

    fn workload(&self) -> Option<String> {
        let Value::Map(attributes) = Value::from_json(&self.json).ok()? else { return None };
        let found =
            SERVICE_KEYS.iter().find_map(|key| attributes.iter().find(|(name, _)| name == key));
        let (key, name) = found.and_then(|(key, value)| Some((key, value.as_str()?)))?;
        Some(
            if key == "k8s.pod.name" { workload_of(name) } else { name }
                .trim_start_matches('/')
                .to_owned(),
        )
    }
}

/// A decoded log record. Its attributes are staged in the builder.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RawLog<'a> {
    pub(crate) time: u64,
    pub(crate) observed_time: u64,
    pub(crate) severity_number: i32,
    pub(crate) severity_text: &'a str,
    pub(crate) event_name: &'a str,
    pub(crate) body: Option<(ValueKind, &'a str)>,
    pub(crate) trace_id: Option<TraceId>,
    pub(crate) span_id: Option<SpanId>,
    pub(crate) flags: u32,
    pub(crate) dropped_attributes_count: u32,
    /// The size of the record in the request.
    pub(crate) bytes: usize,
    /// Whether the parser of log lines has read the record. The body of other records without a
    /// level is passed to that parser.
    pub(crate) is_read: bool,
    /// Whether the text of the body is also in an attribute, in which ids are found.
    pub(crate) has_original: bool,
}

/// Collects log records.
pub(crate) struct LogAppender<'d> {
    pub(crate) builder: LogsBuilder,
    decoder: &'d Decoder,
    arrival: UnixNanos,
    retention: Cow<'d, Retention>,
    default_service: Option<&'d str>,
    /// The service that the resource names.
    service: Option<String>,
    resource_ids: FoundIds,
    known_keys: KnownKeys,
    rejections: Rejections,
    times: TimestampParser<'static>,
    formats: LineFormats,
    /// The budget for parsing bodies.
    budget: DecodeBudget,
    /// Records that got the arrival time because they have no time.
    pub(crate) without_time: usize,
}

impl<'d> LogAppender<'d> {
    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        rows: usize,
    ) -> LogAppender<'d> {
        LogAppender::of(LogsBuilder::with_capacity(rows), decoder, request)
    }

    /// Creates an appender for a body that has only messages.
    pub(crate) fn of_messages(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        rows: usize,
    ) -> LogAppender<'d> {
        LogAppender::of(
            LogsBuilder::with_message_capacity(rows, request.body.len()),
            decoder,
            request,
        )
    }

    fn of(
        mut builder: LogsBuilder,
        decoder: &'d Decoder,
        request: &'d RawRequest,
    ) -> LogAppender<'d> {
        builder.set_service(request.service.as_deref());
        LogAppender {
            builder,
            decoder,
            arrival: request.arrival,
            retention: decoder.settings.retention.of_tenant(&request.tenant),
            default_service: request.service.as_deref(),
            service: None,
            resource_ids: FoundIds::default(),
            known_keys: KnownKeys::default(),
            rejections: Rejections::default(),
            times: TimestampParser::at(request.arrival),
            // `Decoder::read` has refused a request whose formats are not valid.
            formats: decoder.line_formats.of(request).unwrap_or_default(),
            budget: DecodeBudget::new(&decoder.settings, request.body.len()),
            without_time: 0,
        }
    }

    pub(crate) fn set_resource(&mut self, resource: Resource) {
        self.service = resource.service_name();
        self.builder.set_resource(
            non_empty(&resource.json),
            self.service.as_deref().or(self.default_service),
        );
        self.resource_ids = resource.ids;
    }

    pub(crate) fn set_scope(&mut self, json: &str) {
        self.builder.set_scope(non_empty(json));
    }

    /// Rejects the record whose attributes are staged.
    pub(crate) fn reject(&mut self, place: usize, reason: impl Into<String>) {
        self.builder.attributes().discard_row();
        self.rejections.add(place, reason);
    }

    /// Finds the ids of the record at `place`, validates it and appends it. False if it was
    /// rejected.
    pub(crate) fn append(&mut self, place: usize, raw: &RawLog<'_>) -> bool {
        let is_unread = !raw.is_read
            && raw.severity_number == 0
            && raw.severity_text.is_empty()
            && raw.event_name.is_empty();
        let entry = raw.body.filter(|_| is_unread).and_then(|(kind, text)| {
            let has_file = || self.builder.attributes().staged().any(|(key, ..)| is_file_key(key));
            let sent = SentRecord::of(raw.time, raw.observed_time, has_file);
            let format = self.formats.of(self.service.as_deref().or(self.default_service));
            let times = &self.times;
            times.within(Some(self.arrival), || {
                sent.read(kind, text, format, times, &mut self.budget)
            })
        });
        match entry {
            Some(entry) => self.append_entry(place, raw, &entry),
            None => self.append_row(place, raw, None),
        }
    }

    /// Appends a record with what was read from its body. The body stays as it was sent, and what
    /// the client has stated wins.
    fn append_entry(&mut self, place: usize, raw: &RawLog<'_>, entry: &Entry<'_>) -> bool {
        let attributes = self.builder.attributes();
        let sent: HashSet<&str, ahash::RandomState> =
            attributes.staged().map(|(key, ..)| key).collect();
        let read: Vec<&Field<'_>> =
            entry.fields.iter().filter(|field| !sent.contains(&*field.key)).collect();
        read.into_iter().for_each(|field| field.push(attributes));
        if self.service.is_none() {
            self.builder.set_service(entry.service.as_deref().or(self.default_service));
        }
        let level = entry.level.as_ref();
        let time = entry.time.map(|time| time.0).filter(|time| *time != raw.observed_time);
        let read = RawLog {
            time: time.unwrap_or(raw.time),
            severity_number: level.map_or(0, |level| level.severity.0.into()),
            severity_text: level.map_or("", |level| level.text()),
            ..*raw
        };
        // The text patterns do not see the message of a map, nor one that is escaped or coloured.
        let sent_text = raw.body.filter(|(kind, _)| *kind == ValueKind::String);
        let is_hidden = sent_text.is_none_or(|(_, text)| text.contains(['\\', '\u{1b}']));
        let is_appended = self.append_row(place, &read, entry.text().filter(|_| is_hidden));
        if self.service.is_none() {
            self.builder.set_service(self.default_service);
        }
        is_appended
    }

    /// The time of a record: its own, else when it was observed, else when it arrived.
    fn time_of(&self, raw: &RawLog<'_>) -> UnixNanos {
        let times = [raw.time, raw.observed_time, self.arrival.0];
        times.into_iter().find(|time| *time != 0).map_or(UnixNanos::MIN, UnixNanos)
    }

    /// Checks the size and the age of a record of the current service.
    pub(crate) fn validate(&self, raw: &RawLog<'_>) -> Result<(), String> {
        let (service, time, arrival) = (self.builder.service(), self.time_of(raw), self.arrival);
        let candidate =
            RecordToValidate { signal: Signal::Logs, service, bytes: raw.bytes, time, arrival };
        validate_record(&self.decoder.settings, &self.retention, &candidate)
    }

    /// Appends a row. `message` is a further text that may name ids.
    pub(crate) fn append_row(
        &mut self,
        place: usize,
        raw: &RawLog<'_>,
        message: Option<&str>,
    ) -> bool {
        if let Err(reason) = self.validate(raw) {
            self.reject(place, reason);
            return false;
        }
        let time = self.time_of(raw);
        let ids = self.find_ids(raw, message);
        let severity = severity(raw.severity_number, raw.severity_text);
        if raw.is_read && severity < Severity::ERROR {
            self.mark_exception(raw.body.map_or("", |(_, text)| text));
        }
        self.without_time += usize::from(raw.time == 0 && raw.observed_time == 0);
        self.builder.append(&LogRow {
            timestamp: time,
            original_time: (raw.time == 0).then_some(0),
            observed_timestamp: Some(raw.observed_time).filter(|time| *time != 0).map(UnixNanos),
            ids: ids.row(),
            severity,
            severity_text: raw.severity_text,
            event_name: raw.event_name,
            body: raw.body,
            flags: raw.flags,
            dropped_attributes_count: raw.dropped_attributes_count,
        });
        true
    }

    /// A program that crashes writes its stack trace without a level. The attribute lets
    /// `has:exception` find it.
    fn mark_exception(&mut self, text: &str) {
        let attributes = self.builder.attributes();
        if let Some(name) = exception_type(text)
            && !attributes.staged().any(|(key, ..)| key.starts_with("exception."))
        {
            attributes.push_str("exception.type", name);
        }
    }

    fn find_ids(&mut self, raw: &RawLog<'_>, message: Option<&str>) -> RecordIds {
        let finder = &self.decoder.ids;
        let mut found = self.resource_ids.clone();
        finder.attributes(self.builder.attributes().staged(), &mut self.known_keys, &mut found);
        match raw.body {
            Some((ValueKind::String, text)) if !raw.has_original => finder.body(text, &mut found),
            Some((ValueKind::Map, json)) => finder.json_keys(json, &mut found),
            _ => {}
        }
        finder.text(message.unwrap_or_default(), &mut found);
        found.resolve(raw.trace_id, raw.span_id)
    }

    pub(crate) fn finish(self, budget: &DecodeBudget) -> DecodeResult {
        let has_own_timestamps = self.without_time < self.builder.len().max(1);
        let records = self.builder.finish();
        let decoded = DecodedRequest { signal: Signal::Logs, records, has_own_timestamps };
        DecodeResult {
            decoded,
            rejections: self.rejections,
            received: budget.received(),
            warnings: budget.warnings.as_ref().clone(),
            lines: Vec::new(),
        }
    }
}

/// Collects spans.
pub(crate) struct SpanAppender<'d> {
    pub(crate) builder: SpansBuilder,
    decoder: &'d Decoder,
    arrival: UnixNanos,
    retention: Cow<'d, Retention>,
    default_service: Option<&'d str>,
    resource_ids: FoundIds,
    known_keys: KnownKeys,
    rejections: Rejections,
}

impl<'d> SpanAppender<'d> {
    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        rows: usize,
    ) -> SpanAppender<'d> {
        let mut builder = SpansBuilder::with_capacity(rows);
        builder.set_service(request.service.as_deref());
        SpanAppender {
            builder,
            decoder,
            arrival: request.arrival,
            retention: decoder.settings.retention.of_tenant(&request.tenant),
            default_service: request.service.as_deref(),
            resource_ids: FoundIds::default(),
            known_keys: KnownKeys::default(),
            rejections: Rejections::default(),
        }
    }

    pub(crate) fn set_resource(&mut self, resource: Resource) {
        let service = resource.service_name();
        let service = service.as_deref().or(self.default_service);
        self.builder.set_resource(non_empty(&resource.json), service);
        self.resource_ids = resource.ids;
    }

    pub(crate) fn set_scope(&mut self, json: &str) {
        self.builder.set_scope(non_empty(json));
    }

    /// Rejects the span whose attributes are staged.
    pub(crate) fn reject(&mut self, place: usize, reason: impl Into<String>) {
        self.builder.attributes().discard_row();
        self.rejections.add(place, reason);
    }

    /// Finds the ids of the span at `place`, validates it and appends it. `trace_id` and `span_id`
    /// are the bytes as sent.
    pub(crate) fn append(
        &mut self,
        place: usize,
        trace_id: &[u8],
        span_id: &[u8],
        bytes: usize,
        row: SpanRow<'_>,
    ) {
        let (Some(trace), Some(span)) =
            (TraceId::from_bytes(trace_id), SpanId::from_bytes(span_id))
        else {
            let reason = bad_id("trace_id", trace_id, 16).or_else(|| bad_id("span_id", span_id, 8));
            return self.reject(place, reason.unwrap_or_default());
        };
        let (service, time, arrival) =
            (self.builder.service(), row.start.max(row.end), self.arrival);
        let candidate = RecordToValidate { signal: Signal::Spans, service, bytes, time, arrival };
        if let Err(reason) = validate_record(&self.decoder.settings, &self.retention, &candidate) {
            return self.reject(place, reason);
        }
        let mut found = self.resource_ids.clone();
        self.decoder.ids.attributes(
            self.builder.attributes().staged(),
            &mut self.known_keys,
            &mut found,
        );
        // Some clients write the request id of a failed call only into the status or an exception
        // event.
        self.decoder.ids.text(row.status_message, &mut found);
        self.decoder.ids.text(row.events, &mut found);
        let ids = found.resolve(Some(trace), Some(span));
        self.builder.append(&SpanRow { ids: ids.row(), ..row });
    }

    pub(crate) fn finish(self, budget: &DecodeBudget) -> DecodeResult {
        let decoded = DecodedRequest {
            signal: Signal::Spans,
            records: self.builder.finish(),
            has_own_timestamps: true,
        };
        DecodeResult {
            decoded,
            rejections: self.rejections,
            received: budget.received(),
            warnings: budget.warnings.as_ref().clone(),
            lines: Vec::new(),
        }
    }
}

/// Returns the severity by its number, or else by its text. Numbers out of range are ignored.
pub(crate) fn severity(number: i32, text: &str) -> Severity {
    match u8::try_from(number) {
        Ok(number @ 1..=24) => Severity(number),
        _ => Severity::from_name(text).unwrap_or(Severity::UNSPECIFIED),
    }
}

fn bad_id(name: &str, id: &[u8], length: usize) -> Option<String> {
    if id.len() != length {
        return Some(format!("{name} is {} bytes long, expected {length}", id.len()));
    }
    id.iter()
        .all(|byte| *byte == 0)
        .then(|| format!("{name} is all zero: start the span with a valid one"))
}

fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty() && *text != "{}")
}

impl RecordIds {
    fn row(&self) -> RowIds<'_> {
        RowIds {
            trace_id: self.trace_id,
            span_id: self.span_id,
            request_id: self.request_id.as_deref(),
            more_ids: &self.more_ids,
        }
    }
}
