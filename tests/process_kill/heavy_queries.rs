//! Runs heavy statements and large searches of one tenant at once, in a container with 2 GiB. The
//! server must go on, accept records, and answer a second tenant and small statements.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use needle_test_support::random::Random;
use parking_lot::Mutex;
use serde_json::json;

use crate::harness::{
    Answer, StopOnDrop, let_pass, needle, poll, post, request_with, run, say, stdout_of,
};
use crate::memory_limit::Cage;
use crate::small::serve;

const LIMIT_BYTES: u64 = 2 << 30;
const RECORDS: u64 = 3_000_000;
const RECORDS_OF_A_BODY: u64 = 10_000;
const SEARCHES: u64 = 32;
const STATEMENTS: u64 = 8;
const SMALL_STATEMENTS_MIN: u64 = 20;

/// Tables and values of which any combination is a valid statement.
const TABLES: [&str; 6] = [
    "logs l",
    "logs l JOIN (SELECT service, string_agg(body, '; ') texts FROM logs GROUP BY 1) e USING (service)",
    "logs l JOIN logs r USING (service)",
    "logs l JOIN logs r USING (request_id)",
    "(SELECT body || body || body AS body, service, n FROM logs UNION ALL SELECT body, service, n FROM logs) l",
    "logs l, (SELECT unnest(range(0, 100000))) u",
];
const VALUES: [&str; 8] = [
    "l.body",
    "repeat(l.body, 50000)",
    "replace(l.body, 'e', repeat(l.body, 1000))",
    "array_repeat(l.body, 100000)",
    "string_agg(l.body, ',') OVER (ORDER BY l.n)",
    "array_agg(l.body) OVER (PARTITION BY l.service)",
    "rpad(l.service, 100000000)",
    "string_to_array(l.body, NULL)",
];
const USES: [&str; 5] = [
    "SELECT * FROM t",
    "SELECT * FROM t ORDER BY 1",
    "SELECT count(DISTINCT v) FROM t",
    "SELECT array_agg(v) FROM t",
    "SELECT v, count(*) FROM t GROUP BY 1 LIMIT 10",
];
/// One client begins with this statement and a long timeout. Under this load, all others may time
/// out before they have reached the limit of their memory.
const TOO_LARGE: &str = "SELECT length(repeat(body, 100000)) FROM logs";
/// With one record, each statement soon has its result or reaches the limit of its memory.
const ONE_RECORD: &str = "logs AS (SELECT body, service, request_id, n FROM logs \
    WHERE request_id = 'request-00000000' LIMIT 1),";
const QUESTIONS: [&str; 8] = [
    "search?limit=100000",
    "search?limit=100000&q=paid",
    "search?limit=100000&order=asc&q=service:shop-1",
    "search?limit=100000&q=*%20|%20sort%20n",
    "aggregate?q=*%20|%20count()%20by%20body,n",
    "journeys?limit=1000",
    "compare?q=service:shop-1",
    "why",
];

fn lines(first: u64, count: u64) -> String {
    let line = |n: u64| {
        json!({"service": format!("shop-{}", n % 7), "request_id": format!("request-{:08}", n / 5), "n": n,
            "msg": format!("order {n} of customer {} is paid by card and leaves the warehouse", n % 9_973)})
    };
    (first..first + count).map(|n| format!("{}\n", line(n))).collect()
}

/// Draws a statement. `prelude` is empty, or defines a table that replaces `logs`.
fn statement(random: &mut Random, prelude: &str) -> String {
    let table = *random.pick(&TABLES);
    let value = if table.contains("texts") { "e.texts" } else { *random.pick(&VALUES) };
    format!("WITH {prelude} t AS (SELECT {value} AS v FROM {table}) {}", random.pick(&USES))
}

/// Runs random statements on one record until the load ends. Unlike those on all records, each
/// must get a result or a refusal.
fn ask_small_statements(client: &Client, mut random: Random, is_done: &AtomicBool) {
    let mut results = 0;
    let mut refusals = 0;
    while !is_done.load(Ordering::Relaxed) || results + refusals < SMALL_STATEMENTS_MIN {
        let asked = statement(&mut random, ONE_RECORD);
        // Under load, a statement that needs much memory may time out. It is then retried.
        let answer = loop {
            let is_last_try = is_done.load(Ordering::Relaxed);
            let answer = client.sql("sql?timeout=110s", &asked);
            if answer.status != 504 || is_last_try {
                break answer;
            }
        };
        match answer.status {
            200 => results += 1,
            422 if answer.text().contains("--memory-limit") => refusals += 1,
            status => panic!("{asked}: status {status}: {}", answer.text()),
        }
    }
    say(&format!("small statements: {results} results, {refusals} refusals"));
    assert!(3 * results >= refusals, "fewer than a quarter of the small statements have a result");
}

/// A tenant with its token.
struct Client {
    url: String,
    authorization: String,
}

impl Client {
    fn get(&self, path: &str) -> Answer {
        let url = format!("{}/api/v1/{path}", self.url);
        request_with("GET", &url, &[("authorization", &self.authorization)])
    }

    fn post(&self, path: &str, content_type: &str, body: &str) -> Answer {
        let headers = [("authorization", &*self.authorization), ("content-type", content_type)];
        post(&format!("{}/api/v1/{path}", self.url), &headers, body.as_bytes())
    }

    fn sql(&self, path: &str, statement: &str) -> Answer {
        self.post(path, "application/json", &json!({"query": statement}).to_string())
    }

    fn send(&self, first: u64, count: u64) -> u16 {
        self.post("logs", "application/x-ndjson", &lines(first, count)).status
    }
}

#[test]
#[ignore = "needs soak"]
fn heavy_queries_neither_end_the_server_nor_stop_a_sender_or_another_tenant() {
    let number = |name| std::env::var(name).ok().and_then(|it| it.parse().ok()).unwrap_or(120);
    let cage = Cage::with_limit("heavy", LIMIT_BYTES);
    let data = tempfile::tempdir().unwrap();
    let tokens = ["busy", "other"].map(|tenant| {
        let mut command =
            needle(&["token", "create", "--scope=admin", "--tenant", tenant, "--data"]);
        format!("Bearer {}", stdout_of(&run(command.arg(data.path()))).trim())
    });
    let server = serve(Some(&cage), &data);
    let url = server.url();
    let [busy, other] = tokens.map(|authorization| Client { url: url.clone(), authorization });
    for first in (0..RECORDS).step_by(RECORDS_OF_A_BODY as usize) {
        poll("room for records", || (busy.send(first, RECORDS_OF_A_BODY) == 200).then_some(()));
    }
    assert_eq!(other.send(0, 1), 200);

    let is_done = AtomicBool::new(false);
    let statuses = Mutex::new(BTreeMap::<_, u64>::new());
    let sent = AtomicU64::new(RECORDS);
    let ask = |client: u64| {
        let mut random = Random::of(number("SEED"), client);
        if client == SEARCHES {
            let refusal = busy.sql("sql?timeout=110s", TOO_LARGE).expect(422);
            assert!(refusal.to_string().contains("--memory-limit"), "{refusal}");
        }
        while !is_done.load(Ordering::Relaxed) {
            // Each client begins with a large search, so that all of these run at once.
            let question =
                if statuses.lock().is_empty() { QUESTIONS[0] } else { *random.pick(&QUESTIONS) };
            let (kind, asked) = match client < SEARCHES {
                true => ("search", question.to_owned()),
                false => ("sql", statement(&mut random, "")),
            };
            let answer = match kind {
                "sql" => busy.sql("sql", &asked),
                _ => busy.get(&asked),
            };
            let is_named = answer.status != 422 || answer.text().contains("--memory-limit");
            assert!(
                [200, 422, 504].contains(&answer.status) && is_named,
                "{asked}: {}",
                answer.text()
            );
            *statuses.lock().entry((kind, answer.status)).or_default() += 1;
        }
    };
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&is_done);
        (0..SEARCHES + STATEMENTS).for_each(|client| drop(scope.spawn(move || ask(client))));
        let random = Random::of(number("SEED"), SEARCHES + STATEMENTS);
        scope.spawn(|| ask_small_statements(&busy, random, &is_done));
        let end = Instant::now() + Duration::from_secs(number("DURATION"));
        while Instant::now() < end {
            assert_eq!(busy.send(sent.fetch_add(100, Ordering::Relaxed), 100), 200);
            assert_eq!(other.get("count?timeout=5s").expect(200)["count"], 1);
            let_pass(Duration::from_millis(100));
        }
    });
    say(&format!(
        "{:?}; the peak of the server is {} MiB",
        statuses.lock(),
        server.memory_bytes_most() >> 20
    ));
    assert!(statuses.lock().contains_key(&("search", 200)));
    assert_eq!(busy.get("count").expect(200)["count"], sent.into_inner());
}
