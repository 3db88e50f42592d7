//! Converts search requests into searches of the storage crate, and the results into responses.

pub(crate) mod compare;
pub(crate) mod error_records;
pub(crate) mod failed_responses;
pub(crate) mod field_rollups;
pub(crate) mod fields;
pub(crate) mod histogram;
pub(crate) mod id_prefix;
pub(crate) mod latency;
pub(crate) mod patterns;
pub(crate) mod query_ids;
pub(crate) mod samples;
pub(crate) mod skipped;
pub(crate) mod usage;
pub(crate) mod warnings;
pub(crate) mod whole_records;

use needle_storage::model::{Record, RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{CoveredTime, FoundRecords, ReadError, Search, Snapshot};

use crate::error::QueryError;
use crate::limits::SEARCH_LIMIT_MAX;
use crate::output::completeness::completeness;
use crate::response::cursor;
use crate::response::{Notes, Order, SearchAnswer, SearchRequest};

/// The search that a request describes.
pub(crate) fn plan(request: &SearchRequest, predicate: Predicate) -> Result<Search, QueryError> {
    let limit = limit_of(request)?;
    let after =
        request.cursor.as_deref().map(|text| cursor::to_record(request.order, text)).transpose()?;
    Ok(Search {
        predicate,
        start: request.start,
        end: request.end,
        ascending: request.order == Order::Ascending,
        after,
        limit,
    })
}

/// The number of records on a page.
pub(crate) fn limit_of(request: &SearchRequest) -> Result<usize, QueryError> {
    if request.limit == 0 {
        return Err(QueryError::Parameter("limit is 0: use at least 1".to_owned()));
    }
    Ok(request.limit.min(SEARCH_LIMIT_MAX))
}

/// [`Snapshot::search`] or [`Snapshot::search_headers`].
type FindRecords = fn(&Snapshot, &Search, &dyn Fn() -> bool) -> Result<FoundRecords, ReadError>;

/// Searches among the records that were accepted before `until`.
pub(crate) fn before(
    snapshot: &Snapshot,
    find: FindRecords,
    search: &Search,
    until: RecordId,
    cancelled: &dyn Fn() -> bool,
) -> Result<FoundRecords, ReadError> {
    let (mut search, mut earlier) = (search.clone(), FoundRecords::default());
    let limit = search.limit;
    loop {
        let FoundRecords { records, more, coverage } = find(snapshot, &search, cancelled)?;
        search.after = records.last().map(|last| (last.common().time, last.common().record_id));
        let has_later = records.iter().any(|record| record.common().record_id >= until);
        earlier.records.extend(records.into_iter().filter(|it| it.common().record_id < until));
        earlier.coverage.shards_searched = coverage.shards_searched;
        for failure in coverage.failures {
            if !earlier.coverage.failures.contains(&failure) {
                earlier.coverage.failures.push(failure);
            }
        }
        let bytes = || earlier.records.iter().map(Record::page_bytes).sum::<usize>();
        let is_full = || earlier.records.len() >= limit || bytes() > snapshot.page_bytes_max() / 2;
        if !more || !has_later || is_full() {
            earlier.more = more || earlier.records.len() > limit;
            earlier.records.truncate(limit);
            return Ok(earlier);
        }
        // Many later records take few searches.
        search.limit = search.limit.saturating_mul(2).min(SEARCH_LIMIT_MAX);
    }
}

/// The response for the found records. After a timeout, the next page begins at the border of the
/// covered time.
pub(crate) fn answer(found: FoundRecords, order: Order) -> SearchAnswer {
    let last = found.records.last().filter(|_| found.more);
    let last = last.map(|record| (record.common().time, record.common().record_id));
    let end = last.or(found.coverage.covered.map(CoveredTime::border));
    SearchAnswer {
        next_cursor: end.map(|place| cursor::of_record(order, place)),
        records: found.records,
        notes: Notes::default(),
        completeness: completeness(&found.coverage),
    }
}

/// The part of its time range that the first page of a search covers.
pub(crate) fn time_of_page(
    request: &SearchRequest,
    page: &SearchAnswer,
) -> (Option<UnixNanos>, Option<UnixNanos>) {
    let last = page.records.last().map(|record| record.common().time);
    match (page.next_cursor.as_ref().and(last), request.order) {
        (None, _) => (request.start, request.end),
        (Some(last), Order::Ascending) => (request.start, Some(last.saturating_add_signed(1))),
        (Some(last), Order::Descending) => (Some(last), request.end),
    }
}

#[cfg(test)]
mod tests {
    use needle_storage::Coverage;
    use needle_storage::model::{CommonFields, Log, Record, RecordId, UnixNanos};

    use super::*;

    fn request() -> SearchRequest {
        SearchRequest { limit: 10, ..SearchRequest::default() }
    }

    #[test]
    fn a_cursor_continues_after_the_last_record_of_the_page() {
        let log = |time, id| {
            Record::Log(Log {
                common: CommonFields {
                    time: UnixNanos(time),
                    record_id: RecordId(id),
                    ..CommonFields::default()
                },
                ..Log::default()
            })
        };
        let found = FoundRecords {
            records: vec![log(9, 1), log(7, 4)],
            more: true,
            coverage: Coverage::default(),
        };
        let answered = answer(found.clone(), Order::Descending);
        let next = SearchRequest { cursor: answered.next_cursor, ..request() };
        assert_eq!(
            plan(&next, Predicate::All).expect("a plan").after,
            Some((UnixNanos(7), RecordId(4)))
        );
        assert_eq!(
            answer(FoundRecords { more: false, ..found }, Order::Descending).next_cursor,
            None
        );
    }

    #[test]
    fn invalid_parameters_are_rejected() {
        let refused = |request: SearchRequest| {
            plan(&request, Predicate::All).expect_err("refused").to_string()
        };
        assert!(refused(SearchRequest { limit: 0, ..request() }).contains("at least 1"));
        assert!(
            refused(SearchRequest { cursor: Some("x".to_owned()), ..request() })
                .contains("not a cursor")
        );
    }
}
