//! Tests that no statement can end the server, and that one tenant leaves room for another.

use std::io::{BufRead as _, BufReader};
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use crate::guard::{as_caller, send, token};
use crate::harness::{Answer, Server, StopOnDrop, metric, poll, post};

/// It never ends, and needs little memory.
const SLOW_JOIN: &str = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) \
    SELECT count(*) FROM (SELECT record_id FROM logs LIMIT 9) l JOIN r ON r.n > l.record_id";

fn lines(count: u64) -> Vec<Value> {
    let line = |n: u64| {
        json!({"time": 1_767_323_045 + n, "service": format!("shop-{}", n % 3), "n": n, "share": n as f64 / 4.0,
            "msg": format!("order {n} is paid by card"), "request_id": format!("request-{:06}", n / 5)})
    };
    (0..count).map(line).collect()
}

fn sql(server: &Server, statement: &str) -> Answer {
    server.post("/api/v1/sql", "application/json", json!({"query": statement}).to_string())
}

#[test]
fn a_statement_has_the_same_answer_in_the_server_and_in_a_process_of_its_own() {
    let server = Server::start();
    server.send_lines(&lines(60));
    server.flush();
    server.send_lines(&lines(20));
    let chain = Vec::from_iter((0..25).map(|n| format!("n = {n}"))).join(" OR ");
    for statement in [
        "SELECT * FROM logs ORDER BY record_id",
        "SELECT count(*) FROM logs",
        "SELECT count(*) FROM spans",
        "SELECT n FROM logs WHERE false",
        "SELECT 1 FROM logs LIMIT 3",
        "SELECT service, sum(n), max(share) FROM logs WHERE body ~ 'order 1' GROUP BY 1 ORDER BY 1",
        "SELECT journey_id, count(*) FROM logs GROUP BY 1 ORDER BY 1",
        "SELECT depth, sum(logs), max(duration_ns) FROM nodes GROUP BY 1 ORDER BY 1",
        "SELECT servce FROM logs",
        "SELECT 1 / (n - n) FROM logs",
        &format!("SELECT count(*) FROM logs WHERE {chain}"),
    ] {
        // Blanks keep the positions in errors the same.
        let [simple, other] = ["                    ", "WITH u AS (SELECT 1)"].map(|start| {
            let mut answer = sql(&server, &format!("{start} {statement}")).json();
            answer.pointer_mut("/error/caret").map(Value::take);
            if statement.contains("LIMIT") {
                // A scan runs ahead of its plan, so it may have reached the shard or not.
                answer.pointer_mut("/completeness/shards_searched").map(Value::take);
            }
            answer
        });
        assert_eq!(simple, other, "{statement}");
    }
    let joined = "SELECT max(length(repeat(a.body, 2))) FROM logs a JOIN logs b USING (service)";
    assert_eq!(sql(&server, joined).expect(200)["rows"], json!([[48]]));
}

#[test]
fn a_query_that_asks_for_gigabytes_is_refused_with_the_name_of_the_limit() {
    let server = Server::start_with(&["--memory-limit=512MiB"]);
    server.send_lines(&lines(10_000));
    let doubled = (0..40).map(|n| format!(", t{} AS (SELECT s || s AS s FROM t{n})", n + 1));
    let statements = [
        "SELECT l.timestamp, e.texts FROM logs l JOIN (SELECT service, string_agg(body, '; ') texts \
         FROM logs GROUP BY 1) e USING (service) LIMIT 9000",
        "SELECT length(repeat(body, 100000)) FROM logs",
        "SELECT array_repeat(NULL, 2000000000)",
        "SELECT cardinality(range(0, 10000000000))",
        "SELECT length(string_agg(body, ',') OVER (ORDER BY timestamp)) FROM logs",
        "SELECT NULL FROM logs a, logs b",
        "SELECT repeat(chr(1), 30000000)",
        &format!(
            "WITH t0 AS (SELECT body s FROM logs){} SELECT * FROM t40",
            String::from_iter(doubled)
        ),
    ];
    let grown = format!("| set a = concat({}) ", ["body"; 30].join(", "));
    let copies =
        String::from_iter((0..40).map(|n| format!("| set b{n} = concat(a, a, a, a, a, {n}) ")));
    let names = Vec::from_iter((0..40).map(|n| format!("max(b{n})"))).join(", ");
    let steps = server.get("/api/v1/aggregate", &[("q", &format!("* {grown}{copies}| {names}"))]);
    let answers = statements.into_iter().map(|statement| (statement, sql(&server, statement)));
    for (asked, answer) in answers.chain([("steps", steps)]) {
        let start = String::from_iter(answer.text().chars().take(300));
        assert!(answer.status == 422 && start.contains("--memory-limit"), "{asked}: {start}");
    }
    server.send_lines(&lines(1));
    assert_eq!(metric(&server, "needle_query_memory_bytes"), 0);
    #[cfg(target_os = "linux")]
    assert!(server.process().memory_bytes_most() < 512 << 20);
}

#[test]
fn steps_that_repeat_a_long_value_are_refused_or_paged_before_they_copy_it() {
    let server = Server::start_with(&["--memory-limit=512MiB"]);
    server.send_lines(&lines(10_000));
    let list = Vec::from_iter(0..20_000);
    server.send_lines(&[json!({"service": "long", "msg": "x".repeat(1 << 20), "l": list})]);
    let idle = server.process().memory_bytes_most();
    let text = "x".repeat(20_000);
    let copies = |form: fn(usize) -> String| Vec::from_iter((0..30).map(form)).join(", ");
    for q in [
        format!("| set a = '{text}' | fields {}", copies(|n| format!("a as a{n}"))),
        format!("| set a = upper('{text}') | count() by a, n"),
        format!("| set a = '{text}' | {} by n", copies(|n| format!("first(a) as a{n}"))),
        "service:long | expand l | fields body, l".to_owned(),
        "service:long | expand l | count() by l, body".to_owned(),
        "service:long | set m = l | expand l | expand m | count()".to_owned(),
        "service:long | count() by body every 1ms over 1s fill".to_owned(),
    ] {
        let refusal = server.get("/api/v1/aggregate", &[("q", &q)]).expect(422);
        assert!(refusal.to_string().contains("--memory-limit"), "{refusal}");
        let used = server.process().memory_bytes_most() - idle;
        assert!(used < 300 << 20, "{used} bytes for {}", q.replace(&text, "…"));
    }

    // Records have pages, so these end early.
    let q = format!("| set a = '{text}' | set {}", copies(|n| format!("a{n} = a")));
    let page = server.get("/api/v1/search", &[("q", &q), ("limit", "100000")]).expect(200);
    assert!(page["next_cursor"].is_string() && page["records"][0].is_object());
    let tail = ureq::get(format!("{}/api/v1/tail?backfill=1000", server.url()));
    let tail = tail.query("q", "service:long | expand l").call().unwrap();
    let mut events = BufReader::new(tail.into_body().into_reader()).lines().map(Result::unwrap);
    assert_eq!(events.find(|line| line.starts_with("event:")).unwrap(), "event: gap");
    assert!(server.process().memory_bytes_most() - idle < 300 << 20);
}

#[test]
fn large_pages_wait_for_memory_and_are_all_answered() {
    let server = Server::start_with(&["--memory-limit=128MiB"]);
    server.send_lines(&lines(5_000));
    std::thread::scope(|scope| {
        for _ in 0..12 {
            scope.spawn(|| assert_eq!(server.search_with(&[("limit", "100000")]).len(), 5_000));
        }
    });
    poll("the release", || (metric(&server, "needle_query_memory_bytes") == 0).then_some(()));
}

#[test]
fn a_tenant_is_served_while_another_runs_slow_joins_and_these_end_with_their_clients() {
    let server = Server::start();
    let [operator, busy, other] =
        ["default", "busy", "other"].map(|it| token(&server, "admin", it));
    send(&server, &busy, &Value::from(lines(2_000))).expect(200);
    send(&server, &other, &Value::from(lines(1))).expect(200);
    let gauge = |name: &str| {
        let page = as_caller(&server, "GET", "/metrics", &operator).text();
        page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok()).unwrap()
    };
    let is_done = AtomicBool::new(false);
    let join = || {
        let headers = [("authorization", &*format!("Bearer {busy}"))];
        let body = json!({"query": SLOW_JOIN}).to_string();
        while !is_done.load(Ordering::Relaxed) {
            post(&format!("{}/api/v1/sql?timeout=5s", server.url()), &headers, body.as_bytes())
                .expect(504);
        }
    };
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&is_done);
        (0..20).for_each(|_| drop(scope.spawn(join)));
        poll("a queue", || (gauge("needle_queries_waiting") == 8).then_some(()));
        assert!(gauge("needle_queries_running") <= 12);
        assert_eq!(as_caller(&server, "GET", "/api/v1/count", &other).expect(200)["count"], 1);
    });
    poll("the end of the joins", || (gauge("needle_queries_running") == 0).then_some(()));
}
