//! Keeps the files that are generated from the code up to date.

use crate::harness::repository;

/// Checks that a file of the package has this text. `make docs` writes the file instead.
#[track_caller]
pub fn assert_current(path: &str, text: &str) {
    let file = repository().join(path);
    let stored = std::fs::read_to_string(&file).unwrap_or_default();
    if stored == text {
        return;
    }
    let difference = text.lines().zip(stored.lines()).find(|(new, old)| new != old);
    assert!(
        std::env::var_os("UPDATE_DOCS").is_some(),
        "{path} is out of date: run `make docs` (first different line: {difference:?})"
    );
    std::fs::write(file, text).unwrap();
}

/// Wraps a text into lines of at most 100 columns, each with a prefix.
pub fn wrapped(prefix: &str, text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut().filter(|line| line.len() + word.len() < 100) {
            Some(line) => line.extend([" ", word]),
            None => lines.push(format!("{prefix}{word}")),
        }
    }
    lines.join("\n") + "\n"
}

/// Formats a text as an item of a Markdown list.
pub fn list_item(text: &str) -> String {
    wrapped("  ", text).replacen(' ', "-", 1)
}
