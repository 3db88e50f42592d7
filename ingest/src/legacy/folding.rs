//! Fits a request of the log into the record ids that it got on arrival.
//!
//! The ids of a request are fixed, so replay *folds* each surplus record into the record of its
//! service before it. It folds those that look least like records of their own.

use std::cmp::Reverse;
use std::collections::HashMap;

use needle_storage::DecodedRequest;
use needle_storage::model::message::place_of;
use needle_storage::model::{
    Log, ORIGINAL_KEY, Record, RecordsView, Signal, Value, record_batches,
};

use crate::lines::continues_any_record;

/// A record takes the ids of folded ones until it has so many.
const IDS_MAX: usize = 16;
/// No reader has joined lines of interleaved services that are further apart.
const GAP_MAX_NS: u64 = 5_000_000_000;

/// Folds logs until at most so many are left. The rows for which `begins_record` holds come last.
pub(crate) fn fold(
    decoded: &mut DecodedRequest,
    records_max: usize,
    begins_record: impl Fn(usize) -> bool,
) {
    let surplus = decoded.records.num_rows().saturating_sub(records_max.max(1));
    if surplus == 0 || decoded.signal != Signal::Logs {
        return;
    }
    let view = RecordsView::new(Signal::Logs, &decoded.records);
    let gap = |row: usize, before: usize| view.time(row).0.abs_diff(view.time(before).0);
    // The row that each would be folded into. The lines of other services may stand between them.
    let mut last_rows = HashMap::new();
    let earlier = Vec::from_iter((0..view.len()).map(|row| {
        let of_service = last_rows.insert(view.service(row), row);
        of_service.filter(|before| gap(row, *before) <= GAP_MAX_NS).unwrap_or(row.saturating_sub(1))
    }));
    let cost = |row: usize| {
        let marks = [
            view.service(row) != view.service(earlier[row]),
            begins_record(row),
            view.severity(row).0 > 0,
            view.request_ids(row).next().is_some(),
            !continues_any_record(view.body(row).unwrap_or_default()),
        ];
        // Reversed bits spread the folds evenly over records of equal cost.
        (marks, gap(row, earlier[row]), Reverse(row.reverse_bits()))
    };
    let mut order = Vec::from_iter(1..view.len());
    order.sort_by_cached_key(|row| cost(*row));
    let mut is_folded = vec![false; view.len()];
    order[..surplus].iter().for_each(|row| is_folded[*row] = true);

    let mut kept: Vec<Record> = Vec::new();
    // For each row, the kept record that has its lines.
    let mut owners: Vec<usize> = Vec::new();
    let mut reader = view.reader();
    for (row, is_folded) in is_folded.into_iter().enumerate() {
        let owner = if is_folded { owners[earlier[row]] } else { kept.len() };
        owners.push(owner);
        match (kept.get_mut(owner), reader.record(row)) {
            (Some(Record::Log(before)), Record::Log(log)) => add(before, log),
            (_, record) => kept.push(record),
        }
    }
    if let Some((_, records)) = record_batches(&kept).pop() {
        decoded.records = records;
    }
}

/// Adds the lines and the ids of a log to the one before it.
fn add(before: &mut Log, log: Log) {
    let line = log.line().unwrap_or_default();
    let original = log.common.attributes.iter().find(|(key, _)| key == ORIGINAL_KEY);
    let sent = original.and_then(|(_, text)| text.as_str()).filter(|it| it.ends_with(&*line));
    let sent = sent.unwrap_or(&line);
    let message = format!("{}\n{sent}", before.message().unwrap_or_default());

    let original = before.common.attributes.iter_mut().find(|(key, _)| key == ORIGINAL_KEY);
    let body = before.body.get_or_insert(Value::String(String::new()));
    for text in original.map(|(_, text)| text).into_iter().chain([body]) {
        match text {
            Value::String(text) => text.extend(["\n", sent]),
            other => *other = Value::String(format!("{}\n{sent}", other.text())),
        }
    }
    before.message_place = before.body.as_ref().map(|body| place_of(&body.text(), &message));
    before.app_line.iter_mut().for_each(|own| own.extend(["\n", &line]));

    let ids = &mut before.common.request_ids;
    let trace_id = log.common.trace_id.filter(|id| before.common.trace_id != Some(*id));
    for id in log.common.request_ids.iter().cloned().chain(trace_id.map(|id| id.to_string())) {
        if ids.len() < IDS_MAX && !ids.contains(&id) {
            ids.push(id);
        }
    }
}
