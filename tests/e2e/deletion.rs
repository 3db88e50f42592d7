//! Tests the deletion by a condition, the confirmation of a retention, and that deleted text is in
//! no answer and no file.

use std::sync::atomic::{AtomicBool, Ordering};

use needle_test_support::files::files_with;
use needle_test_support::planted::{self, SECRET};
use serde_json::{Value, json};

use crate::guard::{as_caller, send, token};
use crate::harness::{Answer, Server, StopOnDrop, metric, needle, poll, request, run, stdout_of};
use crate::otlp::{MS, configured, now};

pub(crate) fn delete(server: &Server, parameters: &[(&str, &str)]) -> Answer {
    let url = format!("{}/api/v1/records", server.url());
    request("DELETE", url::Url::parse_with_params(&url, parameters).unwrap().as_str())
}

pub(crate) fn aged(days: u64, service: &str) -> Value {
    json!({"time": now() - days * 86_400_000 * MS, "service": service, "msg": "done"})
}

fn logins(server: &Server) {
    let login =
        |service, user| json!({"time": now(), "service": service, "msg": "login", "user.id": user});
    server.send_lines(&[login("shop", "u-4711"), login("shop", "u-1"), login("pay", "u-4711")]);
}

#[test]
fn an_error_that_came_in_two_batches_is_deleted_whole() {
    let server = Server::start();
    for (stream, user) in [("a", 7), ("b", 8)] {
        let path = format!("/api/v1/logs?service=shop&stream={stream}");
        let first = format!("2026-12-01T10:00:00Z ERROR not paid user={user}\njava.lang.Error: no");
        for lines in [&first, "\tat a.b(C.java:1)", "Caused by: a.GoneException: deadlock"] {
            server.post(&path, "text/plain", lines).expect(200);
        }
    }
    assert_eq!(server.search("*").len(), 6);
    stdout_of(&server.cli(&["delete", "--query", "user:7", "--yes"]));
    assert_eq!([server.search("*").len(), server.search("deadlock").len()], [3, 1]);
    stdout_of(&server.cli(&["delete", "--query", "level:error", "--yes"]));
    assert_eq!(server.search("*"), [] as [Value; 0]);
}

#[test]
fn a_planted_text_is_in_no_answer_and_no_file_after_its_deletion() {
    let mut server = Server::start();
    planted::plant(&server.url());
    let letters = server.data().join("_needle/dead-letter");
    std::fs::create_dir(&letters).unwrap();
    std::fs::write(letters.join("01767323045000000000-0123456789abcdef.json"), SECRET).unwrap();
    let copies = tempfile::tempdir().unwrap();
    let back_up = |server: &Server| {
        let mut command = needle(&["backup", "--update", "--data"]);
        stdout_of(&run(command.arg(server.data()).arg(copies.path())));
    };
    back_up(&server);
    let before = format!("{:?}", files_with(server.data(), SECRET));
    for kind in [".wal", "/logs/", "/spans/", "alert-states", "span-metrics", "dead-letter"] {
        assert!(before.contains(kind), "{kind} is not among {before}");
    }
    planted::delete(&server.url());
    back_up(&server);
    for folder in [server.data(), copies.path()] {
        assert_eq!(files_with(folder, SECRET), Vec::<std::path::PathBuf>::new());
    }
    let log = server.process().stderr();
    assert!(log.contains("condition on id, text: 6 records") && !log.contains(SECRET), "{log}");
    server.kill();
    server.start_again();
    assert_eq!(planted::routes_with_secret(&server.url()), [""; 0]);
    assert_eq!(server.search("babbage").len(), 6);
}

#[test]
fn a_deleted_id_is_in_no_file() {
    let server = Server::start();
    for is_flushed in [true, false] {
        server.send_lines(&[json!({"msg": is_flushed, "request_id": SECRET}), aged(0, "shop")]);
        is_flushed.then(|| server.flush());
    }
    assert_eq!(delete(&server, &[("id", SECRET)]).expect(200)["deleted"], 2);
    stdout_of(&server.cli(&["flush", "--merge"]));
    assert_eq!(files_with(server.data(), SECRET), Vec::<std::path::PathBuf>::new());
}

#[test]
fn a_condition_is_counted_by_service_and_deletes_no_later_record() {
    let mut server = Server::start();
    logins(&server);
    server.flush();
    logins(&server);
    let counted = delete(&server, &[("q", "user.id:u-4711"), ("dry_run", "true")]).expect(200);
    let of = |service| json!({"tenant": "default", "service": service, "records": 2});
    assert_eq!(
        json!([counted["deleted"], counted["matched"], counted["services"]]),
        json!([0, 4, [of("pay"), of("shop")]])
    );
    let unasked = server.cli(&["delete", "--query", "user.id:u-4711"]);
    let said = String::from_utf8_lossy(&unasked.stderr);
    assert!(said.contains("4 records would be deleted") && said.contains("--yes"), "{said}");
    let earlier = server.cli(&["delete", "--query=user.id:u-4711", "--until=1h", "--yes"]);
    assert_eq!((earlier.status.code(), server.search("*").len()), (Some(1), 6));
    let deleted = server.cli(&["delete", "--query", "user.id:u-4711", "--yes"]);
    assert_eq!(stdout_of(&deleted), "deleted 4 records\n");
    assert_eq!(delete(&server, &[("q", "user.id:u-4711")]).expect(200)["deleted"], 0);
    logins(&server);
    server.kill();
    server.start_again();
    for step in ["after a crash", "after a merge"] {
        let counts = ["user.id:u-4711", "user.id:u-1"].map(|query| server.search(query).len());
        assert_eq!(counts, [2, 3], "{step}");
        stdout_of(&server.cli(&["flush", "--merge"]));
    }
    assert_eq!(metric(&server, "needle_storage_tombstones"), 0);
}

#[test]
fn a_deletion_after_a_dry_run_leaves_what_came_between() {
    let server = Server::start();
    logins(&server);
    let counted = delete(&server, &[("q", "login"), ("dry_run", "true")]).expect(200);
    logins(&server);
    let before = ("before", counted["before"].as_str().unwrap());
    assert_eq!(delete(&server, &[("q", "login"), before]).expect(200)["deleted"], 3);
    assert_eq!(server.search("login").len(), 3);
}

#[test]
fn a_longer_value_of_another_record_keeps_no_deleted_text_in_an_alert() {
    let server = Server::start();
    let users = ["u-4711", "u-47110", "ann@a.example", "jo.ann@a.example", "10.1.2.3", "10.1.2.30"];
    server.send_lines(&users.map(|user| json!({"time": now(), "msg": "login", "user": user})));
    for (name, query) in [
        ("stored", "| count() by user"),
        ("computed", "| set k = concat(body, user) | count() by k"),
    ] {
        let rule = json!({"name": name, "query": query, "every": "1h", "window": "1h"});
        ureq::put(format!("{}/api/v1/alerts/rules/{name}", server.url())).send_json(rule).unwrap();
    }
    let summaries = |route: &str| {
        let alerts = server.get(route, &[]).expect(200)["alerts"].as_array().unwrap().clone();
        Vec::from_iter(alerts.iter().map(|alert| alert["summary"].as_str().unwrap().to_owned()))
    };
    poll("the alerts", || (summaries("/api/v1/alerts").len() == 12).then_some(()));
    delete(&server, &[("q", "user:(u-4711 OR ann@a.example OR 10.1.2.3)")]).expect(200);
    let mut found = summaries("/api/v1/alerts");
    found.sort();
    found.dedup();
    let (computed, stored) = found.split_at(found.len() - 4);
    let kept = ["10.1.2.30", "[deleted]", "jo.ann@a.example", "u-47110"];
    assert_eq!(stored, kept.map(|user| format!("user={user}: count=1 within 1h")));
    let deleted = ["loginu-4711:", "loginann@", "login10.1.2.3:"];
    assert!(!deleted.iter().any(|text| computed.concat().contains(text)), "{computed:?}");
}

#[test]
fn a_computed_label_is_erased_however_many_newer_records_are_deleted() {
    let server = Server::start();
    server.send_lines(&[json!({"time": now(), "msg": "login", "user": "u-4711"})]);
    let query = "login | set k = concat(body, user) | count() by k";
    let rule = json!({"name": "computed", "query": query, "every": "1h", "window": "1h"});
    ureq::put(format!("{}/api/v1/alerts/rules/computed", server.url())).send_json(rule).unwrap();
    let alerts = || server.get("/api/v1/alerts", &[]).expect(200)["alerts"].to_string();
    poll("the alert", || alerts().contains("loginu-4711").then_some(()));
    server.send_lines(&vec![json!({"time": now(), "msg": "logout"}); 12_000]);
    assert_eq!(delete(&server, &[("q", "login OR logout")]).expect(200)["deleted"], 12_001);
    assert!(!alerts().contains("u-4711"), "{}", alerts());
}

#[test]
fn the_number_of_a_request_is_not_read_as_hex_digits() {
    let server = Server::start();
    server.send_lines(&[32, 50].map(|id| json!({"request_id": id, "msg": "served"})));
    assert_eq!(server.journey("32")["nodes"][0]["logs"].as_array().map(Vec::len), Some(1));
    for q in ["request:32", "id:32", "needle.id:32"] {
        assert_eq!(server.search(q).len(), 1, "{q}");
    }
    assert_eq!(delete(&server, &[("q", "request:32")]).expect(200)["deleted"], 1);
    assert_eq!(server.search("served")[0]["request_ids"], json!(["50"]));
}

#[test]
fn an_empty_or_partly_understood_condition_is_refused() {
    let server = Server::start();
    logins(&server);
    for (q, reason) in [
        ("", "empty"),
        (" * ", "empty"),
        ("login OR *", "empty"),
        ("login | limit 1", "without steps"),
        ("login | count()", "without steps"),
        (r#"{service_name="shop"}"#, "without steps"),
        ("-servce:pay", "did you mean `service`"),
        ("login or logout", "in capitals"),
        ("service<>pay", "is read as a text"),
        ("user.id:", "no value"),
        ("login (user.id: u-1)", "no value"),
        ("login -user.id>=5", "cannot compare"),
        ("(service:pay", "parenthes"),
    ] {
        let refusal = delete(&server, &[("q", q)]).expect(400);
        assert!(refusal["error"]["message"].as_str().unwrap().contains(reason), "{q}: {refusal}");
    }
    delete(&server, &[("id", SECRET)]).expect(200);
    poll("the audit line", || server.process().stderr().contains("an id: 0").then_some(()));
    delete(&server, &[("q", "login"), ("id", "order-7")]).expect(400);
    assert_eq!(delete(&server, &[("q", "login"), ("dry_run", "")]).expect(200)["deleted"], 0);
    let reader = token(&server, "read", "default");
    as_caller(&server, "DELETE", "/api/v1/records?q=login", &reader).expect(403);
    assert_eq!(as_caller(&server, "GET", "/api/v1/count", &reader).json()["count"], 3);
}

#[test]
fn a_retention_that_would_delete_one_record_waits_for_its_own_confirmation() {
    let (folder, mut server) = configured("");
    let [admin, legal] = ["default", "legal"].map(|tenant| token(&server, "admin", tenant));
    send(&server, &admin, &json!([aged(41, "audit-api"), aged(0, "shop")])).expect(200);
    send(&server, &legal, &aged(41, "court")).expect(200);
    let file = folder.path().join("needle.toml");
    let mut restart = |audit: &str, tenant: &str| {
        let rules = format!(
            "storage.clock_trust_ms = 0\n[retention]\nlogs = '30d'\n\
             services = [{{ service = 'audit-*', logs = '{audit}' }}]\n\
             tenants = [{{ tenant = '{tenant}', logs = 'forever' }}]"
        );
        std::fs::write(&file, rules).unwrap();
        // After a kill the records are only in the log.
        server.kill();
        server.start_again_with(&["--config", file.to_str().unwrap()]);
        as_caller(&server, "POST", "/api/v1/admin/flush?merge=true", &admin).expect(200);
        let count =
            |token| as_caller(&server, "GET", "/api/v1/count", token).json()["count"].clone();
        assert_eq!([count(&admin), count(&legal)], [2, 1], "{audit} {tenant}");
        as_caller(&server, "GET", "/api/v1/admin/retention", &admin).expect(200)
    };
    let misspelled = restart("forever", "legl");
    assert_eq!(
        misspelled["services"],
        json!([{"tenant": "legal", "service": "court", "records": 1}])
    );
    assert!(misspelled["notes"][0].as_str().unwrap().contains("tenant legl"), "{misspelled}");
    assert_eq!(restart("forever", "leg*").get("change"), None);
    let minutes = restart("12m", "legal");
    assert_eq!(minutes["services"][0]["service"], "audit-api");

    assert!(server.process().stderr().contains(r#"1 of "audit-api" in tenant default"#));
    send(&server, &admin, &aged(2, "audit-api")).expect(200);
    let confirm = |change: &Value, token| {
        let path = format!("/api/v1/admin/retention?change={}", change["change"].as_str().unwrap());
        as_caller(&server, "POST", &path, token).status
    };
    assert_eq!([confirm(&misspelled, &admin), confirm(&minutes, &legal)], [400, 403]);
    let confirmed = server.cli(&["delete", "--retention", "--yes", "--token", &admin]);
    assert_eq!(stdout_of(&confirmed), "confirmed: the server will delete 2 records\n");
    send(&server, &admin, &aged(2, "audit-api")).expect(400);
    // Records expire only in shards, and one is still in memory.
    as_caller(&server, "POST", "/api/v1/admin/flush", &admin).expect(200);
    poll("the expiry", || {
        (as_caller(&server, "GET", "/api/v1/count", &admin).json()["count"] == 1).then_some(())
    });
    assert!(server.process().stderr().contains("retention.confirm"));
}

#[test]
fn a_deletion_and_a_flush_do_not_wait_for_senders_to_pause() {
    let server = Server::start();
    logins(&server);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        for _ in 0..4 {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    server.send_lines(&[aged(0, "busy")]);
                }
            });
        }
        poll("the senders", || (metric(&server, "needle_storage_live_records") > 50).then_some(()));
        delete(&server, &[("q", "user.id:u-4711")]).expect(200);
        server.flush();
        // One for each call, and one more if the flush interval has passed.
        assert!(metric(&server, "needle_storage_seals_total") <= 3);
    });
    assert_eq!(server.search("login").len(), 1);
}
