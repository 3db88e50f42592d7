//! Tests that users see how their lines are read, and correct it without a restart.

use std::path::Path;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::harness::{Server, needle, poll, run, stdout_of};

const LINES: &str = "\
{\"time\":\"2026-07-01T06:05:00Z\",\"msg\":\"paid\",\"job\":\"order-4711\"}
{\"time\":\"2026-07-01T06:05:01Z\",\"msg\":\"packed\",\"job\":\"order-4711\"}
";
const FORMAT: &str = "[[ingest.line_formats]]\nservice = \"shop\"\n";

fn post(server: &Server, lines: &str) -> Value {
    server.post("/api/v1/logs?service=shop", "text/plain", lines).expect(200)
}

fn call(server: &Server, method: &str, path: &str, body: &Value) -> (u16, Value) {
    let request = ureq::http::Request::builder().method(method).uri(server.url() + path);
    let agent = ureq::Agent::config_builder().http_status_as_error(false).build().new_agent();
    let mut response = agent.run(request.body(body.to_string()).unwrap()).unwrap();
    let answer = serde_json::from_reader(response.body_mut().as_reader()).unwrap();
    (response.status().as_u16(), answer)
}

fn text_of(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn a_saved_format_makes_a_key_an_id_also_for_stored_records() {
    let mut server = Server::start();
    post(&server, LINES);
    server.flush();
    let printed = stdout_of(&server.cli(&["formats", "shop"]));
    assert!(printed.starts_with("# learned; fits 100 % of 2 records\n"), "{printed}");
    assert!(printed.contains("# lacks: no request id") && printed.contains(FORMAT), "{printed}");

    let settings = format!("{FORMAT}id_key = \"job\"\n");
    let tried = json!({"service": "shop", "settings": settings});
    let (_, preview) = call(&server, "POST", "/api/v1/formats/preview", &tried);
    let roles = preview["records"][1]["roles"].as_array().unwrap();
    assert!(roles.contains(&json!({"name": "id", "value": "order-4711"})), "{preview}");
    server.get("/api/v1/journey/order-4711", &[]).expect(404);

    let save = |server: &Server, settings: &str| {
        call(server, "PUT", "/api/v1/formats", &json!({"settings": settings}))
    };
    assert_eq!(save(&server, &format!("{FORMAT}layouts = ['{{time']")).0, 400);
    assert_eq!(save(&server, &settings).1["saved"], settings);
    server.kill();
    server.start_again();
    post(&server, &LINES.replace("paid", "sent").replace("packed", "delivered"));
    assert_eq!(server.search("needle.id:order-4711").len(), 2);
    let journey = stdout_of(&server.cli(&["trace", "order-4711"]));
    let messages = ["paid", "packed", "sent", "delivered"];
    assert!(messages.iter().all(|it| journey.matches(it).count() >= 1), "{journey}");
    assert_eq!(server.journey("order-4711").get("mentions").filter(|it| !it.is_null()), None);
    stdout_of(&server.cli(&["delete", "order-4711", "--yes"]));
    assert_eq!(server.search("*"), [] as [Value; 0]);

    assert_eq!(save(&server, FORMAT).1["saved"], "");
}

#[test]
fn formats_drop_rules_and_redaction_apply_when_their_file_changes() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("needle.toml");
    std::fs::write(&path, "# Nothing yet.\n").unwrap();
    let server = Server::start_with(&["--config", text_of(&path)]);
    let change = |settings: &str, logged: &str| {
        std::fs::write(&path, settings).unwrap();
        poll(logged, || server.process().stderr().contains(logged).then_some(()));
    };

    let rules = "redact = ['email']\n[[drop]]\nname = 'noise'\nquery = 'body:packed'\n";
    change(&format!("{rules}{FORMAT}id_key = 'job'\n"), "settings.reload");
    change("redact = [", "the earlier formats, calls, drop rules and redaction stay");
    post(&server, &LINES.replace("paid", "paid by lee@example.com"));
    let stored = server.search("needle.id:order-4711");
    let bodies = Vec::from_iter(stored.iter().map(|record| &record["body"]));
    assert_eq!(bodies, ["paid by [redacted:email]"]);
}

#[test]
fn a_learned_format_outlasts_a_restart() {
    let line =
        |number| format!("2026-07-01 06:05:00 INFO traceId= c.s.Mail : sent mail {number}\n");
    let mut server = Server::start();
    post(&server, &String::from_iter((0..100).map(line)));
    assert_eq!(server.stop(), Some(0));
    server.start_again();
    post(&server, &line(100));
    assert_eq!(server.search("100")[0]["body"], "sent mail 100");
}

#[test]
fn a_line_that_was_written_just_now_in_any_zone_is_found_just_now() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start();
    for (name, zone) in [("west", "America/New_York"), ("east", "Asia/Kolkata")] {
        let path = folder.path().join(format!("{name}.log"));
        let clock = Timestamp::now().in_tz(zone).unwrap().strftime("%F %T,%3f").to_string();
        std::fs::write(&path, format!("{clock} ERROR card declined\n")).unwrap();
        stdout_of(&run(server.command(&["send", text_of(&path)]).env("TZ", zone)));
        post(&server, &format!("{{\"service\":\"{name}-live\",\"time\":\"{clock}\"}}"));
    }
    let ages = server.search("*").into_iter().map(|record| {
        let time: Timestamp = record["timestamp"].as_str().unwrap().parse().unwrap();
        Timestamp::now().duration_since(time).as_mins() / 10
    });
    assert_eq!(Vec::from_iter(ages), [0; 4]);
}

#[test]
fn the_files_of_a_bundle_show_each_other_the_zone_and_the_order_of_dates() {
    let folder = tempfile::tempdir().unwrap();
    let logs = folder.path().join("bundle");
    std::fs::create_dir(&logs).unwrap();
    for (name, line) in [
        ("app.log", "2026-07-01 06:05:00,120 INFO paid request_id=7f3a9c1e5d0a"),
        ("proxy.log", "2026-07-01T10:05:00.200Z INFO routed request_id=7f3a9c1e5d0a"),
        ("job.log", "01/06/2026 10:00:00 INFO early"),
        ("mail.log", "01/23/2026 10:00:00 INFO late"),
    ] {
        std::fs::write(logs.join(name), format!("{line}\n")).unwrap();
    }
    let archive = folder.path().join("bundle.tar");
    let mut tar = std::process::Command::new("tar");
    stdout_of(&run(tar.arg("-cf").arg(&archive).arg("-C").arg(folder.path()).arg("bundle")));

    for input in [logs, archive] {
        for (word, time) in [("paid", "2026-07-01T10:05:00.12"), ("early", "2026-01-06T10:00")] {
            let found = run(&mut needle(&["grep", word, "--json", "--file", text_of(&input)]));
            assert!(stdout_of(&found).contains(time), "{word} in {input:?}: {found:?}");
        }
    }
}

#[test]
fn an_access_line_has_a_route_and_a_late_line_is_a_mention() {
    let server = Server::start();
    let id = "7f3a9c1e5d0a4e559a540f1f0a3b9c11";
    post(&server, &format!("2026-07-01T06:05:00Z INFO GET /items/7 200 5ms request_id={id}"));
    post(&server, "2026-07-01T06:05:01Z INFO GET /items/8?full=1 200 9ms");
    post(&server, &format!("2026-07-21T09:00:00Z INFO refunded the order of {id}"));
    for day in 2..20 {
        post(&server, &format!("2026-07-{day:02}T09:00:00Z INFO made a backup"));
        server.flush();
    }

    let query = "route:/items/* | count() by route";
    let table = stdout_of(&server.cli(&["grep", "--since", "2026-01-01", "-o", "csv", query]));
    assert_eq!(table.lines().nth(1), Some("/items/{id},2"), "{table}");
    assert!(server.journey(id).to_string().contains("refunded"));
}

#[test]
fn the_printed_formats_of_a_folder_are_settings_that_give_the_same_records() {
    let folder = tempfile::tempdir().unwrap();
    let (logs, settings) = (folder.path().join("bundle"), folder.path().join("formats.toml"));
    std::fs::create_dir(&logs).unwrap();
    let text = "2026-07-01 06:05:00 WARN [main] shop.Cart - GET /cart 503 12ms\n".repeat(3);
    for (name, lines) in [("api-1.log", LINES), ("api-2.log", LINES), ("stock.log", &text)] {
        std::fs::write(logs.join(name), lines).unwrap();
    }
    let ask =
        |arguments: &[&str]| stdout_of(&run(needle(arguments).args(["--file", text_of(&logs)])));
    std::fs::write(&settings, ask(&["formats"])).unwrap();

    let export = ["export", "-q", "-o", "csv", "--fields", "service,instance,status,message"];
    let records = ask(&export);
    for record in ["api,api-1,,paid", "api,api-2,,packed", "stock,,503,GET /cart 503 12ms"] {
        assert!(records.lines().any(|line| line == record), "{records}");
    }
    assert_eq!(ask(&[&export[..], &["--config", text_of(&settings)]].concat()), records);
}

#[test]
fn a_batch_of_one_line_has_the_envelope_of_its_source() {
    let server = Server::start();
    post(&server, "db     | starting\nproxy  | up\ndb     | ready\n");
    post(&server, "cache  | warm\n");
    let record = &server.search("warm")[0];
    assert_eq!([&record["service"], &record["body"]], ["cache", "warm"]);
    assert!(stdout_of(&server.cli(&["formats", "shop"])).contains("envelope = \"compose\""));

    let settings = json!({"settings": format!("{FORMAT}envelope = \"none\"\n")});
    assert_eq!(call(&server, "PUT", "/api/v1/formats", &settings).0, 200);
    post(&server, "apples  | 12\napples  | 14\n");
    assert_eq!(server.search("service:shop apples").len(), 2);
}

/// What a command prints for some lines.
fn of_lines(arguments: &[&str], lines: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("api.log");
    std::fs::write(&path, lines).unwrap();
    stdout_of(&run(needle(arguments).args(["--file", text_of(&path)])))
}

#[test]
fn access_lines_of_failures_alone_are_not_all_requests() {
    let request = |number: u32| {
        let line = |mut fields: Value| {
            fields["time"] = json!(format!("2026-07-01T06:05:{number:02}Z"));
            fields["reqId"] = json!(format!("req-{number}"));
            format!("{fields}\n")
        };
        let req = json!({"method": "GET", "url": "/cart"});
        let res = json!({"statusCode": if number.is_multiple_of(10) { 500 } else { 200 }});
        let failure = line(json!({"level": 50, "req": req, "res": res, "msg": "no stock"}));
        line(json!({"level": 30, "req": req, "msg": "incoming request"}))
            + if number.is_multiple_of(10) { &failure } else { "" }
            + &line(json!({"level": 30, "res": res, "responseTime": 5.5, "msg": "completed"}))
    };
    let lines = String::from_iter((1..=20).map(request));
    assert_eq!(of_lines(&["grep", "-c", "is:request"], &lines), "20\n");
    assert_eq!(of_lines(&["grep", "-c", "is:failed"], &lines), "2\n");
}

#[test]
fn a_journey_has_the_lines_with_its_trace_id_of_sixteen_digits() {
    let lines = "\
{\"time\":\"2026-07-01T06:05:00Z\",\"msg\":\"routed\",\"trace_id\":\"7a1c9e03b5d2f846\"}
2026-07-01T06:05:00.020Z WARN slow answer for 7a1c9e03b5d2f846
";
    let journey = of_lines(&["trace", "7a1c9e03b5d2f846"], lines);
    assert!(journey.contains("routed") && journey.contains("slow answer"), "{journey}");
}

#[test]
fn a_row_does_not_repeat_its_time_or_its_level() {
    let lines = "\
{\"asctime\":\"2026-07-01 06:05:00,120\",\"levelname\":\"INFO\",\"message\":\"paid\",\"user\":7}
{\"time\":1782885901000,\"level\":30,\"msg\":\"packed\",\"user\":8}
";
    let rows = of_lines(&["grep", "*"], lines);
    assert_eq!([rows.matches('=').count(), rows.matches("user=").count()], [2, 2], "{rows}");
}
