//! Defines a record: times, ids, typed values, and the columns that store them.

mod attributes_builder;
mod builders;
pub mod colours;
mod column_specs;
pub mod conventions;
mod coverage;
mod dictionary_builder;
mod escapes;
mod excluded_records;
pub mod field_stats;
pub mod id_terms;
mod ids;
mod json_scalars;
pub mod labels;
mod letter_variants;
pub mod line_forms;
pub mod message;
mod number_column;
pub mod origin;
pub mod predicate;
mod record;
mod record_batches;
mod record_fields;
pub mod record_place;
mod scalar;
mod schema;
mod scripts;
mod set_field;
mod severity;
pub mod templates;
mod time;
mod tokenizer;
mod value;
mod view;
mod within;

pub use attributes_builder::AttributesBuilder;
pub use builders::{LogRow, LogsBuilder, RowIds, SpanRow, SpansBuilder};
pub use column_specs::{
    CONTINUES_KEY, EARLIER_LEVEL_KEY, EARLIER_TEXT_KEY, ENVELOPE_SUFFIX, MESSAGE_KEY, ORIGINAL_KEY,
    RecordField, SENDER_KEY, STACK_TRACE_KEY, attribute_column, attribute_key, column,
    dictionary_type, is_text_attribute,
};
pub(crate) use column_specs::{EXCEPTION_PREFIX, time_type};
pub use coverage::{Coverage, CoveredTime, ReadError, SHARD_FAILURE};
pub use dictionary_builder::DictionaryBuilder;
pub use escapes::unescape;
pub use excluded_records::ExcludedRecords;
pub use field_stats::FieldCounts;
pub(crate) use ids::IdField;
pub use ids::{CanonicalId, IdHash, IdTerm, SpanId, TraceId};
pub use json_scalars::JsonScalar;
pub use letter_variants::with_usual_letters;
pub use number_column::{NumberColumn, Numbers};
pub use predicate::failure;
pub use record::{
    CommonFields, Link, Log, Record, RecordId, Span, SpanEvent, SpanKind, StatusCode,
    attributes_bytes,
};
pub use record_batches::record_batches;
pub use record_place::{PlacedRecords, RecordPlace};
pub use scalar::{Number, Scalar, ScalarBuilder, Unit, text_lengths, text_scalars};
pub use schema::{Signal, Tenant, TenantError, logs_schema, spans_schema};
pub use set_field::column_of_set_field;
pub use severity::Severity;
pub use time::UnixNanos;
pub(crate) use tokenizer::{SplitText, has_ascii_phrase, has_ascii_word};
pub use tokenizer::{
    ends_with_word, for_each_ascii_run, for_each_term, is_plain_text, runs_lowercase,
    terms_of_word, words, words_lowercase,
};
pub use value::{Attributes, ColumnValue, Value, ValueKind, write_json_map};
pub use view::{AttributeColumn, AttributeValues, DictionaryView, RecordReader, RecordsView};
pub use within::{Within, for_each_member, has_members};
pub(crate) use within::{for_each_member_at, for_each_value_at, is_object_of};
