//! Lists the tokens of the conditions in a query: those before the pipe, after `where` and within
//! relations. A form of another language counts as one token, and adds the edits that translate it.

use needle_model::predicate::pasted_ids;

use std::ops::Range;

use super::super::error::LanguageError;
use super::super::fields;
use super::super::lexer::{Lexer, LexerState};
use super::super::logql::embedded;
use super::super::parser::Parser;
use super::super::token::{Operator, SearchText, Token, is_blank};
use super::{lists, logql};
use crate::translation::Edit;

pub(crate) const RELATIONS: [&str; 12] = [
    "trace",
    "journey",
    "earlier",
    "later",
    "node",
    "parent",
    "ancestor",
    "child",
    "descendant",
    "sibling",
    "same",
    "trace_group",
];

/// A token and its place in the query.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) kind: Kind,
    pub(crate) span: Range<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Kind {
    Open,
    Close,
    And,
    Or,
    Not,
    /// A word, a phrase or a regular expression.
    Text(SearchText),
    /// A name and its operator. A value or a list follows.
    Key(String, Operator),
    Value(SearchText),
    /// A condition in another language, or either end of a relation.
    Condition,
    /// A pipe, or a part of a step that is no condition.
    Step,
}

impl Item {
    /// The text, if it has no quotes. The value directly after an operator is none of these words.
    pub(super) fn word(&self) -> Option<&str> {
        match &self.kind {
            Kind::Text(SearchText::Bare { text, .. }) => Some(text),
            _ => None,
        }
    }

    /// Whether it is a part of a condition that is more than a search for text.
    pub(super) fn is_condition(&self) -> bool {
        matches!(self.kind, Kind::Key(..) | Kind::Value(_) | Kind::Condition)
    }

    pub(super) fn is_operand(&self) -> bool {
        self.is_condition() || matches!(self.kind, Kind::Text(_))
    }
}

#[derive(Default)]
pub(super) struct Scanned {
    pub(super) items: Vec<Item>,
    pub(super) edits: Vec<Edit>,
    pub(super) notes: Vec<String>,
}

/// The tokens of any text. Characters at which the lexer fails are left out.
pub(crate) fn items(text: &str) -> Vec<Item> {
    scan(text).map(|scanned| scanned.items).unwrap_or_default()
}

/// Fails only for LogQL that has no translation. All other errors are for the parser to report.
pub(super) fn scan(query: &str) -> Result<Scanned, LanguageError> {
    let mut scanner = Scanner { query, ..Scanner::default() };
    loop {
        scanner.at = query.len() - scanner.rest().trim_start_matches(is_blank).len();
        if scanner.rest().is_empty() {
            return Ok(scanner.found);
        }
        if !scanner.logql()? {
            scanner.token();
        }
    }
}

/// What the text between two parentheses is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Place {
    #[default]
    Condition,
    List,
    Step,
}

#[derive(Default)]
struct Scanner<'a> {
    query: &'a str,
    at: usize,
    place: Place,
    /// For each open parenthesis: the place around it, and whether it belongs to a relation.
    outer: Vec<(Place, bool)>,
    is_after_pipe: bool,
    /// Whether a selector of LogQL was read.
    is_logql: bool,
    /// The regular expressions of LogQL that were compiled.
    compiled: usize,
    found: Scanned,
}

impl<'a> Scanner<'a> {
    fn rest(&self) -> &'a str {
        &self.query[self.at..]
    }

    /// Adds an item that reaches from the current position to `end`.
    fn push(&mut self, kind: Kind, end: usize) {
        self.found.items.push(Item { kind, span: self.at..end });
        self.at = end;
    }

    /// Whether the last item is a plain word.
    fn is_in_text(&self) -> bool {
        let word = self.found.items.last().and_then(Item::word);
        word.is_some_and(|word| !matches!(word, "and" | "or" | "not"))
    }

    /// Reads a selector or line filters of LogQL, if they begin here.
    fn logql(&mut self) -> Result<bool, LanguageError> {
        if self.is_after_pipe || self.place != Place::Condition {
            return Ok(false);
        }
        // After a word, the braces are a part of a message: `no sample for up {job="web"}`.
        let is_in_text = self.is_in_text();
        let is_negated = (self.found.items.last())
            .is_some_and(|item| item.kind == Kind::Not || item.word() == Some("not"));
        let is_filter = self.is_logql && self.rest().starts_with('|');
        if !is_filter && (is_in_text || !self.rest().starts_with('{')) {
            return Ok(false);
        }
        let Some(read) = embedded(self.query, self.at, &mut self.compiled)? else {
            return Ok(false);
        };
        self.is_logql = true;
        self.found.edits.extend(logql::edits(self.query, self.at, &read, is_negated));
        self.push(Kind::Condition, read.end);
        Ok(true)
    }

    fn token(&mut self) {
        let state = if self.place == Place::List { LexerState::Value } else { LexerState::Term };
        let mut lexer = Lexer::new(self.rest());
        let token = lexer.token(state);
        let end = self.at + lexer.end();
        match token.map(|(token, _)| token) {
            Ok(Token::End) => {
                (self.place, self.is_after_pipe) = (Place::Step, true);
                self.push(Kind::Step, self.at + 1);
            }
            Ok(Token::Open) => self.open(self.place, false),
            Ok(Token::Close) => {
                let (outer, is_relation) = self.outer.pop().unwrap_or((self.place, false));
                self.place = outer;
                self.push(if is_relation { Kind::Condition } else { Kind::Close }, end);
            }
            Ok(Token::Text(text)) => self.text(text, end),
            Ok(_) if self.place == Place::Step => self.push(Kind::Step, end),
            Ok(Token::And) => self.push(Kind::And, end),
            Ok(Token::Or) => self.push(Kind::Or, end),
            Ok(Token::Not) => self.push(Kind::Not, end),
            Ok(Token::Key { name, operator }) => {
                if !self.amazon_header(&name) {
                    self.field(name, operator, end);
                }
            }
            Err(_) => self.at += self.rest().chars().next().map_or(0, char::len_utf8),
        }
    }

    fn open(&mut self, inner: Place, is_relation: bool) {
        self.outer.push((self.place, is_relation));
        self.place = inner;
        self.push(Kind::Open, self.at + 1);
    }

    /// A name with its operator, which ends at `end`, and the value.
    fn field(&mut self, name: String, operator: Operator, end: usize) {
        self.push(Kind::Key(name, operator), end);
        let mut lexer = Lexer::new(self.rest());
        if lexer.opens_list().is_some() {
            self.open(Place::List, false);
        } else if let Ok(Some((value, _))) = lexer.value() {
            self.push(Kind::Value(value), self.at + lexer.end());
        }
    }

    fn text(&mut self, text: SearchText, end: usize) {
        let written = &self.query[self.at..end];
        let opens = self.query[end..].starts_with('(');
        let called = written.split_once('(').map(|(name, _)| name).or(opens.then_some(written));
        let relation = called.filter(|name| RELATIONS.contains(name));
        match self.place {
            Place::List if matches!(written, "and" | "or") => self.push(Kind::Text(text), end),
            Place::List => self.push(Kind::Value(text), end),
            _ if self.is_after_pipe && relation.is_some() => {
                self.push(Kind::Condition, end);
                if opens {
                    self.open(Place::Condition, true);
                }
            }
            Place::Step => {
                if written.eq_ignore_ascii_case("where") {
                    self.place = Place::Condition;
                }
                self.push(Kind::Step, end);
            }
            Place::Condition => {
                if let Some(name) = relation {
                    self.note(format!(
                        "`{name}(...)` before a pipe is searched for as text: for the relation, \
                         write `| where {name}(...)`"
                    ));
                }
                if !self.spaced_field(written, end) && !self.list(written, end) {
                    self.push(Kind::Text(text), end);
                }
            }
        }
    }

    fn note(&mut self, note: String) {
        if !self.found.notes.contains(&note) {
            self.found.notes.push(note);
        }
    }

    /// Reads `service : web`. Any other name than that of a field, or a value that the field cannot
    /// have, is a part of a message.
    fn spaced_field(&mut self, name: &str, end: usize) -> bool {
        let after = self.query[end..].trim_start_matches(is_blank);
        let Some(value) = after.strip_prefix(':').filter(|value| value.starts_with(is_blank))
        else {
            return false;
        };
        let value = value.trim_start_matches(is_blank);
        let mut lexer = Lexer::new(value);
        let fits = fields::is_field_name(name)
            && match lexer.value() {
                _ if value.starts_with('(') => true,
                Ok(Some((SearchText::Bare { stars, .. }, _))) if stars.is_empty() => {
                    Parser::new(&format!("{name}:{}", &value[..lexer.end()]), &Default::default())
                        .query()
                        .is_ok()
                }
                Ok(Some(_)) => true,
                _ => false,
            };
        if fits {
            let start = self.query.len() - value.len();
            self.found.edits.push((end..start, ":".to_owned()));
            self.field(name.to_owned(), Operator::Equal, start);
        }
        fits
    }

    /// Reads `Root=1-4bf92f35-...;Sampled=1`, the header of AWS X-Ray, which has the form of a
    /// condition.
    fn amazon_header(&mut self, name: &str) -> bool {
        let Some(value) = self.rest().strip_prefix("Root=").filter(|_| name == "Root") else {
            return false;
        };
        let is_part = |c: char| c.is_ascii_alphanumeric() || "-=;:".contains(c);
        let header = value.split(|c| !is_part(c)).next().unwrap_or(value);
        let id = header.split(';').next().unwrap_or(header);
        let is_header = id.starts_with("1-") && pasted_ids::is_certain_id(id);
        if is_header {
            let end = self.at + "Root=".len() + header.len();
            self.found.edits.push((self.at..end, id.to_owned()));
            self.push(Kind::Condition, end);
        }
        is_header
    }

    /// Reads `level IN ('error', 'fatal')`.
    fn list(&mut self, name: &str, end: usize) -> bool {
        let Some(list) = lists::List::after(self.query, name, self.at..end) else { return false };
        match list.reading(self.is_in_text()) {
            lists::Reading::Condition(edits) => {
                self.found.edits.extend(edits);
                self.push(Kind::Condition, list.end);
                true
            }
            lists::Reading::Text(note) => {
                note.into_iter().for_each(|note| self.note(note));
                false
            }
        }
    }
}
