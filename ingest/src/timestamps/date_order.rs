//! Decides which numbers of a date such as `05/06/2026` are the day and the month.

use super::parts::Written;
use super::{LINES_COMPARED_MAX, TimestampParser, partial, written};
use crate::line_formats::DateOrder;

const ORDERS: [DateOrder; 3] =
    [DateOrder::YearMonthDay, DateOrder::MonthDayYear, DateOrder::DayMonthYear];

impl DateOrder {
    /// The date that three numbers are, if they are one.
    pub(super) fn date(self, [first, second, third]: [u16; 3]) -> Option<(i32, u8, u8)> {
        let (year, month, day) = match self {
            DateOrder::YearMonthDay => (first, second, third),
            DateOrder::MonthDayYear => (third, first, second),
            DateOrder::DayMonthYear => (third, second, first),
        };
        let year = i32::from(if year < 100 { year + 2000 } else { year });
        let (month, day) = (u8::try_from(month).ok()?, u8::try_from(day).ok()?);
        ((1..=12).contains(&month) && (1..=partial::days_in_month(year, month)).contains(&day))
            .then_some((year, month, day))
    }

    /// Whether those who write a time like this one seldom use this order. `PM` is of the United
    /// States, and dots are of Europe (the short date formats of CLDR).
    fn is_unusual_for(self, time: &str) -> bool {
        match self {
            DateOrder::YearMonthDay => false,
            DateOrder::MonthDayYear => time.bytes().take(3).any(|byte| byte == b'.'),
            DateOrder::DayMonthYear => time.contains("AM") || time.contains("PM"),
        }
    }
}

impl TimestampParser<'_> {
    /// The order of the dates that these texts begin with, and whether no other order gives each a
    /// date. None if they have no such dates.
    pub(crate) fn date_order_of(&self, texts: &[&str]) -> Option<(DateOrder, bool)> {
        let read = |text: &&str| {
            let written = written::written(text)?;
            Some((written.date.numbers()?, written.end))
        };
        let (first, (_, end)) = texts.iter().find_map(|text| Some((text, read(text)?)))?;
        let dates = Vec::from_iter(texts.iter().filter_map(read).map(|(numbers, _)| numbers));
        let order = self.best_date_order(&dates, &first[..end])?;
        let fits = |other: &&DateOrder| dates.iter().all(|date| other.date(*date).is_some());
        Some((order, ORDERS.iter().filter(fits).all(|other| *other == order)))
    }

    /// The order in the lines, for the time that `text` begins with.
    pub(super) fn date_order_of_lines(&self, text: &str, first: &Written) -> Option<DateOrder> {
        let of_lines = self.lines.lines().take(LINES_COMPARED_MAX).filter_map(partial::leading);
        let dates = of_lines.chain([*first]).filter_map(|written| written.date.numbers());
        self.best_date_order(&Vec::from_iter(dates), &text[..first.end])
    }

    /// Prefers the order by which all lines have a date in the past, and lie close together. Then
    /// counts a last date of today, the way in which a time is written, and a recent date.
    fn best_date_order(&self, dates: &[[u16; 3]], time: &str) -> Option<DateOrder> {
        let today = self.local_days(self.arrival);
        let last_day = self.local_days(self.end.get());
        let misfit = |order: DateOrder| {
            let days = dates.iter().filter_map(|numbers| order.date(*numbers));
            let days =
                Vec::from_iter(days.map(|(year, month, day)| partial::days(year, month, day)));
            let (from, until) = (days.iter().min()?, days.iter().max()?);
            let age = (last_day - until).abs();
            let (invalid, is_ahead) = (dates.len() - days.len(), *until > today + 1);
            Some((invalid, is_ahead, until - from, age > 1, order.is_unusual_for(time), age))
        };
        let all = ORDERS.into_iter().filter_map(|order| Some((misfit(order)?, order)));
        all.min_by_key(|(misfit, _)| *misfit).map(|(_, order)| order)
    }
}
