//! Holds a translated query, and leads from its positions back to those of the typed text.

use std::ops::Range;

use super::error::LanguageError;

/// A part of the typed text, and what replaces it.
pub(super) type Edit = (Range<usize>, String);

/// A query as it was typed, and in needle's syntax.
#[derive(Clone, Debug, Default)]
pub(super) struct Translation {
    pub(super) typed: String,
    pub(super) translated: String,
    /// The replaced parts in their order: where each is in `typed`, and where in `translated`.
    replaced: Vec<(Range<usize>, Range<usize>)>,
    /// Notes on what stays text, although it may be meant as syntax.
    pub(super) hints: Vec<String>,
    /// Whether all of the text was in another language.
    pub(super) is_whole: bool,
}

impl Translation {
    pub(super) fn whole(typed: &str, translated: String) -> Translation {
        let replaced = Translation::new(typed, vec![(0..typed.len(), translated)], Vec::new());
        Translation { is_whole: true, ..replaced }
    }

    /// Applies edits, which do not overlap.
    pub(super) fn new(typed: &str, mut edits: Vec<Edit>, hints: Vec<String>) -> Translation {
        edits.sort_by_key(|(span, _)| (span.start, span.end));
        let (mut text, mut replaced, mut copied) = (String::new(), Vec::new(), 0);
        for (span, replacement) in edits {
            text.push_str(&typed[copied..span.start]);
            copied = span.end;
            replaced.push((span, text.len()..text.len() + replacement.len()));
            text.push_str(&replacement);
        }
        text.push_str(&typed[copied..]);
        Translation { typed: typed.to_owned(), translated: text, replaced, hints, is_whole: false }
    }

    /// The note that names the query that runs, if it is not the typed one.
    pub(super) fn note(&self) -> Option<String> {
        (self.translated != self.typed)
            .then(|| format!("searching for: {}", self.translated.trim()))
    }

    /// The position in the typed text for one in the translation.
    pub(super) fn typed_position(&self, position: usize) -> usize {
        match self.replaced.iter().rfind(|(_, new)| new.start <= position) {
            Some((old, new)) if position < new.end => old.start,
            Some((old, new)) => old.end + (position - new.end),
            None => position,
        }
    }

    /// An error of the translation, at its position in the typed text.
    pub(super) fn typed_error(&self, error: LanguageError) -> LanguageError {
        let position = self.typed_position(error.position);
        // `child(a | count())` before the pipe ends in a parenthesis that is not closed.
        let message = match self.hints.first().filter(|_| error.message.contains("parenthes")) {
            Some(hint) => format!("{}; {hint}", error.message),
            None => error.message,
        };
        LanguageError { message, position }
    }
}
