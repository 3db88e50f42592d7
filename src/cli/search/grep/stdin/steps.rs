//! Runs the steps of a query on the records of a pipe, with the compiler of a server.

use std::collections::HashMap;
use std::sync::Arc;

use needle_query::{Query, StepRunner};
use needle_storage::DerivedRow;
use needle_storage::model::{Record, RecordId, UnixNanos};
use needle_storage::predicate::Predicate;

use crate::cli::arguments::TimeRange;

/// The memory for the steps, besides that of the records.
const MEMORY_BYTES_MAX: usize = 2 << 30;

/// A record of the pipe before the steps.
pub(super) struct ReadRecord {
    /// The lines that it came in.
    pub(super) lines: String,
    /// Whether it matches the filter and the time range.
    pub(super) is_match: bool,
    pub(super) record: Record,
}

impl ReadRecord {
    pub(super) fn new(lines: String, is_match: bool, record: &dyn Fn() -> Record) -> ReadRecord {
        ReadRecord { lines, is_match, record: record() }
    }
}

/// What the steps have made of a record.
pub(super) struct Outcome {
    pub(super) lines: String,
    pub(super) record: Record,
    /// Its rows, each with its rank among all rows. A record without a row does not match.
    pub(super) rows: Vec<(usize, DerivedRow)>,
}

/// The steps of a query.
pub(super) struct Steps(StepRunner);

impl Steps {
    /// The steps of a query; none if it has none.
    pub(super) fn of(query: &Query, range: TimeRange) -> Option<Steps> {
        let nanos = |time: jiff::Timestamp| {
            UnixNanos(u64::try_from(time.as_nanosecond().max(0)).unwrap_or(u64::MAX))
        };
        let range = (range.start.map(nanos), range.end.map(nanos));
        let runner = StepRunner::new(query.clone(), MEMORY_BYTES_MAX, range);
        query.has_steps().then_some(Steps(runner))
    }

    /// The outcome of each record in their order, and the notes of the steps.
    pub(super) fn run(&self, read: Vec<ReadRecord>) -> anyhow::Result<(Vec<Outcome>, Vec<String>)> {
        let (mut texts, mut records, mut matches) = (Vec::new(), Vec::new(), Vec::new());
        for (number, ReadRecord { lines, is_match, mut record }) in (0..).zip(read) {
            let common = match &mut record {
                Record::Log(log) => &mut log.common,
                Record::Span(span) => &mut span.common,
            };
            common.record_id = RecordId(number);
            matches.extend(is_match.then_some((common.record_id, common.time)));
            texts.push(lines);
            records.push(record);
        }
        let made = if matches.is_empty() {
            needle_query::StepRows::default()
        } else {
            self.0.run(&records, Predicate::Among(Arc::new(matches.into_iter().collect())))?
        };
        let mut rows: HashMap<RecordId, Vec<_>> = HashMap::new();
        for (rank, row) in made.rows.into_iter().enumerate() {
            rows.entry(row.record_id).or_default().push((rank, row));
        }
        let outcomes = texts.into_iter().zip(records).map(|(lines, record)| {
            let rows = rows.remove(&record.common().record_id).unwrap_or_default();
            Outcome { lines, record, rows }
        });
        Ok((outcomes.collect(), made.notes))
    }
}
