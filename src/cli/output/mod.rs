//! Prints records in the requested format.

mod csv;
pub(crate) mod details;
mod field_check;
mod fields;
pub(crate) mod folder_report;
mod human;
mod logfmt;
mod pairs;
pub(crate) mod rows;
mod sent_lines;
pub(crate) mod table;

use jiff::tz::TimeZone;
use needle_api::Completeness;
use serde_json::value::RawValue;

use super::arguments::{Format, OutputArguments};
use super::response_reader::Record;
use crate::exit::ExitStatus;
use crate::terminal;
use crate::terminal::{Output, TextStyler, continued, visible, visible_json, visible_lines};

pub(crate) use csv::{header as csv_header, line as csv_line, row as csv_row};
pub(crate) use field_check::FieldCheck;
pub(crate) use human::{
    HIT, INDENTATION_MAX, RecordFormatter, clock, example_line, level_style, paint_service,
};
pub(crate) use logfmt::join as logfmt_pairs;
use sent_lines::LineQuery;

/// A record as JSON on one line, with all fields or the chosen ones.
pub(crate) fn json_line(raw: &RawValue, fields: &[String]) -> anyhow::Result<String> {
    fields::json(raw, fields, LineKind::None)
}

/// Whether a record is a match or its context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LineKind {
    /// Only matches are printed, without marks.
    None,
    /// It matches.
    Hit,
    /// It is near a match.
    Context,
}

/// The width of the mark before a match or its context.
const MARK_COLUMNS: usize = 2;

/// Prints records.
pub(crate) struct Printer {
    /// Where to.
    pub(crate) output: Output,
    /// With it, records are printed as their lines in place of their rows.
    line_query: Option<LineQuery>,
    format: Format,
    fields: Vec<String>,
    zone: TimeZone,
    formatter: RecordFormatter,
    /// Width to which names of services are padded.
    service_columns: usize,
    quiet: bool,
    header_printed: bool,
    /// Whether a row has had no room for a stack trace.
    has_cut_stack: bool,
    field_check: FieldCheck,
}

impl Printer {
    /// To stdout, in the format of the flags.
    pub(crate) fn new(arguments: &OutputArguments) -> anyhow::Result<Printer> {
        Ok(Printer::to(arguments.stdout()?, arguments))
    }

    /// The same through a pager, if stdout is a terminal.
    pub(crate) fn paged(arguments: &OutputArguments) -> anyhow::Result<Printer> {
        Ok(Printer::to(arguments.paged_stdout()?, arguments))
    }

    /// To somewhere else.
    pub(crate) fn to(output: Output, arguments: &OutputArguments) -> Printer {
        Printer {
            formatter: RecordFormatter { paint: output.paint, columns: arguments.columns(&output) },
            line_query: None,
            service_columns: 0,
            output,
            format: arguments.format(),
            fields: arguments.fields.clone(),
            zone: arguments.timezone.clone(),
            quiet: arguments.quiet,
            header_printed: false,
            has_cut_stack: false,
            field_check: FieldCheck::new(&arguments.fields),
        }
    }

    /// Whether the format is for people.
    pub(crate) fn is_human(&self) -> bool {
        self.format == Format::Human
    }

    /// Whether it prints whole records for people.
    pub(crate) fn prints_lines(&self) -> bool {
        self.is_human() && self.fields.is_empty()
    }

    /// Whether it prints the rows of records, which the server adds only on request.
    pub(crate) fn needs_rows(&self) -> bool {
        self.prints_lines() && !self.quiet && self.line_query.is_none()
    }

    /// The zone in which times are shown.
    pub(crate) fn zone(&self) -> &TimeZone {
        &self.zone
    }

    /// How records are shown to people.
    pub(crate) fn formatter(&self) -> &RecordFormatter {
        &self.formatter
    }

    /// Colours.
    pub(crate) fn paint(&self) -> TextStyler {
        self.output.paint
    }

    /// Makes the column of services as wide as these records need it, before they are printed.
    pub(crate) fn align<'r>(&mut self, records: impl IntoIterator<Item = &'r RawValue>) {
        #[derive(serde::Deserialize)]
        struct Named {
            service: String,
        }
        if !self.prints_lines() {
            return;
        }
        for named in records.into_iter().flat_map(|raw| serde_json::from_str::<Named>(raw.get())) {
            self.service_columns = human::wider(self.service_columns, &named.service);
        }
    }

    /// Prints a record.
    pub(crate) fn record(&mut self, raw: &RawValue, mark: LineKind) -> anyhow::Result<()> {
        if self.quiet {
            return Ok(());
        }
        let text = self.text(raw, mark)?;
        self.field_check.add(raw)?;
        Ok(self.output.line(&text)?)
    }

    fn text(&mut self, raw: &RawValue, mark: LineKind) -> anyhow::Result<String> {
        if self.format == Format::Json {
            let json = fields::json(raw, &self.fields, mark)?;
            return Ok(if self.output.terminal { visible_json(&json).into_owned() } else { json });
        }
        let record: Record = serde_json::from_str(raw.get())?;
        let text = match self.format {
            Format::Json => unreachable!("printed above"),
            Format::Human if self.fields.is_empty() && self.line_query.is_some() => {
                self.stored_lines_text(&record, mark)
            }
            Format::Human if self.fields.is_empty() => {
                self.service_columns = human::wider(self.service_columns, &record.service);
                self.has_cut_stack |= self.formatter.columns.is_some()
                    && record.row().pairs.iter().any(human::is_stack_trace);
                let marks = if mark == LineKind::None { 0 } else { MARK_COLUMNS };
                let text = self.formatter.record(&record, &self.zone, self.service_columns, marks);
                format!("{}{text}", self.mark(mark))
            }
            Format::Human => {
                let values = fields::human(raw, &record, &self.fields, &self.zone)?;
                format!("{}{values}", self.mark(mark))
            }
            Format::Logfmt => logfmt::line(raw, &record, &self.fields)?,
            Format::Csv => {
                let header =
                    if self.header_printed { None } else { Some(csv::header(&self.fields)) };
                self.header_printed = true;
                header
                    .into_iter()
                    .chain([csv::line(raw, &record, &self.fields)?])
                    .collect::<Vec<_>>()
                    .join("\n")
            }
            Format::Raw | Format::Line if !self.fields.is_empty() => {
                continued(&fields::raw(raw, &self.fields)?).into_owned()
            }
            Format::Raw => continued(&record.sent()).into_owned(),
            Format::Line => record.line(),
        };
        // A terminal would interpret control characters.
        let obeyed = self.output.terminal && self.format == Format::Csv;
        Ok(if obeyed { visible_lines(&text) } else { text })
    }

    fn mark(&self, mark: LineKind) -> String {
        match mark {
            LineKind::None => String::new(),
            LineKind::Hit => self.output.paint.on(human::HIT, "> "),
            LineKind::Context => "  ".to_owned(),
        }
    }

    /// Prints text for people, safe for a terminal; nothing in other formats.
    pub(crate) fn aside(&mut self, text: &str) -> anyhow::Result<()> {
        if self.quiet || !self.is_human() {
            return Ok(());
        }
        Ok(self.output.line(text)?)
    }

    /// Writes out what was printed, and reports names in `--fields` that no record has.
    pub(crate) fn finish(mut self, arguments: &OutputArguments) -> anyhow::Result<()> {
        self.flush()?;
        let mut notes = self.field_check.notes();
        if self.has_cut_stack {
            notes.push("some records have a stack trace: --full shows it".to_owned());
        }
        drop(self.output);
        notes.iter().for_each(|note| arguments.note(note));
        Ok(())
    }

    /// Writes out what was printed.
    pub(crate) fn flush(&mut self) -> anyhow::Result<()> {
        Ok(self.output.flush()?)
    }
}

/// The exit status of an answer. Writes to stderr what is missing from it.
pub(crate) fn verdict(found: bool, completeness: &Completeness, allow_partial: bool) -> ExitStatus {
    if completeness.is_partial() {
        let (status, hint) = match completeness.covered {
            Some(_) => (ExitStatus::TimedOut, " (exit code 3; --allow-partial accepts it)"),
            None => (ExitStatus::Partial, " (exit code 2; --allow-partial accepts it)"),
        };
        let hint = if allow_partial { "" } else { hint };
        terminal::note(&format!("{}{hint}", completeness.words()));
        if !allow_partial {
            return status;
        }
    }
    if found { ExitStatus::Found } else { ExitStatus::Nothing }
}

/// A number with commas: 48,112.
pub(crate) fn commas(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 span`, `2 spans`.
pub(crate) fn plural(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", commas(number), if number == 1 { "" } else { "s" })
}

/// Text of an answer, safe for a terminal.
pub(crate) fn shown(text: &str) -> String {
    visible(text).into_owned()
}

#[cfg(test)]
mod tests;
