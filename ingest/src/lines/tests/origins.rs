//! Tests the law of the origin: it is the same by every way in that states it, and nothing in a
//! line changes it.

use needle_storage::model::origin::test_of_origin;
use needle_storage::model::{RecordsView, Signal};
use needle_storage::predicate::{Field, FieldTest, Wildcard};
use needle_storage::{BodyFormat, RawRequest};
use serde_json::{Value, json};

use super::{ARRIVAL, DECODER, logs_of, request};

const POD: &str = "front-7d9f8b6c4-x2x8q";
const ORIGIN: [(&str, &str); 5] =
    [("service", "front"), ("namespace", "shop"), ("pod", POD), ("host", "n1"), ("env", "prod")];

fn sent(format: BodyFormat, body: &Value) -> RawRequest {
    RawRequest { format, options: Vec::new(), ..request(body.to_string().as_bytes()) }
}

/// The members of an object as attributes of OTLP.
fn attributes(object: &Value) -> Value {
    let attribute = |(key, value): (&String, &Value)| match value {
        Value::String(text) => json!({"key": key, "value": {"stringValue": text}}),
        map => json!({"key": key, "value": {"kvlistValue": {"values": attributes(map)}}}),
    };
    object.as_object().unwrap().iter().map(attribute).collect()
}

/// A request of OTLP with a record for each of the objects.
fn otlp(resource: &Value, records: &[&Value], severity: u8, line: &str) -> RawRequest {
    let body = json!({"stringValue": line});
    let record =
        |it| json!({"severityNumber": severity, "attributes": attributes(it), "body": body});
    let group = json!({
        "resource": {"attributes": attributes(resource)},
        "schemaUrl": "1.0",
        "scopeLogs": [{"logRecords": Vec::from_iter(records.iter().copied().map(record))}],
    });
    sent(BodyFormat::OtlpLogsJson, &json!({"resourceLogs": [group]}))
}

/// Sends a line with [`ORIGIN`] by each way that can state it.
fn ways(line: &str) -> Vec<RawRequest> {
    let pod = json!({"namespace_name": "shop", "pod_name": POD, "labels": {"app": "front"}});
    let nested = json!({"kubernetes": pod, "hostname": "n1", "env": "prod"});
    let standard = json!({
        "k8s.deployment.name": "front", "k8s.namespace.name": "shop", "k8s.pod.name": POD,
        "host.name": "n1", "deployment.environment": "prod",
    });
    let labels =
        json!({"app": "front", "namespace": "shop", "pod": POD, "host": "n1", "env": "prod"});
    let fluent_bit = json!({
        "log": line, "stream": "stdout", "kubernetes": pod, "hostname": "n1", "env": "prod",
    });
    let vector = json!({
        "message": line, "source_type": "kubernetes_logs", "hostname": "n1", "env": "prod",
        "kubernetes": {
            "pod_namespace": "shop", "pod_name": POD, "container_name": "server",
            "labels": {"app": "front"},
        },
    });
    let filebeat = json!({
        "message": line, "host": {"name": "n1"}, "env": "prod", "input": {"type": "container"},
        "kubernetes": {"namespace": "shop", "pod": {"name": POD}, "deployment": {"name": "front"}},
    });
    let tags = format!("kube_namespace:shop,pod_name:{POD},env:prod");
    let datadog = json!({"message": line, "service": "front", "hostname": "n1", "ddtags": tags});
    let stream = json!({"stream": labels, "values": [[ARRIVAL.0.to_string(), line]]});

    let mut all = vec![
        sent(BodyFormat::JsonLogs, &fluent_bit),
        sent(BodyFormat::JsonLogs, &vector),
        sent(BodyFormat::ElasticsearchDocument, &filebeat),
        sent(BodyFormat::Datadog, &datadog),
        sent(BodyFormat::Hec, &json!({"event": line, "host": "n1", "fields": labels})),
        sent(BodyFormat::LokiJson, &json!({"streams": [stream]})),
    ];
    for severity in [0, 9] {
        for stated in [&standard, &nested] {
            all.push(otlp(stated, &[&json!({})], severity, line));
            all.push(otlp(&json!({}), &[stated], severity, line));
        }
    }
    all
}

/// Whether a role with the filter `name:value` sees each record of a request.
fn seen(request: &RawRequest, name: &str, value: &str) -> Vec<bool> {
    let field = if name == "service" { Field::Service } else { Field::Anywhere(vec![name.into()]) };
    let filter = test_of_origin(&field, &FieldTest::Wildcard(Wildcard::exact(value)), false);
    let records = DECODER.decode(request).unwrap().decoded.records;
    let view = RecordsView::new(Signal::Logs, &records);
    (0..view.len()).map(|row| filter.matches(&view, row)).collect()
}

#[test]
fn every_way_in_gives_the_same_origin_and_no_line_changes_it() {
    let mut wrong = Vec::new();
    for line in [
        "paid",
        "level=info msg=paid service=x namespace=x pod=x host=x env=x",
        "<11>Dec 18 10:12:04 x x[9]: paid",
        r#"{"msg":"m","service":"x","sender.name":"x","hostname":"x","environment":"x"}"#,
        r#"{"msg":"m","k8s.namespace.name":"x","k8s.pod.name":"x","host.name":"x"}"#,
        r#"{"msg":"m","host.name":"","deployment.environment.name":"x"}"#,
        r#"{"msg":"m","host.name_envelope":"x","env_envelope":"x"}"#,
        r#"{"msg":"m","kubernetes":{"namespace_name":"x","pod_name":"x","labels":{"app":"x"}}}"#,
        r#"{"log":"m","stream":"stdout","kubernetes":{"pod_name":"x","container_name":"x"}}"#,
        r#"{"log":"m","stream":"stdout","host.name":"x","env":"x","env_envelope":"x"}"#,
    ] {
        for (way, request) in ways(line).iter().enumerate() {
            for (name, value) in ORIGIN {
                if seen(request, name, value) != [true] || seen(request, name, "x") != [false] {
                    wrong.push(format!("{name} by way {way} ({:?}): {line}", request.format));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn only_a_log_without_a_service_gets_one_from_any_key() {
    let none = &json!({});
    let labelled = &json!({"kubernetes": {"labels": {"app": "front"}}});
    for (resource, own, expected) in [
        (none, labelled, "front"),
        (none, &json!({"service.name": "front"}), "front"),
        (none, &json!({"kubernetes": {"pod_name": POD}}), "front"),
        (&json!({"cloudwatch.log.group.name": "/aws/lambda/pay"}), none, "pay"),
        (&json!({"cluster_name": "front.shop", "log_name": "otel"}), none, "front.shop"),
        (&json!({"cluster_name": "eu-1"}), &json!({"name": "ann"}), "unknown_service"),
        (&json!({"k8s.container.name": "server"}), labelled, "server"),
        (&json!({"service.name": "unknown_service:node"}), labelled, "unknown_service:node"),
    ] {
        for severity in [0, 9] {
            let result = DECODER.decode(&otlp(resource, &[own], severity, "paid")).unwrap();
            assert_eq!(logs_of(&result)[0].common.service, expected, "{resource} {own} {severity}");
        }
    }
}

#[test]
fn attributes_name_the_origin_of_their_own_record_unless_an_sdk_sends_it() {
    let none = &json!({});
    let pod = &json!({"kubernetes": {"namespace_name": "shop", "pod_name": POD}});
    for severity in [0, 9] {
        let of_collector = otlp(none, &[pod, none], severity, "paid");
        assert_eq!(seen(&of_collector, "namespace", "shop"), [true, false]);
        assert_eq!(seen(&of_collector, "service", "front"), [true, false]);
        let of_sdk = otlp(&json!({"service.name": "operator"}), &[pod], severity, "paid");
        assert_eq!(seen(&of_sdk, "namespace", "shop"), [false]);
    }
}

#[test]
fn attributes_make_no_copies_of_a_large_resource() {
    let resource = json!({"notes": "x".repeat(5_000)});
    let own = json!({"service.name": "front", "kubernetes": {"pod_name": POD}});
    for severity in [0, 9] {
        let result = DECODER.decode(&otlp(&resource, &[&own], severity, "paid")).unwrap();
        let log = logs_of(&result).remove(0);
        assert_eq!(log.common.service, "unknown_service");
        assert!(log.common.resource.iter().all(|(key, _)| key != "k8s.pod.name"));
    }
}

#[test]
fn a_resource_with_added_names_keeps_its_schema() {
    let json = crate::lines::envelope::sender::resource_with(
        r#"{"$$a":1,"$schema_url":"1.0"}"#,
        &[("b", "c")],
    );
    assert_eq!(json, r#"{"$$a":1,"$schema_url":"1.0","b":"c"}"#);
}
