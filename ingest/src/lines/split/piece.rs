//! Defines what the splitter finds in an input.

use std::borrow::Cow;

use crate::lines::envelope::opening::Opened;
use crate::lines::fields::Field;
use crate::lines::fields::entry::Entry;
use crate::lines::fields::shapes::Shape;

/// What may become a record, or a part of one.
#[derive(Debug)]
pub(crate) struct Piece<'t> {
    pub(crate) lines: Lines,
    /// What the request and the envelopes say.
    pub(crate) entry: Entry<'t>,
    pub(crate) opened: Opened,
    pub(crate) content: Content<'t>,
}

/// What is within the envelopes of a piece.
#[derive(Debug)]
pub(crate) enum Content<'t> {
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
pub(crate) struct ReadFields<'t> {
    pub(crate) fields: Vec<Field<'t>>,
    /// What `--dry-run` calls it.
    pub(crate) form: &'static str,
    pub(crate) shape: Option<&'t Shape>,
}

impl<'t> ReadFields<'t> {
    pub(crate) fn of_json(fields: Vec<Field<'t>>, shape: Option<&'t Shape>) -> ReadFields<'t> {
        ReadFields { fields, form: "JSON", shape }
    }
}

/// A line by its number, counted from 1, and its place in the text of its input.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Line {
    pub(crate) number: usize,
    pub(crate) start: usize,
    /// Where the text within its envelopes begins.
    pub(crate) inner: usize,
    pub(crate) end: usize,
    /// Whether it is one of the parts of a long line.
    pub(crate) is_cut: bool,
    /// Whether it is such a part, and not the first.
    pub(crate) is_next_part: bool,
}

impl Line {
    pub(crate) fn at(number: usize, start: usize, end: usize) -> Line {
        Line { number, start, inner: start, end, is_cut: false, is_next_part: false }
    }

    /// Where its original begins. The parts of a line are put together without their envelopes.
    pub(crate) fn first_byte(self) -> usize {
        if self.is_cut { self.inner } else { self.start }
    }
}

/// At least one line.
#[derive(Clone, Debug)]
pub(crate) struct Lines {
    pub(crate) first: Line,
    pub(crate) more: Vec<Line>,
}

impl Lines {
    pub(crate) fn of(first: Line) -> Lines {
        Lines { first, more: Vec::new() }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Line> {
        std::iter::once(self.first).chain(self.more.iter().copied())
    }

    pub(crate) fn last(&self) -> Line {
        self.more.last().copied().unwrap_or(self.first)
    }

    /// The size of their originals, with a line feed between them.
    pub(crate) fn bytes(&self) -> usize {
        let sizes = self.iter().map(|it| usize::from(!it.is_next_part) + it.end - it.first_byte());
        sizes.sum::<usize>() - 1
    }
}
