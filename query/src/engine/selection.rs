//! Gives a route the records of a query: those that match its filter and pass its steps.
//!
//! A route that follows ids reads *stored* records, which a predicate selects. A route that counts
//! reads *derived* records, which have the fields that the steps set.

use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use needle_sql::steps::{Expression, Inputs, Part, Pipeline, RecordPage, RecordRow, Step};
use needle_sql::{MemoryCharge, SqlError};
use needle_storage::model::UnixNanos;
use needle_storage::model::Value;
use needle_storage::predicate::{Predicate, RecordSet};
use needle_storage::{
    Coverage, Derivation, DerivedRow, DerivedRowVisitor, ReadError, ReadFields, Snapshot,
};

use super::context::QueryContext;
use super::report::{Answer, TimeRange};
use super::sql::query_error;
use crate::error::{QueryError, in_order};
use crate::language::Query;
use crate::search::skipped::{SkippedRecords, as_duration, skipped_records, unite};

/// The records of a query in a time range.
#[derive(Clone)]
pub(super) struct Selection {
    pub(super) context: QueryContext,
    pub(super) query: Query,
    /// The filter of the query, whose bare words also find the records that carry them as ids.
    pub(super) filter: Predicate,
    pub(super) start: Option<UnixNanos>,
    pub(super) end: Option<UnixNanos>,
}

impl QueryContext {
    /// The records of a query in a time range. Every route that reads records begins here.
    pub(super) fn select(
        &self,
        query: &Query,
        start: Option<UnixNanos>,
        end: Option<UnixNanos>,
    ) -> Result<Selection, QueryError> {
        in_order(start, end)?;
        query.expect_records()?;
        let mut query = self.with_known_keys(query, (start, end))?;
        let context = self.with_requests(&query, start, end)?;
        context.apply_requests(&mut query.filter);
        let mut filter = query.filter.clone();
        self.resolve_words(&query, &mut filter, (start, end))?;
        self.report.add_notes(query.notes.clone());
        Ok(Selection { context, query, filter, start, end })
    }

    /// The answer with the report. The count of skipped values comes last, so that it takes no time
    /// from the answer.
    pub(super) fn complete<T: Answer>(
        &self,
        mut answer: Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        let is_whole =
            answer.as_mut().is_ok_and(|answer| answer.annotations().completeness.covered.is_none());
        if let Some((records, range)) = self.report.take_deferred().filter(|_| is_whole) {
            self.count_skipped(records, range);
        }
        self.report.complete(answer)
    }

    /// The records with stored values that the filter and the steps of a query skip.
    pub(super) fn skipped_by(&self, steps: &[Step], filter: &Predicate) -> SkippedRecords {
        let mut in_steps = Vec::new();
        let mut in_relations = Vec::new();
        let mut of_appended = SkippedRecords::new();
        for step in steps {
            if let Step::Append(appended) = step {
                let mut filter = appended.filter.clone();
                self.apply_requests(&mut filter);
                unite(&mut of_appended, self.skipped_by(&appended.steps, &filter));
                continue;
            }
            step.visit(&mut |part| {
                let Part::Value(related @ Expression::Related(_)) = part else {
                    return add_comparison(part, &mut in_steps);
                };
                related.visit(&mut |part| add_comparison(part, &mut in_relations));
                false
            });
        }
        in_steps.iter_mut().chain(&mut in_relations).for_each(|it| self.apply_requests(it));
        // A relation reads other records than those of the filter.
        let mut records = skipped_records(&Predicate::Or(in_relations), &Predicate::All);
        records.extend(skipped_records(&Predicate::Or(in_steps), filter));
        records.extend(skipped_records(filter, &Predicate::All));
        unite(&mut records, of_appended);
        records
    }
}

/// Adds the condition that skips the same stored values as a part of a step. Returns true, so that
/// a visitor goes on.
fn add_comparison(part: Part<'_>, comparisons: &mut Vec<Predicate>) -> bool {
    comparisons.extend(match part {
        Part::Predicate(predicate) => Some(predicate.clone()),
        Part::Value(Expression::Stored(field)) if field.name == "duration" => Some(as_duration()),
        Part::Value(_) => None,
    });
    true
}

impl Selection {
    /// The same. The values that it skips are counted once the answer is there.
    pub(super) fn noting_skipped(self) -> Selection {
        let records = self.context.skipped_by(&self.query.steps, &self.filter);
        self.context.report.defer_count(records, (self.start, self.end));
        self
    }

    /// The predicate that selects the stored records.
    pub(super) fn stored(self) -> Result<Predicate, QueryError> {
        if self.query.steps.is_empty() {
            return Ok(self.filter);
        }
        let (charge, mut records) = (MemoryCharge::new(&self.context.executor), Vec::new());
        self.run(RecordPage::Ids, &mut |rows| {
            // The list and the set exist at the same time.
            charge.grow(rows.len() * 2 * RecordSet::RECORD_BYTES)?;
            records.extend(rows.iter().map(|row| (row.record_id, row.time)));
            Ok(())
        })?;
        self.context.report.keep(charge);
        let among = Predicate::Among(Arc::new(records.into_iter().collect()));
        // The filter is true of all of them, but with it a scan uses the indexes.
        Ok(Predicate::And(vec![self.filter, among]))
    }

    /// The snapshot and the predicate with which a scan reads the derived records.
    pub(super) fn derived(self) -> (Arc<Snapshot>, Predicate) {
        if self.query.steps.is_empty() {
            return (Arc::new(self.context.until_deadline()), self.filter);
        }
        self.derived_without_deadline()
    }

    /// What [`Selection::derived`] returns, for one of several scans of a query.
    pub(super) fn derived_without_deadline(self) -> (Arc<Snapshot>, Predicate) {
        let snapshot = self.context.snapshot.clone();
        if self.query.steps.is_empty() {
            return (snapshot, self.filter);
        }
        (Arc::new(snapshot.derived(Arc::new(self))), Predicate::All)
    }

    /// The notes of the parser, and the warnings about the fields and values of the query.
    pub(super) fn warnings(&self, is_empty: bool) -> Vec<String> {
        let named = if self.query.has_steps() { &self.query.tested_fields() } else { &self.filter };
        self.context.notes(&self.query, named, (self.start, self.end), is_empty)
    }

    /// Counts the stored values that the comparisons of the query skip in a part of its time range.
    pub(super) fn count_skipped(&self, range: TimeRange) {
        self.context.count_skipped(self.context.skipped_by(&self.query.steps, &self.filter), range);
    }

    /// The number of rows.
    pub(super) fn count(&self) -> Result<(u64, Coverage), QueryError> {
        let (snapshot, cancelled) = (&self.context.snapshot, self.context.cancelled());
        if self.query.steps.is_empty() {
            return Ok(self.context.until_deadline().count(
                &self.filter,
                self.start,
                self.end,
                &cancelled,
            )?);
        }
        let mut count = 0;
        self.run(RecordPage::Ids, &mut |rows| {
            count += rows.len() as u64;
            Ok(())
        })?;
        Ok((count, snapshot.coverage_of_parts()))
    }

    /// The rows of a page of the result.
    pub(super) fn collect(&self, page: RecordPage) -> Result<Vec<DerivedRow>, QueryError> {
        let mut all = Vec::new();
        let charge = MemoryCharge::new(&self.context.executor);
        self.run(page, &mut |rows| {
            charge.grow(rows.iter().map(|row| fields_bytes(&row.fields)).sum())?;
            all.extend(rows.into_iter().map(derived_row));
            Ok(())
        })?;
        self.context.report.keep(charge);
        Ok(all)
    }

    /// Runs the steps. Their notes and what they could not read go into the report.
    pub(super) fn run(
        &self,
        page: RecordPage,
        take: &mut dyn FnMut(Vec<RecordRow>) -> Result<(), SqlError>,
    ) -> Result<(), QueryError> {
        let Selection { context, query, filter, start, end } = self;
        let (steps, source) = (&query.steps, context.source());
        let pipeline =
            Pipeline { filter: filter.clone(), steps, start: *start, end: *end, zone: None };
        let inputs = Inputs { source: &source, executor: &context.executor, journeys: context };
        let notes = pipeline.records(inputs, page, take);
        context.report.add_notes(notes.map_err(|error| query_error(error, query.text()))?);
        context.report.add_skipped(source.skipped(), (*start, *end));
        context.report.add_failures(source.coverage().failures);
        Ok(())
    }
}

impl Derivation for Selection {
    fn rows(
        &self,
        read: ReadFields<'_>,
        take: &mut DerivedRowVisitor<'_>,
    ) -> Result<(), ReadError> {
        let needs_fields = match self.query.set_names() {
            Some(names) => names.iter().any(|name| read.has(name)),
            None => !read.is_empty(),
        };
        let page = if needs_fields { RecordPage::All } else { RecordPage::Ids };
        // The steps run within a runtime, where the reads of `take` must not block.
        let (sender, receiver) = sync_channel(1);
        std::thread::scope(|scope| {
            let steps = scope.spawn(move || {
                self.run(page, &mut |rows| {
                    let rows: Vec<DerivedRow> = rows.into_iter().map(derived_row).collect();
                    sender.send(rows).map_err(|_| ReadError::Cancelled.into())
                })
            });
            let taken = receiver.into_iter().try_for_each(take);
            let ran = steps.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            taken?;
            ran.map_err(|error| self.context.report.stop(error))
        })
    }
}

/// The memory of the fields that steps have given a record.
pub(super) fn fields_bytes(fields: &[(String, Value)]) -> usize {
    let own = |(name, value): &(String, Value)| {
        name.len() + value.as_str().map_or_else(|| value.text().len(), str::len)
    };
    size_of_val(fields) + fields.iter().map(own).sum::<usize>()
}

pub(super) fn derived_row(RecordRow { record_id, time, fields }: RecordRow) -> DerivedRow {
    DerivedRow { record_id, time, fields }
}

#[cfg(test)]
mod tests;
