//! Selects the records that have the words and phrases of a condition whole, and as they are typed.
//!
//! A search ignores punctuation, so `"lee@example.com"` also finds `ann.lee@example.com` and
//! `lee.example.com`. Here texts are compared by *tokens*: words with the punctuation that joins
//! them to an address, a name or an id. `mail to <lee@example.com>.` has three tokens.

use std::cell::RefCell;

use unicode_normalization::UnicodeNormalization as _;

use super::matched_texts::{for_each_tested_text, searched_words};
use super::value_test::text_matches;
use super::{Predicate, TextTest, without};
use crate::letter_variants::usual_letter;
use crate::scripts::{is_in_word, is_unspaced};
use crate::{RecordsView, with_usual_letters, words_lowercase};

/// The punctuation within mail addresses, host names, IPv4 addresses and ids.
const JOINERS: &str = ".-+@'";
/// The punctuation within a path. To other texts it is a border: `/users/u-47/cart` has `u-47`.
const PATH_JOINERS: [char; 2] = ['/', '\\'];

/// A condition whose words and phrases match only whole tokens.
pub struct WholeMatches<'p>(WholeTest<'p>);

enum WholeTest<'p> {
    /// A test that a search and this module read alike.
    Unchanged(&'p Predicate),
    And(Vec<WholeTest<'p>>),
    Or(Vec<WholeTest<'p>>),
    Not(Box<WholeTest<'p>>),
    Words {
        predicate: &'p Predicate,
        test: TextTest,
        spellings: Vec<TypedPhrase>,
    },
}

/// A word or a phrase with its punctuation.
struct TypedPhrase {
    joiners: String,
    tokens: Vec<String>,
    /// Whether the last token may go on in a text.
    is_prefix: bool,
}

impl<'p> WholeMatches<'p> {
    /// Reads a condition with the texts that its author has typed. None if it has no word that
    /// could match a part of a token.
    pub fn new(predicate: &'p Predicate, typed_texts: &[String]) -> Option<WholeMatches<'p>> {
        let words_and_text = |text| {
            let mut words = Vec::new();
            words_lowercase(text, |word| words.push(word.to_owned()));
            (usual_words(&words), text)
        };
        let typed = Vec::from_iter(typed_texts.iter().map(String::as_str).map(words_and_text));
        let test = WholeTest::new(predicate, false, &typed);
        test.is_changed().then_some(WholeMatches(test))
    }

    /// The matching ones among some ascending rows. The view needs the columns of the condition.
    pub fn select(&self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        self.0.select(view, rows)
    }
}

impl<'p> WholeTest<'p> {
    /// A negated word stays as it is, so that no record is selected that a search does not find.
    fn new(predicate: &'p Predicate, is_negated: bool, typed: &[(String, &str)]) -> WholeTest<'p> {
        let each = |all: &'p [Predicate]| {
            all.iter().map(|inner| WholeTest::new(inner, is_negated, typed)).collect()
        };
        let test = match predicate {
            Predicate::And(all) => WholeTest::And(each(all)),
            Predicate::Or(any) => WholeTest::Or(each(any)),
            Predicate::Not(inner) => {
                WholeTest::Not(Box::new(WholeTest::new(inner, !is_negated, typed)))
            }
            _ if is_negated => WholeTest::Unchanged(predicate),
            _ => WholeTest::words(predicate, typed).unwrap_or(WholeTest::Unchanged(predicate)),
        };
        if test.is_changed() { test } else { WholeTest::Unchanged(predicate) }
    }

    fn words(predicate: &'p Predicate, typed: &[(String, &str)]) -> Option<WholeTest<'p>> {
        let test = searched_words(predicate)?;
        let words = match &test {
            TextTest::Word(word) | TextTest::Prefix(word) => {
                usual_words(std::slice::from_ref(word))
            }
            TextTest::Phrase(words) | TextTest::PhrasePrefix(words) => usual_words(words),
            TextTest::Regex(_) | TextTest::Stars(_) => return None,
        };
        let is_prefix = matches!(test, TextTest::Prefix(_) | TextTest::PhrasePrefix(_));
        let own = typed.iter().filter(|(typed_words, _)| *typed_words == words);
        let spellings = own.map(|(_, text)| TypedPhrase::new(text, is_prefix)).collect();
        Some(WholeTest::Words { predicate, test, spellings })
    }

    fn is_changed(&self) -> bool {
        match self {
            WholeTest::Unchanged(_) => false,
            WholeTest::And(all) | WholeTest::Or(all) => all.iter().any(WholeTest::is_changed),
            WholeTest::Not(inner) => inner.is_changed(),
            WholeTest::Words { .. } => true,
        }
    }

    fn select(&self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        let all_rows = rows.to_vec();
        match self {
            WholeTest::Unchanged(predicate) => predicate.select(view, rows),
            WholeTest::And(all) => all.iter().fold(all_rows, |rows, it| it.select(view, &rows)),
            WholeTest::Or(any) => {
                let failing = any.iter().fold(all_rows.clone(), |rows, alternative| {
                    let passing = alternative.select(view, &rows);
                    without(rows, &passing)
                });
                without(all_rows, &failing)
            }
            WholeTest::Not(inner) => without(all_rows, &inner.select(view, rows)),
            WholeTest::Words { predicate, test, spellings } => {
                let passing = RefCell::new(Vec::new());
                for_each_tested_text(predicate, view, rows, &|row, text| {
                    let mut passing = passing.borrow_mut();
                    if passing.last() != Some(&row)
                        && text_matches(test, text)
                        && spellings.iter().any(|phrase| phrase.is_whole_in(text))
                    {
                        passing.push(row);
                    }
                });
                passing.into_inner()
            }
        }
    }
}

impl TypedPhrase {
    fn new(text: &str, is_prefix: bool) -> TypedPhrase {
        let mut joiners = JOINERS.to_owned();
        if text.contains(PATH_JOINERS) {
            joiners.extend(PATH_JOINERS);
        }

        // A colon joins the groups of an IPv6 or MAC address. Elsewhere a port or a value follows.
        let is_of_address = |c: char| c.is_ascii_hexdigit() || ":.".contains(c);
        if text.matches(':').count() > 1 && text.chars().all(is_of_address) {
            joiners.push(':');
        }

        let tokens = tokens(&spaced(text, &joiners), &joiners).map(str::to_owned).collect();
        TypedPhrase { joiners, tokens, is_prefix }
    }

    fn is_whole_in(&self, text: &str) -> bool {
        let Some((last, others)) = self.tokens.split_last() else { return false };
        let spaced = spaced(text, &self.joiners);
        let found = Vec::from_iter(tokens(&spaced, &self.joiners));
        found.windows(self.tokens.len()).any(|window| {
            let rest_of_last = window[others.len()].strip_prefix(last.as_str());
            window[..others.len()] == *others
                && rest_of_last.is_some_and(|rest| self.is_prefix || rest.is_empty())
        })
    }
}

/// A text in lower case, with blanks between its tokens.
fn spaced(text: &str, joiners: &str) -> String {
    // A line may have these characters with the escapes of JSON or Python.
    let plain = text.replace(r"\\", r"\").replace(r"\/", "/").replace(r"\'", "'").replace('’', "'");
    let mut spaced = String::with_capacity(plain.len());
    for c in plain.nfc() {
        if is_unspaced(c) {
            spaced.extend([' ', c, ' ']);
        } else if is_in_word(c) || c == '_' || joiners.contains(c) {
            spaced.extend(c.to_lowercase().map(|c| usual_letter(c).unwrap_or(c)));
        } else {
            spaced.push(' ');
        }
    }

    // An ellipsis, a range and the slashes after a scheme join nothing.
    spaced.replace("...", " ").replace("..", " ").replace("//", " ")
}

/// The tokens of a [`spaced`] text, without quotes and the punctuation of the sentence.
fn tokens<'t>(spaced: &'t str, joiners: &'t str) -> impl Iterator<Item = &'t str> {
    let trimmed = spaced.split(' ').map(move |token| {
        // Python prints bytes as `b'text'`.
        let token = token.strip_prefix("b'").or_else(|| token.strip_prefix("u'")).unwrap_or(token);
        let token = token.trim_start_matches('\'').trim_end_matches(|c| joiners.contains(c));
        token.strip_suffix("'s").unwrap_or(token)
    });
    trimmed.filter(|token| !token.is_empty())
}

/// Words in one text, which is the same for all variants of their letters.
fn usual_words(words: &[String]) -> String {
    let joined = words.join(" ");
    with_usual_letters(&joined).unwrap_or(joined)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(typed: &str, whole: &[&str], parts: &[&str]) {
        let phrase = TypedPhrase::new(typed, typed.ends_with('*'));
        for text in whole {
            assert!(phrase.is_whole_in(text), "{typed} is whole in {text}");
        }
        for text in parts {
            assert!(!phrase.is_whole_in(text), "{typed} is not whole in {text}");
        }
    }

    #[test]
    fn an_address_is_whole_beside_the_punctuation_of_a_sentence() {
        let whole = [
            "sent to LEE@example.com.",
            "user=lee@example.com&next=1",
            r#"{"to":"lee@example.com"}"#,
            "'lee@example.com', b'lee@example.com'",
            "mailto:lee@example.com?subject=a",
            "/users/lee@example.com/cart",
            "lee@example.com's mailbox",
            "wait...lee@example.com...done",
            "邮件lee@example.com已发送",
            "ann.lee@example.com and lee@example.com",
        ];
        let parts = [
            "ann.lee@example.com",
            "ann-lee@example.com",
            "ann_lee@example.com",
            "ann+lee@example.com",
            "_lee@example.com",
            "o'lee@example.com",
            "o’lee@example.com",
            r"'o\'lee@example.com'",
            "lee@example.com.au",
            "lee@example.com-mail.net",
            "lee.example.com",
            "lee@example com",
        ];
        check("lee@example.com", &whole, &parts);
    }

    #[test]
    fn hosts_ids_and_paths_are_compared_whole() {
        check(
            "10.0.0.1",
            &["10.0.0.1:80", "10.0.0.1->b"],
            &["10.0.0.1.5", "5.10.0.0.1", "10:0:0:1"],
        );
        check("fe80::1", &["[fe80::1]:80", "from fe80::1: reset"], &["fe80::1:2", "fe80:1"]);
        check("example.com", &["https://example.com/a"], &["www.example.com", "lee@example.com"]);
        check("u-47", &["(u-47)", "/u-47/cart", "u-47: gone"], &["u-47-b", "u-47_b", "u 47"]);
        check("u-47*", &["u-470", "u-47-b"], &["b-u-47"]);
        check("lee", &["hi, Lee!"], &["ann.lee", "lee@example.com"]);
        check("card declined", &["card: declined."], &["gift-card declined", "card_declined"]);
        let parts = ["/data/lee/a", "/mnt/data/lee", r"\/data\/lee\/a", "data/lee"];
        check("/data/lee", &["in /data/lee/.", "file:///data/lee", r"\/data\/lee"], &parts);
        check(r"C:\Users\lee", &[r"C:\\Users\\lee"], &[r"C:\Users\lee\a"]);
        check("οδος@café.gr", &["ΟΔΟΣ@cafe\u{301}.gr"], &["η.οδος@café.gr"]);
    }
}
