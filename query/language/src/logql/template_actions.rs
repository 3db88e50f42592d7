//! Splits a Go template into its texts and its actions.

use crate::foreign::Scanner;

/// The functions that fail for some values.
const FALLIBLE: &str = "div mod addf subf mulf divf minf maxf float64 ceil floor round duration \
                        duration_seconds bytes substr len lt le gt ge";
/// The functions that return no text and cannot fail, but make `eq` and `ne` fail beside a text.
const NO_TEXTS: &str = "add sub mul min max int __timestamp__";

/// Whether a valid template may fail for a line.
pub(super) fn may_fail(mut template: &str) -> bool {
    while let Ok((_, Some(mut action))) = next_action(&mut template) {
        let mut words = Vec::new();
        let mut has_number = false;
        while let Some(next) = action.rest().chars().next() {
            has_number |= !action.quantity().is_empty();
            if action.has(".") {
                action.take(action.word().len());
            } else if !action.is_at_string() || action.string().is_err() {
                words.push(action.take(action.word().len().max(next.len_utf8())));
            }
        }
        let has = |names: &str| names.split(' ').any(|name| words.contains(&name));
        if has(FALLIBLE) || (has("eq ne") && (has_number || has(NO_TEXTS))) {
            return true;
        }
    }
    false
}

/// The labels that a valid template reads.
pub(super) fn labels(mut template: &str) -> Vec<&str> {
    let mut labels = Vec::new();
    while let Ok((_, Some(mut action))) = next_action(&mut template) {
        while let Some(next) = action.rest().chars().next() {
            if action.has(".") {
                labels.push(action.take(action.word().len()));
            } else if !action.is_at_string() || action.string().is_err() {
                action.take(action.quantity().len().max(action.word().len()).max(next.len_utf8()));
            }
        }
    }
    labels
}

/// Takes the text before the next action from a template, and that action.
pub(super) fn next_action<'t>(
    template: &mut &'t str,
) -> Result<(&'t str, Option<Scanner<'t>>), String> {
    let Some((text, inner)) = template.split_once("{{") else {
        return Ok((std::mem::take(template), None));
    };
    let trimmed = inner.strip_prefix('-').filter(|it| it.starts_with(char::is_whitespace));
    let (text, inner) = trimmed.map_or((text, inner), |inner| (text.trim_end(), inner));
    let mut ahead = Scanner::new(inner, &[("/*", "*/")]);
    while !ahead.rest().starts_with("}}") {
        let next = ahead.rest().chars().next().ok_or("the template lacks `}}`")?;
        if !ahead.is_at_string() || ahead.string().is_err() {
            ahead.take(next.len_utf8());
        }
    }
    let (action, rest) = (&inner[..ahead.position()], &ahead.rest()[2..]);
    let trimmed = action.strip_suffix('-').filter(|it| it.ends_with(char::is_whitespace));
    *template = if trimmed.is_some() { rest.trim_start() } else { rest };
    Ok((text, Some(Scanner::new(trimmed.unwrap_or(action), &[("/*", "*/")]))))
}
