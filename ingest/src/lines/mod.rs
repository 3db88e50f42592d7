//! Reads log lines: text, JSON and rows of columns, by whatever protocol they come.
//!
//! A *source* is one writer of lines, such as a stream of a container. An *envelope* is what a
//! runtime, a collector or a protocol puts around a line. A *head* is what a logger writes before a
//! message: time, level, thread, logger. A request goes through these steps:
//!
//! 1. `input` gathers the lines of one origin: a body, or the `messages` of a protocol.
//! 2. `splitter` cuts them into lines and objects, and takes their envelopes off (`opening`). It
//!    reads objects by their `shapes`. The line within a `carrier` goes into a further input.
//! 3. `source_reading` finds the format of each source. `learning` has it learned if it is new.
//! 4. `text` tells what each line is, and `joining` whether it is a part of the record before it.
//! 5. `evidence` decides between the times, levels and services that the parts of a line offer.
//! 6. `records` appends the finished records to the columns (`rows`), with the `roles` of requests.
//!
//! No step drops a word: each record keeps the line that the application wrote.

mod backlog;
mod body_filter;
mod carried;
mod carrier;
mod charset;
mod columns;
mod configured;
mod cut_letters;
mod cutter;
mod document;
mod entry;
mod envelope;
mod evidence;
mod fields;
mod forms;
mod gaps;
mod groups;
mod head;
mod head_shape;
mod identity;
mod input;
mod input_reader;
mod join;
mod joining;
mod journal;
mod json;
mod key_choice;
mod key_words;
mod keys;
mod kind;
mod layouts;
mod learn;
mod learning;
mod message;
mod message_keys;
mod messages;
mod named_fields;
mod open_end;
mod opening;
mod options;
mod otlp;
mod otlp_complete;
mod pairs;
mod parts;
mod piece;
mod pod_names;
mod pushing;
mod reader;
mod records;
mod request;
mod request_text;
mod roles;
pub(crate) mod rows;
mod ruby;
mod sender;
mod sent_log;
mod service_keys;
mod shapes;
mod source_reading;
mod span_rows;
mod splitter;
mod starts;
mod stated_keys;
mod stored_body;
mod text;
mod unordered;
mod usual_keys;

pub use body_filter::BodyFilter;
pub(crate) use carrier::has_own_fields;
pub use charset::{Charset, TextDecoder, TextNotice};
pub use cutter::{CutLine, LineCutter};
pub use envelope::workload_of;
pub(crate) use evidence::Evidence;
pub(crate) use fields::{Field, FieldValue, bytes_of};
pub(crate) use join::continues_any_record;
pub(crate) use json::{Object, object};
pub(crate) use kind::Kind;
pub use learn::zones::FileTime;
pub(crate) use learn::{Learner, zones};
pub(crate) use learning::read_learning;
pub(crate) use messages::Message;
pub(crate) use options::options_of;
pub(crate) use reader::LineReader;
pub(crate) use request::decode;
pub(crate) use service_keys::{UNKNOWN_SERVICE, service_labels};
pub(crate) use span_rows::SpanAppender;
pub(crate) use stored_body::message_of_body;

#[cfg(test)]
mod evidence_tests;
#[cfg(test)]
pub(crate) mod joining_tests;
#[cfg(test)]
mod law_tests;
#[cfg(test)]
mod line_tests;
#[cfg(test)]
mod logger_tests;
#[cfg(test)]
mod origin_tests;
#[cfg(test)]
mod property_tests;
#[cfg(test)]
pub(crate) mod tests;
