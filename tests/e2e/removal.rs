//! Tests that the server removes only what the operator meant.

use std::path::PathBuf;

use needle_test_support::removal::{Deployment, check_law};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::deletion::{aged, delete};
use crate::harness::{Server, poll, run, stdout_of};
use crate::otlp::{MS, configured, now};

struct OneServer {
    settings: TempDir,
    server: Server,
}

impl OneServer {
    fn start(settings: &str) -> OneServer {
        let (settings, server) = configured(settings);
        OneServer { settings, server }
    }
}

impl Deployment for OneServer {
    fn token(&self, tenant: &str) -> String {
        crate::guard::token(&self.server, "admin", tenant)
    }

    fn restart(&mut self, settings: &str) {
        let file = self.settings.path().join("needle.toml");
        std::fs::write(&file, settings).unwrap();
        self.server.kill();
        self.server.start_again_with(&["--config", file.to_str().unwrap()]);
    }

    fn urls(&self) -> Vec<String> {
        vec![self.server.url()]
    }

    fn folder(&self) -> PathBuf {
        self.server.data().to_owned()
    }
}

#[test]
fn what_disappears_is_what_the_preview_counted() {
    check_law(&mut OneServer::start(""), 6);
}

#[test]
fn a_record_of_next_year_confirms_no_slip_and_a_confirmation_applies_at_once() {
    let mut one = OneServer::start("retention = '30d'");
    let next_year = json!({"time": now() + 365 * 86_400_000 * MS, "msg": "early"});
    one.server.send_lines(&[aged(20, "shop"), aged(1, "shop"), aged(0, "shop"), next_year]);
    one.server.flush();
    one.restart("retention = '12m'");
    one.server.process().wait_for_text("would delete 2 stored records");

    let confirmed = stdout_of(&one.server.cli(&["delete", "--retention", "--yes"]));
    assert_eq!(confirmed, "confirmed: the server will delete 2 records\n");
    poll("the purge", || (one.server.search("*").len() == 2).then_some(()));
}

#[test]
fn a_record_that_only_its_sender_keeps_survives_a_crash_beside_a_rejected_one() {
    let rules = "[retention]\nlogs = '30d'\nservices = [{ service = 'audit-*', logs = '99d' }]";
    let mut one = OneServer::start(rules);
    for lines in [json!([aged(400, "pay"), aged(40, "pay")]), json!([aged(50, "pay")])] {
        let path = "/api/v1/logs?service=audit-api";
        let answer = one.server.post(path, "application/json", lines.to_string()).json();
        assert_eq!(answer["accepted"], 1, "{answer}");
    }
    let stored = one.server.search("*");
    one.restart(rules);
    assert_eq!(one.server.search("*"), stored);
}

#[test]
fn the_retention_of_a_line_also_counts_where_its_sender_decides_the_service() {
    let mut one = OneServer::start("");
    let push = |server: &Server, services: &[&str]| {
        let entry = |line: Value| json!([line["time"].to_string(), line.to_string()]);
        let values = Vec::from_iter(services.iter().map(|service| entry(aged(40, service))));
        let body = json!({"streams": [{"stream": {"service_name": "web"}, "values": values}]});
        server.post("/loki/api/v1/push", "application/json", body.to_string());
    };
    push(&one.server, &["audit", "shop"]);
    one.restart("[retention]\nlogs = '30d'\nservices = [{ service = 'audit', logs = 'forever' }]");
    let confirmed = stdout_of(&one.server.cli(&["delete", "--retention", "--yes"]));
    assert_eq!(confirmed, "confirmed: the server will delete 1 record\n");

    push(&one.server, &["audit"]);
    stdout_of(&one.server.cli(&["flush", "--merge"]));
    assert_eq!(["audit", "*"].map(|query| one.server.search(query).len()), [2, 2]);
}

#[test]
fn an_import_that_a_confirmed_retention_has_deleted_is_not_reported_as_stored() {
    let mut one = OneServer::start("");
    let file = one.settings.path().join("app.log");
    std::fs::write(&file, format!("{}\n", aged(9, "shop"))).unwrap();
    let send = ["send", file.to_str().unwrap()];
    stdout_of(&one.server.cli(&send));
    one.restart("retention = '7d'");
    stdout_of(&one.server.cli(&["delete", "--retention", "--yes"]));
    stdout_of(&one.server.cli(&["flush", "--merge"]));
    one.restart("");
    assert_eq!(one.server.cli(&send).status.code(), Some(2));
}

#[test]
fn a_deletion_asks_whether_origin_or_mention_is_meant() {
    let server = Server::start();
    let line = |origin: &str, mention: &str| {
        let log = json!({"msg": format!("from {origin}"), "namespace": mention}).to_string();
        json!({"log": log, "kubernetes": {"namespace_name": origin, "pod_name": "app-0"}})
    };
    server.send_lines(&[line("vault", "shop"), line("shop", "sessions"), line("web", "web")]);

    let refused = server.cli(&["delete", "--query=namespace:shop", "--yes"]);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(said.contains("--by origin") && said.contains("--by mention"), "{said}");
    assert_eq!(server.search("*").len(), 3);

    assert_eq!(delete(&server, &[("q", "namespace:web")]).expect(200)["deleted"], 1);
    stdout_of(&server.cli(&["delete", "--query=namespace:shop", "--by=origin", "--yes"]));
    let left = Vec::from_iter(server.search("*").iter().map(|it| it["body"].clone()));
    assert_eq!(left, ["from vault"]);

    // No record comes from `shop` now, but one comes from elsewhere. The last has no origin at all.
    delete(&server, &[("q", "namespace:shop")]).expect(400);
    server.send_lines(&[json!({"msg": "plain", "service": "job", "namespace": "cache"})]);
    assert_eq!(delete(&server, &[("q", "service:job namespace:cache")]).expect(200)["deleted"], 1);
}

#[test]
fn a_preview_shows_the_texts_that_matched() {
    let server = Server::start();
    let addresses =
        ["LEE@example.com", "ann.lee@example.com", "lee@example.com", "lee@example.com.au"];
    for to in addresses {
        server.send_lines(&[
            json!({"msg": format!("mail sent to {to}.")}),
            json!({"msg": format!("fleet bounced:\n<{to}>")}),
            json!({"msg": "queued", "to": to}),
        ]);
    }
    let texts_with = |q: &str, word_match: &str| {
        let parameters = [("q", q), ("match", word_match), ("dry_run", "true")];
        delete(&server, &parameters).expect(200)["texts"].clone()
    };
    let texts = |q: &str| texts_with(q, "part");
    let each = |texts: &[&str], records: u64| {
        Value::from_iter(texts.iter().map(|text| json!({"text": text, "records": records})))
    };

    for _ in ["in memory", "in a shard"] {
        assert_eq!(texts(r#"*:"lee@example.com""#), each(&addresses, 3));
        assert_eq!(texts("lee -queued"), each(&addresses, 2));
        assert_eq!(texts("(mail queued) OR sent"), each(&["sent"], 4));
        assert_eq!(texts("body:lee"), each(&addresses, 2));
        assert_eq!(texts("to:lee@*"), each(&addresses[2..], 1));
        let whole = each(&["LEE@example.com", "lee@example.com"], 3);
        assert_eq!(texts_with("*:lee@example.com", "whole"), whole);
        assert_eq!(texts(r"*:/(?i)(^|[^.])lee@example\.com\.?($|[^.a])/"), whole);
        server.flush();
    }
    let shown = stdout_of(&server.cli(&["delete", "--query=lee", "--match=part", "--dry-run"]));
    assert!(shown.contains("3  ann.lee@example.com\n") && shown.contains("oldest 2"), "{shown}");
}

#[test]
fn a_match_within_a_longer_text_is_refused_until_whole_or_part_is_chosen() {
    let server = Server::start();
    for (query, own, other) in [
        (r#""lee@example.com""#, "lee@example.com", "ann.lee@example.com"),
        ("body:kim@example.com", "kim@example.com", "kim@example.com.au"),
        ("*:jo.ann@example.com", "jo.ann@example.com", "jo-ann@example.com"),
        ("10.0.0.1", "10.0.0.1", "10.0.0.1.5"),
        ("(u-47 OR u-48) -other", "u-47", "u-47-b"),
        ("db", "db", "db.example.net"),
        (r#""/data/max""#, "/data/max", "/data/max/notes"),
    ] {
        let lines = |text: &str| {
            [format!("sent to {text}."), format!("user={text} ok"), format!("got '{text}'")]
                .map(|message| json!({"msg": message}))
        };
        server.send_lines(&lines(own));
        server.flush();
        assert_eq!(delete(&server, &[("q", query), ("dry_run", "")]).expect(200)["matched"], 3);

        server.send_lines(&lines(other));
        delete(&server, &[("q", query)]).expect(400);
        for flag in ["--dry-run", "--yes"] {
            let refused = server.cli(&["delete", "--query", query, flag]);
            let said = String::from_utf8_lossy(&refused.stderr);
            assert!(
                said.contains(&format!("`{other}`")) && said.contains("--match whole"),
                "{said}"
            );
            assert_eq!((refused.status.code(), server.search("*").len()), (Some(2), 6));
        }

        let with = |word_match| server.cli(&["delete", "--query", query, word_match, "--yes"]);
        assert_eq!(stdout_of(&with("--match=whole")), "deleted 3 records\n");
        assert!(server.search("*").iter().all(|it| it["body"].as_str().unwrap().contains(other)));
        assert_eq!(stdout_of(&with("--match=part")), "deleted 3 records\n");
    }
}

#[test]
fn one_longer_address_among_more_records_than_a_preview_reads_is_refused() {
    let server = Server::start();
    let send = |text: &str, count| {
        let lines = String::from_iter((0..count).map(|n| format!("{n} to {text}\n")));
        server.post("/api/v1/logs", "text/plain", lines).expect(200);
    };
    send("lee@example.com", 110_000);
    server.flush();
    send("lee@example.com.au", 1);
    server.flush();
    send("Lee@example.com", 110_000);
    let refusal = delete(&server, &[("q", "lee@example.com")]).expect(400).to_string();
    assert!(refusal.contains("in 1 of the records") && refusal.contains(".com.au"), "{refusal}");
}

#[test]
fn a_preview_and_a_deletion_have_the_same_range() {
    let server = Server::start();
    // In this zone it is between 12:00 and 13:00, far from the end of a day.
    let hour = now() / (3_600_000 * MS) % 24;
    let zone = format!("ZZZ{}", hour.cast_signed() - 12);
    let line = |hours: u64| json!({"time": now() - hours * 3_600_000 * MS, "service": "y"});
    server.send_lines(&[1, 2, 20, 30, 40].map(line));
    let delete = |since: &str, flag: &str| {
        let arguments = ["delete", "--query=service:y", "--since", since, flag];
        run(server.command(&arguments).env("TZ", &zone))
    };

    for flag in ["--dry-run", "--yes"] {
        let refused = delete("14:00", flag);
        assert!(String::from_utf8_lossy(&refused.stderr).contains("still to come"), "{refused:?}");
        assert_eq!((refused.status.code(), server.search("*").len()), (Some(2), 5));
    }
    for since in ["today", "yesterday"] {
        assert!(stdout_of(&delete(since, "--dry-run")).ends_with("\n2 records would be deleted\n"));
        assert_eq!(stdout_of(&delete(since, "--yes")), "deleted 2 records\n");
    }
}

#[test]
fn a_bound_that_is_empty_or_not_in_nanoseconds_is_refused() {
    let server = Server::start();
    server.send_lines(&[aged(2, "calm"), aged(0, "calm")]);
    let with = |name, value: &str| delete(&server, &[("q", "service:calm"), (name, value)]);
    let hour_ago = now() - 3_600_000 * MS;
    for name in ["start", "end", "before"] {
        for unit in [1_000, MS, 1_000 * MS] {
            with(name, &(hour_ago / unit).to_string()).expect(400);
        }
    }
    for name in ["start", "end", "before", "by", "match"] {
        with(name, "").expect(400);
    }
    assert_eq!(with("start", &hour_ago.to_string()).expect(200)["deleted"], 1);
    assert_eq!(with("start", "0").expect(200)["deleted"], 1);
}

#[test]
fn doctor_leaves_the_dead_letters() {
    let server = Server::start();
    let folder = server.data().join("_needle/dead-letter");
    let letter = folder.join("01767323045000000000-logs-0-2.kafka");
    std::fs::create_dir(folder).unwrap();
    std::fs::write(&letter, "avro").unwrap();

    let (report, _) = crate::doctor::examine(&server);
    assert!(report.to_string().contains("found and deleted"), "{report}");
    assert!(letter.exists());
}
