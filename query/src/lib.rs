#![doc = include_str!("../README.md")]

mod alerts;
mod analysis;
mod deletion;
mod engine;
mod journey;
mod limits;
mod output;
mod response;
mod rollups;
mod search;
mod services;
mod tail;
#[cfg(test)]
mod tests;

use needle_language::{self as language, query_error as error};
use needle_stitch as stitch;

pub use alerts::*;
pub use deletion::{DeletionMark, RetentionMark};
pub use engine::deletion::{DeleteBy, DeleteReading, DeleteRequest, WordMatch};
pub use engine::summarizer::summarize;
pub use engine::trace_view::{TraceDetail, TraceView};
pub use engine::{
    AnswerMemory, QueryEngine, QuerySettings, StepRows, StepRunner, blocking, compared_services,
    serve_statement,
};
pub use error::QueryError;
pub use journey::late_ids::LateIdKey;
pub use journey::stated_calls::StatedCalls;
pub use language::{
    AttributeScope, ExemplarTargets, KnownKeys, LabelPlan, LogQl, LokiEntry, LokiSeries,
    SampleTimes, SpanAttribute, TempoExemplar, TempoSeries, TraceQl, attribute_condition,
};
pub use language::{
    Query, condition_text, duration_of, facet, is_field_name, places, quoted_text, regex_text,
    zone_of,
};
pub use language::{ResultTable, TimeSeries, describe, describe_with};
pub use needle_sql::StatementProgram;
pub use needle_sql::steps::{SERVICE_LABEL, convert, fits, label_name};
pub use needle_storage::predicate::RecordFilter;
pub use needle_storage::predicate::pasted_ids::{is_certain_id, without_punctuation};
pub use needle_storage::{
    DocumentKey, DocumentKind, FolderMetadata, MemoryMetadata, MetadataError, MetadataStore,
    Retention, StoredSize, model,
};
pub use output::human_duration::human_duration;
pub use output::plain_text::{
    cell_text, journey_id, one_line, record_line, record_message, time_text,
};
pub use output::row::{RowMaker, put_usual_pairs_last};
pub use output::table::{Cell, Table, TableColumnSummary, escape_formula};
pub use output::ui_link::{encoded, journey_link, page_link};
pub use response::*;
pub use search::query_ids::certain_ids;
pub use search::warnings::misreading;
pub use search::whole_records::{reader_filter_with_earlier_parts, with_earlier_parts};
pub use services::span_metrics::{Counts, LATENCY_BOUNDS_S, SpanMetrics};
