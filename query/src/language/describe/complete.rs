//! Finds out what can stand at the caret. It adds a letter to the text before the caret and asks
//! what the parser reads that letter as, so that no second grammar is needed.

use needle_storage::predicate::{Facet, Field};

use super::clauses::nesting;
use super::read::{self, name_of, unquoted};
use crate::language::facet;
use crate::language::marks::{Mark, MarkKind};
use crate::language::token::{SearchText, is_blank};

/// What can replace the text from `start` to the caret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Completion {
    /// The byte offset of the word that is being typed.
    pub start: usize,
    /// That word, without a quote or escapes.
    pub typed: String,
    /// Whether the name of a stored field can stand here.
    pub field: bool,
    /// Whether a condition begins here, so that an operator follows a name.
    pub condition: bool,
    /// The field whose values can stand here, if records share them.
    pub values_of: Option<String>,
    /// The words of the language and the names from earlier steps that begin with `typed`.
    pub suggestions: Vec<Suggestion>,
}

/// A word that can stand at the caret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// The word.
    pub label: String,
    /// The word with what has to follow it, such as a parenthesis.
    pub text: String,
    /// What the word is.
    pub kind: MarkKind,
    /// What it means, in one line.
    pub help: &'static str,
}

/// Names that test a record, and that no list of stored fields contains.
const TESTS: [(&str, &str); 3] = [
    ("kind", "log, span, or the kind of a span"),
    ("has", "records with an error, an exception or a field"),
    ("is", "requests, failed requests or root spans"),
];

/// The values of these names.
const STATES: [(&str, &str, &str); 12] = [
    ("has", "error", "failed spans, and logs of level error or fatal"),
    ("has", "exception", "spans with an exception event, and logs of an exception"),
    ("is", "request", "one record for each request of a service"),
    ("is", "failed", "one record for each failed request"),
    ("is", "root", "spans without a parent"),
    ("kind", "log", "logs only"),
    ("kind", "span", "spans only"),
    ("kind", "server", "spans that handle requests"),
    ("kind", "client", "spans that send requests"),
    ("kind", "internal", "spans within a service"),
    ("kind", "producer", "spans that send messages"),
    ("kind", "consumer", "spans that handle messages"),
];

/// `None` within a word, a phrase or a regular expression.
pub(super) fn at(query: &str, caret: usize) -> Option<Completion> {
    let (before, after) = query.split_at_checked(caret)?;
    if after.starts_with(|c: char| !is_blank(c) && !matches!(c, ')' | '|' | ',')) {
        return None;
    }
    let probe = format!("{before}x");
    let marks = read::marks(&probe);
    let (last, earlier) = marks.split_last().filter(|(last, _)| last.range.end == probe.len())?;
    let start = last.range.start;
    let mut completion =
        Completion { start, typed: before[start..].to_owned(), ..Completion::default() };
    match (last.kind, compared_field(&probe, earlier)) {
        (MarkKind::Word, _) => {
            (completion.field, completion.condition) = (true, true);
            for (name, help) in TESTS {
                completion.suggest(name, ":", MarkKind::Field, help);
            }
        }
        (MarkKind::Value | MarkKind::Text, Some(field)) => completion.value_of(field)?,
        _ => return None,
    }
    Some(completion)
}

impl Completion {
    fn suggest(&mut self, word: &str, follows: &str, kind: MarkKind, help: &'static str) {
        if word.to_lowercase().starts_with(&self.typed.to_lowercase()) && word != self.typed {
            let (label, text) = (word.to_owned(), format!("{word}{follows}"));
            self.suggestions.push(Suggestion { label, text, kind, help });
        }
    }

    fn value_of(&mut self, field: String) -> Option<()> {
        let closing = if self.typed.starts_with('"') { "\"" } else { "" };
        self.typed = match unquoted(&format!("{}{closing}", self.typed))? {
            SearchText::Quoted(text) => text,
            SearchText::Bare { text, stars } if stars.is_empty() => text,
            _ => return None,
        };
        let mut states = STATES.iter().filter(|(name, ..)| *name == field).peekable();
        if states.peek().is_none() && has_shared_values(&field) {
            self.values_of = Some(field.clone());
        }
        states.for_each(|(_, value, help)| self.suggest(value, " ", MarkKind::Value, help));
        Some(())
    }
}

/// Messages and durations differ from record to record, so their most frequent values do not help.
fn has_shared_values(field: &str) -> bool {
    match facet(field) {
        Ok(Facet::First(fields)) => !matches!(fields.first(), Some(Field::Body | Field::Duration)),
        other => other.is_ok(),
    }
}

/// The field of a value that follows these marks: directly, or within `field:( ... )`.
fn compared_field(query: &str, marks: &[Mark]) -> Option<String> {
    let mut depth = 0;
    for end in (2..=marks.len()).rev() {
        let [.., field, last] = &marks[..end] else { return None };
        if last.kind == MarkKind::Operator {
            let is_its_value = end == marks.len() || depth > 0;
            let is_field = is_its_value && field.kind == MarkKind::Field;
            let opens = marks.get(end).is_none_or(|next| nesting(query, next) > 0);
            return (is_field && opens).then(|| name_of(&query[field.range.clone()]));
        }
        depth += nesting(query, last);
    }
    None
}
