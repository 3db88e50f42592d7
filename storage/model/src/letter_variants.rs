//! Maps the lower-case letters that share their capital with a more usual one.
//!
//! `Σ` is the capital of `σ` and `ς`, and `I` that of `i` and `ı`. A search that ignores case must
//! treat such a *variant* and its usual letter as equal. GNU grep does so (`lonesome_lower` in
//! gnulib's `localeinfo.c`).
//!
//! The terms in the index of a shard depend on this list, so it is a part of the file format.

/// The usual letter of a variant; none for any other character.
pub(super) fn usual_letter(c: char) -> Option<char> {
    Some(match c {
        // The micro sign, the dotless i and the long s.
        '\u{B5}' => '\u{3BC}',
        'ı' => 'i',
        'ſ' => 's',
        'ẛ' => 'ṡ',
        // Greek: the iota subscript, the final sigma and the symbols of mathematics.
        '\u{345}' | '\u{1FBE}' => '\u{3B9}',
        'ς' => 'σ',
        'ϐ' => 'β',
        'ϑ' => 'θ',
        'ϕ' => 'φ',
        'ϖ' => 'π',
        'ϰ' => 'κ',
        'ϱ' => 'ρ',
        'ϵ' => 'ε',
        // Church Slavonic.
        '\u{1C80}' => '\u{432}',
        '\u{1C81}' => '\u{434}',
        '\u{1C82}' => '\u{43E}',
        '\u{1C83}' => '\u{441}',
        '\u{1C84}' | '\u{1C85}' => '\u{442}',
        '\u{1C86}' => '\u{44A}',
        '\u{1C87}' => '\u{463}',
        '\u{1C88}' => '\u{A64B}',
        _ => return None,
    })
}

/// Whether a text has a variant.
pub(crate) fn has_letter_variants(text: &str) -> bool {
    text.chars().any(|c| usual_letter(c).is_some())
}

/// A text with the usual letter in the place of each variant; none if it has no variant.
pub fn with_usual_letters(text: &str) -> Option<String> {
    has_letter_variants(text).then(|| text.chars().map(|c| usual_letter(c).unwrap_or(c)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_letter_has_the_same_usual_form_as_its_capital() {
        let usual =
            |c: char| String::from_iter(c.to_lowercase().map(|it| usual_letter(it).unwrap_or(it)));
        for c in '\0'..=char::MAX {
            let mut capitals = c.to_uppercase();
            if let (Some(capital), None) = (capitals.next(), capitals.next()) {
                assert_eq!(usual(c), usual(capital), "{c:?}");
            }
        }
    }
}
