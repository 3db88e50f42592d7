//! Asks the questions of `cases.txt` through the APIs of Loki, Tempo and Jaeger, about the few
//! records of [`send`].

mod records;

use std::collections::BTreeMap;

use serde_json::Value;

pub use self::records::{REQUEST, START, attributes, nanos, send, span, spans_of, trace_id};
use crate::harness::{Answer, repository, try_get};

/// The answer to a path with a query string, in which `@5` is the fifth second of the records.
pub fn ask(url: &str, path: &str) -> Answer {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    get(url, path, &Vec::from_iter(query.split('&').filter_map(|pair| pair.split_once('='))))
}

fn get(url: &str, path: &str, parameters: &[(&str, &str)]) -> Answer {
    let time =
        |value: &str| Some((START + value.strip_prefix('@')?.parse::<u64>().ok()?).to_string());
    let values = Vec::from_iter(parameters.iter().map(|it| time(it.1).unwrap_or(it.1.to_owned())));
    let pairs = parameters.iter().zip(&values).map(|((name, _), value)| (*name, value.as_str()));
    try_get(&format!("{url}{path}"), &Vec::from_iter(pairs)).unwrap()
}

/// Fails with all cases whose answer is not the expected one.
#[track_caller]
pub fn check_cases(url: &str) {
    check_cases_in("tests/support/grafana/cases.txt", url);
}

/// The same for another file of the repository.
#[track_caller]
pub fn check_cases_in(file: &str, url: &str) {
    let text = std::fs::read_to_string(repository().join(file)).unwrap();
    let mut cases = Vec::<(&str, Vec<&str>)>::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("  ") {
            Some(expected) => cases.last_mut().unwrap().1.push(expected),
            None => cases.push((line, Vec::new())),
        }
    }
    assert!(!cases.is_empty());
    let wrong = String::from_iter(cases.iter().filter_map(|(question, expected)| {
        let (kind, query) = question.split_once(' ').unwrap();
        let (found, expected) = (answered(url, kind, query), expected.join("\n"));
        // The order of the members does not count.
        let json = serde_json::from_str::<Value>(&expected).ok().filter(Value::is_object);
        let expected = json.map_or(expected, |json| json.to_string());
        let is_refusal = expected
            .strip_prefix("400 ")
            .is_some_and(|part| found.starts_with("400 ") && found.contains(part));
        (found != expected && !is_refusal)
            .then(|| format!("{question}\nexpected:\n{expected}\nfound:\n{found}\n\n"))
    }));
    assert!(wrong.is_empty(), "{wrong}");
}

fn answered(url: &str, kind: &str, query: &str) -> String {
    let (all, steps) = ([("start", "@0"), ("end", "@20")], [("start", "@5"), ("end", "@15")]);
    let of = |path: &str, name: &str, range: &[(&str, &str)]| {
        get(url, path, &[&[(name, query), ("step", "5s"), ("spss", "99")], range].concat())
    };
    let (answer, shown): (_, fn(&Value) -> Vec<String>) = match kind {
        "lines" => (of("/loki/api/v1/query_range", "query", &all), lines),
        "entries" => (of("/loki/api/v1/query_range", "query", &all), entries),
        "samples" => (of("/loki/api/v1/query_range", "query", &steps), samples),
        "instant" => (of("/loki/api/v1/query", "query", &[("time", "@11")]), samples),
        "spans" => (of("/tempo/api/search", "q", &all), spans),
        "series" => (of("/tempo/api/metrics/query_range", "q", &steps), series),
        "sets" => (of("/tempo/api/search", "q", &all), sets),
        "exemplars" => (of("/tempo/api/metrics/query_range", "q", &steps), exemplars),
        "traces" => (ask(url, &format!("/jaeger/api/traces?start=1&{query}")), traces),
        "get" => (ask(url, query), |json| vec![json.to_string()]),
        _ => panic!("{kind} is no kind of question"),
    };
    match answer.status {
        200 => shown(&answer.json()).join("\n"),
        status => format!("{status} {}", answer.text()),
    }
}

fn all(json: &Value) -> impl Iterator<Item = &Value> {
    json.as_array().unwrap_or_else(|| panic!("{json} is no list")).iter()
}

fn text(json: &Value) -> String {
    json.as_str().map_or_else(|| json.to_string(), str::to_owned)
}

/// The seconds since the start of the records, of a time with so many units in a second.
fn second(time: &Value, units: u64) -> f64 {
    (text(time).parse::<u64>().unwrap() - START * units) as f64 / units as f64
}

fn sorted(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut texts = Vec::from_iter(texts);
    texts.sort();
    texts
}

fn labels(labels: &Value) -> String {
    let pairs = labels.as_object().unwrap().iter().map(|(name, it)| format!("{name}={}", text(it)));
    format!("{{{}}}", sorted(pairs).join(" "))
}

/// Each line by its time, with the labels of its stream.
fn by_time(json: &Value) -> BTreeMap<String, (&Value, &Value)> {
    let streams = all(&json["data"]["result"]);
    let lines = streams.flat_map(|it| all(&it["values"]).map(|line| (line, &it["stream"])));
    lines.map(|found| (text(&found.0[0]), found)).collect()
}

fn lines(json: &Value) -> Vec<String> {
    let times = by_time(json).into_values().map(|(line, _)| second(&line[0], 1_000_000_000));
    vec![Vec::from_iter(times.map(|time| time.to_string())).join(" ")]
}

fn entries(json: &Value) -> Vec<String> {
    let all = by_time(json).into_values();
    all.map(|(line, stream)| format!("{} {}", labels(stream), text(&line[1]))).collect()
}

fn samples(json: &Value) -> Vec<String> {
    sorted(all(&json["data"]["result"]).map(|series| {
        let own = series["values"].as_array().cloned().unwrap_or(vec![series["value"].clone()]);
        let own = own.iter().map(|it| format!(" {}={}", second(&it[0], 1), rounded(&it[1])));
        labels(&series["metric"]) + &String::from_iter(own)
    }))
}

fn rounded(number: &Value) -> f64 {
    (text(number).parse::<f64>().unwrap() * 1e6).round() / 1e6
}

fn spans(json: &Value) -> Vec<String> {
    let spans = all(&json["traces"]).flat_map(|trace| all(&trace["spanSets"][0]["spans"]));
    vec![sorted(spans.map(|span| text(&span["spanID"]).replace('0', ""))).join(" ")]
}

/// The text of a list of keys and values, as OTLP has them.
fn pairs(pairs: &Value) -> String {
    let value = |pair: &Value| pair["value"].as_object().unwrap().values().next().cloned().unwrap();
    let pairs = pairs.as_array().into_iter().flatten();
    labels(&pairs.map(|pair| (text(&pair["key"]), value(pair))).collect())
}

fn sets(json: &Value) -> Vec<String> {
    sorted(all(&json["traces"]).flat_map(|trace| all(&trace["spanSets"])).map(|set| {
        let ids = sorted(all(&set["spans"]).map(|span| text(&span["spanID"]).replace('0', "")));
        assert_eq!(set["matched"], ids.len());
        format!("{} {}", pairs(&set["attributes"]), ids.join(" "))
    }))
}

fn exemplars(json: &Value) -> Vec<String> {
    let exemplar = |it: &Value| {
        let trace = text(&it["labels"][0]["value"]["stringValue"]);
        format!(" {}@{}={}", &trace[..1], second(&it["timestampMs"], 1_000), rounded(&it["value"]))
    };
    sorted(all(&json["series"]).map(|series| {
        pairs(&series["labels"]) + &String::from_iter(all(&series["exemplars"]).map(exemplar))
    }))
}

fn series(json: &Value) -> Vec<String> {
    sorted(all(&json["series"]).map(|series| {
        let sample = |it: &Value| {
            format!(" {}={}", second(&it["timestampMs"], 1_000), rounded(&it["value"]))
        };
        pairs(&series["labels"]) + &String::from_iter(all(&series["samples"]).map(sample))
    }))
}

fn traces(json: &Value) -> Vec<String> {
    let ids = all(&json["data"]).map(|trace| text(&trace["traceID"])[..1].to_owned());
    vec![Vec::from_iter(ids).join(" ")]
}
