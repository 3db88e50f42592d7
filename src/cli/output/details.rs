//! Prints the details of a cause or an alert below its headline.

use std::io::IsTerminal as _;

use anstyle::Style;
use jiff::ZonedDateTime;
use needle_storage::model::UnixNanos;

use super::shown;
use crate::cli::response_reader::timestamp;
use crate::terminal::{self, TextStyler, wrapped};

/// The width of the labels, with their indentation.
const LABEL_COLUMNS: usize = 13;

/// The width at which details are wrapped: that of the terminal, none in a pipe.
pub(crate) fn wrap_columns() -> Option<usize> {
    std::io::stdout().is_terminal().then(terminal::columns)
}

/// The lines of the texts that are not empty, each after its label. Links and queries stay whole.
pub(crate) fn labelled(
    details: Vec<(&str, String)>,
    paint: TextStyler,
    columns: Option<usize>,
) -> Vec<String> {
    let mut lines = Vec::new();
    for (label, text) in details.into_iter().filter(|(_, text)| !text.is_empty()) {
        let text = shown(&text);
        let columns = columns.filter(|_| !["link", "query"].contains(&label));
        let width = |all: usize| all.saturating_sub(LABEL_COLUMNS).max(LABEL_COLUMNS);
        let parts = columns.map_or_else(|| vec![text.clone()], |all| wrapped(&text, width(all)));
        for (at, part) in parts.iter().enumerate() {
            let label = format!("  {:1$}", if at == 0 { label } else { "" }, LABEL_COLUMNS - 2);
            lines.push(format!("{}{part}", paint.on(Style::new().dimmed(), &label)));
        }
    }
    lines
}

/// A time of day, with its date unless that is today.
pub(crate) fn clock(time: UnixNanos, now: &ZonedDateTime) -> String {
    let time = timestamp(time).to_zoned_datetime(now.time_zone().clone());
    time.strftime(if time.date() == now.date() { "%H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" })
        .to_string()
}
