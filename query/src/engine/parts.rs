//! Looks up the other parts of records whose lines came in several requests.
//!
//! The parts of a record have one *moment*: the same time and the same service.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use needle_storage::model::conventions::EXCEPTION_KEYS;
use needle_storage::model::{Log, ORIGINAL_KEY, Record, RecordId, UnixNanos, Value, column};
use needle_storage::predicate::{Field, Predicate};
use needle_storage::{ColumnScan, Search};

use super::context::QueryContext;
use super::report::TimeRange;
use super::views::continued::{RecordParts, parts_at};
use crate::error::QueryError;
use crate::search::whole_records::{
    excluding_parts, has_earlier_level, is_part, not, tells_parts_apart,
};

/// The ids of some records by their moments.
type Moments = BTreeMap<(UnixNanos, String), Vec<RecordId>>;

impl QueryContext {
    /// The records that match a predicate at the times that `is_wanted`.
    pub(super) fn moments(
        &self,
        predicate: &Predicate,
        (start, end): TimeRange,
        is_wanted: &dyn Fn(UnixNanos) -> bool,
    ) -> Result<Moments, QueryError> {
        let columns = &[column::RECORD_ID, column::SERVICE_NAME, column::TIMESTAMP];
        let scan = ColumnScan { predicate, start, end, columns, attributes: &[], also: None };
        let mut all = Moments::new();
        self.snapshot.scan_columns(&scan, &self.cancelled(), &mut |view, rows| {
            for row in rows.iter().map(|row| *row as usize).filter(|row| is_wanted(view.time(*row)))
            {
                let moment = (view.time(row), view.service(row).to_owned());
                all.entry(moment).or_default().push(view.record_id(row));
            }
        })?;
        Ok(all)
    }

    /// Selects the parts that come before one that has what a filter negates, if there are any.
    pub(super) fn excluded_parts(
        &self,
        filter: &Predicate,
        range: TimeRange,
    ) -> Result<Option<Predicate>, QueryError> {
        let Some(excluding) = excluding_parts(filter) else { return Ok(None) };
        let mut excluded = Vec::new();
        for ((time, service), ids) in self.moments(&excluding, range, &|_| true)? {
            for parts in parts_at(self, (time, &service))? {
                let count = parts.iter().rposition(|(id, _)| ids.contains(id)).unwrap_or(0);
                excluded.extend(&parts[..count]);
            }
        }
        Ok(among(excluded))
    }

    /// Whether each of some records matches a filter. A test holds if it does for any of its parts.
    pub(super) fn match_wholes(
        &self,
        filter: &Predicate,
        records: &[RecordParts],
    ) -> Result<Vec<bool>, QueryError> {
        let fold = |all: &[Predicate], is_and: bool| {
            all.iter().try_fold(vec![is_and; records.len()], |known, inner| {
                let pairs = known.into_iter().zip(self.match_wholes(inner, records)?);
                Ok(pairs
                    .map(|(one, other)| if is_and { one && other } else { one || other })
                    .collect())
            })
        };
        let test = match filter {
            Predicate::And(all) => return fold(all, true),
            Predicate::Or(any) => return fold(any, false),
            Predicate::Not(inner) => {
                return Ok(self.match_wholes(inner, records)?.into_iter().map(|it| !it).collect());
            }
            Predicate::Field { field: Field::Severity, .. } => {
                Predicate::And(vec![filter.clone(), not(has_earlier_level())])
            }
            test => test.clone(),
        };
        let Some(parts) = among(records.concat()) else { return Ok(Vec::new()) };
        let passing = self.moments(&Predicate::And(vec![parts, test]), (None, None), &|_| true)?;
        let passing = BTreeSet::from_iter(passing.into_values().flatten());
        Ok(records.iter().map(|parts| parts.iter().any(|(id, _)| passing.contains(id))).collect())
    }

    /// Makes each part in a page its whole record, if the filter finds no other part of that.
    pub(super) fn complete_parts(
        &self,
        filter: &Predicate,
        page: &mut [Record],
    ) -> Result<(), QueryError> {
        let logs = page.iter_mut().filter_map(|record| match record {
            Record::Log(log) if tells_parts_apart(filter) => Some((log.common.record_id, log)),
            _ => None,
        });
        let mut logs = HashMap::<RecordId, _>::from_iter(logs);
        let times = BTreeSet::from_iter(logs.values().map(|log| log.common.time));
        let Some((first, last)) = times.first().zip(times.last()) else { return Ok(()) };
        let range = (Some(*first), Some(last.saturating_add_signed(1)));

        let moments = self.moments(&is_part(), range, &|time| times.contains(&time))?;
        for (time, service) in moments.into_keys() {
            for parts in parts_at(self, (time, &service))? {
                let Some((id, _)) = parts.iter().find(|(id, _)| logs.contains_key(id)) else {
                    continue;
                };
                let others = self.parts_outside(filter, &parts)?;
                if let Some(found) = logs.get_mut(id).filter(|_| others.len() + 1 == parts.len()) {
                    join_parts(found, others);
                }
            }
        }
        Ok(())
    }

    /// The parts of a record that a filter does not find, as far as they fit into a page.
    fn parts_outside(
        &self,
        filter: &Predicate,
        parts: &RecordParts,
    ) -> Result<Vec<Log>, QueryError> {
        let conditions = among(parts.clone()).into_iter().chain([not(filter.clone())]);
        let predicate = Predicate::And(conditions.collect());
        let (start, limit) = (parts.first().map(|(_, time)| *time), parts.len());
        let end = start.map(|time| time.saturating_add_signed(1));
        let search = Search { predicate, start, end, ascending: true, after: None, limit };
        let found = self.snapshot.search(&search, &self.cancelled())?.records.into_iter();
        Ok(found
            .filter_map(|it| if let Record::Log(log) = it { Some(log) } else { None })
            .collect())
    }
}

/// Selects these records; none if there are none.
pub(super) fn among(records: Vec<(RecordId, UnixNanos)>) -> Option<Predicate> {
    (!records.is_empty()).then(|| Predicate::Among(Arc::new(records.into_iter().collect())))
}

/// Replaces a part by the whole record. It keeps its id, which the cursor of the page may name.
fn join_parts(found: &mut Log, mut others: Vec<Log>) {
    let record_id = found.common.record_id;
    others.push(std::mem::take(found));
    others.sort_by_key(|part| part.common.record_id);
    *found = others.into_iter().reduce(append_part).unwrap_or_default();
    found.common.record_id = record_id;
}

fn append_part(mut log: Log, part: Log) -> Log {
    let (own_line, line) = (log.line().unwrap_or_default(), part.line().unwrap_or_default());
    let lines = [&own_line, "\n", &line].concat();

    // The last part of a line that a runtime has cut was read from the whole line.
    if !own_line.contains('\n') && line.len() > own_line.len() && line.starts_with(&*own_line) {
        let severity_text = log.severity_text.or_else(|| part.severity_text.clone());
        return Log { severity: log.severity.max(part.severity), severity_text, ..part };
    }

    let bodies = [&log.body, &part.body].map(|it| it.as_ref().map(Value::text).unwrap_or_default());
    log.body = Some(Value::String(bodies.join("\n")));
    log.app_line = Some(lines);

    let original = part.common.attributes.iter().find(|(key, _)| key == ORIGINAL_KEY);
    let original = original.map_or(line, |(_, text)| text.text().into());
    for (_, own) in log.common.attributes.iter_mut().filter(|(key, _)| key == ORIGINAL_KEY) {
        *own = Value::String([&own.text(), "\n", &original].concat());
    }

    let is_of_exception = |(key, _): &&(String, Value)| EXCEPTION_KEYS.contains(&key.as_str());
    log.common
        .attributes
        .splice(..0, part.common.attributes.iter().filter(is_of_exception).cloned());
    log.common.attributes.sort_by(|(one, _), (other, _)| one.cmp(other));
    log.common.attributes.dedup_by(|(one, _), (other, _)| one == other);
    log
}
