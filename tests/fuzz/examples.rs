//! Provides initial inputs from the examples of the manual and from the cases of other tests.

use std::path::Path;

use crate::files::files_below;

/// Returns the code blocks of the manual that are in this language.
pub(crate) fn blocks(language: &str) -> Vec<String> {
    let mut pages = files_below(Path::new("../../docs"));
    pages.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    let mut blocks = Vec::new();
    for page in pages {
        let text = std::fs::read_to_string(page).unwrap();
        for rest in text.split(&format!("```{language}\n")).skip(1) {
            blocks.extend(rest.split_once("```").map(|(block, _)| block.to_owned()));
        }
    }
    assert!(!blocks.is_empty(), "the manual has no block of {language}");
    blocks.sort();
    blocks
}

/// Returns the lines of these blocks, without the explanations beside them.
pub(crate) fn queries(language: &str) -> Vec<String> {
    let text = blocks(language).concat();
    let queries = text.lines().filter_map(|line| line.split("   ").next());
    queries.filter(|query| !query.is_empty()).map(str::to_owned).collect()
}

/// Returns the questions of these kinds from the tests of Grafana's APIs.
pub(crate) fn grafana_questions(kinds: &[&str]) -> impl Iterator<Item = &'static str> {
    after_words(include_str!("../support/grafana/cases.txt"), kinds)
}

/// Returns the example lines of the built-in formats with columns, such as access logs.
pub(crate) fn column_lines() -> impl Iterator<Item = &'static str> {
    after_words(include_str!("../../ingest/src/lines/format/forms.txt"), &["line"])
}

/// Returns the texts from the tests of redaction, without the marks around the secrets.
pub(crate) fn secret_lines() -> impl Iterator<Item = String> {
    let cases = include_str!("../../ingest/src/redaction/cases.txt").lines();
    let marks = ["«c ", "«e ", "«k ", "«p ", "«s ", "»"];
    cases.map(move |case| marks.iter().fold(case.to_owned(), |text, mark| text.replace(mark, "")))
}

/// Returns the rest of each line that begins with one of the words.
fn after_words(text: &'static str, words: &[&str]) -> impl Iterator<Item = &'static str> {
    let lines = text.lines().filter_map(|line| line.split_once(' '));
    lines.filter(|(word, _)| words.contains(word)).map(|(_, rest)| rest)
}
