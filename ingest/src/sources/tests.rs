//! Tests the table, the cutting of streams, and messages that cannot be read. `tests/e2e/protocols`
//! sends the requests of real shippers.

use std::io::Write as _;

use bytes::Bytes;
use needle_storage::model::{Log, Record, RecordsView, Signal, Span, Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest};
use serde_json::json;

use super::kafka::KafkaMessage;
use super::{SOURCES, Source};
use crate::decode::Decoder;
use crate::fuzzing::{batch, cut, joined, kafka_bodies};
use crate::settings::IngestSettings;

/// 2026-12-19T00:00:00Z
const ARRIVAL: UnixNanos = UnixNanos(1_797_638_400_000_000_000);

fn source(name: &str) -> &'static Source {
    Source::named(name).unwrap()
}

fn small() -> IngestSettings {
    IngestSettings { record_bytes_max: 20, request_bytes_max: 40, ..IngestSettings::default() }
}

/// The logs of a body, and the number of rejected records.
fn decoded((format, body): (BodyFormat, Vec<u8>)) -> (Vec<Log>, usize) {
    let request = RawRequest::of(Tenant::default(), format, ARRIVAL, body);
    let result = Decoder::new(IngestSettings::default()).decode(&request).unwrap();
    let view = RecordsView::new(Signal::Logs, &result.decoded.records);
    let log = |row| if let Record::Log(log) = view.record(row) { Some(log) } else { None };
    ((0..view.len()).filter_map(log).collect(), result.rejections.count)
}

fn of_messages(name: &str, messages: &[&[u8]]) -> (Vec<Log>, usize) {
    let messages = messages.iter().map(|it| Bytes::copy_from_slice(it));
    decoded(batch(source(name), &IngestSettings::default(), messages).unwrap())
}

fn texts((logs, rejected): (Vec<Log>, usize)) -> (String, usize) {
    let texts = logs.iter().map(|log| log.body.as_ref().map(|it| it.text()).unwrap_or_default());
    (Vec::from_iter(texts).join("|"), rejected)
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn each_format_has_one_decoder() {
    for format in BodyFormat::ALL.iter().filter(|format| !format.is_decoded()) {
        let rows = SOURCES.iter().flat_map(|it| it.formats).filter(|(own, _)| own == format);
        assert_eq!(rows.count(), 1, "{format:?}");
    }
}

#[test]
fn a_stream_gives_the_same_messages_in_pieces_of_any_length() {
    let long = "x".repeat(30);
    for (name, stream, expected) in [
        ("syslog", "<3>d\0<1>a\n\n6 <2>b\nc404 gone".to_owned(), "<3>d|<1>a|<2>b\nc|404 gone"),
        ("syslog", format!("<1>{long}\n<2>a\n33 <3>{long}4 <4>b"), "?|<2>a|?|<4>b"),
        ("syslog", "<1>a\n9 <2>b".to_owned(), "<1>a|?"),
        ("gelf", format!("{{}}\0{long}\0[]\n"), "{}|?|[]"),
        ("journald", "A=1\n\n\nB\n\u{2}\0\0\0\0\0\0\0\n\n\n\nno field\n".to_owned(), {
            "A=1\n|B\n\u{2}\0\0\0\0\0\0\0\n\n\n|?"
        }),
    ] {
        for piece_bytes in 1..=stream.len() {
            let messages = cut(source(name), &small(), stream.as_bytes(), piece_bytes);
            let text = |it: &Option<Bytes>| {
                String::from_utf8_lossy(it.as_deref().unwrap_or(b"?")).into_owned()
            };
            let found = Vec::from_iter(messages.iter().map(text)).join("|");
            assert_eq!(found, expected, "{name} in pieces of {piece_bytes}");
        }
    }
}

#[test]
fn a_syslog_message_that_nul_ends_keeps_its_lines() {
    let messages = cut(source("syslog"), &small(), b"<1>a\n b\0<2>c\n<3>d\0", 100);
    assert_eq!(messages, ["<1>a\n b", "<2>c", "<3>d"].map(|it| Some(Bytes::from(it))));
}

#[test]
fn a_forward_message_that_promises_too_much_ends_the_stream() {
    let whole = b"\x93\xa1t\x01\x80";
    for promise in [&b"\xdd\xff\xff\xff\xff"[..], b"\xc6\xff\xff\xff\xff"] {
        let stream = [&whole[..], b"\xc0\x92\xa1t", promise, &[1; 50]].concat();
        for piece_bytes in [1, 7, 100] {
            let messages = cut(source("forward"), &small(), &stream, piece_bytes);
            assert_eq!(messages, [Some(Bytes::from_static(whole)), None]);
        }
    }
}

#[test]
fn all_modes_of_forward_give_the_same_record() {
    let entry = b"\x92\xce\x6b\x24\x88\x63\x81\xa3log\xa4paid";
    let bytes = |content: &[u8]| [&[0xc4, content.len() as u8], content].concat();
    let modes = [
        [b"\x93\xa1t", &entry[1..]].concat(),
        [b"\x92\xa1t\x91", &entry[..]].concat(),
        [b"\x92\xa1t", &bytes(entry)[..]].concat(),
        [b"\x93\xa1t", &bytes(&gzipped(entry))[..], b"\x81\xaacompressed\xa4gzip"].concat(),
    ];
    let read = modes.map(|message| of_messages("forward", &[&message]));
    assert_eq!(read[0].0[0].common.time, UnixNanos(1_797_556_323_000_000_000));
    assert_eq!(texts(read[0].clone()), ("paid".to_owned(), 0));
    assert!(read.iter().all(|it| *it == read[0]), "{read:#?}");
}

#[test]
fn chunks_of_gelf_are_joined_in_any_order_and_given_up_after_five_seconds() {
    let packed = gzipped(br#"{"short_message":"paid","_user":"ann"}"#);
    let chunk = |index: u8, data| [b"\x1e\x0fmessage1", &[index, 2][..], data].concat();
    let (first, second) = (chunk(0, &packed[..9]), chunk(1, &packed[9..]));
    let whole = joined(source("gelf"), [&second[..], &second, &first].into_iter());
    assert_eq!(texts(of_messages("gelf", &[&whole[0], b"no JSON"])), ("paid".to_owned(), 1));

    let (mut chunks, sender) = (source("gelf").datagrams.unwrap()(), [127, 0, 0, 1].into());
    assert_eq!(chunks.add(sender, &first), None);
    assert_eq!([(); 6].map(|()| chunks.tick()), [0, 0, 0, 0, 0, 1]);
    assert_eq!(chunks.add(sender, &second), None);
}

#[test]
fn a_local_time_of_syslog_gets_the_zone_of_its_arrival() {
    let (logs, _) = of_messages("syslog", &[b"<11>Dec 19 08:59:58 web1 shop[9]: K\xe4se\n\tat a"]);
    assert_eq!(logs[0].common.time, UnixNanos(ARRIVAL.0 - 2_000_000_000));
    assert_eq!(logs[0].common.service, "shop");
    assert_eq!(texts((logs, 0)).0, "Käse\n\tat a");
}

#[test]
fn a_syslog_sender_may_be_east_or_west_of_utc_or_late() {
    for (written, seconds_after_arrival) in [
        ("Dec 18 18:59:59", -1),
        ("Dec 18 16:00:01", 1),
        ("Dec 18 20:29:58", -2),
        ("Dec 19 05:30:01", 1),
        ("Dec 19 01:00:05", 5),
        ("Dec 19 05:49:00", 240),
        ("Dec 19 00:48:00", -720),
        ("Dec 18 23:45:00", -900),
        ("Dec 18 22:59:00", -3_660),
    ] {
        let message = format!("<14>{written} web1 shop[9]: up");
        let (logs, _) = of_messages("syslog", &[message.as_bytes()]);
        let seconds = logs[0].common.time.since(ARRIVAL) / 1_000_000_000;
        assert_eq!(seconds, seconds_after_arrival, "{written}");
    }
}

#[test]
fn the_hosts_of_a_relay_do_not_change_the_times_of_each_other() {
    let seconds = |messages: &[&str]| {
        let messages = Vec::from_iter(messages.iter().map(|it| it.as_bytes()));
        let (logs, _) = of_messages("syslog", &messages);
        Vec::from_iter(logs.iter().map(|log| log.common.time.since(ARRIVAL) / 1_000_000_000))
    };
    let hosts = [
        ("<14>Dec 18 18:59:59 new-york shop[9]: up", -1),
        ("<14>Dec 18 18:58:00 late shop[9]: up", -18_120),
        ("<14>Dec 18 15:59:58 seattle link is up", -2),
        ("<14>Dec 19 09:00:20 tokyo shop[9]: up", 20),
    ];
    for (first, first_seconds) in hosts {
        for (second, second_seconds) in hosts {
            assert_eq!(seconds(&[first, second]), [first_seconds, second_seconds]);
        }
    }
    // The queue of a host reaches over a whole hour.
    let queue = ["<14>Dec 18 22:59:00 late shop: a", "<14>Dec 18 23:00:00 late cart: b"];
    assert_eq!(seconds(&queue), [-3_660, -3_600]);
}

#[test]
fn a_syslog_message_is_the_same_on_its_port_and_as_a_line() {
    let headers = [
        "<14>1 2026-12-18T23:59:58Z web1 shop - - -",
        "<11>Dec 18 23:59:58 web1 shop[7]:",
        "<12>Dec 18 23:59:58 web1 shop[7]:",
    ];
    for (line, time) in [
        ("ERROR gone", "2026-12-18T23:59:58Z"),
        ("DEBUG port is open", "2026-12-18T23:59:58Z"),
        ("2026-12-01T10:00:00Z ERROR gone", "2026-12-01T10:00:00Z"),
        (r#"{"time":"2026-12-01T10:00:00Z","msg":"gone"}"#, "2026-12-01T10:00:00Z"),
        ("2026-12-18T23:59:58.25Z INFO up", "2026-12-18T23:59:58.25Z"),
        ("2026-12-18 23:59:58.25 INFO up", "2026-12-18T23:59:58.25Z"),
        ("2019-05-06 08:00:00 was the last backup", "2026-12-18T23:59:58Z"),
    ] {
        for message in headers.map(|header| format!("{header} {line}")) {
            let on_port = of_messages("syslog", &[message.as_bytes()]);
            let as_line = decoded((BodyFormat::TextLogs, message.clone().into()));
            let [on_port, as_line] = [on_port, as_line].map(|(mut logs, _)| {
                let log = logs.remove(0);
                (log.common.time, log.common.service, log.severity, log.body)
            });
            assert_eq!(on_port, as_line, "{message}");
            let time: jiff::Timestamp = time.parse().unwrap();
            assert_eq!(on_port.0, UnixNanos(time.as_nanosecond() as u64), "{message}");
        }
    }
}

#[test]
fn a_program_may_follow_the_priority_at_once() {
    let sent: [&[u8]; 4] = [b"<14>shop: a", b"<14>Cart[7]: b", b"<14>Paid: c", b"<14>http://d"];
    let (logs, _) = of_messages("syslog", &sent);
    assert_eq!(
        Vec::from_iter(logs.iter().map(|it| &it.common.service)),
        ["shop", "Cart", "unknown_service", "unknown_service"]
    );
    assert_eq!(texts((logs, 0)).0, "a|b|Paid: c|http://d");
}

#[test]
fn the_events_of_firewalls_keep_their_whole_text() {
    let sent: [&[u8]; 2] =
        [b"<166>Dec 18 2026 12:19:44 asa1 : %ASA-6-302013 up", b"<14>Dec 18 12:19:44 fw CEF:0|A|B"];
    assert_eq!(texts(of_messages("syslog", &sent)).0, "%ASA-6-302013 up|CEF:0|A|B");
}

#[test]
fn the_fields_of_a_syslog_header_keep_their_values() {
    for (message, expected) in [
        (
            r#"<14>1 - - shop - - [a@1 list="[x\][y\]" path="C:\new\\" say="\"a=b\""][b@1 n=7] up"#,
            r#"shop list=[x][y] n=7 path=C:\new\ say="a=b""#,
        ),
        (
            r#"<14>1 - - shop - - [origin ip="a" n="1" ip="b"][x@1 ip="c"] up"#,
            r#"shop ip=["a","b","c"] n=1"#,
        ),
        (
            "<189>12: r1: 000045: *Dec 18 23:59:58.123: %SYS-5-CONFIG_I: up",
            "unknown_service host.name=r1 syslog.sequence=12",
        ),
        ("<189>12: 1w2d: %SYS-5-CONFIG_I: up", "unknown_service syslog.sequence=12"),
        (
            r#"<189>devid="FG1" level="notice" service="HTTPS""#,
            "unknown_service devid=FG1 service=HTTPS",
        ),
    ] {
        let log = of_messages("syslog", &[message.as_bytes()]).0.remove(0).common;
        let own = log.attributes.iter().filter(|(key, _)| *key != "log.record.original");
        let mut fields = Vec::from_iter(own.map(|(key, value)| format!("{key}={}", value.text())));
        fields.sort();
        assert_eq!(format!("{} {}", log.service, fields.join(" ")), expected);
    }
}

#[test]
fn a_tag_is_no_time_and_a_container_is_the_service() {
    let docker = r#"{"event":{"line":"a","source":"stdout","tag":"web"},"fields":{"ts":"5"}}"#;
    let datadog = r#"[{"message":"a","service":"web","ddtags":"time:12"}]"#;
    for (logs, _) in [
        decoded((BodyFormat::Hec, docker.into())),
        decoded((BodyFormat::Datadog, datadog.into())),
        of_messages("journald", &[b"MESSAGE=a\nSYSLOG_IDENTIFIER=1f3a9c\nCONTAINER_NAME=web\n"]),
    ] {
        assert_eq!((logs[0].common.time, &*logs[0].common.service), (ARRIVAL, "web"));
    }
}

#[test]
fn a_record_that_cannot_be_read_leaves_the_others() {
    let loki = r#"{"streams":[{"stream":{},"values":[["soon","a"],["0",7],["0","paid"]]}]}"#;
    let bulk = "{\"delete\":{\"_index\":\"a\"}}\n{\"index\":{\"_index\":\"a\"}}\n{no\n\
                {\"index\":{\"_index\":\"a\"}}\n{\"message\":\"paid\"}";
    for (format, body) in [
        (BodyFormat::LokiJson, loki),
        (BodyFormat::ElasticsearchBulk, bulk),
        (BodyFormat::Hec, r#"{"time":1}{"event":"a","fields":7}{"event":"paid"}"#),
        (BodyFormat::Datadog, r#"[7,null,{"message":"paid"}]"#),
    ] {
        assert_eq!(texts(decoded((format, body.into()))), ("paid".to_owned(), 2), "{format:?}");
    }
}

#[test]
fn a_topic_may_mix_lines_and_otlp() {
    let values: [&[u8]; 5] = [b"paid", b"\x00\x01avro", b"", br#"{"resourceSpans":[]}"#, b"paid"];
    let message = |value: &[u8]| KafkaMessage { value: value.into(), ..KafkaMessage::default() };
    let [otlp, lines] = kafka_bodies(values.map(message).into()).try_into().unwrap();
    assert_eq!(otlp.0, BodyFormat::OtlpTracesJson);
    assert_eq!(texts(decoded(lines)), ("paid|paid".to_owned(), 2));
}

#[test]
fn a_value_of_kafka_is_read_like_a_line_of_a_file() {
    let values: [(&[u8], &str); 7] = [
        (b"8=FIX.4.2\x0135=D\x01", "8=FIX.4.2\u{1}35=D\u{1}"),
        (b"\0\0\0\0\x07{\"msg\":\"paid\"}", "paid"),
        (br#"{"Records":[{"message":"one"},{"message":"two"}]}"#, "one|two"),
        (br#"[{"msg":"one"},{"msg":"two"}]"#, "one|two"),
        (b"{\"msg\":\"one\"}\n{\"msg\":\"two\"}\n", "one|two"),
        (b"\xef\xbb\xbf{\"msg\":\"paid\"}", "paid"),
        (b"\xff\xfep\0a\0i\0d\0", "paid"),
    ];
    for (value, expected) in values {
        let message = KafkaMessage { value: value.into(), ..KafkaMessage::default() };
        assert_eq!(texts(decoded(kafka_bodies(vec![message]).remove(0))), (expected.into(), 0));
    }
}

fn spans(format: BodyFormat, body: &serde_json::Value) -> Vec<Span> {
    let request = RawRequest::of(Tenant::default(), format, ARRIVAL, body.to_string().into());
    let result = Decoder::new(IngestSettings::default()).decode(&request).unwrap();
    let view = RecordsView::new(Signal::Spans, &result.decoded.records);
    let span = |row| if let Record::Span(span) = view.record(row) { Some(*span) } else { None };
    (0..view.len()).filter_map(span).collect()
}

#[test]
fn a_span_of_zipkin_without_a_time_gets_that_of_its_parent() {
    let trace = "1".repeat(32);
    let start = ARRIVAL.0 / 1_000 - 60_000_000;
    let body = json!([
        {"traceId": trace, "id": "000000000000000c", "parentId": "000000000000000b"},
        {"traceId": trace, "id": "000000000000000a", "timestamp": start},
        {"traceId": trace, "id": "000000000000000b", "timestamp": start + 5},
        {"traceId": trace, "id": "000000000000000d"},
    ]);
    let found = spans(BodyFormat::Zipkin, &body);
    let starts = Vec::from_iter(found.iter().map(|span| span.common.time.0 / 1_000 - start));
    assert_eq!(starts, [5, 0, 5, 0]);
}

#[test]
fn a_span_of_jaeger_that_follows_from_its_child_stays_the_root() {
    let span = |id: &str, kind: &str, other: &str| {
        let references = json!([{"refType": kind, "traceID": "1", "spanID": other}]);
        let start = ARRIVAL.0 / 1_000 + u64::from(id.as_bytes()[0]);
        json!({"traceID": "1", "spanID": id, "startTime": start, "references": references})
    };
    for kind in ["CHILD_OF", "FOLLOWS_FROM"] {
        let all =
            [span("a", "FOLLOWS_FROM", "b"), span("b", kind, "a"), span("c", "FOLLOWS_FROM", "b")];
        let found = spans(BodyFormat::Jaeger, &json!({"data": [{"traceID": "1", "spans": all}]}));
        let places = found.iter().map(|span| (span.parent_span_id.is_some(), span.links.len()));
        assert_eq!(Vec::from_iter(places), [(false, 1), (true, 0), (true, 0)], "{kind}");
    }
}

#[test]
fn a_stack_trace_behind_dockers_driver_for_journald_is_one_record() {
    let lines = ["2026-12-01 10:00:00 ERROR no", "java.lang.Error: A", "\tat a.A.f(A.java:1)"];
    let entry = |(number, line)| format!("CONTAINER_LOG_ORDINAL={number}\nMESSAGE={line}\n");
    let entries = Vec::from_iter(lines.iter().enumerate().map(entry));
    let (logs, _) = of_messages("journald", &Vec::from_iter(entries.iter().map(String::as_bytes)));
    assert_eq!(Vec::from_iter(logs.iter().map(|log| log.line().unwrap())), [lines.join("\n")]);
}

/// The log of a forward message whose record has these texts, each of less than 256 bytes.
fn forwarded(seconds: u32, record: &[(&str, &str)]) -> Log {
    let mut message = [&b"\x93\xa1t\xce"[..], &seconds.to_be_bytes()].concat();
    message.push(0x80 + record.len() as u8);
    for text in record.iter().flat_map(|(key, value)| [key, value]) {
        message.extend([0xd9, text.len() as u8].into_iter().chain(text.bytes()));
    }
    of_messages("forward", &[&message]).0.remove(0)
}

#[test]
fn a_record_of_fluentd_that_has_only_a_message_is_its_envelope() {
    let line = r#"level=error msg="db down""#;
    for record in [&[("message", line)][..], &[("message", line), ("tailed_path", "/a.log")]] {
        let log = forwarded(1_796_119_200, record);
        assert_eq!((&*log.line().unwrap(), log.severity.level()), (line, "error"));
    }
    let own = forwarded(1_796_119_200, &[("message", "paid"), ("user", "ann")]);
    assert_eq!(own.line().unwrap(), r#"{"message":"paid","user":"ann"}"#);
}

#[test]
fn the_time_of_a_line_counts_before_two_envelopes_that_agree() {
    let line = r#"{"time":"2026-12-01T09:59:40Z","msg":"paid"}"#;
    let record = [("time", "2026-12-01T10:00:00Z"), ("stream", "stdout"), ("log", line)];
    assert_eq!(forwarded(1_796_119_200, &record).common.time.0, 1_796_119_180_000_000_000);
}
