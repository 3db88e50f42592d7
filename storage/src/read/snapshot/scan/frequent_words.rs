//! Searches a shard for frequent words without putting its lines together.
//!
//! Words are searched in the whole line of a log, and a line needs nearly all columns. But the
//! summary counts the rows of each frequent word. If as many bodies have the word, no other row has
//! it.

use crate::predicate::{
    Field, FieldTest, Predicate, RequiredColumns, TextTest, matching_among, matching_rows,
};
use crate::shard::{FrequentWords, Projection, RowRanges, ShardError, ShardReader};

/// All bodies of a shard are read if the scan needs at least one in so many of its pages.
const PAGES_SHARE: u64 = 4;

/// What the bodies say of some rows. The rows that are in neither set do not match.
pub(super) struct BodyMatches {
    pub(super) matching: RowRanges,
    pub(super) undecided: RowRanges,
}

/// Tests the bodies of some rows; none if that does not help, or if the query was cancelled.
pub(super) fn by_bodies(
    reader: &ShardReader,
    predicate: &Predicate,
    rows: &RowRanges,
    cancelled: &dyn Fn() -> bool,
) -> Result<Option<BodyMatches>, ShardError> {
    let Predicate::Text(test) = predicate else { return Ok(None) };
    if !reader.has_line_templates() || reader.rows_around(rows) * PAGES_SHARE < reader.meta.rows {
        return Ok(None);
    }
    let Some(FrequentWords { words, other_rows }) = reader.frequent_words(test) else {
        return Ok(None);
    };
    let in_body = |test| Predicate::Field { field: Field::Body, test: FieldTest::Text(test) };
    let whole_test = in_body(test.clone());
    let is_word = matches!((test, &*words), (TextTest::Word(it), [(word, _)]) if it == word);
    let mut searches: Vec<_> =
        words.into_iter().map(|(word, rows)| (in_body(TextTest::Word(word)), rows)).collect();
    let mut matching = RowRanges::default();
    let mut with_word = RowRanges::default();
    let mut is_cancelled = false;
    let columns = RequiredColumns::of(&whole_test);
    reader.read_once(&reader.all(), Projection::Columns(&columns), &mut |view, numbers| {
        let mut found = Vec::new();
        for (word, rows_left) in &mut searches {
            let rows = matching_rows(word, view, cancelled).unwrap_or_default();
            *rows_left = rows_left.wrapping_sub(rows.len() as u32);
            found.extend(rows);
        }
        if searches.len() > 1 {
            found.sort_unstable();
            found.dedup();
        }
        let number = |row: &u32| numbers[*row as usize];
        if !is_word {
            found.iter().map(number).for_each(|row| with_word.push(row..row + 1));
            found = matching_among(&whole_test, view, found, cancelled).unwrap_or_default();
        }
        found.iter().map(number).for_each(|row| matching.push(row..row + 1));
        is_cancelled = cancelled();
        Ok(!is_cancelled)
    })?;
    let candidates = match searches.iter().all(|(_, rows_left)| *rows_left == 0) {
        true => with_word.or(&other_rows).and(rows),
        false => rows.clone(),
    };
    let undecided = candidates.without(&matching);
    Ok((!is_cancelled).then(|| BodyMatches { matching: matching.and(rows), undecided }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;
    use regex::Regex;

    use super::*;
    use crate::model::{LogRow, LogsBuilder, Signal, UnixNanos, ValueKind};
    use crate::shard::tests::opened;

    /// JSON lines, each with a message and a note.
    fn shard(rows: &[(impl AsRef<str>, &str)]) -> ShardReader {
        let mut logs = LogsBuilder::with_capacity(0);
        for (time, (body, note)) in (0..).zip(rows) {
            let line = serde_json::json!({"msg": body.as_ref(), "note": note}).to_string();
            logs.attributes().push_str("note", note);
            logs.append(&LogRow {
                timestamp: UnixNanos(time),
                body: Some((ValueKind::String, body.as_ref())),
                app_line: Some(&line),
                ..LogRow::default()
            });
        }
        opened(Signal::Logs, logs.finish())
    }

    fn tests() -> Vec<Predicate> {
        let words = |words: [&str; 2]| words.map(String::from).to_vec();
        let tests = [
            TextTest::Word("cache".into()),
            TextTest::Prefix("cach".into()),
            TextTest::Phrase(words(["cache", "hit"])),
            TextTest::Phrase(words(["cache", "note"])),
            TextTest::PhrasePrefix(words(["cache", "h"])),
            TextTest::Stars(Regex::new(r"(?i)\S*ach\S*").unwrap()),
            TextTest::Regex(Regex::new("^cache").unwrap()),
        ];
        tests.map(Predicate::Text).into()
    }

    #[test]
    fn a_word_that_only_bodies_have_needs_no_line() {
        let found = |note| {
            let mut rows = vec![("cache hit", ""); 5];
            rows.extend([("miss", ""), ("miss", note)]);
            let reader = shard(&rows);
            let found = by_bodies(&reader, &tests()[0], &reader.all(), &|| false).unwrap().unwrap();
            (found.matching, found.undecided)
        };
        assert_eq!(found("disk"), (RowRanges::of(0..5), RowRanges::default()));
        assert_eq!(found("cache"), (RowRanges::of(0..5), RowRanges::of(5..7)));
    }

    proptest! {
        #[test]
        fn the_bodies_decide_no_row_wrongly(
            rows in prop::collection::vec(
                (
                    prop::collection::vec(
                        select(&["cache", "Cache ", " hit", "d ", " ", "\n", "超时", "é"][..]),
                        0..4,
                    )
                    .prop_map(|pieces| pieces.concat()),
                    prop_oneof![30 => Just(""), 1 => select(&["cache hit", "reach", "cached"][..])],
                ),
                10..60,
            ),
            first in 0..10_u32,
        ) {
            let reader = shard(&rows);
            let wanted = RowRanges::of(first..rows.len() as u32);
            for test in tests() {
                let Some(found) = by_bodies(&reader, &test, &wanted, &|| false).unwrap() else {
                    continue;
                };
                let mut expected = Vec::new();
                let read = reader.read(&wanted, Projection::Records, &mut |view, numbers| {
                    let rows = (0..view.len()).filter(|row| test.matches(view, *row));
                    expected.extend(rows.map(|row| numbers[row]));
                    Ok(true)
                });
                read.unwrap();
                let decided = RowRanges::of_rows(expected).without(&found.undecided);
                prop_assert_eq!(found.matching, decided, "{:?}", test);
            }
        }
    }
}
