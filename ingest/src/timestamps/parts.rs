//! Holds the parts of a time as they are written: date, clock and zone.

use needle_storage::model::UnixNanos;

use super::scan::Scan;
use super::zones::ZoneName;

/// A time as it is written. What is not there is found out by [`super::TimestampParser`].
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Written {
    pub(super) date: WrittenDate,
    pub(super) hour: u8,
    pub(super) minute: u8,
    pub(super) second: u8,
    pub(super) nanos: u32,
    pub(super) offset_seconds: Option<i32>,
    /// The name that the offset comes from.
    pub(super) zone_name: Option<ZoneName>,
    /// Where the clock ends, if a blank parts the zone from it: such a zone may be the first word
    /// of the message.
    pub(super) before_zone: Option<usize>,
    /// The hour as it is written and where the clock ends, if a blank parts `AM` or `PM` from it.
    pub(super) before_half: Option<(u8, usize)>,
    /// A number since 1970, which says all of it.
    pub(super) epoch: Option<UnixNanos>,
    /// The letter that glog and its relatives write before the date.
    pub(super) level: Option<u8>,
    /// Where the name of an area begins, such as `Europe/Berlin`; it ends at `end`.
    pub(super) area: Option<usize>,
    /// Where the text behind it begins.
    pub(super) end: usize,
}

impl Written {
    pub(super) fn lacks_year(&self) -> bool {
        self.epoch.is_none() && matches!(self.date, WrittenDate::MonthDay(..) | WrittenDate::None)
    }

    /// The time if what looks like its half of the day belongs to the message.
    pub(super) fn without_half(self) -> Written {
        let (hour, end) = self.before_half.unwrap_or((self.hour, self.end));
        Written { hour, end, before_half: None, area: None, ..self.without_zone() }
    }

    /// The time if what looks like its zone belongs to the message.
    pub(super) fn without_zone(self) -> Written {
        let end = self.before_zone.unwrap_or(self.end);
        Written { offset_seconds: None, zone_name: None, before_zone: None, end, ..self }
    }
}

/// The date before or behind a clock.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum WrittenDate {
    /// Only a clock.
    #[default]
    None,
    /// `Dec 18`
    MonthDay(u8, u8),
    YearMonthDay(i32, u8, u8),
    /// `2026-352`
    YearDay(i32, u16),
    /// `05/06/2026`, `17/06/09`: which of them is the month is not written, of two digits also not
    /// which is the year.
    Numbers(u8, u8, u16),
}

impl WrittenDate {
    pub(super) fn numbers(self) -> Option<[u16; 3]> {
        if let WrittenDate::Numbers(first, second, third) = self {
            Some([first.into(), second.into(), third])
        } else {
            None
        }
    }
}

pub(super) fn date_of(year: i32, month: u8, day: u8) -> Option<WrittenDate> {
    let is_date =
        (1970..2263).contains(&year) && (1..=12).contains(&month) && (1..=31).contains(&day);
    is_date.then_some(WrittenDate::YearMonthDay(year, month, day))
}

pub(super) fn month_day(month: u8, day: u8) -> Option<WrittenDate> {
    ((1..=12).contains(&month) && (1..=31).contains(&day))
        .then_some(WrittenDate::MonthDay(month, day))
}

/// ctime and date(1) put the year last. What stands between the clock and the year is a zone.
pub(super) fn with_year_behind(scan: &mut Scan<'_>, written: Written) -> Written {
    scan.at = written.end;
    if let WrittenDate::MonthDay(month, day) = written.date
        && scan.skip(b' ')
        && let Some((year @ 1970..2200, 4)) = scan.number(4)
        && scan
            .peek()
            .is_none_or(|byte| matches!(byte, b' ' | b']' | b')' | b',' | b':' | b'"' | b'\t'))
        && let Some(date) = date_of(year as i32, month, day)
    {
        return Written { date, before_zone: None, end: scan.at, ..written };
    }
    written
}
