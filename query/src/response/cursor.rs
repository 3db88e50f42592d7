//! Encodes and decodes cursors: opaque texts that say where a page ended.

use std::fmt;

use needle_storage::model::{RecordId, UnixNanos};

use crate::error::QueryError;
use crate::response::Order;

/// The cursor behind the last record of a page: order, time and record id, in hex.
pub(crate) fn of_record(order: Order, (time, record_id): (UnixNanos, RecordId)) -> String {
    format!("{}{:016x}{:016x}", letter(order), time.0, record_id.0)
}

/// Decodes a cursor of [`of_record`].
pub(crate) fn to_record(order: Order, cursor: &str) -> Result<(UnixNanos, RecordId), QueryError> {
    let digits = match cursor.chars().next() {
        Some(first @ ('a' | 'd'))
            if cursor.len() == 33
                && cursor[1..].bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) =>
        {
            if first != letter(order) {
                return Err(QueryError::Parameter(
                    "the cursor is for the other order: use the same `order` for all pages"
                        .to_owned(),
                ));
            }
            &cursor[1..]
        }
        _ => return Err(unreadable(cursor)),
    };
    let number = |hex: &str| number(hex, 16).ok_or_else(|| unreadable(cursor));
    Ok((UnixNanos(number(&digits[..16])?), RecordId(number(&digits[16..])?)))
}

/// The end of a page of the rows that steps have made of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RowPosition {
    /// The last record.
    pub(crate) place: (UnixNanos, RecordId),
    /// How many of its rows the pages so far have, if it has more.
    pub(crate) rows: Option<usize>,
}

/// The cursor behind the last row of a page.
pub(crate) fn of_row(order: Order, RowPosition { place, rows }: RowPosition) -> String {
    let record = of_record(order, place);
    rows.map_or_else(|| record.clone(), |rows| format!("{record}.{rows}"))
}

/// Decodes a cursor of [`of_row`].
pub(crate) fn to_row(order: Order, cursor: &str) -> Result<RowPosition, QueryError> {
    let Some((record, rows)) = cursor.split_once('.') else {
        return Ok(RowPosition { place: to_record(order, cursor)?, rows: None });
    };
    let rows = number(rows, 10).and_then(|rows| u32::try_from(rows).ok());
    let rows = rows.ok_or_else(|| unreadable(cursor))?;
    Ok(RowPosition { place: to_record(order, record)?, rows: Some(rows as usize) })
}

/// The end of a page of sorted rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SortedPosition {
    /// The record of the last row.
    pub(crate) place: (UnixNanos, RecordId),
    /// How many earlier rows that record has.
    pub(crate) repeats: usize,
    /// The number of all rows so far.
    pub(crate) rows: usize,
}

impl SortedPosition {
    /// The position behind the rows of some records.
    pub(crate) fn behind(places: &[(UnixNanos, RecordId)]) -> Option<SortedPosition> {
        let (place, earlier) = places.split_last()?;
        let repeats = earlier.iter().filter(|other| *other == place).count();
        Some(SortedPosition { place: *place, repeats, rows: places.len() })
    }
}

/// The cursor behind the last sorted row of a page.
pub(crate) fn of_sorted(order: Order, position: SortedPosition) -> String {
    let SortedPosition { place, repeats, rows } = position;
    format!("s{rows}.{}", of_row(order, RowPosition { place, rows: Some(repeats) }))
}

/// Decodes a cursor of [`of_sorted`].
pub(crate) fn to_sorted(order: Order, cursor: &str) -> Result<SortedPosition, QueryError> {
    let Some((rows, row)) = cursor.strip_prefix('s').and_then(|rest| rest.split_once('.')) else {
        return Err(QueryError::Parameter(
            "this cursor is not for records after `sort`: leave it out, and raise `limit`"
                .to_owned(),
        ));
    };
    let rows = number(rows, 10).and_then(|rows| u32::try_from(rows).ok());
    let rows = rows.ok_or_else(|| unreadable(cursor))? as usize;
    let RowPosition { place, rows: repeats } = to_row(order, row)?;
    Ok(SortedPosition { place, repeats: repeats.unwrap_or(0), rows })
}

fn letter(order: Order) -> char {
    match order {
        Order::Ascending => 'a',
        Order::Descending => 'd',
    }
}

/// A cursor of a list of journeys: a position among the records that were accepted before `until`.
/// A later record would move its journey to another page.
pub(crate) fn of_list(until: RecordId, position: &str) -> String {
    format!("u{:x}.{position}", until.0)
}

/// Decodes a cursor of [`of_list`]. Any other text is a position among all records.
pub(crate) fn to_list(cursor: &str) -> (Option<RecordId>, &str) {
    let parts = cursor.strip_prefix('u').and_then(|rest| rest.split_once('.'));
    parts
        .and_then(|(until, position)| Some((Some(RecordId(number(until, 16)?)), position)))
        .unwrap_or((None, cursor))
}

/// Names the state of a journey that its pages share. With it any node stitches the same tree, or
/// notices that it cannot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct JourneySnapshot {
    /// The tree consists of records that were accepted before this one.
    pub(crate) until: RecordId,
    /// The time of the first page. It decides whether the journey is still arriving.
    pub(crate) now: UnixNanos,
    /// A hash of the nodes and of the records on them.
    pub(crate) digest: u64,
}

impl fmt::Display for JourneySnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}-{:x}", self.until.0, self.now.0, self.digest)
    }
}

impl JourneySnapshot {
    fn parse(text: &str) -> Option<JourneySnapshot> {
        let numbers: Option<Vec<u64>> = text.split('-').map(|part| number(part, 16)).collect();
        let [until, now, digest] = numbers?.try_into().ok()?;
        Some(JourneySnapshot { until: RecordId(until), now: UnixNanos(now), digest })
    }
}

/// The start of a page of a journey: a node in tree order, after the first `log` logs of that node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodePosition {
    pub(crate) node: usize,
    pub(crate) log: usize,
}

/// The tree that the position of a cursor is in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum CursorTree {
    /// The client gave only a position.
    #[default]
    Any,
    Of(JourneySnapshot),
}

/// The cursor behind the last node of a page, or behind the last log if the page ends within a
/// node.
pub(crate) fn of_node(NodePosition { node, log }: NodePosition, of: JourneySnapshot) -> String {
    format!("n{node}.{log}.{of}")
}

/// Decodes a cursor of [`of_node`], or its beginning.
pub(crate) fn to_node(cursor: &str) -> Result<(NodePosition, CursorTree), QueryError> {
    let index = |digits: &str| usize::try_from(number(digits, 10)?).ok();
    let decoded = || {
        let mut parts = cursor.strip_prefix('n')?.splitn(3, '.');
        let node = index(parts.next()?)?;
        let log = parts.next().map_or(Some(0), index)?;
        let tree = match parts.next() {
            None => CursorTree::Any,
            Some(text) => CursorTree::Of(JourneySnapshot::parse(text)?),
        };
        Some((NodePosition { node, log }, tree))
    };
    decoded().ok_or_else(|| unreadable(cursor))
}

/// A number without a sign.
fn number(digits: &str, radix: u32) -> Option<u64> {
    u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))
}

fn unreadable(cursor: &str) -> QueryError {
    let shown: String = cursor.chars().take(40).filter(|c| !c.is_control()).collect();
    QueryError::Parameter(format!(
        "{shown:?} is not a cursor of this server: use the value of `next_cursor`, or leave it out"
    ))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_cursor_can_be_decoded(time: u64, id: u64, ascending: bool, node: usize, log: usize,
            digest: u64) {
            let order = if ascending { Order::Ascending } else { Order::Descending };
            let place = (UnixNanos(time), RecordId(id));
            prop_assert_eq!(to_record(order, &of_record(order, place)).expect("our own"), place);
            let position = NodePosition { node, log };
            let of = JourneySnapshot { until: place.1, now: place.0, digest };
            prop_assert_eq!(to_node(&of_node(position, of)).expect("our own"),
                (position, CursorTree::Of(of)));
            let of_list = of_list(place.1, "s5.a.b");
            prop_assert_eq!(to_list(&of_list), (Some(place.1), "s5.a.b"));
        }

        #[test]
        fn any_other_text_is_refused(text in "\\PC{0,40}") {
            prop_assume!(text.len() != 33);
            prop_assert!(matches!(to_record(Order::Descending, &text),
                Err(QueryError::Parameter(_))));
        }
    }

    #[test]
    fn a_cursor_of_the_other_order_is_refused() {
        let cursor = of_record(Order::Ascending, (UnixNanos(1), RecordId(2)));
        assert!(
            to_record(Order::Descending, &cursor)
                .expect_err("refused")
                .to_string()
                .contains("other order")
        );
        for bad in [
            "n",
            "nx",
            "n-1",
            "n1.",
            "n.1",
            "n1.2.3.4",
            "n+1",
            "n1.2.a-b",
            "n1.2.a-b-c-d",
            "n99999999999999999999999",
            "5",
            "é23456789012345678901234567890123",
        ] {
            assert!(to_node(bad).is_err() && to_record(Order::Descending, bad).is_err(), "{bad}");
        }
    }
}
