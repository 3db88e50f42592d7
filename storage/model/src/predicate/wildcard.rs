//! Matches wildcards: `*` matches any sequence of characters.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A pattern with `*` in it, matched against the whole text, case-sensitive.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wildcard {
    pieces: Vec<String>,
}

impl Wildcard {
    /// Parses a pattern in which `*` is the wildcard.
    pub fn new(pattern: &str) -> Wildcard {
        Wildcard { pieces: pattern.split('*').map(str::to_owned).collect() }
    }

    /// A pattern that matches only this text, even if that has a `*`.
    pub fn exact(text: &str) -> Wildcard {
        Wildcard { pieces: vec![text.to_owned()] }
    }

    /// The texts between its stars.
    pub fn pieces(&self) -> &[String] {
        &self.pieces
    }

    /// Whether the whole text matches. This takes linear time, because the leftmost position for
    /// each piece is always the best one.
    pub fn matches(&self, text: &str) -> bool {
        let (first, rest) = self.pieces.split_first().expect("split yields at least one piece");
        let Some((last, middle)) = rest.split_last() else { return text == first };
        // Most patterns begin or end with a star. Comparing the empty piece is not free.
        if !first.is_empty() && !text.starts_with(first.as_str()) {
            return false;
        }
        let mut left = &text[first.len()..];
        for piece in middle {
            // `str::find` builds a searcher, which takes longer than the search in a short value.
            match memchr::memmem::find(left.as_bytes(), piece.as_bytes()) {
                Some(at) => left = &left[at + piece.len()..],
                None => return false,
            }
        }
        last.is_empty() || left.ends_with(last.as_str())
    }
}

impl fmt::Debug for Wildcard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.pieces.join("*"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stars_match_any_sequence() {
        for (pattern, text, expected) in [
            ("/api/*", "/api/cart", true),
            ("/api/*", "/ap", false),
            ("a*a", "a", false),
            ("a*a", "aa", true),
            ("*cart*", "/api/cart/1", true),
            ("*b*b", "ab", false),
            ("plain", "plain", true),
            ("plain", "plainer", false),
            ("*", "", true),
        ] {
            assert_eq!(Wildcard::new(pattern).matches(text), expected, "{pattern} on {text}");
        }
    }
}
