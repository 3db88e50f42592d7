//! Finds the ids of a record: in its attributes, its resource, the top-level keys of a JSON body,
//! and its text.
//!
//! What is found is kept as spelled; [`CanonicalId`] decides what is equal.

mod headers;
mod placeholder;
mod text;
mod unnamed;

use std::collections::HashMap;
use std::fmt;

use needle_storage::model::{CanonicalId, SpanId, TraceId, Value, ValueKind};
use serde::de::{Deserializer as _, IgnoredAny, MapAccess, Visitor};

use headers::{parse_decimal_span, parse_decimal_trace, parse_span, parse_trace};
use placeholder::is_placeholder;
use text::TextPatterns;

use crate::members::for_each_member;

/// The request id keys in use, most telling first. `x-request-id` is also found as
/// `http.request.header.x-request-id`.
pub(crate) const DEFAULT_REQUEST_ID_KEYS: [&str; 21] = [
    "request_id",
    "req_id",
    "x-request-id",
    "http.request_id",
    "x-openstack-request-id",
    "x-amzn-request-id",
    "x-ms-request-id",
    "x-amz-request-id",
    "correlation_id",
    "x-correlation-id",
    "corr_id",
    "x-corr-id",
    "aws.request_id",
    "aws_request_id",
    "faas.invocation_id",
    "invocation_id",
    "transaction.id",
    "x-transaction-id",
    "x-unique-id",
    "global_request_id",
    "log.record.request_id",
];

/// What instrumentation and loggers put before a key: the headers of a message, a logger's context.
const KEY_PREFIXES: [&str; 22] = [
    "httprequestheader",
    "httpresponseheader",
    "rpcgrpcrequestmetadata",
    "rpcgrpcresponsemetadata",
    "httpheaders",
    "requestheaders",
    "reqheaders",
    "resheaders",
    "headers",
    "fields",
    "contextmap",
    "context",
    "ctx",
    "mdc",
    "extra",
    "labels",
    "span",
    "data",
    "function",
    "lambda",
    "request",
    "xray",
];

/// A longer key is never an id's.
const KEY_BYTES_MAX: usize = 96;
/// A record keeps this many request ids and as many trace ids; a text that lists thousands is a
/// listing, not a request. They are collected for each place, so that a listing in the text does
/// not displace the id of a key that is read later.
const IDS_MAX: usize = 64;

/// Where an id was found; earlier places win.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IdSource {
    Record,
    /// A header such as `traceparent`, which may name the span of the caller.
    Header,
    Resource,
    /// A member of the body, or of another map.
    Body,
    Text,
}

/// What a key says its value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyKind {
    /// A request id; the number is the key's place in the list.
    Request(usize),
    Trace,
    Span,
    /// Datadog writes its ids as decimal numbers.
    DecimalTrace,
    DecimalSpan,
    Traceparent,
    B3,
    AmznTrace,
    CloudTrace,
    Jaeger,
    /// `projects/P/traces/ID` of Google Cloud; any other value of that key is none.
    TracePath,
}

const TRACE_KEYS: [(&str, KeyKind); 25] = [
    ("traceid", KeyKind::Trace),
    ("oteltraceid", KeyKind::Trace),
    ("ddtraceid", KeyKind::DecimalTrace),
    ("xb3traceid", KeyKind::Trace),
    ("xtraceid", KeyKind::Trace),
    ("logginggoogleapiscom/trace", KeyKind::Trace),
    ("xdatadogtraceid", KeyKind::DecimalTrace),
    ("spanid", KeyKind::Span),
    ("otelspanid", KeyKind::Span),
    ("ddspanid", KeyKind::DecimalSpan),
    ("xb3spanid", KeyKind::Span),
    ("logginggoogleapiscom/spanid", KeyKind::Span),
    ("traceparent", KeyKind::Traceparent),
    ("b3", KeyKind::B3),
    ("xamzntraceid", KeyKind::AmznTrace),
    ("xcloudtracecontext", KeyKind::CloudTrace),
    ("awsxraytraceid", KeyKind::AmznTrace),
    ("ubertraceid", KeyKind::Jaeger),
    ("operationid", KeyKind::Trace),
    ("trace", KeyKind::TracePath),
    // Serilog's compact form.
    ("@tr", KeyKind::Trace),
    ("@sp", KeyKind::Span),
    // ASP.NET Core, Cloudflare
    ("traceidentifier", KeyKind::Request(UNLISTED - 2)),
    ("cfray", KeyKind::Request(UNLISTED - 2)),
    // A session is what several requests have in common: any other id comes before it.
    ("sessionid", KeyKind::Request(UNLISTED - 1)),
];

/// What the value of an attribute is to the search for ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyUse {
    Id(KeyKind),
    /// A text that may name ids.
    Message,
    None,
}

/// The keys of the records of a request. Each record has nearly the same ones, and looking one up
/// costs less than finding out what it means.
pub(crate) type KnownKeys = HashMap<Box<str>, KeyUse, ahash::RandomState>;
const KNOWN_KEYS_MAX: usize = 1_024;

/// Knows which keys and which patterns mean an id.
pub(crate) struct IdFinder {
    /// By plain key.
    keys: HashMap<Box<[u8]>, KeyKind, ahash::RandomState>,
    /// With which bytes keys end: most keys of a record are none of these, and need not be looked
    /// for.
    ends: [bool; 256],
    text: TextPatterns,
}

impl fmt::Debug for IdFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IdFinder").field("keys", &self.keys.len()).finish()
    }
}

impl IdFinder {
    pub(crate) fn new(request_id_keys: &[String]) -> IdFinder {
        let mut keys: HashMap<Box<[u8]>, KeyKind, ahash::RandomState> =
            TRACE_KEYS.iter().map(|(key, kind)| (key.as_bytes().into(), *kind)).collect();
        for (order, key) in request_id_keys.iter().enumerate() {
            let plain: Vec<u8> = plain_bytes(key).collect();
            keys.entry(plain.into()).or_insert(KeyKind::Request(order));
        }
        let mut ends = [false; 256];
        let all = keys.keys().map(|key| &**key).chain(MESSAGE_KEYS.map(str::as_bytes));
        all.filter_map(<[u8]>::last).for_each(|end| ends[usize::from(*end)] = true);
        IdFinder { keys, ends, text: TextPatterns::new(request_id_keys) }
    }

    /// What `key` means, in any spelling.
    pub(crate) fn kind_of(&self, key: &str) -> Option<KeyKind> {
        if key.len() > KEY_BYTES_MAX || key.len() < 2 {
            return None;
        }
        // On the stack: this is asked for every attribute of every record.
        let mut buffer = [0; KEY_BYTES_MAX];
        let mut length = 0;
        for byte in plain_bytes(key) {
            buffer[length] = byte;
            length += 1;
        }
        let plain = &buffer[..length];
        if !plain.last().is_some_and(|end| self.ends[usize::from(*end)]) {
            return None;
        }
        let whole = self.keys.get(plain).copied();
        whole.or_else(|| self.last_part_of(key)).or_else(|| {
            let bare =
                KEY_PREFIXES.iter().filter_map(|prefix| plain.strip_prefix(prefix.as_bytes()));
            bare.filter_map(|bare| self.keys.get(bare)).next().copied()
        })
    }

    /// `record.extra.requestId`, `guid:x-request-id`: what stands before the last parts says where
    /// the id was found. The id of a parent or of a link is another's.
    fn last_part_of(&self, key: &str) -> Option<KeyKind> {
        const OTHERS: [&str; 6] = ["parent", "link", "prev", "root", "cause", "upstream"];
        let (mut at, mut buffer) = (0, [0; KEY_BYTES_MAX]);
        while let Some(next) = key[at..].find(['.', ':', '/']) {
            at += next + 1;
            let length =
                plain_bytes(&key[at..]).zip(&mut buffer).map(|(byte, slot)| *slot = byte).count();
            if let Some(kind) = self.keys.get(&buffer[..length]) {
                let before = key[..at].to_ascii_lowercase();
                return (!OTHERS.iter().any(|other| before.contains(other))).then_some(*kind);
            }
        }
        None
    }

    /// False for most keys: no key of an id or a message ends with their last letter or digit.
    fn may_use(&self, key: &str) -> bool {
        let end = key.bytes().next_back().filter(u8::is_ascii_alphanumeric);
        end.is_none_or(|end| self.ends[usize::from(end.to_ascii_lowercase())])
    }

    fn use_of(&self, key: &str) -> KeyUse {
        match self.kind_of(key) {
            Some(kind) => KeyUse::Id(kind),
            None if is_message(key) => KeyUse::Message,
            None => KeyUse::None,
        }
    }

    /// Looks at an attribute: its key, kind and column text.
    pub(crate) fn attribute(
        &self,
        place: IdSource,
        key: &str,
        kind: ValueKind,
        text: &str,
        found: &mut FoundIds,
    ) {
        if kind != ValueKind::Map {
            return self.value(place, self.use_of(key), kind, text, found);
        }
        for_each_member(key, text, &mut |key, member| {
            self.value(IdSource::Body, self.use_of(key), member.kind(), &member.text(), found);
        });
    }

    /// Looks at the attributes of a record.
    pub(crate) fn attributes<'a>(
        &self,
        attributes: impl Iterator<Item = (&'a str, ValueKind, &'a str)>,
        known: &mut KnownKeys,
        found: &mut FoundIds,
    ) {
        for (key, kind, text) in attributes {
            if kind == ValueKind::Map {
                self.attribute(IdSource::Record, key, kind, text, found);
                continue;
            }

            if !self.may_use(key) {
                continue;
            }
            let key_use = match known.get(key) {
                Some(key_use) => *key_use,
                None if known.len() >= KNOWN_KEYS_MAX => self.use_of(key),
                None => *known.entry(key.into()).or_insert(self.use_of(key)),
            };
            self.value(IdSource::Record, key_use, kind, text, found);
        }
    }

    fn value(
        &self,
        place: IdSource,
        key_use: KeyUse,
        kind: ValueKind,
        text: &str,
        found: &mut FoundIds,
    ) {
        let key_kind = match key_use {
            KeyUse::Id(kind) => kind,
            KeyUse::Message if kind == ValueKind::String => return self.text.find(text, found),
            KeyUse::Message | KeyUse::None => return,
        };
        match kind {
            ValueKind::String | ValueKind::Int => found.take(place, key_kind, text),
            // The values of a header are an array in OpenTelemetry's conventions.
            ValueKind::Array => {
                if let Ok(Value::Array(values)) = Value::from_json(text) {
                    values.iter().for_each(|value| found.take(place, key_kind, &value.text()));
                }
            }
            _ => {}
        }
    }

    /// Looks at a text body: the top-level keys if it is a JSON object, and its patterns.
    pub(crate) fn body(&self, text: &str, found: &mut FoundIds) {
        if text.trim_start().starts_with('{') {
            self.json_keys(text, found);
        }
        self.text.find(text, found);
    }

    /// Finds the ids that a pattern names in a value of an object. A UUID that nothing names
    /// belongs to the field that has it.
    pub(crate) fn named_in(&self, value: &str, found: &mut FoundIds) {
        if text::may_name_id(value) {
            let unnamed = found.unnamed.take();
            self.text.find(value, found);
            found.unnamed = unnamed;
        }
    }

    /// Finds the ids that a text names: a status message, the events of a span.
    pub(crate) fn text(&self, text: &str, found: &mut FoundIds) {
        if !text.is_empty() {
            self.text.find(text, found);
        }
    }

    /// Looks at the top-level keys of a JSON object; text that is none has none.
    pub(crate) fn json_keys(&self, json: &str, found: &mut FoundIds) {
        // An error ends the search: what was found before it counts.
        let _ = serde_json::Deserializer::from_str(json)
            .deserialize_map(TopLevelKeys { finder: self, found });
    }
}

struct TopLevelKeys<'f> {
    finder: &'f IdFinder,
    found: &'f mut FoundIds,
}

impl<'de> Visitor<'de> for TopLevelKeys<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        while let Some(key) = access.next_key::<std::borrow::Cow<'de, str>>()? {
            // Collectors put the line that they read into a member of the body.
            if self.finder.may_use(&key) && self.finder.use_of(&key) != KeyUse::None {
                let value: Value = access.next_value()?;
                self.finder.attribute(
                    IdSource::Body,
                    &key,
                    value.kind(),
                    &value.text(),
                    self.found,
                );
            } else {
                access.next_value::<IgnoredAny>()?;
            }
        }
        Ok(())
    }
}

/// The ids found so far, with the place that decides their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct FoundIds {
    requests: Vec<(IdSource, usize, String)>,
    traces: Vec<(IdSource, TraceId)>,
    spans: Vec<(IdSource, SpanId)>,
    /// A UUID in the text that no key names. It may be the id of anything, so it counts only for a
    /// record that has no other id.
    unnamed: Option<String>,
}

/// The ids of a record, settled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecordIds {
    pub(crate) trace_id: Option<TraceId>,
    pub(crate) span_id: Option<SpanId>,
    pub(crate) request_id: Option<String>,
    pub(crate) more_ids: Vec<String>,
}

/// Orders ids that come from no key of the list after those that do.
const UNLISTED: usize = usize::MAX;

impl FoundIds {
    /// Takes the value of a key.
    fn take(&mut self, place: IdSource, kind: KeyKind, value: &str) {
        let value = value.trim();
        match kind {
            KeyKind::Request(order) => {
                self.request(place, order, value);
                // Behind a load balancer of AWS, services log its header as their request id.
                if value.starts_with("Root=") {
                    self.take(place, KeyKind::AmznTrace, value);
                }
            }
            KeyKind::Trace if value.starts_with("Root=") => {
                self.take(place, KeyKind::AmznTrace, value);
            }
            KeyKind::Trace => self.trace_or_request(place, parse_trace(value), value),
            KeyKind::DecimalTrace => {
                self.trace_or_request(place, parse_decimal_trace(value), value);
            }
            KeyKind::Span => self.spans.extend(parse_span(value).map(|id| (place, id))),
            KeyKind::DecimalSpan => {
                self.spans.extend(parse_decimal_span(value).map(|id| (place, id)));
            }
            KeyKind::Traceparent => self.context(place, headers::traceparent(value)),
            KeyKind::B3 => self.context(place, headers::b3(value)),
            KeyKind::CloudTrace => self.context(place, headers::cloud_trace(value)),
            KeyKind::Jaeger => self.context(place, headers::jaeger(value)),
            KeyKind::TracePath if value.contains("/traces/") => {
                self.traces.extend(parse_trace(value).map(|id| (place, id)));
            }
            KeyKind::TracePath => {}
            KeyKind::AmznTrace => {
                let (context, own) = headers::amzn_trace(value);
                self.context(place, context);
                if let Some(own) = own {
                    self.request(place, UNLISTED, own);
                }
            }
        }
    }

    /// What stands at a trace's key and is none is an id nevertheless.
    fn trace_or_request(&mut self, place: IdSource, trace: Option<TraceId>, value: &str) {
        match trace {
            Some(id) => self.trace(place, id),
            None => self.request(place, UNLISTED, value),
        }
    }

    fn request(&mut self, place: IdSource, order: usize, value: &str) {
        let is_id = |value| CanonicalId::of(value).is_some() && !is_placeholder(value);
        let alike = || self.requests.iter().filter(|(p, o, _)| (*p, *o) == (place, order));
        if alike().count() < IDS_MAX
            && !alike().any(|(.., known)| known == value)
            && (self.requests.iter().any(|(.., known)| known == value) || is_id(value))
        {
            self.requests.push((place, order, value.to_owned()));
        }
    }

    fn trace(&mut self, place: IdSource, id: TraceId) {
        let alike = self.traces.iter().filter(|(known, _)| *known == place).count();
        if alike < IDS_MAX && !self.traces.contains(&(place, id)) {
            self.traces.push((place, id));
        }
    }

    fn context(&mut self, place: IdSource, (trace, span): (Option<TraceId>, Option<SpanId>)) {
        let place = place.max(IdSource::Header);
        trace.into_iter().for_each(|id| self.trace(place, id));
        self.spans.extend(span.map(|id| (place, id)));
    }

    /// Takes a trace id that stands alone in brackets before a message. Within a message the same
    /// digits may be a checksum.
    pub(crate) fn take_head(&mut self, head: &str) {
        const DIGITS: usize = 32;
        for start in memchr::memchr_iter(b'[', head.as_bytes()).map(|at| at + 1) {
            let digits = head.get(start..=start + DIGITS).and_then(|it| it.strip_suffix(']'));
            let is_hex = |digits: &&str| digits.bytes().all(|byte| byte.is_ascii_hexdigit());
            if let Some(id) = digits.filter(is_hex).and_then(parse_trace) {
                self.trace(IdSource::Text, id);
            }
        }
    }

    /// Takes such an id from the start of a message, if a logger has written it there:
    /// `http [ID] - text`.
    pub(crate) fn take_rest_of_head(&mut self, message: &str) {
        const BYTES_MAX: usize = 96;
        let start = &message[..message.floor_char_boundary(BYTES_MAX)];
        let Some(end) = memchr::memchr(b']', start.as_bytes()) else { return };
        let (head, rest) = message.split_at(end + 1);
        if (rest.starts_with(" - ") || rest.starts_with(": ")) && head.split(' ').count() <= 3 {
            self.take_head(head);
        }
    }

    /// Takes a request id that the format of a source names, unless a pattern has found it.
    pub(crate) fn take_of_format(&mut self, id: &str) {
        let is_known = self.requests.iter().any(|(.., known)| known.ends_with(id))
            || !self.traces.is_empty()
                && parse_trace(id).is_some_and(|id| self.traces.iter().any(|it| it.1 == id));
        if !is_known {
            self.request(IdSource::Record, UNLISTED - 3, id);
        }
    }

    /// Takes a request id of the record that this one continues.
    pub(crate) fn inherit(&mut self, id: &str) {
        self.request(IdSource::Record, 0, id);
    }

    /// The request and trace ids that a key or a pattern has named.
    pub(crate) fn named(&self) -> impl Iterator<Item = String> {
        let requests = self.requests.iter().map(|(.., id)| id.clone());
        requests.chain(self.traces.iter().map(|(_, id)| id.to_string()))
    }

    /// Settles the ids of a record that came with these of its own.
    pub(crate) fn resolve(
        mut self,
        own_trace: Option<TraceId>,
        own_span: Option<SpanId>,
    ) -> RecordIds {
        if let Some(id) = self.unnamed.take()
            && self.requests.is_empty()
            && self.traces.is_empty()
            && own_trace.is_none()
        {
            self.request(IdSource::Text, UNLISTED, &id);
        }
        self.traces.sort_by_key(|(place, _)| *place);
        self.spans.sort_by_key(|(place, _)| *place);
        self.requests.sort_by_key(|(place, order, _)| (*place, *order));
        let trace_id = own_trace.or_else(|| self.traces.first().map(|(_, id)| *id));
        let span_id = own_span.or_else(|| self.spans.first().map(|(_, id)| *id));
        self.requests.dedup_by(|(.., later), (.., first)| later == first);
        // Most records have nothing to compare.
        if self.requests.len() <= 1 && self.traces.is_empty() {
            let request_id = self.requests.pop().map(|(.., id)| id);
            return RecordIds { trace_id, span_id, request_id, more_ids: Vec::new() };
        }
        let mut seen: Vec<CanonicalId> = Vec::new();
        let mut spelled = Vec::new();
        for (_, _, id) in self.requests {
            let normal = CanonicalId::of(&id);
            if let Some(normal) = normal.filter(|it| seen.len() < IDS_MAX && !seen.contains(it)) {
                seen.push(normal);
                spelled.push(id);
            }
        }
        let request_id = if spelled.is_empty() { None } else { Some(spelled.remove(0)) };
        let seen_max = seen.len() + IDS_MAX;
        seen.extend(trace_id.map(CanonicalId::of_trace));
        for (_, id) in self.traces {
            let normal = CanonicalId::of_trace(id);
            if seen.len() < seen_max && !seen.contains(&normal) {
                seen.push(normal);
                spelled.push(id.to_string());
            }
        }
        RecordIds { trace_id, span_id, request_id, more_ids: spelled }
    }
}

/// The id in a column of a text line, which may have a label such as `JID-` or `trace:`.
pub(crate) fn without_label(column: &str) -> &str {
    const ID_BYTES_MIN: usize = 16;
    let is_label = |label: &str| {
        label.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
            && !label.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    match column.split_once(['-', ':', '=']) {
        Some((label, id)) if is_label(label) && id.len() >= ID_BYTES_MIN && !id.contains('-') => id,
        _ => column,
    }
}

/// As [`plain_bytes`] leaves them.
const MESSAGE_KEYS: [&str; 9] = [
    "message",
    "msg",
    "log",
    "logmessage",
    "logline",
    "logrecordoriginal",
    "exceptionmessage",
    "event",
    "text",
];

/// Whether an attribute of that key holds a log line: bridges from other formats put it there.
fn is_message(key: &str) -> bool {
    key.len() <= KEY_BYTES_MAX
        && MESSAGE_KEYS.iter().any(|message| message.bytes().eq(plain_bytes(key)))
}

/// The bytes of a key without case and without `-`, `_`, `.` and spaces.
pub(crate) fn plain_bytes(key: &str) -> impl Iterator<Item = u8> {
    key.bytes()
        .filter(|byte| !matches!(byte, b'-' | b'_' | b'.' | b' '))
        .map(|byte| byte.to_ascii_lowercase())
}

#[cfg(test)]
mod tests;
