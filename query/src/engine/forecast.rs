//! Finds out early that the scans of a query cannot finish before its deadline.

use std::time::{Duration, Instant};

/// The speed is measured in periods of this fraction of the time that the query has.
const PERIOD_SHARE: u32 = 10;
/// A period is too slow if at its speed the unread rows need so many times the remaining time.
const MARGIN: f64 = 1.25;
/// So many periods in a row must be too slow. The first reads of a scan wait for the store.
const SLOW_PERIODS: u32 = 2;

pub(super) struct Forecast {
    began: Instant,
    deadline: Instant,
    /// The start of the present period, and the rows that had been read then.
    period: (Instant, u64),
    slow_periods: u32,
}

impl Forecast {
    pub(super) fn new(began: Instant, deadline: Instant) -> Forecast {
        Forecast { began, deadline, period: (began, 0), slow_periods: 0 }
    }

    /// Notes the read and the unread rows. If the query should be given up, returns the time that
    /// all of it would take.
    pub(super) fn observe(&mut self, now: Instant, read: u64, unread: u64) -> Option<Duration> {
        let (length, rows) = (now - self.period.0, read - self.period.1);
        if length < (self.deadline - self.began) / PERIOD_SHARE {
            return None;
        }
        // A period in which the query has only waited says nothing about its speed.
        let needed = length.mul_f64(unread as f64 / rows.max(1) as f64);
        let is_slow = rows > 0 && needed > (self.deadline - now).mul_f64(MARGIN);
        self.period = (now, read);
        self.slow_periods = if is_slow { self.slow_periods + 1 } else { 0 };
        (self.slow_periods >= SLOW_PERIODS).then(|| now - self.began + needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a query of 100 seconds is given up, and the seconds that it would take.
    fn given_up(rows: u64, read_by: impl Fn(u64) -> u64) -> Option<(u64, u64)> {
        let began = Instant::now();
        let at = |second| began + Duration::from_secs(second);
        let mut forecast = Forecast::new(began, at(100));
        (1..100).find_map(|second| {
            let read = read_by(second).min(rows);
            Some((second, forecast.observe(at(second), read, rows - read)?.as_secs()))
        })
    }

    #[test]
    fn a_slower_query_is_given_up_earlier() {
        assert_eq!(given_up(1_000, |second| second), Some((20, 1_000)));
        assert_eq!(given_up(111, |second| second), Some((70, 111)));
    }

    #[test]
    fn a_query_that_can_finish_goes_on() {
        assert_eq!(given_up(99, |second| second), None);
        let waits_for_the_store = |second: u64| 1 + second.saturating_sub(40) * 20;
        assert_eq!(given_up(1_000, waits_for_the_store), None);
        assert_eq!(given_up(1_000, |_| 0), None, "its speed is unknown");
    }
}
