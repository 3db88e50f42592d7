//! Prints a list of objects from an answer in every format, and aligns tables.

use anyhow::Context;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::{csv_row, logfmt_pairs, shown};
use crate::cli::arguments::{Format, OutputArguments};
use crate::terminal::{TextStyler, continued, cut, visible_json, width};

/// A wider cell is printed whole, and does not widen its column. Otherwise one stack trace would
/// add its length in blanks to every row.
const PADDED_COLUMNS_MAX: usize = 200;

/// An object that CSV and logfmt print as one row or more.
pub(crate) trait Row: DeserializeOwned {
    /// Names of the columns.
    const COLUMNS: &'static [&'static str];
    /// Whether logfmt leaves out empty values.
    const OMITS_EMPTY: bool = false;

    /// What `-o raw` prints.
    fn name(&self) -> String;

    /// The rows; each has a value for every column.
    fn values(&self) -> Vec<Vec<String>>;
}

/// An object as it came, and as it was read.
pub(crate) type Parsed<'a, R> = (&'a RawValue, R);

/// Reads the objects of an answer.
pub(crate) fn parse<R: Row>(rows: &[Box<RawValue>]) -> anyhow::Result<Vec<Parsed<'_, R>>> {
    rows.iter().map(|raw| Ok((raw.as_ref(), serde_json::from_str(raw.get())?))).collect()
}

/// Prints objects to stdout. `table` makes the lines for people.
pub(crate) fn print<R: Row>(
    arguments: &OutputArguments,
    rows: &[Parsed<'_, R>],
    table: impl FnOnce(&[Parsed<'_, R>], TextStyler) -> Vec<String>,
) -> anyhow::Result<()> {
    print_with(arguments, rows, table, true)
}

/// The same, for lines that a terminal gets whole.
pub(crate) fn print_whole<R: Row>(
    arguments: &OutputArguments,
    rows: &[Parsed<'_, R>],
    lines: impl FnOnce(&[Parsed<'_, R>], TextStyler) -> Vec<String>,
) -> anyhow::Result<()> {
    print_with(arguments, rows, lines, false)
}

fn print_with<R: Row>(
    arguments: &OutputArguments,
    rows: &[Parsed<'_, R>],
    table: impl FnOnce(&[Parsed<'_, R>], TextStyler) -> Vec<String>,
    cuts: bool,
) -> anyhow::Result<()> {
    let mut output = arguments.paged_stdout()?;
    let lines = match arguments.format() {
        // A table without rows has no header either.
        _ if arguments.quiet => Vec::new(),
        Format::Human if rows.is_empty() => Vec::new(),
        Format::Human if arguments.fields.is_empty() => table(rows, output.paint),
        format => lines(rows, &arguments.fields, format, output.terminal)?,
    };
    match arguments.columns(&output).filter(|_| cuts && arguments.format() == Format::Human) {
        Some(columns) => lines.iter().try_for_each(|line| output.line(&cut(line, columns)))?,
        None => lines.iter().try_for_each(|line| output.line(line))?,
    }
    Ok(output.finish()?)
}

/// The lines of a format for programs, or a table of the fields in `names`; without names, all.
pub(crate) fn lines<R: Row>(
    rows: &[Parsed<'_, R>],
    names: &[String],
    format: Format,
    terminal: bool,
) -> anyhow::Result<Vec<String>> {
    if format == Format::Json {
        return rows.iter().map(|(raw, _)| json(raw, names, terminal)).collect();
    }
    let columns = columns::<R>(names)?;
    let names = || columns.iter().map(|at| R::COLUMNS[*at].to_owned());
    let chosen = |row: Vec<String>| columns.iter().map(|at| row[*at].clone()).collect::<Vec<_>>();
    let values = || rows.iter().flat_map(|(_, row)| row.values()).map(chosen);
    let lines: Vec<String> = match format {
        Format::Human | Format::Json => {
            let cells = |row: Vec<String>| row.iter().map(|cell| shown(cell)).collect::<Vec<_>>();
            let header = names().map(|name| name.to_uppercase()).collect();
            let rows: Vec<_> = std::iter::once(header).chain(values().map(cells)).collect();
            aligned(&rows, |_| false).iter().map(|row| joined(row)).collect()
        }
        Format::Raw | Format::Line => {
            rows.iter().map(|(_, row)| continued(&row.name()).into_owned()).collect()
        }
        Format::Csv => std::iter::once(csv_row(names())).chain(values().map(csv_row)).collect(),
        Format::Logfmt => {
            let is_printed = |value: &String| !R::OMITS_EMPTY || !value.is_empty();
            let pairs = |row| names().zip(row).filter(|(_, value)| is_printed(value));
            values().map(|row| logfmt_pairs(pairs(row))).collect()
        }
    };
    Ok(lines.into_iter().map(|line| if terminal { shown(&line) } else { line }).collect())
}

/// An object as it came, or only some of its fields.
fn json(raw: &RawValue, names: &[String], terminal: bool) -> anyhow::Result<String> {
    let json = if names.is_empty() {
        raw.get().to_owned()
    } else {
        let mut object: Map<String, Value> = serde_json::from_str(raw.get())?;
        object.retain(|key, _| names.contains(key));
        serde_json::to_string(&object)?
    };
    Ok(if terminal { visible_json(&json).into_owned() } else { json })
}

/// The places of the columns that `--fields` names, or of all.
fn columns<R: Row>(names: &[String]) -> anyhow::Result<Vec<usize>> {
    let place = |name: &String| {
        let place = R::COLUMNS.iter().position(|column| column == name);
        let known = || R::COLUMNS.join(", ");
        place.with_context(|| format!("--fields: there is no {name:?}, only {}", known()))
    };
    match names {
        [] => Ok((0..R::COLUMNS.len()).collect()),
        names => names.iter().map(place).collect(),
    }
}

/// Pads the cells of all rows to the same widths. Numbers are right-aligned.
pub(crate) fn aligned<C: AsRef<[String]>>(
    rows: &[C],
    is_number: impl Fn(usize) -> bool,
) -> Vec<Vec<String>> {
    let columns = rows.iter().map(|row| row.as_ref().len()).max().unwrap_or(0);
    let widths = |at| {
        rows.iter().filter_map(move |row| row.as_ref().get(at).map(|cell: &String| width(cell)))
    };
    let wide: Vec<usize> = (0..columns)
        .map(|at| widths(at).filter(|width| *width <= PADDED_COLUMNS_MAX).max().unwrap_or(0))
        .collect();
    let padded = |(at, cell): (usize, &String)| {
        let padding = " ".repeat(wide[at].saturating_sub(width(cell)));
        if is_number(at) { format!("{padding}{cell}") } else { format!("{cell}{padding}") }
    };
    rows.iter().map(|row| row.as_ref().iter().enumerate().map(padded).collect()).collect()
}

/// A table with a header. Columns from `numbers_from` on are numbers.
pub(crate) fn table<C: AsRef<[String]>>(
    header: &[&str],
    rows: impl Iterator<Item = C>,
    numbers_from: usize,
) -> Vec<String> {
    let header = header.iter().map(|name| (*name).to_owned()).collect();
    let rows: Vec<Vec<String>> =
        std::iter::once(header).chain(rows.map(|row| row.as_ref().to_vec())).collect();
    aligned(&rows, |at| at >= numbers_from).iter().map(|row| joined(row)).collect()
}

/// The cells of a row on one line.
pub(crate) fn joined(cells: &[String]) -> String {
    cells.join("  ").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [["漢字", "7"], ["a", "1,000"]].map(|row| row.map(str::to_owned));
        let lines = table(&["NAME", "COUNT"], rows.into_iter(), 1);
        assert_eq!(lines, ["NAME  COUNT", "漢字      7", "a     1,000"]);
    }

    #[test]
    fn a_very_wide_cell_does_not_widen_the_other_rows() {
        let long = "x".repeat(PADDED_COLUMNS_MAX + 1);
        let rows = [[long.as_str(), "7"], ["a", "8"]].map(|row| row.map(str::to_owned));
        let lines = table(&["NAME", "COUNT"], rows.into_iter(), 1);
        assert_eq!(lines, ["NAME  COUNT", &format!("{long}      7"), "a         8"]);
    }
}
