//! Orders the pairs in the rows of a list, so that rows with one message differ at their start.

use std::collections::HashMap;

use needle_api::record::Record;
use needle_api::{PairKind, Row, RowPair};

use super::entries::is_of_request;

/// Fewer rows with one message do not show which of their values are usual.
const ROWS_MIN: usize = 5;
/// A pair is usual if so many of ten rows with its message have it.
const USUAL_TENTHS_MIN: usize = 9;

/// Moves each pair that nearly all rows with the same message have behind the other fields.
pub fn put_usual_pairs_last(records: &mut [Record]) {
    let mut by_message: HashMap<(&str, String), Vec<&mut Row>> = HashMap::new();
    for Record { service, row, .. } in records {
        if let Some(row) = row {
            by_message.entry((service, row.message.text())).or_default().push(row);
        }
    }

    for rows in by_message.into_values().filter(|rows| rows.len() >= ROWS_MIN) {
        let content = |pair: &RowPair| (pair.key.clone(), pair.value.text());
        let mut counts: HashMap<(String, String), usize> = HashMap::new();
        for pair in rows.iter().flat_map(|row| &row.pairs) {
            *counts.entry(content(pair)).or_default() += 1;
        }

        // The status and the path of a request keep their place in every row.
        let usual_tenths = rows.len() * USUAL_TENTHS_MIN;
        let is_usual = |pair: &RowPair| {
            !is_of_request(&pair.key) && counts[&content(pair)] * 10 >= usual_tenths
        };
        for row in rows {
            let same_kind = row.pairs.chunk_by_mut(|one, other| one.kind == other.kind);
            for fields in same_kind.filter(|pairs| pairs[0].kind == PairKind::Field) {
                fields.sort_by_cached_key(is_usual);
            }
        }
    }
}
