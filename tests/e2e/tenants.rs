//! Checks that no response contains a record of another tenant, or one outside the filter of its
//! reader, even if both have the same ids and words.

use std::collections::BTreeMap;
use std::io::Read as _;

use serde_json::{Value, json};

use crate::guard::{as_caller, token, token_with};
use crate::harness::{Answer, Server, poll, post};
use crate::otlp::configured;
use crate::search::START;

/// A text in all records of a tenant, which is in no query.
const MARKS: [(&str, &str); 2] = [("acme", "markofacme"), ("zeta", "markofzeta")];
const ABOUT_ALL_TENANTS: [&str; 1] = ["/api/v1/admin/retention"];
const RECORDS: u64 = 40;

struct Caller {
    token: String,
    mark: &'static str,
    foreign: &'static str,
    /// The routes that it must not use.
    forbidden: &'static [&'static str],
}

impl Caller {
    fn fetch(&self, server: &Server, method: &str, path: &str, body: Option<&Value>) -> Answer {
        let bearer = format!("Bearer {}", self.token);
        let url = format!("{}{path}", server.url());
        // The routes for sessions answer only pages of the server.
        let mut headers = vec![("authorization", &*bearer), ("sec-fetch-site", "same-origin")];
        let Some(body) = body else { return crate::harness::request_with(method, &url, &headers) };
        headers.push(("content-type", "application/json"));
        post(&url, &headers, body.to_string().as_bytes())
    }

    /// The response, after a check that it contains no record of the other tenant.
    #[track_caller]
    fn sees(&self, server: &Server, path: &str) -> Value {
        let answer = self.fetch(server, "GET", path, None);
        let text = answer.text();
        let found = text
            .find(self.foreign)
            .map(|at| text[at.saturating_sub(100)..].chars().take(200).collect::<String>());
        assert_eq!(found, None, "{path}");
        answer.expect(200)
    }
}

/// The same ids for both tenants, as generators and load tests create them.
fn line(mark: &str, n: u64) -> Value {
    let random = n.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ (n << 7);
    json!({
        "ts": START + n * 1_000_000,
        "service": format!("{mark}-svc-{}", random % 3),
        "level": if random.is_multiple_of(4) { "error" } else { "info" },
        "msg": format!("order {} failed for {mark}", random % 5),
        "request_id": format!("shared-{}", n % 8),
        "correlation_id": format!("belongs-to-{mark}-{}", n % 8),
        format!("key.{mark}"): format!("{mark}-{}", random % 7),
        "user.id": format!("{mark}-u{}", random % 11),
    })
}

fn send_spans(server: &Server, token: &str, mark: &str) {
    let span = |id: u64, parent: u64, name: &str| {
        json!({
            "traceId": format!("{:032x}", 0xabc), "spanId": format!("{id:016x}"),
            "parentSpanId": if parent == 0 { String::new() } else { format!("{parent:016x}") },
            "name": format!("{name} {mark}"), "kind": if parent == 0 { 2 } else { 3 },
            "startTimeUnixNano": (START + id).to_string(),
            "endTimeUnixNano": (START + 1_000_000 + id).to_string(),
            "attributes": [{"key": "peer.service",
                "value": {"stringValue": format!("{mark}-peer")}}],
        })
    };
    let spans = json!({"resourceSpans": [{
        "resource": {"attributes": [{"key": "service.name",
            "value": {"stringValue": format!("{mark}-web")}}]},
        "scopeSpans": [{"spans": [span(1, 0, "GET"), span(2, 1, "call")]}],
    }]});
    let headers =
        [("content-type", "application/json"), ("authorization", &*format!("Bearer {token}"))];
    post(&format!("{}/v1/traces", server.otlp_http()), &headers, spans.to_string().as_bytes())
        .expect(200);
}

#[test]
fn fault_62_a_tenant_that_sends_too_much_does_not_affect_others() {
    let (_folder, server) = configured("[ingest]\ntenant_bytes_per_second_max = 20000\n");
    let [flood, other] = ["acme", "zeta"].map(|tenant| token(&server, "admin", tenant));
    let send = |token: &str, lines: usize| {
        let headers =
            [("content-type", "text/plain"), ("authorization", &*format!("Bearer {token}"))];
        post(
            &format!("{}/api/v1/logs", server.url()),
            &headers,
            "one of very many lines\n".repeat(lines).as_bytes(),
        )
    };
    let held_back = (0..100).filter(|_| send(&flood, 1_000).status == 503).count();
    assert!(
        (80..99).contains(&held_back),
        "ten seconds' worth at once, and hardly any more: {held_back}"
    );
    for _ in 0..100 {
        send(&other, 1).expect(200);
    }
    let refused = "needle_ingest_refused_requests_total{reason=\"tenant_rate\",transport=\"api\"}";
    let metrics = as_caller(&server, "GET", "/metrics", &token(&server, "read", "default"));
    assert!(metrics.text().contains(&format!("{refused} {held_back}")), "{}", metrics.text());
}

#[test]
fn another_tenant_gets_all_metrics_that_name_nothing_of_a_tenant() {
    let (_folder, server) =
        configured("drop = [{ name = 'markofacme', query = 'body:probe', tenant = 'acme' }]");
    let [operator, acme, zeta] = ["default", "acme", "zeta"].map(|it| token(&server, "admin", it));
    let headers = [("content-type", "text/plain"), ("authorization", &*format!("Bearer {acme}"))];
    post(&format!("{}/api/v1/logs", server.url()), &headers, b"probe").expect(200);

    let whole = as_caller(&server, "GET", "/metrics", &operator).text();
    let shared = as_caller(&server, "GET", "/metrics", &zeta).text();
    let series = whole.lines().filter_map(|line| Some(line.rsplit_once(' ')?.0));
    let hidden = Vec::from_iter(series.filter(|series| !shared.contains(series)));
    assert_eq!(hidden, [r#"needle_ingest_dropped_records_total{rule="markofacme"}"#]);
}

#[test]
fn no_response_of_any_route_contains_a_record_of_the_other_tenant() {
    let server = Server::start();
    let admins = MARKS.map(|(tenant, _)| token(&server, "admin", tenant));
    let callers: Vec<Caller> = (0..2)
        .map(|at| Caller {
            token: admins[at].clone(),
            mark: MARKS[at].1,
            foreign: MARKS[1 - at].1,
            forbidden: &ABOUT_ALL_TENANTS,
        })
        .collect();
    send_records(&server, &callers);
    for caller in &callers {
        saves_a_search(&server, caller);
        saves_a_rule(&server, caller);
        saves_a_board(&server, caller);
    }
    for caller in &callers {
        calls_every_route(&server, caller);
        searches_its_own(&server, caller);
        reads_its_own(&server, caller);
        alerts_and_assists_with_its_own(&server, caller);
        tails_its_own(&server, caller);
    }
    deletes_its_own(&server, &callers[0], &callers[1]);
}

#[test]
fn every_route_answers_a_reader_with_a_filter_as_if_there_were_no_other_records() {
    let server = Server::start();
    let caller = |at: usize, flags: &[&str], forbidden| {
        let (mark, foreign) = (MARKS[at].1, MARKS[1 - at].1);
        Caller { token: token_with(&server, flags), mark, foreign, forbidden }
    };
    let admins = [(0, "both"), (1, "both"), (0, "alone")].map(|(at, tenant)| {
        caller(at, &["--scope=admin", "--tenant", tenant], &ABOUT_ALL_TENANTS[..])
    });
    send_records(&server, &admins);
    let readers = [0, 1].map(|at| {
        let filter = format!("--filter=service:{}-*", MARKS[at].1);
        let forbidden = &[
            "/metrics",
            "/api/v1/admin/retention",
            "/api/v1/cluster",
            "/api/v1/usage",
            "/api/v1/formats",
            "/api/v1/stated-calls",
            "/api/v1/alerts/rules/",
        ];
        caller(at, &["--scope=read", "--tenant=both", &filter], forbidden)
    });
    // Whoever asks first fills the caches.
    admins[1].fetch(&server, "GET", "/metrics/spans", None);
    calls_every_route(&server, &readers[1]);
    let filtered = calls_every_route(&server, &readers[0]);
    let alone = calls_every_route(&server, &admins[2]);
    let differences = filtered.iter().filter(|(route, answer)| {
        let is_about_client =
            ["/alerts", "/session", "/status"].iter().any(|it| route.contains(it));
        !is_about_client && comparable(answer) != comparable(&alone[*route])
    });
    let differences = differences.map(|(route, it)| format!("{route}\n{it}\n{}\n", alone[route]));
    let differences = String::from_iter(differences);
    assert!(differences.is_empty(), "{differences}");
    saves_a_rule(&server, &admins[1]);
    for other in [&admins[1], &readers[1]] {
        saves_a_search(&server, other);
        saves_a_board(&server, other);
    }
    let reader = &readers[0];
    for route in ["alerts", "alerts/rules", "boards", "saved-searches"] {
        reader.sees(&server, &format!("/api/v1/{route}"));
    }
    let page = admins[1].fetch(&server, "GET", "/api/v1/journey/shared-3?limit=1", None).json();
    let path = format!("/api/v1/journey/shared-3?cursor={}", page["next_cursor"].as_str().unwrap());
    reader.fetch(&server, "GET", &path, None).expect(409);
    let journey = reader.sees(&server, "/api/v1/journey/shared-3");
    assert!(journey["completeness"].to_string().contains("may be incomplete"), "{journey}");
    reads_its_own(&server, reader);
    alerts_and_assists_with_its_own(&server, reader);
    tails_its_own(&server, reader);
}

/// An answer without what depends on record ids, and without the remark on the filter.
fn comparable(answer: &str) -> Value {
    fn strip(value: &mut Value) {
        const KEYS: [&str; 6] =
            ["record_id", "node_id", "cursor", "snapshot", "reasons", "warnings"];
        if let Some(object) = value.as_object_mut() {
            object.retain(|key, _| !KEYS.iter().any(|it| key.contains(it)));
            if object.contains_key("trace") {
                object.retain(|key, _| key == "trace");
            }
            object.values_mut().for_each(strip);
        }
        value.as_array_mut().into_iter().flatten().for_each(strip);
    }
    let mut value = answer.parse().unwrap_or_else(|_| json!(answer));
    strip(&mut value);
    value
}

/// Sends the records of each caller: one half is flushed, the other half stays in memory.
fn send_records(server: &Server, callers: &[Caller]) {
    for is_flushed in [true, false] {
        for caller in callers {
            let from = if is_flushed { 0 } else { RECORDS };
            let lines: String =
                (from..from + RECORDS).map(|n| format!("{}\n", line(caller.mark, n))).collect();
            let headers = [
                ("content-type", "application/x-ndjson"),
                ("authorization", &*format!("Bearer {}", caller.token)),
            ];
            post(&format!("{}/api/v1/logs", server.url()), &headers, lines.as_bytes()).expect(200);
            send_spans(server, &caller.token, caller.mark);
        }
        if is_flushed {
            callers[0]
                .fetch(server, "POST", "/api/v1/admin/flush?merge=true", Some(&json!({})))
                .expect(200);
        }
    }
}

fn saves_a_search(server: &Server, caller: &Caller) {
    ureq::put(format!("{}/api/v1/saved-searches/mine", server.url()))
        .header("authorization", format!("Bearer {}", caller.token))
        .send_json(json!({"query": caller.mark, "link": "/explore"}))
        .unwrap();
}

fn saves_a_board(server: &Server, caller: &Caller) {
    ureq::put(format!("{}/api/v1/boards/mine", server.url()))
        .header("authorization", format!("Bearer {}", caller.token))
        .send_json(json!({"panels": [{"title": caller.mark, "query": "", "show": "number"}]}))
        .unwrap();
    assert_eq!(
        caller.sees(server, "/api/v1/boards")["boards"][0]["panels"][0]["title"],
        caller.mark
    );
}

fn saves_a_rule(server: &Server, caller: &Caller) {
    ureq::put(format!("{}/api/v1/alerts/rules/mine", server.url()))
        .header("authorization", format!("Bearer {}", caller.token))
        .send_json(json!({"name": "mine", "query": "now | count() by service", "every": "1s"}))
        .unwrap();
    let line = json!({"msg": "now", "service": format!("{}-svc-0", caller.mark)});
    caller.fetch(server, "POST", "/api/v1/logs", Some(&line)).expect(200);
    poll("its alert", || caller.sees(server, "/api/v1/alerts")["alerts"].get(0).cloned());
}

/// Checks the previews of a rule and of a format, and the tools for assistants.
fn alerts_and_assists_with_its_own(server: &Server, caller: &Caller) {
    let rule = json!({"name": "past", "query": "level:error | count() by service"});
    let body = json!({"rule": rule, "end": (START + 60_000_000_000).to_string()});
    let mut texts =
        vec![caller.fetch(server, "POST", "/api/v1/alerts/preview", Some(&body)).text()];
    let format = json!({"service": "*", "settings": "[[ingest.line_formats]]\nservice = '*'"});
    texts.push(caller.fetch(server, "POST", "/api/v1/formats/preview", Some(&format)).text());
    for (tool, arguments) in [
        ("search", json!({"since": "all"})),
        ("services", json!({"since": "all"})),
        ("journey", json!({"id": "shared-3"})),
    ] {
        texts.push(crate::mcp::call(server, &caller.token, tool, arguments).0);
    }
    for text in texts {
        assert!(text.contains(caller.mark) && !text.contains(caller.foreign), "{text}");
    }
}

/// Calls each route that the router describes. A new route fails until it answers here.
fn calls_every_route(server: &Server, caller: &Caller) -> BTreeMap<String, String> {
    let mut answers = BTreeMap::new();
    let record =
        caller.sees(server, "/api/v1/search?q=level%3Aerror&limit=1")["records"][0].clone();
    let [id, time] = ["record_id", "timestamp"].map(|key| record[key].to_string().replace('"', ""));
    let around = format!("?record_id={id}&time={time}&same=service");
    for (method, path) in crate::routes::described() {
        let route = format!("{method} {path}");
        let parameters = match (method.as_str(), path.as_str()) {
            // The other steps of the test call these.
            ("GET", "/api/v1/tail" | "/loki/api/v1/tail")
            | ("POST", "/api/v1/logs" | "/api/v1/sql" | "/api/v1/admin/flush")
            | ("POST", "/api/v1/alerts/preview" | "/mcp")
            | ("PUT", "/api/v1/saved-searches/{name}" | "/api/v1/alerts/rules/{name}")
            | ("PUT", "/api/v1/boards/{name}" | "/api/v1/formats")
            | ("POST", "/api/v1/formats/preview")
            | ("PUT" | "DELETE", "/api/v1/stated-calls")
            | ("DELETE", "/api/v1/records") => continue,
            // They need a provider or a session, and read no records.
            ("PUT", "/api/v1/session") | (_, "/api/v1/session/login") => continue,
            (_, "/api/v1/session/oidc" | "/api/v1/session/oidc/callback") => continue,
            ("POST", "/api/v1/admin/retention") => "?change=0",
            (_, "/api/v1/aggregate") => "?q=*%7Ccount()%20by%20service",
            (_, "/api/v1/compare") => "?q=level%3Aerror",
            (_, "/api/v1/compare/plan") => "?pick=failed",
            (_, "/api/v1/context") => &around,
            (_, "/api/v1/errors") => "?limit=1000",
            (_, "/api/v1/journey/{id}/diff") => "?with=shared-4",
            (_, "/api/v1/ids") => "?prefix=belongs-to-",
            (_, path)
                if ["/loki/", "/tempo/", "/jaeger/"].iter().any(|it| path.starts_with(it)) =>
            {
                answers.insert(route, calls_a_route_for_grafana(server, caller, &method, path));
                continue;
            }
            _ => "",
        };
        let is_forbidden = caller.forbidden.contains(&path.trim_end_matches("{name}"));
        let name = if path.contains("saved-searches") { "mine" } else { "service" };
        let path = path.replace("{id}", "shared-3").replace("{name}", name) + parameters;
        let body = (method == "POST").then(|| json!({"token": caller.token}));
        let answer = caller.fetch(server, &method, &path, body.as_ref());
        let text = answer.text();
        if is_forbidden {
            answer.expect(403);
            continue;
        }
        assert!(answer.status < 300, "{method} {path}: {} {text}", answer.status);
        assert!(!text.contains(caller.foreign), "{method} {path}: {text}");
        assert!(parameters.is_empty() || text.contains(caller.mark), "{method} {path}: {text}");
        answers.insert(route, text);
    }
    answers
}

/// These routes ignore unknown parameters, so each gets those of all.
fn calls_a_route_for_grafana(server: &Server, caller: &Caller, method: &str, path: &str) -> String {
    const ALL: &str = "%7Bservice_name%3D~%22.%2B%22%7D";
    let (service, seconds) = (format!("{}-web", caller.mark), START / 1_000_000_000);
    let (parameters, name) = match path.split('/').nth(1) {
        Some("jaeger") => {
            let starts = "start=1&query.start_time_min=1&lookback=9999999999999";
            (format!("service={service}&query.service_name={service}&{starts}"), &*service)
        }
        Some("tempo") if path.contains("metrics") => ("q=%7B%7D|rate()by(name)".to_owned(), ""),
        Some("tempo") => (String::new(), "name"),
        _ if path.ends_with("/query") => (format!("query=rate({ALL}[1h])"), ""),
        _ => (
            format!("query={ALL}"),
            if path.contains("field") { "user_id" } else { "service_name" },
        ),
    };
    let end = seconds + 60;
    let range = format!("start={}&end={end}&time={end}&", seconds - 1);
    let range = if path.starts_with("/jaeger") { "" } else { &range };
    let target = path.replace("{id}", &format!("{:032x}", 0xabc)).replace("{name}", name);
    let answer = caller.fetch(server, method, &format!("{target}?{range}{parameters}"), None);
    let text = answer.text();
    assert!(answer.status == 200 && !text.contains(caller.foreign), "{method} {path}: {text}");
    let nameless = ["labels", "stats", "limits", "echo", "tags", "dependencies"];
    let has_no_names = nameless.iter().any(|end| path.ends_with(end));
    assert!(has_no_names || text.contains(caller.mark), "{method} {path}: {text}");
    text
}

/// Checks the routes that take a query.
fn searches_its_own(server: &Server, caller: &Caller) {
    let searches = [
        "*",
        "failed",
        "fai*",
        "/order%20[0-4]/",
        "level%3Aerror",
        "request%3Ashared-3",
        "id%3Ashared-3",
        "service%3A*svc*",
        "kind%3Aspan",
        "-nowhere%3Ax",
        "order%20OR%20GET",
        "user.id%3A*",
    ];
    let mut seen = 0;
    for query in searches {
        seen += caller.sees(server, &format!("/api/v1/search?q={query}&limit=1000"))["records"]
            .as_array()
            .unwrap()
            .len();
        let own =
            caller.sees(server, &format!("/api/v1/count?q={query}"))["count"].as_u64().unwrap();
        assert!(own <= 2 * RECORDS + 4, "{query} counts {own}");
        for route in ["journeys", "histogram", "fields", "patterns"] {
            caller.sees(server, &format!("/api/v1/{route}?q={query}"));
        }
        for field in ["service", "user.id", "level"] {
            caller.sees(server, &format!("/api/v1/fields/{field}/values?q={query}"));
            caller.sees(server, &format!("/api/v1/histogram?q={query}&by={field}"));
            caller.sees(
                server,
                &format!("/api/v1/aggregate?q={query}%20%7C%20count()%20by%20{field}"),
            );
        }
    }
    assert!(seen as u64 > 4 * RECORDS, "its own records are found: {seen}");
}

/// Checks the routes for services, journeys and SQL.
fn reads_its_own(server: &Server, caller: &Caller) {
    for route in ["services", "services/graph", "compare?q=level%3Aerror"] {
        caller.sees(server, &format!("/api/v1/{route}"));
    }
    for id in (0..8).map(|n| format!("shared-{n}")).chain([format!("{:032x}", 0xabc)]) {
        let journey = caller.sees(server, &format!("/api/v1/journey/{id}"));
        assert!(journey.to_string().contains(caller.mark), "{journey}");
        caller.sees(server, &format!("/api/v1/journey/{id}/skeleton"));
    }
    for statement in [
        "SELECT * FROM logs",
        "SELECT * FROM spans",
        "SELECT service, count(*) FROM logs GROUP BY service ORDER BY 2",
    ] {
        let answer =
            caller.fetch(server, "POST", "/api/v1/sql", Some(&json!({"query": statement})));
        assert!(
            answer.text().contains(caller.mark) && !answer.text().contains(caller.foreign),
            "{statement}: {}",
            answer.text()
        );
    }
}

/// Checks that a deletion by one caller keeps the records of the other one.
fn deletes_its_own(server: &Server, deletes: &Caller, keeps: &Caller) {
    let before = keeps.sees(server, "/api/v1/count?q=request%3Ashared-3")["count"].clone();
    assert!(
        deletes.fetch(server, "DELETE", "/api/v1/records?id=shared-3", None).expect(200)["deleted"]
            .as_u64()
            .unwrap()
            > 0
    );
    assert_eq!(deletes.sees(server, "/api/v1/count?q=request%3Ashared-3")["count"], 0);
    assert_eq!(
        keeps.sees(server, "/api/v1/count?q=request%3Ashared-3")["count"],
        before,
        "the other's records stay"
    );
}

/// Checks the start of a tail without a query, up to the caller's newest record.
fn tails_its_own(server: &Server, caller: &Caller) {
    let url = format!("{}/api/v1/tail?backfill=1000", server.url());
    let mut answer =
        ureq::get(&url).header("authorization", format!("Bearer {}", caller.token)).call().unwrap();
    let mut reader = answer.body_mut().as_reader();
    let (mut text, mut part) = (String::new(), [0; 4096]);
    while text.matches("event: record").count() < (2 * RECORDS) as usize {
        let read = reader.read(&mut part).unwrap();
        assert!(read > 0, "the tail ended: {text}");
        text.push_str(&String::from_utf8_lossy(&part[..read]));
    }
    assert!(text.contains(caller.mark) && !text.contains(caller.foreign));
}
