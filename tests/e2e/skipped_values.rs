//! Tests that steps read values as conditions do, and that a note names the values they skip.

use serde_json::{Value, json};

use crate::harness::Server;
use crate::search::START;

/// The records of a service, a query for them, its rows, and a part of its notes.
const CASES: [(&str, &str, &str, &str); 39] = [
    (r#"[{"t":5},{"t":"12s"}]"#, "| sum(t + t)", "[[10]]", "1 value of `t` was skipped"),
    (r#"[{"t":0},{"t":"12s"}]"#, "| max(t / 1s)", "[[12.0]]", "1 value of `t` was skipped"),
    (
        r#"[{"t":5},{"t":"12s"}]"#,
        "| set y = t * 2 | sum(y)",
        "[[10]]",
        "1 value of `t` was skipped",
    ),
    (r#"[{"t":"5"},{"t":"12s"}]"#, "| max(abs(t))", "[[5]]", "1 value of `t` was skipped"),
    (r#"[{"t":"1s"},{"t":"2s"}]"#, "| sum(t * 2)", "[[null]]", "duration() reads it"),
    (r#"[{"t":"1s"},{"t":"2s"}]"#, "| sum(duration(t) * 2)", "[[6000000000]]", ""),
    (r#"[{"t":"1s"},{"t":"2s"}]"#, "| sum(t + 1s)", "[[5000000000]]", ""),
    (r#"[{"t":5},{"t":"x"},{}]"#, "| max(coalesce(t, 0))", "[[5]]", "1 value of `t` was skipped"),
    (r#"[{"t":5},{"t":"x"}]"#, "| set y = coalesce(t, 0) | sum(y)", "[[5]]", "1 value of `y` was"),
    (r#"[{"w":5},{"w":7},{"w":7}]"#, "| count() by w | max(w)", "[[7]]", ""),
    (r#"[{"w":5},{"w":"x"}]"#, "| top 2 w | sum(w)", "[[5]]", "1 value of `w` was skipped"),
    (r#"[{"e":1},{"e":""}]"#, "| sum(e), max(e * 2)", "[[1,2]]", ""),
    (r#"[{"k":9},{"k":"x"}]"#, "| count() | append (k>3 | count())", "[[2],[1]]", "1 value of `k`"),
    (
        r#"[{"g":"a"},{"g":"c"},{"g":"c"},{"g":"c"},{"g":"b"},{"g":"b"}]"#,
        "| count() | append (g:* | count() by g)",
        r#"[[6,null],[3,"c"],[2,"b"],[1,"a"]]"#,
        "",
    ),
    (r#"[{"status":"ok","http.status_code":503}]"#, "status:503 | count()", "[[1]]", ""),
    (r#"[{"status":"ok","http.status_code":503}]"#, "status!=503 | count()", "[[0]]", ""),
    (r#"[{"status":"ok","http.status_code":503}]"#, "status:5xx | count()", "[[1]]", ""),
    (r#"[{"status":"ok"}]"#, "status>=500 | count()", "[[0]]", "1 value of `status` was"),
    ("[{},{}]", "| sum(timestamp)", "[[null]]", "`sum` has skipped times"),
    (r#"[{"cart":[{"p":1},{"p":5}]}]"#, "| count() by cart.p", r#"[["1",1]]"#, "expand cart"),
    (r#"[{"box":[{"p":1},{"p":5}]}]"#, "| expand box | sum(box.p)", "[[6]]", ""),
    (
        r#"[{"order":7,"m":9},{"order":7,"m":"x"}]"#,
        "| where same(order, m>5) | count()",
        "[[2]]",
        "1 value of `m` was skipped",
    ),
    (r#"[{"x":5},{"x":"n/a"}]"#, "| count() weight x", "[[5]]", "1 value of `x` was skipped"),
    (r#"[{"b":"x","a":"y"}]"#, "| where a < b | count()", "[[0]]", "write `$b`"),
    (r#"[{"rt":2000,"elapsed_ms":200}]"#, "| where rt > elapsed_ms | count()", "[[0]]", "$b"),
    (r#"[{"duration":120}]"#, "| avg(duration)", "[[null]]", "attr.duration"),
    (r#"[{"qt":"12s"},{"qt":"900ms"}]"#, "| max(qt)", "[[12000000000]]", ""),
    (
        r#"[{"qt":"900ms"},{"qt":"12s"}]"#,
        "| sort -qt | limit 1 | count() by qt",
        r#"[["12s",1]]"#,
        "",
    ),
    (r#"[{"qt":"12s"},{"qt":3}]"#, "| max(qt)", "[[3]]", "1 value of `qt` was skipped"),
    (r#"[{"elapsed_ms":1500}]"#, "| max(elapsed_ms) as m | where m>1s", "[[1500]]", ""),
    (
        r#"[{"created":"2026-01-05T09:00:00Z","done":"2026-01-05T09:00:02Z"}]"#,
        "| set d = done - created | max(d)",
        "[[2000000000]]",
        "",
    ),
    (r#"[{"items":[{"p":1},{"p":5}]}]"#, "| sum(items.p)", "[[1.0]]", "expand"),
    (r#"[{"data":[]}]"#, "| where length(data)>0 | count()", "[[1]]", "1 value of `data`"),
    (
        r#"[{"msg":"client 1.10 ok"},{"msg":"client 1.1 ok"}]"#,
        "| parse 'client <v> ok' | count() by v | count()",
        "[[2]]",
        "",
    ),
    (r#"[{"ip":"10.0.0.9"}]"#, "ip:10.0.0.0/24 | count()", "[[0]]", "subnet"),
    ("[{},{}]", "| count(*)", "[[2]]", ""),
    (r#"[{"n":1},{"n":"x"},{"n":true},{}]"#, "| sum(n)", "[[1]]", "2 values of `n` were skipped"),
    (r#"[{"n":9},{"n":"x"},{"n":"y"}]"#, "n>5 | count()", "[[1]]", "2 values of `n` were skipped"),
    (
        r#"[{"p":"/a%20b+?q=%C3%A9+c%zz"}]"#,
        "| set d = url_decode(p) | count() by d",
        r#"[["/a b+?q=é c%zz",1]]"#,
        "",
    ),
];

fn send(server: &Server, service: &str, records: &str) {
    let records: Vec<Value> = serde_json::from_str(records).unwrap();
    let lines = (0..).zip(records).map(|(place, record)| {
        let mut line = json!({"ts": START + place, "service": service, "msg": "done"});
        line.as_object_mut().unwrap().extend(record.as_object().unwrap().clone());
        line
    });
    server.send_lines(&Vec::from_iter(lines));
}

fn sql(server: &Server, statement: &str) -> Value {
    let body = json!({"query": statement}).to_string();
    server.post("/api/v1/sql", "application/json", body).expect(200)
}

#[test]
fn a_step_uses_a_value_or_says_why_not() {
    let server = Server::start();
    for (number, (records, ..)) in CASES.into_iter().enumerate() {
        send(&server, &format!("s{number}"), records);
    }
    for state in ["in memory", "flushed"] {
        for (number, (_, steps, rows, note)) in CASES.into_iter().enumerate() {
            let query = format!("service:s{number} {steps}");
            let answer = server.get("/api/v1/aggregate", &[("q", &query)]).expect(200);
            assert_eq!(answer["rows"].to_string(), rows, "{query} {state}");
            let notes = answer.get("notes").map(Value::to_string).unwrap_or_default();
            let fits = notes.contains(note) && note.is_empty() == notes.is_empty();
            assert!(fits, "{query} {state}: {notes}");
        }
        server.flush();
    }
    let refused = server.get("/api/v1/search", &[("q", "| where isnull(amount)")]).expect(400);
    assert!(refused.to_string().contains("isnull"), "{refused}");
}

#[test]
fn each_route_says_what_its_condition_skips() {
    let server = Server::start();
    send(&server, "till", r#"[{"n":4,"request_id":"req-1"},{"n":"x","level":"error"}]"#);
    let routes = "search count histogram patterns journeys services fields latency compare errors";
    let start = START.to_string();
    for route in routes.split(' ').chain(["why"]) {
        let parameters = [("q", "n>1"), ("start", &start)];
        let answer = server.get(&format!("/api/v1/{route}"), &parameters).expect(200);
        assert!(answer["notes"].to_string().contains("1 value of `n` was"), "{route}: {answer}");
    }
}

#[test]
fn lists_of_values_say_that_they_count_the_first_member() {
    let server = Server::start();
    send(&server, "till", r#"[{"items":[{"p":1},{"p":5}]}]"#);
    let values = server.get("/api/v1/fields/items.p/values", &[]).expect(200);
    let histogram = server.get("/api/v1/histogram", &[("by", "items.p")]).expect(200);
    for answer in [values, histogram] {
        assert!(answer["notes"].to_string().contains("only the first `items.p`"), "{answer}");
    }
}

#[test]
fn sql_counts_the_texts_among_numbers() {
    let server = Server::start();
    send(&server, "till", r#"[{"n":4},{"n":"x"},{"n":"y"},{}]"#);
    let answer = sql(&server, "SELECT sum(n) FROM logs");
    assert_eq!(answer["rows"], json!([[4]]));
    assert!(answer["notes"].to_string().contains("2 values of `n` were skipped"), "{answer}");
}

#[test]
fn sql_says_which_values_a_name_leaves_out() {
    let server = Server::start();
    send(&server, "till", r#"[{"items":[{"p":1},{"p":5}],"duration_ns":7},{"took_ms":2}]"#);
    for (column, sum, note) in [
        ("\"items.p\"", 1, "only the first `items.p`"),
        ("duration_ns", 7, "needle.duration"),
        ("\"needle.duration\"", 2_000_007, ""),
    ] {
        let answer = sql(&server, &format!("SELECT sum({column}) FROM logs"));
        assert_eq!(answer["rows"], json!([[sum]]), "{column}");
        let notes = answer.get("notes").map(Value::to_string).unwrap_or_default();
        assert!(notes.contains(note) && note.is_empty() == notes.is_empty(), "{column}: {notes}");
    }
}

#[test]
fn a_search_and_a_table_compute_with_the_same_values() {
    let server = Server::start();
    send(&server, "till", r#"[{"t":5},{"t":"12s"}]"#);
    let query = "| set y = t * 2 | where y>1";
    let table = server.get("/api/v1/aggregate", &[("q", &format!("{query} | count()"))]);
    assert_eq!(table.expect(200)["rows"], json!([[1]]));
    assert_eq!(server.search(query).len(), 1);
}

#[test]
fn is_distinct_from_binds_closer_than_and() {
    let server = Server::start();
    send(&server, "till", r#"[{"a":true,"b":false},{"a":false,"b":false},{"a":false,"b":true}]"#);
    for (condition, count) in [
        ("a IS DISTINCT FROM true AND b", 1),
        ("a IS NOT DISTINCT FROM true OR b", 2),
        ("service IS DISTINCT FROM 'x' AND b", 1),
    ] {
        let answer = sql(&server, &format!("SELECT count(*) FROM logs WHERE {condition}"));
        assert_eq!(answer["rows"], json!([[count]]), "{condition}");
    }
}
