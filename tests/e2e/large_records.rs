//! Tests that every page ends by bytes, and that no record is lost or repeated because of that.

use serde_json::{Value, json};

use crate::harness::{Server, json_lines, stdout_of};

const ID: &str = "7f3a9c1e5b2d";
const RECORDS: u64 = 60;
/// Under this limit a page has about 2.7 MB, and a large line counts for 0.6 MB.
const LIMIT: &str = "--memory-limit=128MiB";
const LARGE_BYTES: usize = 300_000;
const RESPONSE_BYTES_MAX: usize = 5 << 20;

/// The lines of one request. Two of three are large errors, each with a pattern of its own.
fn line(n: u64) -> Value {
    let word = String::from_iter([n / 26, n % 26].map(|it| char::from(b'a' + it as u8)));
    let (level, bytes) = if n.is_multiple_of(3) { ("info", 10) } else { ("error", LARGE_BYTES) };
    let message = format!("{word} failed{}", " again".repeat(n as usize));
    json!({"time": 1_767_323_045 + n, "service": format!("shop-{word}"), "request_id": ID, "n": n,
        "level": level, "host": "web-1", "msg": message, "dump": "x".repeat(bytes)})
}

/// Runs a check on records in memory and in a shard, and then on records in shards.
fn in_each_state(check: impl Fn(&Server)) {
    let server = Server::start_with(&[LIMIT]);
    for n in 0..RECORDS {
        server.send_lines(&[line(n)]);
        if n % 8 == 7 {
            server.flush();
        }
    }
    check(&server);
    server.flush();
    check(&server);
}

/// All pages of a route, of which none is too large.
fn pages(server: &Server, path: &str, parameters: &[(&str, &str)]) -> Vec<Value> {
    let (mut pages, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let own = cursor.iter().map(|cursor| ("cursor", cursor.as_str()));
        let answer = server.get(path, &Vec::from_iter(parameters.iter().copied().chain(own)));
        assert!(answer.text().len() < RESPONSE_BYTES_MAX, "{path} {parameters:?}");
        let page = answer.expect(200);
        cursor = page["next_cursor"].as_str().map(str::to_owned);
        pages.push(page);
        if cursor.is_none() {
            return pages;
        }
    }
}

fn items<'v>(values: &'v [Value], key: &str) -> Vec<&'v Value> {
    values.iter().flat_map(|value| value[key].as_array().unwrap()).collect()
}

fn numbers<'v>(records: impl IntoIterator<Item = &'v Value>) -> Vec<u64> {
    records.into_iter().map(|record| record["attributes"]["n"].as_u64().unwrap()).collect()
}

fn all() -> Vec<u64> {
    (0..RECORDS).collect()
}

#[test]
fn the_pages_of_a_search_have_each_record_once() {
    in_each_state(|server| {
        for (q, order, is_ascending) in [
            ("*", "asc", true),
            ("*", "desc", false),
            ("* | set m = n + 1", "asc", true),
            ("* | set m = n + 1", "desc", false),
            ("* | sort n", "desc", true),
        ] {
            let parameters = [("q", q), ("order", order), ("rows", "true")];
            let mut found =
                numbers(items(&pages(server, "/api/v1/search", &parameters), "records"));
            if !is_ascending {
                found.reverse();
            }
            assert_eq!(found, all(), "{q} {order}");
        }
    });
}

#[test]
fn a_page_has_fewer_rows_if_the_fields_of_steps_are_large() {
    let server = Server::start_with(&[LIMIT]);
    for n in 0..RECORDS {
        server.send_lines(&[line(n)]);
        server.flush();
    }
    let parameters = [("q", "* | set a = upper(dump) | set b = lower(dump)"), ("order", "asc")];
    assert_eq!(numbers(items(&pages(&server, "/api/v1/search", &parameters), "records")), all());
}

#[test]
fn the_pages_of_a_journey_and_its_file_have_each_record_once() {
    in_each_state(|server| {
        let pages = pages(server, &format!("/api/v1/journey/{ID}"), &[]);
        let nodes = Vec::from_iter(items(&pages, "nodes").into_iter().cloned());
        let mut found = numbers(items(&nodes, "logs"));
        found.sort_unstable();
        assert_eq!(found, all());

        let file = server.get(&format!("/api/v1/journey/{ID}/export"), &[("format", "otlp")]);
        assert_eq!(file.text().matches("timeUnixNano").count() as u64, RECORDS);
        let page = server.get(&format!("/api/v1/journey/{ID}/export"), &[]).text();
        assert!(page.contains("too large for one page"));
    });
}

#[test]
fn a_list_finds_each_journey_of_large_records_once() {
    let server = Server::start_with(&[LIMIT]);
    let id = |n: u64| format!("order-8c41d07e{n:02}");
    for n in 0..RECORDS {
        let mut line = line(n);
        line["request_id"] = json!(id(n / 2));
        server.send_lines(&[line]);
        if n % 8 == 7 {
            server.flush();
        }
    }
    let pages = pages(&server, "/api/v1/journeys", &[("limit", "12")]);
    let found = items(&pages, "journeys").into_iter().map(|it| it["id"].as_str().unwrap());
    assert_eq!(Vec::from_iter(found), Vec::from_iter((0..RECORDS / 2).rev().map(id)));
}

#[test]
fn the_logs_of_one_node_go_on_over_pages() {
    let server = Server::start_with(&[LIMIT]);
    for n in 0..20 {
        server.send_lines(&[json!({"time": 1_767_323_045, "service": "shop", "request_id": ID,
            "n": n, "msg": "x".repeat(LARGE_BYTES)})]);
    }
    let pages = pages(&server, &format!("/api/v1/journey/{ID}"), &[]);
    let nodes = Vec::from_iter(items(&pages, "nodes").into_iter().cloned());
    assert!(nodes.len() > 1 && nodes.iter().all(|node| node["node_id"] == nodes[0]["node_id"]));
    assert_eq!(numbers(items(&nodes, "logs")), Vec::from_iter(0..20));
}

#[test]
fn the_command_line_follows_pages_that_end_early() {
    in_each_state(|server| {
        let printed = |arguments: &[&str]| {
            let output = server.cli(&[arguments, &["--since=2020", "--json"]].concat());
            numbers(&json_lines(&stdout_of(&output)))
        };
        assert_eq!(printed(&["grep", "*"]), all());
        assert_eq!(printed(&["grep", "* | sort n"]), all());
        assert_eq!(printed(&["grep", "n:31", "-C", "25"]), Vec::from_iter(6..=56));
    });
}

#[test]
fn a_tail_that_resumes_gets_each_record_once() {
    in_each_state(|server| {
        let response = ureq::get(format!("{}/api/v1/tail?cursor=0", server.url())).call().unwrap();
        let reader = std::io::BufReader::new(response.into_body().into_reader());
        let lines = std::io::BufRead::lines(reader).map(Result::unwrap);
        let events =
            lines.filter_map(|line| serde_json::from_str(line.strip_prefix("data: ")?).ok());
        assert_eq!(numbers(&Vec::from_iter(events.take(RECORDS as usize))), all());
    });
}

#[test]
fn answers_without_pages_say_what_they_leave_out() {
    in_each_state(|server| {
        let range = [("start", "2026-01-01T00:00:00Z"), ("end", "2026-01-03T00:00:00Z")];
        let errors = pages(server, "/api/v1/errors", &range);
        assert_eq!(items(&errors, "groups").len(), 40);
        assert!(errors[0]["notes"].to_string().contains("shortened"));
        let patterns = pages(server, "/api/v1/patterns", &range);
        assert!(patterns[0]["notes"].to_string().contains("shortened"));

        let parameters = [&range[..], &[("query", r#"{service_name=~"shop.*"}"#)]].concat();
        let lines = pages(server, "/loki/api/v1/query_range", &parameters);
        assert!(lines[0]["warnings"].to_string().contains("page_bytes_max"));
        for path in ["/tempo/api/traces", "/jaeger/api/v3/traces"] {
            let trace = server.get(&format!("{path}/{ID}"), &[]);
            assert!(trace.status == 200 && trace.text().contains("needle.partial"), "{path}");
        }
    });
}

#[test]
fn lists_of_long_values_end_by_bytes_and_say_so() {
    let server = Server::start_with(&[LIMIT]);
    for n in 1..=24_u64 {
        let prompt = format!("{n}{}", "x".repeat(LARGE_BYTES));
        let span = json!({"traceId": format!("{n:032x}"), "spanId": format!("{n:016x}"),
            "name": "chat", "startTimeUnixNano": "1767323045000000000",
            "endTimeUnixNano": "1767323046000000000",
            "attributes": [{"key": "prompt", "value": {"stringValue": prompt}}]});
        let traces = json!({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]});
        server.post("/v1/traces", "application/json", traces.to_string()).expect(200);
        if n % 6 == 0 {
            server.flush();
        }
    }
    let values = pages(&server, "/api/v1/fields/prompt/values", &[]);
    let listed = items(&values, "values").len() as u64;
    assert!(listed > 0 && values[0]["exact"] == false && values[0]["other"] == 24 - listed);

    let is_partial = |answer: &Value| answer["metrics"]["totalJobs"] == 2;
    let search = |q| server.get("/tempo/api/search", &[("q", q), ("limit", "24")]).expect(200);
    assert!(is_partial(&search("{} | select(span.prompt)")));
    assert!(!is_partial(&search("{}")));
    let tag = pages(&server, "/tempo/api/v2/search/tag/span.prompt/values", &[]);
    assert!(is_partial(&tag[0]) && !items(&tag, "tagValues").is_empty());
}

#[test]
fn steps_parse_the_first_few_of_many_large_lines_in_one_second() {
    let server = Server::start_with(&[LIMIT]);
    for n in 0..RECORDS {
        server.send_lines(&[json!({"time": 1_767_323_045, "service": "big", "n": n,
            "msg": format!("line {n}"), "dump": "x".repeat(LARGE_BYTES)})]);
        if n % 10 == 9 {
            server.flush();
        }
    }
    let query = r#"{service_name="big"} | json | line_format "{{.msg}}""#;
    let range = [("start", "2026-01-01T00:00:00Z"), ("end", "2026-01-03T00:00:00Z")];
    let parameters = [&range[..], &[("query", query), ("limit", "2")]].concat();
    let answer = server.get("/loki/api/v1/query_range", &parameters).expect(200);
    let lines = items(answer["data"]["result"].as_array().unwrap(), "values");
    let mut lines = Vec::from_iter(lines.iter().map(|entry| entry[1].as_str().unwrap()));
    lines.sort_unstable();
    assert_eq!(lines, ["line 58", "line 59"]);
}

#[test]
fn a_record_of_the_largest_size_comes_back_within_the_memory_limit() {
    let server = Server::start_with(&["--memory-limit=512MiB"]);
    let message = "x".repeat((16 << 20) - 200);
    for n in 0..3 {
        server.send_lines(&[json!({"service": "shop", "request_id": ID, "n": n, "msg": message})]);
        server.flush();
    }
    let page = server.get("/api/v1/search", &[("rows", "true")]).expect(200);
    assert!(page["records"][0]["body"] == message && page["next_cursor"].is_string());
    assert_eq!(page["records"].as_array().unwrap().len(), 1);
    let journey = server.journey(ID);
    assert!(
        journey["nodes"][0]["logs"][0]["body"] == message && journey["next_cursor"].is_string()
    );
    assert!(server.process().memory_bytes_most() < 512 << 20);
}
