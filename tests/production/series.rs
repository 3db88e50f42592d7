//! Collects measurements over time, and decides whether they are level.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::Range;

/// The columns of the table of a run.
const PERIODS: u64 = 12;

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

    fn percentile(&self, measure: Measure, seconds: Range<u64>, percent: usize) -> Option<f64> {
        let within = self.0[&measure].iter().filter(|(second, _)| seconds.contains(second));
        let mut values = Vec::from_iter(within.map(|(_, value)| *value));
        let rank = values.len().checked_sub(1)? * percent / 100;
        Some(*values.select_nth_unstable_by(rank, f64::total_cmp).1)
    }

    /// Names the measures that grow from the third quarter of a run to the fourth.
    pub(crate) fn growing(&self, seconds: u64) -> Vec<String> {
        let mut growing = Vec::new();
        for (measure, percent) in self.0.keys().flat_map(|it| [(*it, 50), (*it, 90)]) {
            let third = self.percentile(measure, seconds / 2..seconds * 3 / 4, percent);
            let fourth = self.percentile(measure, seconds * 3 / 4..seconds, percent);
            let problem = match third.zip(fourth) {
                Some((third, fourth)) if fourth <= measure.limit_after(third) => continue,
                Some((third, fourth)) => format!("grows from {third:.0} to {fourth:.0}"),
                None => "has no values in a quarter".to_owned(),
            };
            growing.push(format!("p{percent} of {}: {problem}", measure.label()));
        }
        growing
    }

    /// Lists the median of each measure in each period, and its p99 and maximum in the second half.
    pub(crate) fn table(&self, seconds: u64) -> String {
        let periods = (0..PERIODS).map(|at| seconds * at / PERIODS..seconds * (at + 1) / PERIODS);
        let mut table = format!("{:24}", "median until second");
        periods.clone().for_each(|period| write!(table, "{:7}", period.end).unwrap());
        table += "    p99    max";
        for measure in self.0.keys() {
            write!(table, "\n{:24}", measure.label()).unwrap();
            let highest = [99, 100].map(|percent| (seconds / 2..seconds, percent));
            for (period, percent) in periods.clone().map(|it| (it, 50)).chain(highest) {
                let value = self.percentile(*measure, period, percent);
                write!(table, "{:7.0}", value.unwrap_or(f64::NAN)).unwrap();
            }
        }
        table
    }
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
}
