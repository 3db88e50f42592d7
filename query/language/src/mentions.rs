//! Finds the ids that a query asks for, and the words that may be ids.

use needle_model::predicate::{IdKind, IdTest, pasted_ids};

use super::fields::{self, Target};
use super::habits::{self, Kind};
use super::token::{Operator, SearchText};

/// A text in a query that is an id, or that is one if records carry it.
#[derive(Clone, Debug)]
pub struct Mention {
    /// Without the header or the punctuation around it.
    pub id: String,
    /// The test for records with this id.
    pub test: IdTest,
    /// Whether its field or its form says that it is an id.
    pub is_certain: bool,
    /// Whether the query excludes it.
    pub is_negated: bool,
    /// Whether it is a word for which the parser searches only as text.
    pub is_plain_word: bool,
}

/// The mentions before the pipe, in their order. The text need not be a valid query: people paste
/// whole messages with an id in them.
pub fn mentions(text: &str) -> Vec<Mention> {
    let translated = habits::translate(text).map(|translation| translation.translated);
    let items = habits::items(translated.as_deref().unwrap_or(text));
    let mut found = Vec::new();
    // Whether the enclosing parentheses are negated, and whether the next condition is.
    let (mut groups, mut is_negated) = (Vec::new(), false);
    let mut id_kind = None;
    for item in &items {
        match &item.kind {
            Kind::Step => break,
            Kind::Not => is_negated = !is_negated,
            Kind::Open => groups.push(is_negated),
            Kind::Close => _ = groups.pop(),
            Kind::Key(name, operator) => {
                id_kind = match fields::target(name) {
                    Target::Id(kind) => Some(kind),
                    _ => None,
                };
                is_negated ^= *operator == Operator::NotEqual;
            }
            Kind::Value(value) => found.extend(of_value(id_kind, value, is_negated)),
            Kind::Text(text) => found.extend(of_text(text, is_negated)),
            Kind::And | Kind::Or | Kind::Condition => {}
        }
        if !matches!(item.kind, Kind::Not | Kind::Key(..)) {
            is_negated = groups.last().copied().unwrap_or(false);
        }
    }
    found
}

fn of_value(kind: Option<IdKind>, value: &SearchText, is_negated: bool) -> Option<Mention> {
    match value {
        SearchText::Bare { stars, .. } if !stars.is_empty() => None,
        // An id has no blanks: `request:"GET /cart"` means an attribute.
        SearchText::Bare { text, .. } | SearchText::Quoted(text) if !text.contains(' ') => {
            certain(kind?, text, is_negated)
        }
        _ => None,
    }
}

fn of_text(text: &SearchText, is_negated: bool) -> Vec<Mention> {
    let (written, is_bare) = match text {
        SearchText::Bare { text, stars } if stars.is_empty() => (text, true),
        SearchText::Quoted(text) => (text, false),
        _ => return Vec::new(),
    };
    let word = pasted_ids::without_punctuation(written);
    if pasted_ids::is_certain_id(word) {
        return Vec::from_iter(certain(IdKind::Any, word, is_negated));
    }
    let parts = word.split(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_'));
    let within = parts.filter(|part| pasted_ids::is_certain_id(part));
    let whole = pasted_ids::test_of_word(word).filter(|_| is_bare).map(|test| Mention {
        id: word.to_owned(),
        test,
        is_certain: false,
        is_negated,
        is_plain_word: !pasted_ids::looks_like_id(word),
    });
    within.filter_map(|part| certain(IdKind::Any, part, is_negated)).chain(whole).collect()
}

fn certain(kind: IdKind, text: &str, is_negated: bool) -> Option<Mention> {
    let (test, id) =
        (pasted_ids::test_of(kind, text)?, pasted_ids::without_header(text).to_owned());
    Some(Mention { id, test, is_certain: true, is_negated, is_plain_word: false })
}
