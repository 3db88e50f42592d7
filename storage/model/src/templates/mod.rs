//! Computes log templates: a message with numbers, ids, times, addresses and paths masked.
//! Records from the same line of code mostly have the same template. For example `user 42 logged in
//! from 10.0.0.1` becomes `user <num> logged in from <ip>`.
//!
//! A template depends only on the text, and the rules that merge templates depend only on the set
//! of them. So the result does not depend on the order of records, nor on how they are split over
//! batches and shards.

mod head;
mod mask;

pub use head::{short_message, without_head};
pub use mask::{mask, operation_of};

/// The kind of a masked value. In a template each is one control character, which is removed from
/// all texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VariableKind {
    /// A number, also one with several parts, such as a version.
    Number,
    /// Hexadecimal digits: a hash, a memory address.
    Hex,
    /// A UUID.
    Uuid,
    /// An IP address.
    Ip,
    /// A date, or a time of day.
    Time,
    /// A number with a unit of time.
    Duration,
    /// A file path or the path of a request.
    Path,
    /// A URL.
    Url,
    /// Any text.
    Any,
    /// A mail address.
    Mail,
}

/// Every mask, with its character and its readable name.
const MASKS: [(VariableKind, char, &str); 10] = [
    (VariableKind::Number, '\u{1}', "<num>"),
    (VariableKind::Hex, '\u{2}', "<hex>"),
    (VariableKind::Uuid, '\u{3}', "<uuid>"),
    (VariableKind::Ip, '\u{4}', "<ip>"),
    (VariableKind::Time, '\u{5}', "<time>"),
    (VariableKind::Duration, '\u{6}', "<duration>"),
    (VariableKind::Path, '\u{7}', "<path>"),
    (VariableKind::Url, '\u{e}', "<url>"),
    (VariableKind::Any, '\u{f}', "<*>"),
    (VariableKind::Mail, '\u{10}', "<mail>"),
];

impl VariableKind {
    /// Its character.
    pub fn character(self) -> char {
        MASKS[self as usize].1
    }

    /// The mask with this character.
    fn of(character: char) -> Option<&'static (VariableKind, char, &'static str)> {
        MASKS.iter().find(|(_, own, _)| *own == character)
    }
}

/// The template of a text.
pub fn template_of(text: &str) -> String {
    let mut template = String::new();
    mask(text, &mut template);
    template
}

/// A template in readable form: `user <num> logged in from <ip>`.
pub fn readable(template: &str) -> String {
    let mut text = String::with_capacity(template.len() + 32);
    for character in template.chars() {
        match VariableKind::of(character) {
            Some((_, _, name)) => text.push_str(name),
            None => text.push(character),
        }
    }
    text
}

/// Whether a token of a template is completely masked, so that it is not a word.
pub fn is_masked(token: &str) -> bool {
    token.chars().any(|character| VariableKind::of(character).is_some())
        && !token.contains(char::is_alphanumeric)
}

/// The tokens of a template, and the separators around them: one more than tokens, some of which
/// may be empty.
pub fn split(template: &str) -> (Vec<&str>, Vec<&str>) {
    let (mut tokens, mut separators) = (Vec::new(), Vec::new());
    let mut rest = template;
    loop {
        let (separator, from_token) =
            rest.split_at(rest.find(|c: char| !separates(c)).unwrap_or(rest.len()));
        separators.push(separator);
        if from_token.is_empty() {
            return (tokens, separators);
        }
        let (token, after) =
            from_token.split_at(from_token.find(separates).unwrap_or(from_token.len()));
        tokens.push(token);
        rest = after;
    }
}

/// Whether a character separates tokens.
fn separates(character: char) -> bool {
    character == ' '
        || character == ':'
        || (character.is_ascii() && mask::ends_chunk(character as u8))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mask_is_recognised_within_a_token() {
        for (at, (mask, character, name)) in MASKS.into_iter().enumerate() {
            assert_eq!((mask as usize, mask.character()), (at, character));
            assert!(character.is_control() && !character.is_whitespace());
            assert_eq!(readable(&format!("a {character}.")), format!("a {name}."));
        }
    }

    #[test]
    fn tokens_and_separators_alternate() {
        let (tokens, separators) = split("[a-b] c: \u{1}%");
        assert_eq!(
            (tokens.as_slice(), separators.as_slice()),
            (&["a-b", "c", "\u{1}%"][..], &["[", "] ", ": ", ""][..])
        );
        assert!(is_masked("\u{1}%") && !is_masked("v\u{1}") && !is_masked("-"));
        let (tokens, separators) = split("");
        assert_eq!((tokens.len(), separators.len()), (0, 1));
    }
}
