//! Decides whose word counts where several parts of a line name its time, level or service.
//!
//! The reader works from the outside in: request, envelope, head, message. Each part *offers* what
//! it found, with the [`Evidence`] for it. An offer fills a gap, or replaces a value with weaker
//! evidence. Of two equal offers the outer one stays.

use std::borrow::Cow;

use needle_storage::model::{Severity, UnixNanos};

use super::entry::{Entry, Level};
use crate::timestamps::TimestampParser;

/// The order of evidence, weakest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// What a tool gives every line that it does not look into: the time at which a collector read
    /// a file, the priority `info` of syslog.
    #[default]
    Default,
    /// What one line seems to say: a level word at its start, the `name` of a logger.
    Guess,
    /// What stands at its place in the settled form of the source. A head with both a time and a
    /// level settles its own form.
    Form,
    /// What a container runtime, syslog or a collector put around the line.
    Envelope,
    /// What the sender states: a field of OTLP, a key such as `level`, a line format of the
    /// settings.
    Stated,
}

impl Evidence {
    /// `?service=` is for records that name no service and have no envelope that does. It beats all
    /// that is read from a text.
    pub(super) const OF_PARAMETER: Evidence = Evidence::Form;

    /// For a level that an envelope gives. systemd gives each line of a service `info`
    /// (systemd.exec, `SyslogLevel=`), logger(1) gives `notice`, and Docker's drivers for syslog
    /// and journald give each line of stderr `err`.
    pub(super) fn of_priority(severity: Severity) -> Evidence {
        match severity {
            Severity::ERROR => Evidence::Guess,
            _ if (Severity::INFO..Severity::WARN).contains(&severity) => Evidence::Default,
            _ => Evidence::Envelope,
        }
    }
}

/// The evidence for what an entry holds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Grounds {
    time: Evidence,
    level: Evidence,
    service: Evidence,
    /// Whether the time was written without a year and a zone, as the older syslog does.
    pub(super) is_time_partial: bool,
    /// Whether the time was read as UTC for want of a zone.
    pub(super) is_zone_assumed: bool,
}

const SECOND_NS: i128 = 1_000_000_000;
/// A line reaches its envelope at most so long after the application has read the clock.
const DELAY_MAX_NS: i128 = 60 * SECOND_NS;
/// An envelope may seem so much earlier than its line: some cut the fraction of the second.
const LEAD_MAX_NS: i128 = 2 * SECOND_NS;

impl<'t> Entry<'t> {
    /// Offers a time, and returns whether it was taken. A time that agrees with that of the
    /// envelope is taken, too: it names the same moment, by the clock of the application.
    pub(crate) fn offer_time(&mut self, time: UnixNanos, evidence: Evidence) -> bool {
        let grounds = &mut self.grounds;
        let is_taken = self.time.is_none_or(|known| {
            evidence > grounds.time
                || grounds.time == Evidence::Envelope
                    && (agrees(known, time)
                        || grounds.is_time_partial && agrees_but_for_zone(known, time))
        });
        if is_taken {
            // No second time within the line moves the record again.
            let is_refined = self.time.is_some() && grounds.time == Evidence::Envelope;
            grounds.time = if is_refined { Evidence::Stated } else { evidence };
            // A time that the envelope has confirmed rests on the zone of the envelope.
            grounds.is_zone_assumed &= self.time.is_some_and(|known| agrees(known, time));
            self.time = Some(time);
        }
        is_taken
    }

    /// Notes whether the zone of the time was assumed. Called after each part of a line is read.
    pub(super) fn note_zone(&mut self, times: &TimestampParser<'_>) {
        self.grounds.is_zone_assumed |=
            times.take_assumed().is_some_and(|it| self.time == Some(it));
    }

    /// Offers a level, and returns whether it was taken.
    pub(super) fn offer_level(&mut self, level: Level<'t>, evidence: Evidence) -> bool {
        let is_taken = self.level.is_none() || evidence > self.grounds.level;
        if is_taken {
            (self.level, self.grounds.level) = (Some(level), evidence);
        }
        is_taken
    }

    /// Offers a service, and returns whether it was taken.
    pub(crate) fn offer_service(&mut self, service: Cow<'t, str>, evidence: Evidence) -> bool {
        let is_taken = self.service.is_none() || evidence > self.grounds.service;
        if is_taken {
            (self.service, self.grounds.service) = (Some(service), evidence);
        }
        is_taken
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
}

fn agrees(envelope: UnixNanos, line: UnixNanos) -> bool {
    (-LEAD_MAX_NS..=DELAY_MAX_NS).contains(&(i128::from(envelope.0) - i128::from(line.0)))
}

/// Whether two times agree in some year and some zone.
fn agrees_but_for_zone(envelope: UnixNanos, line: UnixNanos) -> bool {
    const QUARTER_NS: i128 = 900 * SECOND_NS;
    const DAY_NS: i128 = 96 * QUARTER_NS;
    const YEAR_NS: i128 = 365 * DAY_NS + DAY_NS / 4;
    let delay = i128::from(envelope.0) - i128::from(line.0);
    // Leap days move a date by less than a day, and a zone by less than another.
    let is_same_date = (delay + 2 * DAY_NS).rem_euclid(YEAR_NS) <= 4 * DAY_NS;
    is_same_date && (delay + LEAD_MAX_NS).rem_euclid(QUARTER_NS) <= LEAD_MAX_NS + DELAY_MAX_NS
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_796_126_400;

    fn at(seconds: u64) -> UnixNanos {
        UnixNanos(seconds * 1_000_000_000)
    }

    #[test]
    fn an_offer_fills_a_gap_or_beats_weaker_evidence() {
        let mut entry = Entry::default();
        assert!(entry.offer_service("file".into(), Evidence::Default));
        assert!(entry.offer_service("flag".into(), Evidence::OF_PARAMETER));
        assert!(!entry.offer_service("logger".into(), Evidence::Guess));
        assert!(!entry.offer_service("head".into(), Evidence::Form));
        assert!(entry.offer_service("container".into(), Evidence::Envelope));
        assert!(entry.offer_service("key".into(), Evidence::Stated));
        assert!(!entry.offer_service("inner key".into(), Evidence::Stated));
        assert_eq!(entry.service.as_deref(), Some("key"));
    }

    #[test]
    fn the_time_of_a_line_counts_only_where_it_agrees_with_its_envelope() {
        let is_taken = |line: u64, is_time_partial: bool| {
            let mut entry = Entry::default();
            entry.offer_time(at(NOON), Evidence::Envelope);
            entry.grounds.is_time_partial = is_time_partial;
            entry.offer_time(at(line), Evidence::Form)
        };
        assert!(is_taken(NOON - 3, false) && is_taken(NOON + 1, false));
        assert!(!is_taken(NOON - 3_600, false) && !is_taken(NOON + 30, false));
        assert!(is_taken(NOON - 3_600, true) && is_taken(NOON - 365 * 86_400 + 7_200, true));
        assert!(!is_taken(NOON - 3_500, true) && !is_taken(NOON - 30 * 86_400, true));
    }
}
