//! A record while it is read: what its fields say of time, text, level and service.

use std::borrow::Cow;
use std::cmp::Reverse;

use needle_storage::model::{Severity, UnixNanos, Value, ValueKind};

use super::charset::without_text_colours;
use super::evidence::{Evidence, Grounds};
use super::fields::{Field, FieldValue};
use super::keys::{KeyRole, OF_PEERS, Role, TimeKey, role_of, time_key};
use crate::severity::{Scale, severity_of_letter, severity_of_word};
use crate::timestamps::{TimestampParser, of_number};

/// The attribute that holds a line as it was sent, where the body is only a part of it.
pub(crate) const ORIGINAL: &str = "log.record.original";

/// A record while it is read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entry<'t> {
    pub(crate) time: Option<UnixNanos>,
    pub(crate) level: Option<Level<'t>>,
    pub(crate) service: Option<Cow<'t, str>>,
    pub(crate) body: Option<(ValueKind, Cow<'t, str>)>,
    pub(crate) fields: Vec<Field<'t>>,
    pub(super) grounds: Grounds,
}

/// A level and how the source spelled it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Level<'t> {
    pub(crate) severity: Severity,
    /// A word; empty where it was a number or a letter, which nobody reads.
    pub(crate) text: Cow<'t, str>,
}

impl<'t> Level<'t> {
    pub(crate) fn of(severity: Severity) -> Level<'static> {
        Level { severity, text: Cow::Borrowed("") }
    }

    /// The level that a word is.
    pub(crate) fn of_word(word: &'t str) -> Option<Level<'t>> {
        Some(Level { severity: severity_of_word(word)?, text: Cow::Borrowed(word) })
    }

    /// What is shown: the word, else the name of the severity.
    pub(crate) fn text(&self) -> &str {
        if self.text.is_empty() { self.severity.name() } else { &self.text }
    }
}

/// The most that the keys of an object count for, by where the object stands.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weight {
    pub(super) time: Evidence,
    pub(super) level: Evidence,
    /// `None` if they name no service at all.
    pub(super) service: Option<Evidence>,
}

impl Weight {
    /// Of an object that is a whole line.
    pub(super) const LINE: Weight =
        Weight { time: Evidence::Stated, level: Evidence::Stated, service: Some(Evidence::Stated) };
    /// Of an object within an envelope: applications also use `time` for what a record is about.
    pub(super) const WITHIN: Weight = Weight { time: Evidence::Form, ..Weight::LINE };
}

impl<'t> Entry<'t> {
    /// Offers a time, and returns whether it was taken.
    pub(super) fn offer_time(&mut self, time: UnixNanos, evidence: Evidence) -> bool {
        self.grounds.offer_time(&mut self.time, time, evidence)
    }

    pub(super) fn offer_level(&mut self, level: Level<'t>, evidence: Evidence) -> bool {
        self.grounds.level.offer(&mut self.level, level, evidence)
    }

    pub(super) fn offer_service(&mut self, service: Cow<'t, str>, evidence: Evidence) -> bool {
        self.grounds.service.offer(&mut self.service, service, evidence)
    }

    /// Notes whether the zone of the time was assumed. Called after each part of a line is read.
    pub(super) fn note_zone(&mut self, times: &TimestampParser<'_>) {
        self.grounds.is_zone_assumed |=
            times.take_assumed().is_some_and(|it| self.time == Some(it));
    }

    /// Offers all that `inner` says, and takes its text and its fields.
    pub(super) fn absorb(&mut self, inner: Entry<'t>, evidence: Evidence) {
        let Entry { time, level, service, body, fields, .. } = inner;
        let _ = time.map(|time| self.offer_time(time, evidence));
        let _ = level.map(|level| self.offer_level(level, evidence));
        let _ = service.map(|service| self.offer_service(service, evidence));
        self.body = body;
        self.add_fields(fields);
    }

    /// Takes an object, a line of pairs or a row of columns. A field that gives the time, the level
    /// or the service stays a field, unless a query for its name and value finds the record anyway.
    pub(super) fn take_fields(
        &mut self,
        mut fields: Vec<Field<'t>>,
        weight: Weight,
        times: &TimestampParser<'_>,
    ) {
        let roles = roles(&fields);
        let of = |role| roles.iter().filter(move |(found, _)| found.role == role).copied();
        let body = of(Role::Text).map(|(_, at)| at).find(|at| match &fields[*at].value {
            FieldValue::Empty => false,
            FieldValue::Text(_) => true,
            // `"error": true` is no text.
            _ => !is_kept(&fields[*at].key),
        });
        // A name beats a number.
        let levels =
            || of(Role::Level).filter_map(|(key, at)| Some((key, at, level_of(&fields, at)?)));
        let level = levels().find(|(.., level)| !level.text.is_empty()).or_else(|| levels().next());
        let (has_level, has_text) = (level.is_some(), body.is_some());
        let mut implied = [None; 4];
        if let Some((key, at, level)) = level {
            let evidence = match key.evidence {
                Evidence::Envelope => Evidence::of_priority(level.severity),
                _ if weight.level == Evidence::Envelope => Evidence::of_priority(level.severity),
                evidence => evidence,
            };
            let is_implied = implies_level(&fields[at].key, &level);
            let is_taken = self.offer_level(level, evidence.min(weight.level));
            implied[0] = (is_taken && is_implied).then_some(at);
        }
        if let Some((at, time)) =
            of(Role::Time).find_map(|(_, at)| Some((at, time_of(&fields, at, times)?)))
        {
            let is_taken = self.offer_time(time, weight.time);
            implied[1] = (is_taken && implies_time(&fields[at])).then_some(at);
        } else if let Some(time) = guessed_time(&fields, has_level, has_text, times) {
            self.offer_time(time, weight.time.min(Evidence::Guess));
        }
        self.note_zone(times);
        if let Some(most) = weight.service
            && let Some((key, at, name)) =
                of(Role::Service).find_map(|(key, at)| Some((key, at, name_of(&fields[at], key)?)))
        {
            let is_taken = self.offer_service(name, key.evidence.min(most));
            implied[2] = (is_taken && implies_service(&fields[at].key)).then_some(at);
        }
        self.body = body.map(|at| take_text(&mut fields[at]));
        implied[3] = body.filter(|at| !is_kept(&fields[*at].key));
        implied.sort_unstable_by_key(|at| Reverse(*at));
        for at in implied.into_iter().flatten() {
            fields.remove(at);
        }
        if self
            .body
            .as_ref()
            .is_none_or(|(kind, text)| *kind == ValueKind::String && text.is_empty())
            && let Some(text) = request_of(&fields)
        {
            self.body = Some((ValueKind::String, Cow::Owned(text)));
        }
        self.add_fields(fields);
    }

    /// Adds fields as they are.
    pub(super) fn add_fields(&mut self, fields: Vec<Field<'t>>) {
        if self.fields.is_empty() {
            self.fields = fields;
        } else {
            self.fields.extend(fields);
        }
    }

    /// The same without fields, for reading a text that does not live as long as this entry.
    pub(super) fn without_fields(&self) -> Entry<'t> {
        let Entry { time, level, service, grounds, .. } = self;
        let (level, service) = (level.clone(), service.clone());
        Entry { time: *time, level, service, grounds: *grounds, ..Entry::default() }
    }

    /// Takes all from an entry that [`Entry::without_fields`] made, and keeps its own fields.
    pub(super) fn replace_by(&mut self, read: Entry<'_>) {
        let Entry { time, level, service, body, fields, grounds } = read.into_owned();
        (self.time, self.level, self.service, self.body) = (time, level, service, body);
        self.grounds = grounds;
        self.add_fields(fields);
    }

    pub(super) fn set_text(&mut self, text: impl Into<Cow<'t, str>>) {
        self.body = Some((ValueKind::String, text.into()));
    }

    /// The text, if it has one.
    pub(crate) fn text(&self) -> Option<&str> {
        self.body.as_ref().filter(|(kind, _)| *kind == ValueKind::String).map(|(_, text)| &**text)
    }

    pub(crate) fn into_owned(self) -> Entry<'static> {
        Entry {
            time: self.time,
            level: self.level.map(|level| Level {
                severity: level.severity,
                text: Cow::Owned(level.text.into_owned()),
            }),
            service: self.service.map(|service| Cow::Owned(service.into_owned())),
            body: self.body.map(|(kind, text)| (kind, Cow::Owned(text.into_owned()))),
            fields: self.fields.into_iter().map(Field::into_owned).collect(),
            grounds: self.grounds,
        }
    }
}

/// Keys that serve as a text and say something else, too.
const KEPT: [&str; 9] = [
    "error",
    "err",
    "request",
    "eventname",
    "error.message",
    "err.message",
    "exception.message",
    "full_message",
    "event.original",
];

fn is_kept(key: &str) -> bool {
    KEPT.iter().any(|kept| kept.eq_ignore_ascii_case(key))
}

/// The text of a record out of its field. What stands there only for want of a text stays a field.
fn take_text<'t>(field: &mut Field<'t>) -> (ValueKind, Cow<'t, str>) {
    let kind = match &field.value {
        FieldValue::Other(Value::Array(bytes)) if is_bytes(bytes) => ValueKind::String,
        value => value.kind(),
    };
    if is_kept(&field.key) {
        return (kind, field.value.to_text().into_owned().into());
    }
    (kind, text_of(std::mem::replace(&mut field.value, FieldValue::Empty)))
}

fn is_one_of(key: &str, names: &[&str]) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(key))
}

/// Whether a query for this key and value finds the time of the record: the query language has
/// these names for it, and reads numbers and RFC 3339.
fn implies_time(field: &Field<'_>) -> bool {
    is_one_of(&field.key, &["timestamp", "time", "ts", "@timestamp"])
        && field.value.as_str().is_none_or(|text| {
            text.as_bytes().get(10) == Some(&b'T')
                && !text.contains(',')
                && matches!(text.as_bytes(), [.., b'Z'] | [.., b'+' | b'-', _, _, b':', _, _])
        })
}

fn implies_level(key: &str, level: &Level<'_>) -> bool {
    is_one_of(key, &["level", "severity", "lvl", "log.level", "severity_text"])
        && Severity::from_name(&level.text) == Some(level.severity)
}

fn implies_service(key: &str) -> bool {
    is_one_of(key, &["service", "service.name", "service_name"])
}

/// The time of a record that has no key for it. A record of a logger has a level and a text, and
/// its other times are what it speaks about.
fn guessed_time(
    fields: &[Field<'_>],
    has_level: bool,
    has_text: bool,
    times: &TimestampParser<'_>,
) -> Option<UnixNanos> {
    const DAY_NS: u64 = 86_400_000_000_000;
    let weakest = match (has_level, has_text) {
        (true, true) => TimeKey::Record,
        (false, false) => TimeKey::Other,
        _ => TimeKey::Event,
    };
    let mut keys: Vec<(TimeKey, &Field<'_>)> = fields
        .iter()
        .filter_map(|field| Some((time_key(&field.key).filter(|key| *key <= weakest)?, field)))
        .collect();
    keys.sort_by_key(|(key, _)| *key);
    // What is planned is no time of a record. The `start_time` of an access line is never a plan.
    let latest = times.arrival().0.saturating_add(DAY_NS);
    keys.iter().find_map(|(key, field)| {
        of_value(&field.value, times).filter(|time| time.0 <= latest || *key < weakest)
    })
}

/// The service that fields name by a key that means nothing else.
pub(super) fn stated_service<'f>(fields: &'f [Field<'_>]) -> Option<&'f str> {
    fields.iter().find_map(|field| {
        role_of(&field.key)
            .filter(|key| key.role == Role::Service && key.evidence == Evidence::Stated)
            .and(field.value.as_str())
    })
}

/// The place of the first field whose key means the time.
pub(super) fn stated_time(fields: &[Field<'_>]) -> Option<usize> {
    fields
        .iter()
        .position(|field| is_one_of(&field.key, &["timestamp", "time", "ts", "@timestamp"]))
}

/// The level that fields name by a word, under a key that means nothing else.
pub(super) fn stated_level<'t>(fields: &[Field<'t>]) -> Option<Level<'t>> {
    (0..fields.len()).find_map(|at| {
        role_of(&fields[at].key)
            .filter(|key| key.role == Role::Level && key.evidence == Evidence::Stated)
            .and_then(|_| level_of(fields, at).filter(|level| !level.text.is_empty()))
    })
}

/// Whether fields have a key for the time, the level or the text of a record.
pub(super) fn is_record(fields: &[Field<'_>]) -> bool {
    roles(fields).iter().any(|(key, _)| key.role != Role::Service && key.evidence > Evidence::Guess)
}

/// The fields that say something, the first of a role first; of a repeated key the last.
fn roles(fields: &[Field<'_>]) -> Vec<(KeyRole, usize)> {
    let has = |key: &str| fields.iter().any(|field| field.key.eq_ignore_ascii_case(key));
    let known =
        fields.iter().enumerate().filter_map(|(at, field)| Some((role_of(&field.key)?, at)));
    let mut roles: Vec<(KeyRole, usize)> =
        known.filter(|(role, _)| role.beside.is_none_or(has)).collect();
    roles.retain(|(_, at)| {
        !OF_PEERS.iter().any(|(key, beside)| fields[*at].key == *key && has(beside))
    });
    // Beside a message, `data` and its like hold what the message is about.
    if roles.iter().any(|(key, _)| key.role == Role::Text && !key.is_in_payload) {
        roles.retain(|(key, _)| !key.is_in_payload);
    }
    // Go's slog writes its own three keys first, and then those of the user, whatever their names.
    if let [time, level, rest @ ..] = fields
        && (&*time.key, &*level.key) == ("time", "level")
        && level.value.as_str().is_some_and(|level| !level.contains(char::is_lowercase))
        && let Some(message) = rest.iter().position(|field| !field.key.starts_with("source"))
        && rest[message].key == "msg"
    {
        roles.retain(|(key, at)| *at <= message + 2 || key.role == Role::Service);
    }
    roles.sort_unstable_by_key(|(role, at)| (role.role, role.order, Reverse(*at)));
    roles
}

/// The time of a field, with what stands in another: a fraction, or the date before a clock.
pub(super) fn time_of(
    fields: &[Field<'_>],
    at: usize,
    times: &TimestampParser<'_>,
) -> Option<UnixNanos> {
    let Field { key, value } = &fields[at];
    let beside = |name: &str| fields.iter().position(|field| field.key.eq_ignore_ascii_case(name));
    let parent = key.rfind('.').map_or("", |dot| &key[..=dot]);
    if let FieldValue::Int(seconds) = value {
        let nanos = ["nanoOfSecond", "nanos", "nanoseconds", "timestampNanos"]
            .into_iter()
            .find_map(|name| beside(&format!("{parent}{name}")));
        if let Some(FieldValue::Int(nanos @ 0..1_000_000_000)) = nanos.map(|at| &fields[at].value) {
            return Some(UnixNanos(
                u64::try_from(*seconds).ok()?.checked_mul(1_000_000_000)? + *nanos as u64,
            ));
        }
    }
    // `time` and `date`, `time-local` and `date-local`
    if let (Some(rest), Some(text)) =
        (key.get(4..).filter(|_| key[..4].eq_ignore_ascii_case("time")), value.as_str())
        && let Some(date) = beside(&format!("date{rest}")).and_then(|at| fields[at].value.as_str())
        && let Some(time) = times.of_text(&format!("{date} {text}"))
    {
        return Some(time);
    }
    of_value(value, times)
}

fn of_value(value: &FieldValue<'_>, times: &TimestampParser<'_>) -> Option<UnixNanos> {
    // A smaller number is a duration or a count.
    const FROM: u64 = 100_000_000_000_000_000;
    match value {
        FieldValue::Text(text) => times.of_text(text),
        FieldValue::Int(_) | FieldValue::Double(_) => {
            of_number(&value.to_text()).filter(|time| time.0 >= FROM)
        }
        _ => None,
    }
}

fn level_of<'t>(fields: &[Field<'t>], at: usize) -> Option<Level<'t>> {
    let Field { key, value } = &fields[at];
    let has = |key: &str| fields.iter().any(|field| field.key == key);
    let of_number = |number| Scale::of(key, number, has).severity(number).map(Level::of);
    match value {
        FieldValue::Int(number) => of_number(*number),
        FieldValue::Double(number) if number.fract() == 0.0 => of_number(*number as i64),
        FieldValue::Text(text) => match text.trim().as_bytes() {
            [letter] if !letter.is_ascii_digit() => severity_of_letter(*letter).map(Level::of),
            _ => severity_of_word(text)
                .map(|severity| Level { severity, text: text.clone() })
                .or_else(|| of_number(text.trim().parse().ok()?)),
        },
        _ => None,
    }
    // HTTP's status is no level, and neither are the states of jobs.
    .filter(|level| {
        !key.eq_ignore_ascii_case("status")
            || !level.text.is_empty()
                && !is_one_of(&level.text, &["success", "failure", "fail", "default", "fine"])
    })
    // Tickets and jobs have priorities, too.
    .filter(|_| key != "priority" || fields.iter().any(|field| is_of_syslog(&field.key)))
}

fn is_of_syslog(key: &str) -> bool {
    ["facility", "syslog", "program", "ident", "systemd"].iter().any(|word| key.contains(word))
}

/// What people read of a record that has no text and is about a request: `GET /cart 200`.
fn request_of(fields: &[Field<'_>]) -> Option<String> {
    const METHODS: [&str; 4] = ["method", "verb", "requestmethod", "csmethod"];
    const TARGETS: [&str; 8] =
        ["path", "uri", "url", "requestpath", "requesturi", "csuristem", "target", "rawpath"];
    const STATUSES: [&str; 9] = [
        "status",
        "statuscode",
        "responsecode",
        "responsestatus",
        "downstreamstatus",
        "originstatus",
        "scstatus",
        "code",
        "edgeresponsestatus",
    ];
    let find = |names: &[&str]| {
        fields.iter().find(|field| {
            let last = field.key.rsplit('.').next().unwrap_or_default();
            names.iter().any(|name| {
                name.bytes().eq(last
                    .bytes()
                    .filter(u8::is_ascii_alphanumeric)
                    .map(|byte| byte.to_ascii_lowercase()))
            })
        })
    };
    let (method, target) = (find(&METHODS)?.value.to_text(), find(&TARGETS)?.value.to_text());
    let status = find(&STATUSES).map(|field| field.value.to_text()).unwrap_or_default();
    Some(format!("{method} {target} {status}").trim_end().to_owned())
}

/// `/shop-web` of Docker, `shop.service` of systemd, `/aws/lambda/shop` of CloudWatch,
/// `/var/log/shop.log` of Splunk.
fn name_of<'t>(field: &Field<'t>, key: KeyRole) -> Option<Cow<'t, str>> {
    let FieldValue::Text(name) = &field.value else { return None };
    let bare = Some(name.trim()).filter(|name| !name.is_empty() && *name != "-")?;
    if key.evidence == Evidence::Stated && bare.len() == name.len() {
        return Some(name.clone());
    }
    let bare = bare.strip_prefix('/').and_then(|path| path.rsplit('/').next()).unwrap_or(bare);
    let bare = [".service", ".log"].iter().find_map(|end| bare.strip_suffix(end)).unwrap_or(bare);
    Some(if bare.len() == name.len() { name.clone() } else { Cow::Owned(bare.to_owned()) })
}

/// journald writes a text with control characters, such as colour codes, as the list of its bytes.
fn is_bytes(values: &[Value]) -> bool {
    !values.is_empty() && values.iter().all(|value| matches!(value, Value::Int(0..=255)))
}

fn text_of_bytes(values: &[Value]) -> Cow<'static, str> {
    let byte = |value: &Value| if let Value::Int(byte) = value { *byte as u8 } else { b'?' };
    let bytes: Vec<u8> = values.iter().map(byte).collect();
    Cow::Owned(without_text_colours(&String::from_utf8_lossy(&bytes)).into_owned())
}

/// A text of JSON without colour codes. They and NUL are escaped there, so that a text with them is
/// no part of its line.
pub(super) fn plain_text(text: Cow<'_, str>) -> Cow<'_, str> {
    let Cow::Owned(mut text) = text else { return text };
    text.truncate(text.trim_end_matches('\0').len());
    match without_text_colours(&text) {
        Cow::Borrowed(_) => Cow::Owned(text),
        Cow::Owned(plain) => Cow::Owned(plain),
    }
}

/// A text without the blanks and breaks at its end.
pub(super) fn trimmed_end(text: Cow<'_, str>) -> Cow<'_, str> {
    match text {
        Cow::Borrowed(text) => Cow::Borrowed(text.trim_end()),
        Cow::Owned(mut text) => {
            text.truncate(text.trim_end().len());
            Cow::Owned(text)
        }
    }
}

fn text_of(value: FieldValue<'_>) -> Cow<'_, str> {
    match value {
        FieldValue::Text(text) => plain_text(text),
        FieldValue::Other(Value::Array(bytes)) if is_bytes(&bytes) => text_of_bytes(&bytes),
        FieldValue::Other(Value::Empty) | FieldValue::Empty => Cow::Borrowed(""),
        value => Cow::Owned(value.to_text().into_owned()),
    }
}
