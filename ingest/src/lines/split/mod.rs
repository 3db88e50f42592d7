//! Cuts the bytes of a request into lines, objects and rows.

pub(crate) mod backlog;
pub(crate) mod charset;
pub(crate) mod columns;
pub(crate) mod cut_letters;
pub(crate) mod cutter;
pub(crate) mod document;
pub(crate) mod input;
pub(crate) mod journal;
pub(crate) mod messages;
pub(crate) mod piece;
pub(crate) mod splitter;
pub(crate) mod starts;
