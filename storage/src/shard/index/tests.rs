//! Tests that the index misses no word in mixed scripts.

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;
use crate::model::{LogRow, LogsBuilder, RecordsView, UnixNanos, ValueKind};
use crate::predicate::{matching_rows, matching_rows_of_each};
use crate::shard::ShardReader;
use crate::shard::sections::PAGE_ROWS;
use crate::shard::tests::opened;

const DIGEST: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
#[rustfmt::skip]
const PIECES: [&str; 24] = [
    " ", " ", "，", "-", "\u{200B}", "30", "7f", DIGEST, "Timeout", "out", "café", "cafe",
    "\u{301}", "İ", "秒", "超时", "数据库连接失败请稍后重试或者联系系统管理员处理", "か",
    "\u{3099}", "が", "ไม่", "พบ", "주문", "\u{110B}\u{1175}",
];

fn shard_of(texts: &[impl AsRef<str>]) -> ShardReader {
    let mut logs = LogsBuilder::with_capacity(0);
    for (n, text) in texts.iter().enumerate() {
        let body = Some((ValueKind::String, text.as_ref()));
        logs.append(&LogRow { timestamp: UnixNanos(n as u64), body, ..LogRow::default() });
    }
    opened(Signal::Logs, logs.finish())
}

fn word(text: &str) -> Predicate {
    Predicate::Text(TextTest::Word(text.to_owned()))
}

/// The ways to search for a part of a text.
fn searches(part: &str) -> Vec<Predicate> {
    let mut words = Vec::new();
    words_lowercase(part, |word| words.push(word.to_owned()));
    let regex = ::regex::Regex::new(&::regex::escape(part)).unwrap();
    let mut tests = vec![TextTest::Regex(regex), TextTest::Phrase(words.clone())];
    tests.extend(words.first().cloned().map(TextTest::Word));
    tests.extend(words.pop().map(TextTest::Prefix));
    let test = FieldTest::Compare(Comparison::Equal, Literal::of(part));
    let of_body = Predicate::Field { field: Field::Body, test };
    tests.into_iter().map(Predicate::Text).chain([of_body]).collect()
}

/// Compares each way to evaluate searches for parts of the bodies with a test of each row.
fn check(reader: &ShardReader, parts: &[(Index, Index, usize)]) {
    let batches = reader.batches().unwrap();
    let view = RecordsView::new(Signal::Logs, &batches[0]);
    let mut predicates = Vec::new();
    for (row, start, length) in parts {
        let body = view.body(row.index(view.len().min(12))).unwrap();
        let start = start.index(body.chars().count());
        predicates.extend(searches(&body.chars().skip(start).take(*length).collect::<String>()));
    }
    let several = predicates.chunks(7).map(|some| Predicate::Or(some.to_vec()));
    let several: Vec<_> = several.collect();
    predicates.extend(several.iter().map(|any| Predicate::Not(Box::new(any.clone()))));
    predicates.extend(several);
    let of_tails = matching_rows_of_each(&predicates.iter().collect::<Vec<_>>(), &view);
    let summary = reader.summary().unwrap().unwrap();
    for (predicate, of_tail) in predicates.iter().zip(of_tails) {
        let matches = |row: &u32| predicate.matches(&view, *row as usize);
        let expected: Vec<u32> = (0..view.len() as u32).filter(matches).collect();
        let candidates = reader.among_all(reader.narrow(predicate));
        assert!(candidates.rows().filter(matches).eq(expected.clone()), "{predicate:?}");
        assert_eq!(matching_rows(predicate, &view, &|| false).unwrap(), expected, "{predicate:?}");
        assert_eq!(of_tail, expected, "{predicate:?}");
    }
    for (text, rows) in &summary.words {
        let matching = matching_rows(&word(text), &view, &|| false).unwrap();
        assert_eq!(matching.len(), *rows as usize, "{text}");
    }
}

fn any_parts() -> impl Strategy<Value = Vec<(Index, Index, usize)>> {
    let length = prop_oneof![3 => 1..12_usize, 1 => 15..70_usize];
    prop::collection::vec((any::<Index>(), any::<Index>(), length), 24)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(29),
        ..ProptestConfig::default()
    })]

    #[test]
    fn index_and_scan_agree_on_mixed_scripts(
        texts in prop::collection::vec(
            prop::collection::vec(prop::sample::select(&PIECES[..]), 1..6),
            1..12,
        ),
        parts in any_parts(),
    ) {
        check(&shard_of(&texts.iter().map(|text| text.concat()).collect::<Vec<_>>()), &parts);
    }
}

#[test]
fn terms_narrow_a_search_in_unspaced_text() {
    let reader = shard_of(&["数据库连接超时", "调用Payment超时", "时间超过", "cafe\u{301}"]);
    let rows = |text| reader.among_all(reader.narrow(&word(text))).rows().collect::<Vec<_>>();
    assert_eq!(["超时", "payment", "café"].map(rows), [vec![0, 1], vec![1], vec![3]]);
}

#[test]
fn an_id_in_a_regular_expression_reads_only_the_pages_that_may_contain_it() {
    let (id, page) = (&DIGEST[3..35], PAGE_ROWS as usize);
    let mut texts = Vec::from_iter((0..12 * page).map(|n| format!("trace={n:032x}")));
    texts[page] = format!("trace={id}");
    texts[3 * page] = format!("sha={DIGEST}");
    texts[5 * page] = format!("req{id}");
    let (reader, regex) = (shard_of(&texts), ::regex::Regex::new(id).unwrap());
    let rows = reader.among_all(reader.narrow(&Predicate::Text(TextTest::Regex(regex))));
    let mut pages = Vec::from_iter(rows.rows().map(|row| row / PAGE_ROWS));
    pages.dedup();
    assert_eq!(pages, [1, 3, 5]);
}
