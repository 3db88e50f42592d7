//! Imports recorded incidents, and compares the failed requests of `services`, `errors`, `why` and
//! journeys with those that the files have.

use std::process::Command;

use needle_test_support::public_data;
use serde_json::{Value, json};

use crate::harness::{Server, json_lines, stdout_of};
use crate::openstack::{ZONE, log_files};

type Parameters<'a> = [(&'a str, &'a str)];

/// Faults of the ticket shop, each with the service in which its requests fail.
const FAULTS: [(&str, &str); 3] =
    [("read-only", "booking"), ("password", "payments"), ("disk-full", "mailer")];

#[test]
#[ignore = "needs public data"]
fn all_commands_count_the_failed_requests_of_the_ticket_shop() {
    let cases = std::fs::read(public_data("incidents3").join("cases.json")).unwrap();
    let cases: Value = serde_json::from_slice(&cases).unwrap();
    for (fault, service) in FAULTS {
        let parts = [cases[fault]["base"].as_str().unwrap(), fault];
        let end_s = cases[fault]["end"].as_f64().unwrap();
        let seconds = end_s - 180.0..end_s;
        let [start, end] = [seconds.start, seconds.end].map(|it| ((it * 1e9) as u64).to_string());
        let range = [("start", &*start), ("end", &*end)];

        let logs = parts.map(|part| unpacked(part, "logs")).concat();
        let is_failed_at_entry = |line: &Value| {
            line["service"] == "nginx"
                && line["status"].as_u64() >= Some(500)
                && seconds.contains(&line["time"].as_str().unwrap().parse::<f64>().unwrap())
        };
        let at_entry = json_lines(&logs).into_iter().filter(is_failed_at_entry).count();

        let server = Server::start();
        for text in [logs, parts.map(|part| unpacked(part, "spans")).concat()] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, text).unwrap();
            stdout_of(&server.cli(&["send", file.path().to_str().unwrap()]));
            assert_eq!(failed_requests(&server, "nginx", &range), at_entry, "{fault}");
            assert_cause(&server, service, &range, &[]);
        }
    }
}

#[test]
#[ignore = "needs public data"]
fn all_commands_count_the_failed_request_of_openstack() {
    let data = public_data("openstack/Nova_Test_12");
    let server = Server::start();
    for (service, path) in ["round_1", "round_2"].iter().flat_map(|it| log_files(&data.join(it))) {
        let path = path.to_str().unwrap();
        // The output of the workload has no ids, and its name has the time of its round.
        if !service.starts_with("foreground") {
            stdout_of(&server.cli(&["send", "--service", &service, "--timezone", ZONE, path]));
        }
    }

    // The first round has the fault: one instance fails to start.
    let range = [("start", "2018-06-27T04:39:00Z"), ("end", "2018-06-27T04:46:00Z")];
    let baseline =
        [("baseline_start", "2018-06-27T04:46:00Z"), ("baseline_end", "2018-06-27T05:00:00Z")];
    assert_eq!(assert_cause(&server, "nova/nova-compute", &range, &baseline), 1);
}

fn unpacked(part: &str, signal: &str) -> String {
    let file = public_data("incidents3").join(format!("{part}.{signal}.jsonl.xz"));
    stdout_of(&Command::new("xz").arg("-dc").arg(file).output().expect("xz is installed"))
}

/// Checks that the first cause has the failed requests of a service, and that the journey of each
/// example shows the failure. Returns their number.
#[track_caller]
fn assert_cause(
    server: &Server,
    service: &str,
    range: &Parameters<'_>,
    baseline: &Parameters<'_>,
) -> usize {
    let failed = failed_requests(server, service, range);
    let why = server.get("/api/v1/why", &[range, baseline].concat()).expect(200);
    assert_eq!(why["causes"][0]["failed_requests"], failed, "{service}: {why}");

    let query = format!("service:\"{service}\" is:failed");
    let listed = server.get("/api/v1/journeys", &[range, &[("q", &*query)]].concat()).expect(200);
    let id = listed["journeys"][0]["id"].as_str().unwrap();
    let journey = server.journey(id);
    let is_marked = |node: &Value| node["service"] == service && node["status"] == "error";
    assert!(journey["nodes"].as_array().unwrap().iter().any(is_marked), "{id}");
    assert_eq!(journey["first_error"]["service"], service, "{id}");
    assert!(stdout_of(&server.cli(&["trace", id])).contains('✗'), "{id}");
    failed
}

/// The failed requests of a service, on which `services`, `errors` and `is:failed` agree.
#[track_caller]
fn failed_requests(server: &Server, service: &str, range: &Parameters<'_>) -> usize {
    let own = format!("service:\"{service}\"");
    let failed = format!("{own} is:failed");
    let ask = |path, query: &str| server.get(path, &[range, &[("q", query)]].concat()).expect(200);
    let count = server.search_with(&[range, &[("q", &*failed)]].concat()).len();
    let counts = json!([
        ask("/api/v1/services", &own)["services"][0]["failed_requests"],
        ask("/api/v1/errors", &failed)["total_requests"],
    ]);
    assert_eq!(counts, json!([count, count]), "{service}");
    count
}
