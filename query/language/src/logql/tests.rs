//! The answers of translations are tested with the cases in `tests/support/grafana`.

use needle_model::FieldCounts;

use super::*;
use crate::foreign::Place;

const TIMES: SampleTimes =
    SampleTimes { first_ns: PLAIN_STEP_NS, step_ns: PLAIN_STEP_NS, count: 2 };

fn translated(text: &str) -> Result<Query, QueryError> {
    let (query, keys) = (LogQl::parse(text)?, KnownKeys::default());
    if query.is_metric() { query.samples(&keys, TIMES) } else { Ok(query.lines(&keys)?.0) }
}

#[test]
fn what_tests_the_stored_record_stands_before_all_steps() {
    for (text, expected) in [
        (r#"{service_name=~".+"} |= "a.b""#, r"kind:log needle.line:/a\.b/"),
        (
            r#"{service_name="a"} | logfmt != "b""#,
            r#"kind:log service:"a" -needle.line:/b/ | extract logfmt as parsed"#,
        ),
        (
            r#"{service_name=~"a|b"} |> "<_> took <_>""#,
            "kind:log service:(a OR b) needle.line:/ took / | where fits(needle.line, '<_> took <_>')",
        ),
        (
            r#"{service_name="a"} | line_format "x" |= "b""#,
            r#"kind:log service:"a" | set body = 'x' | where body:/b/"#,
        ),
        (
            r#"sum by (service_name) (count_over_time({} | detected_level="warn" [5m]))"#,
            r#"kind:log level:"warn" | count() as value by service as service_name every 1m offset 1ns over 5m"#,
        ),
    ] {
        assert_eq!(translated(text).unwrap().text(), expected, "{text}");
    }
}

/// The keys of 10 JSON lines of the service `api`, 10 other lines of `db`, and some older logs.
fn keys_with_forms(older_logs: u64) -> KnownKeys {
    let counts = serde_json::json!({
        "columns": {"service_name": 20 + older_logs},
        "attributes": {"status": {"i": 10}, "took": {"d": 10}},
        "resource": {"app": {"s": 20}},
        "forms": {
            "api": {"json": 10, "json.level=severity_text": 10, "json.time": 10, "json.took=number": 3},
            "db": {"text": 10, "logfmt.level=severity_text": 4},
        },
    });
    KnownKeys::of(serde_json::from_value::<FieldCounts>(counts).unwrap(), true)
}

#[test]
fn a_parser_runs_only_for_the_lines_that_need_it() {
    let keys = keys_with_forms(0);
    for (text, expected) in [
        (r#"{service_name="api"} | json | status="500""#, r#"service:"api" attr.status:"500""#),
        (
            r#"{service_name="api"} | json | __error__="" | level="warn""#,
            r#"service:"api" needle.severity_text:"warn""#,
        ),
        (
            r#"{app="a"} | json | __error__="" | level="warn""#,
            r#"resource.app:"a" needle.line_form:"json" needle.severity_text:"warn""#,
        ),
        (
            r#"{service_name="db"} | logfmt | level="warn""#,
            r#"service:"db" (needle.line_form:"logfmt.level=severity_text" needle.severity_text:"warn")"#,
        ),
        (
            r#"{service_name="api"} | json | took > 0.5 or status == 500"#,
            r#"service:"api" (attr.took>0.5 OR attr.status:500)"#,
        ),
        (
            r#"{service_name="api"} | json | took="1""#,
            r#"service:"api" (attr.took:"1" OR needle.line_form:"json.took=number") | extract json as parsed | where coalesce(parsed.took, attr.took):"1""#,
        ),
        (
            r#"sum by (level) (count_over_time({service_name="api"} | json [1m]))"#,
            r#"service:"api" | count() as value by needle.severity_text as level every 1m offset 1ns"#,
        ),
    ] {
        let query = LogQl::parse(text).unwrap();
        let lines = || query.lines(&keys).map(|(query, _)| query);
        let translated = if query.is_metric() { query.samples(&keys, TIMES) } else { lines() };
        assert_eq!(translated.unwrap().text(), format!("kind:log {expected}"), "{text}");
    }
}

#[test]
fn a_probe_runs_only_if_the_counts_of_the_shards_do_not_decide() {
    for (logs, older_logs, has_probe) in [
        (r#"{service_name="api"} | json"#, 0, false),
        (r#"{service_name="api"} | json"#, 1, true),
        (r#"{app="a"} | json"#, 0, true),
        (r#"{app="a"} | json | __error__="""#, 0, false),
        (r#"{app="a"} | logfmt"#, 0, false),
    ] {
        let query = LogQl::parse(&format!("sum by (status) (rate({logs} [1m]))")).unwrap();
        let mut keys = keys_with_forms(older_logs);
        let probes = query.probes(&keys, TIMES).unwrap();
        assert_eq!(probes.len(), usize::from(has_probe), "{logs}");
        for probe in probes {
            keys.add_probe(probe.text(), vec![(Some("json json.time".to_owned()), 10)]);
        }
        let translated = query.samples(&keys, TIMES).unwrap();
        assert_eq!(translated.text().matches(" | ").count(), 1, "{}", translated.text());
    }
}

#[test]
fn a_query_beyond_a_limit_is_refused() {
    for (text, limit) in [
        (format!("{}vector(1){}", "sum(".repeat(100), ")".repeat(100)), "64 levels"),
        (format!("vector(1){}", " + 1".repeat(100)), "64 levels"),
        (format!("{{}} | {}a=\"b\"", "(".repeat(100)), "64 levels"),
        (format!("{{}} | line_format `{}`", "{{if .a}}".repeat(100)), "64 levels"),
        (format!("{{}}{}", " |= \"a\"".repeat(300)), "256 stages"),
    ] {
        let error = translated(&text).unwrap_err().to_string();
        assert!(error.contains(limit), "{text}: {error}");
    }
}

#[test]
fn the_key_of_a_label_that_is_not_stored_yet_is_guessed() {
    let keys = KnownKeys::default().of_label("http_status_code", Place::Record);
    assert_eq!(keys, ["http_status_code", "http.status_code", "http.status.code"]);
}
