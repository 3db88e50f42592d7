//! Reads the habits of other query languages, and translates them into needle's syntax.
//!
//! LogQL writes `{service="web"} |= "timeout"`, SQL writes `level IN ('error', 'fatal')`, Kibana
//! writes `service : web and level : error`. The parser reads the translation, so the query that a
//! note shows is the one that ran. A form that also occurs in log messages stays text.

mod lists;
mod logql;
mod scan;

#[cfg(test)]
mod tests;

use needle_model::predicate::pasted_ids;

use super::error::LanguageError;
use super::token::SearchText;
use super::translation::Translation;
pub(super) use scan::RELATIONS;
pub(super) use scan::{Item, Kind, items};

/// Translates a query. One in needle's own syntax stays as it is.
pub(super) fn translate(typed: &str) -> Result<Translation, LanguageError> {
    let scan::Scanned { items, mut edits, notes } = scan::scan(typed)?;
    for at in (0..items.len()).filter(|at| is_small_operator(&items, *at)) {
        let span = items[at].span.clone();
        edits.push((span.clone(), typed[span].to_ascii_uppercase()));
    }
    edits.extend(copied_parentheses(&items).map(|item| (item.span.clone(), " ".to_owned())));
    Ok(Translation::new(typed, edits, notes))
}

/// Whether an item is an `and`, `or` or `not` beside a condition on a field. Between plain words it
/// is a word of the text.
fn is_small_operator(items: &[Item], at: usize) -> bool {
    let Some(word @ ("and" | "or" | "not")) = items[at].word() else { return false };
    let before = at.checked_sub(1).map(|at| &items[at]);
    let after = &items[at + 1..];
    let is_prefix = |item: &&Item| matches!(item.kind, Kind::Open | Kind::Not);
    let mut operands = after.iter().filter(|item| !is_prefix(item));
    let first = operands.next();
    if word == "not" {
        return first.is_some_and(Item::is_condition);
    }
    let ends_operand = before.is_some_and(|item| {
        item.is_operand() && !matches!(item.word(), Some("and" | "or")) || item.kind == Kind::Close
    });
    if !ends_operand || !first.is_some_and(Item::is_operand) {
        return false;
    }
    let next = if first.and_then(Item::word) == Some("not") { operands.next() } else { first };
    let previous = items[..at].iter().rfind(|item| item.kind != Kind::Close);
    next.is_some_and(Item::is_condition) || previous.is_some_and(Item::is_condition)
}

/// The parentheses that were copied with an id, without their other half.
fn copied_parentheses(items: &[Item]) -> impl Iterator<Item = &Item> {
    let (mut opened, mut unmatched) = (Vec::new(), Vec::new());
    for (at, item) in items.iter().enumerate().take_while(|(_, item)| item.kind != Kind::Step) {
        match item.kind {
            Kind::Open => opened.push((at, at + 1)),
            Kind::Close if opened.pop().is_none() => unmatched.push((at, at.saturating_sub(1))),
            _ => {}
        }
    }
    let touches_id = move |(at, beside): &(usize, usize)| {
        let Some(Item { kind: Kind::Text(SearchText::Bare { text, .. }), span }) =
            items.get(*beside)
        else {
            return false;
        };
        let own = &items[*at].span;
        (own.end == span.start || own.start == span.end) && pasted_ids::is_certain_id(text)
    };
    unmatched.into_iter().chain(opened).filter(touches_id).map(|(at, _)| &items[at])
}
