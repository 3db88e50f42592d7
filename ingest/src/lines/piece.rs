//! Defines what the splitter finds in an input.

use std::borrow::Cow;

use super::entry::Entry;
use super::fields::Field;
use super::opening::Opened;
use super::shapes::Shape;

/// What may become a record, or a part of one.
#[derive(Debug)]
pub(super) struct Piece<'t> {
    pub(super) lines: Lines,
    /// What the request and the envelopes say.
    pub(super) entry: Entry<'t>,
    pub(super) opened: Opened,
    pub(super) content: Content<'t>,
}

/// What is within the envelopes of a piece.
#[derive(Debug)]
pub(super) enum Content<'t> {
    Text(Cow<'t, str>),
    /// An object or a row. The line of a member of a list is empty.
    Fields(ReadFields<'t>),
    /// What cannot be stored, and why.
    Refused(String),
    /// A directive about the lines that follow: its name and its value.
    Remark(String, &'t str),
}

/// The fields of an object or a row.
#[derive(Debug)]
pub(super) struct ReadFields<'t> {
    pub(super) fields: Vec<Field<'t>>,
    /// What `--dry-run` calls it.
    pub(super) form: &'static str,
    pub(super) shape: Option<&'t Shape>,
}

impl<'t> ReadFields<'t> {
    pub(super) fn of_json(fields: Vec<Field<'t>>, shape: Option<&'t Shape>) -> ReadFields<'t> {
        ReadFields { fields, form: "JSON", shape }
    }
}

/// A line by its number, counted from 1, and its place in the text of its input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line {
    pub(super) number: usize,
    pub(super) start: usize,
    /// Where the text within its envelopes begins.
    pub(super) inner: usize,
    pub(super) end: usize,
    /// Whether it is one of the parts of a long line.
    pub(super) is_cut: bool,
    /// Whether it is such a part, and not the first.
    pub(super) is_next_part: bool,
}

impl Line {
    pub(super) fn at(number: usize, start: usize, end: usize) -> Line {
        Line { number, start, inner: start, end, is_cut: false, is_next_part: false }
    }

    /// Where its original begins. The parts of a line are put together without their envelopes.
    pub(super) fn first_byte(self) -> usize {
        if self.is_cut { self.inner } else { self.start }
    }
}

/// At least one line.
#[derive(Clone, Debug)]
pub(super) struct Lines {
    pub(super) first: Line,
    pub(super) more: Vec<Line>,
}

impl Lines {
    pub(super) fn of(first: Line) -> Lines {
        Lines { first, more: Vec::new() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Line> {
        std::iter::once(self.first).chain(self.more.iter().copied())
    }

    pub(super) fn last(&self) -> Line {
        self.more.last().copied().unwrap_or(self.first)
    }

    /// The size of their originals, with a line feed between them.
    pub(super) fn bytes(&self) -> usize {
        let sizes = self.iter().map(|it| usize::from(!it.is_next_part) + it.end - it.first_byte());
        sizes.sum::<usize>() - 1
    }
}
