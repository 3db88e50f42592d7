//! Puts the translation of a selector and its line filters in the place of their text.

use super::super::logql::Embedded;
use super::super::token::is_blank;
use crate::translation::Edit;

/// The edits for the LogQL that begins at `start`.
pub(super) fn edits(query: &str, start: usize, logql: &Embedded, is_negated: bool) -> Vec<Edit> {
    let Embedded { conditions, end } = logql;
    let blank_if = |touches: bool| if touches { " " } else { "" };
    let before = blank_if(query[..start].ends_with(|c| !is_blank(c) && c != '('));
    let after = blank_if(query[*end..].starts_with(|c| !is_blank(c) && c != ')'));
    let (open, close) = if is_negated { ("(", ")") } else { ("", "") };
    let mut edits = vec![(start..conditions[0].0, format!("{before}{open}"))];
    for (place, (at, condition)) in conditions.iter().enumerate() {
        edits.push(match conditions.get(place + 1) {
            Some((next, _)) => (*at..*next, format!("{condition} ")),
            None => (*at..*end, format!("{condition}{close}{after}")),
        });
    }
    edits
}
