//! Settles which envelopes the lines of a body have, and takes them off.

use std::collections::HashMap;

use super::{COMPOSE, CRI, Clock, Envelope, Sign, syslog};
use crate::lines::fields::entry::Entry;
use crate::lines::fields::evidence::Evidence;
use crate::lines::fields::unordered::{SOURCE_HASHER, hash_fields};
use crate::lines::head::{self, Head};
use crate::timestamps::{LocalClock, TimestampParser};

/// As many envelopes are taken off one by one.
const ENVELOPES_MAX: usize = 3;
/// So many lines of a body tell which envelopes it has.
const SAMPLE_LINES_MAX: usize = 256;

/// The key of the source of lines without an envelope.
pub(crate) const BARE_SOURCE: u64 = 0;

/// The clock of each host that sends syslog. A relay mixes the messages of several zones.
pub(crate) type HostClocks<'t> = HashMap<&'t str, LocalClock, ahash::RandomState>;

/// All envelopes of a line, as one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Opened {
    /// The kind of the outermost; empty without one.
    pub(crate) name: &'static str,
    /// The hash of all that tells the lines of one process from those of others.
    pub(crate) source: u64,
    /// The line goes on in the next of the same source.
    pub(crate) is_part: bool,
    /// Every record has an envelope of its own.
    pub(crate) of_records: bool,
    /// Whether they name a program and not its process, so that a source may be several writers.
    pub(crate) lacks_process: bool,
    /// Where the line within begins.
    pub(crate) inner: usize,
}

impl Opened {
    /// These envelopes with a further one within them.
    fn and(self, next: &Envelope<'_>) -> Opened {
        let is_named = !next.source.is_empty() || !next.stream.is_empty();
        Opened {
            name: if self.name.is_empty() { next.name } else { self.name },
            source: match is_named {
                true => SOURCE_HASHER.hash_one((self.source, next.source, next.stream)),
                false => self.source,
            },
            is_part: next.is_part,
            of_records: next.of_records,
            lacks_process: next.of_records && matches!(next.stream, "" | "-"),
            inner: self.inner + next.inner,
        }
    }
}

/// Takes the envelopes off a line, and offers what they say to the entry. `accepts` decides on the
/// outermost; one within another must be certain. What a container runtime has wrapped stays whole,
/// because it may be only a part of a line.
pub(crate) fn open<'t>(
    line: &'t str,
    accepts: impl Fn(&Envelope<'t>) -> bool,
    entry: &mut Entry<'t>,
    times: &TimestampParser<'_>,
) -> Opened {
    let mut all = Opened::default();
    for _ in 0..ENVELOPES_MAX {
        let is_accepted =
            |next: &Envelope<'t>| accepts(next) && (all.inner == 0 || next.sign == Sign::Certain);
        let Some(next) = super::open_if(&line[all.inner..], times, is_accepted) else {
            break;
        };
        // A priority shows a message of the protocol. Daemons leave it out of their files.
        let is_syslog_message = next.name.starts_with("syslog")
            && line[all.inner..].starts_with('<')
            && entry.stamp().is_none();
        all = all.and(&next);
        let is_runtime = next.name == CRI;
        offer(next, entry, times);
        if is_syslog_message {
            let is_zone_assumed = entry.grounds.is_zone_assumed;
            entry.grounds.yield_to_line(false);
            entry.grounds.is_zone_assumed = is_zone_assumed;
        }
        if is_runtime {
            break;
        }
    }
    all
}

/// Takes the header off a message that is known to be syslog, and offers what it says to the entry.
pub(crate) fn open_syslog<'t>(
    message: &'t str,
    entry: &mut Entry<'t>,
    clocks: &mut HostClocks<'t>,
    times: &TimestampParser<'_>,
) -> Opened {
    let is_syslog = |it: &Envelope<'_>| it.name.starts_with("syslog") && it.sign >= Sign::Likely;
    let header =
        super::open_if(message, times, is_syslog).or_else(|| syslog::bare_priority(message));
    let Some(mut header) = header else { return Opened { of_records: true, ..Opened::default() } };
    if header.time.is_none() && !header.of_records {
        syslog::add_program(&mut header, message);
    }
    let mut opened = Opened::default().and(&header);
    opened.source = SOURCE_HASHER.hash_one((opened.source, &header.service));
    opened.of_records = true;
    // A message is sent when it is written, so its arrival tells the zone that RFC 3164 lacks.
    let host = if header.host.is_empty() { header.source } else { header.host };
    times.sent_at_once(clocks.entry(host).or_default(), || offer(header, entry, times));
    entry.grounds.yield_to_line(false);
    opened
}

/// Offers what the prefix of a format says, which has this length and stands within `outer`.
pub(crate) fn open_prefix<'t>(
    outer: Opened,
    (head, length): (Head<'t>, usize),
    entry: &mut Entry<'t>,
    times: &TimestampParser<'_>,
) -> Opened {
    let Head { time, level, service, fields, .. } = head;
    let source = SOURCE_HASHER.hash_one((outer.source, service, hash_fields(fields.iter())));
    // A tool stamps a line, but gives each the same level.
    let _ = level.map(|level| entry.offer_level(level, Evidence::Default));
    let service = service.map(Into::into);
    offer(
        Envelope { time, clock: Clock::Local, service, fields, ..Envelope::default() },
        entry,
        times,
    );
    let name = if outer.name.is_empty() { "prefix" } else { outer.name };
    Opened { name, source, inner: outer.inner + length, ..Opened::default() }
}

fn offer<'t>(envelope: Envelope<'t>, entry: &mut Entry<'t>, times: &TimestampParser<'_>) {
    let Envelope { time, clock, level, service, fields, .. } = envelope;
    let time = time.and_then(|text| times.within(entry.stamp(), || times.leading(text)));
    if time.is_some_and(|leading| entry.offer_time(leading.time, clock.evidence())) {
        entry.grounds.is_time_partial = clock == Clock::Local;
    }
    entry.note_zone(times);
    if let Some(level) = level {
        let evidence = Evidence::of_priority(level.severity);
        entry.offer_level(level, evidence);
    }
    if let Some(service) = service {
        entry.offer_service(service, Evidence::Envelope);
    }
    entry.add_fields(fields);
}

/// What the first lines of a body show of its envelopes.
#[derive(Debug, Default)]
pub(crate) struct EnvelopeVotes<'t> {
    /// Lines that begin with the head of a logger, and have no envelope.
    bare: usize,
    kinds: Vec<KindVotes>,
    /// The hosts of the lines that are syslog.
    hosts: Vec<&'t str>,
}

#[derive(Debug, Default)]
struct KindVotes {
    name: &'static str,
    /// Whether a line has this kind at least likely.
    is_seen: bool,
    /// Those of them that have a time, or the head of a logger within.
    records: usize,
}

impl<'t> EnvelopeVotes<'t> {
    pub(crate) fn of(text: &'t str, times: &TimestampParser<'_>) -> EnvelopeVotes<'t> {
        let mut votes = EnvelopeVotes::default();
        let (mut hosts, mut doubtful_hosts) = (Vec::new(), Vec::new());
        let (mut names, mut others) = (Vec::new(), 0);
        let has_head = |text| {
            let head = head::guess(text, times);
            head.time.is_some() && !head.is_time_doubtful || head.shape.has_level_and_logger()
        };
        for line in text.lines().take(SAMPLE_LINES_MAX).filter(|it| !it.starts_with('\t')) {
            match super::open(line, times) {
                Some(envelope) if envelope.sign > Sign::Possible => {
                    let kind = votes.kind(envelope.name);
                    kind.is_seen = true;
                    kind.records +=
                        usize::from(envelope.time.is_some() || has_head(&line[envelope.inner..]));
                    hosts.push((envelope.host, envelope.sign, envelope.name));
                }
                Some(envelope) if !envelope.host.is_empty() => {
                    let has_month =
                        envelope.time.is_some_and(|it| it.starts_with(char::is_alphabetic));
                    doubtful_hosts.push((envelope.host, has_month || !envelope.stream.is_empty()));
                }
                Some(envelope) if envelope.name == COMPOSE => names.push(envelope.source),
                _ => {
                    votes.bare += usize::from(has_head(line));
                    others += usize::from(!line.is_empty());
                }
            }
        }
        // Containers write again and again; the rows of a table have different names.
        names.sort_unstable();
        if names.len() > 4 * others && names.windows(2).any(|pair| pair[0] == pair[1]) {
            votes.kind(COMPOSE).is_seen = true;
        }
        let is_known = |host: &str| hosts.iter().any(|(known, ..)| *known == host);
        let others: Vec<_> = doubtful_hosts.iter().filter(|(host, _)| !is_known(host)).collect();
        // The one word behind the time of syslog in every line is a host.
        match others[..] {
            [(host, _), _, ..]
                if votes.bare == 0 && others.iter().all(|it| **it == (*host, true)) =>
            {
                votes.hosts.push(host);
            }
            _ => votes.bare += others.len(),
        }
        hosts.retain(|(_, sign, name)| *sign == Sign::Certain || !votes.is_outvoted(name));
        votes.hosts.extend(hosts.into_iter().map(|(host, ..)| host));
        votes.hosts.retain(|host| !host.is_empty());
        votes.hosts.sort_unstable();
        votes.hosts.dedup();
        votes
    }

    fn kind(&mut self, name: &'static str) -> &mut KindVotes {
        let at = self.kinds.iter().position(|kind| kind.name == name).unwrap_or_else(|| {
            self.kinds.push(KindVotes { name, ..KindVotes::default() });
            self.kinds.len() - 1
        });
        &mut self.kinds[at]
    }

    /// Whether the body has records of a logger without an envelope.
    pub(crate) fn has_bare_records(&self) -> bool {
        self.bare > 0
    }

    /// Whether such records outnumber those of this kind. Then its lines are text within records.
    fn is_outvoted(&self, name: &str) -> bool {
        let kind = self.kinds.iter().find(|kind| kind.name == name);
        self.bare > 0 && kind.is_none_or(|kind| kind.records <= self.bare)
    }

    /// Whether a line of this body has an envelope that is not certain.
    pub(crate) fn accepts(&self, envelope: &Envelope<'_>) -> bool {
        let is_seen = || self.kinds.iter().any(|kind| kind.name == envelope.name && kind.is_seen);
        self.hosts.binary_search(&envelope.host).is_ok()
            || !self.is_outvoted(envelope.name)
                && (envelope.sign > Sign::Possible || envelope.host.is_empty() && is_seen())
    }
}
