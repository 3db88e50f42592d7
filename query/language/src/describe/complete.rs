//! Finds out what can stand at the caret. It puts a letter there and asks the parser what it reads
//! that letter as, and what it looks for in its place. So there is no second grammar.

use needle_api::{Completion, Suggestion};
use needle_model::predicate::{Facet, Field};

use super::clauses::nesting;
use super::read::{self, name_of, unquoted};
use crate::facet;
use crate::marks::{Expected, Mark, MarkKind};
use crate::progress::Progress;
use crate::steps::names::{AGGREGATES, Entry, FUNCTIONS, RELATIONS, STEPS};
use crate::token::{SearchText, is_blank};

/// Names that test a record, and that no list of stored fields contains.
const TESTS: [(&str, &str); 3] = [
    ("kind", "log, span, or the kind of a span"),
    ("has", "records with an error, an exception or a field"),
    ("is", "requests, failed requests or root spans"),
];

/// The values of these names.
const STATES: [(&str, &str, &str); 14] = [
    ("has", "error", "spans with the status error, and logs of level error or fatal"),
    ("has", "exception", "spans with an exception event, and logs of an exception"),
    ("is", "request", "one record for each request of a service"),
    ("is", "failed", "one record for each failed request"),
    ("is", "failure", "errors, and records with a failed response such as a 5xx"),
    ("is", "background", "calls outside of any request, such as polls"),
    ("is", "root", "spans without a parent"),
    ("kind", "log", "logs only"),
    ("kind", "span", "spans only"),
    ("kind", "server", "spans that handle requests"),
    ("kind", "client", "spans that send requests"),
    ("kind", "internal", "spans within a service"),
    ("kind", "producer", "spans that send messages"),
    ("kind", "consumer", "spans that handle messages"),
];

/// The words within steps.
const KEYWORDS: [(&str, &str); 16] = [
    ("by", "groups by fields"),
    ("every", "groups by time, as in `every 1m`"),
    ("as", "names the column"),
    ("in", "the zone of the buckets, as in `in 'Europe/Berlin'`"),
    ("offset", "how much later buckets begin, as in `offset 15s`"),
    ("over", "the time that each bucket covers, as in `over 5m`"),
    ("fill", "also the buckets without rows"),
    ("weight", "how many times a row counts"),
    ("where", "only the rows that match"),
    ("ago", "in an earlier time range, as in `ago 7d`"),
    ("json", "the keys of a JSON object"),
    ("logfmt", "key=value pairs"),
    ("from", "the field to read instead of the message"),
    ("desc", "largest first"),
    ("asc", "smallest first"),
    ("patterns", "the patterns of the messages"),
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
    if matches!(last.kind, MarkKind::Value | MarkKind::Text | MarkKind::Regex) {
        return Completer::of(before, last.range.start).value_of(compared_field(&probe, earlier)?);
    }
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.' | '-' | '@' | '/');
    let word = &before[before.trim_end_matches(is_name).len()..];
    let start = caret - word.trim_start_matches('-').len();
    let progress = Progress::asking_at(start);
    read::read(&format!("{}x", &before[..start]), &progress);
    Completer::of(before, start).word_of(&progress.into_expected())
}

/// Builds a completion.
struct Completer(Completion);

impl Completer {
    fn of(before: &str, start: usize) -> Completer {
        Completer(Completion { start, typed: before[start..].to_owned(), ..Completion::default() })
    }

    fn suggest(&mut self, word: &str, follows: &str, kind: MarkKind, help: &'static str) {
        let text = format!("{word}{follows}");
        let is_new = self.0.suggestions.iter().all(|other| other.text != text);
        if is_new
            && word.to_lowercase().starts_with(&self.0.typed.to_lowercase())
            && word != self.0.typed
        {
            self.0.suggestions.push(Suggestion { label: word.to_owned(), text, kind, help });
        }
    }

    fn suggest_all<T>(&mut self, entries: &[Entry<T>], kind: MarkKind) {
        for Entry { name, form, help, .. } in entries {
            let rest = &form[name.len()..];
            let follows = if rest == "()" { rest } else { rest.get(..1).unwrap_or(" ") };
            self.suggest(name, follows, kind, help);
        }
    }

    fn suggest_keyword(&mut self, keyword: &str, kind: MarkKind) {
        let help = KEYWORDS.iter().find(|(word, _)| *word == keyword).map_or("", |(_, help)| help);
        self.suggest(keyword, " ", kind, help);
    }

    fn suggest_name(&mut self, name: &str, of_records: bool) {
        let help = if of_records { "a field of an earlier step" } else { "a column" };
        let is_plain = !name.contains(|c| is_blank(c) || matches!(c, '|' | ','));
        let count = self.0.suggestions.len();
        self.suggest(name, "", MarkKind::Field, help);
        if let Some(added) = self.0.suggestions.get_mut(count).filter(|_| !is_plain) {
            added.text = format!("\"{name}\"");
        }
    }

    fn word_of(mut self, expected: &[Expected]) -> Option<Completion> {
        self.0.condition = expected.contains(&Expected::Condition);
        // A condition of the filter has no scope.
        self.0.field = expected == [Expected::Condition];
        for expected in expected {
            match expected {
                Expected::Condition => {}
                Expected::Keyword(keyword) => self.suggest_keyword(keyword, MarkKind::Keyword),
                Expected::Step => {
                    self.suggest_all(&STEPS, MarkKind::Step);
                    self.suggest_all(&AGGREGATES, MarkKind::Function);
                    self.suggest_keyword("patterns", MarkKind::Step);
                }
                Expected::Name { made, of_records } => {
                    self.0.field |= of_records;
                    made.iter().for_each(|name| self.suggest_name(name, *of_records));
                }
                Expected::Call { of_records, over_rows } => {
                    self.suggest_all(
                        if *over_rows { &AGGREGATES } else { &[] },
                        MarkKind::Function,
                    );
                    self.suggest_all(
                        if *of_records { &RELATIONS } else { &[] },
                        MarkKind::Relation,
                    );
                    self.suggest_all(&FUNCTIONS, MarkKind::Function);
                }
            }
        }
        if self.0.condition && self.0.field {
            TESTS.iter().for_each(|(name, help)| self.suggest(name, ":", MarkKind::Field, help));
        }
        (!expected.is_empty()).then_some(self.0)
    }

    fn value_of(mut self, field: String) -> Option<Completion> {
        let closing = if self.0.typed.starts_with('"') { "\"" } else { "" };
        self.0.typed = match unquoted(&format!("{}{closing}", self.0.typed))? {
            SearchText::Quoted(text) => text,
            SearchText::Bare { text, stars } if stars.is_empty() => text,
            _ => return None,
        };
        let mut states = STATES.iter().filter(|(name, ..)| *name == field).peekable();
        if states.peek().is_none() && has_shared_values(&field) {
            self.0.values_of = Some(field.clone());
        }
        states.for_each(|(_, value, help)| self.suggest(value, " ", MarkKind::Value, help));
        Some(self.0)
    }
}

/// Messages and durations differ from record to record, so their most frequent values do not help.
fn has_shared_values(field: &str) -> bool {
    match facet(field) {
        Ok(Facet::First(fields)) => {
            !matches!(fields.first(), Some(Field::Body | Field::Message | Field::Duration))
        }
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
