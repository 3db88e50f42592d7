//! Imports original log files of OpenStack: lines with a time, a level and request ids, and
//! continuation lines.
//!
//! `expected_round_N.json` was created with a regular expression. `lines` is the number of text
//! lines with the id for each file in `processes` (`cinder/api`), and `span_ids` are the spans that
//! refer to it. A record contains its continuation lines, so the lines in its body are counted.
//! Spans contain the id in the text of an attribute. Where the export lost this text, the relation
//! is unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::harness::{Server, stdout_of};
use crate::journey::assert_is_a_tree;
use crate::trace_formats::nanoseconds;
use needle_test_support::public_data;

const REQUEST_ID: &str = "req-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}";

/// The time zone of the logs. Spans are in UTC.
pub(crate) const ZONE: &str = "Europe/Berlin";

/// This round contains an injected fault.
#[test]
#[ignore = "needs public data"]
fn round_1_has_the_expected_records() {
    assert_round(1);
}

#[test]
#[ignore = "needs public data"]
fn round_2_has_the_expected_records() {
    assert_round(2);
}

fn assert_round(round: u8) {
    let data = public_data("openstack/Nova_Test_12");
    let server = Server::start();
    let files = log_files(&data.join(format!("round_{round}")));
    assert!(files.len() > 15, "{files:?}");
    for (service, path) in &files {
        let output =
            server.cli(&["send", "--service", service, "--timezone", ZONE, path.to_str().unwrap()]);
        assert!(output.status.success(), "{}: {output:?}", path.display());
    }
    assert_nothing_is_lost(&server, &files);
    let expected: Value = read_json(&data.join(format!("expected_round_{round}.json")));
    let requests = expected["requests"].as_object().unwrap();
    assert!(requests.len() > 50);
    for (id, expected) in requests {
        assert_records(&server, id, expected);
    }
    server.flush();
    let ids_in_records = ids_by_record(&files);
    for (id, expected) in requests {
        assert_records(&server, id, expected);
        assert_journey(&server, id, expected, &ids_in_records);
    }
    assert_services_that_only_log(&server, &files, &ids_in_records);
    assert_spans(&server, &data.join(format!("spans_round_{round}_otlp.ndjson")), requests);
    assert_services_that_only_log(&server, &files, &ids_in_records);
    assert_receivers(&server, requests.keys());
    for (id, expected) in requests.iter().take(5) {
        assert_command_line(&server, id, expected);
    }
    assert_deletion_leaves_other_services(&server, "cinder/api");
}

fn assert_deletion_leaves_other_services(server: &Server, service: &str) {
    let mut others = server.search("*");
    let count = others.extract_if(.., |record| record["service"] == service).count();
    assert!(count > 0);
    stdout_of(&server.cli(&["delete", "--query", &format!("service:{service}"), "--yes"]));
    stdout_of(&server.cli(&["flush", "--merge"]));
    assert!(server.search("*") == others, "other records have changed");
}

/// The service `cinder/api` for the file `cinder/api.log.bzip2.out`.
pub(crate) fn log_files(round: &Path) -> BTreeMap<String, PathBuf> {
    let folders = std::fs::read_dir(round)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_dir());
    let files = folders.flat_map(|folder| {
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>()
    });
    files
        .map(|path| {
            let name = path
                .strip_prefix(round)
                .unwrap()
                .to_str()
                .unwrap()
                .trim_end_matches(".log.bzip2.out")
                .to_owned();
            (name, path)
        })
        .collect()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

/// The lines of a record as they were sent: its body is only the message.
fn sent(record: &Value) -> &str {
    record["attributes"]["log.record.original"]
        .as_str()
        .or_else(|| record["body"].as_str())
        .unwrap_or_default()
}

/// Whether a line starts a record. Such lines begin with a time.
fn begins_record(line: &str) -> bool {
    line.len() > 20
        && line.as_bytes()[..19]
            .iter()
            .zip(b"0000-00-00 00:00:00")
            .all(|(byte, form)| if *form == b'0' { byte.is_ascii_digit() } else { byte == form })
}

/// `2018-06-27 06:43:27.264 1705 ERROR nova.compute.manager [instance: ...]   File "..."`
fn is_of_trace(line: &str) -> bool {
    let message = line.splitn(6, ' ').nth(5).unwrap_or_default();
    let message = message.split_once("] ").map_or(message, |(_, rest)| rest);
    line.contains(" ERROR ") && !line.contains("[req-")
        || message.is_empty()
        || message.starts_with(' ')
}

/// Checks that every non-empty line of every file is stored once, in the order of the file. A
/// record contains its continuation lines in its body, except for headers with a request id, which
/// are separate records.
fn assert_nothing_is_lost(server: &Server, files: &BTreeMap<String, PathBuf>) {
    for (service, path) in files {
        let text = String::from_utf8(std::fs::read(path).unwrap()).unwrap();
        let mut records = server.search(&format!("service:\"{service}\""));
        // Each line of a stack trace has a time, and all of them are one record.
        let begins = text.lines().filter(|line| begins_record(line) && !is_of_trace(line)).count();
        assert!(records.len() >= begins, "{service}: {} of {begins}", records.len());
        records.sort_by_key(|record| record["record_id"].as_str().unwrap().parse::<u64>().unwrap());
        let found: Vec<&str> = records.iter().flat_map(|record| sent(record).lines()).collect();
        let written: Vec<&str> = text.lines().collect();
        let held = |lines: &[&str]| {
            lines
                .iter()
                .filter(|line| !line.trim().is_empty())
                .map(|line| (*line).to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(held(&found), held(&written), "{service}");
    }
}

/// For each id, the ids that occur in the same record.
fn ids_by_record(files: &BTreeMap<String, PathBuf>) -> BTreeMap<String, BTreeSet<String>> {
    let form = regex::Regex::new(REQUEST_ID).unwrap();
    let mut together: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for path in files.values() {
        let mut in_record: BTreeSet<String> = BTreeSet::new();
        for line in std::fs::read_to_string(path).unwrap().lines() {
            if begins_record(line) {
                in_record.clear();
            }
            in_record.extend(form.find_iter(line).map(|id| id.as_str().to_owned()));
            for id in &in_record {
                together.entry(id.clone()).or_default().extend(in_record.iter().cloned());
            }
        }
    }
    together
}

/// Checks the records with an id against the expected numbers.
fn assert_records(server: &Server, id: &str, expected: &Value) {
    let mut lines: BTreeMap<&str, u64> = BTreeMap::new();
    let records = server.search(&format!("kind:log id:{id}"));
    for record in &records {
        let body = sent(record);
        *lines.entry(record["service"].as_str().unwrap()).or_default() +=
            body.lines().filter(|line| line.contains(id)).count() as u64;
    }
    let expected_lines: BTreeMap<&str, u64> = expected["processes"]
        .as_object()
        .unwrap()
        .iter()
        .map(|(process, lines)| (&**process, lines.as_u64().unwrap()))
        .collect();
    assert_eq!(lines, expected_lines, "{id}");
    assert_eq!(lines.values().sum::<u64>(), expected["lines"].as_u64().unwrap(), "{id}");
    let errors = records
        .iter()
        .filter(|record| record["severity_number"].as_u64().unwrap_or(0) >= 17)
        .count();
    assert_eq!(errors, expected["error_lines"], "{id}");
}

/// Checks that the journey contains all records with the id. If they contain no other id, it must
/// contain no other services.
fn assert_journey(
    server: &Server,
    id: &str,
    expected: &Value,
    together: &BTreeMap<String, BTreeSet<String>>,
) {
    let journey = server.journey(id);
    assert_is_a_tree(&journey);
    let services: BTreeSet<&str> = journey["services"]
        .as_array()
        .unwrap()
        .iter()
        .map(|service| service["name"].as_str().unwrap())
        .collect();
    let processes: BTreeSet<&str> =
        expected["processes"].as_object().unwrap().keys().map(String::as_str).collect();
    if together[id].len() == 1 {
        assert_eq!(services, processes, "{id}");
    } else {
        assert!(services.is_superset(&processes), "{id}: {services:?} lacks some of {processes:?}");
    }
    let in_tree = journey["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|node| node["logs"].as_array().unwrap());
    let in_tree: BTreeSet<String> = in_tree.map(|log| log["record_id"].to_string()).collect();
    for record in server.search(&format!("kind:log id:{id}")) {
        assert!(
            in_tree.contains(&record["record_id"].to_string()),
            "{id}: its journey lacks {record}"
        );
    }
}

/// Sends the original export of the spans, and checks that they are in the journeys of the requests
/// that they refer to.
fn assert_spans(server: &Server, export: &Path, requests: &serde_json::Map<String, Value>) {
    let mut named: BTreeMap<String, String> = BTreeMap::new();
    for line in std::fs::read_to_string(export).unwrap().lines() {
        let answer = crate::harness::post(
            &(server.otlp_http() + "/v1/traces"),
            &[("content-type", "application/json")],
            line.as_bytes(),
        );
        assert_eq!((answer.status, answer.text()), (200, "{}".to_owned()));
        let export: Value = serde_json::from_str(line).unwrap();
        for span in export["resourceSpans"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|resource| resource["scopeSpans"][0]["spans"].as_array().unwrap())
        {
            named.insert(span["spanId"].as_str().unwrap().to_owned(), span.to_string());
        }
    }
    assert_eq!(server.search("kind:span").len(), named.len());
    for (id, expected) in requests {
        let journey = server.journey(id);
        assert_is_a_tree(&journey);
        let nodes = journey["nodes"].as_array().unwrap();
        let in_tree: BTreeSet<&str> =
            nodes.iter().filter_map(|node| node["span"]["span_id"].as_str()).collect();
        let span_ids =
            expected["span_ids"].as_array().unwrap().iter().map(|span| span.as_str().unwrap());
        for span in span_ids.filter(|span| named[*span].contains(id)) {
            assert!(
                in_tree.contains(span),
                "{id}: its journey lacks the span {span}, which names it: {}",
                named[span]
            );
        }
    }
}

/// Services without spans. Their logs only contain a request id.
const ONLY_LOG: [&str; 3] = ["keystone/keystone", "glance/api", "nova/nova-placement-api"];

/// Checks that any request id of these services leads to a node with all logs for this id and a
/// reason for its position. Without inference, the node is missing but its logs are not.
fn assert_services_that_only_log(
    server: &Server,
    files: &BTreeMap<String, PathBuf>,
    together: &BTreeMap<String, BTreeSet<String>>,
) {
    let form = regex::Regex::new(REQUEST_ID).unwrap();
    for service in ONLY_LOG {
        let text = std::fs::read_to_string(&files[service]).unwrap();
        let mut lines: BTreeMap<&str, usize> = BTreeMap::new();
        for line in text.lines() {
            let ids: BTreeSet<&str> = form.find_iter(line).map(|id| id.as_str()).collect();
            ids.into_iter().for_each(|id| *lines.entry(id).or_default() += 1);
        }
        assert!(lines.len() > 20, "{service}: {}", lines.len());
        for (id, lines) in lines {
            assert_eq!(together[id].len(), 1, "an id that another of {service}'s stands with");
            let journey = server.journey(id);
            assert_is_a_tree(&journey);
            assert_eq!(lines_with(&journey, service, id, is_inferred), lines, "{id}: {journey}");
            let reported =
                server.get(&format!("/api/v1/journey/{id}"), &[("inferred", "false")]).expect(200);
            assert_eq!(
                lines_with(&reported, service, id, |node| node["inferred"].is_null()),
                lines,
                "{id}: {reported}"
            );
        }
    }
}

/// The processes that receive messages, by the prefix of the topic in the spans of the messages.
/// They have no spans themselves.
const RECEIVERS: [(&str, &str); 10] = [
    ("cinder-scheduler", "cinder/scheduler"),
    ("compute", "nova/nova-compute"),
    ("conductor", "nova/nova-conductor"),
    ("dhcp_agent", "neutron/dhcp-agent"),
    ("l3_agent", "neutron/l3-agent"),
    ("neutron-vo-", "neutron/openvswitch-agent"),
    ("q-agent-notifier", "neutron/openvswitch-agent"),
    ("q-plugin", "neutron/server"),
    ("q-reports-plugin", "neutron/server"),
    ("scheduler", "nova/nova-scheduler"),
];

/// Checks that the logs of message receivers are below a span that overlaps with them, and in
/// nearly all cases below a message to them. Only the times show which message it is.
fn assert_receivers<'id>(server: &Server, ids: impl Iterator<Item = &'id String>) {
    let (mut visits, mut right, mut within) = (BTreeSet::new(), 0, 0);
    for id in ids {
        let journey = server.journey(id);
        let nodes = journey["nodes"].as_array().unwrap();
        let addressees: BTreeSet<&str> = nodes.iter().filter_map(addressee).collect();
        for visit in nodes.iter().filter(|node| {
            node["service"].as_str().is_some_and(|service| addressees.contains(service))
        }) {
            let parent = nodes
                .iter()
                .find(|node| node["node_id"] == visit["parent_node_id"])
                .unwrap_or_else(|| panic!("{id}: {visit}"));
            // The request of an access line has sent the message, and lasts longer than its span.
            let is_below_request = parent["span"].is_null() && parent["label"] != "logs only";
            if is_below_request || !visits.insert(visit["logs"][0]["record_id"].to_string()) {
                continue;
            }
            right += usize::from(addressee(parent) == visit["service"].as_str());
            if visit["inferred"]["reason"]
                .as_str()
                .unwrap()
                .contains("the innermost span around it")
            {
                within += 1;
                let [(from, to), (parent_from, parent_to)] = [visit, parent].map(range);
                assert!(
                    from <= parent_to && parent_from <= to,
                    "{id}: {visit} does not overlap with {parent}"
                );
            }
        }
    }
    let of = visits.len();
    crate::harness::say(&format!(
        "OpenStack: {right} of {of} inferred spans of receivers are below a message to them, \
         {within} lie within a span"
    ));
    assert!(
        of > 100 && right * 100 >= of * 85 && within * 3 > of,
        "{right} of {of}, {within} within"
    );
}

/// The process that receives the message of a span.
fn addressee(node: &Value) -> Option<&'static str> {
    let (_, topic) = node["span"]["attributes"]["target"].as_str()?.split_once("topic=")?;
    RECEIVERS.iter().find(|(begin, _)| topic.starts_with(begin)).map(|(_, service)| *service)
}

fn range(node: &Value) -> (u64, u64) {
    let start = nanoseconds(&node["start"]);
    (start, start + node["duration_ns"].as_u64().unwrap())
}

/// The number of lines with the id on nodes of the service. Checks that all these nodes are as
/// `expected`.
fn lines_with(journey: &Value, service: &str, id: &str, expected: fn(&Value) -> bool) -> usize {
    let nodes =
        journey["nodes"].as_array().unwrap().iter().filter(|node| node["service"] == service);
    let logs = nodes
        .inspect(|node| assert!(expected(node), "{id}: {node}"))
        .flat_map(|node| node["logs"].as_array().unwrap());
    logs.map(|log| sent(log).lines().filter(|line| line.contains(id)).count()).sum()
}

fn is_inferred(node: &Value) -> bool {
    let confidence = node["inferred"]["confidence"].as_f64().unwrap_or_default();
    let reason = node["inferred"]["reason"].as_str().unwrap_or_default();
    node["span"].is_null() && !reason.is_empty() && confidence > 0.0 && confidence <= 1.0
}

fn assert_command_line(server: &Server, id: &str, expected: &Value) {
    let trace = stdout_of(&server.cli(&["trace", id]));
    for process in expected["processes"].as_object().unwrap().keys() {
        assert!(trace.contains(process), "{id}: lacks {process}:\n{trace}");
    }
    let raw = stdout_of(&server.cli(&[
        "grep",
        &format!("kind:log id:{id}"),
        "-o",
        "raw",
        "--limit",
        "10000",
    ]));
    assert_eq!(
        raw.lines().filter(|line| line.contains(id)).count() as u64,
        expected["lines"].as_u64().unwrap(),
        "{id}"
    );
}
