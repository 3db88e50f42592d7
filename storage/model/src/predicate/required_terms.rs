//! Finds the candidates of many conditions in one pass, for tails. A *term* is a term of a word, or
//! an id. The texts and ids of a row are read once, however many conditions there are.

use std::collections::HashMap;

use super::texts::for_each_text;
use super::{Comparison, Field, FieldTest, Predicate, TextTest};
use crate::id_terms::for_each_id_hash;
use crate::{IdHash, RecordsView, for_each_term, terms_of_word, words_lowercase};

/// For each term, the conditions that may match a row with it.
#[derive(Debug, Default)]
pub(super) struct RequiredTerms {
    words: HashMap<String, Vec<usize>, ahash::RandomState>,
    ids: HashMap<IdHash, Vec<usize>, ahash::RandomState>,
    conditions: Vec<usize>,
}

enum Term {
    Word(String),
    Id(IdHash),
}

impl RequiredTerms {
    /// Collects the terms; none if fewer than two conditions require one.
    pub(super) fn of(predicates: &[&Predicate]) -> Option<RequiredTerms> {
        let mut all = RequiredTerms::default();
        for (at, predicate) in predicates.iter().enumerate() {
            let Some(terms) = terms_of(predicate) else { continue };
            all.conditions.push(at);
            for term in terms {
                match term {
                    Term::Word(word) => all.words.entry(word).or_default().push(at),
                    Term::Id(key) => all.ids.entry(key).or_default().push(at),
                }
            }
        }
        (all.conditions.len() > 1).then_some(all)
    }

    /// For each condition that requires a term, the rows that have one, ascending.
    pub(super) fn rows(&self, view: &RecordsView<'_>) -> HashMap<usize, Vec<u32>> {
        let mut rows: HashMap<usize, Vec<u32>> =
            self.conditions.iter().map(|condition| (*condition, Vec::new())).collect();
        for row in 0..view.len() {
            let mut take = |conditions: Option<&Vec<usize>>| {
                for condition in conditions.into_iter().flatten() {
                    let rows = rows.entry(*condition).or_default();
                    if rows.last() != Some(&(row as u32)) {
                        rows.push(row as u32);
                    }
                }
            };
            if !self.words.is_empty() {
                for_each_text(view, row, |text| {
                    for_each_term(text, |word| take(self.words.get(word)));
                });
            }
            if !self.ids.is_empty() {
                for_each_id_hash(view, row, |key| take(self.ids.get(&key)));
            }
        }
        rows
    }
}

/// Terms of which every matching record has at least one.
fn terms_of(predicate: &Predicate) -> Option<Vec<Term>> {
    let word = match predicate {
        Predicate::Text(test)
        | Predicate::Field { field: Field::Body, test: FieldTest::Text(test) } => match test {
            TextTest::Word(word) => Some(word.clone()),
            TextTest::Phrase(words) => words.first().cloned(),
            TextTest::PhrasePrefix(words) => words.iter().rev().nth(1).cloned(),
            TextTest::Prefix(_) | TextTest::Regex(_) | TextTest::Stars(_) => None,
        },
        Predicate::Field {
            field: Field::Body,
            test: FieldTest::Compare(Comparison::Equal, literal),
        } => {
            let mut first = None;
            words_lowercase(&literal.text, |word| _ = first.get_or_insert_with(|| word.to_owned()));
            first
        }
        Predicate::Id(test) => return Some(test.keys().into_iter().map(Term::Id).collect()),
        Predicate::And(all) => return all.iter().find_map(terms_of),
        // A word with a digit may also be an id.
        Predicate::Or(any) => {
            let each: Option<Vec<Vec<Term>>> = any.iter().map(terms_of).collect();
            return Some(each?.into_iter().flatten().collect());
        }
        _ => None,
    };
    let word = word?;
    let term = terms_of_word(&word).next()?;
    Some(vec![Term::Word(term.to_owned())])
}
