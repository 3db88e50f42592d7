//! Imports each file of `tests/samples/log_forms`, and compares its records with the expected ones.
//! `tests/samples/README.md` describes the keys.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value};

use crate::harness::{Server, repository, stdout_of};

#[test]
fn every_sample_is_read_as_a_person_reads_it() {
    let folder = repository().join("tests/samples/log_forms");
    let files: Map<String, Value> =
        serde_json::from_slice(&std::fs::read(folder.join("expected.json")).unwrap()).unwrap();
    assert_eq!(files.len() + 1, folder.read_dir().unwrap().count(), "each file has its answers");
    let server = Server::start();
    let (mut stored, mut wrong) = (0, Vec::new());
    for (name, expected) in &files {
        let mut send = server.command(&["send", folder.join(name).to_str().unwrap()]);
        // In the hours before a date without a year, the server would infer a zone east of UTC.
        send.args(expected.to_string().contains("????").then_some("--timezone=UTC"));
        stdout_of(&crate::harness::run(&mut send));
        let mut all = server.search("*");
        all.sort_by_key(|record| text(&record["record_id"]).parse::<u64>().unwrap());
        let records = all.split_off(stored);
        stored += records.len();
        if let Err(difference) = compare(records.iter().collect(), expected) {
            wrong.push(format!("{name}: {difference} in {}", Value::from(records)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn compare(mut records: Vec<&Value>, expected: &Value) -> Result<(), String> {
    let counts = choices(&expected["records"]);
    let allowed = counts[0].as_u64()..=counts[counts.len() - 1].as_u64();
    if !allowed.contains(&Some(records.len() as u64)) {
        return Err(format!("{} records instead of {}", records.len(), expected["records"]));
    }
    for wanted in choices(&expected["expect"]) {
        let facts = wanted.as_object().unwrap();
        let fits = |record: &&Value| facts.iter().all(|(key, value)| holds(record, key, value));
        records.remove(records.iter().position(fits).ok_or(format!("no record has {wanted}"))?);
    }
    Ok(())
}

fn holds(record: &Value, key: &str, wanted: &Value) -> bool {
    const LEVELS: [&str; 7] = ["none", "trace", "debug", "info", "warn", "error", "fatal"];
    let contains = |value: &Value| text(value).contains(&text(wanted));
    let is_id = |id: &Value| text(id).eq_ignore_ascii_case(&text(wanted));
    let level = LEVELS[record["severity_number"].as_u64().unwrap_or(0).div_ceil(4) as usize];
    match key {
        "time" => {
            choices(wanted).iter().any(|time| is_time(&text(&record["timestamp"]), &text(time)))
        }
        "level" => choices(wanted).contains(&level.into()),
        "service" => choices(wanted).contains(&record["service"]),
        "body_has" => contains(&record["body"]),
        "body_not" => !contains(&record["body"]),
        "holds" => contains(&record["body"]) || fields(record).any(|(_, value)| contains(value)),
        "request_id" => choices(&record["request_ids"]).iter().any(is_id),
        "trace_id" => is_id(&record["trace_id"]),
        "fields" => choices(wanted).iter().all(|field| has_field(record, field)),
        _ => panic!("expected.json has the unknown key {key}"),
    }
}

fn is_time(found: &str, wanted: &str) -> bool {
    let unknown = wanted.rfind('?').map_or(0, |at| at + 1);
    let wanted = format!("{}{}", &found[..unknown], &wanted[unknown..]);
    let [found, wanted] = [found, &wanted].map(|time| time.parse::<Timestamp>().unwrap());
    found.duration_since(wanted).abs() < SignedDuration::from_millis(1)
}

fn has_field(record: &Value, wanted: &Value) -> bool {
    let letters = |name: &str| name.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
    // A number equals its text.
    let plain = |value: &Value| text(value).parse::<f64>().map_err(|_| text(value));
    fields(record).any(|(name, value)| {
        choices(&wanted["any"]).iter().any(|end| letters(name).ends_with(&letters(&text(end))))
            && plain(value) == plain(&wanted["value"])
    })
}

fn fields(record: &Value) -> impl Iterator<Item = (&String, &Value)> {
    ["attributes", "resource"].into_iter().filter_map(|part| record[part].as_object()).flatten()
}

/// The items of a list, or the one value.
fn choices(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
