//! Holds a parsed query, which is what the engine takes.

use needle_model::predicate::Predicate;

use super::error::{LanguageError, within_limit};
use super::progress::Progress;
use super::translation::Translation;
use super::{parser, steps};
use crate::query_error::QueryError;
use crate::tree::{Condition, Step};

/// A parsed query. The default matches everything.
#[derive(Clone, Debug)]
pub struct Query {
    /// All positions refer to the translated text.
    translation: Translation,
    /// The condition on stored records.
    pub filter: Predicate,
    /// What follows the filter, without `| patterns`.
    pub steps: Vec<Step>,
    /// The position of the `|` before the first step that makes a table.
    pub(crate) table_at: Option<usize>,
    /// The name and the position of the first step or function whose result for a record depends on
    /// other records.
    pub(crate) first_dependent: Option<(String, usize)>,
    /// The position of the first `|`, or the length of the text.
    filter_end: usize,
    /// The position of the `|` of a `| patterns` at the end.
    patterns_at: Option<usize>,
    /// What the parser has to say about the text. Every answer with notes passes them on.
    pub notes: Vec<String>,
    typed_texts: Vec<String>,
}

impl Default for Query {
    fn default() -> Query {
        Query {
            translation: Translation::default(),
            filter: Predicate::All,
            steps: Vec::new(),
            table_at: None,
            first_dependent: None,
            filter_end: 0,
            patterns_at: None,
            notes: Vec::new(),
            typed_texts: Vec::new(),
        }
    }
}

impl Query {
    /// Parses a text in which nothing is to be translated.
    pub(super) fn native(text: &str) -> Result<Query, LanguageError> {
        within_limit(text)?;
        Query::of(&Translation::new(text, Vec::new(), Vec::new()))
    }

    /// Whether its whole text is LogQL or TraceQL.
    pub fn is_pasted(&self) -> bool {
        self.translation.is_whole
    }

    /// Parses a text that is translated.
    pub(super) fn of(translation: &Translation) -> Result<Query, LanguageError> {
        let text = translation.translated.as_str();
        let progress = Progress::default();
        let (mut filter, filter_end) = parser::Parser::new(text, &progress).query()?;
        let patterns_at = patterns_at(text, filter_end);
        let steps_end = patterns_at.unwrap_or(text.len());
        let steps::ParsedSteps { mut steps, table_at, first_dependent } =
            steps::parse(&text[..steps_end], filter_end, &progress)?;
        // A leading `where` on stored fields is a part of the filter.
        while let Some(Step::Where(Condition::Stored(predicate))) = steps.first() {
            filter = match filter {
                Predicate::All => predicate.clone(),
                other => Predicate::And(vec![other, predicate.clone()]),
            };
            steps.remove(0);
        }
        let notes = translation.note().into_iter().chain(translation.hints.clone());
        let query = Query {
            translation: translation.clone(),
            filter,
            steps,
            table_at,
            first_dependent,
            filter_end,
            patterns_at,
            notes: notes.chain(progress.notes()).collect(),
            typed_texts: progress.take_typed_texts(),
        };
        match patterns_at {
            Some(position) if query.makes_table() => Err(LanguageError::new(
                position,
                "`patterns` needs records, but the steps before it make a table: remove one of them",
            )),
            _ => Ok(query),
        }
    }

    /// The query as it was written.
    pub fn text(&self) -> &str {
        &self.translation.typed
    }

    /// The query as it runs: in needle's syntax, also if it was written in that of another tool.
    pub fn translated_text(&self) -> &str {
        &self.translation.translated
    }

    /// The translated text before the first pipe, and from there on.
    pub(super) fn parts(&self) -> (&str, &str) {
        self.translated_text().split_at(self.filter_end)
    }

    /// The position in the translated text of the first step that passes no records, or its length.
    pub(super) fn records_end(&self) -> usize {
        self.table_at.or(self.patterns_at).unwrap_or(self.translated_text().len())
    }

    /// The position in the typed text for one in the translated text.
    pub(super) fn typed_position(&self, position: usize) -> usize {
        self.translation.typed_position(position)
    }

    /// The condition on stored records, which comes before all steps.
    pub fn filter(&self) -> &Predicate {
        &self.filter
    }

    /// What the parser has to say about the text.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Its words, phrases and values with their punctuation, and without quotes.
    pub fn typed_texts(&self) -> &[String] {
        &self.typed_texts
    }

    /// Notes on what stays text, although it may be meant as syntax.
    pub fn hints(&self) -> &[String] {
        &self.translation.hints
    }

    /// Whether the result is a table instead of records.
    pub fn makes_table(&self) -> bool {
        self.table_at.is_some()
    }

    /// Whether the query ends with `| patterns`.
    pub fn asks_for_patterns(&self) -> bool {
        self.patterns_at.is_some()
    }

    /// Refuses a query whose result is not records.
    pub fn expect_records(&self) -> Result<(), QueryError> {
        match self.patterns_at {
            Some(position) => Err(self.error(
                position,
                "`| patterns` returns patterns, not records: use /api/v1/patterns (`needle grep` \
                 does so automatically)",
            )),
            None if self.makes_table() => Err(self.error(
                self.table_at.unwrap_or(self.filter_end),
                "this pipe makes a table, not records: use /api/v1/aggregate (`needle grep` does \
                 so automatically), or quote the text to search for a |",
            )),
            None => Ok(()),
        }
    }

    /// Refuses a query that a tail cannot run on each new record.
    pub fn expect_row_by_row(&self) -> Result<(), QueryError> {
        let (what, position) = match (&self.first_dependent, self.table_at, self.patterns_at) {
            (Some((name, at)), table_at, _) if table_at.is_none_or(|table_at| *at < table_at) => {
                (format!("`{name}` needs"), *at)
            }
            (_, Some(position), _) => ("a table needs".to_owned(), position),
            (_, None, Some(position)) => ("`patterns` needs".to_owned(), position),
            _ => return Ok(()),
        };
        let message = format!(
            "{what} other records, but a tail sees one at a time: remove it, or search a time \
             range instead"
        );
        Err(self.error(position, &message))
    }

    /// The same query for the route that returns patterns anyway.
    pub fn without_patterns(&self) -> Query {
        Query { patterns_at: None, ..self.clone() }
    }

    /// Refuses a query whose result is not a table.
    pub fn expect_table(&self) -> Result<(), QueryError> {
        if self.makes_table() {
            return Ok(());
        }
        self.expect_records()?;
        let message = if self.parts().1.is_empty() {
            "there is no pipe: add one that says what to count, as in `| count() by service`"
        } else {
            "this pipe ends in records, not in a table: add a step such as `| fields service, \
             body` or `| count()`, or use /api/v1/search"
        };
        Err(self.error(self.translated_text().len(), message))
    }

    /// An error with a caret at a position of the translated text.
    pub(crate) fn error(&self, position: usize, message: &str) -> QueryError {
        in_query(self.translation.typed_error(LanguageError::new(position, message)), self.text())
    }
}

/// The error with a caret below the text.
pub fn in_query(error: LanguageError, text: &str) -> QueryError {
    QueryError::Language {
        caret: error.caret(text),
        position: error.position,
        message: error.message,
    }
}

/// The position of a `| patterns` that is the last step. It cannot stand within quotes or a regular
/// expression, because these would have to end after it.
fn patterns_at(text: &str, filter_end: usize) -> Option<usize> {
    let (before, last) = text[filter_end..].rsplit_once('|')?;
    last.trim().eq_ignore_ascii_case("patterns").then_some(filter_end + before.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_of_another_kind_is_refused_with_the_route_for_it() {
        let records: fn(&Query) -> Result<(), QueryError> = Query::expect_records;
        for (text, expect, at, hint) in [
            ("a | count() by service", records, 2, "/api/v1/aggregate"),
            ("a|count()", records, 1, "/api/v1/aggregate"),
            ("a | patterns", records, 2, "/api/v1/patterns"),
            ("a | patterns", Query::expect_table, 2, "/api/v1/patterns"),
            ("a", Query::expect_table, 1, "there is no pipe"),
        ] {
            let refused = expect(&Query::parse(text).unwrap());
            let Err(QueryError::Language { message, position, .. }) = refused else {
                panic!("{text} is not refused")
            };
            assert!(position == at && message.contains(hint), "{text}: {message} at {position}");
        }
    }

    #[test]
    fn only_a_last_step_asks_for_patterns() {
        let asks = |text| Query::parse(text).unwrap().asks_for_patterns();
        assert!(asks("a | patterns") && asks("|patterns "));
        assert!(!asks("a || patterns") && !asks("\"a | patterns\"") && !asks("patterns"));
        assert!(Query::parse("| count() | patterns").is_err());
    }
}
