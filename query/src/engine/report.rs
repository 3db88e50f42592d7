//! Collects what the parser and the steps of a query have to say, and adds it to the answer.

use std::collections::BTreeMap;
use std::sync::Arc;

use needle_sql::{MemoryCharge, Reason, Skipped, notes_on_skipped};
use needle_storage::model::UnixNanos;
use needle_storage::{Coverage, ReadError};
use parking_lot::Mutex;

use super::memory::PAGE_COPIES;
use crate::error::QueryError;
use crate::output::table::Table;
use crate::response::{
    CallsAnswer, CompareAnswer, Completeness, CompletenessState, CountAnswer, ErrorsAnswer,
    FacetsAnswer, FieldValuesAnswer, FieldsAnswer, GraphAnswer, HistogramAnswer, JourneyCounts,
    JourneysAnswer, LatencyAnswer, Notes, PatternsAnswer, SearchAnswer, ServicesAnswer,
    TimeSpentAnswer, WhyAnswer, add_new,
};
use crate::search::skipped::SkippedRecords;

/// The start and the end of a read.
pub(super) type TimeRange = (Option<UnixNanos>, Option<UnixNanos>);

/// The report of one query. Its clones share it.
#[derive(Clone, Default)]
pub(super) struct Report(Arc<Mutex<Entries>>);

#[derive(Default)]
struct Entries {
    notes: Vec<String>,
    /// A page reads its time in slices, and other answers read one time range several times.
    skipped: BTreeMap<TimeRange, Skipped>,
    /// The skipped values that are still to be counted.
    deferred: Option<(SkippedRecords, TimeRange)>,
    coverage: Coverage,
    /// Why the steps have stopped a scan.
    error: Option<QueryError>,
    charges: Vec<MemoryCharge>,
}

impl Report {
    pub(super) fn add_notes(&self, notes: Vec<String>) {
        add_new(&mut self.0.lock().notes, notes);
    }

    /// Adds the values that a read of a time range has skipped.
    pub(super) fn add_skipped(
        &self,
        skipped: impl IntoIterator<Item = ((String, Reason), u64)>,
        range: TimeRange,
    ) {
        let mut entries = self.0.lock();
        for (key, count) in skipped {
            let known = entries.skipped.entry(range).or_default().entry(key).or_default();
            *known = count.max(*known);
        }
    }

    pub(super) fn defer_count(&self, records: SkippedRecords, range: TimeRange) {
        self.0.lock().deferred = Some((records, range));
    }

    pub(super) fn take_deferred(&self) -> Option<(SkippedRecords, TimeRange)> {
        self.0.lock().deferred.take()
    }

    /// Takes the notes, with those on skipped values.
    pub(super) fn take_notes(&self) -> Vec<String> {
        let mut entries = self.0.lock();
        let mut all = Skipped::new();
        for (key, count) in std::mem::take(&mut entries.skipped).into_values().flatten() {
            *all.entry(key).or_default() += count;
        }
        entries.notes.drain(..).chain(notes_on_skipped(all)).collect()
    }

    pub(super) fn add_failures(&self, failures: Vec<String>) {
        self.0.lock().coverage.add_failures(failures);
    }

    /// Takes the failures and the error of another report, without its notes.
    pub(super) fn add_problems_of(&self, other: &Report) {
        let Entries { coverage, error, .. } = std::mem::take(&mut *other.0.lock());
        self.add_failures(coverage.failures);
        error.into_iter().for_each(|error| _ = self.stop(error));
    }

    /// Keeps memory charged until the query ends.
    pub(super) fn keep(&self, charge: MemoryCharge) {
        self.0.lock().charges.push(charge);
    }

    /// The number of the charges that it keeps.
    pub(super) fn charges(&self) -> usize {
        self.0.lock().charges.len()
    }

    /// Gives back the memory of all charges but the first ones.
    pub(super) fn release_charges(&self, kept: usize) {
        self.0.lock().charges.truncate(kept);
    }

    /// The error that stops a scan. The query then fails with `error`.
    pub(super) fn stop(&self, error: QueryError) -> ReadError {
        self.0.lock().error = Some(error);
        ReadError::Cancelled
    }

    /// The answer with the notes and failures of the report.
    pub(super) fn complete<T: Answer>(
        &self,
        answer: Result<T, QueryError>,
    ) -> Result<T, QueryError> {
        let warnings = self.take_notes();
        let Entries { mut coverage, error, .. } = std::mem::take(&mut *self.0.lock());
        let mut answer = error.map_or(answer, Err)?;
        let Annotations { notes, completeness } = answer.annotations();
        notes.prepend(warnings);

        coverage.failures.retain(|failure| !completeness.reasons.contains(failure));
        if !coverage.failures.is_empty() {
            completeness.state = CompletenessState::Partial;
            completeness.shards_failed += coverage.shards_failed();
            completeness.reasons.extend(coverage.failures);
        }
        Ok(answer)
    }
}

/// What an answer says about itself.
pub(super) struct Annotations<'a> {
    notes: &'a mut Notes,
    pub(super) completeness: &'a mut Completeness,
}

/// The answer of a route that takes a query.
pub(super) trait Answer: Send + 'static {
    /// Its notes and its completeness.
    fn annotations(&mut self) -> Annotations<'_>;

    /// About the size of its response, if that can be large and is no page of records.
    fn response_bytes(&self) -> usize {
        0
    }
}

impl Answer for Table {
    fn annotations(&mut self) -> Annotations<'_> {
        let Self { notes, completeness, .. } = self;
        Annotations { notes, completeness }
    }

    fn response_bytes(&self) -> usize {
        self.text_bytes()
    }
}

impl Answer for FieldValuesAnswer {
    fn annotations(&mut self) -> Annotations<'_> {
        let Self { notes, completeness, .. } = self;
        Annotations { notes, completeness }
    }

    fn response_bytes(&self) -> usize {
        PAGE_COPIES * self.values.iter().map(|it| it.value.len()).sum::<usize>()
    }
}

macro_rules! answers {
    ($($answer:ty),*) => {$(
        impl Answer for $answer {
            fn annotations(&mut self) -> Annotations<'_> {
                Annotations { notes: &mut self.notes, completeness: &mut self.completeness }
            }
        }
    )*};
}

answers!(SearchAnswer, CountAnswer, HistogramAnswer, FieldsAnswer);
answers!(FacetsAnswer, PatternsAnswer, CompareAnswer, LatencyAnswer, GraphAnswer, TimeSpentAnswer);
answers!(JourneysAnswer, JourneyCounts, ServicesAnswer, WhyAnswer, ErrorsAnswer, CallsAnswer);
