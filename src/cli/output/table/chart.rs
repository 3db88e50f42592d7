//! `--chart`: shows groups over time as columns, and other numbers as bars.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp};
use needle_query::TimeSeries;
use serde_json::Value;

use super::{Column, Table, text};

/// Width of the longest bar.
const BAR_COLUMNS: f64 = 40.0;
/// Times without a record are added up to this many rows.
const TIMES_MAX: usize = 10_000;

/// The numbers of each group at a time.
type Groups = BTreeMap<String, Value>;

impl Table {
    /// The table as a chart, if its last column is a number. With the buckets of its query, the
    /// chart also shows those without records.
    pub(crate) fn charted(self, series: Option<TimeSeries>, zone: &TimeZone) -> Table {
        let is_number = self.columns.last().is_some_and(Column::is_number);
        let is_timed = self.columns.first().is_some_and(|column| column.r#type == "timestamp");
        let series = series.map(|series| {
            let zone = series.zone.clone().unwrap_or_else(|| zone.clone());
            (series, zone)
        });
        match &series {
            _ if !is_number => self,
            Some((series, zone)) if series.counts.len() + 1 == self.columns.len() => {
                self.with_silent_rows(series, zone).with_bars()
            }
            _ if is_timed && self.columns.len() == 3 => self.with_groups_as_columns(series),
            _ => self.with_bars(),
        }
    }

    /// A row for each bucket between the first and the last, if the rows are in their order.
    fn with_silent_rows(mut self, series: &TimeSeries, zone: &TimeZone) -> Table {
        let times: Option<Vec<Timestamp>> = self.rows.iter().map(|row| time_of(row)).collect();
        let Some(times) = times.filter(|times| times.is_sorted()) else { return self };
        for time in silent_times(&times, series, zone) {
            let cells = series.counts.iter().map(|is_count| silent_value(*is_count));
            self.rows.push(std::iter::once(Value::from(time.to_string())).chain(cells).collect());
        }
        self.rows.sort_by_cached_key(|row| time_of(row));
        self
    }

    /// One row for each time, one column for each group, the largest group first.
    fn with_groups_as_columns(self, series: Option<(TimeSeries, TimeZone)>) -> Table {
        let mut times: BTreeMap<Timestamp, Groups> = BTreeMap::new();
        let mut totals: BTreeMap<String, f64> = BTreeMap::new();
        for row in &self.rows {
            let (Some(time), [_, group, number]) = (time_of(row), row.as_slice()) else { continue };
            let group = if group.is_null() { "-".to_owned() } else { text(group) };
            *totals.entry(group.clone()).or_default() += number.as_f64().unwrap_or_default();
            times.entry(time).or_default().insert(group, number.clone());
        }
        if let Some((series, zone)) = &series {
            let known: Vec<Timestamp> = times.keys().copied().collect();
            times.extend(silent_times(&known, series, zone).map(|time| (time, Groups::new())));
        }
        let mut groups: Vec<(String, f64)> = totals.into_iter().collect();
        groups.sort_by(|(_, a), (_, b)| b.total_cmp(a));
        let number = &self.columns[2];
        let missing = silent_value(series.is_some_and(|(series, _)| series.counts == [true]));
        let columns = groups
            .iter()
            .map(|(name, _)| Column { name: name.clone(), r#type: number.r#type.clone() });
        let row = |(time, numbers): (Timestamp, Groups)| {
            let cells = groups
                .iter()
                .map(|(name, _)| numbers.get(name).cloned().unwrap_or_else(|| missing.clone()));
            std::iter::once(Value::from(time.to_string())).chain(cells).collect()
        };
        Table {
            columns: std::iter::once(self.columns[0].clone()).chain(columns).collect(),
            rows: times.into_iter().map(row).collect(),
            completeness: self.completeness,
            notes: self.notes,
        }
    }

    /// A bar behind each row, as long as its last number.
    fn with_bars(mut self) -> Table {
        let number = |row: &Vec<Value>| row.last().and_then(Value::as_f64).unwrap_or_default();
        let most = self.rows.iter().map(number).fold(0.0, f64::max);
        for row in &mut self.rows {
            let share = if most > 0.0 { (number(row) / most).max(0.0) } else { 0.0 };
            row.push(Value::from("█".repeat((share * BAR_COLUMNS).ceil() as usize)));
        }
        self.columns.push(Column { name: String::new(), r#type: "string".to_owned() });
        self
    }
}

fn time_of(row: &[Value]) -> Option<Timestamp> {
    row.first()?.as_str()?.parse().ok()
}

/// No record means a count of zero, but not a duration or an average of zero.
fn silent_value(is_count: bool) -> Value {
    if is_count { Value::from(0) } else { Value::Null }
}

/// The starts of the buckets between the known ones, which are ascending.
fn silent_times<'a>(
    known: &'a [Timestamp],
    series: &TimeSeries,
    zone: &'a TimeZone,
) -> impl Iterator<Item = Timestamp> + use<'a> {
    const DAY_NS: i64 = 86_400_000_000_000;
    let (width_ns, width) = (series.width_ns, SignedDuration::from_nanos(series.width_ns));
    let next = move |time: &Timestamp| {
        if width_ns % DAY_NS != 0 {
            return time.checked_add(width).ok();
        }
        let days = Span::new().try_days(width_ns / DAY_NS).ok()?;
        Some(time.to_zoned_datetime(zone.clone()).checked_add(days).ok()?.timestamp())
    };
    let between = move |pair: &[Timestamp]| {
        let end = pair[1];
        // A bucket is shorter or longer than the others when the clocks of its zone change.
        std::iter::successors(next(&pair[0]), next)
            .take_while(move |time| end.duration_since(*time) > width / 2)
    };
    known.windows(2).flat_map(between).take(TIMES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::arguments::Format;

    fn charted(query: &str, json: &str) -> String {
        let table: Table = serde_json::from_str(json).unwrap();
        let series = needle_query::Query::parse(query).unwrap().time_series();
        table
            .charted(series, &TimeZone::UTC)
            .lines(Format::Human, &TimeZone::UTC, false)
            .unwrap()
            .join("\n")
    }

    #[test]
    fn groups_over_time_are_columns_and_empty_times_have_zeros() {
        let text = charted(
            "| count() by service every 1m",
            r#"{"columns":[{"name":"time","type":"timestamp"},{"name":"service","type":"string"},
                           {"name":"count","type":"int"}],
                "rows":[["2026-01-05T10:00:00Z","till",1],["2026-01-05T10:01:00Z","till",2],
                        ["2026-01-05T10:03:00Z","web",9]]}"#,
        );
        insta::assert_snapshot!(text, @r"
        TIME                            WEB  TILL
        2026-01-05 10:00:00.000 +00:00    0     1
        2026-01-05 10:01:00.000 +00:00    0     2
        2026-01-05 10:02:00.000 +00:00    0     0
        2026-01-05 10:03:00.000 +00:00    9     0
        ");
    }

    #[test]
    fn silent_buckets_have_a_count_of_zero_and_no_other_number() {
        let table = r#"{"columns":[{"name":"time","type":"timestamp"},{"name":"max","type":"int"},
                                   {"name":"count","type":"int"}],
            "rows":[["2026-03-27T23:00:00Z",7,1],["2026-03-30T22:00:00Z",8,1]]}"#;
        let cells = |query: &str| {
            let cells = |line: &str| line.split_whitespace().take(5).collect::<Vec<_>>().join(" ");
            charted(query, table).lines().skip(1).map(cells).collect::<Vec<_>>()
        };
        let query = "| max(n), count() every 1d in 'Europe/Berlin'";
        let silent = ["2026-03-28 23:00:00.000 +00:00 - 0", "2026-03-29 22:00:00.000 +00:00 - 0"];
        assert_eq!(cells(query)[1..3], silent);
        assert_eq!(cells(&format!("{query} | where count:1")).len(), 2, "a step removed them");
    }

    #[test]
    fn other_numbers_have_bars() {
        let text = charted(
            "| count() by service",
            r#"{"columns":[{"name":"service","type":"string"},{"name":"count","type":"int"}],
                "rows":[["till",40],["web",10],["shelf",0]]}"#,
        );
        let bars: Vec<usize> = text.lines().map(|line| line.matches('█').count()).collect();
        assert_eq!(bars, [0, 40, 10, 0], "{text}");
    }
}
