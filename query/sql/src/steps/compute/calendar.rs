//! Divides time into buckets. Times are nanoseconds since the epoch.

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use serde::{Deserialize, Serialize};

const SECOND_NS: i64 = 1_000_000_000;
const HOUR_NS: i64 = 3_600 * SECOND_NS;
const DAY_NS: i64 = 24 * HOUR_NS;

/// Buckets that begin where the local time is a multiple of their width, or `offset_ns` later.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Calendar {
    pub(crate) width_ns: i64,
    #[serde(default)]
    pub(crate) offset_ns: i64,
    #[serde(with = "jiff::fmt::serde::tz::required")]
    pub(crate) zone: TimeZone,
}

impl Calendar {
    /// The start of the bucket that contains a time.
    pub(crate) fn start_of(&self, time: i64) -> i64 {
        self.multiple_before(time.saturating_sub(self.offset_ns)).saturating_add(self.offset_ns)
    }

    pub(crate) fn is_aligned(&self) -> bool {
        self.offset_ns == 0
    }

    fn multiple_before(&self, time: i64) -> i64 {
        let offset = self.zone_offset_ns(time);
        let local = time.saturating_add(offset);
        let local_start = local.saturating_sub(local.rem_euclid(self.width_ns));
        let start = local_start.saturating_sub(offset);
        // An hour that the clocks repeat is a bucket again, but a day is not.
        if self.width_ns < DAY_NS && self.zone_offset_ns(start) == offset {
            return start;
        }
        let civil = Offset::UTC.to_datetime(timestamp(local_start));
        let first = self.zone.to_timestamp(civil).ok().map(|start| start.as_nanosecond());
        let first = first.and_then(|start| i64::try_from(start).ok()).unwrap_or(start);
        if first <= time {
            return first;
        }
        // The clocks have skipped the start, so the bucket begins with their change.
        let change = self.zone.preceding(timestamp(time.saturating_add(1))).next();
        change
            .and_then(|change| i64::try_from(change.timestamp().as_nanosecond()).ok())
            .unwrap_or(start)
    }

    /// The end of the bucket with this start.
    pub(crate) fn end_of(&self, start: i64) -> i64 {
        let mut later = start.saturating_add(self.width_ns);
        while self.start_of(later) <= start {
            if later == i64::MAX {
                return later;
            }
            later = later.saturating_add(self.width_ns.min(HOUR_NS));
        }
        let mut end = self.start_of(later);
        while self.start_of(end - 1) > start {
            end = self.start_of(end - 1);
        }
        end
    }

    /// The starts of the buckets from that of one time on, up to another time.
    pub(crate) fn starts(&self, from: i64, until: i64) -> impl Iterator<Item = i64> {
        let starts =
            std::iter::successors(Some(self.start_of(from)), |start| Some(self.end_of(*start)));
        starts.take_while(move |start| *start < until)
    }

    /// Whether the clocks do not change between two times.
    pub(crate) fn is_even(&self, from: i64, to: i64) -> bool {
        let change = self.zone.following(timestamp(from)).next();
        change.is_none_or(|change| change.timestamp() > timestamp(to))
    }

    /// In a zone whose clocks never change: what makes the start of a bucket a multiple.
    pub(super) fn fixed_offset_ns(&self) -> Option<i64> {
        Some(i64::from(self.zone.to_fixed_offset().ok()?.seconds()) * SECOND_NS - self.offset_ns)
    }

    fn zone_offset_ns(&self, time: i64) -> i64 {
        i64::from(self.zone.to_offset(timestamp(time)).seconds()) * SECOND_NS
    }
}

fn timestamp(time: i64) -> Timestamp {
    Timestamp::from_nanosecond(time.into()).expect("64 bits of nanoseconds are within 9999 years")
}

/// The buckets of a time range, and the time that each of them covers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Windows {
    pub(crate) calendar: Calendar,
    /// How far a bucket reaches back from its end, if not to its start.
    pub(crate) over_ns: Option<i64>,
    /// The range whose buckets are shown.
    pub(crate) shown: std::ops::Range<i64>,
    /// The earliest time that is read.
    pub(crate) read_from: i64,
}

impl Windows {
    /// The seconds that the bucket with this start covers of the time that is read.
    pub(crate) fn seconds(&self, start: i64) -> f64 {
        let end = self.calendar.end_of(start);
        // A range that ends now also has the rows of clocks that are ahead.
        let until = if start < self.shown.end { end.min(self.shown.end) } else { end };
        let start = self.over_ns.map_or(start, |over_ns| end.saturating_sub(over_ns));
        until.saturating_sub(start.max(self.read_from)) as f64 / 1e9
    }

    /// The starts of the shown buckets from one start on, up to another.
    pub(crate) fn starts(&self, first: i64, until: i64) -> impl Iterator<Item = i64> {
        let until = if self.shown.is_empty() { i64::MIN } else { until.min(self.shown.end) };
        self.calendar.starts(first.max(self.shown.start), until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hours of the buckets of two days, where they differ from the width.
    fn odd_hours(zone: &str, from: &str, width_hours: i64) -> Vec<f64> {
        let calendar = Calendar {
            width_ns: width_hours * HOUR_NS,
            offset_ns: 0,
            zone: TimeZone::get(zone).unwrap(),
        };
        let from = i64::try_from(from.parse::<Timestamp>().unwrap().as_nanosecond()).unwrap();
        let starts: Vec<i64> = calendar.starts(from, from + 3 * DAY_NS).collect();
        for time in (from..from + 2 * DAY_NS).step_by(600 * SECOND_NS as usize) {
            let start = starts[starts.partition_point(|start| *start <= time) - 1];
            assert_eq!(calendar.start_of(time), start, "{zone} at {}", timestamp(time));
        }
        let hours = starts.windows(2).map(|pair| (pair[1] - pair[0]) as f64 / HOUR_NS as f64);
        hours.filter(|hours| *hours != width_hours as f64).collect()
    }

    #[test]
    fn buckets_follow_the_clocks_of_a_zone() {
        let none: [f64; 0] = [];
        assert_eq!(odd_hours("Europe/Berlin", "2026-03-28T00:00Z", 24), [23.0]);
        assert_eq!(odd_hours("Europe/Berlin", "2026-10-24T00:00Z", 24), [25.0]);
        assert_eq!(odd_hours("Europe/Berlin", "2026-10-24T00:00Z", 6), [7.0]);
        assert_eq!(odd_hours("Europe/Berlin", "2026-10-24T00:00Z", 1), none);
        assert_eq!(odd_hours("Europe/Berlin", "2026-03-28T00:00Z", 1), none);
        assert_eq!(odd_hours("Europe/Berlin", "2026-03-28T00:00Z", 2), [1.0]);
        // These clocks skip midnight, repeat it, and change by half an hour.
        assert_eq!(odd_hours("America/Havana", "2026-03-07T12:00Z", 24), [23.0]);
        assert_eq!(odd_hours("America/Havana", "2026-10-31T12:00Z", 24), [25.0]);
        assert_eq!(odd_hours("Australia/Lord_Howe", "2026-10-03T00:00Z", 1), [0.5]);
        assert_eq!(odd_hours("Australia/Lord_Howe", "2026-04-04T00:00Z", 1), [1.5]);
    }
}
