//! Defines what steps run on, and what they return.

use jiff::tz::TimeZone;
use needle_storage::TimeBuckets;
use needle_storage::model::{RecordId, UnixNanos, Value};
use needle_storage::predicate::Predicate;

use super::journeys::JourneySource;
use super::tree::Step;
use crate::error::SqlError;
use crate::execute::Executor;
use crate::table_provider::QuerySource;

/// Steps, and the records that they begin with.
#[derive(Clone, Debug)]
pub struct Pipeline<'q> {
    /// Which records match.
    pub filter: Predicate,
    /// What is done with them.
    pub steps: &'q [Step],
    /// The earliest time.
    pub start: Option<UnixNanos>,
    /// The time after the latest.
    pub end: Option<UnixNanos>,
    /// The zone of buckets that name none; UTC by default.
    pub zone: Option<TimeZone>,
}

/// What a pipeline runs on. The source collects the coverage of all reads.
#[derive(Clone, Copy)]
pub struct Inputs<'a> {
    /// The records.
    pub source: &'a QuerySource,
    /// Memory and other nodes.
    pub executor: &'a Executor,
    /// The journeys of the records.
    pub journeys: &'a dyn JourneySource,
}

/// An aggregation of the number of records and of percentiles of their durations.
#[derive(Clone, Debug)]
pub struct WantedTotals {
    /// What it groups by.
    pub by: TotalsBy,
    /// Its groups by time.
    pub buckets: TimeBuckets,
    /// Its percentiles, each from 0 to 1.
    pub shares: Vec<f64>,
}

/// The field that records are grouped by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TotalsBy {
    /// None.
    Nothing,
    /// The service.
    Service,
    /// The name of a span. That of a log is another field.
    Operation,
}

/// The records of one group and one bucket.
#[derive(Clone, Debug)]
pub struct TotalsRow {
    /// The value of the field.
    pub value: String,
    /// The number of the bucket.
    pub bucket: usize,
    /// The number of records.
    pub count: u64,
    /// The percentile for each share; none without durations.
    pub percentiles_ns: Vec<Option<f64>>,
}

/// Which records of a result are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordPage {
    /// All in any order, which needs no memory.
    All,
    /// All in any order, without the fields of the steps.
    Ids,
    /// The first rows: in the order of the last `sort`, or else by time and record id. The rows
    /// that `expand` made of one record are in the order of its list.
    First {
        /// How many rows.
        limit: usize,
        /// Without `sort`: whether the oldest come first.
        ascending: bool,
        /// Without `sort`: only records after this position.
        after: Option<(UnixNanos, RecordId)>,
    },
}

/// A stored record with the fields that steps gave it.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordRow {
    /// The record.
    pub record_id: RecordId,
    /// Its stored time.
    pub time: UnixNanos,
    /// Each name once. [`Value::Empty`] means that a step removed the field.
    pub fields: Vec<(String, Value)>,
}

/// Receives some rows of a result.
pub type RecordVisitor<'a> = dyn FnMut(Vec<RecordRow>) -> Result<(), SqlError> + 'a;
