//! Appends logs of all decoders to the columns: finds their ids, validates them and adds a row.

pub(crate) mod identity;
pub(crate) mod sent_log;
pub(crate) mod spans;

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use arrow::array::UInt32Array;
use arrow::compute::take_record_batch;
use needle_storage::model::message::{WHOLE_BODY, place_of};
use needle_storage::model::{
    Attributes, CONTINUES_KEY, EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, LogRow, LogsBuilder,
    MESSAGE_KEY, ORIGINAL_KEY, RowIds, STACK_TRACE_KEY, Severity, Signal, SpanId, TraceId,
    UnixNanos, Value, ValueKind,
};
use needle_storage::{DecodedRequest, RawRequest, Retention};

use self::identity::RequestIdentity;
use crate::decode::{DecodeBudget, DecodeResult, Decoder};
use crate::ids::{FoundIds, IdFinder, KnownKeys, RecordIds, without_label};
use crate::lines::envelope::pod_names::PodNames;
use crate::lines::envelope::sender::{Sender, resource_with};
use crate::lines::envelope::workload_of;
use crate::lines::fields::service_keys::{Place, UNKNOWN_SERVICE, keys_in};
use crate::lines::fields::unordered::{SOURCE_HASHER, hash_json};
use crate::lines::fields::usual_keys::respelled_exception;
use crate::lines::fields::{Field, FieldValue};
use crate::lines::multiline::join::{exception_type, has_trace};
use crate::open_records::{EarlierPart, OpenRow, Stage};
use crate::redaction::{TableRows, redact_messages};
use crate::validate::{RecordToValidate, Rejections, validate_record};

/// The resource of the following records: typed JSON, the service, and the ids in its attributes.
#[derive(Debug, Default)]
pub(crate) struct Resource {
    /// The attributes as a plain map, plus `$schema_url` and `$dropped_attributes_count` if they
    /// are set. Attribute keys that begin with `$` have it doubled, so they cannot collide.
    pub(crate) json: String,
    pub(crate) service: Option<String>,
    pub(crate) ids: FoundIds,
    sender: OnceCell<Box<Sender>>,
}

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
    pub(crate) fn service_name(&self) -> Option<String> {
        let named = self
            .service
            .as_deref()
            .filter(|name| !name.is_empty() && !name.starts_with(UNKNOWN_SERVICE));
        named.map(str::to_owned).or_else(|| self.workload()).or_else(|| self.service.clone())
    }

    fn workload(&self) -> Option<String> {
        let Value::Map(attributes) = Value::from_json(&self.json).ok()? else { return None };
        let found = keys_in(&[Place::Resource])
            .find_map(|key| attributes.iter().find(|(name, _)| name == key));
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
    /// The message, if the body may be something else.
    pub(crate) message: Option<&'a str>,
    /// Whether the body is a JSON object whose members are all staged as attributes, or read.
    pub(crate) is_body_staged: bool,
    pub(crate) trace_id: Option<TraceId>,
    pub(crate) span_id: Option<SpanId>,
    pub(crate) flags: u32,
    pub(crate) dropped_attributes_count: u32,
    /// The size of the record in the request.
    pub(crate) bytes: usize,
    /// The request ids that the format of its source names, with their keys.
    pub(crate) format_ids: &'a [(String, String)],
    /// What the reader of lines adds, if it has made the record.
    pub(crate) read: Option<ReadLog<'a>>,
}

impl RawLog<'_> {
    pub(crate) fn has_severity(&self) -> bool {
        self.severity_number != 0 || !self.severity_text.is_empty()
    }
}

/// The texts of a record that was read from lines.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadLog<'a> {
    /// What people read of it.
    pub(crate) message: &'a str,
    /// Its lines without colour codes, in which ids are found.
    pub(crate) searched: &'a str,
    /// Its fields, if it is an object or a row.
    pub(crate) fields: Option<&'a [Field<'a>]>,
    /// Whether redaction may replace its line by its fields.
    pub(crate) is_row: bool,
    /// What its logger wrote before the message.
    pub(crate) head: &'a str,
    pub(crate) earlier: Option<&'a EarlierPart>,
    /// The attribute `log.record.original`.
    pub(crate) original: Option<&'a str>,
    pub(crate) app_line: Option<&'a str>,
}

/// The resource and the scope of some records.
#[derive(Debug, Default)]
pub(crate) struct Origin {
    resource: Rc<Resource>,
    /// The service that the resource names.
    pub(crate) service: Option<String>,
    scope: String,
    /// The hash of both.
    pub(crate) key: u64,
    source_key: OnceCell<u64>,
    pod: OnceCell<Option<PodNames<'static>>>,
}

impl Origin {
    /// Hashes the resource and the scope without regard to the order of their keys.
    pub(crate) fn source_key(&self) -> u64 {
        let hash = || SOURCE_HASHER.hash_one([&*self.resource.json, &self.scope].map(hash_json));
        *self.source_key.get_or_init(hash)
    }

    /// The namespace and the pod that the resource names.
    pub(crate) fn pod(&self) -> Option<&PodNames<'static>> {
        self.pod.get_or_init(|| PodNames::of_resource(&self.resource.json)).as_ref()
    }

    /// What the resource says beyond its standard keys.
    pub(crate) fn sender(&self) -> &Sender {
        self.resource.sender.get_or_init(|| Box::new(Sender::of_resource(&self.resource.json)))
    }
}

/// Collects log records.
pub(crate) struct LogAppender<'d> {
    pub(crate) builder: LogsBuilder,
    decoder: &'d Decoder,
    arrival: UnixNanos,
    retention: Cow<'d, Retention>,
    default_service: Option<&'d str>,
    origin: Rc<Origin>,
    /// The JSON of resources with further names, by the hash of their origin and those names.
    named_resources: HashMap<u64, String, ahash::RandomState>,
    known_keys: KnownKeys,
    rejections: Rejections,
    /// The place of each row in the request.
    places: Vec<u32>,
    pub(crate) open_rows: Vec<OpenRow>,
    pub(crate) table_rows: TableRows,
    /// Records that got the arrival time because they have no time.
    pub(crate) without_time: usize,
    /// Whether the last row has a request id or a trace id.
    pub(crate) has_last_id: bool,
    pub(crate) identity: RequestIdentity,
}

impl<'d> LogAppender<'d> {
    /// An appender that fills an empty builder.
    pub(crate) fn new(
        decoder: &'d Decoder,
        request: &'d RawRequest,
        mut builder: LogsBuilder,
    ) -> LogAppender<'d> {
        builder.set_service(request.service.as_deref());
        LogAppender {
            builder,
            decoder,
            arrival: request.arrival,
            retention: crate::notes::retention_of(request, &decoder.settings.retention),
            default_service: request.service.as_deref(),
            origin: Rc::default(),
            named_resources: HashMap::default(),
            known_keys: KnownKeys::default(),
            rejections: Rejections::default(),
            places: Vec::new(),
            open_rows: Vec::new(),
            table_rows: TableRows::default(),
            without_time: 0,
            has_last_id: false,
            identity: RequestIdentity::default(),
        }
    }

    pub(crate) fn origin(&self) -> &Rc<Origin> {
        &self.origin
    }

    pub(crate) fn set_resource(&mut self, resource: Resource) {
        let service = resource.service_name();
        self.set_origin(Rc::new(resource), service, "");
    }

    pub(crate) fn set_scope(&mut self, json: &str) {
        self.set_origin(self.origin.resource.clone(), self.origin.service.clone(), json);
    }

    fn set_origin(&mut self, resource: Rc<Resource>, service: Option<String>, scope: &str) {
        let key = SOURCE_HASHER.hash_one((&resource.json, scope));
        let origin =
            Origin { resource, service, scope: scope.to_owned(), key, ..Origin::default() };
        self.use_origin(&Rc::new(origin), &[]);
    }

    /// Gives the following rows an origin, and its resource these names unless it has their keys.
    pub(crate) fn use_origin(&mut self, origin: &Rc<Origin>, names: &[(&str, &str)]) {
        self.origin.clone_from(origin);
        let with_names = || resource_with(&origin.resource.json, names);
        let json = match names {
            [] => &origin.resource.json,
            _ => {
                let key = SOURCE_HASHER.hash_one((origin.key, names));
                self.named_resources.entry(key).or_insert_with(with_names)
            }
        };
        self.builder
            .set_resource(non_empty(json), origin.service.as_deref().or(self.default_service));
        self.builder.set_scope(non_empty(&origin.scope));
    }

    /// Whether neither an origin nor the request names the service.
    fn lacks_service(&self, origin: &Origin) -> bool {
        let service = origin.service.as_deref().or(self.default_service);
        service.is_none_or(|name| name.is_empty() || name == UNKNOWN_SERVICE)
    }

    /// Returns the pod and the service that the attributes of an OTLP log name. Nothing is copied
    /// out of attributes that redaction hides.
    pub(crate) fn names_in_attributes(&self, fields: &[Field<'_>]) -> Option<PodNames<'static>> {
        if self.decoder.settings.policy.redaction.hides_pods {
            return None;
        }
        self.origin.sender().names(fields, self.lacks_service(&self.origin))
    }

    /// Gives the next row of OTLP the pod and the service that its staged attributes name.
    pub(crate) fn use_origin_of_attributes(&mut self) {
        let lacks_service = self.lacks_service(&self.origin);
        if !self.origin.sender().may_add(lacks_service) {
            return;
        }
        let staged = self.builder.staged_attributes().staged();
        let fields = Vec::from_iter(staged.filter_map(|(key, kind, text)| match kind {
            ValueKind::String => Some(Field::text(key, text)),
            ValueKind::Map => Some(Field::new(key, FieldValue::of(Value::from_text(kind, text)))),
            _ => None,
        }));
        let pod = self.names_in_attributes(&fields).unwrap_or_default();

        // This also removes the names of the row before.
        self.use_origin(&self.origin.clone(), &Vec::from_iter(pod.names()));
        if let Some(service) = &pod.sender {
            self.builder.set_service(Some(service));
        }
    }

    /// Rejects the record whose attributes are staged.
    pub(crate) fn reject(&mut self, place: usize, reason: impl Into<String>) {
        self.builder.attributes().discard_row();
        self.rejections.add(place, reason);
    }

    /// Finds the ids of the record at `place`, validates it and appends it. False if it was
    /// rejected.
    pub(crate) fn append(&mut self, place: usize, raw: &RawLog<'_>) -> bool {
        // The time of a record is its own, else when it was observed, else when it arrived.
        let times = [raw.time, raw.observed_time, self.arrival.0];
        let time = times.into_iter().find(|time| *time != 0).map_or(UnixNanos::MIN, UnixNanos);
        let candidate = RecordToValidate {
            signal: Signal::Logs,
            service: self.builder.service(),
            staged: Some(&self.builder),
            bytes: raw.bytes,
            time,
            arrival: self.arrival,
        };
        if let Err(reason) = validate_record(&self.decoder.settings, &self.retention, &candidate) {
            self.reject(place, reason);
            return false;
        }

        let ids = self.find_ids(raw);
        self.has_last_id = ids.request_id.is_some() || ids.trace_id.is_some();
        let severity = severity(raw.severity_number, raw.severity_text);
        if let Some(read) = raw.read {
            if let Some(text) = read.original {
                self.builder.attributes().push_str(ORIGINAL_KEY, text);
            }
            if let Some(earlier) = read.earlier {
                self.mark_continuation(earlier);
            }
            if let Some(earlier) =
                read.earlier.filter(|it| !it.level.is_empty() || it.cut_line.is_none())
            {
                self.mark_whole_trace(earlier, read.message);
            } else {
                self.mark_exception(read.message);
                self.mark_message(raw, read.message);
            }
        }
        if severity.is_error() {
            let exception = respelled_exception(self.builder.attributes());
            self.stage_derived(&exception);
        }

        self.without_time += usize::from(raw.time == 0 && raw.observed_time == 0);
        self.identity.note_time(Some(UnixNanos(raw.observed_time)));
        // The further lines of a record have the time and the ids of an earlier request.
        if raw.read.is_none_or(|read| read.earlier.is_none()) {
            self.identity.note_time(Some(UnixNanos(raw.time)));
            let text = raw.read.map(|read| read.searched).or(raw.body.map(|(_, body)| body));
            self.identity.note_record(&ids, text);
        }

        let message_place = raw.body.zip(raw.message).map(|((_, body), it)| place_of(body, it));
        self.places.push(u32::try_from(place).unwrap_or(u32::MAX));
        self.builder.append(&LogRow {
            timestamp: time,
            original_time: (raw.time == 0).then_some(0),
            observed_timestamp: Some(raw.observed_time).filter(|time| *time != 0).map(UnixNanos),
            ids: ids.row(),
            severity,
            severity_text: raw.severity_text,
            event_name: raw.event_name,
            body: raw.body,
            app_line: raw.read.and_then(|read| read.app_line),
            message_place: Some(message_place.as_deref().unwrap_or(WHOLE_BODY)),
            flags: raw.flags,
            dropped_attributes_count: raw.dropped_attributes_count,
        });
        true
    }

    /// Stages fields that were derived from other values, unless an attribute has their key.
    pub(crate) fn stage_derived(&mut self, fields: &[Field<'_>]) {
        if fields.is_empty() {
            return;
        }
        let attributes = self.builder.attributes();
        let mut keys = Vec::from_iter(attributes.staged().map(|(key, ..)| key));
        keys.sort_unstable();
        let new = Vec::from_iter(fields.iter().filter(|it| keys.binary_search(&&*it.key).is_err()));
        for field in new {
            field.push(attributes);
        }
    }

    /// Names the exception of a stack trace in an attribute, so that `has:exception` finds it.
    fn mark_exception(&mut self, text: &str) {
        let attributes = self.builder.attributes();
        if let Some(name) = exception_type(text)
            && !attributes.staged().any(|(key, ..)| key.starts_with("exception."))
        {
            attributes.push_str("exception.type", name);
        }
    }

    /// Keeps the message of an error or of a row whose body is its whole line.
    fn mark_message(&mut self, raw: &RawLog<'_>, message: &str) {
        let is_error = severity(raw.severity_number, raw.severity_text) >= Severity::ERROR;
        let is_other = |(_, body): (ValueKind, &str)| body.trim_end() != message.trim_end();
        let is_row = raw.read.is_some_and(|read| read.is_row);
        if (is_error || is_row) && !message.is_empty() && raw.body.is_some_and(is_other) {
            self.builder.attributes().push_str(MESSAGE_KEY, message);
        }
    }

    /// Marks the further lines of a record, and gives them what filters need of the earlier ones.
    fn mark_continuation(&mut self, earlier: &EarlierPart) {
        let attributes = self.builder.attributes();
        attributes.push_bool(CONTINUES_KEY, true);
        attributes.push_str(EARLIER_TEXT_KEY, &earlier.text);
        if !earlier.level.is_empty() {
            attributes.push_str(EARLIER_LEVEL_KEY, &earlier.level);
        }
        for (key, value) in &earlier.writer {
            if !attributes.staged().any(|(own, ..)| own == key) {
                attributes.push_str(key, value);
            }
        }
    }

    /// Gives the further lines of a record its whole stack trace.
    fn mark_whole_trace(&mut self, earlier: &EarlierPart, text: &str) {
        // Tags alone are no message, and a line that was cut has been read again.
        let is_whole = earlier.end.tail.stage == Stage::Empty || earlier.cut_line.is_some();
        let whole = if is_whole { text.to_owned() } else { earlier.followed_by(text) };
        // The group of an error reads the last part that has these attributes.
        let is_cut_error = earlier.cut_line.is_some() && severity(0, &earlier.level).is_error();
        if earlier.end.tail.is_trace() || is_cut_error || has_trace(&whole) {
            // A part names the exception if it is the first to do so. In a chain the name changes.
            let earlier_type = exception_type(&earlier.text);
            if earlier_type != exception_type(&whole) {
                self.mark_exception(&whole);
            }
            if let Some(name) = earlier_type {
                self.builder.attributes().push_str("error.type", name);
            }
            let message = whole.lines().next().unwrap_or_default();
            self.builder.attributes().push_str(MESSAGE_KEY, message);
            self.builder.attributes().push_str(STACK_TRACE_KEY, &whole);
        }
    }

    fn find_ids(&mut self, raw: &RawLog<'_>) -> RecordIds {
        let finder = &self.decoder.ids;
        let mut found = self.origin.resource.ids.clone();
        finder.attributes(self.builder.attributes().staged(), &mut self.known_keys, &mut found);
        match (raw.read, raw.body) {
            (Some(ReadLog { message, fields: Some(fields), .. }), _) => {
                finder.body(message, &mut found);
                for Field { value, .. } in fields {
                    if matches!(value.kind(), ValueKind::String | ValueKind::Array) {
                        finder.named_in(&value.to_text(), &mut found);
                    }
                }
            }
            (Some(read), _) => {
                finder.body(read.searched, &mut found);
                found.take_head(read.head);
                found.take_rest_of_head(read.message);
            }
            (None, Some((ValueKind::String, text))) if raw.is_body_staged => {
                // A message in JSON may spell its ids with escapes.
                let escaped = raw.message.filter(|_| text.contains('\\'));
                finder.text(escaped.unwrap_or_default(), &mut found);
                finder.text(text, &mut found);
            }
            (None, Some((ValueKind::String, text))) => finder.body(text, &mut found),
            (None, Some((ValueKind::Map, json))) => finder.named_in(json, &mut found),
            _ => {}
        }
        if let Some((ValueKind::Map, json)) = raw.body {
            finder.json_keys(json, &mut found);
        }
        for (key, id) in raw.format_ids.iter().filter(|it| !self.would_redact(it)) {
            found.take_of_format(if key.is_empty() { without_label(id) } else { id });
        }
        let Some(earlier) = raw.read.and_then(|read| read.earlier) else {
            return found.resolve(raw.trace_id, raw.span_id);
        };
        // The cut may have been within an id.
        let is_cut = |id: &&String| earlier.cut_line.as_ref().is_some_and(|it| it.ends_with(*id));
        earlier.request_ids.iter().filter(|id| !is_cut(id)).for_each(|id| found.inherit(id));
        let trace_id = raw.trace_id.or(earlier.trace_id.map(TraceId));
        found.resolve(trace_id, raw.span_id.or(earlier.span_id.map(SpanId)))
    }

    /// Whether redaction replaces a part of a value. It spares the ids of a record, so such a value
    /// must not become one.
    fn would_redact(&self, (key, value): &(String, String)) -> bool {
        let rules = &self.decoder.settings.policy.redaction;
        rules.is_on() && {
            let pair = format!("{key}={value}");
            let mut redacted = pair.clone();
            redact_messages(rules, &self.decoder.ids, [&mut redacted]);
            redacted != pair
        }
    }

    /// The records in the order of the request. `lines` has nothing, or a text for each row.
    pub(crate) fn finish(mut self, budget: &DecodeBudget, mut lines: Vec<String>) -> DecodeResult {
        let mut records = self.builder.finish();
        if !self.places.is_sorted() {
            let mut order = Vec::from_iter(0..self.places.len() as u32);
            order.sort_by_key(|row| self.places[*row as usize]);
            if !lines.is_empty() {
                lines = order.iter().map(|row| std::mem::take(&mut lines[*row as usize])).collect();
            }
            let mut rows = vec![0; order.len()];
            order.iter().enumerate().for_each(|(row, before)| rows[*before as usize] = row);
            self.open_rows.iter_mut().for_each(|open| open.row = rows[open.row]);
            let sorted = take_record_batch(&records, &UInt32Array::from(order));
            records = sorted.expect("the order has each row once");
        }
        self.rejections.sort();
        DecodeResult {
            received: records.num_rows() + self.rejections.count,
            decoded: DecodedRequest {
                signal: Signal::Logs,
                records,
                has_own_timestamps: self.identity.is_known(),
            },
            rejections: self.rejections,
            warnings: budget.warnings.as_ref().clone(),
            lines,
            open_rows: self.open_rows,
            table_rows: self.table_rows,
            continued: Vec::new(),
            sources: Vec::new(),
            formats: String::new(),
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

pub(crate) fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty() && *text != "{}")
}

impl RecordIds {
    pub(crate) fn row(&self) -> RowIds<'_> {
        RowIds {
            trace_id: self.trace_id,
            span_id: self.span_id,
            request_id: self.request_id.as_deref(),
            more_ids: &self.more_ids,
        }
    }
}
