//! Defines marks: the parts of a query's text, each with what the parser read it as. It
//! also defines what a parser can look for at a position.

use std::ops::Range;

/// A part of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Byte offsets in the query.
    pub range: Range<usize>,
    /// What the part is.
    pub kind: MarkKind,
}

/// What a part of a query is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MarkKind {
    /// A word to search for.
    Word,
    /// A text in quotes.
    Text,
    /// A regular expression.
    Regex,
    /// The name of a field or of a column.
    Field,
    /// What a field is compared with, if it has no quotes.
    Value,
    /// A comparison or a sign of arithmetic.
    Operator,
    /// `AND`, `OR`, `NOT`, their signs, and the words within a step, such as `by`.
    Keyword,
    /// A parenthesis or a comma.
    Punctuation,
    /// The `|` before a step.
    Pipe,
    /// The name of a step.
    Step,
    /// The name of a function.
    Function,
    /// The name of a relation.
    Relation,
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
