//! Tests searches for words in scripts without blanks, and with accents in either normal form.

use std::process::Stdio;

use needle_test_support::compat::copy;
use serde_json::json;

use crate::harness::{Server, finish, metric, needle, poll, run, stdout_of};

/// Queries, and the number of records in `tests/compat/runs` that they find.
const COUNTS: [(&str, u64); 24] = [
    ("超时", 2),
    ("超", 3),
    ("超时 -数据库", 1),
    ("连接* OR 取消 OR missing", 2),
    ("body:连接超时", 1),
    ("12345", 1),
    ("1234", 0),
    ("88231", 1),
    ("订单88*", 1),
    ("\"订单 88231\"", 1),
    ("paymentservice", 1),
    ("timeout", 72),
    ("NOT timeout", 14),
    ("30", 2),
    ("refused", 1),
    ("/下载refused/", 1),
    ("タイムアウト", 1),
    ("データ", 1),
    ("ข้อมูล 404", 1),
    ("ไม่*", 1),
    ("주문", 1),
    ("café", 2),
    ("cafe\u{301}", 2),
    ("ferme\u{301}*", 1),
];

fn assert_counts(server: &Server, when: &str) {
    for (query, count) in COUNTS {
        assert_eq!(server.search(query).len() as u64, count, "{query} {when}");
        let counted = server.get("/api/v1/count", &[("q", query)]).expect(200);
        assert_eq!(counted["count"], count, "{query} {when}");
    }
}

fn on_older_shards() -> Server {
    let folder = tempfile::tempdir().unwrap();
    copy("runs", folder.path());
    Server::start_on(folder)
}

fn bodies(server: &Server) -> Vec<String> {
    server.search("*").iter().map(|log| log["body"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn older_shards_are_searched_and_rewritten_once() {
    let mut server = on_older_shards();
    assert_counts(&server, "at once");
    let rewritten = |server: &Server| metric(server, "needle_storage_merged_records_total");
    poll("the rewrite", || (rewritten(&server) >= 86).then_some(()));
    assert_counts(&server, "after the rewrite");
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert_eq!(server.stop(), Some(0));
    stdout_of(&run(needle(&["check", "--data"]).arg(server.data())));
    server.start_again();
    server.post("/api/v1/admin/flush?merge=true", "application/json", "").expect(200);
    assert_eq!(rewritten(&server), 0);
}

#[test]
fn new_records_are_found_before_and_after_a_flush() {
    let lines = bodies(&on_older_shards()).into_iter().map(|body| json!({"msg": body}));
    let server = Server::start();
    server.send_lines(&lines.collect::<Vec<_>>());
    assert_counts(&server, "in memory");
    server.flush();
    assert_counts(&server, "in a shard");
}

#[test]
fn piped_lines_are_found() {
    let lines = bodies(&on_older_shards()).into_iter().map(|body| json!({"msg": body}));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    for (query, count) in COUNTS {
        let mut grep = needle(&["grep", "--stdin", "--count", query]);
        let mut child = grep.stdin(file.reopen().unwrap()).stdout(Stdio::piped()).spawn().unwrap();
        let output = finish(&mut child, "the end of grep");
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), count.to_string(), "{query}");
    }
}

#[test]
fn letters_with_the_same_capital_are_equal() {
    let groups = [["οδός", "ΟΔΌΣ"], ["başarısız", "BAŞARISIZ"], ["5\u{B5}s", "5\u{3BC}s"]];
    let lines = groups.as_flattened().iter().map(|word| json!({"msg": format!("at {word} now")}));
    let mut server = Server::start();
    server.send_lines(&lines.collect::<Vec<_>>());
    for when in ["in memory", "in a shard"] {
        for word in groups.as_flattened() {
            for form in ["{}", "{}*", "\"at {}\"", "body:{}", "*:{}", "* | where {}", "{} OR none"]
            {
                let query = form.replace("{}", word);
                assert_eq!(server.search(&query).len(), 2, "{query} {when}");
            }
            assert_eq!(server.search(&format!("-{word}")).len(), 4, "-{word} {when}");
        }
        server.flush();
    }
    assert_eq!(server.stop(), Some(0));
    stdout_of(&run(needle(&["check", "--data"]).arg(server.data())));
}
