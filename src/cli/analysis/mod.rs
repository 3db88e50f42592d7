//! The commands that summarize many records.

pub(crate) mod compare;
pub(crate) mod errors;
pub(crate) mod patterns;
pub(crate) mod services;
pub(crate) mod why;
