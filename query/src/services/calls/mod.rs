//! Lists what services call: statements, routes, queues and models, by their total time.
//!
//! Each call is one span, and counts by its own attributes. So a table of a rollup has the same
//! numbers as a scan, whichever rollups the rest of its trace is in. Only the two spans of one
//! statement have to be in the same rollup.

mod callees;
mod counter;
mod listing;
mod repeats;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use indexmap::{IndexMap, IndexSet};
use needle_storage::model::{RecordsView, Signal};
use needle_storage::predicate::{Comparison, Field, Predicate};
use needle_storage::{ColumnScan, PartialResult, ReadError, RollupContent, Search};

use self::counter::{COLUMNS, CallCounter, CallKey, FIELDS, StoredCalls, Totals};
use crate::limits::CALL_ENTRIES_MAX;
use crate::output::completeness::completeness;
use crate::response::{CallsAnswer, CallsRequest};
use crate::rollups::durations::{Durations, ExactBudget, exact_max};
use crate::rollups::reader::Reader;
use crate::rollups::{Cells, Dimensions, Question, Slots, decode, encode};

/// A change of labels, targets, statement patterns or failures needs a new number.
const FILE: &str = "calls.4";
const DIMENSIONS: Dimensions =
    Dimensions { service: true, outcome: false, kind: false, name: false };

/// Adds the table to the files of a rollup. The payload of a cell is a list of [`StoredCalls`].
pub(crate) fn write(
    reader: &Reader<'_>,
    slots: Slots,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let mut cells = Cells::new(DIMENSIONS, slots);
    let mut counter = CallCounter::default();
    let columns = (&COLUMNS[..], Some(&FIELDS.columns));
    cells.scan(reader, &FIELDS.is_call, columns, &mut |cells, view, rows, numbers| {
        counter.add(view, rows, numbers);
        counter.limit_waiting();
        // Which entries are beyond the limit depends on the order of the records.
        if counter.is_full() {
            cells.give_up();
        }
    })?;
    let payloads = Vec::from_iter(counter.finish(cells.len()).iter().map(encode));
    files.extend(cells.finish(&payloads).map(|file| (FILE.to_owned(), file)));
    Ok(())
}

/// The calls among the matching spans.
pub(crate) fn answer(
    reader: Reader<'_>,
    predicate: &Predicate,
    request: &CallsRequest,
) -> Result<CallsAnswer, ReadError> {
    let mut entries = count(&reader, predicate, request.target.as_deref())?;
    let notes = listing::notes(&entries);
    entries.all.retain(|_, (totals, _)| totals.calls > 0);
    let callees = callees::of(&reader, &entries)?;
    let of_services = Reader::new(reader.snapshot, reader.cancelled, reader.range());
    let services = super::answer(of_services, predicate, exact_max(true))?;
    let requests: HashMap<&str, u64> =
        services.services.iter().map(|it| (it.name.as_str(), it.requests)).collect();
    let mut answer = listing::answer(entries, callees, &requests, request);
    answer.notes.extend(notes);
    answer.completeness = completeness(&reader.coverage());
    answer.completeness.include(services.completeness);
    Ok(answer)
}

/// The calls by service and key.
#[derive(Default)]
struct Entries {
    all: IndexMap<(String, CallKey), (Totals, Durations), ahash::RandomState>,
    budget: ExactBudget,
}

impl Entries {
    fn add(&mut self, service: &str, StoredCalls { key, totals, sketch }: StoredCalls) {
        let mut key = (service.to_owned(), key);
        while self.all.len() >= CALL_ENTRIES_MAX && !self.all.contains_key(&key) {
            let Some(wider) = key.1.wider(self.all.len()) else { break };
            key.1 = wider;
        }
        let (sum, durations) = self.all.entry(key).or_default();
        sum.add(&totals);
        durations.add_sketch(&sketch, &mut self.budget);
    }
}

/// Counts the matching calls, or those of them that may go to a target or a service.
fn count(
    reader: &Reader<'_>,
    filter: &Predicate,
    target: Option<&str>,
) -> Result<Entries, ReadError> {
    let mut entries = Entries::default();
    let is_service = target.map_or(Ok(false), |name| has_spans(reader, name))?;
    let is_wanted = |calls: &StoredCalls| {
        target.is_none_or(|name| calls.key.may_go_to(name))
            || is_service && calls.totals.examples.is_some()
    };
    let mut add = |service: &str, all: Vec<StoredCalls>| {
        all.into_iter().filter(is_wanted).for_each(|calls| entries.add(service, calls));
    };
    let predicates = [filter];
    let question = Question::new(&[FILE], &predicates, reader.range());
    let rest = question.ask(reader.snapshot, reader.rollups()?, reader.cancelled, &mut |cell| {
        add(&cell.scope.service, decode(cell.payload));
    })?;
    let predicate = &Predicate::And(vec![filter.clone(), FIELDS.is_call.clone()]);
    let also = Some(&FIELDS.columns);
    let scan =
        ColumnScan { predicate, start: None, end: None, columns: &COLUMNS, attributes: &[], also };
    let mut scanned = ServiceCalls::default();
    rest.scan_partial_results(reader, &scan, &mut |part: &ServiceCalls| {
        let groups = Vec::from_iter(part.services.iter().map(|name| scanned.group_of(name)));
        scanned.counter.add_part(&part.counter, &groups);
        scanned.counter.limit_waiting();
    })?;
    let ServiceCalls { services, counter } = scanned;
    services.iter().zip(counter.finish(services.len())).for_each(|(name, all)| add(name, all));
    Ok(entries)
}

/// Counts calls in a group for each service.
#[derive(Default)]
struct ServiceCalls {
    services: IndexSet<String, ahash::RandomState>,
    counter: CallCounter,
}

impl ServiceCalls {
    fn group_of(&mut self, service: &str) -> u32 {
        let known = self.services.get_index_of(service);
        known.unwrap_or_else(|| self.services.insert_full(service.into()).0) as u32
    }
}

impl PartialResult for ServiceCalls {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let groups = rows.iter().map(|row| self.group_of(view.service(*row as usize)));
        let groups = Vec::from_iter(groups);
        self.counter.add(view, rows, &groups);
    }

    fn finish(&mut self) -> usize {
        self.services.iter().map(String::len).sum::<usize>() + self.counter.shrink()
    }
}

/// Whether a service has spans in the time range.
fn has_spans(reader: &Reader<'_>, service: &str) -> Result<bool, ReadError> {
    let is_own = Predicate::compare(Field::Service, Comparison::Equal, service);
    let predicate = Predicate::And(vec![Predicate::Signal(Signal::Spans), is_own]);
    let (start, end) = reader.range();
    let search = Search { predicate, start, end, ascending: false, after: None, limit: 1 };
    Ok(!reader.snapshot.search(&search, reader.cancelled)?.records.is_empty())
}
