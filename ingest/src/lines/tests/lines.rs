//! Tests what a record keeps of its line, and which keys and neighbours decide its fields.

use needle_storage::BodyFormat;
use needle_storage::model::{Log, Value};
use serde_json::json;

use super::{DECODER, attribute, check, logs, logs_of, one, request, shown};
use crate::decode::Decoder;
use crate::line_formats::LineFormat;
use crate::settings::IngestSettings;

fn all_shown(body: &str) -> Vec<String> {
    logs(body).iter().map(shown).collect()
}

fn resource(log: &Log, key: &str) -> Option<String> {
    log.common.resource.iter().find(|(own, _)| own == key).map(|(_, value)| value.text())
}

#[test]
fn the_line_is_what_the_application_wrote() {
    for line in [
        r#"{"msg":"m","user":"ann","user":"bob"}"#,
        r#"{"http.status":"upstream", "http":{"status":502}}"#,
        r#"{"amount":12345678901234567.89,"e":1e400}"#,
        r#"{"level":"error","log":"failed","error":"refused"}"#,
        r#"{"message":"2026-12-01 10:00:00 backup done","user":"ann"}"#,
        "\u{1b}[31mERROR\u{1b}[0m gone \u{1b}[0m",
        "paid",
    ] {
        let docker = json!({"log": line, "stream": "stdout", "time": "2026-12-01T10:00:00Z"});
        for sent in [
            line.to_owned(),
            format!("2026-12-01T10:00:00.000000000Z stdout F {line}"),
            format!("<14>Dec  1 10:00:00 web1 cart[7]: {line}"),
            docker.to_string(),
        ] {
            assert_eq!(one(&sent).line().unwrap(), line, "{sent}");
        }
    }
    let row = "2026-12-01T10:00:00Z,info,up,1.10";
    assert_eq!(one(&format!("time,level,message,version\n{row}")).line().unwrap(), row);
    let numbers = one(r#"{"message":[200,201,204]}"#).body;
    assert_eq!(numbers, Some(Value::Array([200, 201, 204].map(Value::Int).into())));
}

#[test]
fn an_object_like_a_shippers_is_the_line_if_a_container_wrote_it() {
    for line in [
        r#"{"log":"paid","stream":"orders","time":"2026-12-01T10:00:00Z","user":"ann"}"#,
        r#"{"date":1796119200,"log":"audit entry","file":"plan.doc"}"#,
        r#"{"level":"error","msg":"card declined"}"#,
    ] {
        let pod = json!({"pod_name": "a"});
        let mut shipped = json!({"log": line, "stream": "stdout", "kubernetes": pod});
        let plain = shipped.to_string();
        shipped["level"] = "error".into();
        shipped["msg"] = "merged".into();
        for sent in [format!("2026-12-01T10:00:00.0Z stdout F {line}"), plain, shipped.to_string()]
        {
            assert_eq!(one(&sent).line().unwrap(), line, "{sent}");
        }
    }
}

#[test]
fn a_line_whose_envelope_has_another_level_is_not_joined() {
    let line = |priority, text| format!("<{priority}>1 2026-12-01T10:00:00Z web1 app 1 - - {text}");
    let info = line(14, "2026-12-01 10:00:00 INFO up");
    for text in ["disk on fire", "  disk on fire"] {
        assert_eq!(logs(&[&*info, &info, &line(10, text)].join("\n")).len(), 3, "{text}");
    }
    assert_eq!(logs(&[&*info, &info, &line(14, "  and running")].join("\n")).len(), 2);
}

#[test]
fn a_header_that_a_shipper_sends_is_kept() {
    let found = logs(r##"{"date":1796119200.5,"log":"#Fields: date time s-ip"}"##);
    assert_eq!(found[0].line().unwrap(), "#Fields: date time s-ip");
}

#[test]
fn the_keys_of_the_logger_come_before_those_of_the_user() {
    check(&[
        (
            r#"{"level":"info","ts":1796119200.5,"msg":"replayed","timestamp":"2019-03-01T00:00:00Z"}"#,
            "2026-12-01T10:00:00.5Z info - replayed",
        ),
        (
            r#"{"@timestamp":"2026-12-01T10:00:00Z","level":"INFO","message":"took","time":1250000000}"#,
            "2026-12-01T10:00:00Z info - took",
        ),
        (r#"{"@l":"Error","@mt":"x","Level":"Debug"}"#, "- error - x"),
        (r#"{"msg":"mail rejected","message":"hello"}"#, "- - - mail rejected"),
        (
            r#"{"level":50,"pid":1,"message":"hello","msg":"mail rejected"}"#,
            "- error - mail rejected",
        ),
    ]);
    let body = r#"{"a":1,"ts":1796119200,"msg":"one"}
        {"timestamp":"2019-03-01T00:00:00Z","message":"hello","ts":1796119201,"msg":"two"}"#;
    assert_eq!(all_shown(body), ["2026-12-01T10:00:00Z - - one", "2026-12-01T10:00:01Z - - two"]);
}

#[test]
fn a_line_format_names_the_keys_and_can_prefer_the_sender() {
    let line = r#"{"at":1796119200,"time":1250000000,"sev":"info","how":"warn","what":"call failed","msg":"m","service":"payments"}"#;
    let mut sent = request(line.as_bytes());
    sent.service = Some("gateway".to_owned());
    let stated = logs_of(&DECODER.decode(&sent).unwrap()).remove(0);
    assert_eq!(stated.common.service, "payments");
    assert_eq!(resource(&stated, "sender.name").as_deref(), Some("gateway"));

    let key = |key: &str| serde_json::from_value(key.into()).unwrap();
    let format = LineFormat {
        service: "gateway".to_owned(),
        time_key: key("at"),
        level_key: key("how"),
        message_key: key("what"),
        service_key: key(""),
        ..LineFormat::default()
    };
    let decoder = Decoder::new(IngestSettings { line_formats: vec![format], ..Default::default() });
    decoder.note_arrival(&mut sent);
    let named = logs_of(&decoder.decode(&sent).unwrap()).remove(0);
    assert_eq!(shown(&named), "2026-12-01T10:00:00Z warn gateway call failed");
    assert_eq!(attribute(&named, "service").as_deref(), Some("payments"));
}

#[test]
fn the_names_of_kubernetes_are_in_the_resource() {
    for (format, body) in [
        (
            BodyFormat::JsonLogs,
            r#"{"log":"up","kubernetes":{"namespace_name":"prod","pod_name":"a"}}"#,
        ),
        (
            BodyFormat::JsonLogs,
            r#"{"level":"info","msg":"up","kubernetes":{"pod_namespace":"prod","pod_name":"a"}}"#,
        ),
        (
            BodyFormat::ElasticsearchDocument,
            r#"{"message":"up","kubernetes":{"namespace":"prod","pod":{"name":"a"}}}"#,
        ),
        (BodyFormat::Datadog, r#"{"message":"up","ddtags":"kube_namespace:prod,pod_name:a"}"#),
    ] {
        let sent = needle_storage::RawRequest { format, ..request(body.as_bytes()) };
        let log = logs_of(&DECODER.decode(&sent).unwrap()).remove(0);
        let names = ["k8s.namespace.name", "k8s.pod.name"].map(|key| resource(&log, key).unwrap());
        assert_eq!(names, ["prod", "a"], "{body}");
    }
}

#[test]
fn the_time_at_which_a_collector_read_a_backlog_moves_no_line() {
    check(&[(
        r#"{"date":"2026-12-01T14:22:00Z","log":"22:10:33.444 [main] INFO c.e.Shop - paid"}"#,
        "2026-11-30T22:10:33.444Z info - paid",
    )]);
    let line = |clock| {
        format!(r#"{{"date":"2026-12-01T12:00:01Z","log":"2026-12-01 {clock} INFO paid"}}"#)
    };
    let backlog = [line("09:00:00"), line("10:00:00")].join("\n");
    assert_eq!(
        all_shown(&backlog),
        ["09", "10"].map(|it| format!("2026-12-01T{it}:00:00Z info - paid"))
    );
    assert_eq!(all_shown(&line("09:00:00")), ["2026-12-01T12:00:00Z info - paid"]);
}

#[test]
fn a_line_borrows_nothing_from_its_neighbour() {
    let usual = "- 1796119200 2026.12.01 n7 RAS KERNEL INFO ok\n".repeat(3);
    let found = logs(&format!("{usual}DISK 1796129202 2026.12.01 n7 RAS APP FATAL failed"));
    assert_eq!(found.len(), 4);
    assert_eq!(found[3].common.time.0, 1_796_129_202_000_000_000);
    let list = one("2026-12-01 10:00:00.031 [info] 2 plugins started.\n * stomp");
    assert_eq!(shown(&list), "2026-12-01T10:00:00.031Z info - 2 plugins started.\n * stomp");
}

#[test]
fn the_first_item_of_a_list_is_no_level_and_an_id_is_no_container() {
    check(&[
        ("Fatal: 0, skipped: 3", "- - - Fatal: 0, skipped: 3"),
        ("(E) exit, (R) retry", "- - - (E) exit, (R) retry"),
        (
            "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22 | 2026-12-01 10:00:00 | WARN | slow",
            "2026-12-01T10:00:00Z warn - slow",
        ),
    ]);
}

#[test]
fn an_id_in_the_head_counts_and_a_checksum_in_the_message_does_not() {
    let id = "6e0c63257de34c92bf9efcd03927272e";
    let trace_of = |line: String| one(&line).common.trace_id.map(|id| id.to_string());
    assert_eq!(
        trace_of(format!("2026-12-01 10:00:00.100 [{id}] INFO c.e.Order - paid")).unwrap(),
        id
    );
    assert_eq!(trace_of(format!("2026-12-01 10:00:00.100 INFO c.e.Order - md5 is [{id}]")), None);
    assert_eq!(
        trace_of(format!("[2026-12-01T10:00:00.100] [INFO] http [{id}] - paid")).unwrap(),
        id
    );
    let line = format!("2026-12-01 10:00:00.100 [TID: {id}.55.17961192001000001] INFO paid");
    assert_eq!(one(&line).common.request_ids, [format!("{id}.55.17961192001000001")]);
}

#[test]
fn each_priority_of_syslog_has_a_level() {
    check(&[
        ("<8>1 2026-12-01T10:00:00Z h raid 7 - - gone", "2026-12-01T10:00:00Z fatal raid gone"),
        ("<9>Dec  1 10:00:00 h raid[7]: gone", "2026-12-01T10:00:00Z error raid gone"),
    ]);
}

#[test]
fn a_value_of_an_object_may_name_an_id_and_the_id_of_a_parent_is_not_its_own() {
    let id = "6e0c63257de34c92bf9efcd03927272e";
    let trace_of = |line: serde_json::Value| one(&line.to_string()).common.trace_id;
    for value in [json!(format!("no: trace_id={id}")), json!([format!("00-{id}-{}-01", &id[..16])])]
    {
        assert_eq!(trace_of(json!({"msg": "a", "cause": value})).unwrap().to_string(), id);
    }
    assert_eq!(trace_of(json!({"msg": "a", "parent": {"trace_id": id}})), None);
}

#[test]
fn a_lone_surrogate_is_replaced_in_the_value_and_stays_in_the_line() {
    let line = r#"{"level":"error","msg":"\ud83d \uD83D\uDE00 \\ud83d caf\udce9"}"#;
    let log = one(line);
    assert_eq!(shown(&log), "- error - \u{fffd} 😀 \\ud83d caf\u{fffd}");
    assert_eq!(log.line().unwrap(), line);
}

#[test]
fn a_stack_trace_below_a_rejected_line_joins_no_earlier_record() {
    let deep = format!("{}1{}", r#"{"a":"#.repeat(200), "}".repeat(200));
    let body = format!("{{\"msg\":\"paid\"}}\n{deep}\n\tat a.Pay.run(Pay.java:3)");
    let outcome = DECODER.decode(&request(body.as_bytes())).unwrap();
    assert_eq!((outcome.rejections.count, &*shown(&logs_of(&outcome)[0])), (1, "- - - paid"));
}

#[test]
fn a_field_of_the_application_is_not_taken_for_its_line() {
    let line = r#"{"msg":"hi","log.record.original":"other"}"#;
    let records = json!({"logRecords": [{"body": {"stringValue": line}}]});
    let body = json!({"resourceLogs": [{"scopeLogs": [records]}]}).to_string();
    let format = BodyFormat::OtlpLogsJson;
    let sent = needle_storage::RawRequest { format, ..request(body.as_bytes()) };
    assert_eq!(logs_of(&DECODER.decode(&sent).unwrap())[0].line().unwrap(), line);
}

#[test]
fn an_object_without_a_message_is_the_original_of_the_lines_below_it() {
    let lines = "{\"name\":\"disk\"}\n log_response http.py:202";
    assert_eq!(attribute(&one(lines), "log.record.original").as_deref(), Some(lines));
}
