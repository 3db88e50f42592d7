//! Resolves field names: which parts of a record a name refers to, including its alternative names.

use indexmap::IndexSet;
use needle_model::conventions::{self, Convention, SAME_ATTRIBUTE};
use needle_model::labels::Derived;
use needle_model::origin::{OF_PROCESS, fallback_keys};
use needle_model::predicate::{Facet, Field, IdKind, Predicate, TableColumn};
use needle_model::{ORIGINAL_KEY, Signal, Within};

use crate::tree::StoredField;

/// The name for a log as it was sent: its original, or else its message. A new name of a field
/// begins with `needle.`, because any other may be the key of an attribute in a saved query.
pub(super) const LINE: &str = "needle.line";
/// The name for the form of the line of a log.
pub(super) const LINE_FORM: &str = "needle.line_form";
/// The name for the level of a log as its sender wrote it.
pub(super) const SEVERITY_TEXT: &str = "needle.severity_text";
/// The name for the [label](Derived) of a span.
pub const LABEL: &str = "needle.label";
/// The name for what a span calls.
pub const TARGET: &str = "needle.target";
/// The name for the statement of a span, without its values.
pub const STATEMENT_PATTERN: &str = "needle.statement_pattern";
/// The name in `*:word`, which stands for every value of a record.
pub(super) const EVERY_VALUE: &str = "*";
/// Before a key of [`SAME_ATTRIBUTE`], it leaves the other names out: `attr.exact.http.method`.
const EXACT: &str = "exact.";

/// What `name:` refers to.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Target {
    /// One or more fields. The test passes if one of them passes.
    Fields(Vec<Field>),
    Id(IdKind),
    /// `kind:`
    Kind,
    /// `status:`
    Status,
    /// `has:`
    Has,
    /// `is:`
    Is,
}

/// Names under which JSON logs may contain a field that every log has. Ingest moves the value to
/// that field, and records of released versions have no attribute with this name.
const JSON_LOG_NAMES: [(&[&str], Field); 4] = [
    (&["ts", "date", "datetime", "asctime", "@t"], Field::Time),
    (&["log", "fields.message", "event", "@m"], Field::Body),
    (&["levelname", "loglevel", "level_name", "@l"], Field::Severity),
    (&["svc", "app", "application", "logger_service"], Field::Service),
];

/// Names that mean an attribute only if the value is none of their field. Ingest moves all other
/// values to that field, and queries for them match nearly every record.
const NEVER_ATTRIBUTES: [&str; 5] = ["timestamp", "level", "message", "service", "service.name"];

/// Any id of a record, and no attribute. So the id index names all shards with a match.
const ANY_ID: &str = "needle.id";

/// The names of the conventions of a record.
pub(super) const OF_RECORD: [(&str, Convention); 7] = [
    ("method", conventions::METHOD),
    ("path", conventions::PATH),
    ("route", conventions::ROUTE),
    ("url", conventions::URL),
    ("status_code", conventions::STATUS),
    ("needle.peer", conventions::PEER),
    ("needle.statement", conventions::STATEMENT),
];

/// The values of `kind:` and `status:`, for suggestions.
pub(super) const KINDS: [&str; 7] =
    ["log", "span", "server", "client", "internal", "producer", "consumer"];
pub(super) const STATUSES: [&str; 3] = ["error", "ok", "unset"];

/// Names of fields with a special meaning, for suggestions.
pub const NAMES: [&str; 27] = [
    "service",
    "level",
    "severity",
    "body",
    "message",
    "name",
    "duration",
    "timestamp",
    "status",
    "status_message",
    "kind",
    "event",
    "id",
    "trace",
    "trace_id",
    "request",
    "request_id",
    "span",
    "span_id",
    "has",
    "env",
    "host",
    "pod",
    "namespace",
    "instance",
    "version",
    "status_code",
];

/// Whether a name is a field, even if no record has an attribute with this name.
pub(super) fn is_known(name: &str) -> bool {
    match target(name) {
        Target::Fields(fields) => match fields.as_slice() {
            [Field::Anywhere(keys)] => keys.len() > 1,
            [Field::Anywhere(_), Field::Within(..)] => false,
            _ => true,
        },
        _ => true,
    }
}

/// Whether a word is meant as a field where it could also be text or flags: a known name in lower
/// case, or a key below one, such as `host.arch`.
pub fn is_field_name(word: &str) -> bool {
    let first = word.split('.').next().unwrap_or(word);
    let is_name = word.chars().all(|c| c.is_alphanumeric() || "_.-@".contains(c));
    is_name
        && !word.ends_with(['.', '-'])
        && !first.contains(char::is_uppercase)
        && (is_known(word) || is_known(first) || word == "app")
}

/// Whether a name means more than an attribute. Then a search may find nothing although no
/// attribute with this name is missing.
pub fn has_other_meaning(name: &str) -> bool {
    own_attribute(name).is_some()
        || json_log_field(name).is_some()
        || ["level", "timestamp", "route"].iter().any(|field| field.eq_ignore_ascii_case(name))
}

/// Resolves a field name.
pub(super) fn target(name: &str) -> Target {
    let one = |field| Target::Fields(vec![field]);
    for prefix in ["attr.", "attribute.", "attributes."] {
        if let Some(key) = name.strip_prefix(prefix).filter(|key| !key.is_empty()) {
            // MongoDB writes its fields in an object `attr`, so the prefix may be part of the key.
            let mut keys = all_names(key);
            keys.extend((prefix == "attr." && !key.starts_with(EXACT)).then(|| name.to_owned()));
            return one(Field::Attribute(keys));
        }
    }
    if let Some(key) = name.strip_prefix("resource.").filter(|key| !key.is_empty()) {
        return one(Field::Resource(all_names(key)));
    }
    let lower = name.to_ascii_lowercase();
    for (prefix, within) in
        [("event.", Within::Events), ("scope.", Within::Scope), ("link.", Within::Links)]
    {
        // `event.name` and similar names are not attributes of an event.
        let key = name.strip_prefix(prefix).filter(|key| !key.is_empty());
        if let Some(key) = key.filter(|_| !OWN_KEYS.contains(&lower.as_str())) {
            let anywhere = Field::Anywhere(all_names(name));
            return Target::Fields(vec![anywhere, Field::Within(within, all_names(key))]);
        }
    }
    match lower.as_str() {
        "timestamp" | "time" | "@timestamp" => one(Field::Time),
        "service" | "service.name" | "service_name" => one(Field::Service),
        "level" | "severity" | "lvl" | "log.level" | "severity_text" | "severity_number" => {
            one(Field::Severity)
        }
        "body" | "message" | "msg" => one(Field::Body),
        LINE => Target::Fields(vec![
            Field::AppLine,
            Field::Attribute(vec![ORIGINAL_KEY.to_owned()]),
            Field::EventMessage,
            Field::Body,
            Field::Name,
        ]),
        LINE_FORM => one(Field::LineForm),
        SEVERITY_TEXT => one(Field::SeverityText),
        LABEL => one(Field::Derived(Derived::Label)),
        TARGET => one(Field::Derived(Derived::Target)),
        STATEMENT_PATTERN => one(Field::Derived(Derived::StatementPattern)),
        "name" | "span.name" | "span_name" => one(Field::Name),
        "duration" | "duration_ns" | "needle.duration" => one(Field::Duration),
        "needle.status" => one(Field::Status),
        "status_message" | "status.message" => one(Field::StatusMessage),
        "span.kind" | "span_kind" => one(Field::SpanKind),
        // In older versions of the conventions, the event name was an attribute.
        "event" | "event.name" | "event_name" => Target::Fields(vec![
            Field::EventName,
            Field::Anywhere(vec!["event.name".to_owned(), name.to_owned()]),
        ]),
        "kind" | "signal" => Target::Kind,
        "status" => Target::Status,
        "has" | "_exists_" => Target::Has,
        "is" => Target::Is,
        "id" | ANY_ID => Target::Id(IdKind::Any),
        "trace" | "trace_id" | "traceid" | "trace.id" | "traceparent" => Target::Id(IdKind::Trace),
        "span" | "span_id" | "spanid" | "span.id" => Target::Id(IdKind::Span),
        "request" | "request_id" | "requestid" | "request.id" | "x-request-id"
        | "correlation_id" | "correlationid" | "x-correlation-id" => Target::Id(IdKind::Request),
        _ => Target::Fields(attribute_places(name, &lower)),
    }
}

/// The places of a name that is no field of the record itself.
fn attribute_places(name: &str, lower: &str) -> Vec<Field> {
    let anywhere = |keys: &[&str]| {
        Field::Anywhere(beginning_with(name, [lower].into_iter().chain(keys.iter().copied())))
    };
    if let Some((_, convention)) = OF_RECORD.iter().find(|(own, _)| *own == lower) {
        // `status` also holds words.
        let stated = anywhere(&Vec::from_iter(convention.keys().filter(|key| *key != "status")));
        let derived = (lower == "route").then_some(Field::Derived(Derived::Route));
        return [stated].into_iter().chain(derived).collect();
    }
    match OF_PROCESS.iter().find(|(own, _)| *own == lower) {
        Some((_, convention)) => {
            let others = fallback_keys(lower);
            let standard = anywhere(convention.standard);
            vec![standard, Field::Resource(others.clone()), Field::Attribute(others)]
        }
        None => vec![Field::Anywhere(all_names(name))],
    }
}

/// The places of the value that groups, functions, facets and SQL read under a name: the first one
/// that a record has. A condition on the name tests the same places, and one match is enough.
pub fn places(name: &str) -> Result<Vec<Field>, String> {
    let written = capitalised_key(name);
    let attribute = own_attribute(name).filter(|_| written.is_none());
    let places: Vec<Field> = match target(name) {
        Target::Fields(fields) if [Field::Time, Field::Duration].contains(&fields[0]) => fields,
        Target::Fields(_) if is_message(name) => {
            [Field::Message].into_iter().chain(attribute).collect()
        }
        Target::Fields(fields) => fields.into_iter().chain(attribute).collect(),
        Target::Status => vec![Field::Status, Field::Anywhere(status_code_keys("status"))],
        // Every record is a log or a span, and nearly every one has some id.
        Target::Kind => attribute.into_iter().chain([Field::Signal]).collect(),
        Target::Id(IdKind::Any) => {
            attribute.into_iter().chain([Field::Id(IdKind::Any, None)]).collect()
        }
        Target::Id(kind) if may_be_no_id(name) => {
            std::iter::once(Field::Id(kind, None)).chain(attribute).collect()
        }
        Target::Id(kind) => return Ok(vec![Field::Id(kind, Some(name.to_owned()))]),
        Target::Has | Target::Is if written.is_some() => Vec::new(),
        Target::Has | Target::Is => {
            return Err(format!("`{name}` is a test, not a field: use it in a condition"));
        }
    };
    let moved = json_log_field(name).map(|field| Field::OfPlainLog(Box::new(field)));
    Ok(written.into_iter().chain(places).chain(moved).collect())
}

/// Whether a name reads the message of a log. `body` reads what a client of OTLP has sent.
pub(super) fn is_message(name: &str) -> bool {
    ["message", "msg"].iter().any(|own| own.eq_ignore_ascii_case(name))
}

/// How the steps after a pipe read a name from stored records: the first of these with a value.
pub(super) fn stored(name: &str) -> Result<Vec<StoredField>, String> {
    let places = places(name)?;
    Ok(match places.as_slice() {
        // A time or a duration has its type only in a field of its own.
        [_, Field::Time | Field::Duration] => {
            places.into_iter().map(|place| stored_in(name, vec![place])).collect()
        }
        _ => vec![stored_in(name, places)],
    })
}

fn stored_in(name: &str, places: Vec<Field>) -> StoredField {
    let numbers = match places.as_slice() {
        [Field::Id(..), ..] | [Field::AppLine, ..] => Vec::new(),
        [Field::Severity, ..] => vec![Field::Severity],
        // A span has a status and a status code.
        [Field::Status, codes @ ..] => codes.to_vec(),
        [written, Field::Status, codes] => vec![written.clone(), codes.clone()],
        [attribute, Field::Signal | Field::Id(..)] => vec![attribute.clone()],
        all => all.to_vec(),
    };
    let values = match target(name) {
        Target::Id(_) => TableColumn::Id(places),
        _ => TableColumn::Text(facet_of(places)),
    };
    StoredField { name: name.to_owned(), values, numbers }
}

/// The facet for a field name. Records are grouped by its values.
pub fn facet(name: &str) -> Result<Facet, String> {
    let places = places(name)?;
    match places.as_slice() {
        [Field::Time] => Err(format!(
            "`{name}` has a different value on nearly every record: use a histogram to count over \
             time"
        )),
        [Field::Id(..)] => Err(format!(
            "`{name}` has a different value on nearly every record: count by a field with fewer \
             values, such as service or level"
        )),
        _ => Ok(facet_of(places)),
    }
}

/// The first value in some places. That of `path` ends before its query.
fn facet_of(places: Vec<Field>) -> Facet {
    let read = |place| if is_path(&place) { Field::Path(Box::new(place)) } else { place };
    Facet::First(places.into_iter().map(read).collect())
}

/// Whether a field is the place of the name `path`.
pub(super) fn is_path(field: &Field) -> bool {
    matches!(field, Field::Anywhere(keys) if keys[0].eq_ignore_ascii_case("path"))
}

/// Whether a name of an id is also a common name of other values, as in `request:"GET /cart"`.
pub(super) fn may_be_no_id(name: &str) -> bool {
    ["id", "trace", "request", "span"].iter().any(|short| short.eq_ignore_ascii_case(name))
}

/// Whether a list of fields shows the attribute with this key under the key alone.
pub fn is_attribute(name: &str) -> bool {
    let is_variant = |short: &str| short != name && short.eq_ignore_ascii_case(name);
    !OF_RECORD.iter().chain(&OF_PROCESS).any(|(short, _)| is_variant(short))
        && matches!(target(name), Target::Fields(fields)
        if matches!(
            fields.as_slice(),
            [Field::Anywhere(_)]
                | [Field::Anywhere(_), Field::Derived(_)]
                | [Field::Anywhere(_), _, _]
        ))
}

/// The fields of scopes, events and links that are not attributes.
const OWN_KEYS: [&str; 6] = [
    "event.name",
    "scope.name",
    "scope.version",
    "link.trace_id",
    "link.span_id",
    "link.trace_state",
];

/// The attribute with exactly this name, if the name primarily means something else. For example,
/// `name` is the name of a span, but a log may have an attribute `name`.
pub(super) fn own_attribute(name: &str) -> Option<Field> {
    if let Some(written) = capitalised_key(name) {
        return Some(written);
    }
    let is_attribute = match target(name) {
        Target::Fields(fields) => !matches!(
            fields.last(),
            Some(Field::Anywhere(_) | Field::Within(..) | Field::Attribute(_) | Field::Resource(_))
        ),
        Target::Has | Target::Is => false,
        Target::Id(_) | Target::Kind | Target::Status => true,
    };
    let lower = name.to_ascii_lowercase();
    let is_own = [ANY_ID, LINE, LINE_FORM, SEVERITY_TEXT, LABEL, TARGET, STATEMENT_PATTERN]
        .contains(&lower.as_str());
    (is_attribute && !is_own && !NEVER_ATTRIBUTES.contains(&lower.as_str()))
        .then(|| Field::Anywhere(vec![name.to_owned()]))
}

/// The attribute with exactly this name, if the name has a capital and means a field in lower case.
/// The user has probably copied it from a record, so it comes before that field.
pub(super) fn capitalised_key(name: &str) -> Option<Field> {
    let is_key = |field: &Field| {
        matches!(field, Field::Anywhere(_) | Field::Attribute(_) | Field::Resource(_))
    };
    let is_hidden = name.contains(|c: char| c.is_ascii_uppercase())
        && !matches!(target(name), Target::Fields(fields) if is_key(&fields[0]));
    is_hidden.then(|| Field::Anywhere(vec![name.to_owned()]))
}

/// The field to which ingest moves a value with this name in a JSON log.
pub(super) fn json_log_field(name: &str) -> Option<Field> {
    let lower = name.to_ascii_lowercase();
    let sent = JSON_LOG_NAMES.into_iter().find(|(names, _)| names.contains(&lower.as_str()));
    sent.map(|(_, field)| field)
}

/// The key as written, followed by the other names of the same attribute.
fn all_names(key: &str) -> Vec<String> {
    if let Some(only) = key.strip_prefix(EXACT).filter(|only| exact_key(only) == key) {
        return vec![only.to_owned()];
    }
    let same = SAME_ATTRIBUTE.into_iter().find(|names| names.contains(&key));
    beginning_with(key, same.unwrap_or_default().iter().copied())
}

/// A key as written, followed by some keys. Each stands once.
fn beginning_with<'k>(written: &'k str, keys: impl Iterator<Item = &'k str>) -> Vec<String> {
    IndexSet::<_>::from_iter(std::iter::once(written).chain(keys).map(str::to_owned))
        .into_iter()
        .collect()
}

/// How a query names the attribute with this key, and none with another name for the same.
pub(super) fn exact_key(key: &str) -> String {
    let has_others = SAME_ATTRIBUTE.iter().any(|names| names.contains(&key));
    format!("{}{key}", if has_others { EXACT } else { "" })
}

/// The unit at the end of a key in nanoseconds, as in `elapsed_ms` or `durationSeconds`.
pub(super) fn unit_of_key_ns(key: &str) -> Option<f64> {
    const UNITS: [(&[&str], f64); 4] = [
        (&["ns", "nanos", "nanoseconds"], 1.0),
        (&["us", "micros", "microseconds"], 1e3),
        (&["ms", "millis", "milliseconds"], 1e6),
        (&["s", "sec", "secs", "seconds"], 1e9),
    ];
    let start = key
        .rfind(['_', '.', '-'])
        .map(|at| at + 1)
        .max(key.rfind(|c: char| c.is_ascii_uppercase()))
        .filter(|start| *start > 0)?;
    let last = key[start..].to_ascii_lowercase();
    UNITS.into_iter().find_map(|(names, nanos)| names.contains(&last.as_str()).then_some(nanos))
}

/// The attributes that contain HTTP status codes, for `status` as the query writes it.
pub(super) fn status_code_keys(written: &str) -> Vec<String> {
    let keys = conventions::STATUS.keys().map(|key| -> &str { key });
    beginning_with(written, ["status", "status_code"].into_iter().chain(keys))
}

/// The key `status`, and the other keys of a status code.
pub fn code_beside_status() -> [Field; 2] {
    let others = conventions::STATUS.keys().filter(|key| *key != "status");
    [vec!["status".to_owned()], others.map(str::to_owned).collect()].map(Field::Attribute)
}

/// Whether a condition is the part of `status:503` that searches beside the key `status`.
pub fn is_beside_status(predicate: &Predicate) -> bool {
    fn is_on(predicate: &Predicate, place: usize) -> bool {
        matches!(predicate, Predicate::Field { field, .. } if *field == code_beside_status()[place])
    }
    matches!(predicate, Predicate::And(all) if matches!(all.as_slice(), [word, code, Predicate::Not(_)]
        if is_on(word, 0) && code.has_test(|test| is_on(test, 1))))
}

/// Whether a condition is the part of `status:error` that searches the status codes of logs.
pub fn is_on_status_of_logs(predicate: &Predicate) -> bool {
    matches!(predicate, Predicate::And(all) if matches!(all.as_slice(), [
        Predicate::Signal(Signal::Logs),
        Predicate::Field { field: Field::Anywhere(keys), .. },
    ] if *keys == status_code_keys("status")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_new_names_find_each_other() {
        for names in SAME_ATTRIBUTE {
            for name in names {
                let Target::Fields(fields) = target(name) else { panic!("{name} is a field") };
                let [Field::Anywhere(keys)] = fields.as_slice() else {
                    panic!("{name} is an attribute")
                };
                assert_eq!(keys[0], *name);
                assert_eq!(keys.len(), names.len(), "{keys:?}");
            }
        }
    }

    #[test]
    fn every_name_is_in_one_line_only() {
        let mut all: Vec<&str> =
            SAME_ATTRIBUTE.iter().flat_map(|names| names.iter().copied()).collect();
        let count = all.len();
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), count);
    }
}
