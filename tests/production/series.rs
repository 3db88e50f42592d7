//! Collects measurements over time, and decides whether they are level.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::Range;

/// The columns of the table of a run.
const PERIODS: u64 = 12;
/// A quarter needs so many values for a comparison by p90. Among the 30 of a page, p90 is the
/// fourth slowest, and depends on how many of them happen to run beside a merge.
const P90_VALUES_MIN: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    MemoryMib,
    Threads,
    OpenFiles,
    DiskMib,
    ResponseMs(&'static str),
}

impl Measure {
    pub(crate) fn label(self) -> String {
        match self {
            Measure::MemoryMib => "memory, MiB".to_owned(),
            Measure::Threads => "threads".to_owned(),
            Measure::OpenFiles => "open files".to_owned(),
            Measure::DiskMib => "disk, MiB".to_owned(),
            Measure::ResponseMs(what) => format!("{what}, ms"),
        }
    }

    /// The largest value that counts as level after an earlier one.
    fn limit_after(self, earlier: f64) -> f64 {
        match self {
            Measure::MemoryMib | Measure::OpenFiles | Measure::DiskMib => earlier * 1.1,
            // Tokio starts and ends threads for blocking work as it needs them.
            Measure::Threads => earlier + 8.0,
            // The speed of a shared machine changes too.
            Measure::ResponseMs(_) => earlier * 1.5 + 10.0,
        }
    }
}

/// The values of each measure, with the second of each.
#[derive(Default)]
pub(crate) struct Series(BTreeMap<Measure, Vec<(u64, f64)>>);

impl Series {
    pub(crate) fn add(&mut self, measure: Measure, second: u64, value: f64) {
        self.0.entry(measure).or_default().push((second, value));
    }

    fn values(&self, measure: Measure, seconds: &Range<u64>) -> Vec<f64> {
        let within = self.0[&measure].iter().filter(|(second, _)| seconds.contains(second));
        within.map(|(_, value)| *value).collect()
    }

    fn percentile(&self, measure: Measure, seconds: &Range<u64>, percent: usize) -> Option<f64> {
        let mut values = self.values(measure, seconds);
        let rank = values.len().checked_sub(1)? * percent / 100;
        Some(*values.select_nth_unstable_by(rank, f64::total_cmp).1)
    }

    /// Names the measures that grow from the third quarter of a run to the fourth.
    pub(crate) fn growing(&self, seconds: u64) -> Vec<String> {
        let mut growing = Vec::new();
        let quarters = last_quarters(seconds);
        for (measure, percent) in self.0.keys().flat_map(|it| [(*it, 50), (*it, 90)]) {
            if percent == 90 && self.values(measure, &quarters[0]).len() < P90_VALUES_MIN {
                continue;
            }
            let third = self.percentile(measure, &quarters[0], percent);
            let fourth = self.percentile(measure, &quarters[1], percent);
            let problem = match third.zip(fourth) {
                Some((third, fourth)) if fourth <= measure.limit_after(third) => continue,
                Some((third, fourth)) => format!("grows from {third:.0} to {fourth:.0}"),
                None => "has no values in a quarter".to_owned(),
            };
            growing.push(format!("p{percent} of {}: {problem}", measure.label()));
        }
        growing
    }

    /// Lists the median of each measure in each period, its p50 and p90 in the last two quarters,
    /// and its p99 and maximum in the second half.
    pub(crate) fn table(&self, seconds: u64) -> String {
        let periods = (0..PERIODS).map(|at| seconds * at / PERIODS..seconds * (at + 1) / PERIODS);
        let mut table = format!("{:24}", "median until second");
        periods.clone().for_each(|period| write!(table, "{:7}", period.end).unwrap());
        table += " p50/Q3 p50/Q4 p90/Q3 p90/Q4    p99    max";
        for measure in self.0.keys() {
            write!(table, "\n{:24}", measure.label()).unwrap();
            let highest = [99, 100].map(|percent| (seconds / 2..seconds, percent));
            let compared = [50, 90].map(|percent| last_quarters(seconds).map(|it| (it, percent)));
            let medians = periods.clone().map(|it| (it, 50));
            for (period, percent) in medians.chain(compared.concat()).chain(highest) {
                let value = self.percentile(*measure, &period, percent);
                write!(table, "{:7.0}", value.unwrap_or(f64::NAN)).unwrap();
            }
        }
        table
    }
}

/// The third and the fourth quarter of a run.
fn last_quarters(seconds: u64) -> [Range<u64>; 2] {
    [seconds / 2..seconds * 3 / 4, seconds * 3 / 4..seconds]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leak_is_not_level_but_a_warm_up_and_a_cycle_are() {
        let mut series = Series::default();
        for second in 0..3_600 {
            series.add(Measure::MemoryMib, second, second.min(1_500) as f64);
            series.add(Measure::DiskMib, second, (100 + second % 60) as f64);
            series.add(Measure::OpenFiles, second, (200 + second / 20) as f64);
        }
        assert_eq!(
            series.growing(3_600),
            [
                "p50 of open files: grows from 312 to 357",
                "p90 of open files: grows from 330 to 375"
            ]
        );
    }

    #[test]
    fn a_few_slow_pages_are_level_but_a_slower_page_is_not() {
        let mut series = Series::default();
        for second in (0..3_600).step_by(30) {
            let millis_from = |start: u64| if second < start { 20.0 } else { 200.0 };
            series.add(Measure::ResponseMs("graph"), second, millis_from(3_450));
            series.add(Measure::ResponseMs("errors"), second, millis_from(2_700));
        }
        assert_eq!(series.growing(3_600), ["p50 of errors, ms: grows from 20 to 200"]);
    }
}
