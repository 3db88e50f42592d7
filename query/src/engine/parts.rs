//! Looks up the other parts of records whose lines came in several requests.
//!
//! The parts of a record have one *moment*: the same time and the same service.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use needle_storage::model::{Log, ORIGINAL_KEY, Record, RecordId, UnixNanos, Value, column};
use needle_storage::predicate::Predicate;
use needle_storage::{ColumnScan, Search};

use super::context::QueryContext;
use super::report::TimeRange;
use super::views::continued::parts_at;
use crate::error::QueryError;
use crate::search::whole_records::{excluding_parts, is_part, not, tells_parts_apart};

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

    /// Selects the parts that come before one with a word that a filter negates, if there are any.
    pub(super) fn excluded_parts(
        &self,
        filter: &Predicate,
        range: TimeRange,
    ) -> Result<Option<Predicate>, QueryError> {
        let Some(excluding) = excluding_parts(filter) else { return Ok(None) };
        let mut excluded = Vec::new();
        for ((time, service), ids) in self.moments(&excluding, range, &|_| true)? {
            for parts in parts_at(self, (time, &service))? {
                let count = parts.iter().rposition(|id| ids.contains(id)).unwrap_or(0);
                excluded.extend(parts[..count].iter().map(|id| (*id, time)));
            }
        }
        Ok(among(excluded))
    }

    /// Adds to each record of a page the lines of those later parts that its filter does not find.
    pub(super) fn add_later_lines(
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
        let (start, end) = (Some(*first), Some(last.saturating_add_signed(1)));

        // For each later part: the part of the page that comes before it.
        let (mut owners, mut later) = (HashMap::new(), Vec::new());
        let moments = self.moments(&is_part(), (start, end), &|time| times.contains(&time))?;
        for (time, service) in moments.into_keys() {
            for parts in parts_at(self, (time, &service))? {
                let Some(at) = parts.iter().rposition(|id| logs.contains_key(id)) else { continue };
                owners.extend(parts[at + 1..].iter().map(|id| (*id, parts[at])));
                later.extend(parts[at + 1..].iter().map(|id| (*id, time)));
            }
        }

        let Some(later) = among(later) else { return Ok(()) };
        let predicate = Predicate::And(vec![later, not(filter.clone())]);
        let limit = owners.len();
        let mut rest = Search { predicate, start, end, ascending: true, after: None, limit };
        loop {
            let found = self.snapshot.search(&rest, &self.cancelled())?;
            rest.after = found.records.last().map(|it| (it.common().time, it.common().record_id));
            for record in found.records {
                let owner = owners.get(&record.common().record_id).and_then(|id| logs.get_mut(id));
                if let (Some(owner), Record::Log(part)) = (owner, record) {
                    append_part(owner, part);
                }
            }
            if !found.more || rest.after.is_none() {
                return Ok(());
            }
        }
    }
}

/// Selects these records; none if there are none.
pub(super) fn among(records: Vec<(RecordId, UnixNanos)>) -> Option<Predicate> {
    (!records.is_empty()).then(|| Predicate::Among(Arc::new(records.into_iter().collect())))
}

fn append_part(log: &mut Log, part: Log) {
    let (own_line, line) = (log.line().unwrap_or_default(), part.line().unwrap_or_default());

    // The last part of a line that a runtime has cut was read from the whole line.
    if !own_line.contains('\n') && line.len() > own_line.len() && line.starts_with(&*own_line) {
        let (record_id, severity) = (log.common.record_id, log.severity.max(part.severity));
        let severity_text = log.severity_text.take().or_else(|| part.severity_text.clone());
        *log = Log { severity, severity_text, ..part };
        log.common.record_id = record_id;
        return;
    }

    let append = |text: &mut Value, more: &str| {
        *text = Value::String([&text.text(), "\n", more].concat());
    };
    let original = part.common.attributes.iter().find(|(key, _)| key == ORIGINAL_KEY);
    let original = original.map_or(line.clone(), |(_, text)| text.text().into());
    for (_, own) in log.common.attributes.iter_mut().filter(|(key, _)| key == ORIGINAL_KEY) {
        append(own, &original);
    }
    if let Some(own) = &mut log.app_line {
        own.extend(["\n", &line]);
    }
    if let Some(body) = &mut log.body {
        append(body, &part.message().unwrap_or_default());
    }
}
