//! Formats records for people.
//!
//! A record is one line: time, level, service, message, and the [pairs](super::pairs) of its row.
//! Further lines of its message, for example of a stack trace, follow indented.

use anstyle::{AnsiColor, Style};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use needle_api::{MarkedText, PairKind, Row, RowPair};
use needle_storage::model::Severity;
use needle_storage::model::conventions::STACK_TRACE;

use super::super::response_reader::Record;
use super::pairs::{self, Room, excerpt, painted};
use crate::cli::arguments::time::human_duration;
use crate::terminal::{self, TextStyler, visible, width, wrapped_after};

/// Marks a match among its context.
pub(crate) const HIT: Style = AnsiColor::Red.on_default().bold();
const DIM: Style = Style::new().dimmed();

/// Names are aligned up to this width. A longer one moves the rest of its line.
const SERVICE_COLUMNS_MAX: usize = 24;
/// Before further lines of a record.
const RECORD_INDENTATION: &str = "    ";
/// In a journey, further lines of a record are indented by up to this many columns.
pub(crate) const INDENTATION_MAX: usize = 12;
/// Lines of one text on a terminal without `--full`.
const TEXT_LINES_MAX: usize = 40;

/// How records are shown.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordFormatter {
    pub(crate) paint: TextStyler,
    /// Width of the terminal, to which attributes are cut. `None` prints everything.
    pub(crate) columns: Option<usize>,
}

impl RecordFormatter {
    /// The whole record. The service takes `service_columns`; a mark of `mark_columns` comes
    /// before.
    pub(crate) fn record(
        &self,
        record: &Record,
        zone: &TimeZone,
        service_columns: usize,
        mark_columns: usize,
    ) -> String {
        let time = short_clock(record.timestamp, zone);
        let service = visible(&record.service);
        let padding = " ".repeat(service_columns.saturating_sub(width(&service)));
        let service = format!("{}{padding}", paint_service(&record.service, &service, self.paint));
        let taken = mark_columns
            + width(&time)
            + 1
            + service_columns.max(width(&visible(&record.service)))
            + 1;
        let mut lines = self.lines(record, &format!("{service} "), taken, true);
        lines[0] = format!("{} {}", self.paint.on(DIM, &time), lines[0]);
        lines.join(&format!("\n{RECORD_INDENTATION}"))
    }

    /// Level, `service`, text and attributes. `taken` are the columns of the service and of what
    /// stands before the level. Further lines of the text follow without indentation.
    pub(crate) fn lines(
        &self,
        record: &Record,
        service: &str,
        taken: usize,
        with_ids: bool,
    ) -> Vec<String> {
        let row = record.row();
        let mut text = text(record, &row);
        if !with_ids && self.columns.is_some() {
            text = without_known_ids(text, record);
        }
        let marks = Vec::from_iter(row.message.marks().flat_map(str::lines).map(visible_with_tabs));
        let highlighted = |line: &String| painted(&marked(line, &marks), Style::new(), self.paint);
        let mut texts = text.lines().map(|line| visible_with_tabs(line.trim_end_matches('\r')));

        let indentation =
            if with_ids { RECORD_INDENTATION.len() } else { taken.min(INDENTATION_MAX) };
        let before = taken + LEVEL_COLUMNS + 1;
        let first = self.wrapped(&texts.next().unwrap_or_default(), before, indentation);
        let mut lines = Vec::from_iter(first.iter().map(highlighted));
        lines[0].insert_str(0, &format!("{} {service}", level(record, self.paint)));

        // The pairs follow the first line of the message. A journey names its ids only once.
        let last = lines.len() - 1;
        let used = if last == 0 { before } else { indentation } + width(&first[last]) + 2;
        let room = self.columns.map_or(Room::UNLIMITED, |columns| Room {
            first: columns.saturating_sub(used),
            further: columns.saturating_sub(indentation),
        });
        let shown = row.pairs.iter().filter(|pair| with_ids || pair.kind != PairKind::Id);
        let (stacks, shown): (Vec<_>, Vec<_>) =
            shown.partition(|pair| self.columns.is_none() && is_stack_trace(pair));
        let mut pairs = pairs::lines(&shown, room, self.paint).into_iter();
        if let Some(behind) = pairs.next().filter(|behind| !behind.is_empty()) {
            lines[last].push_str("  ");
            lines[last].push_str(&behind);
        }
        lines.extend(pairs);

        // A terminal gets the start of a long message, and the first line with each mark.
        let lines_max = self.columns.map_or(usize::MAX, |_| TEXT_LINES_MAX);
        let mut unseen = Vec::from_iter(marks.iter().filter(|it| !first.join(" ").contains(*it)));
        let mut hidden = 0;
        for (number, line) in (1..).zip(texts) {
            let known = unseen.len();
            unseen.retain(|mark| !line.contains(*mark));
            if number >= lines_max && unseen.len() == known {
                hidden += 1;
                continue;
            }
            lines.extend(self.omitted(std::mem::take(&mut hidden)));
            lines.extend(self.wrapped(&line, indentation, indentation).iter().map(highlighted));
        }
        lines.extend(self.omitted(hidden));

        // Where nothing is cut, a stack trace in a field has its lines too.
        for stack in stacks {
            let text = format!("{}={}", stack.key, stack.value.text());
            lines.extend(text.lines().map(|line| self.dimmed(&visible_with_tabs(line))));
        }
        lines
    }

    fn omitted(&self, lines: usize) -> Option<String> {
        (lines > 0).then(|| self.dimmed(&format!("… {lines} more lines (--full shows them)")))
    }

    /// A line that begins after `before` columns, broken at words where a terminal would break it.
    fn wrapped(&self, line: &str, before: usize, indentation: usize) -> Vec<String> {
        match self.columns.filter(|columns| before + width(line) > *columns) {
            Some(columns) => {
                let left = |taken| columns.saturating_sub(taken);
                wrapped_after(line, left(before), left(indentation))
            }
            None => vec![line.to_owned()],
        }
    }

    /// A text in the style of attributes.
    pub(crate) fn dimmed(&self, text: &str) -> String {
        self.paint.on(DIM, text)
    }
}

/// Whether a pair is a stack trace of several lines.
pub(super) fn is_stack_trace(pair: &RowPair) -> bool {
    STACK_TRACE.has(&pair.key) && pair.value.0.iter().any(|part| part.contains('\n'))
}

/// One line that shows why a record matches, for a note.
pub(crate) fn example_line(record: &Record) -> String {
    /// `note: ` and the words before the example.
    const LEAD_COLUMNS: usize = 22;
    let row = record.row();
    let service = visible(&record.service);
    let columns = terminal::columns().saturating_sub(LEAD_COLUMNS + width(&service));

    // The message gives way to the pair, if that is the reason.
    let reason =
        row.pairs.first().filter(|it| matches!(it.kind, PairKind::Match | PairKind::Error));
    let reason = reason.filter(|_| row.message.marks().next().is_none());
    let pair = reason.map(|pair| pairs::written(pair, columns * 2 / 3).text()).unwrap_or_default();
    let message = MarkedText(row.message.0.iter().map(|part| visible_with_tabs(part)).collect());
    let message = excerpt(message, columns.saturating_sub(width(&pair) + 2)).text();
    format!("  for example in {service}: {message}  {pair}").trim_end().to_owned()
}

/// A line of a message, in which the texts are marked that the server has marked in the whole.
fn marked(line: &str, marks: &[String]) -> MarkedText {
    /// Each mark is searched in each line, so their number is limited.
    const MARKS_MAX: usize = 16;
    let mut marks = Vec::from_iter(marks.iter().filter(|mark| !mark.is_empty()).take(MARKS_MAX));
    let mut parts = Vec::new();
    let mut rest = line;
    loop {
        marks.retain(|mark| rest.contains(mark.as_str()));
        let places = marks.iter().filter_map(|mark| Some((rest.find(mark.as_str())?, mark.len())));
        let Some((start, length)) = places.min() else { break };
        parts.extend([&rest[..start], &rest[start..start + length]].map(str::to_owned));
        rest = &rest[start + length..];
    }
    parts.push(rest.to_owned());
    MarkedText(parts)
}

/// The width to which a service is padded, after `service` was printed.
pub(crate) fn wider(columns: usize, service: &str) -> usize {
    let own = width(&visible(service));
    if own > SERVICE_COLUMNS_MAX { columns } else { columns.max(own) }
}

/// `2026-11-20 14:03:11.204 +01:00`.
pub(crate) fn clock(time: Timestamp, zone: &TimeZone) -> String {
    time.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S%.3f %:z").to_string()
}

/// `2026-11-20 14:03:11.204+01`, as ISO 8601 shortens the offset; `Z` for UTC.
fn short_clock(time: Timestamp, zone: &TimeZone) -> String {
    let text =
        time.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S%.3f%:z").to_string();
    match text.strip_suffix("+00:00") {
        Some(utc) => format!("{utc}Z"),
        None => text.strip_suffix(":00").unwrap_or(&text).to_owned(),
    }
}

const LEVEL_COLUMNS: usize = 5;

fn level(record: &Record, paint: TextStyler) -> String {
    let word = if record.is_span() { "SPAN".to_owned() } else { level_name(record) };
    paint.on(level_style(record), &format!("{word:<LEVEL_COLUMNS$}"))
}

/// The level as a word. Some libraries write a number (pino: 50) or a letter (klog: E).
fn level_name(record: &Record) -> String {
    let severity = record.severity.as_deref().unwrap_or_default();
    let is_word = severity.chars().filter(|c| c.is_alphabetic()).count() > 1;
    let number = record.severity_number.filter(|number| (1..=24).contains(number));
    match number {
        Some(number) if !is_word => Severity(number).level().to_uppercase(),
        _ if severity.eq_ignore_ascii_case("warning") => "WARN".to_owned(),
        _ if severity.is_empty() => "-".to_owned(),
        _ => visible(severity).to_uppercase(),
    }
}

/// Errors red and bold, warnings yellow, debug and trace dim.
pub(crate) fn level_style(record: &Record) -> Style {
    if record.is_failure() {
        return HIT;
    }
    match record.severity_number {
        Some(13..=16) => AnsiColor::Yellow.on_default(),
        Some(1..=8) => DIM,
        _ => Style::new(),
    }
}

/// A service's name in its colour, which is the same in every run.
pub(crate) fn paint_service(service: &str, shown: &str, paint: TextStyler) -> String {
    const COLORS: [AnsiColor; 12] = [
        AnsiColor::Cyan,
        AnsiColor::Green,
        AnsiColor::Blue,
        AnsiColor::Magenta,
        AnsiColor::Yellow,
        AnsiColor::BrightBlue,
        AnsiColor::BrightCyan,
        AnsiColor::BrightGreen,
        AnsiColor::BrightMagenta,
        AnsiColor::BrightYellow,
        AnsiColor::BrightBlack,
        AnsiColor::White,
    ];
    // FNV-1a, 32 bits: stable over releases, unlike the standard library's hash.
    let hash = service
        .bytes()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    paint.on(COLORS[hash as usize % COLORS.len()].on_default(), shown)
}

/// The message of a log, or name, duration and status of a span.
fn text(record: &Record, row: &Row) -> String {
    let text = row.message.text();
    if !record.is_span() {
        return text;
    }
    let mut words = vec![text.replace(['\n', '\r'], " ")];
    words.extend(record.duration_ns.map(human_duration));
    words.extend(record.status.iter().filter(|status| *status != "unset").cloned());
    words.join(" ")
}

/// Removes a bracket that has only ids, among them the record's own, as OpenStack writes it. The
/// journey around the record names them already.
fn without_known_ids(text: String, record: &Record) -> String {
    let group = text.find('[').and_then(|start| {
        let end = start + text[start..].find(']')?;
        Some((start, end))
    });
    let Some((start, end)) = group else { return text };
    let words = || text[start + 1..end].split_whitespace();
    let is_own = |word: &str| record.request_ids.iter().any(|id| id.eq_ignore_ascii_case(word));
    let is_filler = |word: &str| matches!(word, "-" | "None" | "default");
    if !words().any(is_own)
        || !words().all(|word| is_filler(word) || needle_query::is_certain_id(word))
    {
        return text;
    }
    format!("{}{}", &text[..start], text[end + 1..].trim_start_matches(' '))
}

/// A line made safe for a terminal. Tabs are blanks, because stack traces are indented with them.
fn visible_with_tabs(line: &str) -> String {
    visible(&line.replace('\t', "    ")).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(severity: &str, number: u8, body: &str) -> Record {
        Record {
            kind: "log".to_owned(),
            timestamp: "2018-06-27T06:43:27.264Z".parse().unwrap(),
            service: "nova".to_owned(),
            severity: Some(severity.to_owned()),
            severity_number: Some(number),
            body: Some(body.into()),
            ..Record::default()
        }
    }

    fn row_with_pair(message: &str, key: &str, value: &str, kind: PairKind) -> Row {
        let pair = RowPair { key: key.to_owned(), value: MarkedText::plain(value), kind };
        Row { message: MarkedText::plain(message), pairs: vec![pair] }
    }

    #[test]
    fn a_row_has_the_message_and_the_ids_that_it_lacks() {
        let mut record = record("info", 9, r#"{"msg":"not paid","request_id":"req-1"}"#);
        record.row = Some(row_with_pair("not paid", "request_id", "req-1", PairKind::Id));
        let row = RecordFormatter::default().record(&record, &TimeZone::UTC, 4, 0);
        assert!(row.ends_with("INFO  nova not paid  request_id=req-1"), "{row}");
    }

    #[test]
    fn a_level_is_a_word() {
        for (severity, number, name) in [
            ("50", 17, "ERROR"),
            ("E", 17, "ERROR"),
            ("Warning", 13, "WARN"),
            ("notice", 10, "NOTICE"),
        ] {
            assert_eq!(level_name(&record(severity, number, "")), name);
        }
    }

    #[test]
    fn attributes_are_cut_to_the_terminal() {
        let mut record = record("info", 9, "accepted");
        record.row = Some(row_with_pair("accepted", "long", &"x".repeat(500), PairKind::Field));
        let formatter = RecordFormatter { columns: Some(80), ..RecordFormatter::default() };
        let line = formatter.record(&record, &TimeZone::UTC, 6, 0);
        assert_eq!(width(&line), 80, "{line}");
        assert!(line.starts_with("2018-06-27 06:43:27.264Z INFO  nova   accepted  long=x"));
        let whole = RecordFormatter::default().record(&record, &TimeZone::UTC, 6, 0);
        assert!(whole.ends_with(&"x".repeat(500)), "{whole}");
    }

    #[test]
    fn ids_of_a_journey_are_not_repeated_on_its_lines() {
        let id = "req-f24ff1eb-6ac9-419d-969b-3fd58408194d";
        let mut record = record("info", 9, "");
        record.request_ids = vec![id.to_owned()];
        for (text, shown) in [
            (format!("[{id} 98feb766856c43a0b32269b7ab553f62 - -] accepted"), "accepted"),
            (format!("api [{id}] accepted"), "api accepted"),
            ("[worker 7] accepted".to_owned(), "[worker 7] accepted"),
        ] {
            assert_eq!(without_known_ids(text, &record), shown);
        }
    }

    #[test]
    fn a_match_is_highlighted_also_at_the_end_of_a_long_stack_trace() {
        let before = format!("failed\n{}card ", "at pay()\n".repeat(60));
        let message = MarkedText(vec![before, "DECLINED".to_owned(), " today\nend".to_owned()]);
        let record = Record { row: Some(Row { message, pairs: Vec::new() }), ..Record::default() };
        let formatter = RecordFormatter { paint: TextStyler::colored(), columns: Some(100) };
        let lines = formatter.lines(&record, "", 0, false);
        let style = pairs::HIGHLIGHT;
        assert_eq!(lines.len(), TEXT_LINES_MAX + 3);
        assert!(lines[TEXT_LINES_MAX].contains("21 more lines"), "{lines:?}");
        assert_eq!(lines[TEXT_LINES_MAX + 1], format!("card {style}DECLINED{style:#} today"));
    }
}
