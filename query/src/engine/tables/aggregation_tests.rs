//! Compares aggregations with a simple computation over random records, in every state of the
//! store.

use std::collections::BTreeMap;

use needle_storage::model::{Severity, Tenant, Value};
use proptest::prelude::*;

use crate::tests::test_store::{Row, SECOND, START, TestStore, any_row, texts};
use crate::{AggregateRequest, Query, Table};

/// Functions with their fields, the fields to group by, and the width of a bucket in seconds.
type PipeParts = (Vec<(&'static str, &'static str)>, Vec<&'static str>, Option<u64>);

fn any_pipe() -> impl Strategy<Value = PipeParts> {
    let functions = [
        ("count", ""),
        ("count", "http.route"),
        ("rate", ""),
        ("distinct", "http.route"),
        ("distinct", "trace"),
        ("sum", "code"),
        ("avg", "code"),
        ("min", "mixed"),
        ("max", "code"),
        ("sum", "duration"),
        ("avg", "duration"),
        ("p50", "duration"),
        ("p99", "duration"),
        ("p90", "code"),
    ];
    // Functions of one field have a fast path.
    let of_one = |field| {
        let all = ["sum", "avg", "min", "max"].map(|function| (function, field));
        prop::sample::subsequence([&all[..], &[("count", "")]].concat(), 1..4)
    };
    let any = prop::sample::subsequence(functions.to_vec(), 1..4);
    let functions = prop_oneof![3 => any, 1 => of_one("code"), 1 => of_one("duration")];
    let by = prop::sample::subsequence(
        vec!["service", "level", "kind", "http.route", "code", "status", "trace", "host.name"],
        0..3,
    );
    (functions, by, prop::option::of(prop::sample::select(&[7_u64, 60, 3600][..])))
}

fn written((functions, by, every): &PipeParts) -> String {
    let functions = functions
        .iter()
        .map(|(function, field)| format!("{function}({field})"))
        .collect::<Vec<_>>()
        .join(", ");
    let by = if by.is_empty() { String::new() } else { format!(" by {}", by.join(", ")) };
    let every = every.map_or_else(String::new, |seconds| format!(" every {seconds}s"));
    format!("| {functions}{by}{every}")
}

fn text_of(row: &Row, field: &str) -> Option<String> {
    let level = |row: &Row| {
        Some(Severity(row.severity).level().to_owned())
            .filter(|level| !row.span && !level.is_empty())
    };
    match field {
        // OTLP names a service without a name like this.
        "service" => {
            Some(if row.service.is_empty() { "unknown_service" } else { row.service }.to_owned())
        }
        "level" => level(row),
        "kind" => Some(if row.span { "span" } else { "log" }.to_owned()),
        "status" => {
            row.span.then(|| ["unset", "ok", "error"][usize::from(row.severity % 3)].to_owned())
        }
        "trace" => (row.trace > 0).then_some(format!("{:02x}", row.trace).repeat(16)),
        "host.name" => Some(format!("h{}", row.trace)),
        "code" => Some(row.attribute("code").map_or_else(|| "200".to_owned(), Value::text)),
        key => row.attribute(key).map(Value::text),
    }
}

fn number_of(row: &Row, field: &str) -> Option<f64> {
    match field {
        "duration" => row.span.then_some(row.duration_ns as f64),
        "code" => Some(if let Some(Value::Int(code)) = row.attribute("code") {
            *code as f64
        } else {
            200.0
        }),
        key => match row.attribute(key)? {
            Value::Int(number) => Some(*number as f64),
            Value::Double(number) => Some(*number).filter(|number| !number.is_nan()),
            Value::String(text) => text.parse().ok().filter(|number: &f64| number.is_finite()),
            _ => None,
        },
    }
}

/// Whether all numbers of a field are integers. Then their sums, minimums and maximums are
/// integers, too.
fn is_whole(field: &str, rows: &[Row]) -> bool {
    let mut values = rows.iter().filter_map(|row| row.attribute(field)).peekable();
    matches!(field, "duration" | "code")
        || (values.peek().is_some() && values.all(|value| matches!(value, Value::Int(_))))
}

/// The result of a function for the rows of a group, as text.
fn measured(function: &str, field: &str, rows: &[&Row], is_whole: bool, seconds: f64) -> String {
    let mut numbers: Vec<f64> = rows.iter().filter_map(|row| number_of(row, field)).collect();
    numbers.sort_by(f64::total_cmp);
    let double = |number: Option<f64>| {
        number.map_or_else(|| "none".to_owned(), |number| format!("{number:.6e}"))
    };
    let whole = |number: Option<f64>| match number {
        Some(number) if is_whole => (number as i64).to_string(),
        number => double(number),
    };
    let sum = (!numbers.is_empty()).then(|| numbers.iter().sum::<f64>());
    let values = rows.iter().filter_map(|row| text_of(row, field));
    match function {
        "count" if field.is_empty() => rows.len().to_string(),
        "count" => values.count().to_string(),
        "rate" => double(Some(rows.len() as f64 / seconds)),
        "distinct" => values.collect::<std::collections::BTreeSet<_>>().len().to_string(),
        "sum" => whole(sum),
        "avg" => double(sum.map(|sum| sum / numbers.len() as f64)),
        "min" => whole(numbers.first().copied()),
        "max" => whole(numbers.last().copied()),
        percentile => double(percentile_of(
            &numbers,
            percentile[1..].parse::<f64>().expect("a number") / 100.0,
        )),
    }
}

/// Interpolates linearly between the two nearest values.
fn percentile_of(sorted: &[f64], share: f64) -> Option<f64> {
    let place = share * (sorted.len().checked_sub(1)? as f64);
    let (below, above) = (sorted[place.floor() as usize], sorted[place.ceil() as usize]);
    Some(below + (above - below) * place.fract())
}

/// The expected rows of the result, in any order.
fn expected_rows(rows: &[Row], (functions, by, every): &PipeParts) -> Vec<Vec<String>> {
    let mut groups: BTreeMap<Vec<String>, Vec<&Row>> = BTreeMap::new();
    if by.is_empty() && every.is_none() {
        groups.insert(Vec::new(), Vec::new());
    }
    for row in rows {
        let time = every.map(|seconds| {
            ((START / SECOND + row.second) / seconds * seconds * SECOND).to_string()
        });
        let values =
            by.iter().map(|field| text_of(row, field).unwrap_or_else(|| "none".to_owned()));
        groups.entry(time.into_iter().chain(values).collect()).or_default().push(row);
    }
    let (first, last) =
        (rows.iter().map(|row| row.second).min(), rows.iter().map(|row| row.second).max());
    let range = START / SECOND + first.unwrap_or(0)..START / SECOND + last.unwrap_or(0) + 1;
    let with_functions = |(mut group, of_group): (Vec<String>, Vec<&Row>)| {
        let covered = every.map_or(range.clone(), |width| {
            let start = (START / SECOND + of_group[0].second) / width * width;
            start.max(range.start)..range.end.min(start + width)
        });
        let seconds = (covered.end - covered.start) as f64;
        group.extend(functions.iter().map(|(function, field)| {
            measured(function, field, &of_group, is_whole(field, rows), seconds)
        }));
        group
    };
    groups.into_iter().map(with_functions).collect()
}

fn table(store: &TestStore, query: &str) -> Table {
    let parsed = Query::parse(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    let request = AggregateRequest { query: parsed, ..AggregateRequest::default() };
    let table = store.runtime.block_on(store.engine().aggregate(&Tenant::default(), request));
    table.unwrap_or_else(|error| panic!("{query}: {error}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]
    #[test]
    fn aggregations_match_a_simple_computation(
        rows in prop::collection::vec(any_row(), 1..80),
        pipes in prop::collection::vec(any_pipe(), 6),
    ) {
        check_pipes(&rows, &pipes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    #[ignore = "needs soak"]
    fn aggregations_of_many_stores_match_a_simple_computation(
        rows in prop::collection::vec(any_row(), 1..80),
        pipes in prop::collection::vec(any_pipe(), 6),
    ) {
        check_pipes(&rows, &pipes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6))]
    #[test]
    fn calls_with_conditions_and_distinct_values_are_the_same_without_a_plan(
        rows in prop::collection::vec(any_row(), 1..80),
    ) {
        let store = TestStore::of(&rows);
        let calls = [
            "count(where code>=500) / count() as share",
            "max(duration where level:error), sum(duration), count(where -code:200)",
            "distinct(http.route where kind:span), distinct(host.name)",
            "count(where service:none), distinct(missing), avg(duration where service:none)",
        ];
        for (calls, by) in calls.iter().zip(["by service", "every 7s", "by code every 7s", ""]) {
            let query = format!("| {calls} {by}");
            let answer = store.run_in_every_state(|_| texts(&table(&store, &query)));
            assert_eq!(answer, texts(&table(&store, &format!("| set z = 1 {query}"))), "{query}");
        }
    }
}

/// Compares the table of each pipe with a simple computation, in every state of a store.
fn check_pipes(rows: &[Row], pipes: &[PipeParts]) {
    let test_store = TestStore::of(rows);
    for pipe in pipes {
        let query = written(pipe);
        let answer = test_store.run_in_every_state(|_| texts(&table(&test_store, &query)));
        // A step before the aggregation rules out the summaries, and a weight the functions of
        // DataFusion.
        for same in [format!("| set z = 1 {query}"), format!("{query} weight 1")] {
            assert_eq!(answer, texts(&table(&test_store, &same)), "{same}");
        }
        // The minimum of mixed values is an integer if it is one in every group.
        let is_mixed = query.contains("(mixed)");
        let as_doubles = |rows: Vec<Vec<String>>| -> Vec<Vec<String>> {
            let cell = |cell: String| match cell.parse::<f64>() {
                Ok(number) if is_mixed => format!("{number:.6e}"),
                _ => cell,
            };
            rows.into_iter().map(|row| row.into_iter().map(cell).collect()).collect()
        };
        let mut sorted = as_doubles(answer);
        sorted.sort();
        let mut expected = as_doubles(expected_rows(rows, pipe));
        expected.sort();
        assert_eq!(sorted, expected, "{query}");
    }
}

#[test]
fn rows_are_sorted_as_requested_and_always_in_the_same_order() {
    let row = |service, second| Row {
        span: false,
        second,
        service,
        severity: 9,
        text: "x",
        duration_ns: 1,
        trace: 0,
        request: None,
        attributes: Vec::new(),
    };
    let lane = |service, second| Row {
        attributes: vec![("lane", Value::String(service)), ("lap", Value::Int(second))],
        ..row("till", second as u64)
    };
    let rows = ["b", "a", "c", "c"]
        .into_iter()
        .zip([1, 2, 3, 70])
        .map(|(name, second)| lane(name.to_owned(), second))
        .chain([row("till", 71)]);
    let rows: Vec<Row> = rows.collect();
    let test_store = TestStore::of(&rows);
    let answer = |query: &str| texts(&table(&test_store, query));
    let lanes =
        |query: &str| answer(query).into_iter().map(|row| row[0].clone()).collect::<Vec<_>>();
    assert_eq!(
        lanes("| count() by lane"),
        ["c", "a", "b", "none"],
        "the largest first, then by value, those without last"
    );
    assert_eq!(lanes("| count() by lane | sort count, -lane"), ["b", "a", "none", "c"]);
    assert_eq!(lanes("| count() by lane | sort lane desc | limit 2"), ["c", "b"]);
    assert_eq!(lanes("| top 1 lane"), ["c"]);
    assert_eq!(
        lanes("| count(), distinct(kind) by lane"),
        lanes("| count() by lane"),
        "computed in the same order"
    );
    let minutes: Vec<String> =
        answer("| count() every 1m").into_iter().map(|row| row[1].clone()).collect();
    assert_eq!(minutes, ["3", "2"], "by time");
    assert_eq!(answer("nowhere | count()"), [["0"]]);
    assert_eq!(answer("nowhere | count() by lane"), Vec::<Vec<String>>::new());
    assert_eq!(answer("lane:c | rate() by lane every 1m").len(), 2);
    for query in [
        "| count() / 4 as n, sum(lap) - count() by lane every 1m offset 1ns",
        "| count() by lane | set lane = coalesce(lane, 'a0') | sort lane | limit 2",
        "| max(lap) as m by lane | sort -lane | set m = m * 0 | set n = 1 / m | sort m, n",
    ] {
        assert_eq!(
            answer(query),
            answer(&format!("| set z = 1 {query}")),
            "a plan agrees: {query}"
        );
    }
}

#[test]
fn duration_columns_have_the_type_duration() {
    let test_store = TestStore::of(&[]);
    let table = table(&test_store, "| p95(duration), max(code), count()");
    let kinds: Vec<(&str, &str)> =
        table.columns.iter().map(|column| (column.name.as_str(), column.kind.as_str())).collect();
    assert_eq!(kinds, [("p95(duration)", "duration"), ("max(code)", "double"), ("count", "int")]);
}

#[test]
fn a_sum_beyond_64_bits_is_a_double_and_counts_by_time_have_each_time() {
    let row = |second| Row {
        span: false,
        second,
        service: "till",
        severity: 9,
        text: "x",
        duration_ns: 1,
        trace: 0,
        request: None,
        attributes: vec![("big", Value::Int(1 << 62))],
    };
    let answer = |query: &str| {
        let store = TestStore::of(&[1, 2, 3, 4].map(row));
        store.run_in_every_state(|_| texts(&table(&store, query)))
    };
    assert_eq!(answer("| sum(big)"), [["1.844674e19"]]);
    assert_eq!(answer("| count() by time").len(), 4);
}
