//! Reads a text by the format of its source, and else by the general rules.

pub(crate) mod configured;
pub(crate) mod forms;
pub(crate) mod message;
pub(crate) mod source_reading;
pub(crate) mod text;
