//! Checks that intake keeps what a record says, and that senders and operators can take over.

use serde_json::{Value, json};

use crate::harness::{Server, needle, run, stdout_of};

#[test]
fn the_body_of_an_otlp_record_is_stored_as_sent() {
    let line = "2026-12-01 10:00:00 \u{1b}[31mERROR\u{1b}[0m no card user=7 ";
    let texts =
        ["invoice-2026-000123 not paid", "token expired 2024-01-31 12:00:00", r#"{"a":7}"#, line];
    let observed = "1796119205000000000";
    let record = |body: Value| json!({"observedTimeUnixNano": observed, "body": body});
    let mut records = texts.map(|text| record(json!({"stringValue": text}))).to_vec();
    let member = json!({"key": "event", "value": {"stringValue": "purchase"}});
    records.push(record(json!({"kvlistValue": {"values": [member]}})));
    let request = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]});
    let server = Server::start();
    server.post("/v1/logs", "application/json", request.to_string()).expect(200);
    let mut stored = server.search("*");
    stored.sort_by_key(|record| record["record_id"].as_str().unwrap().parse::<u64>().unwrap());
    let bodies: Vec<&Value> = stored.iter().map(|record| &record["body"]).collect();
    assert_eq!(json!(bodies), json!([texts[0], texts[1], texts[2], line, {"event": "purchase"}]));
    assert_eq!(stored[1]["timestamp"], "2026-12-01T10:00:05.000000000Z");
    let read = [&stored[3]["timestamp"], &stored[3]["severity"], &stored[3]["attributes"]];
    let attributes = json!({"needle.message": "no card", "user": 7});
    assert_eq!(json!(read), json!(["2026-12-01T10:00:00.000000000Z", "ERROR", attributes]));
}

#[test]
fn a_key_that_gave_the_time_the_level_or_the_service_is_found_by_its_name_and_value() {
    let fields = [
        ("ts", json!(1_796_119_200.5)),
        ("time", json!("2026-12-01T11:00:01+01:00")),
        ("time", json!("01/Dec/2026:10:00:02 +0000")),
        ("timestamp", json!("2026-12-01 10:00:03")),
        ("timestamp", json!("Tue Dec  1 10:00:04 2026")),
        ("@timestamp", json!("2026-12-01T10:00:05.123+0000")),
        ("eventTime", json!("2026-12-01T10:00:06Z")),
        ("level", json!(50)),
        ("level", json!("W")),
        ("severity", json!("debug")),
        ("sev", json!("trace")),
        ("status", json!("failure")),
        ("status", json!("notice")),
        ("app", json!("cart")),
        ("service", json!("pay")),
        ("container_name", json!("/web")),
    ];
    let server = Server::start();
    let lines: String = fields
        .iter()
        .map(|(key, value)| format!("{}\n", json!({*key: value, "msg": "x"})))
        .collect();
    let path = "/api/v1/logs?timezone=Europe/Berlin&resource.k8s.pod.name=shop-0";
    server.post(path, "application/json", lines).expect(200);
    for _ in ["in memory", "in a shard"] {
        for (key, value) in &fields {
            assert_eq!(server.search(&format!("{key}:{value}")).len(), 1, "{key}:{value}");
        }
        server.flush();
    }
}

#[test]
fn raw_lines_stay_raw_in_replay() {
    let lines = ["2019-05-06 08:00:00 ERROR boom request_id=7f3a9c1e", "\tat a.b(C.java:1)"];
    let mut server = Server::start();
    server.post("/api/v1/logs?format=raw", "text/plain", lines.join("\n")).expect(200);
    server.kill();
    server.start_again();
    let stored = server.search_with(&[("q", "*"), ("order", "asc")]);
    assert_eq!(stored.iter().map(|record| &record["body"]).collect::<Vec<_>>(), lines);
    assert_eq!(server.search("id:7f3a9c1e -level:*").len(), 1);
    let refused = server.post("/api/v1/logs?format=rwa", "text/plain", "x");
    assert!(refused.status == 400 && refused.text().contains("use auto or raw"));
}

#[test]
fn a_line_format_is_tried_by_a_dry_run_and_outlives_its_setting_in_replay() {
    let folder = tempfile::tempdir().unwrap();
    let [settings, log] = ["needle.toml", "billing.log"].map(|name| folder.path().join(name));
    let format = r#"[[ingest.line_formats]]
service = "billing"
pattern = '^(?<time>[^;]+);(?<level>\w+);(?<user>\d+);(?<message>.*)'
time_format = "%d|%m|%Y %Hh%M"
first_line = '^\d\d\|'
"#;
    std::fs::write(&settings, format).unwrap();
    std::fs::write(
        &log,
        "01|12|2026 10h05;error;7;no card\nat all\n01|12|2026 10h06;info;8;paid\n",
    )
    .unwrap();
    let [settings, log] = [&settings, &log].map(|path| path.to_str().unwrap());
    let tried = stdout_of(&run(&mut needle(&["send", "--dry-run", "--config", settings, log])));
    assert!(tried.contains("2026-12-01T10:05:00Z ERROR billing no card"), "{tried}");
    assert!(tried.contains("line format of the settings"), "{tried}");
    let mut server = Server::start_with(&["--config", settings]);
    stdout_of(&server.cli(&["send", log]));
    let stored = server.search("*");
    assert_eq!(server.search("user:7 level:error \"at all\"").len(), 1, "{stored:#?}");
    server.kill();
    server.start_again_with(&[]);
    assert_eq!(server.search("*"), stored);
}
