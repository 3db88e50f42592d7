//! Tests that a journey that is too large for the memory fails neither itself nor its list.

use serde_json::{Value, json};

use crate::harness::Server;

const STUCK: &str = "7f3a9c1e5b2d";
/// Under this limit a journey has 16,384 records, and one of a list 5,461.
const LIMIT: &str = "--memory-limit=128MiB";
const LINES: u64 = 20_000;
const START_MS: u64 = 1_767_323_045_000;
const RANGE: [(&str, &str); 2] =
    [("start", "2026-01-01T00:00:00Z"), ("end", "2026-01-03T00:00:00Z")];

/// A worker whose lines get their ids from `ids`, and whose last one is an error. Three other
/// requests fail.
fn server_with(ids: impl Fn(u64) -> Value) -> Server {
    let server = Server::start_with(&[LIMIT]);
    let line = |n: u64| {
        let mut line = ids(n);
        let level = if n == LINES - 1 { "error" } else { "info" };
        (line["time"], line["level"]) = (json!(START_MS + n), json!(level));
        (line["service"], line["msg"]) = (json!("worker"), json!(format!("poll {n}")));
        line
    };
    for first in (0..LINES).step_by(5_000) {
        server.send_lines(&Vec::from_iter((first..first + 5_000).map(line)));
        server.flush();
    }
    server.send_lines(&Vec::from_iter((0..3).map(|n| {
        json!({"time": START_MS + 100 * n, "service": "shop", "level": "error", "msg": "refused",
            "request_id": format!("order-8c41d07e2{n}")})
    })));
    server
}

fn get(server: &Server, route: &str, parameters: &[(&str, &str)]) -> Value {
    server.get(&format!("/api/v1/{route}"), &[&RANGE[..], parameters].concat()).expect(200)
}

#[test]
fn a_stuck_id_is_one_partial_entry_of_its_list() {
    for id in [STUCK, "worker-1"] {
        let server = server_with(|_| json!({"request_id": id}));
        for sort in ["newest", "slowest"] {
            let list =
                get(&server, "journeys", &[("q", "has:error"), ("limit", "6"), ("sort", sort)]);
            let [stuck, others @ ..] = &list["journeys"].as_array().unwrap()[..] else { panic!() };
            assert_eq!((&stuck["id"], &stuck["partial"]), (&json!(id), &json!(true)), "{list}");
            assert_eq!((&stuck["logs"], &stuck["errors"]), (&json!(LINES), &json!(1)));
            assert_eq!(stuck["first_error"]["text"], "poll 19999");
            assert!(others.len() == 3 && others.iter().all(|it| it.get("partial").is_none()));
        }

        // Its matches lie before and behind those of the others.
        let (mut ids, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = get(&server, "journeys", &[("limit", "1"), ("cursor", &cursor)]);
            ids.extend(page["journeys"].as_array().unwrap().iter().map(|it| it["id"].clone()));
            let Some(next) = page["next_cursor"].as_str() else { break };
            cursor = next.to_owned();
        }
        assert_eq!(ids, [id, "order-8c41d07e22", "order-8c41d07e21", "order-8c41d07e20"]);

        let table = get(&server, "aggregate", &[("q", "level:error | journeys | fields id, logs")]);
        assert!(table["rows"].as_array().unwrap().contains(&json!([id, LINES])), "{table}");
        assert!(table["completeness"]["reasons"].to_string().contains("too large"), "{table}");
        let related = get(&server, "count", &[("q", "* | where journey(level:error)")]);
        assert_eq!(related["count"], LINES + 3);
        let counts = get(&server, "journeys/count", &[]);
        assert_eq!(
            counts["requests"].as_u64().unwrap() + counts["background"].as_u64().unwrap(),
            4
        );
        for route in ["journeys/time", "services/graph", "errors", "why"] {
            get(&server, route, &[]);
        }
    }
}

#[test]
fn a_journey_that_is_too_large_opens_and_says_what_it_lacks() {
    let server = server_with(|_| json!({"request_id": STUCK}));
    let journey = server.journey(STUCK);
    let completeness = &journey["completeness"];
    assert_eq!(
        (&completeness["state"], &journey["services"][0]["logs"]),
        (&json!("partial"), &json!(16_384))
    );
    assert_eq!(completeness["omitted"]["logs"], LINES - 16_384);
    assert_eq!(journey["first_error"]["text"], "poll 19999");

    // The command reads all pages.
    let traced = server.cli(&["trace", STUCK]);
    assert_eq!(traced.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&traced.stdout).contains("lacks 3616 records"));
    server.get(&format!("/api/v1/journey/{STUCK}/skeleton"), &[]).expect(200);
    server.get(&format!("/api/v1/journey/{STUCK}/export"), &[("format", "otlp")]).expect(422);
}

#[test]
fn a_stuck_id_beside_many_traces_leaves_their_journeys_complete() {
    let trace = |n: u64| format!("4bf92f3577b34da6a3ce929d{:08x}", n / 2);
    let server = server_with(|n| json!({"request_id": STUCK, "trace_id": trace(n)}));
    let journey = server.journey(&trace(LINES - 1));
    assert_eq!(journey["completeness"]["state"], "complete");
    assert_eq!(
        (&journey["services"][0]["logs"], &journey["hubs"][0]["id"]),
        (&json!(2), &json!(STUCK))
    );
    let list = get(&server, "journeys", &[("limit", "20")]);
    let entries = list["journeys"].as_array().unwrap();
    assert!(
        entries.len() == 20 && entries.iter().all(|it| it["logs"] == 2 && it["partial"].is_null())
    );
}
