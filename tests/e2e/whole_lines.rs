//! Checks that `needle grep` finds what `grep -iw` finds in the lines of an application, and that
//! the lines of one error stay together.

use std::collections::BTreeSet;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::guard::{as_caller, token_with};
use crate::harness::{Process, Server, finish, json_lines, metric, needle, poll, stdout_of};

const ID: &str = "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22";

/// Lines of JSON, text and pairs, enough for a column of each key.
fn lines() -> Vec<String> {
    let line = |n: usize| {
        let time = format!("2026-03-01T10:{:02}:{:02}.25Z", n / 60 % 60, n % 60);
        match n % 4 {
            0 => format!(
                r#"{{"time":"{time}","level":"error","msg":"failed","error":"Refused {n}"}}"#
            ),
            1 => format!(
                r#"{{"time": "{time}", "msg": "a \"b\"", "user": "ann", "user": "bob{n}"}}"#
            ),
            2 => {
                format!(r#"{{"time":"{time}","msg":"paid","sum":1.10,"tags":["red",{{"n":{n}}}]}}"#)
            }
            _ => format!("time={time} level=warn msg=\"slow cart\" queue=mail{n}"),
        }
    };
    (0..1_200).map(line).collect()
}

const WORDS: [&str; 9] =
    ["refused", "ann", "bob5", "red", "tags", "error", "mail7", "paid", "1196"];

fn with_word<'l>(lines: &'l [String], word: &str) -> BTreeSet<&'l str> {
    let has = |line: &&str| {
        line.split(|c: char| !c.is_alphanumeric()).any(|own| own.eq_ignore_ascii_case(word))
    };
    lines.iter().map(String::as_str).filter(has).collect()
}

fn assert_found(server: &Server, lines: &[String], when: &str) {
    for word in WORDS {
        let arguments = ["grep", "--since", "2026-01-01", "--limit", "0", "-o", "line", word];
        let printed = stdout_of(&server.cli(&arguments));
        assert_eq!(BTreeSet::from_iter(printed.lines()), with_word(lines, word), "{word} {when}");
    }
}

#[test]
fn each_word_finds_its_lines_in_memory_and_in_shards() {
    let lines = lines();
    let in_pod = |line: &String| format!("2026-03-01T10:00:00.000000000Z stdout F {line}");
    for sent in [lines.clone(), lines.iter().map(in_pod).collect()] {
        let mut server = Server::start();
        let (first, second) = sent.split_at(1_100);
        server.post("/api/v1/logs", "text/plain", first.join("\n")).expect(200);
        server.flush();
        server.post("/api/v1/logs", "text/plain", second.join("\n")).expect(200);
        assert_found(&server, &lines, "in a shard and in memory");
        server.kill();
        server.start_again();
        stdout_of(&server.cli(&["flush", "--merge"]));
        assert_found(&server, &lines, "after a crash and a merge");
    }
}

#[test]
fn a_word_finds_its_lines_in_a_pipe_and_in_a_tail() {
    let lines = lines();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.join("\n")).unwrap();
    for word in WORDS {
        let mut command = needle(&["grep", "--stdin", "-o", "line", word]);
        command.stdin(file.reopen().unwrap()).stdout(Stdio::piped());
        let printed = stdout_of(&finish(&mut command.spawn().unwrap(), "the end of grep"));
        assert_eq!(BTreeSet::from_iter(printed.lines()), with_word(&lines, word), "{word}");
    }
    let server = Server::start();
    let tail = Process::spawn(&mut server.command(&["tail", "-n", "0", "-o", "line", "refused"]));
    let line = r#"{"level":"error","msg":"request failed","error":"connection refused"}"#;
    poll("the line in the tail", || {
        server.post("/api/v1/logs", "text/plain", line).expect(200);
        tail.stdout().lines().any(|printed| printed == line).then_some(())
    });
    assert!(
        stdout_of(&server.cli(&["grep", "-o", "raw", "refused"])).starts_with("request failed\n")
    );
    let chosen = server.cli(&["grep", "-o", "raw", "--fields", "needle.line", "refused"]);
    assert_eq!(stdout_of(&chosen).lines().next(), Some(line));
}

#[test]
fn an_empty_answer_offers_the_search_in_every_value() {
    let server = Server::start();
    let attribute = json!({"key": "peer", "value": {"stringValue": "Billing is down"}});
    let body = json!({"kvlistValue": {"values": [{"key": "a", "value": {"stringValue": "paid"}}]}});
    let record = json!({"severityNumber": 9, "body": body, "attributes": [attribute]});
    let logs = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]});
    server.post("/v1/logs", "application/json", logs.to_string()).expect(200);
    for when in ["in memory", "in a shard"] {
        let notes = String::from_utf8(server.cli(&["grep", "billing"]).stderr).unwrap();
        assert!(
            notes.contains("try `*:billing`") && !notes.contains("no record"),
            "{notes} {when}"
        );
        for (query, count) in [
            ("*:billing", 1),
            ("*:\"is down\"", 1),
            ("*:/^Bill.*down$/", 1),
            ("*:bill* *:(paid OR other)", 1),
            ("* | where *:billing", 1),
            ("*:/^paid$/", 1),
            ("*:peer", 0),
            ("-*:billing", 0),
        ] {
            assert_eq!(server.search(query).len(), count, "{query} {when}");
        }
        server.flush();
    }
}

#[test]
fn a_stack_trace_in_two_requests_belongs_to_its_error() {
    let mut server = Server::start();
    let send = |server: &Server, file: &str, lines: &[&str]| {
        let object = |line: &&str| json!({"file": file, "log": line}).to_string();
        let body = Vec::from_iter(lines.iter().map(object)).join("\n");
        server.post("/api/v1/logs?service=shop", "application/x-ndjson", body).expect(200);
    };
    let head = format!("2026-03-01 10:00:00,250 ERROR charge failed request_id={ID}");
    send(&server, "a.log", &[&head, "Traceback (most recent call last):"]);
    send(&server, "b.log", &["2026-03-01 10:00:00,300 INFO other"]);
    send(&server, "a.log", &["  File \"pay.py\", line 3, in charge", "KeyError: 4"]);
    send(&server, "b.log", &["\tat a.Pay.run(Pay.java:3)"]);
    for when in ["at once", "after a crash"] {
        assert!(server.journey(ID).to_string().contains("KeyError"), "{when}");
        for query in ["level:error", "has:exception"] {
            assert_eq!(server.search(query).len(), 1, "{query} {when}");
        }
        let printed = stdout_of(&server.cli(&["trace", ID]));
        assert_eq!(printed.matches("pay.py").count(), 1, "{when}: {printed}");
        let errors = server.get("/api/v1/errors", &[]).expect(200);
        assert_eq!(errors["total"], 1, "{when}: {errors}");
        assert!(errors["groups"][0].to_string().contains("KeyError"), "{when}: {errors}");
        let around = server.cli(&["grep", "--since", "2026-01-01", "--json", "-A", "1", "failed"]);
        let bodies = Vec::from_iter(json_lines(&stdout_of(&around)).iter().map(Value::to_string));
        assert!(bodies[1].contains("KeyError"), "{when}: {bodies:?}");
        server.kill();
        server.start_again();
    }
}

#[test]
fn filters_groups_and_deletions_take_the_parts_of_a_record_for_one() {
    let server = Server::start();
    let send = |service: &str, tag: &str, text: &str| {
        let line = format!("2026-03-01T10:00:00.250000000Z stdout {tag} {text}\n");
        server.post(&format!("/api/v1/logs?service={service}"), "text/plain", line).expect(200);
    };
    send("shop", "F", "2026-03-01 10:00:00,250 ERROR [main] c.s.Pay - charge failed");
    for line in ["a.PayException: failed", "\tat a.b(C.java:1)", "Caused by: a.Gone: deadlock"] {
        send("shop", "F", line);
    }
    send("api", "P", r#"{"level":"error","msg":"no "#);
    send("api", "P", "card for ");
    send("api", "F", &format!(r#"ann","request_id":"{ID}"}}"#));
    send("job", "P", "2026-03-01 10:00:00,250 WARN queue is fu");
    let rest = ["ll request_id=job-4711-7f3a", "\tat a.d(E.java:2)"];
    let rest = rest.map(|text| format!("2026-03-01T10:00:00.250000000Z stdout F {text}\n"));
    server.post("/api/v1/logs?service=job", "text/plain", rest.concat()).expect(200);
    send("mail", "P", "2026-03-01 10:00:00,250 WA");
    send("mail", "F", "RN bounced");
    send("mail", "F", "");
    for part in ["ERROR:  duplicate key", "DETAIL:  Key (name)=(ann)", "STATEMENT:  insert"] {
        send("db", "F", &format!("2026-03-01 10:00:00.250 UTC [85] {part}"));
    }
    send("jul", "F", "Mar 01, 2026 10:00:00 AM a.Cart load");
    send("jul", "F", "WARNING: slow");

    for (query, count) in [
        ("level:error deadlock", 1),
        ("level>=warn failed", 1),
        ("charge deadlock", 1),
        ("level:info deadlock", 0),
        ("level:error deadlock -charge", 0),
        ("failed", 1),
        ("service:shop failed", 1),
        ("service:shop level:error -deadlock", 0),
        ("service:shop -deadlock", 0),
        ("service:shop -charge", 0),
        ("service:shop -timeout4", 1),
        ("service:shop -body:deadlock", 0),
        ("service:shop -has:exception", 0),
        ("level:error exception.type:a.PayException", 1),
        ("has:exception deadlock", 1),
        ("logger:c.s.Pay deadlock", 1),
        ("service:db level:error ann", 1),
        ("service:db level:error insert", 1),
        ("service:jul level:warn slow", 1),
        ("service:shop -timeout", 1),
        ("card", 1),
        (&format!("id:{ID} card"), 1),
        (&format!("level:error id:{ID} \"no card for ann\""), 1),
        ("level:warn full", 1),
        ("level:warn bounced", 1),
        ("level:warn", 3),
        ("level:error", 3),
    ] {
        assert_eq!(server.search(query).len(), count, "{query}");
        let counted = server.cli(&["grep", "-c", "--since", "2026-01-01", "--", query]);
        assert_eq!(counted.stdout, format!("{count}\n").as_bytes(), "{query}");
    }
    let body = |query| server.search(query)[0]["body"].as_str().unwrap().to_owned();
    let whole =
        "charge failed\na.PayException: failed\n\tat a.b(C.java:1)\nCaused by: a.Gone: deadlock";
    assert_eq!([body("charge"), body("deadlock")], [whole; 2]);
    assert_eq!(body("service:api level:error"), "no card for ann");
    assert_eq!(body("service:job level:warn"), "queue is full\n\tat a.d(E.java:2)");
    let groups = ["service:shop", "charge", "deadlock"].map(|query| {
        let errors = server.get("/api/v1/errors", &[("q", query)]).expect(200);
        (errors["total"].clone(), errors["groups"][0]["id"].clone())
    });
    assert_eq!(groups, [(); 3].map(|()| (json!(1), groups[0].1.clone())));

    server.flush();
    for query in ["-level:error", "-deadlock", "-exception.type:*", "-line:*charge*"] {
        server.cli(&["delete", "--query", &format!("service:shop {query}"), "--yes"]);
        assert_eq!(server.search("failed").len(), 1, "{query}");
    }
    stdout_of(&server.cli(&["delete", "job-4711-7f3a", "--yes"]));
    assert_eq!(server.search("service:job"), [] as [Value; 0]);
    for query in ["deadlock", "level:warn", "level:error", "service:jul"] {
        stdout_of(&server.cli(&["delete", "--query", query, "--yes"]));
    }
    assert_eq!(server.search("*"), [] as [Value; 0]);

    send("shop", "F", "\t... 3 more");
    assert!(!server.search("*")[0].to_string().contains("deadlock"));
}

#[test]
fn a_chain_of_exceptions_gives_the_same_answers_wherever_it_is_cut() {
    let lines = [
        "2026-03-01 10:00:00,250 ERROR charge failed",
        "Traceback (most recent call last):",
        "  File \"pay.py\", line 3, in load",
        "KeyError: 'card'",
        "",
        "During handling of the above exception, another exception occurred:",
        "",
        "Traceback (most recent call last):",
        "  File \"pay.py\", line 9, in charge",
        "RuntimeError: gateway failed",
    ];
    let server = Server::start();
    for cut in 1..=lines.len() {
        for part in [&lines[..cut], &lines[cut..]].into_iter().filter(|part| !part.is_empty()) {
            let path = format!("/api/v1/logs?service=cut-{cut}&stream=a");
            server.post(&path, "text/plain", part.join("\n") + "\n").expect(200);
        }
    }

    let found = ["failed", "pay", "has:exception", "level:error exception.type:RuntimeError"];
    for query in found.into_iter().chain(["exception.type:RuntimeError", "charge card -lock"]) {
        let records = server.search(query);
        assert_eq!(records.len(), lines.len(), "{query}");
        for record in records {
            let body = record["body"].as_str().unwrap();
            assert!(body.starts_with("charge") && body.ends_with("gateway failed"), "{record}");
            assert_eq!(record["attributes"]["exception.type"], "RuntimeError", "{record}");
        }
    }
    for query in ["-gateway", "-charge", "pay -card", "-has:exception"] {
        assert_eq!(server.search(query), [] as [Value; 0], "{query}");
    }
    let errors = server.get("/api/v1/errors", &[]).expect(200);
    assert_eq!(errors["total"], lines.len(), "{errors}");
    assert!(errors["groups"].as_array().unwrap().iter().all(|it| it["type"] == "RuntimeError"));
}

#[test]
fn a_drop_rule_takes_the_later_parts_of_a_record_with_its_first() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("needle.toml");
    let rule = |name, query| format!("[[drop]]\nname = '{name}'\nquery = '{query}'\n");
    let rules = rule("calm", "service:shop -level:error") + &rule("noise", "level:debug");
    std::fs::write(&path, rules).unwrap();
    let server = Server::start_with(&["--config", path.to_str().unwrap()]);
    for (service, level) in [("shop", "ERROR"), ("mail", "DEBUG")] {
        let first = format!("2026-03-01 10:00:00,250 {level} failed\n\tat a.b(C.java:2)\n");
        for part in [&*first, "\tat a.b(C.java:1)\n"] {
            let path = format!("/api/v1/logs?service={service}&stream=a");
            server.post(&path, "text/plain", part).expect(200);
        }
    }
    let services = Vec::from_iter(server.search("*").into_iter().map(|it| it["service"].clone()));
    assert_eq!(services, ["shop", "shop"]);
}

#[test]
fn a_token_sees_the_later_parts_of_a_record_only_with_its_first() {
    let server = Server::start();
    for (service, head) in [("shop", "ERROR failed"), ("mail", "DEBUG secret")] {
        let first = format!("2026-03-01 10:00:00,250 {head}\n\tat a.b(C.java:2)\n");
        for part in [&*first, "\tat a.b(C.java:1)\n"] {
            let path = format!("/api/v1/logs?service={service}&stream=a");
            server.post(&path, "text/plain", part).expect(200);
        }
    }
    for filter in ["-level:debug", "-secret", "level:error"] {
        let token = token_with(&server, &["--scope=read", &format!("--filter={filter}")]);
        let found = as_caller(&server, "GET", "/api/v1/search?start=0", &token).expect(200);
        let services = found["records"].as_array().unwrap().iter().map(|it| &it["service"]);
        assert_eq!(Vec::from_iter(services), ["shop", "shop"], "{filter}");
    }
}

#[test]
fn equal_events_of_one_second_are_no_retries() {
    let server = Server::start();
    for time in ["1772359200", "1772359201.25"] {
        for _ in 0..5 {
            let event = format!(r#"{{"time":{time},"event":"failed login"}}"#);
            server.post("/services/collector", "application/json", event).expect(200);
        }
    }
    assert_eq!(server.search("login").len(), 5 + 1);
}

#[test]
fn an_error_has_one_group_by_every_way_in() {
    let server = Server::start();
    let timed = "2026-03-01 10:00:00,250 ERROR [main] shop.Cart - is empty";
    let panic = "panic: no cart\n\ngoroutine 1 [running]:\nmain.pay(0x1)\n\t/app/pay.go:4 +0x1d\n\
                 exit status 2";
    for text in [r#"{"level":"error","msg":"not paid","error":"refused"}"#, panic, timed] {
        server.post("/api/v1/logs", "text/plain", text).expect(200);
        for line in text.lines() {
            let file = json!({"key": "log.file.name", "value": {"stringValue": "a.log"}});
            let record = json!({"body": {"stringValue": line}, "attributes": [file]});
            let logs = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record]}]}]});
            server.post("/v1/logs", "application/json", logs.to_string()).expect(200);
        }
    }
    let errors = server.get("/api/v1/errors", &[]).expect(200);
    let counts = errors["groups"].as_array().unwrap().iter().map(|group| &group["count"]);
    assert_eq!(Vec::from_iter(counts), [2, 2, 2], "{errors}");
}

#[test]
fn the_field_line_is_that_of_the_user() {
    let server = Server::start();
    server.post("/api/v1/logs", "text/plain", r#"{"msg":"paid","line":42}"#).expect(200);
    assert_eq!(stdout_of(&server.cli(&["grep", "-o", "raw", "--fields", "line", "paid"])), "42\n");
}

#[test]
fn a_request_of_one_line_takes_little_memory() {
    let server = Server::start();
    server.post("/api/v1/logs", "text/plain", r#"{"msg":"paid"}"#).expect(200);
    assert!((1..10_000).contains(&metric(&server, "needle_storage_live_bytes")));
}
