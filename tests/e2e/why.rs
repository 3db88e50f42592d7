//! Tests `GET /api/v1/why` and `needle why` on services that only log.

use serde_json::{Value, json};

use crate::harness::{Server, stdout_of};

const START: &str = "2026-01-05T10:10:00Z";

/// Twenty minutes with a request every two seconds. From minute 15 on, pod `b` of `stock` fails.
pub(crate) fn incident() -> Server {
    let server = Server::start();
    let lines = (0..600).flat_map(|n: u32| {
        let line = |ms: u32, service: &str, level: &str, message: &str, pod: &str| {
            let time = format!("2026-01-05T10:{:02}:{:02}.{ms:03}Z", n / 30, n % 30 * 2);
            let id = format!("request-{n:06}");
            json!({"time": time, "service": service, "level": level, "msg": message, "pod": pod, "request_id": id})
        };
        let pod = ["a", "b", "c"][n as usize % 3];
        let (level, message) =
            if n >= 450 && pod == "b" { ("error", "no \u{1b}[2Jspace left") } else { ("info", "reserved") };
        [
            line(0, "shop", "info", "order received", "s"),
            line(10, "stock", level, message, pod),
            line(20, "shop", "info", "order answered", "s"),
        ]
    });
    server.send_lines(&lines.collect::<Vec<Value>>());
    server
}

#[test]
fn the_cause_has_a_pod_journeys_that_open_and_a_query_for_its_records() {
    let server = incident();
    let until_now = server.get("/api/v1/why", &[("start", START)]).expect(200);
    assert!(until_now.to_string().contains("has sent nothing"), "{until_now}");

    let range = [("start", START), ("end", "2026-01-05T10:19:59Z")];
    let answer = server.get("/api/v1/why", &range).expect(200);
    let [cause] = answer["causes"].as_array().unwrap().as_slice() else { panic!("{answer}") };
    assert_eq!((&cause["service"], &cause["kind"]), (&json!("stock"), &json!("errors")));
    assert_eq!(
        (&cause["began"], &cause["requests"]),
        (&json!("2026-01-05T10:15:02.000000000Z"), &json!(50))
    );
    assert_eq!(
        (&cause["fields"][0]["field"], &cause["fields"][0]["value"]),
        (&json!("pod"), &json!("b"))
    );
    assert_eq!(server.search(cause["query"].as_str().unwrap()).len(), 50);
    for id in cause["evidence"][0]["journeys"].as_array().unwrap() {
        server.get(&format!("/api/v1/journey/{}", id.as_str().unwrap()), &[]).expect(200);
    }
    let overlapping = [("start", START), ("baseline_end", "2026-01-05T10:11:00Z")];
    let refusal = server.get("/api/v1/why", &overlapping).expect(400);
    assert!(refusal.to_string().contains("overlaps"), "{refusal}");
}

#[test]
fn the_command_prints_causes_and_exits_with_1_without_one() {
    let server = incident();
    let why = |until: &str| server.cli(&["why", "--since", START, "--until", until, "-Z", "UTC"]);
    let printed = stdout_of(&why("2026-01-05T10:20:00Z"));
    assert!(
        printed.starts_with("stock  errors  since 2026-01-05 10:15:02, 50 requests"),
        "{printed}"
    );
    assert!(printed.contains("pod=b") && !printed.contains('\u{1b}'), "{printed}");
    let quiet = why("2026-01-05T10:15:00Z");
    assert_eq!((quiet.status.code(), quiet.stdout.len()), (Some(1), 0));
    assert!(String::from_utf8_lossy(&quiet.stderr).contains("No cause was found"));
}
