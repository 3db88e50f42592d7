//! Takes each key of the table of conventions through queries, journeys, services, context and
//! causes.

use needle_storage::model::conventions::{self as table, Convention, DURATIONS};
use needle_test_support::generated::{assert_current, list_item};
use serde_json::{Value, json};

use crate::harness::{Server, stdout_of};
use crate::search::START;

/// Each convention with its name in queries and its meaning.
const ROWS: [(&str, &str, Convention); 37] = [
    ("`method`", "the method of an HTTP request", table::METHOD),
    ("`path`", "its path, up to `?`", table::PATH),
    (
        "`route`",
        "the template of its path, or else the path of an access line with `{id}` for each id",
        table::ROUTE,
    ),
    ("`url`", "its whole URL", table::URL),
    (
        "`status`",
        "the status of its response; `status_code` reads all but the key `status`",
        table::STATUS,
    ),
    ("`instance`", "the process; the context of a record stays in it", table::INSTANCE),
    ("`pod`", "its pod", table::POD),
    ("`namespace`", "its namespace", table::NAMESPACE),
    ("`host`", "its host name", table::HOST),
    ("", "its machine, which has one clock", table::MACHINE),
    ("", "its zone, which can be a root cause", table::ZONE),
    ("", "its address, by which callers name it", table::ADDRESS),
    ("`version`", "the version of its service", table::VERSION),
    ("`env`", "its environment", table::ENVIRONMENT),
    ("", "the customer of a request, who can be a root cause", table::CUSTOMER),
    ("`needle.peer`", "the other side of a call; the graph takes the host of a URL", table::PEER),
    ("`needle.statement`", "the statement of a database", table::STATEMENT),
    ("", "the name of a database", table::DATABASE),
    ("", "the product behind a database", table::DATABASE_SYSTEM),
    ("", "the product behind a queue", table::MESSAGING_SYSTEM),
    ("", "the host of a target, if the span has no URL", table::SERVER),
    ("", "its port", table::SERVER_PORT),
    ("", "the service that is the target", table::CALLED_SERVICE),
    ("", "the route in a label", table::ROUTE_OF_LABEL),
    ("", "the method and the path of an access line, as one text", table::REQUEST_LINE),
    ("", "the label of a statement", table::STATEMENT_SUMMARY),
    ("", "its verb", table::DATABASE_OPERATION),
    ("", "its table", table::COLLECTION),
    ("", "the queue or the topic of a message", table::DESTINATION),
    ("", "a language model", table::MODEL),
    ("", "its provider", table::MODEL_PROVIDER),
    ("", "the tokens that it received", table::INPUT_TOKENS),
    ("", "the tokens that it wrote", table::OUTPUT_TOKENS),
    ("", "how a call of gRPC or a task ended", table::OUTCOME),
    ("", "the type of an exception", table::EXCEPTION_TYPE),
    ("", "its message", table::EXCEPTION_MESSAGE),
    ("", "its stack trace", table::STACK_TRACE),
];

fn listed(keys: &[&str]) -> String {
    Vec::from_iter(keys.iter().map(|key| format!("`{key}`"))).join(", ")
}

#[test]
fn the_page_of_attributes_is_current() {
    let mut page = "# Attributes

<!-- `make docs` generates this page from the code. -->

Use these keys in your logs and spans, so that queries, journeys and root causes understand them.
The keys of OpenTelemetry come first, and those of loggers, proxies and shippers follow in
parentheses. If a record has several keys of an entry, the first one counts. Bold names are
[fields in queries](query-language.md#fields).

"
    .to_owned();
    for (name, meaning, Convention { standard, others }) in ROWS {
        let mut entry = if name.is_empty() { String::new() } else { format!("**{name}**, ") };
        entry += &format!("{meaning}:");
        if !standard.is_empty() {
            entry += &format!(" {}", listed(standard));
        }
        if !others.is_empty() {
            entry += &format!(" ({})", listed(others));
        }
        page += &list_item(&entry);
    }
    page += "
A query prefers the key that is spelled like the name, but `status:503` also finds a log whose
`status` is a word and whose code has another key.

For the keys in parentheses of `instance`, `pod`, `namespace`, `host`, `version` and `env`, the
resource comes first, because a record may be about another process. `has:exception` tests only the
keys of OpenTelemetry, because loggers use the others for any error. Error groups read all of them.

## Durations

A log states its duration in the first of these attributes that has one. Text such as `1.5s` has its
own unit. A number without any unit is no duration; `attr.duration` reads it.

| attributes | unit of a number | only in a log with one of |
|---|---|---|
";
    for row in DURATIONS {
        let unit = match row.unit_ns {
            None => "none",
            Some(1) => "nanoseconds",
            Some(1_000) => "microseconds",
            Some(1_000_000) => "milliseconds",
            Some(_) => "seconds",
        };
        page += &format!("| {} | {unit} | {} |\n", listed(row.keys), listed(row.beside));
    }
    page += "
## Old and current keys

A query for one key of a line also finds the others. `attr.exact.` before a key leaves them out.
TraceQL and LogQL compare exact keys, as Tempo and Loki do.

";
    page.extend(table::SAME_ATTRIBUTE.map(|keys| list_item(&listed(keys))));
    assert_current("docs/attributes.md", &page);
}

/// A line of a service, some seconds after the start.
fn line(service: &str, second: u64, attributes: &[(&str, Value)]) -> Value {
    let mut line = json!({"ts": START + second * 1_000_000_000, "service": service, "msg": "done"});
    attributes.iter().for_each(|(key, value)| line[key] = value.clone());
    line
}

/// The attributes of an access line that has failed after 250 ms, once for each key.
fn access_lines() -> Vec<Vec<(&'static str, Value)>> {
    let usual =
        [(table::METHOD, json!("POST")), (table::PATH, json!("/pay")), (table::STATUS, json!(502))];
    let with = |changed: Option<&'static str>| {
        Vec::from_iter(usual.iter().map(|(convention, value)| {
            let key = changed.filter(|key| convention.has(key));
            (key.unwrap_or(convention.standard[0]), value.clone())
        }))
    };
    let mut lines = Vec::new();
    for key in usual.iter().flat_map(|(convention, _)| convention.keys()) {
        lines.push([with(Some(key)), vec![("duration_ms", json!(250))]].concat());
    }
    for row in DURATIONS {
        let value = row.unit_ns.map_or(json!("250ms"), |unit| json!(250e6 / unit as f64));
        for key in row.keys {
            let beside = row.beside.first().copied();
            let mut line = with(beside);
            line.extend(beside.filter(|it| !table::STATUS.has(it)).map(|it| (it, json!("-"))));
            line.push((key, value.clone()));
            lines.push(line);
        }
    }
    lines
}

#[test]
fn each_key_of_a_request_means_the_same_in_queries_journeys_and_services() {
    let server = Server::start();
    let cases = access_lines();
    for (number, attributes) in cases.iter().enumerate() {
        let mut line = line(&format!("s{number}"), 1, attributes);
        line["request_id"] = json!(format!("req-case-{number}"));
        server.send_lines(&[line]);
    }
    for _state in ["in memory", "flushed"] {
        let found = server.search("method:POST path:/pay status:502 duration:250ms is:failed");
        let services = server.get("/api/v1/services", &[]).expect(200);
        for (number, case) in cases.iter().enumerate() {
            let name = format!("s{number}");
            assert!(found.iter().any(|record| record["service"] == name), "{case:?}");
            let mut all = services["services"].as_array().unwrap().iter();
            let service = all.find(|service| service["name"] == name).unwrap();
            let numbers = json!([service["failed_requests"], service["request_p50_ns"]]);
            assert_eq!(numbers, json!([1, 250_000_000]), "{case:?}");
            let node = &server.journey(&format!("req-case-{number}"))["nodes"][0];
            let shown = json!([node["name"], node["status"], node["duration_ns"]]);
            assert_eq!(shown, json!(["POST /pay", "error", 250_000_000]), "{case:?}");
        }
        server.flush();
    }
}

#[test]
fn each_key_of_an_instance_keeps_the_context_in_it() {
    let server = Server::start();
    for key in table::INSTANCE.keys() {
        let lines = (0..5).map(|second| {
            let instance = json!(format!("{key}-{}", second % 2));
            line(key, second, &[(key, instance), ("msg", json!(format!("step {second}")))])
        });
        server.send_lines(&Vec::from_iter(lines));
        assert_eq!(server.search(&format!("service:{key} instance:{key}-0")).len(), 3, "{key}");
        let query = format!("service:{key} \"step 2\"");
        let found = server.cli(&["grep", "-C1", "--since", "2026-01-01", "--json", &query]);
        let printed = crate::harness::json_lines(&stdout_of(&found));
        let bodies = Vec::from_iter(printed.iter().map(|record| &record["body"]));
        assert_eq!(bodies, ["step 0", "step 2", "step 4"], "{key}");
    }
}

#[test]
fn the_context_stays_within_the_chosen_services_and_on_its_host() {
    let server = Server::start();
    let sources = ["a one", "a two", "b one", "c one", "a one", "c one", "b one", "a two", "a one"];
    let lines = sources.iter().zip(0..).map(|(source, second)| {
        let (service, host) = source.split_once(' ').unwrap();
        line(service, second, &[("host.name", json!(host)), ("msg", json!(format!("n{second}")))])
    });
    server.send_lines(&Vec::from_iter(lines));
    for (flags, expected) in [
        ("n4", "n3 n4 n5"),
        ("n4 --service a", "n0 n4 n8"),
        ("n4 --service a --service b", "n2 n4 n6"),
        ("-v -e n[0-35-8] --service a", "n0 n4 n8"),
        ("-v --service a --service b", "n2 n3 n4 n5 n6"),
    ] {
        let command = format!("grep -C1 --since 2026-01-01 --json {flags}");
        let found = server.cli(&Vec::from_iter(command.split(' ')));
        let printed = crate::harness::json_lines(&stdout_of(&found));
        let bodies = Vec::from_iter(printed.iter().map(|record| record["body"].as_str().unwrap()));
        assert_eq!(bodies.join(" "), expected, "{flags}");
    }
}

#[test]
fn a_second_key_of_the_status_counts_only_beside_a_word() {
    let server = Server::start();
    let statuses = [("number", json!(200)), ("digits", json!("200")), ("word", json!("failed"))];
    server.send_lines(&statuses.map(|(service, status)| {
        line(service, 1, &[("status", status), ("statusCode", json!(503))])
    }));
    for _ in ["in memory", "flushed"] {
        for (query, expected) in [
            ("status:(>=300 <500)", ""),
            ("status:503", "word"),
            ("status:5xx", "word"),
            ("| where status>=500", "word"),
            ("| set n = 1 | where n=2 OR status>=500", "word"),
            ("status:200", "digits number"),
            ("status!=503", "digits number"),
            ("status_code:503", "digits number word"),
        ] {
            let found = server.search(query);
            let mut services = Vec::from_iter(found.iter().filter_map(|it| it["service"].as_str()));
            services.sort_unstable();
            assert_eq!(services.join(" "), expected, "{query}");
        }
        server.flush();
    }
}

#[test]
fn each_key_of_a_status_and_of_an_instance_explains_a_cause() {
    let instances = Vec::from_iter(table::INSTANCE.keys());
    let statuses = Vec::from_iter(table::STATUS.keys());
    for case in 0..instances.len().max(statuses.len()) {
        let server = Server::start();
        let instance = instances[case % instances.len()];
        let status = statuses[case % statuses.len()];
        // Twenty minutes. From minute 15 on, one of three instances fails.
        let lines = (0..600).map(|number| {
            let name = ["first", "second", "third"][number as usize % 3];
            let code = if number >= 450 && name == "second" { 502 } else { 200 };
            let request = [
                ("request_id", json!(format!("request-{number:06}"))),
                ("method", json!("POST")),
                ("path", json!("/pay")),
                (status, json!(code)),
                (instance, json!(name)),
            ];
            line("till", 2 * number, &request)
        });
        server.send_lines(&Vec::from_iter(lines));
        let start = (START + 600_000_000_000).to_string();
        let answer = server.get("/api/v1/why", &[("start", &start)]).expect(200);
        let cause = &answer["causes"][0];
        assert_eq!(json!([cause["kind"], cause["requests"]]), json!(["errors", 50]), "{status}");
        let fields = cause["fields"].as_array().unwrap();
        assert!(fields.iter().any(|field| field["value"] == "second"), "{instance}: {cause}");
    }
}

#[test]
fn a_context_may_be_longer_than_a_page_of_the_server() {
    let server = Server::start();
    let lines = (0..10_010).map(|at| line("till", at, &[("msg", json!(format!("step {at}")))]));
    server.send_lines(&Vec::from_iter(lines));
    let found = server.cli(&["grep", "-C5002", "--since", "2026-01-01", "--json", "\"step 5003\""]);
    let printed = crate::harness::json_lines(&stdout_of(&found));
    let bodies = printed.iter().map(|record| record["body"].as_str().unwrap().to_owned());
    assert!(bodies.eq((1..=10_005).map(|at| format!("step {at}"))), "{} records", printed.len());
}

#[test]
fn each_key_is_found_by_the_name_of_its_convention() {
    let server = Server::start();
    for (name, _, convention) in ROWS.into_iter().filter(|(name, ..)| !name.is_empty()) {
        let name = name.trim_matches('`');
        let lines = convention.keys().map(|key| line(name, 1, &[(key, json!("201"))]));
        server.send_lines(&Vec::from_iter(lines));
        let count = convention.keys().count();
        assert_eq!(server.search(&format!("service:{name} {name}:201")).len(), count, "{name}");
        let query = format!("service:{name} | count() by {name}");
        let groups = server.get("/api/v1/aggregate", &[("q", &query)]).expect(200);
        assert_eq!(groups["rows"], json!([["201", count]]), "{name}");
    }
}
