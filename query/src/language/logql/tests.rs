//! The answers of translations are tested with the cases in `tests/support/grafana`.

use super::*;
use crate::language::foreign::Place;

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
