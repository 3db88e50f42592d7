//! Reads log lines: text, JSON and rows of columns, by whatever protocol they come.
//!
//! A *source* is one writer of lines, such as a stream of a container. An *envelope* is what a
//! runtime, a collector or a protocol puts around a line. A *head* is what a logger writes before a
//! message: time, level, thread, logger. Each step is a folder:
//!
//! 1. `split` gathers the lines of one origin, and cuts them into lines, objects and rows.
//! 2. `envelope` takes off what stands around a line. The line within an object is split again.
//! 3. `format` finds the format of each source, and reads a text and its `head` by it.
//! 4. `learn` learns the format of a new source from a sample.
//! 5. `multiline` tells whether a line is a part of the record before it.
//! 6. `fields` has the values of a record, and decides between its times, levels and services.
//! 7. `rows` appends the finished records to the columns.
//!
//! `read` takes a request through them. No step drops a word: each record keeps the line that the
//! application wrote.

mod envelope;
mod fields;
mod format;
mod head;
mod learn;
mod multiline;
mod read;
pub(crate) mod rows;
mod split;

pub(crate) use envelope::carrier::has_own_fields;
pub use envelope::workload_of;
pub(crate) use fields::evidence::Evidence;
pub(crate) use fields::json::{Object, object};
pub(crate) use fields::kind::Kind;
pub(crate) use fields::service_keys::{UNKNOWN_SERVICE, service_labels};
pub(crate) use fields::{Field, FieldValue, bytes_of};
pub(crate) use learn::ids::{REQUEST_NS_MAX, is_random};
pub(crate) use learn::learning::read_learning;
pub use learn::zones::FileTime;
pub(crate) use learn::{Learner, zones};
pub(crate) use multiline::join::continues_any_record;
pub use read::body_filter::BodyFilter;
pub(crate) use read::options::options_of;
pub(crate) use read::reader::LineReader;
pub(crate) use read::request::decode;
pub(crate) use read::stored_body::message_of_body;
pub(crate) use rows::spans::SpanAppender;
pub use split::charset::{Charset, TextDecoder, TextNotice};
pub use split::cutter::{CutLine, LineCutter};
pub(crate) use split::messages::Message;

#[cfg(test)]
pub(crate) mod tests;
