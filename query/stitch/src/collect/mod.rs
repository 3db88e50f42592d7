//! Finds the records of a request.
//!
//! An id leads to records, and their ids lead to more records: a request id in a log record of
//! `legacy-auth` leads to the trace of `gateway`. [`collect_records`] follows ids until it finds
//! nothing new.

mod access_line;
pub mod access_lines;
mod closure;
mod cut_traces;
mod id_sets;
mod interner;
mod keys;
mod limit;
mod line_text;
mod record_bits;
mod record_order;
mod records;
mod second_pass;
mod texts;
mod unnamed_logs;
mod weak_ids;

pub(crate) use access_line::{AccessLine, Role, SECOND_NS};
pub use closure::{
    CollectedRecords, LogBodies, RecordVisitor, collect_beside, collect_records, joins_nothing,
};
pub(crate) use cut_traces::join_cut_traces;
pub use id_sets::{ids_of_record, low_half};
pub use interner::SourceInterner;
pub(crate) use keys::THREAD_OR_ATTEMPT_KEYS;
pub use keys::{LOG_KEYS, SESSION_KEYS, SPAN_KEYS};
pub use limit::JourneyLimit;
pub(crate) use line_text::{ClientMarks, LineText, LoggedNumber, Token, joined, token};
pub use record_bits::RecordBits;
pub use record_order::RecordRef;
pub(crate) use record_order::sort_by_time;
pub use records::{LogHeader, SpanBody, request_range_of};
pub(crate) use records::{
    LogPlacement, ProcessId, RecordSource, ServiceProcess, SpanHeader, all_on_one_span,
};
pub(crate) use texts::suit_call_model;
pub(crate) use unnamed_logs::name_services_of_logs;
pub use weak_ids::is_weak;
