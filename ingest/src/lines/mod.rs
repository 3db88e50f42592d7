//! Reads log lines: text, JSON and rows of columns, as `POST /api/v1/logs`, `needle send` and OTLP
//! bodies bring them.
//!
//! A *source* is one writer of lines, such as a stream of a container. An *envelope* is what a
//! runtime, a collector or syslog puts around a line. A *head* is what a logger writes before a
//! message: time, level, thread, logger. A body goes through these steps:
//!
//! 1. `splitter` cuts it into lines and objects, and takes their envelopes off (`opening`).
//! 2. `votes` finds the form of each source from its lines (`settled`).
//! 3. `text` tells what each line is, and `join` whether it is a part of the record before it.
//! 4. `evidence` decides between the times, levels and services that the parts of a line offer.
//! 5. `records` appends the finished records to the columns (`rows`).
//!
//! `messages` reads the records of a protocol that has separated them already.
//!
//! No step drops a word: where the body of a record is less than its lines, the record keeps them.

mod body;
mod carrier;
mod charset;
mod columns;
mod configured;
mod cutter;
mod document;
mod entry;
mod envelope;
mod evidence;
mod fields;
mod folding;
mod forms;
mod groups;
mod head;
mod join;
mod journal;
mod json;
mod keys;
mod message;
mod messages;
mod opening;
mod options;
mod pairs;
mod reader;
mod records;
pub(crate) mod rows;
mod settled;
mod splitter;
mod starts;
mod text;
mod votes;

pub use charset::{Charset, TextDecoder, TextNotice};
pub use cutter::{CutLine, LineCutter};
pub use envelope::workload_of;
pub(crate) use evidence::Evidence;
pub(crate) use fields::{Field, FieldValue, rename_conflicts};
pub(crate) use json::{Object, object};
pub(crate) use messages::{Message, MessageReader};
pub(crate) use options::options_of;
pub(crate) use reader::decode;

#[cfg(test)]
mod evidence_tests;
#[cfg(test)]
mod logger_tests;
#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;
