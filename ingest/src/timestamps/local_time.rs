//! Takes the zone of a time from its envelope. A container runtime stamps a line right after the
//! program has written it. If the two times differ by the offset of a zone and a small delay, the
//! program writes local time.
//!
//! ```text
//! 2026-12-01T10:00:00.125Z stdout F 2026-12-01 18:00:00.123 INFO ...    stands at 10:00:00.123Z
//! ```

use std::ops::RangeInclusive;

use needle_storage::model::UnixNanos;

use super::TimestampParser;
use super::partial::CLOCKS_NS;

const SECOND_NS: i64 = 1_000_000_000;
const QUARTER_NS: i64 = 900 * SECOND_NS;
/// An envelope that has no fraction of a second seems to be earlier than its line.
const EARLY_NS_MAX: i64 = 2 * SECOND_NS;
/// The delay of a line that shows a new offset. A line that was shipped late looks like one from a
/// zone further west, so this is short.
const PROMPT_NS_MAX: i64 = 5 * SECOND_NS;
/// The delay of a line where the offset is beyond doubt: programs buffer their output.
const DELAY_NS_MAX: i64 = 300 * SECOND_NS;
/// How fast the clock of a host west of UTC may be. Its lines also look like late ones.
const FAST_WEST_NS_MAX: i64 = 60 * SECOND_NS;
/// The offsets of zones reach from -12 to +14 hours.
const WEST_QUARTERS_MAX: i64 = 12 * 4;
const EAST_QUARTERS_MAX: i64 = 14 * 4;
/// The offsets that are no whole hours, from the Marquesas to the Chatham Islands (tzdata 2025).
const ODD_QUARTERS: [i64; 13] = [-38, -14, -10, 14, 18, 22, 23, 26, 35, 38, 42, 51, 55];

/// How the times of a request, or of a host, relate to their envelopes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LocalClock {
    /// The last difference that was a zone's, in quarters of an hour.
    quarters: i64,
    /// The times that fitted their envelope, less those that did not.
    fits: i64,
}

/// The quarters of an hour that a time is ahead of its envelope, and the delay that remains.
fn difference(time: UnixNanos, envelope: UnixNanos) -> (i64, i64) {
    let ahead = time.since(envelope);
    let quarters = ahead.saturating_add(QUARTER_NS / 2).div_euclid(QUARTER_NS);
    (quarters, quarters.saturating_mul(QUARTER_NS).saturating_sub(ahead))
}

fn is_zone(quarters: i64) -> bool {
    (-WEST_QUARTERS_MAX..=EAST_QUARTERS_MAX).contains(&quarters)
        && (quarters % 4 == 0 || ODD_QUARTERS.contains(&quarters))
}

/// The offset of the zone in which a clock shows a moment, in seconds. The clock may have been read
/// so many seconds before that moment.
pub(crate) fn zone_offset(
    clock: UnixNanos,
    moment: UnixNanos,
    delay_seconds: RangeInclusive<i64>,
) -> Option<i32> {
    let (quarters, delay) = difference(clock, moment);
    let fits = is_zone(quarters) && delay_seconds.contains(&(delay / SECOND_NS));
    fits.then(|| (quarters * 900) as i32)
}

/// Whether a time is that of its envelope, apart from a small delay.
pub(super) fn is_prompt(time: UnixNanos, envelope: UnixNanos) -> bool {
    (-EARLY_NS_MAX..=PROMPT_NS_MAX).contains(&envelope.since(time))
}

impl TimestampParser<'_> {
    /// The time of the envelope, if one was written.
    pub(super) fn stamped(&self) -> Option<UnixNanos> {
        self.envelope.get().filter(|envelope| *envelope != self.arrival)
    }

    /// Reads a time that a host wrote when it sent the message, so the arrival is its envelope.
    /// `clock` is what the other messages of that host have shown.
    pub(crate) fn sent_at_once(&self, clock: &mut LocalClock, read: impl FnOnce()) {
        let of_request = self.seen.local_clock.replace(*clock);
        self.within(Some(self.arrival), read);
        *clock = self.seen.local_clock.replace(of_request);
    }

    /// The true instant of a time that was read in an assumed zone, if its envelope shows it.
    /// `offset_seconds` is that zone's, if the time names one.
    pub(super) fn local_time(
        &self,
        time: UnixNanos,
        offset_seconds: Option<i32>,
    ) -> Option<UnixNanos> {
        let (quarters, delay) = difference(time, self.envelope.get()?);
        let clock = self.seen.local_clock.get();
        let is_late = delay > PROMPT_NS_MAX || clock.fits < 0;
        let is_known = quarters == 0 || quarters == clock.quarters;
        let offset =
            || quarters + i64::from(offset_seconds.unwrap_or_else(|| self.offset_at(time))) / 900;
        let is_west = || {
            let offset = offset();
            offset >= -WEST_QUARTERS_MAX && (offset > 0 || is_zone(offset))
        };
        // The arrival is from the clock of another machine.
        let may_be_fast = self.stamped().is_none() && quarters != 0 && is_zone(offset());
        let fast_max = if quarters > 0 { CLOCKS_NS } else { FAST_WEST_NS_MAX };
        let early_max = if may_be_fast { fast_max } else { EARLY_NS_MAX };
        let fits = (-early_max..=DELAY_NS_MAX).contains(&delay)
            && match quarters {
                _ if is_known => true,
                // No delay puts a line ahead of its envelope.
                1.. => offset() <= EAST_QUARTERS_MAX,
                _ => !is_late && is_west(),
            };
        self.seen.local_clock.set(LocalClock {
            quarters: if fits && quarters != 0 { quarters } else { clock.quarters },
            fits: clock.fits + if fits { 1 } else { -1 },
        });
        fits.then(|| time.0.checked_add_signed(-quarters * QUARTER_NS).map(UnixNanos)).flatten()
    }
}
