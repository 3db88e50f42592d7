//! Finds the text that a query searches for in a printed line.

use needle_storage::predicate::{Predicate, TextTest};
use regex::Regex;
use unicode_normalization::UnicodeNormalization as _;

/// An expression for the words, phrases and regular expressions of a query, without those in fields
/// and negations.
pub(super) fn searched_text(query: &str) -> Option<Regex> {
    let mut patterns = Vec::new();
    collect(needle_query::Query::parse(query).ok()?.filter(), &mut patterns);
    (!patterns.is_empty()).then(|| Regex::new(&patterns.join("|")).ok())?
}

fn collect(predicate: &Predicate, patterns: &mut Vec<String>) {
    match predicate {
        Predicate::And(inner) | Predicate::Or(inner) => {
            inner.iter().for_each(|inner| collect(inner, patterns));
        }
        Predicate::Text(test) => patterns.push(match test {
            TextTest::Word(word) => in_any_form(word),
            TextTest::Prefix(word) => format!(r"{}\w*", in_any_form(word)),
            TextTest::Phrase(words) => phrase(words),
            TextTest::PhrasePrefix(words) => format!(r"{}\w*", phrase(words)),
            TextTest::Regex(regex) | TextTest::Stars(regex) => format!("(?:{regex})"),
        }),
        _ => {}
    }
}

fn phrase(words: &[String]) -> String {
    let words: Vec<String> = words.iter().map(|word| in_any_form(word)).collect();
    words.join("[[:punct:][:space:]]*")
}

/// A word in any case, composed or decomposed.
fn in_any_form(word: &str) -> String {
    let mut forms: Vec<String> = vec![word.nfd().collect(), word.to_owned(), word.nfc().collect()];
    forms.dedup();
    let any = forms.iter().map(|form| regex::escape(form)).collect::<Vec<_>>().join("|");
    // The case folding of Unicode (CaseFolding.txt) has every variant of a letter but this one.
    format!("(?i:{})", any.replace('i', "[iı]"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searched_words_and_phrases_are_found_in_a_text() {
        let found = |query: &str| {
            let text = "Card declined by bank: timeout 42";
            let searched = searched_text(query)?;
            Some(searched.find_iter(text).map(|found| found.as_str()).collect::<Vec<_>>().join("|"))
        };
        for (query, text) in [
            ("card service:x -bank", "Card"),
            ("(\"by bank\" OR time*) NOT declined", "by bank|timeout"),
            ("/[0-9]+/ | count()", "42"),
        ] {
            assert_eq!(found(query).as_deref(), Some(text), "{query}");
        }
        assert_eq!(found("service:x *"), None);
    }

    #[test]
    fn searched_words_are_found_with_each_variant_of_a_letter() {
        let searched = searched_text("SICAK ΟΔΟΣ").unwrap();
        assert_eq!(searched.replace_all("sıcak οδος", "[$0]"), "[sıcak] [οδος]");
    }

    #[test]
    fn searched_words_are_found_in_both_normal_forms_and_in_unspaced_text() {
        for query in ["café 取消", "cafe\u{301} 取消"] {
            let searched = searched_text(query).unwrap();
            let found = searched.replace_all("Café cafe\u{301} 已取消了", "[$0]");
            assert_eq!(found, "[Café] [cafe\u{301}] 已[取消]了");
        }
    }
}
