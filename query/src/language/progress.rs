//! Counts what the parsers of one query have read, and refuses a query that exceeds a limit.

use std::cell::{Cell, RefCell};
use std::ops::Range;

use super::error::LanguageError;
use super::marks::{Mark, MarkKind};
use crate::limits::{PIPE_PARTS_MAX, QUERY_DEPTH_MAX, QUERY_PATTERNS_MAX, QUERY_TERMS_MAX};

/// What has been read of a query. The parsers of conditions and of steps call each other, and
/// share it.
#[derive(Debug, Default)]
pub(super) struct Progress {
    depth: Cell<usize>,
    terms: Cell<usize>,
    patterns: Cell<usize>,
    parts: Cell<usize>,
    marks: RefCell<Vec<Mark>>,
}

impl Progress {
    /// Enters parentheses, or the operand of an operator.
    pub(super) fn descend(&self, position: usize) -> Result<(), LanguageError> {
        count(&self.depth, QUERY_DEPTH_MAX, position, || {
            format!(
                "parentheses and operators are nested deeper than {QUERY_DEPTH_MAX}: remove some"
            )
        })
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

    /// Notes what a part of the text is.
    pub(super) fn mark(&self, range: Range<usize>, kind: MarkKind) {
        self.marks.borrow_mut().push(Mark { range, kind });
    }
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
