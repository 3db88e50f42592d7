//! Describes the result of a query, from which LogQL and TraceQL make their own answers.

use needle_model::UnixNanos;

/// The table that a query has computed.
pub trait ResultTable {
    /// The names of the columns.
    fn column_names(&self) -> Vec<&str>;
    /// The rows in order, with a cell for each column.
    fn rows(&self) -> Box<dyn Iterator<Item = Vec<Cell<'_>>> + '_>;
    /// Whether some records were not searched.
    fn is_partial(&self) -> bool;
}

/// The value of a column in a row.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell<'a> {
    /// No value.
    Null,
    /// A boolean.
    Bool(bool),
    /// A signed integer.
    Int(i64),
    /// An unsigned integer.
    UInt(u64),
    /// A floating-point number.
    Double(f64),
    /// Text, or a value of another type as text.
    Text(std::borrow::Cow<'a, str>),
    /// Text that contains JSON.
    Json(&'a str),
    /// A time in nanoseconds since the epoch, UTC.
    Time(i64),
    /// A list.
    List(Vec<Cell<'a>>),
}

impl Cell<'_> {
    /// Its number, if it is one.
    pub fn number(&self) -> Option<f64> {
        match self {
            Cell::Int(number) => Some(*number as f64),
            Cell::UInt(number) => Some(*number as f64),
            Cell::Double(number) => Some(*number),
            _ => None,
        }
    }

    /// Its time, if it is one.
    pub fn time(&self) -> Option<UnixNanos> {
        if let Cell::Time(time) = *self { Some(UnixNanos::from_column(time)) } else { None }
    }

    /// Its exact text; none for null, a time and a list.
    pub fn text(&self) -> Option<String> {
        match self {
            Cell::Text(text) => Some(text.to_string()),
            Cell::Json(json) => Some(serde_json::from_str(json).unwrap_or((*json).to_owned())),
            Cell::Bool(truth) => Some(truth.to_string()),
            Cell::Int(number) => Some(number.to_string()),
            other => other.number().map(|number| number.to_string()),
        }
    }
}
