//! Holds the times of journeys against what the table of forms says about each access log.

use needle_storage::BodyFormat;

use crate::test_store::Town;
use crate::wire::Body;

const FORMS: &str = include_str!("../../../ingest/src/lines/format/forms.txt");
const ID: &str = "0d5b7a3e-91c4-4f6a-8b2d-5e7f1a9c3b60";

#[test]
fn the_request_of_each_form_starts_or_ends_at_the_time_of_its_line() {
    let mut checked = 0;
    for form in FORMS.split("\nform ").skip(1) {
        let value = |key: &str| form.lines().find_map(|line| line.strip_prefix(key));
        let Some(which) = value("time ") else { continue };
        // The examples have no id in common, so each stands in an object that has one.
        let line = serde_json::json!({"log": value("line ").unwrap(), "correlation_id": ID});
        let town = Town::new();
        let (service, bytes) = (Some("proxy".to_owned()), line.to_string().into_bytes());
        town.take(Body { format: BodyFormat::JsonLogs, service, bytes });
        let journey = town.journey(ID).unwrap();
        let node = &journey.nodes[0];
        let before_ns = node.logs[0].record.common().time.since(node.start);
        let expected_ns = if which.starts_with("start:") { 0 } else { node.duration_ns };
        assert_eq!(before_ns, expected_ns, "{form}");
        assert!(node.duration_ns > 0 || !value("as ").unwrap().contains("{duration"), "{form}");
        checked += 1;
    }
    assert!(checked > 10, "{checked}");
}
