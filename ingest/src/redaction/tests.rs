use needle_storage::model::{Record, RecordsView, Tenant, UnixNanos, Value};
use needle_storage::{BodyFormat, RawRequest};
use proptest::prelude::*;
use serde_json::json;

use super::Redaction;
use super::text::{Context, Redactor};
use crate::formats::Previewer;
use crate::ids::IdFinder;
use crate::policy::StoragePolicy;
use crate::settings::IngestSettings;

static RULES: std::sync::LazyLock<(Redaction, IdFinder)> = std::sync::LazyLock::new(|| {
    let texts = |all: &[&str]| Vec::from_iter(all.iter().map(|it| (*it).to_owned()));
    let patterns = texts(&[r"\b\d{3}-\d\d-\d{4}\b", r"iban=(?<redact>\w+)"]);
    let (kinds, keys) = (texts(&["email", "card", "secret"]), texts(&["phone", "home.address"]));
    (Redaction::new(&kinds, &keys, &patterns).unwrap(), IdFinder::new(&[]))
});

fn redacted(text: &str) -> String {
    Redactor::new(&RULES.0, &RULES.1).text(text, Context::default()).unwrap_or(text.to_owned())
}

fn stored(format: BodyFormat, body: &str) -> Vec<Record> {
    let policy = StoragePolicy { redaction: RULES.0.clone(), drop_rules: Vec::new() };
    let request = RawRequest::of(Tenant::default(), format, UnixNanos(1 << 60), body.into());
    let previewer = Previewer::new(IngestSettings { policy, ..IngestSettings::default() });
    let decoded = previewer.preview(request).unwrap().decoded;
    let view = RecordsView::new(decoded.signal, &decoded.records);
    (0..view.len()).map(|row| view.record(row)).collect()
}

#[test]
fn texts_lose_what_the_cases_mark_and_nothing_else() {
    let mark = regex::Regex::new("«(.) (.*?)»").unwrap();
    let marker = |it: &regex::Captures<'_>| {
        let kinds = ["email", "card", "secret", "key", "pattern"];
        format!("[redacted:{}]", kinds.iter().find(|kind| kind.starts_with(&it[1])).unwrap())
    };
    let wrong = Vec::from_iter(include_str!("cases.txt").lines().skip(2).filter_map(|case| {
        let found = redacted(&mark.replace_all(case, "$2"));
        (found != mark.replace_all(case, marker)).then(|| format!("{case}\n{found}\n"))
    }));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn json_in_a_text_stays_json() {
    let inner = json!({"a": 4_111_111_111_111_111_u64, "password": {"x": ["]"]}, "z": 1});
    let outer = redacted(&json!({"log": inner.to_string()}).to_string());
    let outer: serde_json::Value = serde_json::from_str(&outer).unwrap();
    let inner: serde_json::Value = outer["log"].as_str().unwrap().parse().unwrap();
    assert_eq!(inner, json!({"a": "[redacted:card]", "password": "[redacted:secret]", "z": 1}));
}

#[test]
fn attributes_are_replaced_by_key_and_by_shape_and_the_others_keep_their_types() {
    let line = json!({
        "msg": "login with hunter2", "password": "hunter2", "n": 7, "pan": 4_111_111_111_111_111_u64,
        "home": {"address": {"street": "Elm"}}, "list": [{"token": "t0k3n"}, 1],
        "a@example.org": 1, "b@example.org": 2,
    });
    let Record::Log(log) = &stored(BodyFormat::JsonLogs, &line.to_string())[0] else { panic!() };
    assert_eq!(log.body.as_ref().unwrap().text(), "login with [redacted:secret]");
    let attributes = Value::Map(log.common.attributes.clone()).text();
    let expected = json!({
        "password": "[redacted:secret]", "n": 7, "pan": "[redacted:card]",
        "home.address.street": "[redacted:key]", "list": [{"token": "[redacted:secret]"}, 1],
        "[redacted:email]": 1, "[redacted:email]_2": 2,
    });
    assert_eq!(attributes.parse::<serde_json::Value>().unwrap(), expected);
}

#[test]
fn a_column_of_csv_is_also_replaced_in_the_original_line() {
    for (names, cells) in [
        ("phone", "5550100"),
        ("password", r#""a""5550100""#),
        ("password", "5550100.10"),
        ("password,password", "5550100,other"),
        ("sent", r#""{""token"":""5550100""}""#),
    ] {
        let csv = format!("time,level,message,{names}\n2026-01-02T03:04:05Z,info,called,{cells}\n");
        let line = |text| json!({"date": 1_767_323_045, "file": "/a.csv", "log": text}).to_string();
        let entries = Vec::from_iter(csv.lines().map(|text| ["1767323045000000000", text]));
        let file = json!([{"key": "log.file.name", "value": {"stringValue": "a.csv"}}]);
        let log = |text| json!({"body": {"stringValue": text}, "attributes": file});
        let scope = json!({"logRecords": Vec::from_iter(csv.lines().map(log))});
        for (format, body) in [
            (BodyFormat::TextLogs, csv.clone()),
            (BodyFormat::JsonLogs, Vec::from_iter(csv.lines().map(line)).join("\n")),
            (
                BodyFormat::LokiJson,
                json!({"streams": [{"stream": {"job": "a"}, "values": entries}]}).to_string(),
            ),
            (
                BodyFormat::OtlpLogsJson,
                json!({"resourceLogs": [{"scopeLogs": [scope]}]}).to_string(),
            ),
        ] {
            let records = format!("{:?}", stored(format, &body));
            assert!(records.contains("called") && !records.contains("5550100"), "{records}");
        }
    }
}

#[test]
fn the_line_of_the_application_loses_what_its_fields_lose() {
    for line in [
        r#"{"msg":"kept","password":"Zq1","password":"Zq2"}"#,
        r#"{"msg":"kept", "pass\u0077ord" : "Zq\"1\u00e4"}"#,
        r#"{"msg":"kept","home":{"address":{"street":"Zq1","rooms":["Zq2"]}}}"#,
        r#"{"msg":"kept","home.address":"Zq1","to":"Zq\u0040example.org"}"#,
        r#"{"msg":"kept","body":"{\"token\":\"Zq1\"}"}"#,
        "\u{1b}[31mkept\u{1b}[0m \u{1b}[2mpassword=\u{1b}[0mZq1",
    ] {
        let docker = json!({"log": line, "stream": "stdout", "time": "2026-12-01T10:00:00Z"});
        for body in [line.to_owned(), docker.to_string()] {
            let records = format!("{:?}", stored(BodyFormat::TextLogs, &body));
            assert!(records.contains("kept") && !records.contains("Zq"), "{records}");
        }
    }
}

#[test]
fn a_secret_goes_from_lists_from_other_attributes_and_from_the_lines_of_a_key() {
    let key = |edge| format!("-----{edge} PRIVATE KEY-----");
    for body in [
        r#"{"env":[{"name":"DB_PASSWORD","value":"Zq1"}],"args":["kept","--token","Zq2"]}"#,
        r#"{"msg":"with Zq1","authorization":"Bearer Zq1","error":"kept Zq1"}"#,
        r#"kept credentials: {"user":"Zq\u00e4","keys":["Zq1", "Zq2"],"pin":1234}"#,
        "level=info msg=kept iban=Zq1",
        r#"{"msg":"GET /kept","cookies":{"last":"kept","sid":"Zq1"}}"#,
        &format!("{}\nZq1+a\nZq2==\n{}\nkept\n", key("BEGIN"), key("END")),
    ] {
        let records = format!("{:?}", stored(BodyFormat::TextLogs, body));
        assert!(records.contains("kept") && !records.contains("Zq"), "{records}");
    }
}

#[test]
fn an_id_stays_whatever_its_shape_unless_it_is_only_within_a_secret() {
    for id in ["4111111111111111", "a1b2c3@mail.example.org", "078-05-1120"] {
        let line = json!({"msg": format!("handled {id}"), "request_id": id}).to_string();
        let records = stored(BodyFormat::JsonLogs, &line);
        assert_eq!(records[0].common().request_ids, [id]);
        assert!(!format!("{records:?}").contains("redacted"), "{records:?}");
    }
    let line = json!({"msg": "got Cookie: a=1; request_id=req-1234", "request_id": "req-1234"});
    let records = stored(BodyFormat::JsonLogs, &line.to_string());
    assert_eq!(records[0].common().request_ids, ["req-1234"]);
    let line = json!({"msg": "a", "request_id": "req-1234", "cookies": {"sessionid": "s-987654"}});
    let records = stored(BodyFormat::JsonLogs, &line.to_string());
    assert_eq!(records[0].common().request_ids, ["req-1234"]);
}

#[test]
fn every_text_of_a_span_is_redacted() {
    let (mail, trace, span) = ("bob@example.org", "ab".repeat(16), "4111111111111111");
    let attributes = json!([
        {"key": "to", "value": {"stringValue": mail}},
        {"key": "raw", "value": {"bytesValue": "/2JvYkBleGFtcGxlLm9yZw=="}},
    ]);
    let ids =
        json!({"traceId": trace, "spanId": span, "traceState": mail, "attributes": attributes});
    let mut sent = json!({"name": mail, "status": {"message": mail}, "links": [ids],
        "events": [{"name": mail, "timeUnixNano": span, "attributes": attributes}]});
    sent.as_object_mut().unwrap().extend(ids.as_object().unwrap().clone());
    let scope = json!({"name": mail, "attributes": attributes});
    let body = json!({"resourceSpans": [{"resource": {"attributes": attributes},
        "scopeSpans": [{"scope": scope, "spans": [sent]}]}]});
    let records = stored(BodyFormat::OtlpTracesJson, &body.to_string());
    let (Record::Span(stored), text) = (&records[0], format!("{records:?}")) else { panic!() };
    assert_eq!(text.matches("[redacted:email]").count(), 11, "{text}");
    assert!(!text.contains("bob") && !text.contains("98, 111, 98"), "{text}");
    assert!(!text.contains("card") && stored.events[0].time.0.to_string() == span, "{text}");
}

proptest! {
    #[test]
    fn an_address_is_found_after_any_text(before in concat!(
        r#"(password|token|Cookie|://|%4|%22|\\u00|4111|\x1b\[|[ =:"'\\<>\[\]{}@.,;&äm1\n字]){0,24}"#,
        "x?",
    )) {
        let text = redacted(&format!("{before} bob@example.org"));
        prop_assert!(!text.contains("bob") && !text.contains("example"), "{}", text);
    }
}
