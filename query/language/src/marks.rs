//! Defines marks: the parts of a query's text, each with what the parser read it as. It
//! also defines what a parser can look for at a position.

use std::ops::Range;

pub(super) use needle_api::MarkKind;

/// A part of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mark {
    /// Byte offsets in the query.
    pub(super) range: Range<usize>,
    /// What the part is.
    pub(super) kind: MarkKind,
}

/// What a parser looks for at a position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    /// A step, or a function over rows.
    Step,
    Keyword(&'static str),
    Condition,
    /// One of the names that earlier steps have made. Records also have their stored fields.
    Name {
        made: Vec<String>,
        of_records: bool,
    },
    /// A call of a function, or on records of a relation.
    Call {
        of_records: bool,
        over_rows: bool,
    },
}
