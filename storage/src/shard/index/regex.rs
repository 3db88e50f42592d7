//! Extracts the words that every match of a regular expression contains.
//!
//! It extracts only literal text. For example `payment (declined|failed) for` has two
//! *alternatives*, and each match contains all words of one of them. A word with a non-alphanumeric
//! character on both sides is a complete word of the text; a word at the edge of the literal text
//! may be part of a longer one.

use std::collections::BTreeSet;

use regex_syntax::hir::{Class, Hir, HirKind, Look};

/// A word that occurs in every text that matches.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RequiredLiteral {
    /// This word, in lower case.
    Word(String),
    /// A word that contains this, in lower case.
    Within(String),
}

/// Each alternative costs searches in the dictionary. Choices that would give more are skipped.
const ALTERNATIVES_MAX: usize = 16;

/// The words of each alternative. One without words may match any text.
pub(super) fn alternatives(expression: &str) -> Vec<Vec<RequiredLiteral>> {
    let Ok(hir) = regex_syntax::parse(expression) else { return vec![Vec::new()] };
    let words_of = |pieces: Vec<Piece>| {
        let words: BTreeSet<RequiredLiteral> = pieces.iter().flat_map(Piece::words).collect();
        Vec::from_iter(words)
    };
    let all = extended(vec![vec![Piece::default()]], &hir, ALTERNATIVES_MAX);
    let all: BTreeSet<Vec<RequiredLiteral>> = all.into_iter().map(words_of).collect();
    Vec::from_iter(all)
}

/// Contiguous literal text, and whether words are known to end at its edges. It is split into words
/// before it is converted to lower case, as texts are, because lower case may add characters that
/// are not letters (`İ`).
#[derive(Clone, Debug, Default)]
struct Piece {
    text: String,
    word_begins: bool,
    word_ends: bool,
}

/// Continues each alternative with an expression. Returns at most `count_max` alternatives.
fn extended(mut all: Vec<Vec<Piece>>, hir: &Hir, count_max: usize) -> Vec<Vec<Piece>> {
    let mut each = |change: &dyn Fn(&mut Vec<Piece>)| all.iter_mut().for_each(change);
    match hir.kind() {
        HirKind::Empty => {}
        HirKind::Literal(literal) => match std::str::from_utf8(&literal.0) {
            Ok(text) => each(&|pieces| text.chars().for_each(|c| push(c, pieces))),
            Err(_) => each(&gap),
        },
        HirKind::Class(class) => match one_letter(class) {
            Some(letter) => each(&|pieces| push(letter, pieces)),
            None if is_separator(class) => each(&|pieces| push(' ', pieces)),
            None => each(&gap),
        },
        HirKind::Look(look) => each(&|pieces| edge(*look, pieces)),
        HirKind::Capture(capture) => return extended(all, &capture.sub, count_max),
        HirKind::Concat(parts) => {
            return parts.iter().fold(all, |all, part| extended(all, part, count_max));
        }
        HirKind::Alternation(choices) => return with_choices(all, choices, count_max),
        HirKind::Repetition(repetition) => match (repetition.min, repetition.max) {
            (0, Some(1)) => {
                return with_choices(all, &[Hir::empty(), (*repetition.sub).clone()], count_max);
            }
            (0, _) => each(&gap),
            // One occurrence is certain, the number is not: the text before a repetition may not be
            // adjacent to the text after it.
            _ => {
                all = extended(all, &repetition.sub, count_max);
                all.iter_mut().for_each(gap);
            }
        },
    }
    all
}

/// Continues each alternative with each of some expressions, if there is room for them.
fn with_choices(mut all: Vec<Vec<Piece>>, choices: &[Hir], count_max: usize) -> Vec<Vec<Piece>> {
    let share = count_max / choices.len().max(1);
    if all.len() > share {
        all.iter_mut().for_each(gap);
        return all;
    }
    choices.iter().flat_map(|choice| extended(all.clone(), choice, share)).collect()
}

fn push(letter: char, pieces: &mut [Piece]) {
    let piece = pieces.last_mut().expect("there is always a piece");
    piece.word_ends = false;
    piece.text.push(letter);
}

fn gap(pieces: &mut Vec<Piece>) {
    pieces.push(Piece::default());
}

/// The beginning or end of the text, or of a word.
fn edge(look: Look, pieces: &mut [Piece]) {
    let piece = pieces.last_mut().expect("there is always a piece");
    match look {
        Look::Start | Look::End | Look::StartLF | Look::EndLF | Look::StartCRLF | Look::EndCRLF => {
            if piece.text.is_empty() {
                piece.word_begins = true;
            } else {
                piece.word_ends = true;
            }
        }
        // Regular expressions treat `_` as part of a word, which the tokenizer does not, so nothing
        // is certain.
        _ => {}
    }
}

/// The letter of a class whose characters differ only in case.
fn one_letter(class: &Class) -> Option<char> {
    let Class::Unicode(class) = class else { return None };
    let mut lower = class.iter().flat_map(|range| range.start()..=range.end()).take(5).map(|c| {
        let mut lower = c.to_lowercase();
        (lower.next(), lower.next())
    });
    let (first, rest) = lower.next()?;
    let letter = first.filter(|_| rest.is_none())?;
    lower.all(|other| other == (Some(letter), None)).then_some(letter)
}

/// Whether a class has no letters and digits, so that it ends words on both sides. Classes of many
/// characters are assumed to have some.
fn is_separator(class: &Class) -> bool {
    const CHARACTERS_MAX: usize = 256;
    let Class::Unicode(class) = class else { return false };
    let mut characters = class.iter().flat_map(|range| range.start()..=range.end());
    characters.by_ref().take(CHARACTERS_MAX).all(|c| !c.is_alphanumeric())
        && characters.next().is_none()
}

impl Piece {
    fn words(&self) -> Vec<RequiredLiteral> {
        let mut words = Vec::new();
        let mut rest = self.text.as_str();
        let mut at_start = true;
        while !rest.is_empty() {
            let length = rest.find(|c: char| !c.is_alphanumeric()).unwrap_or(rest.len());
            let (word, after) = rest.split_at(length);
            if !word.is_empty() {
                let whole =
                    (!at_start || self.word_begins) && (!after.is_empty() || self.word_ends);
                let lower: String = word.chars().flat_map(char::to_lowercase).collect();
                words.push(if whole {
                    RequiredLiteral::Word(lower)
                } else {
                    RequiredLiteral::Within(lower)
                });
            }
            let separator = after.find(char::is_alphanumeric).unwrap_or(after.len());
            rest = &after[separator..];
            at_start = false;
        }
        words
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    fn check(expression: &str, expected: &str) {
        let shown = |words: Vec<RequiredLiteral>| {
            let words = words.into_iter().map(|word| match word {
                RequiredLiteral::Word(word) => word,
                RequiredLiteral::Within(part) => format!("*{part}*"),
            });
            Vec::from_iter(words).join(" ")
        };
        let all = Vec::from_iter(alternatives(expression).into_iter().map(shown));
        assert_eq!(all.join(" | "), expected, "{expression}");
    }

    #[test]
    fn words_between_separators_are_whole_and_those_at_an_edge_may_be_parts() {
        check("connection refused", "*connection* *refused*");
        check("a connection refused by", "connection refused *a* *by*");
        check("^GET /cart", "get *cart*");
        check("conn(ection)? refused", "*conn* *refused* | *connection* *refused*");
    }

    #[test]
    fn only_what_every_match_holds_is_required() {
        check("timeout|refused", "*refused* | *timeout*");
        check("timeout|[0-9]+", " | *timeout*");
        check("quaran[t]ine.*[0-9]+ done$", "done *quarantine*");
        check("(?i)Payment DECLINED for", "declined *for* *payment*");
        check("retr(y|ies) in", "*in* *retries* | *in* *retry*");
        check("a+b", "*a* *b*");
        check("x{2}y*", "*x*");
    }

    /// Whether a text has all words of one alternative.
    fn has_an_alternative(expression: &str, text: &str) -> bool {
        let mut words = Vec::new();
        crate::model::runs_lowercase(text, |word| words.push(word.to_owned()));
        let has = |required: &RequiredLiteral| match required {
            RequiredLiteral::Word(wanted) => words.contains(wanted),
            RequiredLiteral::Within(part) => words.iter().any(|word| word.contains(part)),
        };
        alternatives(expression).iter().any(|all| all.iter().all(has))
    }

    #[test]
    fn what_is_required_is_in_every_text_that_matches() {
        for (expression, texts) in [
            (r"req=(\d+) took [0-9.]+ ms$", &["req=12 took 3.4 ms", "xreq=9 took 10 ms"][..]),
            ("conn(ection)? refused", &["conn refused", "a connection refused here"]),
            ("(?i)über.*straße", &["ÜBER die Straße"]),
            ("aİb c ", &["xaİb c d"]),
        ] {
            let regex = regex::Regex::new(expression).unwrap();
            for text in texts {
                assert!(regex.is_match(text));
                assert!(has_an_alternative(expression, text), "{expression} in {text}");
            }
        }
    }

    fn any_expression() -> impl Strategy<Value = String> {
        let atom = select(&["a", "b", "ab", " ", "[ab]", "[ -]", ".", "^", "$", r"\b"][..]);
        atom.prop_map(str::to_owned).prop_recursive(4, 24, 4, |inner| {
            let several = || prop::collection::vec(inner.clone(), 2..5);
            prop_oneof![
                several().prop_map(|parts| parts.concat()),
                several().prop_map(|choices| format!("({})", choices.join("|"))),
                (inner.clone(), "[?*+]").prop_map(|(part, sign)| format!("({part}){sign}")),
            ]
        })
    }

    proptest! {
        #[test]
        fn every_match_has_the_words_of_an_alternative(
            expression in any_expression(),
            texts in prop::collection::vec("[ab -]{0,8}", 30),
        ) {
            prop_assert!(alternatives(&expression).len() <= ALTERNATIVES_MAX);
            let regex = regex::Regex::new(&expression).unwrap();
            for text in texts.iter().filter(|text| regex.is_match(text)) {
                prop_assert!(has_an_alternative(&expression, text), "{:?}", text);
            }
        }
    }
}
