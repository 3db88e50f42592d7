//! Answers a query with what its steps make: records, a table or patterns.

use std::fmt::Write as _;

use needle_query::model::Record;
use needle_query::model::conventions::{HOST, POD, VERSION};
use needle_query::{
    AggregateRequest, PatternsRequest, SearchRequest, Suggest, cell_text, journey_id,
    record_message, time_text,
};

use super::arguments::Call;
use crate::error::ApiError;

const RECORDS_DEFAULT: usize = 20;
/// Of the resource. The other keys would fill the answer with repetitions; `fields` lists them.
pub(super) const ORIGIN_KEYS: [&str; 3] = [VERSION.standard[0], POD.standard[0], HOST.standard[0]];
const ROWS_DEFAULT: usize = 200;
const PATTERNS_DEFAULT: usize = 30;

pub(super) async fn search(call: Call) -> Result<String, ApiError> {
    if call.query.makes_table() {
        return table(call).await;
    } else if call.query.asks_for_patterns() {
        return patterns(call).await;
    }
    let (query, start, end) = (call.query.clone(), call.start, call.end);
    let limit = call.limit.unwrap_or(RECORDS_DEFAULT);
    let suggest = Suggest::Thorough;
    let request = SearchRequest { query, start, end, limit, suggest, ..SearchRequest::default() };
    let answer = call.within(call.engine().search(&call.tenant, request)).await?;
    let mut text = call.answer("/explore?view=records");
    text.line(&format!("{} records", answer.records.len()));
    for record in &answer.records {
        let common = record.common();
        let id = journey_id(record).map(|id| format!(" id={id}")).unwrap_or_default();
        let (time, service) = (time_text(common.time), &common.service);
        text.line(&format!("{time} {service}{id} {}", with_attributes(record)));
    }
    if answer.next_cursor.is_some() {
        text.remark("truncated: more records match; an earlier until shows older ones");
    }
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}

/// The message of a record, its attributes, and where it comes from.
pub(super) fn with_attributes(record: &Record) -> String {
    let mut line = record_message(record);
    let origin = record.common().resource.iter().filter(|(key, _)| ORIGIN_KEYS.contains(&&**key));
    for (key, value) in record.common().attributes.iter().chain(origin) {
        let value = value.text();
        let _ = match value.contains([' ', '"']) {
            true => write!(line, " {key}={value:?}"),
            false => write!(line, " {key}={value}"),
        };
    }
    line
}

async fn table(call: Call) -> Result<String, ApiError> {
    let (query, start, end) = (call.query.clone(), call.start, call.end);
    // Files say nothing about the time after them, so it does not count in a rate.
    let end = end.or_else(|| start.and(call.web.settings().end_of_files(start)));
    let request = AggregateRequest { query, start, end, ..AggregateRequest::default() };
    let table = call.within(call.engine().aggregate(&call.tenant, request)).await?;
    let (mut text, limit) =
        (call.answer("/explore?view=chart"), call.limit.unwrap_or(ROWS_DEFAULT));
    text.line(&format!("{} rows", table.len()));
    text.row(table.columns.iter().map(|column| &column.name));
    for row in table.rows().take(limit) {
        text.row(row.iter().zip(&table.columns).map(|(cell, column)| cell_text(cell, column)));
    }
    text.limited(limit, table.len(), "rows");
    Ok(text.finish(&table.notes.texts(), &table.completeness))
}

pub(super) async fn patterns(call: Call) -> Result<String, ApiError> {
    let (query, start, end) = (call.query.clone(), call.start, call.end);
    let limit = call.limit.or(Some(PATTERNS_DEFAULT));
    let request = PatternsRequest { query, start, end, limit, ..PatternsRequest::default() };
    let answer = call.within(call.engine().patterns(&call.tenant, request)).await?;
    let mut text = call.answer("/explore?view=patterns");
    text.line(&format!("{} patterns in {} logs", answer.total, answer.records));
    text.row(["count", "levels", "services", "first", "last", "example id", "pattern"]);
    for pattern in &answer.patterns {
        text.row([
            pattern.count.to_string(),
            Vec::from_iter(pattern.levels.iter().map(|it| it.name.as_str())).join(", "),
            Vec::from_iter(pattern.services.iter().map(|it| it.name.as_str())).join(", "),
            time_text(pattern.first),
            time_text(pattern.last),
            pattern.samples.iter().find_map(journey_id).unwrap_or_default(),
            pattern.pattern.clone(),
        ]);
    }
    text.limited(answer.patterns.len(), answer.total, "patterns");
    if answer.patterns.iter().any(|pattern| pattern.pattern.ends_with('…')) {
        text.remark("truncated: patterns that end with …; `search` shows more of their logs");
    }
    if answer.beyond > 0 {
        text.remark(&format!("truncated: {} logs have no pattern; too many differ", answer.beyond));
    }
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}
