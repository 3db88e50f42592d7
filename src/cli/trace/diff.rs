//! `needle trace --diff A B`: compares two journeys step by step.
//!
//! A step is a service and the label of a span. Its own time is the self time of its nodes.

use needle_api::{JourneyDiff, StepDiff, StepTotals};

use super::super::output::{HIT, Printer, plural, shown};
use crate::cli::arguments::time::human_duration;
use crate::cli::output::rows;
use crate::terminal::{TextStyler, width, wrapped};

/// The column with the name of the step.
const STEP: usize = 7;

/// Prints the steps of both journeys, the largest difference in own time first.
pub(super) fn print(printer: &mut Printer, diff: &JourneyDiff) -> anyhow::Result<()> {
    for (name, journey) in ["A", "B"].into_iter().zip([&diff.this].into_iter().chain(&diff.other)) {
        printer.aside(&format!(
            "{name}  {}  {}  {}",
            shown(&journey.id),
            human_duration(journey.duration_ns),
            plural(journey.errors as u64, "error")
        ))?;
    }
    let row = |StepDiff { service, label, this, other, .. }: &StepDiff| {
        let name = if label.is_empty() { "(logs only)" } else { label };
        (format!("{service} {name}"), *this, *other)
    };
    let steps = Vec::from_iter(diff.steps.iter().map(row));
    for line in table(&steps, printer.formatter().columns, printer.paint()) {
        printer.aside(&line)?;
    }
    Ok(())
}

/// If the table is wider than `columns`, the counts of A and B share a column, and the name of a
/// step goes on in further lines.
fn table(
    steps: &[(String, StepTotals, StepTotals)],
    columns: Option<usize>,
    paint: TextStyler,
) -> Vec<String> {
    let header = ["DIFFERENCE", "A", "B", "SPANS A", "SPANS B", "ERRORS A", "ERRORS B", "STEP"];
    let rows: Vec<[String; 8]> = std::iter::once(header.map(str::to_owned))
        .chain(steps.iter().map(|(step, a, b)| cells(step, a, b)))
        .collect();
    let columns = columns.unwrap_or(usize::MAX);
    let mut aligned = rows::aligned(&rows, |at| at < STEP);
    if aligned.iter().any(|row| width(&rows::joined(row)) > columns) {
        let header = ["DIFFERENCE", "A", "B", "SPANS", "ERRORS", "STEP"].map(str::to_owned);
        let narrow = rows.into_iter().skip(1).map(|[difference, a, b, counts @ .., step]| {
            let pair = |at: usize| format!("{} → {}", counts[at], counts[at + 1]);
            [difference, a, b, pair(0), pair(2), step]
        });
        let narrow: Vec<[String; 6]> = std::iter::once(header).chain(narrow).collect();
        aligned = rows::aligned(&narrow, |at| at < STEP - 2);
    }
    let mut lines = Vec::new();
    for (index, mut row) in aligned.into_iter().enumerate() {
        let step = row.pop().unwrap_or_default();
        let mut before = row.join("  ") + "  ";
        let has_other_errors = index > 0 && steps[index - 1].1.errors != steps[index - 1].2.errors;
        for part in wrapped(step.trim_end(), columns.saturating_sub(width(&before))) {
            let part = if has_other_errors { paint.on(HIT, &part) } else { part };
            lines.push(format!("{before}{part}"));
            before = " ".repeat(width(&before));
        }
    }
    lines
}

fn cells(step: &str, a: &StepTotals, b: &StepTotals) -> [String; 8] {
    let difference_ns = b.self_time_ns - a.self_time_ns;
    let sign = if difference_ns > 0 { "+" } else { "" };
    let time = |step: &StepTotals| match step.count {
        0 => "-".to_owned(),
        _ => human_duration(step.self_time_ns),
    };
    [
        format!("{sign}{}", human_duration(difference_ns)),
        time(a),
        time(b),
        a.count.to_string(),
        b.count.to_string(),
        a.errors.to_string(),
        b.errors.to_string(),
        shown(step),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_narrow_terminal_shows_the_whole_step() {
        let step = |errors, self_time_ns| StepTotals { count: 1, errors, self_time_ns };
        let steps = [("payments POST /v2/charges".to_owned(), step(0, 5), step(1, 100))];
        insta::assert_snapshot!(table(&steps, Some(60), TextStyler::default()).join("\n"), @r"
        DIFFERENCE    A      B  SPANS  ERRORS  STEP
             +95ns  5ns  100ns  1 → 1   0 → 1  payments POST
                                               /v2/charges
        ");
    }
}
