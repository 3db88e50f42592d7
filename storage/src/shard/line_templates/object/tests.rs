use std::collections::BTreeSet;

use arrow::array::{AsArray as _, RecordBatch};
use bytes::Bytes;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use proptest::prelude::*;

use super::super::APP_TEMPLATE_COLUMN;
use super::{LITERALS_COLUMN, PREFIX};
use crate::model::{
    DictionaryView, LogRow, LogsBuilder, ORIGINAL_KEY, Signal, UnixNanos, Value, ValueKind, column,
};
use crate::predicate::{Predicate, RequiredColumns};
use crate::shard::Projection;
use crate::shard::tests::{opened, stored};

/// 2026-11-01T10:00:00Z
const START: u64 = 1_793_527_200_000_000_000;

/// Logs a second apart with the fields of their lines. `msg` is the body, and `time` is dropped.
fn logs_of(lines: &[String]) -> RecordBatch {
    let mut builder = LogsBuilder::with_capacity(0);
    for (line, second) in lines.iter().zip(0..) {
        let mut left = vec![(String::new(), Value::from_json(line).unwrap_or(Value::Empty))];
        let mut body = String::new();
        while let Some((key, value)) = left.pop() {
            match value {
                Value::Map(members) if !members.is_empty() => {
                    left.extend(members.into_iter().map(|(own, it)| (format!("{key}.{own}"), it)));
                }
                value if key == ".msg" => body = value.text(),
                _ if key.is_empty() || key == ".time" => {}
                value => builder.attributes().push(&key[1..], &value),
            }
        }
        builder.append(&LogRow {
            timestamp: UnixNanos(START + second * 1_000_000_000),
            body: Some((ValueKind::String, &body)),
            app_line: Some(line),
            ..LogRow::default()
        });
    }
    builder.finish()
}

/// The different templates in a shard of these lines, and the literals of its rows. It checks that
/// a reader who asks for nothing else gets the lines.
fn stored_form(lines: &[String]) -> (BTreeSet<String>, Vec<String>) {
    stored_form_of(logs_of(lines), lines)
}

fn stored_form_of(logs: RecordBatch, lines: &[String]) -> (BTreeSet<String>, Vec<String>) {
    let shard = opened(Signal::Logs, logs.clone());
    let wanted = RequiredColumns::of(&Predicate::All).with(&[column::APP_LINE]);
    let mut read = Vec::new();
    let visited = shard.read(&shard.all(), Projection::Columns(&wanted), &mut |view, _| {
        read.extend((0..view.len()).map(|row| view.app_line(row).unwrap().to_owned()));
        Ok(true)
    });
    visited.unwrap();
    assert_eq!(read, lines);

    let file = Bytes::from(stored(Signal::Logs, logs).1);
    let mut templates = BTreeSet::new();
    let mut literals = Vec::new();
    for batch in ParquetRecordBatchReaderBuilder::try_new(file).unwrap().build().unwrap() {
        let batch = batch.unwrap();
        let own = DictionaryView::new(&batch[APP_TEMPLATE_COLUMN]);
        templates.extend((0..batch.num_rows()).map(|row| own.get(row).unwrap().to_owned()));
        let texts = batch[LITERALS_COLUMN].as_string::<i32>();
        literals.extend(texts.iter().flatten().map(str::to_owned));
    }
    (templates, literals)
}

#[test]
fn a_template_names_the_source_of_each_member() {
    let line = r#"{"time":"2026-11-01T10:00:00Z","msg":"paid","http":{"status":200},"sum":1e2}"#;
    let (templates, literals) = stored_form(&[line.to_owned()]);
    let template = concat!(
        r#"{object}{"style":{"blanks":false,"ascii":true,"html":false,"slashes":false},"#,
        r#""members":[{"path":["time"],"source":{"text":"\"2026-11-01T{0:clock}Z\""}},"#,
        r#"{"path":["msg"],"source":{"column":"body"}},{"path":["http","status"]},"#,
        r#"{"path":["sum"],"source":"literal"}]}"#
    );
    assert_eq!(Vec::from_iter(templates), [template]);
    assert_eq!(literals, ["1e2,"]);
}

#[test]
fn the_styles_of_loggers_need_no_literals() {
    for line in [
        r#"{"msg": "Zo\u00eb \ud83d\ude00", "tags": ["a, b", "\u00e9\"", {"n": 1}], "x": 7.0}"#,
        r#"{"msg":"a \u003c b \u0026 Zoë\n\u0001","none":null,"empty":{},"list":[]}"#,
        r#"{"msg":"GET \/cart","a":{"b":{"c":true},"d":-1},"paths":["\/a\\"]}"#,
    ] {
        let (templates, literals) = stored_form(&[line.to_owned()]);
        assert!(templates.iter().all(|it| it.starts_with(PREFIX)), "{line}");
        assert_eq!(literals, [""; 0], "{line}");
    }
}

#[test]
fn lines_with_optional_keys_and_nulls_share_a_template() {
    let line = |number: u64| {
        let mut bits = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
        let members = (0..16).filter_map(|key| {
            bits >>= 2;
            let value = ["null", "7", "\"x\""].get(bits as usize & 3)?;
            Some(match key % 2 {
                0 => format!(r#","key{key}":{value}"#),
                _ => format!(r#","part{key}":{{"count":{value}}}"#),
            })
        });
        format!(r#"{{"msg":"done"{}}}"#, String::from_iter(members))
    };
    let (templates, literals) = stored_form(&Vec::from_iter((0..2_000).map(line)));
    assert!(templates.len() < 70, "{}", templates.len());
    assert_eq!(literals, [""; 0]);
}

#[test]
fn only_values_that_no_field_has_are_literals() {
    let line = |number: usize| {
        let quote = if number.is_multiple_of(100) { "\\u0027" } else { "'" };
        format!(r#"{{"msg":"it{quote}s {number}"}}"#)
    };
    let (templates, literals) = stored_form(&Vec::from_iter((0..200).map(line)));
    assert_eq!(templates.len(), 2);
    assert_eq!(literals, [r#""it\u0027s 0","#, r#""it\u0027s 100","#]);
}

/// Objects with repeated keys and rare spellings. Some are cut, or are no valid JSON.
fn any_line() -> impl Strategy<Value = String> {
    let text = r#""([a/<é,}]|\\["\\/n]|\\u00(e9|3c|E9)){0,3}""#;
    let other = r#"-?[0-9]\.[0-9]0?|[0-9]|1e2|null|true|NaN|\{\}|\[1, ?"é"\]|"10:00:0[0-9]"|"#;
    let object = |value: BoxedStrategy<String>| {
        let member = ("a|b|c|msg|time|a\\.b|", ": ?", value);
        let member = member.prop_map(|(key, colon, value)| format!("\"{key}\"{colon}{value}"));
        let members = (prop::collection::vec(member, 0..4), ",|, ");
        members.prop_map(|(members, comma)| format!("{{{}}}", members.join(&comma))).boxed()
    };
    let value = prop_oneof![text, other].prop_recursive(2, 8, 3, object);
    (object(value.boxed()), prop::option::weighted(0.1, 0..40_usize)).prop_map(|(line, end)| {
        end.map_or(line.clone(), |end| line.chars().take(end + 1).collect())
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn every_object_comes_back_byte_for_byte(lines in prop::collection::vec(any_line(), 1..60)) {
        prop_assert!(!stored_form(&lines).0.is_empty());
    }
}

#[test]
fn a_message_that_was_parsed_or_trimmed_is_not_stored_again() {
    for end in ["", "\\n"] {
        let mut builder = LogsBuilder::with_capacity(0);
        let message = |n: u64| format!("INFO said \"hello\" to guest number {}", n * 7_919);
        let line = |n| format!(r#"{{"log":"{}{end}"}}"#, message(n).replace('"', "\\\""));
        for n in 0..300 {
            builder.attributes().push_str(ORIGINAL_KEY, &message(n));
            builder.append(&LogRow {
                timestamp: UnixNanos(n),
                body: Some((ValueKind::String, &message(n)[5..])),
                app_line: Some(&line(n)),
                ..LogRow::default()
            });
        }
        let (templates, literals) =
            stored_form_of(builder.finish(), &Vec::from_iter((0..300).map(line)));
        assert_eq!(templates.len(), 1, "{templates:?}");
        assert!(literals.iter().all(String::is_empty));
    }
}
