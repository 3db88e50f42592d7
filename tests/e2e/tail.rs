//! Tests tails: new records as server-sent events, as soon as they are acknowledged.

use std::io::{BufRead, BufReader};

use serde_json::{Value, json};

use crate::harness::{Server, request};

/// An open tail.
struct Tail {
    lines: std::io::Lines<BufReader<ureq::BodyReader<'static>>>,
}

/// A server-sent event.
#[derive(Debug)]
struct Event {
    name: String,
    cursor: String,
    data: Value,
}

impl Tail {
    /// Opens a tail, and waits until it has started.
    fn open(server: &Server, parameters: &[(&str, &str)]) -> Tail {
        let agent: ureq::Agent = ureq::Agent::config_builder()
            .timeout_global(Some(std::time::Duration::from_secs(120)))
            .build()
            .into();
        let response = agent
            .get(format!("{}/api/v1/tail", server.url()))
            .query_pairs(parameters.iter().copied())
            .call()
            .unwrap();
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        // Without these headers, nginx and proxies that compress delay events.
        assert_eq!(response.headers()["x-accel-buffering"], "no");
        assert_eq!(response.headers()["cache-control"], "no-cache, no-transform");
        let reader =
            BufReader::new(response.into_body().into_with_config().limit(u64::MAX).reader());
        Tail { lines: reader.lines() }
    }

    fn next(&mut self) -> Event {
        let mut event = Event { name: String::new(), cursor: String::new(), data: Value::Null };
        loop {
            let line = self.lines.next().expect("the tail goes on").unwrap();
            match line.split_once(':') {
                Some(("event", name)) => event.name = name.trim_start().to_owned(),
                Some(("id", cursor)) => event.cursor = cursor.trim_start().to_owned(),
                Some(("data", data)) => event.data = serde_json::from_str(data).unwrap(),
                _ if line.is_empty() && !event.name.is_empty() => return event,
                _ => {}
            }
        }
    }

    /// The next record. Skips heartbeats.
    fn next_record(&mut self) -> (Value, String) {
        loop {
            let event = self.next();
            match &*event.name {
                "record" => return (event.data["body"].clone(), event.cursor),
                "heartbeat" => {}
                _ => panic!("{event:?}"),
            }
        }
    }
}

impl Tail {
    fn next_bodies(&mut self, count: usize) -> Vec<Value> {
        (0..count).map(|_| self.next_record().0).collect()
    }
}

/// A change of the server between two checks.
type Step = fn(&mut Server);

fn line(text: &str) -> Value {
    json!({"msg": text, "service": "pier"})
}

#[test]
fn a_record_is_sent_as_soon_as_it_is_acknowledged() {
    let server = Server::start();
    server.send_lines(&[line("before")]);
    let mut tail = Tail::open(&server, &[("q", "service:pier")]);
    server.send_lines(&[
        line("first"),
        json!({"msg": "elsewhere", "service": "dock"}),
        line("second"),
    ]);
    assert_eq!(tail.next_record().0, "first");
    assert_eq!(tail.next_record().0, "second");
    server.flush();
    server.send_lines(&[line("third")]);
    assert_eq!(tail.next_record().0, "third");
}

#[test]
fn tails_find_words_in_text_without_blanks() {
    let server = Server::start();
    let tails = ["取消", "88231", "单"].map(|query| Tail::open(&server, &[("q", query)]));
    server.send_lines(&[line("用户882310登录"), line("订单88231已取消")]);
    for mut tail in tails {
        assert_eq!(tail.next_record().0, "订单88231已取消");
    }
}

#[test]
fn a_tail_resumes_after_a_lost_connection() {
    let server = Server::start();
    let mut tail = Tail::open(&server, &[("q", "service:pier")]);
    server.send_lines(&[line("one"), line("two"), line("three")]);
    let (body, cursor) = tail.next_record();
    assert_eq!(body, "one");
    drop(tail);
    server.send_lines(&[line("four")]);
    let mut tail = Tail::open(&server, &[("q", "service:pier"), ("cursor", &cursor)]);
    server.send_lines(&[line("five")]);
    let bodies: Vec<_> = (0..4).map(|_| tail.next_record().0).collect();
    assert_eq!(bodies, ["two", "three", "four", "five"]);
}

#[test]
fn a_cursor_is_valid_after_a_flush_a_merge_and_a_restart() {
    let mut server = Server::start();
    let mut tail = Tail::open(&server, &[("q", "service:pier")]);
    server.send_lines(&[line("one"), line("two")]);
    let (body, mut cursor) = tail.next_record();
    assert_eq!(body, "one");
    let steps: [(&str, Step); 5] = [
        ("three", |server| server.flush()),
        ("four", |server| _ = server.post("/api/v1/admin/flush?merge=true", "", "").expect(200)),
        ("five", |server| {
            assert_eq!(server.stop(), Some(0));
            server.start_again();
        }),
        ("six", |server| {
            server.kill();
            server.start_again();
        }),
        ("seven", |server| server.flush()),
    ];
    let mut expected = vec!["two"];
    for (text, step) in steps {
        drop(tail);
        server.send_lines(&[line(text), json!({"msg": "elsewhere", "service": "dock"})]);
        step(&mut server);
        expected.push(text);
        let from_here = [("q", "service:pier"), ("cursor", &*cursor)];
        assert_eq!(Tail::open(&server, &from_here).next_bodies(expected.len()), expected);
        tail = Tail::open(&server, &from_here);
        let (body, next) = tail.next_record();
        assert_eq!(body, expected.remove(0));
        cursor = next;
    }
    server.send_lines(&[line("eight")]);
    expected.push("eight");
    assert_eq!(tail.next_bodies(expected.len()), expected);
}

#[test]
fn deleted_records_are_not_sent() {
    let server = Server::start();
    let mut tail = Tail::open(&server, &[("q", "service:pier")]);
    server.send_lines(&[
        line("first"),
        json!({"msg": "gone", "service": "pier", "request_id": "order-77"}),
        line("kept"),
    ]);
    let (_, cursor) = tail.next_record();
    assert_eq!(tail.next_record().0, "gone");
    let deleted =
        request("DELETE", &format!("{}/api/v1/records?id=order-77", server.url())).expect(200);
    assert_eq!(deleted["deleted"], 1, "{deleted}");
    let mut again = Tail::open(&server, &[("q", "service:pier"), ("cursor", &cursor)]);
    assert_eq!(again.next_record().0, "kept");
}

#[test]
fn a_bad_cursor_is_rejected_with_a_reason() {
    let server = Server::start();
    let answer = server.get("/api/v1/tail", &[("cursor", "yesterday")]).expect(400);
    assert!(
        answer["error"]["message"].as_str().unwrap().contains("give the `id:` of an event"),
        "{answer}"
    );
}

#[test]
fn many_tails_receive_the_same_records() {
    let server = Server::start();
    let mut tails: Vec<Tail> = (0..8).map(|_| Tail::open(&server, &[("q", "*")])).collect();
    for n in 0..5 {
        server.send_lines(&[line(&format!("wave {n}"))]);
    }
    for tail in &mut tails {
        let bodies: Vec<_> = (0..5).map(|_| tail.next_record().0).collect();
        assert_eq!(bodies, ["wave 0", "wave 1", "wave 2", "wave 3", "wave 4"]);
    }
}

#[test]
fn a_bad_query_is_rejected_before_the_tail_starts() {
    let server = Server::start();
    let answer = server.get("/api/v1/tail", &[("q", "service:(pier")]).expect(400);
    assert!(answer["error"]["position"].is_u64(), "{answer}");
}

#[test]
fn an_open_tail_does_not_prevent_a_shutdown() {
    let mut server = Server::start();
    let _tail = Tail::open(&server, &[("q", "*")]);
    assert_eq!(server.stop(), Some(0));
}

#[test]
fn older_matches_come_first_and_only_once() {
    let server = Server::start();
    let send = |numbers: std::ops::Range<u64>| {
        let line = |n: u64| json!({"time": 1_767_323_045 + n, "msg": n.to_string(), "odd": n % 2});
        server.send_lines(&Vec::from_iter(numbers.map(line)));
    };
    send(0..10);
    let tail = ureq::get(format!("{}/api/v1/tail?q=odd:0&backfill=3", server.url())).call();
    let lines = BufReader::new(tail.unwrap().into_body().into_reader()).lines();
    send(10..13);
    let bodies = lines.filter_map(|line| {
        let data: Value = line.unwrap().strip_prefix("data: ")?.parse().ok()?;
        data["body"].as_str().map(str::to_owned)
    });
    assert_eq!(Vec::from_iter(bodies.take(5)), ["4", "6", "8", "10", "12"]);
}

#[test]
fn a_tail_that_resumes_within_its_backfill_gets_the_rest_of_it() {
    let server = Server::start();
    let send = |numbers: std::ops::Range<u32>| {
        server.send_lines(&Vec::from_iter(numbers.map(|n| json!({"msg": n.to_string()}))));
    };
    send(0..5);
    let (first, cursor) = Tail::open(&server, &[("backfill", "3")]).next_record();
    send(5..600);
    let mut resumed = Tail::open(&server, &[("backfill", "3"), ("cursor", &cursor)]);
    assert_eq!(first, "2");
    assert_eq!(resumed.next_bodies(4), ["3", "4", "5", "6"]);
}
