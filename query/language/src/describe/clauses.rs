//! Divides the conditions of a query into the parts that an editor adds to and removes.
//!
//! A clause is the filter or the condition of a `where`. Its terms are the conditions that stand
//! outside of all parentheses: `a -(b OR c) d:1` has three.

use std::ops::Range;

use needle_api::{Clause, Term};

use super::read::{name_of, unquoted};
use crate::marks::{Mark, MarkKind};
use crate::token::SearchText;

/// The clauses of a query before `records_end`. The first is the filter, even if it is empty.
pub(super) fn of(query: &str, marks: &[Mark], records_end: usize) -> Vec<Clause> {
    let marks = &marks[..marks.partition_point(|mark| mark.range.start < records_end)];
    let mut depth = 0;
    let mut pipes: Vec<usize> = (0..marks.len())
        .filter(|i| {
            depth += nesting(query, &marks[*i]);
            marks[*i].kind == MarkKind::Pipe && depth <= 0
        })
        .collect();
    pipes.push(marks.len());
    let position = |i: usize| marks.get(i).map_or(records_end, |mark| mark.range.start);
    let mut clauses = vec![clause(query, 0..position(pipes[0]), &marks[..pipes[0]])];
    for (&pipe, &next) in pipes.iter().zip(&pipes[1..]) {
        if let [_, step, condition @ ..] = &marks[pipe..next]
            && query[step.range.clone()].eq_ignore_ascii_case("where")
        {
            clauses.push(clause(query, position(pipe)..position(next), condition));
        }
    }
    clauses
}

fn filter_of(marks: &[Mark]) -> &[Mark] {
    marks.split(|mark| mark.kind == MarkKind::Pipe).next().unwrap_or_default()
}

fn clause(query: &str, range: Range<usize>, mut marks: &[Mark]) -> Clause {
    let mut clause =
        Clause { start: range.start, end: range.end, has_or: false, terms: Vec::new() };
    while let Some(first) = marks.first() {
        let length = match (first.kind, &query[first.range.clone()]) {
            (MarkKind::Keyword, joint @ ("AND" | "OR" | "||")) => {
                clause.has_or |= joint != "AND";
                1
            }
            _ => {
                let length = term_length(query, marks);
                clause.terms.push(term(query, &marks[..length]));
                length
            }
        };
        marks = &marks[length..];
    }
    clause
}

/// The number of marks of the first term: at least one.
fn term_length(query: &str, marks: &[Mark]) -> usize {
    let mut depth = 0;
    for (i, mark) in marks.iter().enumerate() {
        depth += nesting(query, mark);
        let goes_on = matches!(
            mark.kind,
            MarkKind::Keyword | MarkKind::Operator | MarkKind::Function | MarkKind::Relation
        );
        let is_compared = marks.get(i + 1).is_some_and(|next| next.kind == MarkKind::Operator);
        if depth <= 0 && !goes_on && !is_compared {
            return i + 1;
        }
    }
    marks.len()
}

/// 1 for an opening parenthesis, -1 for a closing one.
pub(super) fn nesting(query: &str, mark: &Mark) -> isize {
    match (mark.kind, &query[mark.range.clone()]) {
        (MarkKind::Punctuation, "(") => 1,
        (MarkKind::Punctuation, ")") => -1,
        _ => 0,
    }
}

fn term(query: &str, marks: &[Mark]) -> Term {
    let text = |mark: &Mark| &query[mark.range.clone()];
    let negations = marks.iter().take_while(|mark| mark.kind == MarkKind::Keyword).count();
    let test = &marks[negations..];
    let value = match test {
        [_, operator, value] if matches!(text(operator), ":" | "=" | "==") => {
            unquoted(text(value)).filter(|_| value.kind != MarkKind::Field)
        }
        _ => None,
    };
    Term {
        start: marks[0].range.start,
        end: marks[marks.len() - 1].range.end,
        negated: negations % 2 == 1,
        field: test.first().filter(|mark| mark.kind == MarkKind::Field).map(text).map(name_of),
        value: match value {
            Some(SearchText::Quoted(text)) => Some(text),
            Some(SearchText::Bare { text, stars }) if stars.is_empty() => Some(text),
            _ => None,
        },
    }
}

/// The words and phrases of the filter that a matching record may contain, in lower case.
pub(super) fn searched_words(query: &str, marks: &[Mark]) -> Vec<String> {
    let mut words = Vec::new();
    // For each open parenthesis, whether its texts are negated or the values of a field.
    let mut groups = Vec::new();
    let (mut negated, mut is_value) = (false, false);
    for mark in filter_of(marks) {
        let text = &query[mark.range.clone()];
        let is_skipped = negated || is_value || groups.last() == Some(&true);
        match (mark.kind, text) {
            (MarkKind::Punctuation, "(") => groups.push(is_skipped),
            (MarkKind::Punctuation, ")") => drop(groups.pop()),
            (MarkKind::Word | MarkKind::Text, _) if !is_skipped => words.extend(word_of(text)),
            _ => {}
        }
        let is_not = mark.kind == MarkKind::Keyword && !matches!(text, "AND" | "OR" | "||");
        negated = is_not && !negated;
        is_value = mark.kind == MarkKind::Operator;
    }
    words
}

fn word_of(written: &str) -> Option<String> {
    let word = match unquoted(written)? {
        SearchText::Quoted(text) => text,
        // A star within a word stands for letters that are not known.
        SearchText::Bare { text, stars } if stars.iter().all(|star| star + 1 == text.len()) => {
            let is_punctuation = |c: char| !c.is_alphanumeric() && !is_accent(c);
            text.trim_matches(is_punctuation).to_owned()
        }
        _ => return None,
    };
    // A single letter is in nearly every text. From U+2E80 on, one character is often a word.
    let is_telling = word.chars().nth(1).is_some() || word.starts_with(|c| c >= '\u{2e80}');
    is_telling.then(|| word.to_lowercase())
}

/// Combining diacritical marks and the tone marks of Thai and Lao, which end words but are no
/// letters (Unicode code charts U+0300, U+0E00 and U+0E80).
fn is_accent(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}' | '\u{e47}'..='\u{e4e}' | '\u{ec8}'..='\u{ecd}')
}
