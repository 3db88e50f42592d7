//! Decides whose word counts where several parts of a line name its time, level or service.
//!
//! The reader works from the outside in: request, envelope, head, message. Each part *offers* what
//! it found, with the [`Evidence`] for it. An offer fills a gap, or replaces a value with weaker
//! evidence. Of two equal offers the outer one stays.

use needle_storage::model::{Severity, UnixNanos};

/// The order of evidence, weakest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// What a tool gives every line that it does not look into: the time at which a collector read
    /// a file, the priority `info` of syslog.
    #[default]
    Default,
    /// What one line seems to say: a level word at its start, the `name` of a logger.
    Guess,
    /// What stands at its place in a layout of the source, or in a head with both a time and a
    /// level.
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
    pub(crate) const OF_PARAMETER: Evidence = Evidence::Form;

    /// Offers a value to a slot that has this evidence, and returns whether it was taken.
    pub(crate) fn offer<T>(&mut self, slot: &mut Option<T>, value: T, evidence: Evidence) -> bool {
        let is_taken = slot.is_none() || evidence > *self;
        if is_taken {
            (*slot, *self) = (Some(value), evidence);
        }
        is_taken
    }

    /// For a level that an envelope gives. systemd gives each line of a service `info`
    /// (systemd.exec, `SyslogLevel=`), logger(1) gives `notice`, and Docker's drivers for syslog
    /// and journald give each line of stderr `err`.
    pub(crate) fn of_priority(severity: Severity) -> Evidence {
        match severity {
            Severity::ERROR => Evidence::Guess,
            _ if (Severity::INFO..Severity::WARN).contains(&severity) => Evidence::Default,
            _ => Evidence::Envelope,
        }
    }
}

/// The evidence for what an entry holds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grounds {
    pub(crate) time: Evidence,
    pub(crate) level: Evidence,
    pub(crate) service: Evidence,
    /// Whether the time was written without a year and a zone, as the older syslog does.
    pub(crate) is_time_partial: bool,
    /// Whether the time of a line counts before that of its envelope, also if they disagree.
    pub(crate) does_envelope_yield: bool,
    /// Whether a shipper has stamped the line long after it was written.
    pub(crate) is_stamped_late: bool,
    /// Whether nobody has stated the zone of the time.
    pub(crate) is_zone_assumed: bool,
    /// What the clock of such a time shows, as if that were UTC.
    pub(crate) clock: Option<UnixNanos>,
}

const SECOND_NS: i128 = 1_000_000_000;
/// A line reaches its envelope at most so long after the application has read the clock.
const DELAY_MAX_NS: i128 = 60 * SECOND_NS;
/// An envelope may seem so much earlier than its line: some cut the fraction of the second.
const LEAD_MAX_NS: i128 = 2 * SECOND_NS;

impl Grounds {
    /// Makes what a protocol says count less than the line within it, unless it is stated.
    pub(crate) fn yield_to_line(&mut self, is_time_stated: bool) {
        for evidence in [&mut self.level, &mut self.service] {
            *evidence = match evidence {
                Evidence::Default | Evidence::Guess => Evidence::Default,
                Evidence::Form | Evidence::Envelope => Evidence::Guess,
                Evidence::Stated => Evidence::Stated,
            };
        }
        if !is_time_stated {
            self.time = Evidence::Envelope;
            self.does_envelope_yield = true;
            self.is_zone_assumed = false;
        }
    }

    /// Makes the time of the envelope one that only fills a gap.
    pub(crate) fn set_stamped_late(&mut self) {
        self.time = Evidence::Default;
        self.does_envelope_yield = false;
        self.is_stamped_late = true;
    }

    /// Offers a time. One that agrees with that of the envelope is taken, too: it names the
    /// same moment, by the clock of the application. No further time moves the record again.
    pub(crate) fn offer_time(
        &mut self,
        slot: &mut Option<UnixNanos>,
        time: UnixNanos,
        evidence: Evidence,
    ) -> bool {
        let envelope = slot.filter(|_| self.time == Evidence::Envelope);
        let is_near = envelope.is_some_and(|envelope| agrees(envelope, time));
        let is_same_moment = is_near
            || self.is_time_partial && envelope.is_some_and(|it| agrees_but_for_zone(it, time));
        // An envelope whose own zone is assumed cannot correct the zone of such a line.
        self.does_envelope_yield &= !(is_same_moment && self.is_zone_assumed);
        let is_confirmed = is_same_moment
            || self.does_envelope_yield && envelope.is_some() && evidence >= Evidence::Form;
        let is_taken =
            self.time.offer(slot, time, if is_confirmed { Evidence::Stated } else { evidence });
        // A time that the envelope has confirmed rests on the zone of the envelope.
        self.is_zone_assumed &= is_near || !is_taken;
        is_taken
    }
}

/// Whether the time of a line names the same moment as that of its envelope.
pub(crate) fn agrees(envelope: UnixNanos, line: UnixNanos) -> bool {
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
        let (mut known, mut service) = (Evidence::default(), None);
        let offers = [
            ("file", Evidence::Default),
            ("flag", Evidence::OF_PARAMETER),
            ("logger", Evidence::Guess),
            ("head", Evidence::Form),
            ("container", Evidence::Envelope),
            ("key", Evidence::Stated),
            ("inner key", Evidence::Stated),
        ];
        let taken = offers.iter().filter(|(name, it)| known.offer(&mut service, *name, *it));
        assert_eq!(
            taken.map(|(name, _)| *name).collect::<Vec<_>>(),
            ["file", "flag", "container", "key"]
        );
    }

    #[test]
    fn the_time_of_a_line_counts_only_where_it_agrees_with_its_envelope() {
        let is_taken = |line: u64, is_time_partial: bool| {
            let mut grounds =
                Grounds { time: Evidence::Envelope, is_time_partial, ..Grounds::default() };
            grounds.offer_time(&mut Some(at(NOON)), at(line), Evidence::Form)
        };
        assert!(is_taken(NOON - 3, false) && is_taken(NOON + 1, false));
        assert!(!is_taken(NOON - 3_600, false) && !is_taken(NOON + 30, false));
        assert!(is_taken(NOON - 3_600, true) && is_taken(NOON - 365 * 86_400 + 7_200, true));
        assert!(!is_taken(NOON - 3_500, true) && !is_taken(NOON - 30 * 86_400, true));
    }
}
