//! What collectors, containers and syslog put before a line: it is taken off, and what is inside is
//! read as if it came alone.
//!
//! Each function knows one kind. To add one, write it here and name it in [`ENVELOPES`]; the
//! example beside it is a test. Some kinds look like the start of a sentence or the row of a table,
//! so each envelope says how sure it is ([`Sign`]). Then the format of the source decides, or
//! without one the other lines of the body.

pub(crate) mod carrier;
pub(crate) mod opening;
pub(crate) mod parts;
pub(crate) mod pod_names;
pub(crate) mod sender;
pub(crate) mod syslog;

use std::borrow::Cow;

use self::syslog::tag_of;
use crate::line_formats::EnvelopeKind;
use crate::lines::fields::Field;
use crate::lines::fields::entry::Level;
use crate::lines::fields::evidence::Evidence;
use crate::severity::severity_of_word;
use crate::timestamps::TimestampParser;

/// What stands before a line.
#[derive(Clone, Debug, Default)]
pub(crate) struct Envelope<'t> {
    /// Its kind, in [`ENVELOPES`].
    pub(crate) name: &'static str,
    /// What tells the lines of one process from those of others.
    pub(crate) source: &'t str,
    pub(crate) stream: &'t str,
    pub(crate) sign: Sign,
    pub(crate) host: &'t str,
    /// The line from its time on.
    pub(crate) time: Option<&'t str>,
    pub(crate) clock: Clock,
    pub(crate) level: Option<Level<'t>>,
    pub(crate) service: Option<Cow<'t, str>>,
    pub(crate) fields: Vec<Field<'t>>,
    /// The line goes on in the next of the same source.
    pub(crate) is_part: bool,
    /// Every record has an envelope of its own, so that a line without one is no part of the record
    /// before.
    pub(crate) of_records: bool,
    /// Where the line within begins.
    pub(crate) inner: usize,
}

/// How sure it is that a line has an envelope.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sign {
    /// Sentences and tables look so, too.
    Possible,
    /// Other lines rarely look so.
    Likely,
    /// Nothing else looks so.
    #[default]
    Certain,
}

/// How much the time of an envelope says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Clock {
    #[default]
    Exact,
    /// It may lack the zone and the year.
    Local,
    /// It has no date.
    OfDay,
}

impl Clock {
    pub(crate) fn evidence(self) -> Evidence {
        if self == Clock::OfDay { Evidence::Guess } else { Evidence::Envelope }
    }
}

/// The name of the envelope in the files of Kubernetes' container runtimes.
pub(crate) const CRI: &str = "Kubernetes container file (CRI)";
pub(crate) const COMPOSE: &str = "Docker Compose";
const STERN: &str = "stern";

/// What a format calls the envelope with this name, if it can have it.
pub(crate) fn kind_of(name: &str) -> Option<EnvelopeKind> {
    match name {
        COMPOSE => Some(EnvelopeKind::Compose),
        STERN => Some(EnvelopeKind::Stern),
        _ => None,
    }
}

type Open = for<'t> fn(&'t str, &TimestampParser<'_>) -> Option<Envelope<'t>>;

/// By name, with an example.
pub(crate) const ENVELOPES: [(&str, Open, &str); 10] = [
    (CRI, cri, "2026-12-18T01:12:03.123456789Z stdout F hello"),
    (
        "syslog (RFC 5424)",
        syslog::rfc_5424,
        "<165>1 2026-12-18T01:12:03.003Z web1 shop 901 ID47 [a@32473 b=\"c\"] hello",
    ),
    (
        "syslog (RFC 3164), journalctl",
        syslog::rfc_3164,
        "<11>Dec 18 01:12:04 web1 shop[901]: hello",
    ),
    (COMPOSE, compose, "orders-1  | hello"),
    ("PM2", pm2, "0|shop     | hello"),
    ("Procfile (foreman)", foreman, "01:12:03 web.1  | hello"),
    ("kubectl logs --prefix, kubetail", kubectl, "[pod/payments-7d9f/app] hello"),
    ("Heroku", heroku, "2026-12-18T01:12:05.223456+00:00 app[web.1]: hello"),
    (STERN, stern, "payments-7d9f8b-x2x app 2026-12-18T01:12:03.123Z hello"),
    ("time of a container runtime", timestamped, "2026-12-18T01:12:03.123456789Z hello"),
];

/// Takes one envelope off.
pub(crate) fn open<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    open_if(line, times, |_| true)
}

/// Takes the first envelope off that is accepted. `Caused by:` behind the time of a container
/// runtime also looks like the host and the program of syslog.
pub(crate) fn open_if<'t>(
    line: &'t str,
    times: &TimestampParser<'_>,
    accepts: impl Fn(&Envelope<'t>) -> bool,
) -> Option<Envelope<'t>> {
    let mut all = ENVELOPES
        .iter()
        .filter_map(|(name, open, _)| Some(Envelope { name, ..open(line, times)? }));
    all.find(accepts)
}

/// The next word of `text`, and where what follows it begins.
pub(crate) fn word(text: &str) -> Option<(&str, usize)> {
    let length = text.find(' ').filter(|length| *length > 0)?;
    Some((&text[..length], length + 1))
}

/// The same for a first word that is a time by RFC 3339.
pub(crate) fn stamp(line: &str) -> Option<(&str, usize)> {
    let is_part = |byte: u8| byte.is_ascii_digit() || b"TZ:.+-".contains(&byte);
    (line.as_bytes().get(10) == Some(&b'T'))
        .then(|| word(line))?
        .filter(|(stamp, _)| stamp.len() >= 20 && stamp.bytes().all(is_part))
}

fn cri<'t>(line: &'t str, _: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let (stamp, stream_at) = stamp(line)?;
    let (stream, tag_at) =
        word(&line[stream_at..]).filter(|(stream, _)| matches!(*stream, "stdout" | "stderr"))?;
    let rest = &line[stream_at + tag_at..];
    let tag = rest.split(' ').next().unwrap_or_default();
    let is_part = match tag.split(':').next() {
        Some("F") => false,
        Some("P") => true,
        _ => return None,
    };
    let inner = (stream_at + tag_at + tag.len() + 1).min(line.len());
    Some(Envelope {
        stream,
        time: Some(stamp),
        fields: vec![Field::text("log.iostream", stream)],
        is_part,
        inner,
        ..Envelope::default()
    })
}

/// Whether a line of a container runtime goes on in the next.
pub(crate) fn is_part_of_runtime(line: &str, times: &TimestampParser<'_>) -> bool {
    cri(line, times).is_some_and(|envelope| envelope.is_part)
}

/// Whether a text begins as the line of a logger does.
fn is_log_line(text: &str, times: &TimestampParser<'_>) -> bool {
    let head = || crate::lines::head::guess(text, times);
    text.starts_with("{\"") || head().is_complete()
}

fn compose<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    const NAME_BYTES_MAX: usize = 100;
    let name_end = line
        .bytes()
        .take(NAME_BYTES_MAX)
        .position(|byte| byte == b' ' || byte == b'|')
        .filter(|end| *end > 0)?;
    let name = &line[..name_end];
    let rest = line[name_end..].trim_start_matches(' ').strip_prefix('|')?;
    let is_name = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-' | b'@'));
    let is_column = rest.starts_with(' ') || rest.is_empty();
    if !is_name
        || !is_column
        || !line[name_end..].starts_with(' ')
        || severity_of_word(name).is_some()
        || crate::lines::head::groups::is_ids(name)
        || !name.contains(|c: char| c.is_alphabetic())
    {
        return None;
    }
    let inner = (line.len() - rest.len() + 1).min(line.len());
    let sign = match (without_replica(name).len() < name.len(), is_log_line(&line[inner..], times))
    {
        (true, true) => Sign::Certain,
        (false, false) => Sign::Possible,
        _ => Sign::Likely,
    };
    Some(Envelope {
        sign,
        source: name,
        service: Some(Cow::Borrowed(without_replica(name))),
        fields: vec![Field::text("container.name", name)],
        inner,
        ..Envelope::default()
    })
}

/// `orders` of `orders-1`, `orders_1` and `orders.1.x8f2@node`.
fn without_replica(container: &str) -> &str {
    let name = container
        .split_once('.')
        .filter(|(_, rest)| rest.starts_with(|c: char| c.is_ascii_digit()))
        .map_or(container, |(name, _)| name);
    let stem = name.rsplit_once(['-', '_']).filter(|(stem, number)| {
        !stem.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    });
    stem.map_or(name, |(stem, _)| stem)
}

/// The number of the process, then as compose.
fn pm2<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let digits = line.bytes().take_while(u8::is_ascii_digit).count();
    let rest = line[digits..].strip_prefix('|').filter(|_| (1..=4).contains(&digits))?;
    let envelope = compose(rest, times)?;
    let sign = envelope.sign.max(Sign::Likely);
    Some(Envelope { sign, inner: envelope.inner + digits + 1, ..envelope })
}

/// A clock, then as compose.
fn foreman<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    const CLOCK_BYTES: usize = 8;
    let is_clock =
        line.as_bytes().get(2) == Some(&b':') && times.end_of_time(line) == Some(CLOCK_BYTES);
    let rest = line.get(CLOCK_BYTES + 1..).filter(|_| is_clock)?;
    let envelope = compose(rest, times)?;
    Some(Envelope {
        time: Some(line),
        clock: Clock::OfDay,
        inner: envelope.inner + CLOCK_BYTES + 1,
        ..envelope
    })
}

fn kubectl<'t>(line: &'t str, _: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let (source, rest) = line.strip_prefix('[')?.split_once(']')?;
    // kubetail writes `[payments-7d9f8b6c4-x2x8q app]`.
    let ((pod, container), sign) = match source.strip_prefix("pod/") {
        Some(source) => (source.split_once('/')?, Sign::Certain),
        None => {
            let is_pod =
                |(pod, name): &(&str, &str)| is_pod_of_deployment(pod) && !name.contains(' ');
            (source.split_once(' ').filter(is_pod)?, Sign::Likely)
        }
    };
    let inner = line.len() - rest.strip_prefix(' ').unwrap_or(rest).len();
    Some(Envelope { sign, ..of_pod(source, pod, container, inner) })
}

fn of_pod<'t>(source: &'t str, pod: &'t str, container: &'t str, inner: usize) -> Envelope<'t> {
    let fields =
        vec![Field::text("k8s.pod.name", pod), Field::text("k8s.container.name", container)];
    Envelope {
        source,
        service: Some(Cow::Borrowed(workload_of(pod))),
        fields,
        inner,
        ..Envelope::default()
    }
}

/// Whether a name ends with the hash of a template and a random part. Both have no vowels and no 0,
/// 1 or 3 (k8s.io/apimachinery, `pkg/util/rand`).
fn is_pod_of_deployment(pod: &str) -> bool {
    const ADDED_BYTES_MIN: usize = 10;
    let added = &pod[workload_of(pod).len()..];
    added.len() >= ADDED_BYTES_MIN
        && added.matches('-').count() == 2
        && added.bytes().any(|byte| byte.is_ascii_lowercase())
        && added.bytes().all(|byte| b"-bcdfghjklmnpqrstvwxz2456789".contains(&byte))
}

/// The name of what a pod belongs to: `payments` of `payments-7d9f8b6c4-x2x8q` and of `payments-0`.
pub fn workload_of(pod: &str) -> &str {
    const HASHES_MAX: usize = 2;
    let mut name = pod;
    for _ in 0..HASHES_MAX {
        let Some((stem, last)) = name.rsplit_once('-').filter(|(stem, _)| !stem.is_empty()) else {
            break;
        };
        // Kubernetes makes names without vowels, so that no words come out.
        let is_hash = last.bytes().any(|byte| byte.is_ascii_digit())
            || last.len() == 5 && !last.contains(['a', 'e', 'i', 'o', 'u']);
        if !is_hash || last.starts_with('v') && last.len() <= 3 {
            break;
        }
        name = stem;
    }
    name
}

fn heroku<'t>(line: &'t str, _: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let (_, at) = stamp(line)?;
    let (tag, process, end) = tag_of(&line[at..])
        .filter(|(tag, process, _)| matches!(*tag, "heroku" | "app") && process.is_some())?;
    let fields = process.map(|process| Field::text("heroku.dyno", process)).into_iter().collect();
    Some(Envelope {
        source: &line[at..at + tag.len()],
        stream: process?,
        time: Some(line),
        fields,
        of_records: true,
        inner: at + end,
        ..Envelope::default()
    })
}

fn stern<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let is_name = |name: &str| {
        name.bytes().all(|byte| {
            byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.')
        })
    };
    let (pod, container_at) = word(line)
        .filter(|(pod, _)| is_name(pod) && pod.starts_with(|c: char| c.is_ascii_lowercase()))?;
    let (container, inner) =
        word(&line[container_at..]).filter(|(container, _)| is_name(container))?;
    let inner = container_at + inner;
    if workload_of(pod).len() == pod.len() {
        return None;
    }
    let sign = match (is_pod_of_deployment(pod), is_log_line(&line[inner..], times)) {
        (true, true) => Sign::Certain,
        (false, false) => Sign::Possible,
        _ => Sign::Likely,
    };
    Some(Envelope { sign, ..of_pod(&line[..inner - 1], pod, container, inner) })
}

/// Runtimes write nanoseconds, or .NET's ticks, before every line, whatever the line holds. Go's
/// `RFC3339Nano` leaves out the zeros at the end.
fn timestamped<'t>(line: &'t str, times: &TimestampParser<'_>) -> Option<Envelope<'t>> {
    let (stamp, inner) =
        stamp(line).filter(|(stamp, _)| stamp.len() >= 28 && stamp.as_bytes()[19] == b'.')?;
    let digits = stamp[20..].bytes().take_while(u8::is_ascii_digit).count();
    matches!(digits, 7..=9).then(|| times.end_of_time(stamp)).flatten()?;
    Some(Envelope { time: Some(stamp), inner, ..Envelope::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_envelope_opens_its_example_and_no_other_does_before_it() {
        let times = TimestampParser::at(needle_storage::model::UnixNanos::now());
        for (name, _, example) in ENVELOPES {
            let (by, envelope) = ENVELOPES
                .iter()
                .find_map(|(by, open, _)| Some((*by, open(example, &times)?)))
                .expect(name);
            assert_eq!(by, name, "{example}");
            assert!(
                example[envelope.inner..].ends_with("hello") && envelope.inner > 0,
                "{example}"
            );
        }
    }

    #[test]
    fn lines_without_an_envelope_stay_whole() {
        let times = TimestampParser::at(needle_storage::model::UnixNanos::now());
        for line in [
            "2026-12-18 01:12:03 INFO payment: failed",
            "2026-12-18 10:00:00 connection failed: timeout",
            "2026-12-18 01:12:03.1234|INFO|Shop.Cart|cart loaded",
            "INFO | cart loaded",
            "the cart-1 is full",
            "<html>",
            "<165",
            "<165>",
            "<+5> degrees",
            "Dec 01 10:00:00 Connection failed: timeout",
            "backup-20261201.tar.gz not uploaded",
            "orders  | 12",
            "12 <1",
            "Dec 17, 2026 10:58:01 PM org.Catalina start",
            "",
        ] {
            assert!(open(line, &times).is_none_or(|it| it.sign == Sign::Possible), "{line}");
        }
    }

    #[test]
    fn a_pod_names_what_it_belongs_to() {
        for (pod, name) in [
            ("payments-7d9f8b6c4-x2x8q", "payments"),
            ("payments-7d9f8b-x2x", "payments"),
            ("db-0", "db"),
            ("web", "web"),
            ("cart-service-v2", "cart-service-v2"),
        ] {
            assert_eq!(workload_of(pod), name);
        }
    }
}
