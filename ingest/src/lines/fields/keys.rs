//! What the keys of JSON, logfmt and columns say: which field is the time, the text, the level and
//! the service.
//!
//! The lists are data. To teach needle a key, add it where it belongs: of several keys in a record
//! the first listed wins whose value can be used. Case does not matter, and members of the objects
//! in [`WRAPPERS`] count as if they stood outside.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::evidence::Evidence;
use super::message_keys::{MESSAGE_KEYS, WRAPPERS};
use super::service_keys::{Place, keys_in};

/// What a key can say.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Role {
    Time,
    Text,
    Level,
    Service,
}

/// A key that counts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyRole {
    pub(crate) role: Role,
    /// Its place in the list of its role.
    pub(crate) order: u16,
    /// A key that has to stand beside it: alone it means something else.
    pub(crate) beside: Option<&'static str>,
    /// How sure it is that the key has this role.
    pub(crate) evidence: Evidence,
    /// Whether it is a member of one of [`PAYLOADS`].
    pub(crate) is_in_payload: bool,
}

const TIME: &[&str] = &[
    "timestamp",
    "time",
    "ts",
    "@timestamp",
    "date",
    "datetime",
    "asctime",
    "@t",
    "eventtime",
    "event_time",
    "event.created",
    "log_time",
    "logtime",
    "time_iso8601",
    "time-local",
    "time-utc",
    // journald
    "_source_realtime_timestamp",
    "__realtime_timestamp",
    // Log4j 2
    "instant.epochsecond",
    "timemillis",
    // Google Cloud
    "timestampseconds",
    "receivetimestamp",
    // MongoDB
    "t.$date",
    "timestamp.seconds",
    "time.seconds",
    "ts.seconds",
    // Azure
    "timegenerated",
    // loguru
    "time.timestamp",
    "time.repr",
    // Windows events
    "event.system.timecreated.@systemtime",
    "timecreated.@systemtime",
    "timecreated",
    // Traefik, Cloudflare, Kubernetes audit
    "startutc",
    "edgestarttimestamp",
    "requestreceivedtimestamp",
    "time_local",
    "msec",
    "observedtimestamp",
    "syslog_timestamp",
    "timestamp_ms",
    "dt",
    "t",
];

const LEVEL: &[&str] = &[
    "level_name",
    "levelname",
    "log.level",
    "level",
    "severity",
    "lvl",
    "sev",
    "loglevel",
    "log_level",
    "level.name",
    "severity_text",
    "severitytext",
    "severitylevel",
    "severity_label",
    "@l",
    "error_severity",
    "@level",
    "lev",
    "event.system.level",
    "levelno",
    "level_value",
    "severity_number",
    "severitynumber",
];

/// The priority of syslog, as collectors write it.
const PRIORITY: &[&str] = &[
    "syslog.severity.name",
    "log.syslog.severity.name",
    "priority",
    "syslog_severity",
    "log.syslog.severity.code",
    "syslog_severity_code",
];

/// Keys with a meaning only beside another.
const BESIDE: &[(Role, &str, &str)] = &[
    // zap's own names
    (Role::Time, "t", "m"),
    // Python's `LogRecord`
    (Role::Time, "created", "levelname"),
    (Role::Text, "m", "t"),
    (Role::Level, "l", "m"),
    (Role::Level, "s", "t.$date"),
    (Role::Service, "name", "hostname"),
    (Role::Service, "channel", "level_name"),
    (Role::Service, "host", "short_message"),
    (Role::Service, "source", "sourcetype"),
    // AWS Lambda Powertools; elsewhere it is the function that logs.
    (Role::Service, "function_name", "function_arn"),
    (Role::Service, "functionname", "functionversion"),
];

/// Objects that hold the fields of the record only if it has no text beside them.
const PAYLOADS: &[&str] = &["event", "payload", "data"];

static ROLES: LazyLock<HashMap<&'static str, KeyRole, ahash::RandomState>> = LazyLock::new(|| {
    let lists = [
        (Role::Time, Evidence::Stated, TIME),
        (Role::Text, Evidence::Stated, MESSAGE_KEYS),
        (Role::Level, Evidence::Stated, LEVEL),
        (Role::Level, Evidence::Envelope, PRIORITY),
        // Datadog
        (Role::Level, Evidence::Guess, &["status"]),
    ];
    let listed = lists.into_iter().flat_map(|(role, evidence, keys)| {
        keys.iter().map(move |key| (*key, role, evidence, None))
    });
    let places = [
        (&[Place::Line], Evidence::Stated),
        (&[Place::Envelope], Evidence::Envelope),
        (&[Place::Guess], Evidence::Guess),
    ];
    let services = places.into_iter().flat_map(|(place, evidence)| {
        keys_in(place).map(move |key| (key, Role::Service, evidence, None))
    });
    let beside = BESIDE.iter().map(|(role, key, beside)| {
        let evidence = if *role == Role::Service { Evidence::Guess } else { Evidence::Stated };
        (*key, *role, evidence, Some(*beside))
    });
    let mut roles = HashMap::default();
    for ((key, role, evidence, beside), order) in listed.chain(services).chain(beside).zip(0..) {
        roles.entry(key).or_insert(KeyRole { role, order, beside, evidence, is_in_payload: false });
    }
    roles
});

/// The lengths of the listed keys, by their first and last byte: most keys of a record are not
/// listed, and need not be looked for.
static LENGTHS: LazyLock<[u64; 1_024]> = LazyLock::new(|| {
    let mut lengths = [0; 1_024];
    ROLES.keys().for_each(|key| lengths[ends_of(key)] |= 1 << key.len());
    lengths
});

/// The lengths of the wrappers, by the low five bits of their first byte.
static WRAPPER_LENGTHS: LazyLock<[Vec<usize>; 32]> = LazyLock::new(|| {
    let mut lengths: [Vec<usize>; 32] = Default::default();
    for wrapper in WRAPPERS.iter().chain(PAYLOADS) {
        lengths[usize::from(wrapper.as_bytes()[0] % 32)].push(wrapper.len());
    }
    lengths
});

/// The low five bits of a letter are the same in both cases.
fn ends_of(key: &str) -> usize {
    let low_bits = |byte: Option<u8>| usize::from(byte.unwrap_or(0) % 32);
    32 * low_bits(key.bytes().next()) + low_bits(key.bytes().next_back())
}

/// For a key in any case, of at most [`KEY_BYTES_MAX`].
fn may_be_listed(key: &str) -> bool {
    LENGTHS[ends_of(key)] >> key.len() & 1 == 1
}

fn listed(key: &str) -> Option<&'static KeyRole> {
    may_be_listed(key).then(|| ROLES.get(key)).flatten()
}

/// Members of wrappers come after all others.
const WRAPPED: u16 = 1000;
const KEY_BYTES_MAX: usize = 48;

/// What a key says, in any case.
pub(crate) fn role_of(key: &str) -> Option<KeyRole> {
    if key.len() > KEY_BYTES_MAX {
        return None;
    }
    let may_be_wrapped = || {
        let first = key.bytes().next().unwrap_or(0);
        let mut lengths = WRAPPER_LENGTHS[usize::from(first % 32)].iter();
        first == b'_' || lengths.any(|length| key.as_bytes().get(*length) == Some(&b'.'))
    };
    if !may_be_listed(key) && !may_be_wrapped() {
        return None;
    }
    // On the stack: this is asked for every field of every record.
    let mut buffer = [0; KEY_BYTES_MAX];
    let lower = &mut buffer[..key.len()];
    let lower = if key.bytes().any(|byte| byte.is_ascii_uppercase()) {
        lower.copy_from_slice(key.as_bytes());
        lower.make_ascii_lowercase();
        std::str::from_utf8(lower).ok()?
    } else {
        key
    };
    // GELF marks the fields of the sender by a line before them.
    let found = listed(lower).or_else(|| listed(lower.strip_prefix('_')?)).copied();
    found.or_else(|| {
        let (wrapper, inner) = lower.split_once('.')?;
        let is_in_payload = PAYLOADS.contains(&wrapper);
        let role =
            (is_in_payload || WRAPPERS.contains(&wrapper)).then(|| listed(inner)).flatten()?;
        Some(KeyRole { order: role.order + WRAPPED, is_in_payload, ..*role })
    })
}

/// Whether a word before a time says that it is the time of the record: `Time`, `Start-Date`.
pub(crate) fn is_time_label(word: &str) -> bool {
    ["time", "date", "timestamp", "start-date", "end-date"]
        .iter()
        .any(|it| it.eq_ignore_ascii_case(word))
}

/// Whose time a key names that is not listed, the surest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimeKey {
    /// `logged_at`, `utcTime`
    Record,
    /// `created_at`, `start_time`
    Event,
    /// `order_date`
    Other,
}

/// Whose time a key names. Members of other objects name none, and neither do `expires_at` and its
/// like.
pub(crate) fn time_key(key: &str) -> Option<TimeKey> {
    const ENDS: [&str; 7] = ["datetime", "timestamp", "time", "date", "_at", "_ts", "utc"];
    const RECORD: [&str; 16] = [
        "", "log", "logged", "event", "record", "recorded", "entry", "message", "written",
        "emitted", "local", "utc", "iso", "unix", "epoch", "server",
    ];
    const EVENT: [&str; 9] = [
        "created",
        "creation",
        "occurred",
        "start",
        "started",
        "request",
        "received",
        "sent",
        "edgestart",
    ];
    const OTHERS: [&str; 11] = [
        "expir", "until", "valid", "deadline", "birth", "next", "due", "modif", "updated",
        "counts", "uptime",
    ];
    let lower = key.to_ascii_lowercase();
    let own = match lower.split_once('.') {
        Some((wrapper, own)) if WRAPPERS.contains(&wrapper) && !own.contains('.') => own,
        Some(_) => return None,
        None => &lower,
    };
    let stem = match ENDS.iter().find_map(|end| own.strip_suffix(end)) {
        Some(stem) => stem,
        None if key.ends_with("At") => own.strip_suffix("at")?,
        None => return (own == "start").then_some(TimeKey::Other),
    };
    match stem.trim_matches(['_', '-', '@']) {
        stem if RECORD.contains(&stem) => Some(TimeKey::Record),
        stem if EVENT.contains(&stem) => Some(TimeKey::Event),
        _ => (!OTHERS.iter().any(|other| own.contains(other))).then_some(TimeKey::Other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_says_the_same_in_any_case_and_within_a_wrapper() {
        for (key, role) in [
            ("Message", Role::Text),
            ("@fields.LVL", Role::Level),
            ("_app", Role::Service),
            ("record.time.repr", Role::Time),
        ] {
            assert_eq!(role_of(key).map(|found| found.role), Some(role), "{key}");
        }
        for key in ["", "messages", "user.level", &"x".repeat(100)] {
            assert!(role_of(key).is_none(), "{key}");
        }
    }

    #[test]
    fn a_key_that_is_not_listed_says_whose_time_it_is() {
        for (key, whose) in [
            ("loggedAt", Some(TimeKey::Record)),
            ("createdAt", Some(TimeKey::Event)),
            ("delivery_date", Some(TimeKey::Other)),
            ("user.created_at", None),
            ("expires_at", None),
            ("comments", None),
        ] {
            assert_eq!(time_key(key), whose, "{key}");
        }
    }
}
