//! Defines the row: what a list shows of a record beside its time, level and service.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What a list shows of a record or of a span event. Texts are whole, and a client cuts them to its
/// width.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Row {
    /// The message of a log, the label of a span, or the name of an event.
    pub message: MarkedText,
    /// The fields in the order in which to show them: what matched, the error, the rest, the ids.
    pub pairs: Vec<RowPair>,
}

/// A field in a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RowPair {
    /// The name of the field.
    pub key: String,
    /// Its value. If a `match` has no marked part, the query has matched its key.
    pub value: MarkedText,
    /// Why it has its place.
    pub kind: PairKind,
}

/// Why a field has its place in a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PairKind {
    /// The query has matched it, or one of its steps has set it.
    Match,
    /// It says what went wrong.
    Error,
    /// It is a request id or the trace id.
    Id,
    /// Any other field.
    #[serde(other)]
    Field,
}

/// A text in parts. The query has matched the second part, the fourth, and so on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(transparent)]
pub struct MarkedText(pub Vec<String>);

impl MarkedText {
    /// A text without marks.
    pub fn plain(text: impl Into<String>) -> MarkedText {
        MarkedText(vec![text.into()])
    }

    /// The whole text.
    pub fn text(&self) -> String {
        self.0.concat()
    }

    /// The parts that the query has matched.
    pub fn marks(&self) -> impl Iterator<Item = &str> {
        self.0.iter().skip(1).step_by(2).map(String::as_str)
    }
}
