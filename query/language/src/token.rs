//! Defines the tokens of a query.

use super::marks::MarkKind;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    Open,
    Close,
    And,
    Or,
    Not,
    /// `key:` or a key with another operator. The value follows directly.
    Key {
        name: String,
        operator: Operator,
    },
    Text(SearchText),
    End,
}

/// A search text in one of its three forms.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SearchText {
    Quoted(String),
    Regex {
        pattern: String,
        ignore_case: bool,
    },
    /// Text without quotes, with escapes resolved. `stars` are the byte offsets of the wildcards.
    Bare {
        text: String,
        stars: Vec<usize>,
    },
}

impl SearchText {
    pub(super) fn mark_kind(&self, is_value: bool) -> MarkKind {
        match self {
            SearchText::Quoted(_) => MarkKind::Text,
            SearchText::Regex { .. } => MarkKind::Regex,
            SearchText::Bare { .. } if is_value => MarkKind::Value,
            SearchText::Bare { .. } => MarkKind::Word,
        }
    }

    /// Removes a trailing comma, and closing brackets that belong to the text from which the value
    /// was copied.
    pub(super) fn without_trailing_noise(self) -> SearchText {
        let SearchText::Bare { mut text, mut stars } = self else { return self };
        loop {
            let is_noise = match text.chars().next_back() {
                Some(',') => text.len() > 1,
                Some('}') => !text.contains('{'),
                Some(']') => !text.contains('['),
                _ => false,
            };
            if !is_noise {
                break;
            }
            text.pop();
        }
        stars.retain(|star| *star < text.len());
        SearchText::Bare { text, stars }
    }
}

/// Whether a character separates words. This includes characters without width, which often occur
/// in copied text.
pub(super) fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Equal,
    NotEqual,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
    /// `=~`
    Matches,
    /// `!~`
    MatchesNot,
}
