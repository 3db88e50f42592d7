//! Tells apart the requests that share a weak id.
//!
//! A *weak id* is too short to be unique: a counter of each process (`req-1a`, `42`), or a
//! placeholder (`not-set`). Its records are divided into *uses*, each of which looks like one
//! request. A weak id with a single use is an id like any other.
//!
//! A record continues a use if it has or links to one of its long ids, or if all of this holds:
//!
//! - It is not from another process of the service that began the use: each process counts by
//!   itself.
//! - It follows within seconds, or within an hour in a process that has written in the use.
//! - It has no other trace, unless that trace begins in another service during a span of the use.
//!   A service that lost the trace context does that.
//!
//! If that leaves several uses, the id is known to repeat, and overlapping in time is no evidence.
//! The records are then divided again, and any other trace or long id begins a new use.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use needle_model::{CanonicalId, TraceId, UnixNanos};

use super::keys::PID_KEYS;
use super::record_order::RecordRef;
use crate::limits::{
    HUB_IDS_MAX, UNNAMED_CLOCK_ERROR_MAX_NS, WEAK_ID_GAP_IN_PROCESS_NS, WEAK_ID_GAP_NS,
    WEAK_ID_USES_OPEN_MAX,
};

/// How an id is weak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Weakness {
    /// A small number, with or without words.
    Counter,
    /// Words only.
    Placeholder,
}

impl Weakness {
    /// `None` for an id with at least ten digits, or eight characters that look random.
    pub(super) fn of(id: &CanonicalId) -> Option<Weakness> {
        const DIGITS_MIN: usize = 10;
        const RANDOM_MIN: usize = 8;
        let text = match id {
            CanonicalId::Wide(_) => return None,
            // Decimal numbers are in this form, too.
            CanonicalId::Short(bytes) => {
                let number = u64::from_be_bytes(*bytes);
                return (number < 10_u64.pow(DIGITS_MIN as u32 - 1)).then_some(Weakness::Counter);
            }
            CanonicalId::Opaque(text) => text,
        };
        let parts = text.split(|letter: char| !letter.is_alphanumeric());
        let parts: Vec<&str> =
            parts.filter(|part| !is_word(part)).map(|part| part.trim_start_matches('0')).collect();
        let length: usize = parts.iter().map(|part| part.len()).sum();
        let is_decimal = parts.iter().all(|part| part.bytes().all(|byte| byte.is_ascii_digit()));
        match length {
            _ if parts.is_empty() => Some(Weakness::Placeholder),
            _ if length >= if is_decimal { DIGITS_MIN } else { RANDOM_MIN } => None,
            _ => Some(Weakness::Counter),
        }
    }
}

/// Whether an id is a counter or a placeholder.
pub fn is_weak(id: &CanonicalId) -> bool {
    Weakness::of(id).is_some()
}

/// Whether letters look like a word, such as `request`, `NONE` or `notSet`, and not like chance.
fn is_word(part: &str) -> bool {
    const LETTERS_MAX: usize = 15;
    const CAPITALS_MAX: usize = 2;
    const HEX_MIN: usize = 8;
    let capitals = part.chars().filter(|letter| letter.is_uppercase()).count();
    let letters = part.chars().count();
    let is_hex = letters >= HEX_MIN && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    part.chars().all(char::is_alphabetic)
        && letters <= LETTERS_MAX
        && (capitals <= CAPITALS_MAX || capitals == letters)
        && !is_hex
}

/// The process that wrote a record, as far as the record names it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Writer<'a> {
    service: &'a str,
    /// Spans and log records of one process may name it in different ways.
    is_span: bool,
    instance: Option<&'a str>,
    pid: Option<String>,
}

impl<'a> Writer<'a> {
    fn of(record: RecordRef<'a>) -> Writer<'a> {
        let source = record.source();
        let own = match record {
            RecordRef::Span(_) => &[][..],
            RecordRef::Log(log) => &log.attributes,
        };
        let mut attributes = own.iter().chain(source.resource.iter());
        let pid = attributes.find(|(key, _)| PID_KEYS.contains(&key.as_str()));
        Writer {
            service: &source.service,
            is_span: matches!(record, RecordRef::Span(_)),
            instance: source.process.instance.as_deref(),
            pid: pid.map(|(_, pid)| pid.text()),
        }
    }

    /// Whether both are known to be different processes of one service.
    fn is_replica_of(&self, other: &Writer<'_>) -> bool {
        let differ = |a: Option<&str>, b: Option<&str>| a.zip(b).is_some_and(|(a, b)| a != b);
        (self.service, self.is_span) == (other.service, other.is_span)
            && (differ(self.instance, other.instance)
                || differ(self.pid.as_deref(), other.pid.as_deref()))
    }
}

/// Records with a weak id that look like one request.
struct Use<'a> {
    first: Writer<'a>,
    writers: BTreeSet<Writer<'a>>,
    has_trace: bool,
    /// Whether a record has a trace id or a request id that is not weak.
    has_long_id: bool,
    start: UnixNanos,
    end: UnixNanos,
    /// The end of its last span.
    spans_end: Option<UnixNanos>,
}

impl<'a> Use<'a> {
    /// Whether a record that has none of its long ids continues it.
    fn is_continued_by(&self, record: RecordRef<'_>, writer: &Writer<'a>, repeats: bool) -> bool {
        let is_known = self.writers.contains(writer);
        let gap_max_ns = if is_known { WEAK_ID_GAP_IN_PROCESS_NS } else { WEAK_ID_GAP_NS };
        let has_lost_context =
            || writer.service != self.first.service && self.is_running_at(record);
        let is_other = if repeats {
            self.has_long_id && long_ids(record).next().is_some()
        } else {
            self.has_trace && record.trace_id().is_some() && !has_lost_context()
        };
        !writer.is_replica_of(&self.first)
            && record.time().since(self.end) <= gap_max_ns
            && !is_other
    }

    /// Whether a record is written before the last span has ended.
    fn is_running_at(&self, record: RecordRef<'_>) -> bool {
        self.spans_end.is_some_and(|end| record.time().since(end) <= UNNAMED_CLOCK_ERROR_MAX_NS)
    }

    /// Ranks the uses that a record may continue. A callee writes in many requests, so a running
    /// span counts more than its earlier lines.
    fn evidence(&self, record: RecordRef<'_>, writer: &Writer<'a>) -> impl Ord + use<> {
        (self.first == *writer, self.is_running_at(record), self.writers.contains(writer), self.end)
    }
}

/// The number of the use of each record. The records carry the same weak id, and are in time order.
pub(super) fn uses_of(weakness: Weakness, records: &[RecordRef<'_>]) -> Vec<usize> {
    let traces: BTreeSet<TraceId> = records.iter().filter_map(|record| record.trace_id()).collect();
    let ids: BTreeSet<CanonicalId> = records.iter().flat_map(|record| long_ids(*record)).collect();
    let each_alone = || (0..records.len()).collect();
    if weakness == Weakness::Placeholder && (traces.len() > 1 || ids.len() > traces.len() + 1) {
        return each_alone();
    }
    let (numbers, uses) = divide(records, false);
    if uses.len() == 1 && ids.len() <= HUB_IDS_MAX {
        return numbers;
    }
    let (numbers, uses) = divide(records, true);
    if is_constant(&uses) { each_alone() } else { numbers }
}

/// The trace id of a record, and its request ids that are not weak.
fn long_ids(record: RecordRef<'_>) -> impl Iterator<Item = CanonicalId> {
    let of_requests = record.source().ids.iter().filter(|id| Weakness::of(id).is_none()).cloned();
    record.trace_id().map(CanonicalId::of_trace).into_iter().chain(of_requests)
}

/// The number of the use of each record, and the uses. `repeats`: whether the id is known to
/// repeat.
fn divide<'a>(records: &[RecordRef<'a>], repeats: bool) -> (Vec<usize>, Vec<Use<'a>>) {
    let mut uses: Vec<Use<'a>> = Vec::new();
    let mut by_id: HashMap<CanonicalId, usize, ahash::RandomState> = HashMap::default();
    let mut numbers = Vec::with_capacity(records.len());
    for &record in records {
        let writer = Writer::of(record);
        let links = if let RecordRef::Span(span) = record { &span.links[..] } else { &[] };
        let linked = links.iter().filter_map(|link| link.trace_id).map(CanonicalId::of_trace);
        let known = long_ids(record).chain(linked).find_map(|id| by_id.get(&id).copied());
        let found = known.or_else(|| {
            let open = uses.len().saturating_sub(WEAK_ID_USES_OPEN_MAX)..uses.len();
            let continued = open.filter(|&at| uses[at].is_continued_by(record, &writer, repeats));
            continued.max_by_key(|&at| uses[at].evidence(record, &writer))
        });
        let number = found.unwrap_or_else(|| {
            uses.push(Use {
                first: Writer::of(record),
                writers: BTreeSet::new(),
                has_trace: false,
                has_long_id: false,
                start: record.time(),
                end: record.end(),
                spans_end: None,
            });
            uses.len() - 1
        });
        let current = &mut uses[number];
        current.end = current.end.max(record.end());
        current.spans_end = current.spans_end.max(writer.is_span.then(|| record.end()));
        current.has_trace |= record.trace_id().is_some();
        current.writers.insert(writer);
        for id in long_ids(record) {
            current.has_long_id = true;
            by_id.insert(id, number);
        }
        numbers.push(number);
    }
    (numbers, uses)
}

/// Whether a process uses the id again and again within seconds, as it does with the name of a load
/// test. A counter repeats only after a restart.
fn is_constant(uses: &[Use<'_>]) -> bool {
    const REPEATS_MAX: usize = 2;
    let mut last_of: BTreeMap<&Writer<'_>, UnixNanos> = BTreeMap::new();
    let mut repeats = 0;
    for current in uses {
        let last = last_of.insert(&current.first, current.start);
        repeats += usize::from(last.is_some_and(|it| current.start.since(it) <= WEAK_ID_GAP_NS));
    }
    repeats > REPEATS_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_and_words_are_weak_and_long_ids_are_not() {
        let check = |texts: &[&str], expected| {
            for text in texts {
                let id = CanonicalId::of(text).expect("an id");
                assert_eq!(Weakness::of(&id), expected, "{text}");
            }
        };
        let counters = ["42", "req-1a", "req-zik0zj", "1234567", "request-000000000017", "w3-17"];
        check(&counters, Some(Weakness::Counter));
        let words = ["not-set", "NO_REQUEST_ID", "${requestId}", "NotAvailable", "req-z"];
        check(&words, Some(Weakness::Placeholder));
        let long = [
            "req-7f3a9c1e",
            "6f1c2b7e-5d0a-4e55-9a54-0f1f0a3b9c11",
            "1797556323123",
            "job-20261201-0042",
            "web/KqTzPwmXbr-000001",
            "0HN7KQ2V5T1LM:00000001",
            "abcdefab",
        ];
        check(&long, None);
    }
}
