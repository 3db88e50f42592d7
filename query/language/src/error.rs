//! Errors of the query language: what is wrong, at which position, and what to do about it.

use crate::limits::QUERY_BYTES_MAX;

/// A syntax error or an invalid value in a query.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message} at position {position}")]
pub struct LanguageError {
    /// What is wrong, and what to do about it.
    pub message: String,
    /// Byte offset in the query.
    pub position: usize,
}

impl LanguageError {
    pub(super) fn new(position: usize, message: impl Into<String>) -> LanguageError {
        LanguageError { message: message.into(), position }
    }

    /// The line of the query with the error, and below it a caret at the position. Only the
    /// surroundings of the position are shown of a long line. Control characters are replaced by
    /// blanks, so that the caret is in the right column.
    pub(crate) fn caret(&self, query: &str) -> String {
        const AROUND_CHARS: usize = 60;
        let position = query.floor_char_boundary(self.position);
        let line_start = query[..position].rfind('\n').map_or(0, |at| at + 1);
        let line_end = query[position..].find('\n').map_or(query.len(), |at| position + at);
        let before: Vec<char> = query[line_start..position].chars().collect();
        let after: Vec<char> = query[position..line_end].chars().collect();
        let shown_before = &before[before.len().saturating_sub(AROUND_CHARS)..];
        let shown_after = &after[..after.len().min(AROUND_CHARS)];
        let prefix = if shown_before.len() < before.len() { "..." } else { "" };
        let suffix = if shown_after.len() < after.len() { "..." } else { "" };
        let visible = |c: &char| if c.is_control() { ' ' } else { *c };
        let line: String = shown_before.iter().chain(shown_after).map(visible).collect();
        let indent = " ".repeat(prefix.len() + shown_before.len());
        format!("{prefix}{line}{suffix}\n{indent}^")
    }
}

/// Refuses a text that no query can be.
pub(super) fn within_limit(text: &str) -> Result<(), LanguageError> {
    if text.len() <= QUERY_BYTES_MAX {
        return Ok(());
    }
    let message = format!("the query, or its translation, has more than {QUERY_BYTES_MAX} bytes");
    Err(LanguageError::new(0, message + ": shorten it"))
}

/// The beginning of a text, short enough for a message.
pub(super) fn shown(text: &str) -> std::borrow::Cow<'_, str> {
    const CHARS: usize = 60;
    match text.char_indices().nth(CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]).into(),
        None => text.into(),
    }
}

/// The candidate that the user probably meant: with at most one typing error in a short word, two
/// in a longer one.
pub fn nearest<'a>(word: &str, candidates: &[&'a str]) -> Option<&'a str> {
    const WORD_BYTES_MAX: usize = 64;
    let word = word.to_lowercase();
    let allowed = if word.chars().count() < 5 { 1 } else { 2 };
    candidates
        .iter()
        .filter(|candidate| word.len().max(candidate.len()) <= WORD_BYTES_MAX)
        .map(|candidate| (strsim::osa_distance(&word, &candidate.to_lowercase()), *candidate))
        .filter(|(edit_distance, _)| *edit_distance <= allowed)
        .min_by_key(|(edit_distance, _)| *edit_distance)
        .map(|(_, candidate)| candidate)
}

/// `; did you mean X?`, or the list of candidates if none is similar.
pub(super) fn suggestion(word: &str, candidates: &[&str]) -> String {
    match nearest(word, candidates) {
        Some(candidate) => format!("; did you mean {candidate}?"),
        None => format!("; one of {}", candidates.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caret_is_below_the_position() {
        let error = LanguageError::new(8, "x");
        assert_eq!(error.caret("größe:(a"), "größe:(a\n      ^");
        assert_eq!(LanguageError::new(100, "x").caret("abc"), "abc\n   ^");
        assert_eq!(LanguageError::new(6, "x").caret("one\ntwo"), "two\n  ^");
        let long = "a".repeat(200);
        assert_eq!(
            LanguageError::new(100, "x").caret(&long),
            format!("...{}...\n{}^", "a".repeat(120), " ".repeat(63))
        );
    }

    #[test]
    fn typing_errors_are_recognized_and_other_words_are_not_guessed() {
        assert_eq!(nearest("exeption", &["exception", "error"]), Some("exception"));
        assert_eq!(nearest("sapn", &["log", "span"]), Some("span"));
        assert_eq!(nearest("checkout", &["log", "span"]), None);
    }
}
