//! Searches a shard for frequent words without putting its lines together.
//!
//! Words are searched in the whole line of a log, and a line needs nearly all columns. But the
//! index knows the pages in which a row has a frequent word only beside its body. In all other
//! pages, a row without the word in its body does not match.

use crate::model::{RecordsView, column};
use crate::predicate::{
    Field, FieldTest, Predicate, RequiredColumns, TextTest, matching_among, without,
};
use crate::shard::{BodyWords, Projection, ReadRows, RowRanges, ShardError, ShardReader};

/// What the bodies say of some rows. The rows that are in neither set do not match.
pub(super) struct BodyMatches {
    pub(super) matching: RowRanges,
    pub(super) undecided: RowRanges,
}

/// A test of texts in one shard, as tests of bodies.
pub(super) struct BodyTest {
    whole: Predicate,
    /// Each match passes each of these tests, or is among the rows beside it.
    required: Vec<(Predicate, RowRanges)>,
    /// Whether the first of them is the whole test.
    is_word: bool,
}

impl BodyTest {
    /// None if the bodies say nothing.
    pub(super) fn of(reader: &ShardReader, predicate: &Predicate) -> Option<BodyTest> {
        let Predicate::Text(test) = predicate else { return None };
        let in_body = |test| Predicate::Field { field: Field::Body, test: FieldTest::Text(test) };
        let all = reader.body_words(test);
        let first = &all.first()?.words;
        let is_word = matches!((test, &**first), (TextTest::Word(it), [word]) if it == word);
        let required = all.into_iter().map(|BodyWords { words, other_rows }| {
            let mut any: Vec<_> = words.into_iter().map(TextTest::Word).map(in_body).collect();
            (if any.len() == 1 { any.remove(0) } else { Predicate::Or(any) }, other_rows)
        });
        Some(BodyTest { whole: in_body(test.clone()), required: required.collect(), is_word })
    }

    /// Tests the bodies of some rows; none if the query was cancelled.
    pub(super) fn run(
        &self,
        (reader, read): (&ShardReader, ReadRows),
        rows: &RowRanges,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<BodyMatches>, ShardError> {
        let (mut matching, mut undecided) = (RowRanges::default(), RowRanges::default());
        let (columns, mut goes_on) = (RequiredColumns::default().with(&[column::BODY]), true);
        read(reader, rows, Projection::Columns(&columns), &mut |view, numbers| {
            let Some(found) = self.run_on(view, numbers, cancelled) else {
                goes_on = false;
                return Ok(false);
            };
            for (rows, all) in found.into_iter().zip([&mut matching, &mut undecided]) {
                let numbers = rows.into_iter().map(|row| numbers[row as usize]);
                numbers.for_each(|row| all.push(row..row + 1));
            }
            Ok(true)
        })?;
        Ok(goes_on.then_some(BodyMatches { matching, undecided }))
    }

    /// The matching and the undecided rows of a view.
    fn run_on(
        &self,
        view: &RecordsView<'_>,
        numbers: &[u32],
        cancelled: &dyn Fn() -> bool,
    ) -> Option<[Vec<u32>; 2]> {
        let (mut matching, mut possible) = (None, Vec::from_iter(0..view.len() as u32));
        for (test, other_rows) in &self.required {
            let is_other = |row: &&u32| other_rows.contains(numbers[**row as usize]);
            let others: Vec<u32> = match other_rows.is_empty() {
                true => Vec::new(),
                false => possible.iter().filter(is_other).copied().collect(),
            };
            possible = matching_among(test, view, possible, cancelled)?;
            let with_word = (self.is_word && matching.is_none()).then(|| possible.clone());
            if !others.is_empty() {
                possible.extend(others);
                possible.sort_unstable();
                possible.dedup();
            }
            if matching.is_none() {
                let test_all = || matching_among(&self.whole, view, possible.clone(), cancelled);
                let found = with_word.or_else(test_all)?;
                possible = without(possible, &found);
                matching = Some(found);
            }
        }
        Some([matching.unwrap_or_default(), possible])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;
    use regex::Regex;

    use super::super::unwanted_texts::UnwantedTexts;
    use super::*;
    use crate::model::message::place_of;
    use crate::model::{LogRow, LogsBuilder, Signal, UnixNanos, ValueKind};
    use crate::shard::tests::opened;

    /// A message of this length is not searched again in its line.
    const LONG: &str = " ................................................................ ";

    /// JSON lines, each with a message and a note.
    fn shard(rows: &[(impl AsRef<str>, &str)]) -> ShardReader {
        let mut logs = LogsBuilder::with_capacity(0);
        for (time, (body, note)) in (0..).zip(rows) {
            let line = serde_json::json!({"msg": body.as_ref(), "note": note}).to_string();
            logs.attributes().push_str("note", note);

            // Of the later rows, every second one has its line as the body, as from a collector.
            let is_of_otlp = time > 7 && time % 2 == 0;
            let stored = if is_of_otlp { &line } else { body.as_ref() };
            logs.append(&LogRow {
                timestamp: UnixNanos(time),
                body: Some((ValueKind::String, stored)),
                app_line: (!is_of_otlp).then_some(&line),
                message_place: Some(&place_of(stored, body.as_ref())),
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
            TextTest::Regex(Regex::new("cached? ?hit|reach|超时").unwrap()),
        ];
        tests.map(Predicate::Text).into()
    }

    fn by_bodies(reader: &ShardReader, test: &Predicate, rows: &RowRanges) -> Option<BodyMatches> {
        BodyTest::of(reader, test)?.run((reader, ShardReader::read), rows, &|| false).unwrap()
    }

    #[test]
    fn a_word_that_only_bodies_have_needs_no_line() {
        let found = |note| {
            let mut rows = vec![("cache hit", ""); 5];
            rows.extend([("miss", ""), ("miss", note)]);
            let reader = shard(&rows);
            let found = by_bodies(&reader, &tests()[0], &reader.all()).unwrap();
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
                        select(&["cache", "Cache ", " hit", "d ", " ", "\n", "超时", "é", LONG][..]),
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
            let of_one = |test: Predicate| Some((by_bodies(&reader, &test, &wanted)?, test));
            let of_negated = |pair: &[Predicate]| {
                let filter = Predicate::Not(Box::new(Predicate::Or(pair.to_vec())));
                let unwanted = UnwantedTexts::of(&reader, &[&filter]);
                let found = unwanted.run((&reader, ShardReader::read), &wanted, &|| false);
                (found.unwrap().unwrap(), unwanted.any)
            };
            let tests = tests();
            let negated = tests.windows(2).map(of_negated);
            for (found, test) in tests.iter().cloned().filter_map(of_one).chain(negated) {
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
