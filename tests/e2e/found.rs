//! A search shows what it has found, and the server offers a looser one that finds more.

use std::process::Output;

use serde_json::{Value, json};

use crate::harness::{Server, json_lines, stdout_of};
use crate::otlp::{self, MS};
use crate::reading::on_terminal;

const REQUEST: &str = "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c2";

/// Lines as pino, MongoDB, zap and nginx write them.
fn server() -> Server {
    let server = Server::start();
    let now = otlp::now();
    let many: serde_json::Map<String, Value> =
        (10..50).map(|at| (format!("field{at}"), json!(format!("value{at}")))).collect();
    let lines = [
        json!({"level": 50, "msg": "request errored", "responseTime": 812,
            "req": {"method": "GET", "url": "/cart?id=7"}, "res": {"statusCode": 502},
            "err": {"type": "Error", "message": "connect ECONNREFUSED 10.0.0.7:5432"}}),
        json!({"level": "info", "msg": "Slow query", "attr": many, "err": null,
            "command": format!("{} COLLSCAN {}", "x ".repeat(200), "y ".repeat(200))}),
        json!({"level": "error", "msg": "will fail over", "err": ""}),
        json!({"level": "error", "msg": format!("job failed\n{}Caused by: NullPointerException",
            "\tat a.B.c(B.java:1)\n".repeat(60))}),
    ];
    let lines = (0..).zip(lines).map(|(at, mut line): (u64, Value)| {
        line["time"] = json!((now - (50 - at) * 1000 * MS) / MS);
        line["service"] = json!("checkout-api");
        line["request_id"] = json!(format!("{REQUEST}{at}"));
        line
    });
    server.send_lines(&Vec::from_iter(lines));
    server
}

fn stderr_of(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn each_row_shows_why_it_matched_in_100_columns() {
    let server = server();
    for (query, reason) in [
        ("errored", "ECONNREFUSED"),
        ("econnrefused", "ECONNREFUSED"),
        ("collscan", "COLLSCAN"),
        ("value49", "attr.field49=value49"),
        ("field48 value49 collscan", "attr.field48=value48"),
        ("status:502", "res.statusCode=502"),
        ("duration>500ms", "responseTime=812"),
        ("command:*COLL*", "COLLSCAN"),
        ("NullPointerException", "Caused by: NullPointerException"),
        (&format!("{REQUEST}1"), &format!("request_id={REQUEST}1")),
    ] {
        for command in ["grep", "grep -C 1", "grep -R", "tail --timeout 300ms"] {
            let text = on_terminal(&server, 100, &format!("{command} '{query}' 2>/dev/null"));
            assert!(text.contains(reason), "{command} {query}: {text}");
            assert!(text.lines().all(|line| line.chars().count() <= 100), "{query}: {text}");
        }
    }
}

#[test]
fn only_people_get_rows() {
    let server = server();
    for command in [&["grep", "errored"][..], &["grep", "errored", "-R"], &["grep", "over", "-C1"]]
    {
        let records = json_lines(&stdout_of(&server.cli(&[command, &["--json"]].concat())));
        assert!(!records.is_empty() && records.iter().all(|it| it.get("row").is_none()));
    }
    let journey = format!("/api/v1/journey/{REQUEST}0");
    let row = |rows| {
        server.get(&journey, &[("rows", rows)]).expect(200)["nodes"][0]["logs"][0]["row"].clone()
    };
    assert_eq!(row("true")["pairs"][0]["key"], "err.message");
    assert_eq!(row("false"), Value::Null);
}

#[test]
fn a_looser_search_is_offered_with_its_number_and_an_example() {
    let server = server();
    for (typed, code, offer, example) in [
        ("Exception", 1, "1 record matches within words: try `*Exception*`", "PointerException"),
        ("fail", 0, "1 more record matches within words: try `*fail*`", "job failed"),
        ("responsTime", 1, "in another spelling: try `responsetime`", "responseTime=812"),
        ("method:get", 1, "try `method:GET`", "req.method=GET"),
    ] {
        let output = server.cli(&["grep", typed]);
        let notes = stderr_of(&output);
        assert_eq!(output.status.code(), Some(code), "{typed}");
        assert_eq!(notes.matches(offer).count(), 1, "{typed}: {notes}");
        assert!(notes.contains(example) && !notes.contains("no record matches"), "{notes}");
    }
    assert!(!stderr_of(&server.cli(&["grep", "-cF", "errored"])).contains("has the field"));
    assert!(stderr_of(&server.cli(&["grep", "zebra"])).contains("no record matches at any time"));

    let answer = server.get("/api/v1/search", &[("q", "Exception")]).expect(200);
    let remark = json!({"kind": "looser", "text": answer["notes"][0], "query": "*Exception*"});
    assert_eq!(answer["remarks"], json!([remark]));
}

#[test]
fn a_listed_request_shows_why_it_matched() {
    let server = server();
    let matched = |query| {
        let answer = server.get("/api/v1/journeys", &[("q", query), ("rows", "true")]);
        answer.expect(200)["journeys"][0]["matched"].clone()
    };
    for query in ["status:502", "| where status:502"] {
        assert_eq!(matched(query)["pairs"][0]["key"], "res.statusCode", "{query}");
    }
    assert_eq!(matched("errored")["message"][1], "errored");
    assert_eq!(matched("service:checkout-api"), Value::Null);

    // A key `id` is no request id.
    server.send_lines(&[json!({"msg": "Slow query", "id": 51803})]);
    let counts = server.get("/api/v1/journeys/count", &[("q", "slow")]).expect(200);
    assert_eq!(counts["without_id"], 1, "{counts}");
}

#[test]
fn null_is_a_value_unless_it_has_quotes() {
    let server = server();
    for when in ["in memory", "in a shard"] {
        for (query, bodies) in [
            ("err:null", &["Slow query"][..]),
            ("err:\"null\"", &[]),
            ("err:\"\"", &["will fail over"]),
            ("err!=null", &["will fail over", "request errored"]),
            ("| set a = 1 | where err:null", &["Slow query"]),
        ] {
            let found =
                Vec::from_iter(server.search(query).into_iter().map(|it| it["body"].clone()));
            assert_eq!(found, bodies, "{query} {when}");
        }
        server.flush();
    }
    let notes = stderr_of(&server.cli(&["grep", "| where responseTime is not null"]));
    assert!(notes.contains("`responseTime` is searched for as a word"), "{notes}");
}

#[test]
fn the_flag_fields_has_the_names_of_queries() {
    let server = server();
    let names = "method,path,status,duration,attr.field49,err.message,service";
    let asked = server.search_with(&[("q", "errored"), ("fields", names)]);
    assert_eq!(asked[0]["fields"]["path"], "/cart");
    for command in [&["grep", "--json"][..], &["export"], &["tail", "--json", "--timeout=300ms"]] {
        let output = server.cli(&[command, &["errored", "--fields", names]].concat());
        let printed = &json_lines(&stdout_of(&output))[0];
        for (name, value) in asked[0]["fields"].as_object().unwrap() {
            let text = |value: &Value| value.to_string().replace('"', "");
            assert_eq!(text(&printed[name]), text(value), "{name} in {command:?}");
        }
    }
    let notes = stderr_of(&server.cli(&["export", "--fields", "respnseTime", "-o", "csv"]));
    assert!(notes.contains("did you mean `responseTime`?"), "{notes}");
}

#[test]
fn grep_and_tail_select_alike() {
    let server = server();
    for (flags, count) in [
        (&["-F", "cart?id"][..], 1),
        (&["-F", "collscan"], 0),
        (&["-Fi", "collscan"], 1),
        (&["-E", "errored|Slow"], 2),
        (&["-v", "-e", "errored|Slow"], 2),
    ] {
        let [grep, tail] = [&["grep"][..], &["tail", "--timeout=300ms"]]
            .map(|command| server.cli(&[command, flags, &["--json"]].concat()).stdout);
        assert_eq!(grep.iter().filter(|byte| **byte == b'\n').count(), count, "{flags:?}");
        assert_eq!(grep, tail, "{flags:?}");
    }
    assert_eq!(server.cli(&["tail", "-q", "errored"]).status.code(), Some(0));
    let newest = stdout_of(&server.cli(&["grep", "-l", "-n", "2"]));
    assert_eq!(newest, format!("{REQUEST}2\n{REQUEST}3\n"));
    assert!(stderr_of(&server.cli(&["grep", "-c", "-C2"])).contains("-c ignores -A, -B and -C"));
    assert!(stderr_of(&server.cli(&["grep", "errored|Slow"])).contains("-E 'a|b'"));
}

#[test]
fn one_request_has_the_fields_of_the_matches_and_their_values() {
    let server = server();
    let facets = |parameters: &[(&str, &str)]| {
        let answer = server.get("/api/v1/facets", parameters).expect(200);
        let facets = answer["facets"].as_array().unwrap().iter();
        let written = facets.flat_map(|facet| {
            let values = facet["values"].as_array().unwrap().iter();
            values.map(|it| {
                format!("{}:{}={}", facet["name"], it["value"], it["count"]).replace('"', "")
            })
        });
        Vec::from_iter(written)
    };
    assert_eq!(
        facets(&[("q", "level:info"), ("names", "level,service,trace_id,absent")]),
        ["level:error=3", "level:info=1", "service:checkout-api=1"]
    );
    assert_eq!(facets(&[("names", "level"), ("find", "UE49")]), ["attr.field49:value49=1"]);

    // A status code has the count of its condition, whichever key holds it.
    let mut span = otlp::span(&[7; 16], "GET /cart", otlp::now(), otlp::now());
    span.attributes = vec![otlp::text_attribute("http.response.status_code", "502")];
    let spans = serde_json::to_vec(&otlp::traces(vec![otlp::spans_of("web", vec![span])]));
    server.post("/v1/traces", "application/json", spans.unwrap()).expect(200);
    server.send_lines(&[json!({"msg": "handled", "status": 502})]);
    assert_eq!(facets(&[("names", "status")]), ["status:502=3"]);
    assert_eq!(stdout_of(&server.cli(&["grep", "-c", "status:502"])), "3\n");
}
