//! Rows under a header that names their columns: CSV, the W3C's extended format (IIS), Zeek.

use std::borrow::Cow;

use crate::lines::fields::Field;
use crate::lines::fields::key_words::{KeyWords, TIME_WORDS};
use crate::lines::fields::keys::{Role, role_of};
use crate::severity::severity_of_word;

/// The columns of the rows that follow.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Columns<'t> {
    names: Vec<Cow<'t, str>>,
    separator: char,
    /// Whether the header was a directive; then only another one ends the rows.
    is_directive: bool,
}

/// What a line means where columns may be named.
#[derive(Debug, PartialEq)]
pub(crate) enum Header<'t> {
    Columns(Columns<'t>),
    /// A line about the file: its name in lower case, and what it says.
    Remark(String, &'t str),
}

/// `#Fields: date time c-ip`, `#fields<tab>ts<tab>uid`, and the other lines of such a header.
pub(crate) fn directive(line: &str) -> Option<Header<'_>> {
    const REMARKS: [&str; 17] = [
        "version",
        "software",
        "date",
        "start-date",
        "end-date",
        "remark",
        "gmt-offset",
        "system-id",
        "separator",
        "set_separator",
        "empty_field",
        "unset_field",
        "path",
        "open",
        "close",
        "types",
        "fields",
    ];
    let text = line.strip_prefix('#')?;
    let name = text.split([':', ' ', '\t']).next().unwrap_or_default().to_ascii_lowercase();
    if name != "fields" {
        let value = text[name.len()..].trim_start_matches([':', ' ', '\t']);
        return REMARKS.contains(&name.as_str()).then_some(Header::Remark(name, value));
    }
    let names = text[name.len()..].trim_start_matches(':').trim();
    let separator = if names.contains('\t') { '\t' } else { ' ' };
    let names = names.split(separator).filter(|name| !name.is_empty()).map(Cow::Borrowed).collect();
    Some(Header::Columns(Columns { names, separator, is_directive: true }))
}

/// Whether the directives that a text begins with are a header: they name columns that fit the
/// line behind them. Files of settings have lines like `#version 3`, too.
pub(crate) fn begins_with_header(text: &str) -> bool {
    const DIRECTIVES_MAX: usize = 40;
    let mut columns = None;
    for line in text.lines().take(DIRECTIVES_MAX).filter(|line| !line.trim().is_empty()) {
        match directive(line) {
            Some(Header::Columns(named)) => columns = Some(named),
            None if !line.starts_with('#') => {
                return columns.is_some_and(|columns| columns.fit(line));
            }
            _ => {}
        }
    }
    columns.is_some()
}

/// Within so many lines a header stands: above it there may be a title.
pub(crate) const HEADER_LINES_MAX: usize = 10;

/// Whether a line above the header says nothing: `,,,`, or `sep=;`, which tells spreadsheets the
/// separator.
pub(crate) fn is_empty_row(line: &str, number: usize) -> bool {
    let is_separator = |byte| matches!(byte, b',' | b';');
    number <= HEADER_LINES_MAX && line.len() > 1 && line.bytes().all(is_separator)
        || number == 1
            && line.strip_prefix("sep=").is_some_and(|rest| rest.trim_end().chars().count() <= 1)
}

/// The header of a CSV file, told by the row below it, which has as many columns.
pub(crate) fn csv<'t>(line: &'t str, next: &str) -> Option<Columns<'t>> {
    [',', ';', '\t', '|'].into_iter().filter(|separator| line.contains(*separator)).find_map(
        |separator| {
            let names = cells(line, separator);
            let is_name = |name: &Cow<'_, str>| {
                let name = name.trim();
                name.is_empty()
                    || name.len() <= 64
                        && name.starts_with(|c: char| {
                            c.is_alphabetic() || matches!(c, '@' | '_' | '$')
                        })
                        && !name.contains(['=', '{'])
            };
            // The last cell of the row may go on in the next line.
            let row = cells(next, separator).len();
            let is_open = memchr::memchr_iter(b'"', next.as_bytes()).count() % 2 == 1;

            // Two words with a comma are a header only if they name the time and the message.
            let roles =
                Vec::from_iter(names.iter().filter_map(|name| Some(role_of(&plain(name))?.role)));
            let is_log = roles.contains(&Role::Time) && roles.contains(&Role::Text);
            let has_roles = || roles.len() > 1 || has_telling_names(&names);
            let is_header = (is_log || names.len() > 2 && has_roles())
                && names.iter().all(is_name)
                && (row == names.len() || is_open && row < names.len());
            is_header.then(|| Columns {
                names: names.into_iter().map(|name| Cow::Owned(plain(&name))).collect(),
                separator,
                is_directive: false,
            })
        },
    )
}

/// Whether the words of one name say that it is the time, and those of another give it a role too.
fn has_telling_names(names: &[Cow<'_, str>]) -> bool {
    let all = Vec::from_iter(names.iter().map(|name| KeyWords::of(name)));
    let is_telling = |words: &&KeyWords| words.own().len() <= 3 && words.may_have_role();
    all.iter().any(|words| words.is_only(&TIME_WORDS)) && all.iter().filter(is_telling).count() > 1
}

/// The columns of PostgreSQL's `csvlog`, whose files have no header (PostgreSQL, "Using CSV-Format
/// Log Output"); newer versions append columns.
const POSTGRES: [&str; 26] = [
    "log_time",
    "user_name",
    "database_name",
    "process_id",
    "connection_from",
    "session_id",
    "session_line_num",
    "command_tag",
    "session_start_time",
    "virtual_transaction_id",
    "transaction_id",
    "error_severity",
    "sql_state_code",
    "message",
    "detail",
    "hint",
    "internal_query",
    "internal_query_pos",
    "context",
    "query",
    "query_pos",
    "location",
    "client_name",
    "backend_type",
    "leader_pid",
    "query_id",
];

/// The columns of a first row that has no header, if the row itself tells them.
pub(crate) fn without_header(line: &str) -> Option<Columns<'static>> {
    const SEVERITY: usize = 11;
    const COLUMNS_MIN: usize = 23;
    if !line.starts_with(|c: char| c.is_ascii_digit()) || !line.contains(',') {
        return None;
    }
    let cells = cells(line, ',');
    let is_postgres = (COLUMNS_MIN..=POSTGRES.len()).contains(&cells.len())
        && severity_of_word(&cells[SEVERITY]).is_some();
    let names = POSTGRES[..cells.len().min(POSTGRES.len())].iter().map(|name| Cow::Borrowed(*name));
    is_postgres.then(|| Columns { names: names.collect(), separator: ',', is_directive: false })
}

/// `Log Level` and `log_level` are one name.
fn plain(name: &str) -> String {
    name.trim().replace(' ', "_")
}

impl<'t> Columns<'t> {
    /// Whether directives named the columns.
    pub(crate) fn is_directive(&self) -> bool {
        self.is_directive
    }

    fn cells<'l>(&self, line: &'l str) -> Vec<Cow<'l, str>> {
        if self.separator == ' ' { words(line) } else { cells(line, self.separator) }
    }

    /// Whether these are the columns of a log, and a line has most of them.
    fn fit(&self, line: &str) -> bool {
        let is_known = |name: &Cow<'_, str>| {
            role_of(name).is_some() || conventional(name).is_some() || name.contains('-')
        };
        self.names.iter().any(is_known) && 3 * self.cells(line).len() >= 2 * self.names.len()
    }

    /// The fields of a row; `None` for a line that is none.
    pub(crate) fn row(&self, line: &'t str) -> Option<Vec<Field<'t>>> {
        let cells = self.cells(line);
        let is_row = cells.len() == self.names.len()
            || self.is_directive && cells.len() > 1 && !line.starts_with('#');
        if !is_row {
            return None;
        }
        // Spreadsheets separate cells by a semicolon where the comma is the decimal sign.
        let has_decimal_commas =
            self.separator == ';' || cells.iter().any(|it| is_decimal_comma(it));
        let mut fields = Vec::with_capacity(cells.len());
        for (at, cell) in cells.into_iter().enumerate() {
            let cell = trimmed(cell);
            if matches!(&*cell, "" | "-" | "(empty)") {
                continue;
            }
            let Some(name) = self.names.get(at).filter(|name| !name.is_empty()) else {
                fields.push(Field::typed(format!("column_{}", at + 1), cell));
                continue;
            };
            if has_decimal_commas && has_thousands_dot(&cell) {
                fields.push(Field::text(name.clone(), cell));
                continue;
            }
            // IIS writes a plus for a blank.
            let cell =
                if name.starts_with("cs(") { Cow::Owned(cell.replace('+', " ")) } else { cell };
            // IIS counts milliseconds, CloudFront seconds with a fraction.
            if matches!(&**name, "time-taken" | "TimeTakenMS") {
                let unit = if cell.contains('.') { "s" } else { "ms" };
                fields.push(Field::text("duration", format!("{cell}{unit}")));
                continue;
            }
            let known = conventional(name);
            fields.push(Field::typed(known.map_or_else(|| name.clone(), Cow::Borrowed), cell));
        }
        Some(fields)
    }
}

/// `12,5`
fn is_decimal_comma(cell: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    cell.split_once(',').is_some_and(|(whole, fraction)| {
        fraction.len() != 3
            && is_digits(fraction)
            && whole.trim_start_matches('-').split('.').all(is_digits)
    })
}

/// `1.200`, which is no fraction beside decimal commas. It stays text.
fn has_thousands_dot(cell: &str) -> bool {
    let (first, second) = cell.trim_start_matches('-').split_once('.').unwrap_or_default();
    (1..=3).contains(&first.len()) && !first.starts_with('0') && second.len() == 3
}

/// People put a blank behind the separator.
fn trimmed(cell: Cow<'_, str>) -> Cow<'_, str> {
    match cell {
        Cow::Borrowed(text) => Cow::Borrowed(text.trim()),
        cell => cell,
    }
}

/// The names of the W3C's format and of Zeek in the semantic conventions.
fn conventional(name: &str) -> Option<&'static str> {
    Some(match name {
        "cs-method" | "method" => "http.request.method",
        "cs-uri-stem" | "cs-uri" | "uri" => "url.path",
        "cs-uri-query" => "url.query",
        "sc-status" | "status_code" => "http.response.status_code",
        "sc-bytes" | "response_body_len" => "http.response.body.size",
        "cs-bytes" | "request_body_len" => "http.request.body.size",
        "c-ip" | "id.orig_h" => "client.address",
        "id.orig_p" | "c-port" => "client.port",
        "s-ip" | "id.resp_h" => "server.address",
        "s-port" | "id.resp_p" => "server.port",
        "cs-username" | "username" => "user.name",
        "cs(User-Agent)" | "user_agent" => "user_agent.original",
        "cs(Referer)" | "cs(Referrer)" | "referrer" => "http.request.header.referer",
        "cs-host" => "http.request.header.host",
        _ => return None,
    })
}

fn words(line: &str) -> Vec<Cow<'_, str>> {
    let mut words = Vec::new();
    let mut rest = line.trim();
    while !rest.is_empty() {
        let quoted = rest.strip_prefix('"').and_then(|inner| inner.find('"'));
        let (word, length) = match quoted {
            Some(end) => (&rest[1..=end], end + 2),
            None => {
                let end = rest.find([' ', '\t']).unwrap_or(rest.len());
                (&rest[..end], end)
            }
        };
        words.push(Cow::Borrowed(word));
        rest = rest[length..].trim_start();
    }
    words
}

/// The cells of a row, as RFC 4180 has them: quotes around a cell, and two within it for one.
fn cells(line: &str, separator: char) -> Vec<Cow<'_, str>> {
    let mut cells = Vec::new();
    let mut rest = line;
    loop {
        // Quotes that do not enclose the whole cell are a part of it.
        let is_whole = |(_, length): &(Cow<'_, str>, usize)| {
            rest[*length..].is_empty() || rest[*length..].starts_with(separator)
        };
        let (cell, length) = match rest.strip_prefix('"').map(quoted_cell).filter(is_whole) {
            Some(quoted) => quoted,
            None => {
                let end = rest.find(separator).unwrap_or(rest.len());
                (Cow::Borrowed(&rest[..end]), end)
            }
        };
        cells.push(cell);
        match rest[length..].strip_prefix(separator) {
            Some(after) => rest = after,
            None => return cells,
        }
    }
}

fn quoted_cell(inner: &str) -> (Cow<'_, str>, usize) {
    let mut from = 0;
    while let Some(at) = inner[from..].find('"').map(|at| from + at) {
        if !inner[at + 1..].starts_with('"') {
            let cell = &inner[..at];
            return (
                if cell.contains('"') {
                    Cow::Owned(cell.replace("\"\"", "\""))
                } else {
                    Cow::Borrowed(cell)
                },
                at + 2,
            );
        }
        from = at + 2;
    }
    (Cow::Borrowed(inner), inner.len() + 1)
}
