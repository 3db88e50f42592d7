//! Counts what the parsers of one query have read, and refuses a query that exceeds a limit.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;

use crate::tree::Expression;

use super::error::LanguageError;
use super::marks::{Expected, Mark, MarkKind};
use super::token::SearchText;
use crate::limits::{
    PIPE_COPIED_PARTS_MAX, PIPE_PARTS_MAX, QUERY_DEPTH_MAX, QUERY_PATTERNS_MAX, QUERY_TERMS_MAX,
};

/// What has been read of a query. The parsers of conditions and of steps call each other, and
/// share it.
#[derive(Debug, Default)]
pub(super) struct Progress {
    depth: Cell<usize>,
    /// The depth of the deepest operand of the present chain of operators.
    deepest: Cell<usize>,
    terms: Cell<usize>,
    patterns: Cell<usize>,
    parts: Cell<usize>,
    copied_parts: Cell<usize>,
    marks: RefCell<Vec<Mark>>,
    /// Fields of steps that a relation names, and does not see.
    unseen: RefCell<BTreeSet<String>>,
    typed_texts: RefCell<Vec<String>>,
    /// The position at which an editor asks what can stand there, and the answers so far.
    asked_at: Option<usize>,
    expected: RefCell<Vec<Expected>>,
}

impl Progress {
    /// Enters parentheses, or the operand of an operator.
    pub(super) fn descend(&self, position: usize) -> Result<(), LanguageError> {
        self.deepest.set(self.deepest.get().max(self.depth.get() + 1));
        count(&self.depth, QUERY_DEPTH_MAX, position, too_deep)
    }

    /// Reads a chain such as `a + b + c`.
    pub(super) fn chain<T>(&self, read: impl FnOnce() -> T) -> T {
        let outer = self.deepest.replace(self.depth.get());
        let chain = read();
        self.deepest.set(self.deepest.get().max(outer));
        chain
    }

    /// Enters the next operand of a chain. Its operator moves the earlier ones a level down.
    pub(super) fn next_in_chain(&self, position: usize) -> Result<(), LanguageError> {
        count(&self.deepest, QUERY_DEPTH_MAX, position, too_deep)?;
        self.descend(position)
    }

    /// Leaves some levels.
    pub(super) fn ascend(&self, levels: usize) {
        self.depth.set(self.depth.get() - levels);
    }

    pub(super) fn count_term(&self, position: usize) -> Result<(), LanguageError> {
        count(&self.terms, QUERY_TERMS_MAX, position, || {
            format!("more than {QUERY_TERMS_MAX} conditions: split the query")
        })
    }

    /// Counts a value that needs a regular expression.
    pub(super) fn count_pattern(&self, position: usize) -> Result<(), LanguageError> {
        count(&self.patterns, QUERY_PATTERNS_MAX, position, || {
            format!(
                "more than {QUERY_PATTERNS_MAX} regular expressions and wildcards: combine some as \
                 /a|b|c/, or split the query"
            )
        })
    }

    /// Counts a value or a test that a step computes for each row.
    pub(super) fn count_part(&self, position: usize) -> Result<(), LanguageError> {
        count(&self.parts, PIPE_PARTS_MAX, position, || {
            format!("the steps compute more than {PIPE_PARTS_MAX} values and tests: remove some")
        })
    }

    /// Counts a value that a test needs once more. Nested tests multiply such copies.
    pub(super) fn count_copy(
        &self,
        value: &Expression,
        position: usize,
    ) -> Result<(), LanguageError> {
        let mut parts = 0;
        value.visit(&mut |_| {
            parts += 1;
            true
        });
        let message = || {
            format!(
                "the tests repeat more than {PIPE_COPIED_PARTS_MAX} values: name some with `set`"
            )
        };
        (0..parts)
            .try_for_each(|_| count(&self.copied_parts, PIPE_COPIED_PARTS_MAX, position, message))
    }

    /// Notes what a part of the text is. A part that is read again loses its earlier marks.
    pub(super) fn mark(&self, range: Range<usize>, kind: MarkKind) {
        let mut marks = self.marks.borrow_mut();
        while marks.pop_if(|last| last.range.end > range.start).is_some() {}
        marks.extend((!range.is_empty()).then_some(Mark { range, kind }));
    }

    /// Notes which of the fields that steps have made stand in the query from a position on.
    pub(super) fn note_unseen(&self, query: &str, start: usize, made: &[String]) {
        let marks = self.marks.borrow();
        let later = marks.iter().rev().take_while(|mark| mark.range.start >= start);
        let names = later.filter(|mark| mark.kind == MarkKind::Field);
        let names = names.map(|mark| query[mark.range.clone()].to_owned());
        self.unseen.borrow_mut().extend(names.filter(|name| made.contains(name)));
    }

    /// Notes a word, a phrase or a value with its punctuation, which its predicate may lack.
    pub(super) fn note_typed(&self, text: &SearchText) {
        if let SearchText::Quoted(text) | SearchText::Bare { text, .. } = text {
            self.typed_texts.borrow_mut().push(text.clone());
        }
    }

    pub(super) fn take_typed_texts(&self) -> Vec<String> {
        self.typed_texts.take()
    }

    /// The notes for the answer.
    pub(super) fn notes(&self) -> Vec<String> {
        let note = |name| {
            format!(
                "within a relation, `{name}` is the stored field, not the one that a step has set: \
                 test what the step has read instead"
            )
        };
        self.unseen.borrow().iter().map(note).collect()
    }

    /// The end of the last mark.
    pub(super) fn marked_end(&self) -> usize {
        self.marks.borrow().last().map_or(0, |mark| mark.range.end)
    }

    /// Leaves all levels, so that a parser can start again after an error.
    pub(super) fn restart(&self) {
        self.depth.set(0);
    }

    /// Also collects what the parsers look for at a position.
    pub(super) fn asking_at(position: usize) -> Progress {
        Progress { asked_at: Some(position), ..Progress::default() }
    }

    /// Notes what a parser looks for at a position.
    pub(super) fn expect(&self, position: usize, expected: impl FnOnce() -> Expected) {
        if self.asked_at == Some(position) {
            self.expected.borrow_mut().push(expected());
        }
    }

    pub(super) fn into_marks(self) -> Vec<Mark> {
        self.marks.into_inner()
    }

    pub(super) fn into_expected(self) -> Vec<Expected> {
        self.expected.into_inner()
    }
}

fn too_deep() -> String {
    format!("parentheses and operators are nested deeper than {QUERY_DEPTH_MAX}: remove some")
}

fn count(
    counter: &Cell<usize>,
    max: usize,
    position: usize,
    message: impl FnOnce() -> String,
) -> Result<(), LanguageError> {
    counter.set(counter.get() + 1);
    if counter.get() > max { Err(LanguageError::new(position, message())) } else { Ok(()) }
}
