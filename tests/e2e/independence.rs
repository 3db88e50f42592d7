//! Checks that other records, the protocol of a record and the aliases of a join change no answer.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::harness::{Process, Server, json_lines, needle, poll, run, stdout_of};

const ID: &str = "7c1b22d0-5e0a-4c3f-9a11-3d2f6b8e9a40";

fn minutes_ago(minutes: i64) -> Timestamp {
    Timestamp::now().checked_sub(SignedDuration::from_mins(minutes)).unwrap()
}

/// The bodies of logs and the names of spans, sorted.
fn texts(records: &[Value]) -> Vec<String> {
    let text = |it: &Value| it.get("name").unwrap_or(&it["body"]).to_string().replace('"', "");
    let mut all = Vec::from_iter(records.iter().map(text));
    all.sort();
    all
}

fn send_otlp_log(server: &Server, resource: &Value, mut log: Value) {
    log["timeUnixNano"] = json!(Timestamp::now().as_nanosecond().to_string());
    let logs = json!({"resource": {"attributes": resource}, "scopeLogs": [{"logRecords": [log]}]});
    server
        .post("/v1/logs", "application/json", json!({"resourceLogs": [logs]}).to_string())
        .expect(200);
}

fn attribute(key: &str, value: &Value) -> Value {
    json!([{"key": key, "value": value}])
}

fn text(text: &str) -> Value {
    json!({"stringValue": text})
}

#[test]
fn an_id_finds_the_attribute_of_its_name_beside_the_records_that_carry_it() {
    let server = Server::start();
    server.send_lines(&[
        json!({"msg": "user", "id": 4711}),
        json!({"msg": "request", "reqId": 4711}),
        json!({"msg": "other"}),
    ]);
    for _ in 0..2 {
        for query in ["id:4711", "id:(4711 OR 4712)", "id IN (4711)", "* | where id:4711"] {
            assert_eq!(texts(&server.search(query)), ["request", "user"], "{query}");
        }
        assert_eq!(texts(&server.search("-id:4711")), ["other"]);
        assert_eq!(texts(&server.search("needle.id:4711")), ["request"]);
        server.flush();
    }
}

#[test]
fn a_request_with_a_number_as_its_id_brings_no_other_old_lines() {
    let server = Server::start();
    let old = minutes_ago(180).to_string();
    server.send_lines(&[
        json!({"msg": "took 2000 ms", "time": old}),
        json!({"msg": "request", "reqId": 2000, "time": old}),
        json!({"msg": "has 2000 rows"}),
    ]);
    let found = json_lines(&stdout_of(&server.cli(&["grep", "2000", "--json"])));
    assert_eq!(texts(&found), ["has 2000 rows", "request"]);
    let counted = json_lines(&stdout_of(&server.cli(&["grep", "2000 | count()", "--json"])));
    assert_eq!(counted[0]["count"], 2);
    let rates = json_lines(&stdout_of(&server.cli(&["grep", "2000 | rate()", "--json"])));
    assert!((rates[0]["rate"].as_f64().unwrap() * 3_600.0 - 1.0).abs() < 0.1, "{rates:?}");
}

#[test]
fn a_tail_finds_a_bare_word_that_is_a_request_id() {
    let server = Server::start();
    server.send_lines(&[json!({"msg": "a walnut"})]);
    let tail = Process::spawn(&mut server.command(&["tail", "walnut"]));
    let wait_for = |text: &str| poll(text, || tail.stdout().contains(text).then_some(()));
    wait_for("a walnut");
    let log = json!({"body": text("paid"), "attributes": attribute("request_id", &text("walnut"))});
    send_otlp_log(&server, &json!([]), log);
    wait_for("paid");
}

/// 60 requests, one a second, from 59 minutes ago on.
fn burst() -> Vec<Value> {
    let first = minutes_ago(59);
    let line = |second: i64| {
        let time = first.checked_add(SignedDuration::from_secs(second)).unwrap().to_string();
        let id = format!("req-{second:010}");
        json!({"time": time, "service": "cart", "msg": "paid", "request_id": id})
    };
    (0..60).map(line).collect()
}

#[track_caller]
fn assert_rates(seconds: f64, command: &dyn Fn(&[&str]) -> String) {
    let of_pipe = json_lines(&command(&["grep", "service:cart | rate()", "--json"]));
    let services = json_lines(&command(&["services", "--json"]));
    let cart = services.iter().find(|service| service["name"] == "cart").unwrap();
    for rate in [&of_pipe[0]["rate"], &cart["request_rate"], &cart["rate"]] {
        let ratio = rate.as_f64().unwrap() * seconds / 60.0;
        assert!((0.9..1.1).contains(&ratio), "{rate} in {seconds} seconds");
    }
}

#[test]
fn a_rate_is_that_of_the_stated_range() {
    let server = Server::start();
    server.send_lines(&burst());
    let since_an_hour =
        |arguments: &[&str]| stdout_of(&server.cli(&[arguments, &["--since", "1h"]].concat()));
    assert_rates(3_600.0, &since_an_hour);
    let filled = since_an_hour(&["grep", "service:cart | count() every 1m fill", "--json"]);
    assert!(json_lines(&filled).len() > 60, "{filled}");

    for minutes in [30, -600] {
        let time = minutes_ago(minutes).to_string();
        server.send_lines(&[json!({"time": time, "service": "mail", "msg": "sent"})]);
        assert_rates(3_600.0, &since_an_hour);
    }
    let ahead = since_an_hour(&["grep", "service:mail | rate() every 1s", "--json"]);
    assert_eq!(json_lines(&ahead)[1]["rate"], 1.0, "{ahead}");
}

#[test]
fn the_range_of_files_has_its_stated_length_or_ends_with_them() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cart.log");
    std::fs::write(&path, String::from_iter(burst().iter().map(|it| format!("{it}\n")))).unwrap();
    for (since, seconds) in [("1h".to_owned(), 3_600.0), (minutes_ago(68).to_string(), 600.0)] {
        let flags = ["--file", path.to_str().unwrap(), "--since", &since];
        assert_rates(seconds, &|it| stdout_of(&run(&mut needle(&[it, &flags].concat()))));
    }
}

#[test]
fn a_mention_is_found_in_every_value_of_every_protocol() {
    let server = Server::start();
    server.send_lines(&[
        json!({"msg": "paid", "request_id": ID}),
        json!({"msg": "json", "id": ID, "tenant": "0af76519-16cd-43dd-8448-eb211c80319c"}),
    ]);
    let none = json!([]);
    let map = json!({"kvlistValue": {"values": attribute("ref", &text(&format!("of\n{ID}")))}});
    for (name, value) in [
        ("attribute", text(ID)),
        ("capitals", text(&ID.to_uppercase())),
        ("list", json!({"arrayValue": {"values": [map]}})),
        ("url", text(&format!("https://shop.example/orders/latest?page=1&ref={ID}"))),
    ] {
        let log = json!({"body": text(name), "attributes": attribute("rid", &value)});
        send_otlp_log(&server, &none, log);
    }
    send_otlp_log(&server, &attribute("job", &text(ID)), json!({"body": text("resource")}));
    let now = Timestamp::now().as_nanosecond().to_string();
    let span = json!({
        "traceId": "4bf92f3577b34da6a3ce929d0e0e4736", "spanId": "00f067aa0ba902b7", "name": "span",
        "startTimeUnixNano": now, "endTimeUnixNano": now, "attributes": attribute("rid", &text(ID)),
    });
    let spans = json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]});
    server.post("/v1/traces", "application/json", spans.to_string()).expect(200);
    let stream = json!({"stream": {"app": "web"}, "values": [[now, "loki", {"rid": ID}]]});
    let push = json!({"streams": [stream]}).to_string();
    assert_eq!(server.post("/loki/api/v1/push", "application/json", push).status, 204);

    for _ in 0..2 {
        let mentions = &server.journey(ID)["mentions"];
        let expected = ["attribute", "capitals", "json", "list", "loki", "resource", "span", "url"];
        assert_eq!(texts(mentions["records"].as_array().unwrap()), expected);
        assert_eq!(texts(&server.search(mentions["query"].as_str().unwrap())), expected);
        server.flush();
    }
    assert!(stdout_of(&server.cli(&["trace", ID])).contains("mentioned in 8 records"));
}

#[test]
fn the_column_of_a_join_by_name_has_the_value_of_either_side() {
    let server = Server::start();
    server.send_lines(&[json!({"service": "cart", "msg": "paid"})]);
    let tables = "WITH a(k, x) AS (VALUES (1, 'a1'), (2, 'a2')), \
        b(k, y) AS (VALUES (2, 'b2'), (3, 'b3')), c(k, z) AS (VALUES (3, 'c3'), (4, 'c4'))";
    for (select, expected) in [
        ("k FROM a FULL JOIN b USING (k) ORDER BY k", "1 2 3"),
        ("k FROM a RIGHT JOIN b USING (k) WHERE k > 2", "3"),
        ("* FROM a NATURAL FULL JOIN b ORDER BY k", "1,a1, 2,a2,b2 3,,b3"),
        ("* FROM b LEFT JOIN a USING (k) ORDER BY k", "2,b2,a2 3,b3,"),
        ("k, a.k AS l, b.k AS r FROM a FULL JOIN b USING (k) ORDER BY k", "1,1, 2,2,2 3,,3"),
        ("b.* FROM a FULL JOIN b USING (k) WHERE x = 'a1'", ","),
        ("k + 1, count(*) FROM a FULL JOIN b USING (k) GROUP BY k HAVING k > 2", "4,1"),
        (
            "* FROM a FULL JOIN b USING (k) FULL JOIN c USING (k) WHERE k > 2 ORDER BY k",
            "3,,b3,c3 4,,,c4",
        ),
        ("k, z FROM a FULL JOIN b USING (k) JOIN c USING (k)", "3,c3"),
        ("k, n FROM a FULL JOIN b USING (k) JOIN (SELECT 3 n) d ON n = k", "3,3"),
        ("j.k FROM (a FULL JOIN b USING (k)) j ORDER BY 1", "1 2 3"),
        ("sum(k) FROM (SELECT * FROM a FULL JOIN b USING (k))", "6"),
        ("z FROM c WHERE k IN (SELECT k FROM a FULL JOIN b USING (k))", "c3"),
        (
            "z FROM c WHERE NOT EXISTS (SELECT 1 FROM a JOIN b USING (k) WHERE k = 3) ORDER BY z",
            "c3 c4",
        ),
        ("k::text FROM a FULL JOIN b USING (k) WHERE k IN (3, 4)", "3"),
        ("* FROM b LEFT JOIN a USING (k) WHERE a.k IS NULL", "3,b3,"),
        ("x FROM a NATURAL LEFT JOIN (SELECT 1 n WHERE false) d ORDER BY x", "a1 a2"),
        ("service FROM spans FULL JOIN logs USING (service)", "cart"),
    ] {
        let statement = format!("{tables} SELECT {select}");
        let output = server.cli(&["sql", "-o", "csv", &statement]);
        let rows = Vec::from_iter(stdout_of(&output).lines().skip(1).map(str::to_owned));
        assert_eq!(rows.join(" "), expected, "{select}");
    }
}
