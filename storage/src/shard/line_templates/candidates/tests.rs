use proptest::prelude::*;
use proptest::sample::select;
use regex::Regex;

use super::*;
use crate::model::message::WHOLE_BODY;
use crate::model::{LogRow, LogsBuilder, UnixNanos, Value, ValueKind};
use crate::predicate::{Predicate, RequiredColumns, TextTest};
use crate::shard::tests::opened;
use crate::shard::{Projection, ShardReader};

/// Values as loggers write them.
#[rustfmt::skip]
const VALUES: [&str; 20] = [
    "12", "-7", "1.5", "1.50", "1e21", "true", "null", "[1, 2]", "[1,2]", r#"["ab"]"#, "{}",
    r#""ab""#,
    r#""Ab 12""#, r#""a\nb""#, r#""a\"b""#, r#""a\/b""#, r#""\u003cb""#, r#""\u00e4b""#, r#""äb""#,
    r#""b:1""#,
];

/// The parts of the expressions that are searched.
#[rustfmt::skip]
const PARTS: [&str; 26] = [
    "a", "b", "n", "u00", "1", "2", "50", r"\d", r"\d+", r"\w{2}", "[a-c]", ".", ".*", ":", ",",
    " ", "\"", r"\\", "/", r"\b", "^", "$", "|", r"\}", "e", "(?i)ä",
];

/// Logs with a time, a message, and two members.
fn shard(rows: &[[&str; 2]]) -> ShardReader {
    let mut logs = LogsBuilder::with_capacity(0);
    for (second, [one, other]) in (10..).zip(rows) {
        let members = format!(r#""k":{one},"x":{{"y{}":{other}}}"#, second % 9);
        let line = format!(r#"{{"t":"00:00:{second}Z","m":"done",{members}}}"#);
        for (key, json) in [("k".to_owned(), one), (format!("x.y{}", second % 9), other)] {
            logs.attributes().push(&key, &Value::from_json(json).unwrap());
        }
        logs.append(&LogRow {
            timestamp: UnixNanos(second * 1_000_000_000),
            body: Some((ValueKind::String, "done")),
            app_line: Some(&line),
            message_place: Some(WHOLE_BODY),
            ..LogRow::default()
        });
    }
    opened(Signal::Logs, logs.finish())
}

/// The rows that a read passes on, and those of them that match.
fn read(reader: &ShardReader, search: &Predicate, wanted: Projection<'_>) -> [Vec<u32>; 2] {
    let [mut passed, mut matching] = [Vec::new(), Vec::new()];
    let read = reader.read(&reader.all(), wanted, &mut |view, numbers| {
        passed.extend(numbers);
        let rows = (0..view.len()).filter(|row| search.matches(view, *row));
        matching.extend(rows.map(|row| numbers[row]));
        Ok(true)
    });
    read.unwrap();
    [passed, matching]
}

fn regex(expression: &str) -> Predicate {
    Predicate::Text(TextTest::Regex(Regex::new(expression).unwrap()))
}

#[test]
fn only_the_lines_with_a_matching_value_are_put_together() {
    let reader = shard(&[["12", "true"], ["1.5", r#""ab""#], ["-7", "null"], ["3", r#""a\nb""#]]);
    for (expression, candidates, matching) in [
        (r"[a-c]{2}", vec![1, 3], vec![1]),
        (r"-\d", vec![2, 3], vec![2]),
        (r"\d2Z", vec![2, 3], vec![2]),
    ] {
        let search = regex(expression);
        let columns = RequiredColumns::of(&search);
        let pattern = ValuePattern::of(&search).unwrap();
        let found = read(&reader, &search, Projection::Candidates(&columns, &pattern));
        assert_eq!(found, [candidates, matching], "{expression}");
    }
}

fn any_search() -> impl Strategy<Value = Predicate> {
    let word =
        || select(&["ab", "b", "nb", "12", "50", "äb", "y1", "done"][..]).prop_map(String::from);
    prop_oneof![
        6 => prop::collection::vec(select(&PARTS[..]), 1..5).prop_map(|it| regex(&it.concat())),
        1 => word().prop_map(|word| Predicate::Text(TextTest::Word(word))),
        1 => [word(), word()].prop_map(|words| Predicate::Text(TextTest::Phrase(words.into()))),
    ]
}

proptest! {
    #[test]
    fn each_matching_row_is_a_candidate(
        rows in prop::collection::vec([select(&VALUES[..]), select(&VALUES[..])], 1..30),
        searches in prop::collection::vec(prop::collection::vec(any_search(), 1..3), 12),
    ) {
        let reader = shard(&rows);
        for search in searches.into_iter().map(Predicate::Or) {
            let Some(pattern) = ValuePattern::of(&search) else { continue };
            let columns = RequiredColumns::of(&search);
            let [_, found] = read(&reader, &search, Projection::Candidates(&columns, &pattern));
            let [_, expected] = read(&reader, &search, Projection::Records);
            prop_assert_eq!(found, expected, "{:?} by {:?}", search, pattern.regex);
        }
    }
}
