//! Prints the manual, and completes command lines.

pub(crate) mod generate;
pub(crate) mod live_values;
pub(crate) mod manual;
