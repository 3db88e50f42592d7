use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::lines::tests::joining::sent;
use crate::lines::tests::ways::WAYS;
use crate::lines::tests::{DECODER, logs_of, request};
use crate::settings::IngestSettings;

/// Values of each kind and spelling, and some that are no JSON.
#[rustfmt::skip]
const VALUES: [&str; 36] = [
    "1", "30", "-0", "01", "-", "1.", "1.50", "-0.0", "1e2", "1e999", "1797638000123", "NaN",
    "9223372036854775807", "9223372036854775808", "-9223372036854775809", "true", "truer", "null",
    "[1, 2]", "{}", r#"{"x":1}"#, r#""""#, r#""warn""#, r#""error""#, r#""stdout""#, r#""a\"b""#,
    r#""\q""#, r#""\ud800""#, "\"a\tb\"", r#""2026-12-18T23:59:00.5Z""#, r#""2026-12-18 23:59:00""#,
    r#""2026-12-18 23:59:00 INFO paid\n""#, r#""7f3a9c1e-5d0a-4e55-9a54-0f1f0a3b9c11""#,
    r#""paid request_id=7f3a9c1e""#, r#""KeyError: 4\n  at a (/a.js:1:2)""#, r#""\u001b[31mred""#,
];

/// Each `%` stands for a value.
const LINES: [&str; 14] = [
    r#"{"time":%,"level":%,"msg":%,"request_id":%}"#,
    r#"{"time":%,"level":%,"msg":%,"error":%,"ts":%}"#,
    r#"{"time":%,"level":%,"msg":%}"#,
    r#"{"time": %, "level": %, "msg": %, "a": {"b": %, "c": {"d": %}}, "service": %}"#,
    r#"{"time":%,"a":{"b":%},"a.b":%}"#,
    r#"{"level":%,"level":%,"ExcInfo":%,"trace_id":%}"#,
    r#"{"log":%,"stream":%,"time":%}"#,
    r#"{"message":%,"kubernetes":{"pod_name":%,"namespace_name":%},"host":%}"#,
    r#"{"date":%,"time":%,"status":%,"method":%,"path":%}"#,
    r#"{"m\u0073g":%,"":%}"#,
    r#"{"msg":%,}"#,
    r#"{"msg":%} {"msg":%}"#,
    r#"{"msg":%} and more"#,
    "\tat a.Pay.run(Pay.java:3)",
];

/// A few lines with the keys of at most two loggers. Most of their values are the usual ones.
fn any_lines() -> impl Strategy<Value = Vec<String>> {
    let usual = select(&[VALUES[0], VALUES[22], VALUES[23], VALUES[29], VALUES[32]][..]);
    let value = prop_oneof![3 => usual, 1 => select(&VALUES[..])];
    let line = (0..2_usize, prop::collection::vec(value, 6));
    let loggers = [select(&LINES[..]), select(&LINES[..])];
    (loggers, prop::collection::vec(line, 1..40)).prop_map(|(loggers, lines)| {
        let fill = |line: String, value: &str| line.replacen('%', value, 1);
        let line =
            |(at, values): (usize, Vec<_>)| values.into_iter().fold(loggers[at].into(), fill);
        lines.into_iter().map(line).collect()
    })
}

fn budget() -> DecodeBudget {
    DecodeBudget::new(&IngestSettings::default(), 0)
}

/// Reads a line with a new reader, and returns whether its shape was known.
fn is_known(tree: &ShapeTree, line: &str) -> bool {
    ShapeReader::new(tree).object(line, &mut budget()).unwrap().1.is_some()
}

/// Runs a function while no tree of the process has room for the first step of a line.
fn without_shapes<T>(run: impl FnOnce() -> T) -> T {
    let tree = Arc::new(ShapeTree::default());
    (0..BRANCHES_MAX).for_each(|key| assert!(!is_known(&tree, &format!(r#"{{"{key}":1}}"#))));
    SHAPES.0.iter().for_each(|own| *own.lock().unwrap() = tree.clone());
    let result = run();
    SHAPES.0.iter().for_each(|own| *own.lock().unwrap() = Arc::default());
    result
}

#[test]
fn the_next_request_reads_a_line_by_its_shape() {
    let shapes = Shapes::default();
    let known = |line| is_known(&shapes.of_service(Some("cart")), line);
    assert!(!known(r#"{"a":1,"b":{"c":"x"}}"#));
    assert!(known(r#"{"a":"one","b":{"c":null}}"#));
    assert!(!known(r#"{"a":1}"#));
    assert!(known(r#"{"a":2.5}"#) && known(r#"{"a":1,"b":{"c":true}}"#));
}

#[test]
fn lines_that_all_have_other_keys_fill_no_more_than_a_tree() {
    let shapes = Shapes::default();
    for number in 0..20_000 {
        let tree = shapes.of_service(None);
        is_known(&tree, &format!(r#"{{"a{}":1,"b{number}":2}}"#, number % 30));
        assert!(tree.bytes.load(Ordering::Relaxed) < TREE_BYTES_MAX + SHAPE_BYTES_MAX);
    }

    // They do not keep a usual shape out for long.
    let usual = r#"{"a1":1,"usual":2}"#;
    assert!((0..2_000).any(|_| is_known(&shapes.of_service(None), usual)));
}

#[test]
fn a_line_of_a_known_shape_counts_against_the_limit_of_elements() {
    let tree = ShapeTree::default();
    let line = r#"{"a":1,"b":{"c":2}}"#;
    for elements_max in [3, 3, 2] {
        let mut budget =
            DecodeBudget::new(&IngestSettings { elements_max, ..Default::default() }, 0);
        assert_eq!(ShapeReader::new(&tree).object(line, &mut budget).is_ok(), elements_max == 3);
    }
}

proptest! {
    #[test]
    fn a_shape_gives_the_fields_that_the_parser_gives(lines in any_lines()) {
        let tree = ShapeTree::default();
        for line in &lines {
            let (read, _) = ShapeReader::new(&tree).object(line, &mut budget()).unwrap();
            let parsed = json::object(line, &mut budget()).unwrap();
            prop_assert_eq!(format!("{read:?}"), format!("{parsed:?}"), "{}", line);
        }
    }

    #[test]
    fn shapes_change_no_record(lines in any_lines(), way in 0..WAYS.len()) {
        let pushed = WAYS[way].request(&sent(lines.iter().map(|line| (1, &**line))));
        for request in [request(lines.join("\n").as_bytes()), pushed] {
            let read = || {
                let result = DECODER.decode(&request);
                result.map(|it| (logs_of(&it), it.rejections, it.decoded.has_own_timestamps))
            };
            let expected = format!("{:?}", without_shapes(read));
            for _ in 0..3 {
                prop_assert_eq!(&format!("{:?}", read()), &expected);
            }
        }
    }
}
