//! Holds the parsers `json` and `logfmt` that read stored fields equal to those that read lines.

use needle_test_support::grafana::{START, attributes, nanos};
use needle_test_support::random::Random;
use serde_json::{Value, json};

use crate::harness::{Server, try_get};

/// After a stage that changes the line, a parser has to read it.
const SAME_LINE: &str = "| line_format `{{__line__}}`";
const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const LINES: u64 = 24;

/// Each service with the lines that it writes. `%` is a number from 0 to 3.
const SERVICES: [(&str, &[&str]); 8] = [
    (
        "api",
        &[
            r#"{"time":"2026-03-01T10:00:0%Z","level":"error","msg":"a b","status":50%,"took":0.%50}"#,
            r#"{"level":"info","msg":"a","status":200,"took":%,"http":{"path":"/%"},"ok":true,"n":-%}"#,
            r#"{"level":"INFO","msg":"a.b","status":"200","trace_id":"TRACE","tags":["a"],"e":"","n":%.5}"#,
        ],
    ),
    (
        "worker",
        &[
            r#"{"severity":"error","message":"a","took":%.0,"app":"own","level":"inner"}"#,
            r#"{"level":30,"msg":"GET /a/1%?status=1 took=2","service":"worker","status":null}"#,
            r#"{"level":"error","msg":"b","status":"NaN","http_path":"/1","http.path":"/2"}"#,
        ],
    ),
    (
        "mixed",
        &[
            r#"{"level":"error","msg":"a b","status":50%}"#,
            r#"{"msg":"no level","status":"none"}"#,
            "INFO started status=200",
            "",
        ],
    ),
    (
        "broken",
        &[r#"{"level":"error","status":500}"#, r#"{"level":"error","status":501,"msg":"cu"#],
    ),
    (
        "pairs",
        &[
            r#"level=error msg="a b" status=50% took=0.%50 trace_id=TRACE"#,
            "level=info msg=a status=200 took=%s http.path=/% e=",
            "WARN took % seconds",
        ],
    ),
    ("twice", &[r#"{"status":1,"status":2,"level":"a","level":"b"}"#, "status=1 status=2 level=a"]),
    ("odd", &[r#"{"__error__":"own","trace_id":"abc"," level":"error","\"status":1,"":2}"#]),
    ("plain", &["a b", "ERROR a"]),
];

const PARSERS: [&str; 5] = [
    "| json",
    "| logfmt",
    r#"| json | __error__="""#,
    "| json | logfmt | drop __error__, __error_details__",
    r#"|= "a" | logfmt | json"#,
];

const STAGES: [&str; 24] = [
    "",
    r#"| level="error""#,
    r#"| level!="error""#,
    r#"| level=~"(?i)info|error""#,
    r#"| level="""#,
    r#"| msg="a""#,
    r#"| msg=~"a|a.b""#,
    r#"| msg!="""#,
    r#"| status="200""#,
    r#"| took="0.150" or took="1""#,
    r#"| service="worker" or app="own""#,
    r#"| http_path="/1""#,
    r#"| trace_id="TRACE""#,
    r#"| app_extracted="own""#,
    r#"| __error__!="""#,
    "| status >= 500",
    "| n > -2 and n <= 1.5",
    "| n == 0 or n == 2.5 or n != 1.5",
    r#"| took > 0.1 | __error__="""#,
    r#"| drop level | level="""#,
    r#"| keep level, status="200""#,
    r#"| label_format level="{{.msg}}" | level="a""#,
    r#"| label_format status=level | status="error""#,
    r#"| level="error" | line_format "{{.msg}} {{.took}}" | msg="a b""#,
];

const METRICS: [&str; 9] = [
    "LOGS",
    "sum(count_over_time(LOGS [1m]))",
    "sum by (level) (count_over_time(LOGS [1m]))",
    "sum by (status) (rate(LOGS [1m]))",
    "sum by (msg, ok, e) (bytes_over_time(LOGS [1m]))",
    "sum by (took, tags, time) (count_over_time(LOGS [1m]))",
    "sum by (__error__, absent) (count_over_time(LOGS [1m]))",
    r#"max by (http_path) (max_over_time(LOGS | unwrap took | __error__="" [1m]))"#,
    "count(count_over_time(LOGS [1m]))",
];

/// Sends the lines of each service in three ways. The label `app` or its attribute names the way.
fn send(server: &Server) {
    let mut millis = 1_000;
    for (service, templates) in SERVICES {
        for way in ["push", "levels", "otlp"] {
            let lines = (0..LINES).map(|number| {
                let template = templates[number as usize % templates.len()];
                let digit = (number / 6).to_string();
                millis += 1;
                (nanos(millis), template.replace('%', &digit).replace("TRACE", TRACE))
            });
            let (path, body) = request(service, way, lines.collect());
            assert!(server.post(path, "application/json", body.to_string()).status < 300);
        }
    }
}

fn request(service: &str, way: &str, lines: Vec<(String, String)>) -> (&'static str, Value) {
    if way == "otlp" {
        let record = |(time, line)| json!({"timeUnixNano": time, "body": {"stringValue": line}});
        let records = Vec::from_iter(lines.into_iter().map(record));
        let resource = attributes(&json!({"service.name": service, "app": way, "team": service}));
        let logs =
            json!({"resource": {"attributes": resource}, "scopeLogs": [{"logRecords": records}]});
        return ("/v1/logs", json!({"resourceLogs": [logs]}));
    }
    let mut stream = json!({"service_name": service, "app": way, "team": service});
    let mut values = Vec::from_iter(lines.into_iter().map(|(time, line)| json!([time, line, {}])));
    if way == "levels" {
        stream["level"] = "error".into();
        values.iter_mut().step_by(5).for_each(|value| value[2] = json!({"status": "200"}));
    }
    ("/loki/api/v1/push", json!({"streams": [{"stream": stream, "values": values}]}))
}

/// The result of a query, or its status.
fn answer(server: &Server, query: &str) -> Result<Value, u16> {
    let [start, end] = [START, START + 60].map(|seconds| seconds.to_string());
    let parameters =
        [("query", query), ("start", &start), ("end", &end), ("step", "1m"), ("limit", "1000")];
    let url = format!("{}/loki/api/v1/query_range", server.url());
    let answer = try_get(&url, &parameters).unwrap();
    if answer.status == 200 {
        Ok(answer.json()["data"]["result"].take())
    } else {
        Err(answer.status)
    }
}

/// The queries whose answer changes if their parsers have to read the lines.
fn differences(server: &Server, seed: u64, queries: u64) -> String {
    let mut differences = String::new();
    let mut answered = 0;
    for number in 0..queries {
        let mut random = Random::of(seed, number);
        let service = random.pick(&SERVICES).0;
        let way = random.pick(&["push", "levels", "otlp"]);
        let selectors = [
            format!(r#"{{service_name="{service}"}}"#),
            format!(r#"{{team="{service}", app="{way}"}}"#),
            format!(r#"{{team=~"api|{service}"}}"#),
        ];
        let selector = random.pick(&selectors);
        let stages = format!("{} {}", random.pick(&PARSERS), random.pick(&STAGES));
        let metric = random.pick(&METRICS);
        let [stored, parsed] = ["", SAME_LINE].map(|before| {
            metric.replace("LOGS", &format!("{selector} {before} {stages}")).replace("TRACE", TRACE)
        });
        let [found, expected] = [&stored, &parsed].map(|query| answer(server, query));
        answered += u64::from(expected.as_ref().is_ok_and(|result| *result != json!([])));
        // Without any label, Loki runs no parser and so has no error. A `line_format` needs labels.
        let skips_parser = *metric == METRICS[1] && expected.is_err();
        if found != expected && !skips_parser {
            differences += &format!("{stored}\nfound: {found:?}\nexpected: {expected:?}\n\n");
        }
    }
    assert!(answered > queries / 4, "only {answered} of {queries} queries have a result");
    differences
}

#[test]
fn a_parser_gives_the_same_answer_from_the_stored_fields_as_from_the_line() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let server = Server::start();
    send(&server);
    let queries = needle_test_support::campaign::short_or_long(40, 150);
    let in_memory = differences(&server, seed, queries);
    server.flush();
    let in_shards = differences(&server, !seed, queries);
    assert!(in_memory.is_empty() && in_shards.is_empty(), "{in_memory}{in_shards}");
}

#[test]
fn a_label_is_found_whatever_its_name_and_the_sign_of_its_zero() {
    let server = Server::start();
    let lines = [r#"{"msg":"m","body":5,"n":0,"t":0.50}"#, r#"{"msg":"hello","n":1}"#];
    let lines = (1_000..).map(nanos).zip(lines.map(str::to_owned));
    let (path, body) = request("api", "push", lines.collect());
    assert!(server.post(path, "application/json", body.to_string()).status < 300);
    server.flush();
    for stages in [
        "| json | n == -0",
        r#"| decolorize | json | body!="""#,
        r#"| line_format "x" | body="5""#,
        r#"| json | label_format x=`{{ printf "%s." . t }}` | x="0.50.""#,
    ] {
        let query = format!(r#"sum(count_over_time({{service_name="api"}} {stages} [1m]))"#);
        assert_eq!(answer(&server, &query).unwrap()[0]["values"][0][1], "1", "{stages}");
    }
}
