//! Tells from the text of a line whether it belongs to the record before it.

pub(crate) mod gaps;
pub(crate) mod join;
pub(crate) mod open_end;
pub(crate) mod ruby;
