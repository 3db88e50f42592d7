//! Checks the Markdown files: their tables and their links.
//!
//! Tables and anchors follow the rules of GitHub.

use std::collections::{BTreeMap, BTreeSet};

use crate::Repository;
use crate::source::Text;

/// Finds rows outside a table, and rows with another number of cells than their header.
pub(crate) fn broken_tables(repository: &Repository) -> Vec<String> {
    let mut violations = Vec::new();
    for page in pages(repository) {
        let lines = prose_lines(&page.text);
        let mut header_cells = None;
        for (index, line) in lines.iter().enumerate() {
            let mut report =
                |what: &str| violations.push(format!("{}:{}: {what}", page.path, index + 1));
            if !line.starts_with('|') {
                let ends_table = line.is_empty() || line.starts_with(['#', '<']);
                if header_cells.take().is_some() && !ends_table {
                    report("text becomes a row of the table above: add an empty line");
                }
                continue;
            }
            let cells = cell_count(line);
            match header_cells {
                Some(expected) if cells == expected => {}
                Some(expected) => report(&format!(
                    "{cells} cells, but the header has {expected}: add or remove cells, and \
                     write a pipe within a cell as \\|"
                )),
                None if lines.get(index + 1).is_some_and(|next| is_delimiter(next)) => {
                    header_cells = Some(cells);
                }
                None => report("a row outside a table: move it into its table"),
            }
        }
    }
    violations
}

/// Finds relative links to files or headings that do not exist.
pub(crate) fn dead_links(repository: &Repository) -> Vec<String> {
    let anchors: BTreeMap<&str, BTreeSet<String>> =
        pages(repository).map(|page| (page.path.as_str(), anchors_of(&page.text))).collect();
    let exists = |path: &String| {
        let mut rests = repository.texts.iter().filter_map(|text| text.path.strip_prefix(path));
        path.is_empty() || rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let mut violations = Vec::new();
    for page in pages(repository) {
        for (line, target) in relative_links(&page.text) {
            let (file, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let lacks_anchor = |known: &BTreeSet<_>| !anchor.is_empty() && !known.contains(anchor);
            let missing = match resolve(&page.path, file).filter(exists) {
                None => "file",
                Some(path) if anchors.get(path.as_str()).is_some_and(lacks_anchor) => "heading",
                Some(_) => continue,
            };
            violations
                .push(format!("{}:{line}: {target}: no such {missing}: fix the link", page.path));
        }
    }
    violations
}

fn pages(repository: &Repository) -> impl Iterator<Item = &Text> {
    repository.texts.iter().filter(|text| text.path.ends_with(".md"))
}

/// Returns all lines without their indentation. Those of fenced code blocks are empty.
fn prose_lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut open_fence = None;
    for line in text.lines().map(str::trim) {
        let ticks = leading_ticks(line);
        lines.push(if open_fence.is_some() || ticks >= 3 { "" } else { line });
        match open_fence {
            None if ticks >= 3 => open_fence = Some(ticks),
            Some(opened) if ticks >= opened => open_fence = None,
            _ => {}
        }
    }
    lines
}

fn leading_ticks(text: &str) -> usize {
    text.len() - text.trim_start_matches('`').len()
}

/// Counts the cells of a row. A pipe without a backslash ends a cell, even in a code span.
fn cell_count(row: &str) -> usize {
    let row = row.replace("\\|", "_");
    row.matches('|').count() - usize::from(row.ends_with('|'))
}

fn is_delimiter(line: &str) -> bool {
    line.starts_with('|') && line.contains('-') && line.chars().all(|it| "|-: ".contains(it))
}

/// Returns the line number and the target of each inline link or image that is not a URL.
fn relative_links(text: &str) -> Vec<(usize, String)> {
    let mut links = Vec::new();
    // A code span may continue on the next line of its paragraph.
    let mut open_span = None;
    for (number, mut rest) in (1..).zip(prose_lines(text)) {
        if rest.is_empty() || rest.starts_with('|') {
            open_span = None;
        }
        while let Some(at) = rest.find(['`', ']']) {
            let ticks = leading_ticks(&rest[at..]);
            rest = &rest[at + ticks.max(1)..];
            match open_span {
                Some(opened) if opened == ticks => open_span = None,
                Some(_) => {}
                None if ticks > 0 => open_span = Some(ticks),
                None => {
                    let target = rest.strip_prefix('(').and_then(|it| it.split([')', ' ']).next());
                    let relative = target.filter(|target| !target.contains(':'));
                    links.extend(relative.map(|target| (number, target.to_owned())));
                }
            }
        }
    }
    links
}

/// Returns the path that a link on `page` names, or `None` if it leaves the repository.
fn resolve(page: &str, link: &str) -> Option<String> {
    let mut parts = Vec::from_iter(page.split('/'));
    if !link.is_empty() {
        parts.pop();
    }
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Returns the anchors of all headings. A repeated heading gets the suffix `-1`, `-2` and so on.
fn anchors_of(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for line in prose_lines(text) {
        let Some(title) = line.trim_start_matches('#').strip_prefix(' ') else { continue };
        let mut name = title.to_lowercase().replace(' ', "-");
        name.retain(|it| it.is_alphanumeric() || "-_".contains(it));
        let numbered = (1..).map(|number| format!("{name}-{number}"));
        let unused = std::iter::once(name.clone()).chain(numbered).find(|it| !anchors.contains(it));
        anchors.extend(unused);
    }
    anchors
}
