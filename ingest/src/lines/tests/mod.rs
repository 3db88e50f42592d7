pub(crate) mod evidence;
pub(crate) mod joining;
pub(crate) mod laws;
pub(crate) mod lines;
pub(crate) mod loggers;
pub(crate) mod origins;
pub(crate) mod properties;

use std::collections::BTreeMap;
pub(crate) mod ways;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use bytes::Bytes;
use needle_storage::model::{Log, Record, RecordsView, Signal, Tenant, UnixNanos, Value};
use needle_storage::{BodyFormat, RawRequest, RequestDecoder as _};

use crate::decode::{DecodeResult, Decoder};
use crate::lines::envelope::ENVELOPES;
use crate::settings::IngestSettings;

/// 2026-12-19T00:00:00Z
pub(crate) const ARRIVAL: UnixNanos = UnixNanos(1_797_638_400_000_000_000);

pub(crate) static DECODER: LazyLock<Decoder> =
    LazyLock::new(|| Decoder::new(IngestSettings::default()));

pub(crate) fn request(body: &[u8]) -> RawRequest {
    RawRequest {
        tenant: Tenant::default(),
        format: BodyFormat::TextLogs,
        arrival: ARRIVAL,
        service: None,
        timezone: None,
        options: vec![("default_service".to_owned(), "fallback".to_owned())],
        body: Bytes::copy_from_slice(body),
    }
}

pub(crate) fn outcome(body: &[u8]) -> DecodeResult {
    DECODER.decode(&request(body)).unwrap()
}

pub(crate) fn logs_of(outcome: &DecodeResult) -> Vec<Log> {
    let view = RecordsView::new(Signal::Logs, &outcome.decoded.records);
    let log = |row| match view.record(row) {
        Record::Log(log) => log,
        Record::Span(_) => panic!("a span among logs"),
    };
    (0..view.len()).map(log).collect()
}

pub(crate) fn logs(body: &str) -> Vec<Log> {
    logs_of(&outcome(body.as_bytes()))
}

pub(crate) fn one(body: &str) -> Log {
    let mut logs = logs(body);
    assert_eq!(logs.len(), 1, "{body}: {logs:#?}");
    logs.remove(0)
}

pub(crate) fn text(log: &Log) -> &str {
    log.body.as_ref().and_then(Value::as_str).unwrap_or("")
}

pub(crate) fn texts(body: &str) -> Vec<String> {
    logs(body).iter().map(|log| text(log).to_owned()).collect()
}

pub(crate) fn attribute(log: &Log, key: &str) -> Option<String> {
    log.common.attributes.iter().find(|(name, _)| name == key).map(|(_, value)| value.text())
}

/// `time level service text`; what is not there is a dash.
pub(crate) fn shown(log: &Log) -> String {
    let time = match log.common.original_time {
        Some(_) => "-".to_owned(),
        None => {
            jiff::Timestamp::from_nanosecond(i128::from(log.common.time.0)).unwrap().to_string()
        }
    };
    let level = Some(log.severity.level()).filter(|level| !level.is_empty()).unwrap_or("-");
    let service =
        Some(log.common.service.as_str()).filter(|name| *name != "fallback").unwrap_or("-");
    format!("{time} {level} {service} {}", text(log))
}

#[track_caller]
pub(crate) fn check(cases: &[(&str, &str)]) {
    for (line, expected) in cases {
        assert_eq!(shown(&one(line)), *expected, "{line}");
    }
}

#[test]
fn heads_of_common_loggers_are_read_and_taken_off() {
    check(&[
        (
            "2026-12-18 01:12:03,123 INFO  [main] com.shop.Cart - cart loaded",
            "2026-12-18T01:12:03.123Z info - cart loaded",
        ),
        (
            "2026-12-18 01:12:03,123 - shop.cart - INFO - cart loaded",
            "2026-12-18T01:12:03.123Z info - cart loaded",
        ),
        (
            "2026-12-18 01:12:03.1234|ERROR|Shop.Cart|cart gone",
            "2026-12-18T01:12:03.1234Z error - cart gone",
        ),
        (
            "[2026-12-18 01:12:03,123: WARNING/MainProcess] cart slow",
            "2026-12-18T01:12:03.123Z warn - cart slow",
        ),
        (
            "[2026-12-18T01:12:03Z ERROR shop::cart] cart gone",
            "2026-12-18T01:12:03Z error - cart gone",
        ),
        (
            "2026-12-18T01:12:03.123456Z  INFO shop::cart: cart loaded",
            "2026-12-18T01:12:03.123456Z info - cart loaded",
        ),
        (
            "[2026-12-18T01:12:03,123][WARN ][o.e.n.Node] [node-1] started late",
            "2026-12-18T01:12:03.123Z warn - [node-1] started late",
        ),
        (
            "2026-12-18T01:12:03.123456Z 0 [ERROR] [MY-010123] [Server] gone",
            "2026-12-18T01:12:03.123456Z error - [MY-010123] [Server] gone",
        ),
        (
            "[2026-12-18T01:12:03.123456+00:00] shop.ERROR: cart gone {\"id\":7} []",
            "2026-12-18T01:12:03.123456Z error - cart gone",
        ),
        (
            "I, [2026-12-18T01:12:03.123456 #77]  INFO -- : cart loaded",
            "2026-12-18T01:12:03.123456Z info - cart loaded",
        ),
        ("77:M 18 Dec 2026 01:12:03.123 # cart gone", "2026-12-18T01:12:03.123Z warn - cart gone"),
        (
            "18-Dec-2026 01:12:03.123 SEVERE [main] org.shop.Cart.load cart gone",
            "2026-12-18T01:12:03.123Z error - cart gone",
        ),
        (
            "[18-Dec-2026 01:12:03 UTC] PHP Warning:  cart slow",
            "2026-12-18T01:12:03Z warn - cart slow",
        ),
        ("WARNING:shop.cart:cart slow", "- warn - cart slow"),
        ("npm ERR! code ENOENT", "- error - code ENOENT"),
    ]);
}

#[test]
fn words_of_a_sentence_are_no_levels() {
    for line in [
        "Debug mode: off",
        "Error rate: 0",
        "checked: 0 errors, 0 warnings",
        "the info page was loaded",
        "2026-12-18 01:12:03 Error connecting failed twice",
        "2026-12-18 01:12:03 error rate: 0",
        "GET /info HTTP",
    ] {
        assert_eq!(one(line).severity.0, 0, "{line}");
    }
}

#[test]
fn envelopes_are_opened_and_what_is_inside_is_read_as_if_it_came_alone() {
    check(&[
        ("web-1  | {\"level\":\"warn\",\"msg\":\"slow\"}", "- warn web slow"),
        (
            "2026-12-18T01:12:03.123456789Z stderr F ERROR gone",
            "2026-12-18T01:12:03.123456789Z error - gone",
        ),
        (
            "<11>Dec 18 01:12:04 web1 shop[901]: card declined",
            "2026-12-18T01:12:04Z error shop card declined",
        ),
        (
            "{\"log\":\"WARN slow\\n\",\"stream\":\"stdout\",\"time\":\"2026-12-18T01:12:03Z\"}",
            "2026-12-18T01:12:03Z warn - slow",
        ),
        (
            "[pod/payments-7d9f/app] 2026-12-18T01:12:03Z INFO loaded",
            "2026-12-18T01:12:03Z info payments loaded",
        ),
    ]);
}

#[test]
fn a_line_keeps_its_text_where_the_message_is_only_a_part_of_it() {
    let line = "2018-06-27 06:39:57.993 1900 ERROR nova.osapi \
        [req-f24ff1eb-6ac9-419d-969b-3fd58408194d - - - - -] boom";
    let log = one(line);
    assert_eq!(
        (text(&log), attribute(&log, "log.record.original").as_deref()),
        ("boom", Some(line))
    );
    assert_eq!(log.common.time, UnixNanos(1_530_081_597_993_000_000));
    assert_eq!((log.severity.name(), log.severity_text.as_deref()), ("ERROR", Some("ERROR")));
    assert_eq!(log.common.request_ids, ["req-f24ff1eb-6ac9-419d-969b-3fd58408194d"]);
    assert_eq!(attribute(&log, "process.pid").as_deref(), Some("1900"));
    assert_eq!(attribute(&one("hello"), "log.record.original"), None);
}

#[test]
fn a_stack_trace_belongs_to_the_line_before_it() {
    let text = "2020-01-01 00:00:00 ERROR boom\nTraceback (most recent call last):\n  File \
        \"a.py\"\n\nValueError: x\n2020-01-01 00:00:01 INFO on\n";
    assert_eq!(
        texts(text),
        ["boom\nTraceback (most recent call last):\n  File \"a.py\"\nValueError: x", "on"]
    );
    assert_eq!(
        texts("java.lang.Error: x\n\tat a.b(C.java:1)\nCaused by: y\n\tat d\nnext\n"),
        ["java.lang.Error: x\n\tat a.b(C.java:1)\nCaused by: y\n\tat d", "next"]
    );
}

#[test]
fn a_stack_trace_whose_every_line_has_a_time_is_one_record() {
    let head = "2026-03-04 05:06:07.100 77 ERROR shop.stock ";
    let lines = [
        "[req-00000001-1111-4222-8333-0123456789ab u1] Reserve failed",
        "Traceback (most recent call last):",
        "  File \"s.py\"",
        "KeyError: 'a'",
    ];
    let text: String = lines.iter().map(|line| format!("{head}{line}\n")).collect();
    let logs = logs(&format!("{text}2026-03-04 05:06:07.200 77 INFO shop.stock returned 500\n"));
    assert_eq!(logs.len(), 2, "{:#?}", logs.iter().map(text_of).collect::<Vec<_>>());
    assert!(text_of(&logs[0]).contains("KeyError: 'a'"));
}

fn text_of(log: &Log) -> String {
    text(log).to_owned()
}

#[test]
fn lines_of_other_sources_are_never_joined() {
    let text = "orders-1   | 2026-12-18T01:12:04Z ERROR reserve failed\ngateway-1  | listening on \
        :8080\norders-1   |   at reserve()\nredis-1    | ready\n";
    let logs = logs(text);
    let shown: Vec<_> =
        logs.iter().map(|log| (log.common.service.as_str(), text_of(log))).collect();
    assert_eq!(
        shown,
        [
            ("orders", "reserve failed\n  at reserve()".to_owned()),
            ("gateway", "listening on :8080".to_owned()),
            ("redis", "ready".to_owned())
        ]
    );
}

#[test]
fn recognised_keys_become_fields_and_the_rest_attributes_with_their_types() {
    let log = one(
        r#"{"time": 1761019822.3152757, "service": "legacy-auth", "level": "warn", "msg": "token near expiry", "request_id": "A-1",
        "n": 1, "x": 1.5, "ok": true, "none": null, "list": [1, "a"], "user": {"id": 7, "geo": {"city": "Ulm"}}, "empty": {}}"#,
    );
    assert_eq!(log.common.time, UnixNanos(1_761_019_822_315_275_700));
    assert_eq!((log.common.service.as_str(), text(&log)), ("legacy-auth", "token near expiry"));
    assert_eq!((log.severity.name(), log.severity_text.as_deref()), ("WARN", Some("warn")));
    assert_eq!(log.common.request_ids, ["A-1"]);
    let expected = vec![
        ("request_id", Value::String("A-1".into())),
        ("n", Value::Int(1)),
        ("x", Value::Double(1.5)),
        ("ok", Value::Bool(true)),
        ("none", Value::Empty),
        ("list", Value::Array(vec![Value::Int(1), Value::String("a".into())])),
        ("user.id", Value::Int(7)),
        ("user.geo.city", Value::String("Ulm".into())),
        ("empty", Value::Map(vec![])),
    ];
    let mut expected: Vec<(String, Value)> =
        expected.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
    expected.sort_by(|(one, _), (other, _)| one.cmp(other));
    assert_eq!(log.common.attributes, expected);
}

#[test]
fn the_first_usable_key_wins() {
    let log = one(
        r#"{"timestamp":"tomorrow","ts":"2013-09-06T20:00:48.124817Z","message":"a","msg":"b","level":30,"lvl":"error"}"#,
    );
    assert_eq!(log.common.time, UnixNanos(1_378_497_648_124_817_000));
    assert_eq!((text(&log), log.severity.name()), ("a", "ERROR"), "a name beats a number");
    let keys: Vec<&str> = log.common.attributes.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys, ["level", "msg", "timestamp"]);
    let log = one(
        r#"{"@timestamp":"2025-01-13T09:58:13.631Z","log":{"level":"debug"},"log.logger":"app","service":{"name":"es"}}"#,
    );
    assert_eq!((log.severity.name(), log.common.service.as_str(), log.body), ("DEBUG", "es", None));
}

#[test]
fn one_object_an_array_and_lines_are_the_same() {
    assert_eq!(texts("{\n \"msg\": \"a\"\n}"), ["a"]);
    for body in [
        "[{\"msg\":\"a\"},{\"msg\":\"b\"}]",
        "{\"msg\":\"a\"}\n{\"msg\":\"b\"}\n",
        "\u{feff}{\"msg\":\"a\"}\r\n\r\n{\"msg\":\"b\"}",
        "{\n\"msg\":\"a\"}\n{\n\"msg\":\"b\"}",
        "{\"msg\":\"a\"}{\"msg\":\"b\"}",
        "{\"msg\":\"a\"},\n{\"msg\":\"b\"},\n",
        "[\n  {\"msg\":\"a\"},\n  {\"msg\":\"b\"},\n]",
    ] {
        assert_eq!(texts(body), ["a", "b"], "{body}");
    }
}

#[test]
fn each_line_is_judged_by_itself() {
    let logs = logs("starting\n{\"msg\":\"a\"}\n2020-01-01T00:00:00Z ERROR boom\n{\"msg\": \n");
    assert_eq!(logs.iter().map(text).collect::<Vec<_>>(), ["starting", "a", "boom\n{\"msg\": "]);
    assert_eq!(
        (logs[2].severity.name(), logs[2].common.time),
        ("ERROR", UnixNanos(1_577_836_800_000_000_000))
    );
}

#[test]
fn bad_elements_are_named_and_the_others_stored() {
    let outcome_of = |body: &str| {
        let outcome = outcome(body.as_bytes());
        let places: Vec<usize> =
            outcome.rejections.first.iter().map(|rejection| rejection.place).collect();
        (logs_of(&outcome).iter().map(text_of).collect::<Vec<_>>(), places)
    };
    assert_eq!(
        outcome_of(r#"[{"msg":"a"}, 42, {"msg":"d"}]"#),
        (vec!["a".to_owned(), "d".to_owned()], vec![2])
    );
    let deep = format!(
        "{{\"msg\":\"a\"}}\n{{\"x\":{}1{}}}\n{{\"msg\":\"c\"}}",
        "[".repeat(100),
        "]".repeat(100)
    );
    assert_eq!(outcome_of(&deep), (vec!["a".to_owned(), "c".to_owned()], vec![2]));
}

#[test]
fn ids_come_from_nested_loggers_contexts_and_from_trace_keys() {
    let trace = "0af7651916cd43dd8448eb211c80319c";
    let log = one(&format!(
        r#"{{"msg":"x","req":{{"id":"r-1"}},"mdc":{{"traceId":"{trace}"}},"span_id":"b7ad6b7169203331"}}"#
    ));
    assert_eq!(log.common.request_ids, ["r-1"]);
    assert_eq!(log.common.trace_id.map(|id| id.to_string()).as_deref(), Some(trace));
    assert_eq!(log.common.span_id.map(|id| id.to_string()).as_deref(), Some("b7ad6b7169203331"));
}

#[test]
fn without_times_every_line_is_a_record_of_the_time_of_arrival() {
    let outcome = outcome(b"hello\r\n\r\nhow are you?\ngoodbye");
    let logs = logs_of(&outcome);
    assert_eq!(logs.iter().map(text).collect::<Vec<_>>(), ["hello", "how are you?", "goodbye"]);
    assert_eq!((logs[0].common.time, logs[0].common.original_time), (ARRIVAL, Some(0)));
    assert!(!outcome.decoded.has_own_timestamps);
    assert_eq!(outcome.warnings.records_without_time.get(), 3);
}

#[test]
fn a_time_without_a_zone_is_counted_once() {
    let lines = "2026-01-01 00:00:00.000 INFO one\nJan  1 00:00:01 web1 shop[7]: two\n\
        <11>Jan  1 00:00:02 web1 three\n2026-01-01T00:00:03Z INFO four\n\
        Jan  1 00:00:04 web1 shop[7]: 2026-01-01 00:00:04 INFO five";
    assert_eq!(outcome(lines.as_bytes()).warnings.times_without_zone.get(), 4);
}

#[test]
fn a_header_that_is_an_id_is_a_record_of_its_own_within_a_dump() {
    let text = "2020-01-01 00:00:00 DEBUG answer\nHTTP/1.1 200 OK\nX-Openstack-Request-Id: \
        req-f24ff1eb-6ac9-419d-969b-3fd58408194d\nConnection: close\n2020-01-01 00:00:01 INFO on";
    let outcome = outcome(text.as_bytes());
    let logs = logs_of(&outcome);
    assert_eq!(logs.len(), 3);
    assert_eq!(logs[1].common.time, logs[0].common.time);
    assert!(outcome.decoded.has_own_timestamps);
}

#[test]
fn a_request_of_the_log_has_no_more_records_than_numbers() {
    let body = b"orders-1 | one\ngateway-1 | \
        two\n{\"msg\":\"three\"}\n{\"Records\":[{\"a\":1},{\"a\":2}]}\n";
    let decoder = Decoder::new(IngestSettings::default());
    let texts = |records_max| {
        let decoded = decoder.decode_numbered(&request(body), records_max).unwrap();
        let view = RecordsView::new(Signal::Logs, &decoded.records);
        (0..view.len()).map(|row| view.body(row).unwrap_or_default().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(texts(usize::MAX).len(), 5);
    assert_eq!(texts(2), ["one\ngateway-1 | two", "three\n{\"a\":1}\n{\"a\":2}"]);
}

/// A reader that computes positions can pass the end of a line, or land within a character.
#[test]
fn a_line_that_is_cut_or_has_a_wide_character_anywhere_is_read() {
    let decoder = Decoder::new(IngestSettings::default());
    let mut lines: Vec<String> = ENVELOPES.map(|(_, _, example)| example.to_owned()).into();
    for path in log_files(Path::new("../tests/samples/log_forms")) {
        if !path.ends_with("expected.json") {
            let text = String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
            lines.extend(text.lines().take(2).map(str::to_owned));
        }
    }
    assert!(lines.len() > 150, "{} lines", lines.len());
    for line in lines {
        for (at, replaced) in line.char_indices() {
            let (before, after) = (&line[..at], &line[at + replaced.len_utf8()..]);
            for changed in [before.to_owned(), format!("{before}€{after}")] {
                let read = || drop(decoder.decode(&request(changed.as_bytes())));
                assert!(catch_unwind(AssertUnwindSafe(read)).is_ok(), "{changed}");
            }
        }
    }
}

#[test]
fn the_manual_lists_every_form_and_every_envelope() {
    let page = std::fs::read_to_string("../docs/sending-data.md").unwrap();
    let page = page.split_whitespace().collect::<Vec<_>>().join(" ");
    let forms = crate::lines::format::forms::FORMS.iter().map(|form| form.name);
    let envelopes = ENVELOPES.iter().map(|(name, ..)| *name);
    let missing: Vec<&str> = forms.chain(envelopes).filter(|name| !page.contains(name)).collect();
    assert!(missing.is_empty(), "docs/sending-data.md lacks {missing:?}");
}

pub(crate) fn log_files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { log_files(&path) } else { vec![path] }).collect()
}

#[test]
#[ignore = "needs public data"]
fn every_line_of_openstack_that_names_a_request_is_found_by_it() {
    let data = needle_test_support::public_data("");
    for round in ["round_1", "round_2"] {
        let folder = data.join("openstack/Nova_Test_12");
        let expected: serde_json::Value = serde_json::from_slice(
            &std::fs::read(folder.join(format!("expected_{round}.json"))).unwrap(),
        )
        .unwrap();
        let mut found: BTreeMap<String, u64> = BTreeMap::new();
        let files = log_files(&folder.join(round));
        for file in
            files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "out"))
        {
            for log in logs_of(&outcome(&std::fs::read(file).unwrap())) {
                log.common
                    .request_ids
                    .into_iter()
                    .for_each(|id| *found.entry(id).or_default() += 1);
            }
        }
        let requests = expected["requests"].as_object().unwrap();
        let wrong: Vec<_> = requests
            .iter()
            .filter(|(id, request)| found.get(*id).copied() != request["lines"].as_u64())
            .map(|(id, request)| (id, found.get(id), &request["lines"]))
            .collect();
        assert!(wrong.is_empty(), "{round}: {wrong:?}");
        assert!(requests.len() > 50);
    }
}

/// What is recognised of log files of many programs: the form of most records, how many there are,
/// and how many have a time and a level. (Most of the files have no levels.)
const LOG_FILES: [(&str, &str, usize, usize, usize); 59] = [
    ("gharchive_log.jsonl", "JSON", 50, 50, 0),
    ("logfile_access_log.1", "access log (combined)", 1, 1, 0),
    ("logfile_ansi.0", "text with time", 1, 1, 0),
    ("logfile_bad_access_log.0", "access log (combined)", 3, 3, 0),
    ("logfile_block.1", "text with time", 2, 2, 0),
    ("logfile_blued.0", "syslog (RFC 3164), journalctl: text", 6, 6, 0),
    ("logfile_bro_http.log.0", "columns with a header", 197, 197, 0),
    ("logfile_caddy_log.0", "Docker Compose: JSON", 39, 39, 39),
    ("logfile_cloudflare.1", "JSON", 15, 15, 0),
    ("logfile_crlf.0", "text with time and level", 2, 2, 2),
    ("logfile_docker_compose.0", "Docker Compose: text with time and level", 22, 22, 12),
    ("logfile_docker_compose_with_ts.0", "Docker Compose: text with time and level", 22, 22, 12),
    ("logfile_ecs_log.json", "JSON", 5, 5, 5),
    ("logfile_epoch.1", "text with time", 2, 2, 0),
    ("logfile_filter.1", "text", 5, 5, 0),
    ("logfile_generic.0", "text with time and level", 2, 2, 2),
    ("logfile_generic.2", "text with time and level", 2, 2, 2),
    ("logfile_generic_nanos.0", "text with time and level", 2, 2, 2),
    ("logfile_glog.0", "text with time and level", 7, 7, 7),
    ("logfile_haproxy.0", "syslog (RFC 3164), journalctl: HAProxy", 17, 17, 0),
    ("logfile_invalid_json2.json", "JSON", 3, 3, 2),
    ("logfile_invalid_utf8.0", "text with time and level", 1, 1, 1),
    ("logfile_java.1", "text with time and level", 20, 20, 20),
    ("logfile_json.json", "JSON", 14, 13, 13),
    ("logfile_json3.json", "JSON", 3, 3, 0),
    ("logfile_json_subsec.json", "JSON", 2, 2, 0),
    ("logfile_laravel.0", "text with time and level", 82, 82, 82),
    ("logfile_leveltest.0", "text with time and level", 8, 8, 7),
    ("logfile_mixed_json2.json", "JSON", 15, 15, 14),
    ("logfile_multiline.0", "text with time and level", 2, 2, 2),
    ("logfile_muxed_syslog.0", "JSON: text", 14, 14, 5),
    ("logfile_mysql_gen.0", "text with time", 17, 17, 0),
    ("logfile_nested_json.json", "JSON", 13, 13, 12),
    ("logfile_openam.0", "text with time", 2, 2, 0),
    ("logfile_partitions.0", "syslog (RFC 3164), journalctl: text", 82, 82, 0),
    ("logfile_plain.0", "text", 3, 0, 0),
    ("logfile_postgres.1", "text with time and level", 5, 5, 5),
    ("logfile_pretty.0", "syslog (RFC 3164), journalctl: text", 6, 6, 1),
    ("logfile_regexp_access_log.0", "access log (combined, with the host)", 2, 2, 0),
    ("logfile_rollover.1", "syslog (RFC 3164), journalctl: text", 5, 5, 0),
    ("logfile_rust_tracing.0", "JSON", 5, 5, 5),
    ("logfile_spark.0", "text with time and level", 399, 399, 399),
    ("logfile_strace_log.0", "text with time", 9, 9, 0),
    ("logfile_strace_log.2", "text with time", 117, 117, 0),
    ("logfile_syslog.1", "syslog (RFC 3164), journalctl: text", 4, 4, 0),
    ("logfile_syslog.3", "syslog (RFC 3164), journalctl: text with level", 7, 7, 5),
    (
        "logfile_syslog_with_access_log.0",
        "syslog (RFC 3164), journalctl: request line (quoted clients)",
        5,
        5,
        0,
    ),
    ("logfile_syslog_with_mixed_times.0", "syslog (RFC 3164), journalctl: text", 13, 13, 0),
    ("logfile_tcf.0", "text", 30, 0, 0),
    ("logfile_tcsh_history.0", "text", 4, 0, 0),
    ("logfile_uwsgi.0", "uWSGI", 19, 19, 0),
    ("logfile_vdsm.0", "text with time and level", 5, 5, 5),
    ("logfile_vpxd.0", "text with time and level", 12, 12, 12),
    ("logfile_w3c.1", "columns with a header", 1, 1, 0),
    ("logfile_w3c.3", "columns with a header", 3, 3, 0),
    ("logfile_w3c.5", "columns with a header", 1, 1, 0),
    ("logfile_w3c_big.0", "columns with a header", 210, 210, 0),
    ("logfile_with_zones.0", "syslog (RFC 5424): text", 3, 3, 2),
    ("logfile_yday.0", "text with time and level", 2, 2, 2),
];

#[test]
#[ignore = "needs public data"]
fn log_files_of_many_programs_are_recognised() {
    let data = needle_test_support::public_data("");
    let mut wrong = Vec::new();
    for (name, form, records, timed, levelled) in LOG_FILES {
        let body = std::fs::read(data.join("lnav_logs").join(name)).unwrap();
        let outcome = outcome(&body);
        let logs = logs_of(&outcome);
        let forms = outcome.warnings.line_forms.take();
        let most = forms
            .iter()
            .max_by_key(|((envelope, form), count)| (*count, std::cmp::Reverse((envelope, form))))
            .unwrap();
        let most = [most.0.0, most.0.1]
            .into_iter()
            .filter(|name| !name.is_empty())
            .collect::<Vec<_>>()
            .join(": ");
        let with_time = logs.iter().filter(|log| log.common.original_time.is_none()).count();
        let with_level = logs.iter().filter(|log| log.severity.0 > 0).count();
        if (most.as_str(), logs.len(), with_time, with_level) != (form, records, timed, levelled) {
            wrong.push((name, most, logs.len(), with_time, with_level));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn what_a_runtime_writes_of_itself_is_no_part_of_the_line_before() {
    assert_eq!(
        texts(
            "2026-12-18 01:12:03 INFO one\nthread 'main' panicked at src/main.rs:3:5:\nno card\n\
            2026-12-18 01:12:04 INFO two\nSTART RequestId: 7 Version: 1\n"
        ),
        [
            "one",
            "thread 'main' panicked at src/main.rs:3:5:\nno card",
            "two",
            "START RequestId: 7 Version: 1"
        ]
    );
    assert_eq!(texts("[api] 2026-12-18T01:12:03Z ERROR gone\n[web] ready\n").len(), 2);
}

#[test]
fn entries_of_journald_and_streams_of_loki_are_records() {
    let journal = "__CURSOR=1\n__REALTIME_TIMESTAMP=1797556323123456\nPRIORITY=3\n\
        SYSLOG_IDENTIFIER=shop\nMESSAGE=no card\n\n__CURSOR=2\nMESSAGE=next\n";
    let found = logs(journal);
    assert_eq!(found.len(), 2);
    assert_eq!(shown(&found[0]), "2026-12-18T01:12:03.123456Z error shop no card");
    let loki = r#"{"streams":[{"stream":{"app":"shop"},
        "values":[["1797556323123456789","ERROR no card"],["1797556324000000000","next"]]}]}"#;
    let found = logs(loki);
    assert_eq!(shown(&found[0]), "2026-12-18T01:12:03.123456789Z error shop no card");
    assert_eq!(found.len(), 2);
}

#[test]
fn postgres_names_its_columns_by_their_order() {
    let row = r#"2026-12-18 01:12:03.123 UTC,"shop","shopdb",77,"10.0.0.5:1234",6f1c2b7e.4d,1,"SELECT",2026-12-18 01:00:00 UTC,3/7,0,ERROR,42P01,"no table ""cart""
at all",,,,,,"select 1",15,,"psql","client backend",,0"#;
    let log = one(row);
    assert_eq!(shown(&log), "2026-12-18T01:12:03.123Z error - no table \"cart\"\nat all");
    assert_eq!(attribute(&log, "sql_state_code").as_deref(), Some("42P01"));
}

#[test]
fn a_stack_trace_names_its_exception() {
    let python = "Traceback (most recent call last):\n  File \"a.py\", line 3, in pay\n    go()\n";
    let group =
        "  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 3\n";
    let java = "Exception in thread \"main\" a.GoneException: no\n\tat a.Pay.run(Pay.java:3)";
    for (lines, expected) in [
        (format!("{python}shop.Declined: 51"), &[Some("shop.Declined")][..]),
        (format!("INFO paying\n{python}KeyError: 'a'"), &[Some("KeyError")]),
        (format!("INFO paying\n{group}  | ExceptionGroup: two"), &[Some("ExceptionGroup")]),
        ("TypeError: no\n    at pay (/app/a.js:3:9)".to_owned(), &[Some("TypeError")]),
        (format!("2026-12-18 01:12:03 INFO paying\n{java}"), &[None, Some("a.GoneException")]),
        (format!("ERROR no card\n{python}KeyError: 'a'"), &[Some("KeyError")]),
        ("INFO Error rates:\n  at most: 3".to_owned(), &[None]),
    ] {
        let found = Vec::from_iter(logs(&lines).iter().map(|log| attribute(log, "exception.type")));
        assert_eq!(Vec::from_iter(found.iter().map(Option::as_deref)), expected, "{lines}");
    }
}

#[test]
fn pairs_in_brackets_are_fields_also_if_most_lines_lack_them() {
    let plain = "2026-12-01 10:00:00,000 INFO cache is warm\n".repeat(5);
    for pairs in [
        "[dd.env=prod dd.trace_id=5767322752561207666]",
        "[trace_id=4bf92f3577b34da6a3ce929d0e0e4736 resource.service.name=shop]",
        "[main] [trace_id=0 span_id=0 resource.service.name=shop]",
        "[request_id=req-7f3a9c1e] [user=bob]",
    ] {
        let line = format!("2026-12-01 10:00:01,000 INFO {pairs} order is paid");
        let alone = one(&line);
        let last = logs(&format!("{plain}{line}")).remove(5);
        assert_eq!(text(&last), "order is paid");
        assert_eq!(shown(&last), shown(&alone));
        assert_eq!(last.common.attributes, alone.common.attributes);
    }
}
