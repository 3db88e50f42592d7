//! Lines that tempt the reader to guess, and what the stronger evidence says about them.

use needle_storage::model::{Log, RecordsView, Signal};
use needle_storage::{RawRequest, RequestDecoder as _};

use super::{attribute, check, logs, logs_of, one, request, shown, text, texts};
use crate::decode::Decoder;
use crate::line_formats::LineFormat;
use crate::settings::IngestSettings;

const CRI: &str = "2026-12-01T10:00:00.123456789Z stdout F";

#[track_caller]
fn check_all(body: &str, expected: &[&str]) {
    assert_eq!(logs(body).iter().map(shown).collect::<Vec<_>>(), expected, "{body}");
}

fn read(settings: IngestSettings, mut request: RawRequest) -> Vec<Log> {
    let decoder = Decoder::new(settings);
    decoder.note_arrival(&mut request);
    logs_of(&decoder.decode(&request).unwrap())
}

fn of_service(service: &str, body: &str) -> RawRequest {
    RawRequest { service: Some(service.to_owned()), ..request(body.as_bytes()) }
}

fn docker(log: &str, second: &str) -> String {
    let time = format!("2026-12-01T10:00:{second}Z");
    format!("{{\"log\":{},\"stream\":\"stdout\",\"time\":\"{time}\"}}\n", serde_json::json!(log))
}

#[test]
fn a_time_with_nine_decimals_begins_a_record_among_other_times() {
    check_all(
        "2026-12-01T10:00:00Z WARN one\n2026-12-01T10:00:00.123456789Z two\n",
        &["2026-12-01T10:00:00Z warn - one", "2026-12-01T10:00:00.123456789Z - - two"],
    );
}

#[test]
fn a_padded_level_behind_a_time_with_nine_decimals_begins_a_record() {
    let lines = "2026-12-01 10:00:00,123 INFO one\n2026-12-01T10:00:00.123456789Z  INFO app: two\n";
    assert_eq!(logs(lines).len(), 2);
}

#[test]
fn a_cause_behind_the_time_of_a_runtime_stays_in_its_stack_trace() {
    let trace = [
        "boom",
        "java.lang.IllegalStateException: x",
        "\tat a.b.C.d(C.java:1)",
        "Caused by: java.io.IOException: y",
        "\t... 3 more",
    ];
    let lines = trace.map(|line| format!("2026-12-01T10:00:00.123456789Z {line}\n")).concat();
    let joined = lines.replacen("boom", "ERROR boom", 1);
    assert_eq!(logs(&joined).iter().map(text).collect::<Vec<_>>(), [trace.join("\n")]);
}

#[test]
fn the_time_of_a_runtime_beats_every_time_within_its_line() {
    for message in [
        "order 1500023417 shipped",
        "1500023417 shipped",
        "certificate expires 2027-06-30 23:59:59",
        "2019-05-06 08:00:00 was the last backup",
        "invoice-2026-000123 not paid",
    ] {
        let line = format!("{CRI} {message}");
        check(&[(&line, &format!("2026-12-01T10:00:00.123456789Z - - {message}"))]);
    }
    let booking = one(&format!(r#"{CRI} {{"msg":"booked","time":"2027-03-04T09:00:00Z"}}"#));
    assert_eq!(shown(&booking), "2026-12-01T10:00:00.123456789Z - - booked");
    assert_eq!(attribute(&booking, "time").as_deref(), Some("2027-03-04T09:00:00Z"));
}

#[test]
fn the_time_of_an_application_counts_where_it_agrees_with_its_envelope() {
    check(&[
        (&format!("{CRI} 2026-12-01T09:59:59.9Z INFO up"), "2026-12-01T09:59:59.9Z info - up"),
        (
            r#"Dec  1 11:00:00 web1 shop[7]: {"time":"2026-12-01T10:00:00.5Z","msg":"up"}"#,
            "2026-12-01T10:00:00.5Z - shop up",
        ),
        (
            r#"{"@timestamp":"2026-12-09T00:00:00Z","log":"2026-12-01 10:00:00 INFO up"}"#,
            "2026-12-01T10:00:00Z info - up",
        ),
    ]);
}

#[test]
fn a_time_that_a_record_speaks_about_is_not_its_own() {
    check(&[
        (
            "certificate expires 2027-06-30 23:59:59",
            "- - - certificate expires 2027-06-30 23:59:59",
        ),
        ("INFO 1500023417 shipped", "- info - 1500023417 shipped"),
        (r#"{"level":"info","msg":"up","start":"2026-03-04T09:00:00Z"}"#, "- info - up"),
        (r#"{"level":"info","msg":"up","created_at":"2026-03-04T09:00:00Z"}"#, "- info - up"),
        (r#"{"msg":"up","user":{"created_at":"2019-05-06T08:00:00Z"}}"#, "- - - up"),
        (
            r#"{"level":"info","msg":"up","logged_at":"2026-03-04T09:00:00Z"}"#,
            "2026-03-04T09:00:00Z info - up",
        ),
    ]);
    check_all(
        "INFO up\nERROR 2019-05-06 08:00:00 is corrupt\nINFO down",
        &["- info - up", "- error - 2019-05-06 08:00:00 is corrupt", "- info - down"],
    );
}

#[test]
fn a_time_behind_a_word_counts_if_the_lines_of_its_source_have_it_there() {
    check_all(
        "shop 2026-12-01 10:00:00 up\nshop 2026-12-01 10:00:01 down",
        &["2026-12-01T10:00:00Z - - up", "2026-12-01T10:00:01Z - - down"],
    );
}

#[test]
fn a_payload_names_no_level_no_service_and_no_message() {
    let payload = r#"{"service":"haircut","level":"debug","message":"ok"}"#;
    check(&[
        (
            &format!("2026-12-01 10:00:00 INFO booked {payload}"),
            "2026-12-01T10:00:00Z info - booked",
        ),
        (&format!("2026-12-01 10:00:00 INFO {payload}"), "2026-12-01T10:00:00Z info - ok"),
        (&format!("Could not book: {payload}"), &format!("- - - Could not book: {payload}")),
        ("2026-12-01 10:00:00 filled level=3 service=tank", "2026-12-01T10:00:00Z - - filled"),
        (&format!(r#"{{"msg":"booked","data":{payload}}}"#), "- - - booked"),
    ]);
}

#[test]
fn a_service_behind_every_message_is_a_part_of_the_form() {
    let line = |text: &str| format!("2026/12/01 10:00:00 INFO {text}\n");
    let body =
        ["up service=cart", "ready service=cart", "booked service=haircut"].map(line).concat();
    let services: Vec<String> = logs(&body).into_iter().map(|log| log.common.service).collect();
    assert_eq!(services, ["cart", "cart", "fallback"]);
}

#[test]
fn the_service_of_the_sender_beats_a_guess_and_no_key_or_envelope() {
    for (line, service) in [
        (r#"{"pid":1,"hostname":"h","name":"shop-server","msg":"up"}"#, "shop"),
        (r#"{"msg":"up","function_name":"load_cart"}"#, "shop"),
        (r#"{"RequestMethod":"GET","ServiceName":"cart@docker"}"#, "shop"),
        (r#"{"msg":"up","service":"cart"}"#, "cart"),
        ("Dec  1 10:00:00 web1 sshd[7]: up", "sshd"),
    ] {
        let found = read(IngestSettings::default(), of_service("shop", line));
        assert_eq!(found[0].common.service, service, "{line}");
    }
    check(&[(r#"{"pid":1,"hostname":"h","name":"shop-server","msg":"up"}"#, "- - shop-server up")]);
}

#[test]
fn a_priority_gives_way_only_where_it_is_a_default() {
    check(&[
        ("<14>Dec  1 10:00:00 h1 shop[7]: ERROR gone", "2026-12-01T10:00:00Z error shop gone"),
        ("<11>Dec  1 10:00:00 h1 shop[7]: INFO:cart:up", "2026-12-01T10:00:00Z info shop up"),
        // Docker gives this priority to all of stderr.
        ("<11>Dec  1 10:00:00 h1 shop[7]: DEBUG up", "2026-12-01T10:00:00Z debug shop up"),
        (
            "<12>Dec  1 10:00:00 h1 shop[7]: DEBUG port is open",
            "2026-12-01T10:00:00Z warn shop DEBUG port is open",
        ),
    ]);
}

#[test]
fn sentences_and_tables_have_no_envelope() {
    check_all(
        "Dec 01 10:00:00 Connection failed: timeout\nDec 01 10:00:01 worker stopped: idle\n\
         Dec 01 10:00:02 Retrying",
        &[
            "2026-12-01T10:00:00Z - - Connection failed: timeout",
            "2026-12-01T10:00:01Z - - worker stopped: idle",
            "2026-12-01T10:00:02Z - - Retrying",
        ],
    );
    assert_eq!(
        texts(
            "2026-12-01 10:00:00 INFO load:\nweb-1 | 12\nweb-2 | 7\n2026-12-01 10:00:01 INFO done"
        ),
        ["load:\nweb-1 | 12\nweb-2 | 7", "done"]
    );
}

#[test]
fn a_doubtful_envelope_counts_among_sure_ones() {
    check_all(
        "2026-12-01T10:00:00+00:00 gate sshd[7]: up\n2026-12-01T10:00:01+00:00 gate shop: down",
        &["2026-12-01T10:00:00Z - sshd up", "2026-12-01T10:00:01Z - shop down"],
    );
    check_all("web-1 | up\nredis | ready", &["- - web up", "- - redis ready"]);
}

#[test]
fn the_message_begins_where_the_heads_of_the_source_end() {
    let body: String = ["up", "cart.load: slow", "ready", "a - b", "down"]
        .map(|message| format!("2026-12-01 10:00:00 INFO {message}\n"))
        .concat();
    assert_eq!(texts(&body), ["up", "cart.load: slow", "ready", "a - b", "down"]);
    check(&[
        (
            "2026-12-01T10:00:00Z\tinfo\tStarted\t{\"port\": 80}",
            "2026-12-01T10:00:00Z info - Started",
        ),
        ("7:C 01 Dec 2026 10:00:00.018 * DB saved", "2026-12-01T10:00:00.018Z info - DB saved"),
    ]);
}

#[test]
fn a_field_that_gave_time_level_or_service_stays_unless_its_name_finds_the_record() {
    let keys = |line: &str| -> Vec<String> {
        one(line).common.attributes.into_iter().map(|(key, _)| key).collect()
    };
    assert!(keys(r#"{"ts":1796119200,"level":"warn","service":"a","msg":"x"}"#).is_empty());
    assert_eq!(
        keys(r#"{"date":"2026-12-01 10:00:00","level":30,"app":"a","msg":"x"}"#),
        ["app", "date", "level"]
    );
    assert_eq!(keys(r#"{"status":"error","msg":"x"}"#), ["status"]);
    check(&[(r#"{"status":"failure","priority":1,"msg":"x"}"#, "- - - x")]);
}

#[test]
fn lines_with_a_mark_of_their_own_are_not_joined() {
    let start = "2026-12-01 10:00:00 INFO one\n2026-12-01 10:00:00 INFO two\n";
    for line in [
        "level=error msg=declined",
        "ERROR: out of memory",
        "handling request_id=7f3a9c1e",
        "203.0.113.7 - - [01/Dec/2026:10:00:00 +0000] \"GET / HTTP/1.1\" 200 5",
        "{\"level\":\"info\",\"msg\":\"three\"}",
    ] {
        assert_eq!(logs(&format!("{start}{line}")).len(), 3, "{line}");
    }
    for line in [
        "WHERE created > '2020-01-01 00:00:00'",
        "#version 3 deprecated\n#fields a b c\nport 80",
        "Error: no card\n    at pay (/app/pay.js:4:1)",
        "{\n  \"level\": \"fatal\"\n}",
        "orders-1 | ERROR | 2019-03-04",
        "[\n  {\"message\": \"a\"},\n  {\"message\": \"b\"}\n]",
    ] {
        assert_eq!(texts(&format!("{start}{line}")), ["one", &format!("two\n{line}")]);
    }
}

#[test]
fn blanks_that_align_a_head_with_that_of_the_record_are_no_indentation() {
    let body = "payments INFO 2026-12-01 10:00:00 one\n    shop WARN 2026-12-01 10:00:00 two\n\
        \tat a.b(C.java:1)\n    cart INFO 2026-12-01 10:00:00 three";
    assert_eq!(texts(body), ["one", "two\n\tat a.b(C.java:1)", "three"]);
    let quoted = "2026-12-01 10:00:00 ERROR child said:\n    2026-12-01 10:00:00 INFO up";
    assert_eq!(logs(quoted).len(), 1);
}

#[test]
fn rows_with_times_of_other_days_stay_in_their_record() {
    let body = "2026-12-01 10:00:00 WARN rows:\n2020-01-01 00:00:00 | 12\n2026-12-01 10:00:01 next";
    assert_eq!(texts(body), ["rows:\n2020-01-01 00:00:00 | 12", "next"]);
}

#[test]
fn the_messages_of_a_logger_without_times_change_nothing() {
    check_all(
        "INFO:shop:one\ntwo\nERROR:shop:level=fatal ts=1500023417\nINFO:shop:up\n\
         INFO:shop:{\"time\":\"2019-03-04T05:06:07Z\"}\nINFO:shop:down",
        &[
            "- info - one\ntwo",
            "- error - level=fatal ts=1500023417",
            "- info - up",
            "- info - {\"time\":\"2019-03-04T05:06:07Z\"}",
            "- info - down",
        ],
    );
}

#[test]
fn clocks_and_numbers_within_messages_move_no_record_to_another_day() {
    let body = "[22:00:00.100] INFO (7): WARNING: a\n    request_id: \"7f3a9c1e\"\nx 1500023417\n\
        at 08:00:00\n[22:00:00.200] INFO (7): b";
    let times: Vec<String> =
        logs(body).iter().map(|log| shown(log).chars().take(34).collect()).collect();
    assert_eq!(times, ["2026-12-18T22:00:00.1Z info - WARN", "2026-12-18T22:00:00.2Z info - b"]);
}

#[test]
fn what_most_lines_have_before_or_behind_their_message_is_a_part_of_the_form() {
    let twice = |line: &str| logs(&format!("{line}\n{line}")).iter().map(shown).collect::<Vec<_>>();
    for (line, expected) in [
        (r#"info: up {"timestamp":"2026-12-01T10:00:00Z"}"#, "2026-12-01T10:00:00Z info - up"),
        (r#"app: {"ts":1796119200,"level":"warn","msg":"a"}"#, "2026-12-01T10:00:00Z warn - a"),
        (
            r#"2026-12-01T10:00:00Z ecs/7 {"level":"warn","msg":"a"}"#,
            "2026-12-01T10:00:00Z warn - a",
        ),
        ("# Time: 2026-12-01T10:00:00Z\nselect 1;", "2026-12-01T10:00:00Z - - select 1;"),
        ("my_api  | up", "- - my_api up"),
    ] {
        assert_eq!(twice(line), [expected; 2]);
    }
    assert_eq!(texts(&"INFO[0000] started\n".repeat(4)), ["started"; 4]);
}

#[test]
fn a_second_logger_of_a_source_writes_records_of_its_own() {
    check_all(
        "2026/12/01 10:00:00 up\n2026/12/01 10:00:01 PM approved\nworker: 2026/12/01 10:05:02 failed\n\
         END RequestId: 7",
        &[
            "2026-12-01T10:00:00Z - - up",
            "2026-12-01T10:00:01Z - - PM approved",
            "2026-12-01T10:05:02Z - - failed",
            "2026-12-01T10:05:02Z - - END RequestId: 7",
        ],
    );
    assert_eq!(logs("2026-12-01 10:00:00 ERROR a\n10:20:02.123 worker started").len(), 2);
    assert_eq!(
        logs("Dec  1 10:00:00 h1 sudo: closed\nDec  1 10:00:00 h1 sudo:    bob : ls").len(),
        2
    );
}

#[test]
fn a_message_that_is_a_line_of_another_form_stays_a_message() {
    let access = r#"9.9.9.9 - - [01/Jan/2019:10:00:00 +0000] "GET / HTTP/1.1" 500 1"#;
    let log = one(&format!("{CRI} ERROR {access}"));
    assert!(shown(&log).starts_with("2026-12-01T10:00:00.123456789Z error"), "{log:?}");
    check(&[
        (
            "Dec  1 10:00:00 h1 shop[9]: service=db a=1",
            "2026-12-01T10:00:00Z - shop service=db a=1",
        ),
        ("Dec  1 10:00:00 h1 kernel: audit: denied", "2026-12-01T10:00:00Z - kernel audit: denied"),
        (r#"{"msg":"Dec 18 01:12:04 h2 z[9]: x"}"#, "- - - Dec 18 01:12:04 h2 z[9]: x"),
        (
            "time=2026-12-01T10:00:00Z level=ERROR msg=set level=debug time=2027-01-01T00:00:00Z",
            "2026-12-01T10:00:00Z error - set",
        ),
    ]);
}

#[test]
fn a_request_is_recognised_as_a_retry_by_a_fraction_of_a_second_or_by_two_times() {
    for (body, has_identity) in [
        ("starting\n2026-12-01T10:00:00.5Z INFO up", true),
        ("2026-12-01T10:00:00Z INFO up\n2026-12-01T10:00:01Z INFO up", true),
        (r#"{"date":1796119200.25,"log":"2026-12-01T10:00:00Z INFO up"}"#, true),
        ("2026-12-01T10:00:00Z INFO up\n2026-12-01T10:00:00Z INFO up", false),
        ("starting", false),
    ] {
        let outcome = super::outcome(body.as_bytes());
        assert_eq!(outcome.decoded.has_own_timestamps, has_identity, "{body}");
    }
}

#[test]
fn attributes_of_the_sender_count_for_the_size_of_each_record() {
    let mut request = request("x\n".repeat(10_000).as_bytes());
    request.options.push(("attr.note".to_owned(), "n".repeat(50_000)));
    let error = super::DECODER.decode(&request).unwrap_err();
    assert!(error.to_string().contains("send smaller batches"), "{error}");
}

#[test]
fn a_message_keeps_its_first_words_and_signs() {
    check(&[
        ("2026-12-01 10:00:00 INFO > 5 items", "2026-12-01T10:00:00Z info - > 5 items"),
        ("2026-12-01 10:00:00 [INFO ] :) fine", "2026-12-01T10:00:00Z info - :) fine"),
        ("2026-12-01 10:00:00 disk error: full", "2026-12-01T10:00:00Z error - disk error: full"),
        ("2026-12-01 10:00:00 read items[3]: ok", "2026-12-01T10:00:00Z - - read items[3]: ok"),
    ]);
}

#[test]
fn the_parts_of_a_message_of_postgres_are_one_record() {
    let line =
        |pid: u8, text: &str| format!("2026-12-01 10:00:00.123 UTC [{pid}] shop@db {text}\n");
    let body =
        [(7, "LOG:  slow"), (7, "LOCATION:  exec"), (7, "STATEMENT:  select"), (8, "HINT:  no")];
    let found = texts(&body.map(|(pid, text)| line(pid, text)).concat());
    assert_eq!((found[0].as_str(), found.len()), ("slow\nLOCATION:  exec\nSTATEMENT:  select", 2));
}

#[test]
fn one_line_with_a_time_does_not_take_the_output_that_follows() {
    let body = format!("2026-12-01 10:00:00 INFO listening\n{}", "working\n".repeat(500));
    assert_eq!(logs(&body).len(), 501);
    assert_eq!(logs("2026-12-01 10:00:00 INFO listening\nGET /a 200\nGET /b 200").len(), 3);
}

#[test]
fn lines_that_a_runtime_got_at_different_times_are_not_joined() {
    let first = docker("2026-12-01 10:00:00 INFO query:\n", "00.1");
    assert_eq!(texts(&(first.clone() + &docker("SELECT 1\n", "00.1001"))), ["query:\nSELECT 1"]);
    assert_eq!(texts(&(first.clone() + &docker("SELECT 1\n", "02"))), ["query:", "SELECT 1"]);
    assert_eq!(texts(&(first + &docker("  indented\n", "30"))), ["query:", "  indented"]);
}

#[test]
fn lines_of_other_processes_and_containers_are_not_joined() {
    assert_eq!(logs("Dec  1 10:00:00 h1 app[1]: boom\nDec  1 10:00:00 h1 app[2]:   at x").len(), 2);
    let line = |container: &str, log: &str| {
        format!(
            r#"{{"log":"{log}","stream":"stdout","kubernetes":{{"pod_name":"shop-0","container_name":"{container}"}}}}"#
        ) + "\n"
    };
    let body =
        [line("app", "ERROR boom"), line("proxy", "  reset"), line("app", "  at x")].concat();
    check_all(&body, &["- error app boom\n  at x", "- - proxy   reset"]);
}

#[test]
fn a_part_whose_rest_was_lost_does_not_take_the_next_line() {
    let part = docker("INFO cut", "00");
    assert_eq!(texts(&(part.clone() + &docker(" here\n", "00"))), ["cut here"]);
    assert_eq!(texts(&(part.clone() + &docker("later\n", "30"))), ["cut", "later"]);
    assert_eq!(texts(&(part + &docker("2026-12-01 10:00:00 ERROR new\n", "00"))), ["cut", "new"]);
}

#[test]
fn a_trace_beyond_the_size_of_a_record_goes_on_in_the_next() {
    let settings = IngestSettings { record_bytes_max: 10_000, ..IngestSettings::default() };
    let body = format!("2026-12-01 10:00:00 ERROR boom\n{}", "\tat a.b(C.java:1)\n".repeat(1_000));
    let found = read(settings, request(body.as_bytes()));
    assert_eq!(found.len(), 2);
    assert_eq!(found.iter().map(|log| text(log).matches("at a.b").count()).sum::<usize>(), 1_000);
    assert_eq!(
        (found[1].common.time, found[1].severity),
        (found[0].common.time, found[0].severity)
    );
    assert_eq!(logs(&"\tat a.b(C.java:1)\n".repeat(1_000)).len(), 1);
}

#[test]
fn no_cell_and_no_rest_of_a_line_is_dropped() {
    let rows = logs("ticket;time;level;message;;sum\n#7;2026-12-01T10:00:00Z;error;no;kept;1.200");
    let cells = ["ticket", "column_5", "sum"].map(|key| attribute(&rows[0], key).unwrap());
    assert_eq!(cells, ["#7", "kept", "1.200"]);
    assert_eq!(
        texts("{\"msg\":\"a\"}{\"msg\":\"cut\n{\"msg\":\"c\"}"),
        ["a", "{\"msg\":\"cut", "c"]
    );
    assert_eq!(texts("<165>"), ["<165>"]);
    assert_eq!(logs(r#"{"action":"order","items":[{"sku":"a"},{"sku":"b"}]}"#).len(), 1);
}

#[test]
fn raw_lines_are_stored_as_sent_and_found_by_their_ids() {
    let lines = [
        "2026-12-01 10:00:00 ERROR boom request_id=\u{1b}[1m7f3a9c1e\u{1b}[0m ",
        "\tat a.b(C.java:1)",
        r#"{"level":"warn","request_id":"r-1"}"#,
    ];
    let mut request = of_service("shop", &lines.join("\r\n"));
    request.options.push(("format".to_owned(), "raw".to_owned()));
    let found = read(IngestSettings::default(), request);
    assert_eq!(
        found.iter().map(shown).collect::<Vec<_>>(),
        lines.map(|it| format!("- - shop {it}"))
    );
    assert!(found.iter().all(|log| log.common.attributes.is_empty()));
    let ids: Vec<_> = found.iter().map(|log| log.common.request_ids.join(",")).collect();
    assert_eq!(ids, ["7f3a9c1e", "", "r-1"]);
}

#[test]
fn the_sender_can_name_attributes_and_a_resource() {
    let mut request = request(b"one");
    for (name, value) in [("attr.log.file.path", "/a.log"), ("resource.k8s.pod.name", "cart-0")] {
        request.options.push((name.to_owned(), value.to_owned()));
    }
    let log = read(IngestSettings::default(), request).remove(0);
    assert_eq!(attribute(&log, "log.file.path").as_deref(), Some("/a.log"));
    let (key, value) = &log.common.resource[0];
    assert_eq!((key.as_str(), value.as_str()), ("k8s.pod.name", Some("cart-0")));
}

fn billing(pattern: Option<&str>, time: Option<&str>, first_line: Option<&str>) -> IngestSettings {
    let [pattern, time_format, first_line] =
        [pattern, time, first_line].map(|it| it.map(String::from));
    let format = LineFormat {
        service: "bill*".to_owned(),
        pattern,
        time_format,
        first_line,
        ..LineFormat::default()
    };
    IngestSettings { line_formats: vec![format], ..IngestSettings::default() }
}

#[test]
fn a_line_format_reads_the_lines_of_its_service() {
    let pattern = r"^(?<time>[^;]+);(?<level>\w);(?<user>\d+);(?<message>.*)";
    let settings = billing(Some(pattern), Some("%d|%m|%Y %Hh%M"), Some(r"^\d\d\|"));
    let body = "01|12|2026 10h05;E;7;no card\n2026-01-01 00:00:00 INFO quoted\n{\"msg\":\"too\"}\n\
        01|12|2026 10h06;I;8;paid";
    let found = read(settings.clone(), of_service("billing", body));
    assert_eq!(
        found.iter().map(shown).collect::<Vec<_>>(),
        [
            "2026-12-01T10:05:00Z error billing no card\n2026-01-01 00:00:00 INFO quoted\n\
             {\"msg\":\"too\"}",
            "2026-12-01T10:06:00Z info billing paid"
        ]
    );
    assert_eq!(attribute(&found[1], "user").as_deref(), Some("8"));
    assert_eq!(read(settings, of_service("other", body)).len(), 4);
}

#[test]
fn a_time_format_alone_reads_the_start_of_a_line_and_the_key_of_an_object() {
    let settings = billing(None, Some("%Y|%j %H.%M"), None);
    let body = "2026|335 10.05 WARN slow\n{\"time\":\"2026|335 10.06\",\"msg\":\"paid\"}";
    assert_eq!(
        read(settings, of_service("billing", body)).iter().map(shown).collect::<Vec<_>>(),
        ["2026-12-01T10:05:00Z warn billing slow", "2026-12-01T10:06:00Z - billing paid"]
    );
}

#[test]
fn a_request_is_replayed_with_the_line_formats_that_it_arrived_under() {
    let mut request = of_service("billing", "start one\nmore\nstart two");
    Decoder::new(billing(None, None, Some("^start"))).line_formats.add_to(&mut request);
    let replayed = Decoder::new(IngestSettings::default()).decode_numbered(&request, 2).unwrap();
    let view = RecordsView::new(Signal::Logs, &replayed.records);
    assert_eq!([view.body(0), view.body(1)], [Some("start one\nmore"), Some("start two")]);
}

#[test]
fn a_line_format_that_cannot_work_is_refused_by_name() {
    for (settings, cause) in [
        (billing(Some("(?<a>"), None, None), "pattern is not a valid"),
        (billing(Some("(.*)"), None, None), "no named group"),
        (billing(Some("(?<message>.*)"), Some("%H"), None), "no group (?<time>"),
        (billing(None, Some("yyyy-MM-dd HH:mm"), None), "has no hour"),
        (billing(None, None, Some("[")), "first_line is not a valid"),
    ] {
        let error = settings.check().unwrap_err();
        assert!(error.contains(cause) && error.contains("bill*"), "{error}");
    }
}
