//! A record while it is read: what its fields say of time, text, level and service.

use std::borrow::Cow;

use needle_storage::model::colours::without_text_colours;
use needle_storage::model::{ENVELOPE_SUFFIX, Severity, UnixNanos, Value, ValueKind};
use needle_storage::predicate::duration_ns;

use super::evidence::{Evidence, Grounds};
use super::key_choice::{Candidate, SourceKeys, candidates};
use super::keys::{KeyRole, Role, TimeKey, role_of, time_key};
use super::kind::Kind;
use super::{Field, FieldValue, rename_conflicts};
use crate::severity::{Scale, severity_of_letter, severity_of_word};
use crate::timestamps::{TimestampParser, of_number};

/// A record while it is read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entry<'t> {
    pub(crate) time: Option<UnixNanos>,
    pub(crate) level: Option<Level<'t>>,
    pub(crate) service: Option<Cow<'t, str>>,
    pub(crate) body: Option<(ValueKind, Cow<'t, str>)>,
    pub(crate) fields: Vec<Field<'t>>,
    pub(crate) grounds: Grounds,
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

    /// The same for the value of a key or column of levels. Only there is `http` one: winston has
    /// it from npm.
    pub(crate) fn of_column(word: &'t str) -> Option<Level<'t>> {
        let of_npm = || Level { severity: Severity::INFO, text: Cow::Borrowed(word) };
        Level::of_word(word).or_else(|| (word == "http").then(of_npm))
    }

    /// What is shown: the word, else the name of the severity.
    pub(crate) fn text(&self) -> &str {
        if self.text.is_empty() { self.severity.name() } else { &self.text }
    }
}

/// The most that the keys of an object count for, by where the object stands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Weight<'k> {
    pub(crate) time: Evidence,
    pub(crate) level: Evidence,
    /// `None` if they name no service at all.
    pub(crate) service: Option<Evidence>,
    pub(crate) keys: SourceKeys<'k>,
}

impl Weight<'static> {
    /// Of an object that is around a line.
    pub(crate) const LINE: Weight<'static> = Weight {
        time: Evidence::Stated,
        level: Evidence::Stated,
        service: Some(Evidence::Stated),
        keys: SourceKeys { named: None, listed: None },
    };
    /// Of an object that is a line: applications also use `time` for what a record is about.
    pub(crate) const WITHIN: Weight<'static> = Weight { time: Evidence::Form, ..Weight::LINE };
}

impl<'t> Entry<'t> {
    /// Offers a time, and returns whether it was taken.
    pub(crate) fn offer_time(&mut self, time: UnixNanos, evidence: Evidence) -> bool {
        self.grounds.offer_time(&mut self.time, time, evidence)
    }

    pub(crate) fn offer_level(&mut self, level: Level<'t>, evidence: Evidence) -> bool {
        self.grounds.level.offer(&mut self.level, level, evidence)
    }

    pub(crate) fn offer_service(&mut self, service: Cow<'t, str>, evidence: Evidence) -> bool {
        self.grounds.service.offer(&mut self.service, service, evidence)
    }

    /// Notes whether the zone of the time was assumed. Called after each part of a line is read.
    pub(crate) fn note_zone(&mut self, times: &TimestampParser<'_>) {
        if let Some(assumed) = times.take_assumed().filter(|it| self.time == Some(it.time)) {
            self.grounds.is_zone_assumed = true;
            self.grounds.clock = assumed.clock;
        }
    }

    /// Offers all that `inner` says, and takes its text and its fields.
    pub(crate) fn absorb(&mut self, inner: Entry<'t>, evidence: Evidence) {
        let Entry { time, level, service, body, fields, .. } = inner;
        let _ = time.map(|time| self.offer_time(time, evidence));
        let _ = level.map(|level| self.offer_level(level, evidence));
        let _ = service.map(|service| self.offer_service(service, evidence));
        self.body = body;
        self.add_fields(fields);
    }

    /// Takes an object, a line of pairs or a row of columns.
    pub(crate) fn take_fields(
        &mut self,
        mut fields: Vec<Field<'t>>,
        weight: Weight<'_>,
        times: &TimestampParser<'_>,
    ) {
        let roles = candidates(&fields, weight.keys);
        let body = text_among(&roles, &fields);
        let [level, time, service] =
            self.offer_keys(&fields, &roles, body.is_some(), weight, times);
        self.body =
            body.map(|at| take_text(&mut fields[at])).map(|(kind, it)| (kind, plain_text(it)));
        if let Some((_, message)) = &mut self.body
            && let Some(rest) = further_lines(message, &roles, &fields)
        {
            message.to_mut().push_str(rest);
        }
        let body = body.filter(|at| !is_kept(&fields[*at].key));
        remove(&mut fields, [level, time, service, body]);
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

    /// Takes the fields that stand around a line.
    pub(crate) fn take_envelope(
        &mut self,
        mut fields: Vec<Field<'t>>,
        weight: Weight<'_>,
        times: &TimestampParser<'_>,
    ) {
        // The place of a key shows something only in the line of a logger.
        let mut roles = candidates(&fields, weight.keys).into_owned();
        roles.sort_by_key(|it| (it.key.role, it.rank, it.key.order));

        let [level, time, service] = self.offer_keys(&fields, &roles, true, weight, times);
        remove(&mut fields, [level, time, service, None]);
        self.add_fields(fields);
    }

    /// Offers the level, the time and the service that fields name. Returns the place of each, if a
    /// query for its key and value finds the record without the field.
    fn offer_keys(
        &mut self,
        fields: &[Field<'t>],
        roles: &[Candidate],
        has_text: bool,
        weight: Weight<'_>,
        times: &TimestampParser<'_>,
    ) -> [Option<usize>; 3] {
        let of = |role| roles.iter().filter(move |it| it.key.role == role).copied();
        // Of equal rank, a name beats a number.
        let levels = of(Role::Level).filter_map(|it| Some((it, level_of(fields, it.at)?)));
        let level = levels.min_by_key(|(it, level)| (it.rank, level.text.is_empty()));
        let has_level = level.is_some();
        let mut implied = [None; 3];
        if let Some((Candidate { key, at, .. }, level)) = level {
            let evidence = match key.evidence {
                Evidence::Envelope => Evidence::of_priority(level.severity),
                _ if weight.level == Evidence::Envelope => Evidence::of_priority(level.severity),
                evidence => evidence,
            };
            let is_implied = implies_level(&fields[at].key, &level);
            let is_taken = self.offer_level(level, evidence.min(weight.level));
            implied[0] = (is_taken && is_implied).then_some(at);
        }
        if let Some((it, time)) =
            of(Role::Time).find_map(|it| Some((it, time_of(fields, it.at, times)?)))
        {
            let is_taken =
                self.offer_time(time, if it.rank == 0 { Evidence::Stated } else { weight.time });
            implied[1] = (is_taken && implies_time(&fields[it.at])).then_some(it.at);
        } else if let Some(time) = guessed_time(fields, has_level, has_text, times) {
            self.offer_time(time, weight.time.min(Evidence::Guess));
        }
        self.note_zone(times);
        if let Some(most) = weight.service
            && let Some((Candidate { key, at, .. }, name)) =
                of(Role::Service).find_map(|it| Some((it, name_of(&fields[it.at], it.key)?)))
        {
            let is_taken = self.offer_service(name, key.evidence.min(most));
            implied[2] = (is_taken && implies_service(&fields[at].key)).then_some(at);
        }
        implied
    }

    /// Puts the fields of an outer envelope before its own. A repeated key is renamed.
    pub(crate) fn put_within(&mut self, mut outer: Vec<Field<'t>>, kind: Kind) {
        match kind {
            Kind::Entry | Kind::Body => rename_conflicts(&mut self.fields, &outer, "_extracted"),
            _ => rename_conflicts(&mut outer, &self.fields, ENVELOPE_SUFFIX),
        }
        self.fields.splice(..0, outer);
    }

    /// The time, unless it only tells when a shipper read a backlog.
    pub(crate) fn stamp(&self) -> Option<UnixNanos> {
        self.time.filter(|_| !self.grounds.is_stamped_late || self.grounds.time > Evidence::Default)
    }

    /// The service, unless it is a default.
    pub(crate) fn sender(&self) -> Option<Cow<'t, str>> {
        self.service.clone().filter(|_| self.grounds.service > Evidence::Default)
    }

    /// Its time, level and service, without a copy of their texts.
    pub(crate) fn borrowed(&self) -> Entry<'_> {
        let level = self.level.as_ref().map(|it| Level { text: Cow::Borrowed(&*it.text), ..*it });
        let service = self.service.as_deref().map(Cow::Borrowed);
        Entry { time: self.time, level, service, grounds: self.grounds, ..Entry::default() }
    }

    /// Adds fields as they are.
    pub(crate) fn add_fields(&mut self, fields: Vec<Field<'t>>) {
        if self.fields.is_empty() {
            self.fields = fields;
        } else {
            self.fields.extend(fields);
        }
    }

    /// The same without fields, for reading a text that does not live as long as this entry.
    pub(crate) fn without_fields(&self) -> Entry<'t> {
        let Entry { time, level, service, grounds, .. } = self;
        let (level, service) = (level.clone(), service.clone());
        Entry { time: *time, level, service, grounds: *grounds, ..Entry::default() }
    }

    /// Takes all from an entry that [`Entry::without_fields`] made, and keeps its own fields.
    pub(crate) fn replace_by(&mut self, read: Entry<'_>) {
        let Entry { time, level, service, body, fields, grounds } = read.into_owned();
        (self.time, self.level, self.service, self.body) = (time, level, service, body);
        self.grounds = grounds;
        self.add_fields(fields);
    }

    pub(crate) fn set_text(&mut self, text: impl Into<Cow<'t, str>>) {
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

/// Removes the fields at some places.
fn remove(fields: &mut Vec<Field<'_>>, places: [Option<usize>; 4]) {
    let mut numbers = 0..;
    fields.retain(|_| !places.contains(&numbers.next()));
}

/// The place of the field that is the text of a record.
pub(crate) fn text_place(fields: &[Field<'_>], keys: SourceKeys<'_>) -> Option<usize> {
    text_among(&candidates(fields, keys), fields)
}

fn text_among(roles: &[Candidate], fields: &[Field<'_>]) -> Option<usize> {
    let places = roles.iter().filter(|it| it.key.role == Role::Text).map(|it| it.at);
    places.into_iter().find(|at| match &fields[*at].value {
        FieldValue::Empty => false,
        FieldValue::Text(_) => true,
        // `"error": true` is no text.
        _ => !is_kept(&fields[*at].key),
    })
}

/// The lines behind a message in a key that it has won over. loguru writes the whole entry that it
/// would print as `text`, and only that has the stack trace (`_serialize_record` in _handler.py).
fn further_lines<'f>(
    message: &str,
    roles: &[Candidate],
    fields: &'f [Field<'_>],
) -> Option<&'f str> {
    let mut texts = roles.iter().filter(|it| it.key.role == Role::Text);
    let own = texts.next().filter(|it| it.rank < 2)?;
    let whole = fields[texts.find(|it| it.key.order < own.key.order)?.at].value.as_str()?;
    let rest = whole[whole.find(&format!("{message}\n"))? + message.len()..].trim_end();
    Some(rest).filter(|rest| !rest.is_empty())
}

/// The text of a record out of its field. What stands there only for want of a text stays a field.
pub(crate) fn take_text<'t>(field: &mut Field<'t>) -> (ValueKind, Cow<'t, str>) {
    let value = match is_kept(&field.key) {
        true => field.value.clone(),
        false => std::mem::replace(&mut field.value, FieldValue::Empty),
    };
    match (text_of_bytes(&field.key, &value), value) {
        (Some(text), _) => (ValueKind::String, Cow::Owned(text)),
        (_, FieldValue::Text(text)) => (ValueKind::String, text),
        (_, value) => (value.kind(), Cow::Owned(value.to_text().into_owned())),
    }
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
pub(crate) fn stated_service<'f>(fields: &'f [Field<'_>]) -> Option<&'f str> {
    fields.iter().find_map(|field| {
        role_of(&field.key)
            .filter(|key| key.role == Role::Service && key.evidence == Evidence::Stated)
            .and(field.value.as_str().filter(|name| is_service_name(name)))
    })
}

/// A number with a unit is no name. Heroku's router writes `service=433ms`.
pub(crate) fn is_service_name(text: &str) -> bool {
    !text.starts_with(|c: char| c.is_ascii_digit()) || duration_ns(text).is_none()
}

/// The place of the first field whose key means the time.
pub(crate) fn stated_time(fields: &[Field<'_>]) -> Option<usize> {
    fields
        .iter()
        .position(|field| is_one_of(&field.key, &["timestamp", "time", "ts", "@timestamp"]))
}

/// The level that fields name by a word, under a key that means nothing else.
pub(crate) fn stated_level<'t>(fields: &[Field<'t>]) -> Option<Level<'t>> {
    (0..fields.len()).find_map(|at| {
        role_of(&fields[at].key)
            .filter(|key| key.role == Role::Level && key.evidence == Evidence::Stated)
            .and_then(|_| level_of(fields, at).filter(|level| !level.text.is_empty()))
    })
}

/// The level that fields name by a word, or else by a number or a letter.
pub(crate) fn named_level<'t>(fields: &[Field<'t>]) -> Option<Level<'t>> {
    let mut keys = candidates(fields, SourceKeys::default()).into_owned();
    keys.retain(|it| it.key.role == Role::Level && it.key.evidence == Evidence::Stated);
    keys.iter().filter_map(|it| level_of(fields, it.at)).min_by_key(|level| level.text.is_empty())
}

/// Whether fields have a key for the time, the level or the text of a record.
pub(crate) fn is_record(fields: &[Field<'_>]) -> bool {
    let has = |key: &str| fields.iter().any(|field| field.key.eq_ignore_ascii_case(key));
    let mut keys = fields.iter().filter_map(|field| role_of(&field.key));
    keys.any(|key| {
        key.role != Role::Service && key.evidence > Evidence::Guess && key.beside.is_none_or(has)
    })
}

/// The time of a field, with what stands in another: a fraction, or the date before a clock.
pub(crate) fn time_of(
    fields: &[Field<'_>],
    at: usize,
    times: &TimestampParser<'_>,
) -> Option<UnixNanos> {
    let Field { key, value, .. } = &fields[at];
    let beside = |start: &str, end: &str| {
        fields.iter().position(|field| {
            field.key.len() == start.len() + end.len() && {
                let (own_start, own_end) = field.key.as_bytes().split_at(start.len());
                own_start.eq_ignore_ascii_case(start.as_bytes())
                    && own_end.eq_ignore_ascii_case(end.as_bytes())
            }
        })
    };
    if let FieldValue::Int(seconds) = value {
        let parent = key.rfind('.').map_or("", |dot| &key[..=dot]);
        let nanos = ["nanoOfSecond", "nanos", "nanoseconds", "timestampNanos"]
            .into_iter()
            .find_map(|name| beside(parent, name));
        if let Some(FieldValue::Int(nanos @ 0..1_000_000_000)) = nanos.map(|at| &fields[at].value) {
            return Some(UnixNanos(
                u64::try_from(*seconds).ok()?.checked_mul(1_000_000_000)? + *nanos as u64,
            ));
        }
    }
    // `time` and `date`, `time-local` and `date-local`
    if let (Some(rest), Some(text)) =
        (key.get(4..).filter(|_| key[..4].eq_ignore_ascii_case("time")), value.as_str())
        && let Some(date) = beside("date", rest)
        && let Some(date) = fields[date].value.as_str()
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
        FieldValue::Text(text) => times.of_text(text.trim_matches('"')),
        FieldValue::Int(_) | FieldValue::Double(_) => {
            of_number(&value.to_text()).filter(|time| time.0 >= FROM)
        }
        _ => None,
    }
}

pub(crate) fn level_of<'t>(fields: &[Field<'t>], at: usize) -> Option<Level<'t>> {
    let Field { key, value, .. } = &fields[at];
    let has = |key: &str| fields.iter().any(|field| field.key == key);
    let of_number = |number| Scale::of(key, number, has).severity(number).map(Level::of);
    match value {
        FieldValue::Int(number) => of_number(*number),
        FieldValue::Double(number) if number.fract() == 0.0 => of_number(*number as i64),
        FieldValue::Text(text) => match text.trim().as_bytes() {
            [letter] if !letter.is_ascii_digit() => severity_of_letter(*letter).map(Level::of),
            _ => Level::of_column(text)
                .map(|level| Level { severity: level.severity, text: text.clone() })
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
    let bare =
        Some(name.trim()).filter(|name| !matches!(*name, "" | "-") && is_service_name(name))?;
    if key.evidence == Evidence::Stated && bare.len() == name.len() {
        return Some(name.clone());
    }
    let bare = bare.strip_prefix('/').and_then(|path| path.rsplit('/').next()).unwrap_or(bare);
    let bare = [".service", ".log"].iter().find_map(|end| bare.strip_suffix(end)).unwrap_or(bare);
    Some(if bare.len() == name.len() { name.clone() } else { Cow::Owned(bare.to_owned()) })
}

/// journald writes a message with control characters, such as colour codes, as the list of its
/// bytes (systemd, "Journal JSON Format").
pub(crate) fn text_of_bytes(key: &str, value: &FieldValue<'_>) -> Option<String> {
    let (FieldValue::Other(Value::Array(values)), "MESSAGE") = (value, key) else { return None };
    let byte = |it: &Value| if let Value::Int(byte) = it { u8::try_from(*byte).ok() } else { None };
    let bytes: Vec<u8> = values.iter().map(byte).collect::<Option<_>>()?;
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(&bytes).into_owned())
}

/// A text of JSON without colour codes. They and NUL are escaped there, so that a text with them is
/// no part of its line.
fn plain_text(text: Cow<'_, str>) -> Cow<'_, str> {
    let Cow::Owned(mut text) = text else { return text };
    text.truncate(text.trim_end_matches('\0').len());
    match without_text_colours(&text) {
        Cow::Borrowed(_) => Cow::Owned(text),
        Cow::Owned(plain) => Cow::Owned(plain),
    }
}
