//! The commands that print or export the results of a query.

pub(crate) mod export;
pub(crate) mod fields;
pub(crate) mod grep;
mod posix_regex;
mod selecting;
pub(crate) mod sql;
pub(crate) mod tail;
mod typed_query;
