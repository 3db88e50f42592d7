//! Lets a word with a variant of a letter, such as `ς`, find the texts that have its capital.

use needle_model::predicate::{Comparison, Field, FieldTest, Predicate, TextTest};
use needle_model::with_usual_letters;

/// Adds the spelling with usual letters to a search for words that have variants. The spelling of
/// the query stays, because a text has its runs only as they are written.
pub(super) fn in_both_spellings(search: Predicate) -> Predicate {
    let on_field = |field: &Field, test| Predicate::Field { field: field.clone(), test };
    let other = match &search {
        Predicate::Text(test) => usual_test(test).map(Predicate::Text),
        Predicate::Field { field, test: FieldTest::Text(test) } => {
            usual_test(test).map(|test| on_field(field, FieldTest::Text(test)))
        }
        Predicate::Field {
            field: Field::Body,
            test: FieldTest::Compare(Comparison::Equal, literal),
        } => with_usual_letters(&literal.text)
            .map(|text| Predicate::compare(Field::Body, Comparison::Equal, &text)),
        _ => None,
    };
    match other {
        Some(other) => Predicate::Or(vec![search, other]),
        None => search,
    }
}

/// The same test with usual letters; none if its words have no variant.
fn usual_test(test: &TextTest) -> Option<TextTest> {
    let usual_words = |words: &[String]| {
        let joined = with_usual_letters(&words.join(" "))?;
        Some(joined.split(' ').map(str::to_owned).collect())
    };
    match test {
        TextTest::Word(word) => with_usual_letters(word).map(TextTest::Word),
        TextTest::Prefix(prefix) => with_usual_letters(prefix).map(TextTest::Prefix),
        TextTest::Phrase(words) => usual_words(words).map(TextTest::Phrase),
        TextTest::PhrasePrefix(words) => usual_words(words).map(TextTest::PhrasePrefix),
        TextTest::Regex(_) | TextTest::Stars(_) => None,
    }
}
