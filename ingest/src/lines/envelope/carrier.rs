//! Finds the line that an object carries.
//!
//! A *carrier* is the object that a container runtime or a collector writes for each line of an
//! application: `{"log": "...", "stream": "stdout", "time": "..."}`. It is the envelope of that
//! line. Applications write similar objects. Where that is in doubt, the whole object is the line
//! that the record keeps, so that no word of it is lost.

use std::borrow::Cow;

use crate::lines::envelope;
use crate::lines::fields::entry::{Weight, stated_level, take_text, text_place};
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::key_choice::SourceKeys;
use crate::lines::fields::keys::{Role, role_of};
use crate::lines::fields::{Field, FieldValue};
use crate::timestamps::TimestampParser;

/// Who wrote a carrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Carrier {
    /// No key tells that. Its text is the line of a logger.
    Unknown,
    /// It read the line from a file, at any later time.
    Collector,
    /// It got the line when the application wrote it.
    Runtime,
    /// Docker, into its own file. There only the last part of a line ends with a break.
    Docker,
}

impl Carrier {
    /// The writer that the keys of an object show; none if they show an application.
    pub(crate) fn of(fields: &[Field<'_>]) -> Option<Carrier> {
        let has = |key: &str| fields.iter().any(|field| field.key == key);
        let mut carrier = Carrier::Unknown;
        let mut is_sure = false;
        for field in fields {
            let (kind, is_only_theirs) = match &*field.key {
                "__REALTIME_TIMESTAMP"
                | "SYSLOG_IDENTIFIER"
                | "syslog_identifier"
                | "logGroup"
                | "logStream"
                | "ingestionTime"
                | "textPayload" => (Carrier::Runtime, true),
                // The templates of rsyslog and syslog-ng.
                "facility" | "FACILITY" | "syslogtag" => (Carrier::Runtime, !has("level")),
                "stream" if matches!(field.value.as_str(), Some("stdout" | "stderr")) => {
                    (Carrier::Runtime, false)
                }
                "kubernetes.pod_name"
                | "kubernetes.pod.name"
                | "container_id"
                | "container_name"
                | "log_stream" => (Carrier::Runtime, false),
                "input.type" | "agent.type" | "sourcetype" | "ddsource" | "source_type"
                | "event.original" => (Carrier::Collector, true),
                // Loki gives a line its own key; elsewhere it is the number of one.
                "log" | "line" if field.value.as_str().is_some() => {
                    (Carrier::Collector, !has("message") && !has("msg"))
                }
                "log.file.path" => (Carrier::Collector, false),
                _ => continue,
            };
            carrier = carrier.max(kind);
            is_sure |= is_only_theirs;
        }
        // moby, daemon/logger/jsonfilelog: labels, variables and the tag stand in `attrs`.
        let is_dockers = |field: &Field<'_>| {
            matches!(&*field.key, "log" | "stream" | "time") || field.key.starts_with("attrs.")
        };
        if is_sure && has("stream") && has("time") && fields.iter().all(is_dockers) {
            return Some(Carrier::Docker);
        }
        // Applications name their container, too. Then they also name a level. Only applications
        // call their text `msg`.
        let is_application = || has_level(fields) || carrier == Carrier::Unknown && has("msg");
        (is_sure || !is_application()).then_some(carrier)
    }

    /// What the keys of the carrier count for.
    pub(crate) fn weight(self) -> Weight<'static> {
        let time = match self {
            Carrier::Unknown => return Weight::LINE,
            Carrier::Collector => Evidence::Default,
            Carrier::Runtime | Carrier::Docker => Evidence::Envelope,
        };
        Weight { time, level: Evidence::Envelope, ..Weight::LINE }
    }

    /// Whether an application may have written the object that has this line and these other
    /// fields. `is_shipped` is whether it came in a message of a protocol.
    pub(crate) fn is_doubtful(
        self,
        fields: &[Field<'_>],
        is_log_line: impl Fn() -> bool,
        is_shipped: bool,
    ) -> bool {
        let has = |keys: &[&str]| fields.iter().any(|field| keys.contains(&&*field.key));
        match self {
            Carrier::Docker => !has_stream(fields),
            Carrier::Unknown => fields.iter().any(|field| !is_position(&field.key)),
            _ if !has_own_fields(fields) => false,
            // A shipper adds the labels of its configuration, and a time.
            _ => {
                !(is_shipped || has(&["date", "@timestamp", "timestamp"]) || has_stream(fields))
                    || !is_log_line()
            }
        }
    }
}

/// Whether an object names the standard stream of a container.
pub(crate) fn has_stream(fields: &[Field<'_>]) -> bool {
    let is_standard = |field: &Field<'_>| matches!(field.value.as_str(), Some("stdout" | "stderr"));
    fields.iter().any(|field| field.key == "stream" && is_standard(field))
}

/// The line of a container whose fields Fluent Bit has put beside it (`Merge_Log` of its filter
/// `kubernetes`).
pub(crate) fn merged_line<'f>(fields: &'f [Field<'_>]) -> Option<&'f str> {
    let line = fields.iter().find(|field| field.key == "log")?.value.as_str()?;
    let is_of_pod = fields.iter().any(|field| field.key == "kubernetes.pod_name");
    (is_of_pod && line.starts_with('{')).then(|| line.trim_end_matches(['\r', '\n']))
}

/// A level that needle does not know is still one that the application gave.
pub(crate) fn has_level(fields: &[Field<'_>]) -> bool {
    fields.iter().any(|field| field.key == "level") || stated_level(fields).is_some()
}

/// The line among the fields of an object, and the place of its field.
pub(crate) fn line_of<'f>(fields: &'f [Field<'_>]) -> Option<(usize, Cow<'f, str>)> {
    let at = text_place(fields, SourceKeys::default())?;
    Some((at, line_in(&fields[at])?))
}

/// The line that a field holds.
pub(crate) fn line_in<'f>(field: &'f Field<'_>) -> Option<Cow<'f, str>> {
    match &field.value {
        FieldValue::Text(text) => Some(Cow::Borrowed(text)),
        value => crate::lines::fields::entry::text_of_bytes(&field.key, value).map(Cow::Owned),
    }
}

/// Takes the line out of the field at this place.
pub(crate) fn take_line_at<'t>(fields: &mut Vec<Field<'t>>, at: usize) -> Cow<'t, str> {
    let (_, line) = take_text(&mut fields[at]);
    if fields[at].value == FieldValue::Empty {
        fields.remove(at);
    }
    line
}

/// Whether a collector has marked the line as a part of one: Fluent Bit's parsers for CRI, and
/// Docker's driver for Fluentd (moby, daemon/logger/fluentd).
pub(crate) fn is_part(fields: &[Field<'_>]) -> bool {
    let is_mark = |field: &Field<'_>| match &*field.key {
        "logtag" | "_p" => field.value.as_str() == Some("P"),
        "partial_last" => field.value.as_str() == Some("false"),
        _ => false,
    };
    fields.iter().any(is_mark)
}

/// Whether some fields are none that runtimes and shippers are known to add.
pub(crate) fn has_own_fields(fields: &[Field<'_>]) -> bool {
    const KEYS: [&str; 22] = [
        "@version",
        "tags",
        "ddsource",
        "ddtags",
        "source_type",
        "sourcetype",
        "status",
        "severity",
        "priority",
        "facility",
        "program",
        "programname",
        "syslogtag",
        "pid",
        "procid",
        "image_id",
        "image_name",
        "command",
        "created",
        "loggroup",
        "logstream",
        "log_stream",
    ];
    const OWNERS: [&str; 13] = [
        "_",
        "agent.",
        "ecs.",
        "input.",
        "log.",
        "cloud.",
        "fields.",
        "event.",
        "stream.",
        "syslog",
        "code_",
        "@metadata.",
        "data_stream.",
    ];
    let is_known = |key: &str| {
        let is_owned = |owner: &&str| {
            key.get(..owner.len()).is_some_and(|start| start.eq_ignore_ascii_case(owner))
        };
        names_source(key)
            || is_position(key)
            || ["message", "log", "line"].iter().any(|text| text.eq_ignore_ascii_case(key))
            || KEYS.iter().any(|known| known.eq_ignore_ascii_case(key))
            || OWNERS.iter().chain(&SOURCE_OWNERS).any(is_owned)
    };
    !fields.iter().all(|field| is_known(&field.key))
}

/// The fields that tell the source of a line from others.
pub(crate) fn source_names<'f>(fields: &'f [Field<'f>]) -> impl Iterator<Item = &'f Field<'f>> {
    fields.iter().filter(|field| names_source(&field.key))
}

/// The keys of what runs a program begin with these.
const SOURCE_OWNERS: [&str; 8] =
    ["kube", "k8s", "container", "docker", "pod", "host", "attrs.", "namespace"];

/// Whether a key names where a line comes from, as opposed to when, or at which offset.
fn names_source(key: &str) -> bool {
    const ENDS: [&str; 8] = ["stream", "name", "host", "file", "path", "tag", "source", "app"];
    const KEYS: [&str; 15] = [
        "filename",
        "tailed_path",
        "log.file.path",
        "log.file.name",
        "log.iostream",
        "host.ip",
        "HOST",
        "PROGRAM",
        "syslogtag",
        "logStream",
        "_PID",
        "_HOSTNAME",
        "PID",
        "pid",
        "procid",
    ];
    let is_owned = || SOURCE_OWNERS.iter().any(|owner| key.starts_with(owner));
    ENDS.contains(&key)
        || KEYS.contains(&key)
        || is_owned() && (key.ends_with("id") || ENDS.iter().any(|end| key.ends_with(end)))
        || role_of(key).is_some_and(|it| it.role == Role::Service)
}

/// Whether a key of an envelope tells when a line came, or where it stands in its source.
pub(crate) fn is_position(key: &str) -> bool {
    const KEYS: [&str; 11] = [
        "id",
        "_id",
        "eventId",
        "insertId",
        "ingestionTime",
        "logtag",
        "_p",
        "event.original",
        "ISODATE",
        "__CURSOR",
        "log.record.uid",
    ];
    const ENDS: [&str; 8] = [
        "offset",
        "ordinal",
        "record_number",
        "sequence",
        "sequenceid",
        "seqnum",
        "timestamp",
        "original",
    ];
    let ends_with = |end: &&str| {
        let start = key.len().checked_sub(end.len());
        start.and_then(|at| key.get(at..)).is_some_and(|own| own.eq_ignore_ascii_case(end))
    };
    KEYS.contains(&key)
        || ENDS.iter().any(ends_with)
        || key.starts_with("partial_")
        || role_of(key).is_some_and(|it| it.role == Role::Time)
}

impl TimestampParser<'_> {
    /// Whether a text begins as the line of a logger does. A number alone may be anything, such as
    /// the id of an order.
    pub(crate) fn begins_log_line(&self, text: &str) -> bool {
        // A record within a record: some shippers wrap what they found.
        if text.starts_with("{\"") && text.trim_end().ends_with('}') {
            return ["\"msg\"", "\"message\"", "{\"log\":"].iter().any(|key| text.contains(key))
                || text.contains("\"log\":") && text.contains("\"stream\":");
        }
        let first = text.split(' ').next().unwrap_or_default();
        !first.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
            && (self.end_of_time(text.trim_start_matches(['[', '<', '"'])).is_some()
                || text.starts_with('<') && envelope::open(text, self).is_some())
    }
}
