//! Finds a page of the records of a query.

use std::sync::Arc;

use needle_sql::steps::RecordPage;
use needle_storage::model::{RecordId, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{DerivedRow, Search};

use super::selection::Selection;
use crate::error::QueryError;
use crate::output::completeness::completeness;
use crate::response::cursor::{self, RowPosition, SortedPosition};
use crate::response::{Order, SearchAnswer, SearchRequest};
use crate::search;

/// The length of the first slice of time, and how much longer each further one is. Few slices cover
/// years, and each costs a plan.
const FIRST_SLICE_NS: u64 = 1_000_000_000;
const SLICE_GROWTH: u64 = 8;
/// A page whose rows do not fit into memory is tried again with this fraction of them.
const ROWS_REDUCTION: usize = 8;
/// If a slice does not fit, the steps run on this fraction of a page of records at a time, and on
/// at most so many.
const GROUPS_PER_PAGE: usize = 4;
const GROUP_RECORDS_MAX: usize = 4_096;

/// A position in the order of records.
type Place = (UnixNanos, RecordId);

/// Where a page of rows begins.
enum PageStart {
    /// In the order of records, after a position.
    After(Option<RowPosition>),
    /// In the order of `sort`, after the rows of these records. Such a page has a cursor only if it
    /// ends before its limit, because each further page sorts all rows again.
    Sorted(Vec<Place>),
}

impl Selection {
    /// The page that a request describes.
    pub(super) fn page(&self, request: &SearchRequest) -> Result<SearchAnswer, QueryError> {
        if self.query.steps.is_empty() {
            self.stored_page(request)
        } else {
            self.page_of_steps(request)
        }
    }

    fn stored_page(&self, request: &SearchRequest) -> Result<SearchAnswer, QueryError> {
        let wanted = search::plan(request, self.filter.clone())?;
        let mut found = self.context.until_deadline().search(&wanted, &self.context.cancelled())?;
        // Another node may have stopped at the cursor.
        if found.coverage.covered.is_some_and(|covered| !wanted.advances_with(covered)) {
            return Err(QueryError::TimedOut);
        }
        self.context.complete_parts(&self.filter, &mut found.records)?;
        Ok(search::answer(found, request.order))
    }

    fn page_of_steps(&self, request: &SearchRequest) -> Result<SearchAnswer, QueryError> {
        let limit = search::limit_of(request)?;
        let (mut count, charges) = (limit, self.context.report.charges());
        let (from, rows) = loop {
            match self.rows_of_page(request, count + 1) {
                // The fields that steps have set may be too large for so many rows.
                Err(QueryError::TooLarge(_)) if count > 1 && self.needs_fewer_rows() => {
                    self.context.report.release_charges(charges);
                    count = count.div_ceil(ROWS_REDUCTION);
                }
                rows => break rows?,
            }
        };
        let page = &rows[..rows.len().min(count)];
        let (found, taken) =
            self.context.snapshot.records_of_rows(page, &self.context.cancelled())?;
        let mut answer = SearchAnswer {
            records: found.records,
            completeness: completeness(&found.coverage),
            ..SearchAnswer::default()
        };
        let Some(next) = rows.get(taken) else { return Ok(answer) };
        match from {
            PageStart::After(from) => {
                let position = position_after(&rows[..taken], next, from);
                answer.next_cursor = position.map(|at| cursor::of_row(request.order, at));
            }
            PageStart::Sorted(mut earlier) if taken < limit => {
                earlier.extend(rows[..taken].iter().map(place_of));
                let position = SortedPosition::behind(&earlier);
                answer.next_cursor = position.map(|at| cursor::of_sorted(request.order, at));
            }
            PageStart::Sorted(earlier) => answer.notes.push(format!(
                "more than these {} records match, but records after `sort` have no next page: \
                 raise the limit, or end the query with `| fields ...` for a whole table",
                earlier.len() + taken
            )),
        }
        Ok(answer)
    }

    /// Whether fewer rows may need less memory, while waiting would not give the query more.
    fn needs_fewer_rows(&self) -> bool {
        self.query.sets_fields() && !self.can_wait_for_memory()
    }

    fn can_wait_for_memory(&self) -> bool {
        self.context.memory.as_ref().is_some_and(|memory| memory.can_wait_for_more())
    }

    /// The first `count` rows after the cursor of a request.
    fn rows_of_page(
        &self,
        SearchRequest { cursor, order, .. }: &SearchRequest,
        count: usize,
    ) -> Result<(PageStart, Vec<DerivedRow>), QueryError> {
        if self.query.sorts() {
            let from = cursor.as_deref().map(|text| cursor::to_sorted(*order, text));
            return self.sorted_rows_from(from.transpose()?, *order, count);
        }
        let from = cursor.as_deref().map(|text| cursor::to_row(*order, text)).transpose()?;
        Ok((PageStart::After(from), self.rows_from(from, *order, count)?))
    }

    /// The first `count` sorted rows after a position. It sorts again, and finds the last row of
    /// the earlier page. New records may have moved that back.
    fn sorted_rows_from(
        &self,
        from: Option<SortedPosition>,
        order: Order,
        count: usize,
    ) -> Result<(PageStart, Vec<DerivedRow>), QueryError> {
        let Some(SortedPosition { place, repeats, rows: seen }) = from else {
            return Ok((PageStart::Sorted(Vec::new()), self.rows_from(None, order, count)?));
        };
        let mut limit = seen.saturating_add(count);
        loop {
            let mut rows = self.rows_from(None, order, limit)?;
            let has_all = rows.len() < limit;
            let own = rows.iter().enumerate().filter(|(_, row)| place_of(row) == place);
            match own.map(|(at, _)| at + 1).nth(repeats) {
                Some(first) if has_all || first + count <= rows.len() => {
                    let earlier = rows.drain(..first).map(|row| place_of(&row)).collect();
                    rows.truncate(count);
                    return Ok((PageStart::Sorted(earlier), rows));
                }
                None if has_all => {
                    return Err(QueryError::StaleCursor(
                        "the last record of the earlier page no longer matches: search again"
                            .to_owned(),
                    ));
                }
                _ => limit = limit.saturating_mul(2),
            }
        }
    }

    /// The first `count` rows after a position.
    fn rows_from(
        &self,
        from: Option<RowPosition>,
        order: Order,
        count: usize,
    ) -> Result<Vec<DerivedRow>, QueryError> {
        let ascending = order == Order::Ascending;
        let (after, seen) = match from {
            Some(RowPosition { place, rows: Some(seen) }) => (before(place, ascending), seen),
            whole => (whole.map(|position| position.place), 0),
        };
        let limit = count.saturating_add(seen);
        let mut rows = if self.query.is_row_by_row() {
            self.rows_by_slices(after, ascending, limit)?
        } else {
            self.collect(RecordPage::First { limit, ascending, after })?
        };
        let is_seen = |row: &&DerivedRow| from.is_some_and(|at| at.place == place_of(row));
        rows.drain(..rows.iter().take(seen).take_while(is_seen).count());
        rows.truncate(count);
        Ok(rows)
    }

    /// Runs the steps on growing slices of time until they have made enough rows. Each slice begins
    /// with the next record that matches the filter, so times without records cost nothing.
    fn rows_by_slices(
        &self,
        after: Option<Place>,
        ascending: bool,
        limit: usize,
    ) -> Result<Vec<DerivedRow>, QueryError> {
        let (predicate, start, end) = (self.filter.clone(), self.start, self.end);
        let mut rest = Search { predicate, start, end, ascending, after, limit: 1 };
        let (mut slice, mut length_ns, mut rows) = (self.clone(), FIRST_SLICE_NS, Vec::new());
        while rows.len() < limit {
            let next = self.context.snapshot.search(&rest, &self.context.cancelled())?;
            let is_readable = next.coverage.failures.is_empty();
            self.context.report.add_failures(next.coverage.failures);
            (slice.start, slice.end) = (rest.start, rest.end);
            let is_last = match next.records.first().map(|record| record.common().time) {
                Some(time) => cut(&mut slice, &mut rest, time, length_ns),
                // The next match is in a shard that cannot be read, and others may follow it.
                None if next.more && !is_readable => true,
                None => break,
            };
            let limit = limit - rows.len();
            rows.extend(match slice.collect(RecordPage::First { limit, ascending, after }) {
                Err(QueryError::TooLarge(_)) if !self.can_wait_for_memory() => {
                    slice.rows_by_groups(after, ascending, limit)?
                }
                found => found?,
            });
            if is_last {
                break;
            }
            length_ns = length_ns.saturating_mul(SLICE_GROWTH);
        }
        Ok(rows)
    }

    /// Runs the steps on the next few matches, until they have made enough rows.
    fn rows_by_groups(
        &self,
        after: Option<Place>,
        ascending: bool,
        limit: usize,
    ) -> Result<Vec<DerivedRow>, QueryError> {
        let snapshot = &self.context.snapshot;
        let snapshot = snapshot.with_smaller_pages(snapshot.page_bytes_max() / GROUPS_PER_PAGE);
        let (predicate, start, end) = (self.filter.clone(), self.start, self.end);
        let mut rest = Search { predicate, start, end, ascending, after, limit: GROUP_RECORDS_MAX };
        let (mut group, mut rows, mut has_more) = (self.clone(), Vec::new(), true);
        while has_more && rows.len() < limit {
            let next = snapshot.search(&rest, &self.context.cancelled())?;
            self.context.report.add_failures(next.coverage.failures);
            let records = next.records.into_iter();
            let ids = Vec::from_iter(records.map(|it| (it.common().record_id, it.common().time)));
            let Some(&(id, time)) = ids.last() else { break };
            (rest.after, has_more) = (Some((time, id)), next.more);
            let among = Predicate::Among(Arc::new(ids.into_iter().collect()));
            group.filter = Predicate::And(vec![self.filter.clone(), among]);
            let page = RecordPage::First { limit: limit - rows.len(), ascending, after };
            rows.extend(group.collect(page)?);
        }
        Ok(rows)
    }
}

/// Moves the time range from `time` on, in the order of the search, from the rest to the slice.
/// Returns whether the slice has all of the rest.
fn cut(slice: &mut Selection, rest: &mut Search, time: UnixNanos, length_ns: u64) -> bool {
    let border = if rest.ascending {
        slice.start = Some(time);
        let border = time.0.checked_add(length_ns).map(UnixNanos);
        border.filter(|border| rest.end.is_none_or(|end| *border < end))
    } else {
        slice.end = time.0.checked_add(1).map(UnixNanos);
        let border = time.0.checked_sub(length_ns).map(UnixNanos);
        border.filter(|border| rest.start.is_none_or(|start| *border > start))
    };
    match border {
        Some(_) if rest.ascending => (slice.end, rest.start) = (border, border),
        Some(_) => (slice.start, rest.end) = (border, border),
        None => {}
    }
    border.is_none()
}

fn place_of(row: &DerivedRow) -> Place {
    (row.time, row.record_id)
}

/// The position after which a record comes first; none if nothing can come before it.
fn before((time, RecordId(id)): Place, ascending: bool) -> Option<Place> {
    if !ascending {
        return Some((time, RecordId(id.saturating_add(1))));
    }
    match id.checked_sub(1) {
        Some(id) => Some((time, RecordId(id))),
        None => time.0.checked_sub(1).map(|time| (UnixNanos(time), RecordId(u64::MAX))),
    }
}

/// The position behind a page that began at `from`. `expand` makes several rows of a record, and
/// the page can end between them.
fn position_after(
    page: &[DerivedRow],
    next: &DerivedRow,
    from: Option<RowPosition>,
) -> Option<RowPosition> {
    let place = place_of(page.last()?);
    let rows = (place_of(next) == place).then(|| {
        let earlier = from.filter(|from| from.place == place).and_then(|from| from.rows);
        earlier.unwrap_or(0) + page.iter().rev().take_while(|row| place_of(row) == place).count()
    });
    Some(RowPosition { place, rows })
}
