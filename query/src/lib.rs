#![doc = include_str!("../README.md")]

mod alerts;
mod analysis;
mod bulk;
mod compare;
mod completeness;
mod cursor;
#[cfg(test)]
mod differential_tests;
mod durations;
mod engine;
mod error;
mod field_rollups;
mod fields;
mod first_error;
mod graph;
mod histogram;
mod human_duration;
mod id_prefix;
mod ids;
mod journey;
mod journey_cache;
mod journey_records;
mod journey_search;
mod journey_title;
mod language;
mod latency;
mod limits;
mod metrics;
#[cfg(test)]
mod name_tests;
mod neighbor_clocks;
mod patterns;
mod peer_names;
mod plain_text;
mod prefer_ids;
mod query_ids;
mod reader;
mod requests;
mod response;
mod rollups;
mod search;
mod services;
mod sketch;
mod slowest;
mod span_metrics;
mod sql;
mod stitch;
mod summarizer;
mod table;
mod tail;
#[cfg(test)]
mod test_requests;
#[cfg(test)]
mod test_shop;
#[cfg(test)]
mod test_store;
mod totals;
mod trace_view;
mod ui_link;
mod usage;
mod warnings;

pub use alerts::*;
pub use completeness::TIMED_OUT;
pub use engine::{QueryEngine, QuerySettings, StepRows, StepRunner, now};
pub use error::QueryError;
pub use human_duration::human_duration;
pub use ids::{is_certain_id, without_punctuation};
pub use language::{
    AttributeScope, KnownKeys, LabelPlan, LogQl, LokiEntry, LokiSeries, SampleTimes, SpanAttribute,
    TempoSeries, TraceQl, attribute_condition,
};
pub use language::{
    Clause, ColumnRole, Completion, Description, Mark, MarkKind, Outcome, ResultKind, Suggestion,
    Term, TimeSeries, describe, describe_with,
};
pub use language::{
    Query, condition_text, duration_of, is_field_name, quoted_text, regex_text, zone_of,
};
pub use needle_sql::steps::{SERVICE_LABEL, convert, fits, label_name};
pub use needle_storage::predicate::RecordFilter;
pub use needle_storage::{
    ClusterReport, DocumentKey, DocumentKind, FolderMetadata, MemoryMetadata, MetadataError,
    MetadataStore, NodeReport, Retention, StoredSize, model,
};
pub use plain_text::{cell_text, journey_id, one_line, record_line, record_message, time_text};
pub use query_ids::{QueryId, certain_ids};
pub use response::*;
pub use span_metrics::{Counts, LATENCY_BOUNDS_S, SpanMetrics};
pub use summarizer::summarize;
pub use table::{Cell, Table, TableColumnSummary, escape_formula};
pub use trace_view::TraceView;
pub use ui_link::{encoded, journey_link, page_link};
pub use usage::{PatternUsage, SignalUsage, Usage};
