//! Tests the values that SQL statements compute with: mixed types, large integers, the names of the
//! query language, and JSON.

use super::tests::answer;
use super::*;
use crate::tests::name_tests::{CAPITALISED_KEYS, log, span};
use crate::tests::test_store::{Row, TestStore, texts};

/// Checks the results of statements. Rows are separated by `;`, and cells by `,`.
fn check(store: &TestStore, cases: &[(&str, &str)]) {
    let wrong = cases.iter().filter_map(|(statement, expected)| {
        let rows = answer(&store.source(), &Executor::new(64 << 20), statement).map(|table| {
            texts(&table).iter().map(|row| row.join(",")).collect::<Vec<_>>().join(";")
        });
        (rows.as_deref().ok() != Some(expected)).then(|| format!("{statement}: {rows:?}"))
    });
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn store_of(key: &'static str, values: &[&str]) -> TestStore {
    TestStore::of(&values.iter().map(|json| log(key, json)).collect::<Vec<_>>())
}

#[test]
fn a_key_with_capitals_is_read_as_it_is_written() {
    let rows_of = |key| [log(key, "503"), log(key, "200")];
    let mut all = Vec::from_iter(CAPITALISED_KEYS.into_iter().flat_map(rows_of));
    all.push(log("path", "\"/other\""));
    let store = TestStore::of(&all);
    for key in CAPITALISED_KEYS {
        let statement = format!(r#"SELECT "{key}", "{key}" + 1 FROM logs WHERE "{key}" > 500"#);
        check(&store, &[(&statement, "503,504")]);
    }
    let store = TestStore::of(&[log("Path", "\"/cart\""), log("path", "\"/other\"")]);
    check(&store, &[(r#"SELECT count(*) FROM logs WHERE "Path" = '/cart'"#, "1")]);
    let store = TestStore::of(&[log("Status", "503"), log("http.status_code", "503")]);
    check(
        &store,
        &[(r#"SELECT count(*), sum("Status") FROM logs WHERE "Status" = 503"#, "2,1006")],
    );
}

#[test]
fn a_mixed_value_is_a_number_where_a_number_is_needed() {
    let store = store_of("b", &["9", "\"-\"", "100", "null", "2000", "\"NaN\""]);
    check(
        &store,
        &[
            (
                "SELECT max(b), min(b), sum(b), count(b), count(DISTINCT b) FROM logs",
                "2000,9,2109,4,4",
            ),
            ("SELECT b FROM logs ORDER BY b", "9;100;2000;-;none;none"),
            ("SELECT b AS x FROM logs ORDER BY x DESC NULLS LAST LIMIT 4", "2000;100;9;-"),
            (
                "SELECT b, count(*) FROM logs GROUP BY b ORDER BY 1 DESC",
                "none,2;2000,1;100,1;9,1;-,1",
            ),
            ("SELECT count(*) FROM logs WHERE b > 10 * 5", "2"),
            ("SELECT count(*) FROM logs WHERE b BETWEEN 1 AND 50 + 50 OR b IN (2000, 1)", "3"),
            ("SELECT count(*) FROM logs WHERE b = '-' OR b LIKE '20%' OR length(b) = 1", "3"),
            ("SELECT count(*) FROM logs WHERE b + 1 > 0 AND b LIKE '20%' AND lower(b) != 'x'", "1"),
            ("SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY b) FROM logs", "1.000000e2"),
            (
                "SELECT percentile_cont(b, 0.5), avg(attributes['b']) FROM logs",
                "1.000000e2,7.030000e2",
            ),
            (
                "SELECT max(-b), max(abs(b)), sum(coalesce(b, 1)), max(sqrt(b)) > 44 FROM logs",
                "-9,2000,2112,true",
            ),
            (
                "SELECT sum(CASE WHEN b != '9' THEN b END), max(nullif(b, '-')) FROM logs",
                "2100,2000",
            ),
            ("WITH t AS (SELECT b AS x FROM logs) SELECT max(x), sum(x * 2) FROM t", "2000,4218"),
            ("SELECT max(b + 0) FROM (SELECT b FROM logs UNION ALL SELECT b FROM logs)", "2000"),
            ("SELECT b FROM logs WHERE b = (SELECT max(b) FROM logs)", "2000"),
            ("SELECT count(*) FROM logs l JOIN logs m ON l.b < m.b", "3"),
            (
                "SELECT count(*) FROM logs l WHERE EXISTS (SELECT 1 FROM logs m WHERE m.b = l.b \
                 AND m.b * 2 > 20)",
                "2",
            ),
            (
                "SELECT b, rank() OVER (ORDER BY b) FROM logs WHERE b > 0 ORDER BY 2",
                "9,1;100,2;2000,3",
            ),
            ("SELECT first_value(b ORDER BY b), max(CAST(b AS TEXT)) FROM logs", "9,9"),
            ("SELECT upper(b), sum(b), max(b * b) FROM logs WHERE b < 10 GROUP BY 1", "9,9,81"),
            (
                "SELECT approx_median(b) > 9, approx_percentile_cont(b, 0.5) > 9, median(b) > 9, \
                 stddev(b) > 9, corr(b, b) > 0, sum(b) FROM logs",
                "true,true,true,true,true,2109",
            ),
            ("SELECT approx_percentile_cont(0.5) WITHIN GROUP (ORDER BY b) > 9 FROM logs", "true"),
            (
                "SELECT round(b) > 9, floor(b) > 9, ceil(b) > 9, ln(b) > 1, b % 3 FROM logs WHERE \
                 b = 100",
                "true,true,true,true,1",
            ),
            ("SELECT sum(b) OVER (ORDER BY b) FROM logs WHERE b > 0 ORDER BY b", "9;109;2109"),
            ("SELECT DISTINCT b FROM logs WHERE b > 0 ORDER BY b", "9;100;2000"),
            ("SELECT b || '!' FROM logs WHERE b = 9", "9!"),
        ],
    );
    let table = answer(&store.source(), &Executor::new(1 << 20), "SELECT sum(b), max(b) FROM logs");
    let columns = table.expect("a table").columns;
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    assert_eq!(names, ["sum(logs.b)", "max(logs.b)"]);
}

#[test]
fn null_does_not_change_the_type_of_a_key() {
    check(
        &store_of("b", &["9", "null", "100", "null"]),
        &[(
            "SELECT arrow_typeof(max(b)), count(b), count(*) FILTER (WHERE b IS NULL) FROM logs",
            "Int64,2,2",
        )],
    );
}

#[test]
fn integers_stay_exact_beside_other_values() {
    let ids = ["1234567890123456789", "1234567890123456790", "\"-\""];
    let find = ("SELECT uid FROM logs WHERE uid = 1234567890123456789", "1234567890123456789");
    check(&store_of("uid", &ids), &[find, ("SELECT max(uid) FROM logs", "1234567890123456790")]);
    let others = ["1.5", "\"18446744073709551615\"", "\"18446744073709551614\""];
    let unsigned = ("SELECT count(*) FROM logs WHERE uid = 18446744073709551615", "1");
    check(&store_of("uid", &[ids, others].concat()), &[find, unsigned]);
    check(&store_of("b", &["1", "\"1.5\"", "\"x\""]), &[("SELECT sum(b) FROM logs", "2.500000e0")]);
}

#[test]
fn a_sum_does_not_wrap_around() {
    let large = "9000000000000000001";
    check(
        &store_of("v", &[large, large, "-9000000000000000000"]),
        &[
            ("SELECT sum(v) FROM logs", "9000000000000000002"),
            ("SELECT sum(v) FILTER (WHERE v > 0), count(*) FROM logs", "1.800000e19,3"),
            ("SELECT v > 0, sum(v) FROM logs GROUP BY 1 HAVING sum(v) > 0", "true,1.800000e19"),
            ("SELECT sum(v) OVER () FROM logs WHERE v > 0 LIMIT 1", "1.800000e19"),
            ("SELECT sum(DISTINCT v), sum(v) / 4 FROM logs", "1,2250000000000000000"),
            (
                "SELECT sum(v) FROM logs GROUP BY ROLLUP (service)",
                "9000000000000000002;9000000000000000002",
            ),
        ],
    );
}

#[test]
fn a_position_orders_by_an_expression_of_aggregates() {
    let store = TestStore::of(&[log("n", "1"), Row { service: "till", ..log("n", "2") }]);
    let share = "SELECT service, count(*) FILTER (WHERE n > 1) * 100 / count(*) FROM logs GROUP \
     BY service ORDER BY 2 DESC";
    check(&store, &[(share, "till,100;script,0")]);
}

#[test]
fn the_names_of_the_query_language_are_columns() {
    let store = TestStore::of(&[
        log("status", "500"),
        log("http.status_code", "404"),
        log("took", "\"1.5s\""),
        log("duration", "\"2s\""),
        span(7),
        log("deployment.environment", "\"prod\""),
        log("time", "3"),
    ]);
    check(
        &store,
        &[
            ("SELECT status FROM logs WHERE status >= 400 ORDER BY 1", "404;500"),
            ("SELECT sum(duration) FROM logs WHERE duration > 1000000000", "3500000000"),
            ("SELECT duration FROM spans", "7"),
            (
                r#"SELECT max(env), max("http.response.status_code"), max(msg), max(app)
                 FROM logs"#,
                "prod,404,paid,script",
            ),
            ("SELECT count(*) FROM logs WHERE levelname = 'info' AND app = 'script'", "6"),
            ("SELECT sum(time) FROM logs", "3"),
            ("SELECT DISTINCT status FROM logs CROSS JOIN spans", "unset"),
            ("SELECT max(l.status), max(s.status) FROM logs l CROSS JOIN spans s", "500,unset"),
        ],
    );
}

#[test]
fn the_status_of_a_span_is_its_code_beside_a_number() {
    let with = |key, json| Row { attributes: log(key, json).attributes, ..span(7) };
    let store = TestStore::of(&[
        with("http.response.status_code", "503"),
        with("http.status_code", "\"404\""),
        span(7),
        log("status", "500"),
    ]);
    let of_spans = |condition| format!("SELECT count(*) FROM spans s WHERE {condition}");
    check(
        &store,
        &[
            (&of_spans("status >= 500"), "1"),
            (&of_spans("400 < s.status AND status = 'unset'"), "2"),
            (&of_spans("status IN (404, 1) OR status BETWEEN 500 AND 599"), "2"),
            (&of_spans("EXISTS (SELECT 1 FROM logs WHERE status = 500) AND status = 404"), "1"),
            ("SELECT status FROM logs CROSS JOIN spans WHERE status = 503", "unset"),
            ("SELECT * FROM (SELECT count(*) AS status FROM spans) WHERE status > 2", "3"),
            ("WITH spans AS (SELECT 7 AS status) SELECT * FROM spans WHERE status = 7", "7"),
        ],
    );
    check(&TestStore::of(&[span(7)]), &[(&of_spans("status >= 500"), "0")]);
}

#[test]
fn an_attribute_that_hides_the_durations_of_logs_gets_a_note() {
    let store = TestStore::of(&[log("duration", "12"), log("duration_ms", "2000")]);
    let notes =
        |text| answer(&store.source(), &Executor::new(64 << 20), text).unwrap().notes.texts();
    assert!(notes("SELECT max(duration) FROM logs")[0].contains("use duration_ns"));
    assert!(notes("SELECT max(duration_ns) FROM logs").is_empty());
    check(&store, &[("SELECT max(duration), max(duration_ns) FROM logs", "12,2000000000")]);
}

#[test]
fn functions_read_json() {
    let json = r#"{"a":{"$ref":[7,1.5,"x\"y",true,null]},"n":10}"#;
    let store = TestStore::of(&[Row { text: json, ..log("k", "1") }, log("k", "2")]);
    let each = |function: &str| {
        let calls = (0..6).map(|at| format!("{function}(body, 'a', '$ref', {at})"));
        format!("SELECT {} FROM logs WHERE k = 1", calls.collect::<Vec<_>>().join(", "))
    };
    check(
        &store,
        &[
            (&each("json_get_int"), "7,none,none,none,none,none"),
            (&each("json_get_float"), "7.000000e0,1.500000e0,none,none,none,none"),
            (&each("json_get_str"), "none,none,x\"y,none,none,none"),
            (&each("json_get_bool"), "none,none,none,true,none,none"),
            (&each("json_get_json"), r#"7,1.5,"x\"y",true,null,none"#),
            (&each("json_as_text"), "7,1.5,x\"y,true,none,none"),
            (&each("json_contains"), "true,true,true,true,true,false"),
            (
                "SELECT json_length(body), json_length(body, 'a', '$ref') FROM logs ORDER BY k",
                "2,5;none,none",
            ),
            ("SELECT k FROM logs WHERE json_get(body, 'n') > 9", "1"),
            (
                "SELECT k FROM logs WHERE body -> 'a' -> '$ref' ->> 0 = '7' AND '10' = body ->> \
                 'n'",
                "1",
            ),
            ("SELECT k FROM logs WHERE body ->> 'n' IS NULL", "2"),
            ("SELECT sum((attributes ->> 'k')::int) FROM logs", "3"),
        ],
    );
}
