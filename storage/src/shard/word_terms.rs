//! Decides which words are terms of the dictionary, and truncates long ones.

use std::collections::BTreeSet;

/// The maximum length of a term.
const WORD_BYTES_MAX: usize = 64;

/// The term of a word: its beginning, if it is long. A search for a long word uses the same
/// beginning, so that the index still never misses a match.
pub(super) fn truncated(word: &str) -> &str {
    &word[..word.floor_char_boundary(WORD_BYTES_MAX)]
}

/// The maximum length of a suffix after the digits of a number: `10ms`, `5xx`, `0x1f`.
const SUFFIX_BYTES_MAX: usize = 3;

/// Whether a word (in lower case) is a number or a part of an id: digits with at most a short
/// suffix, or hexadecimal digits with at least one decimal digit. Most of them occur in one journey
/// only, and they would be most of the dictionary. They are found by page, and only as complete
/// words.
pub(super) fn is_number(word: &str) -> bool {
    let digits = word.starts_with(|first: char| first.is_ascii_digit()) && has_short_ending(word);
    digits || (is_hexadecimal(word) && word.bytes().any(|b| b.is_ascii_digit()))
}

/// Whether this text can be part of a number. Then the dictionary alone does not determine which
/// words contain it. `endings` has the [`ending`] of every number, if they are known.
pub(super) fn may_be_in_number(part: &str, endings: Option<&BTreeSet<String>>) -> bool {
    let Some(own) = ending(part) else { return true };
    has_short_ending(part) && endings.is_none_or(|all| all.iter().any(|it| it.contains(own)))
}

/// What follows the digits of a number, such as the `ms` of `10ms`. None if it is hexadecimal.
pub(super) fn ending(number: &str) -> Option<&str> {
    (!is_hexadecimal(number)).then(|| number.trim_start_matches(|c: char| c.is_ascii_digit()))
}

/// The lengths of ids in hexadecimal digits, each with the term for a page that has a longer
/// number. On all other pages, such an id can only be a whole number.
pub(super) const LONGER_NUMBERS: [(usize, &str); 2] = [(16, ">16"), (32, ">32")];

/// Whether a term of this length may be the beginning of a longer word.
pub(super) fn may_be_cut(bytes: usize) -> bool {
    // Words are truncated at a character boundary, and a character has at most 4 bytes.
    bytes > WORD_BYTES_MAX - 4
}

fn is_hexadecimal(text: &str) -> bool {
    // Without an early end, the compiler tests many bytes at once.
    text.bytes().fold(true, |all, b| all & b.is_ascii_hexdigit())
}

fn has_short_ending(text: &str) -> bool {
    text.bytes().rev().skip(SUFFIX_BYTES_MAX).all(|b| b.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_of_a_number_may_be_in_one() {
        for word in ["42", "10ms", "7f3a", "fe80", "0x1f", "125a4afb"] {
            assert!(is_number(word), "{word}");
            let parts = (0..word.len())
                .flat_map(|start| (start..=word.len()).map(move |end| &word[start..end]));
            let endings = BTreeSet::from_iter(ending(word).map(str::to_owned));
            for part in parts {
                assert!(may_be_in_number(part, None), "{part} of {word}");
                assert!(may_be_in_number(part, Some(&endings)), "{part} of {word}");
            }
        }
        for word in ["timeout", "timeout3", "feed", "über", "ms10", "5timeouts"] {
            assert!(!is_number(word), "{word}");
        }
        assert!(!may_be_in_number("timeo", None));
        assert!(!may_be_in_number("out", Some(&["ms".to_owned()].into())));
    }
}
