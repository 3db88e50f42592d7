//! `needle help TOPIC`: shows a page of the manual as text for a terminal.
//!
//! It reads the Markdown that these pages use: headings, paragraphs, lists, tables and code blocks.

use anstyle::Style;

use crate::exit::ExitStatus;
use crate::terminal::{self, Color, TextStyler, width, wrapped};

const PAGES: &[(&str, &str)] = &[
    ("query", include_str!("../../../docs/query-language.md")),
    ("steps", include_str!("../../../docs/steps.md")),
    // `needle sql --help` has the flags of the command with this name.
    ("sql", include_str!("../../../docs/sql.md")),
    ("recipes", include_str!("../../../docs/recipes.md")),
];

/// Longer lines are hard to read, also on a wide terminal.
const COLUMNS_MAX: usize = 100;
const BOLD: Style = Style::new().bold();

/// The page for the arguments `help TOPIC`, if there is one.
pub(crate) fn page_of(arguments: &[std::ffi::OsString]) -> Option<&'static str> {
    let [help, topic] = arguments else { return None };
    PAGES.iter().find(|(name, _)| help == "help" && topic == name).map(|(_, page)| *page)
}

/// The line of `needle --help` that names the pages.
pub(crate) fn topics() -> String {
    let commands: Vec<String> = PAGES.iter().map(|(name, _)| format!("help {name}")).collect();
    format!("The query language: needle {}", commands.join(", "))
}

pub(crate) fn print(page: &str) -> anyhow::Result<ExitStatus> {
    let mut output = crate::cli::pager::stdout(Color::Auto);
    for line in rendered(page, terminal::columns().min(COLUMNS_MAX), output.paint) {
        output.line(&line)?;
    }
    output.finish()?;
    Ok(ExitStatus::Found)
}

fn rendered(page: &str, columns: usize, paint: TextStyler) -> Vec<String> {
    let (mut text, mut lines) = (Vec::new(), page.lines().peekable());
    while let Some(line) = lines.next() {
        if line.starts_with("```") {
            let code: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
            text.extend(examples(&code, columns));
        } else if line.starts_with('#') {
            let title = wrapped(&plain(line.trim_start_matches(['#', ' '])), columns);
            text.extend(title.iter().map(|line| paint.on(BOLD, line)));
        } else if line.starts_with('|') {
            // The second row only separates the header from the others.
            lines.next();
            let rows = std::iter::from_fn(|| lines.next_if(|row| row.starts_with('|')));
            text.extend(rows.flat_map(|row| definition(&cells(line), &cells(row), columns, paint)));
        } else if line.is_empty() {
            text.push(String::new());
        } else {
            let goes_on = |next: &&str| {
                !next.is_empty() && !["- ", "```", "#", "|"].iter().any(|s| next.starts_with(s))
            };
            let further = std::iter::from_fn(|| lines.next_if(goes_on)).map(str::trim);
            let paragraph = plain(&[line].into_iter().chain(further).collect::<Vec<_>>().join(" "));
            let hanging = if line.starts_with("- ") { 2 } else { 0 };
            text.extend(indented(&paragraph, 0, hanging, columns));
        }
    }
    text
}

/// A text wrapped at words, with one indentation for its first line and one for the others.
fn indented(text: &str, first: usize, others: usize, columns: usize) -> Vec<String> {
    let lines = wrapped(text, columns.saturating_sub(first.max(others)));
    let indentation = |index| " ".repeat(if index == 0 { first } else { others });
    lines.iter().enumerate().map(|(index, line)| indentation(index) + line).collect()
}

/// Lines of code. An explanation follows its example after three spaces or more. It stands in a
/// second column, and below the example if that is too wide.
fn examples(code: &[&str], columns: usize) -> Vec<String> {
    const INDENTATION: usize = 2;
    let parts: Vec<(&str, &str)> = code
        .iter()
        .map(|line| {
            line.split_once("   ").filter(|(code, _)| !code.is_empty()).unwrap_or((line, ""))
        })
        .collect();
    let ends = parts.iter().map(|(example, _)| INDENTATION + width(example) + 3);
    let column = ends.filter(|end| *end <= columns / 2).max().unwrap_or(columns / 2);
    let mut lines = Vec::new();
    for (example, explanation) in parts {
        lines.extend(indented(example, INDENTATION, 2 * INDENTATION, columns));
        if explanation.is_empty() {
            continue;
        }
        let mut explanation = indented(explanation.trim(), column, column, columns);
        if let Some(last) = lines.pop_if(|last| width(last) + 3 <= column) {
            explanation[0].replace_range(..width(&last), &last);
        }
        lines.extend(explanation);
    }
    lines
}

/// A row of a table: its first cell, and the others below it. Of several, each has its header.
fn definition(header: &[String], row: &[String], columns: usize, paint: TextStyler) -> Vec<String> {
    let term = indented(row.first().map_or("", String::as_str), 2, 2, columns);
    let mut lines: Vec<String> = term.iter().map(|line| paint.on(BOLD, line)).collect();
    for (name, cell) in header.iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty()) {
        let cell = if header.len() > 2 { format!("{name}: {cell}") } else { cell.clone() };
        lines.extend(indented(&cell, 6, 6, columns));
    }
    lines
}

fn cells(row: &str) -> Vec<String> {
    let row = row.trim().replace("\\|", "\0");
    row.trim_matches('|').split('|').map(|cell| plain(&cell.trim().replace('\0', "|"))).collect()
}

/// A text without the marks of code, emphasis and links. A link to another page of the help names
/// its command.
fn plain(text: &str) -> String {
    let (mut plain, mut rest) = (String::new(), text);
    while let Some(at) = rest.find(['`', '*', '[']) {
        plain.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some((code, after)) = rest.strip_prefix('`').and_then(|rest| rest.split_once('`')) {
            plain.push_str(code);
            rest = after;
        } else if let Some((label, target, after)) = link(rest) {
            plain.push_str(&label.replace('`', ""));
            let page = PAGES.iter().find(|(name, _)| target.starts_with(name));
            plain.extend(page.map(|(name, _)| format!(" (needle help {name})")));
            rest = after;
        } else if let Some(after) = rest.strip_prefix("**") {
            rest = after;
        } else {
            plain.push_str(&rest[..1]);
            rest = &rest[1..];
        }
    }
    plain + rest
}

/// The label and the target of the link at the start of a text, and what follows it.
fn link(text: &str) -> Option<(&str, &str, &str)> {
    let (label, rest) = text.strip_prefix('[')?.split_once(']')?;
    let (target, after) = rest.strip_prefix('(')?.split_once(')')?;
    Some((label, target, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_becomes_text() {
        let page = "# Title\n\nSee **the** [page](query-language.md#a)\nfor `a*`.\n\n\
            - one item that goes on for more than a line\n\n\
            ```query\na b      both words, in any order or case\nservice:(web OR cart)   either\n```\n\n\
            | step | meaning |\n|---|---|\n| `a \\| b` | a pipe |\n";
        insta::assert_snapshot!(rendered(page, 36, TextStyler::default()).join("\n"), @r"
        Title

        See the page (needle help query) for
        a*.

        - one item that goes on for more
          than a line

          a b   both words, in any order or
                case
          service:(web OR cart)
                either

          a | b
              a pipe
        ");
    }

    #[test]
    fn every_page_fits_a_terminal() {
        for (name, page) in PAGES {
            for line in rendered(page, 80, TextStyler::default()) {
                let is_source = ["```", "|--", "]("].iter().any(|mark| line.contains(mark));
                assert!(width(&line) <= 80 && !is_source, "help {name}: {line}");
            }
        }
    }
}
