//! Checks the recipes of the manual on three requests and a few lines, against results that are
//! worked out by hand.

use serde_json::{Value, json};

use crate::harness::{json_lines, needle, post, repository, run, stdout_of, try_get};

/// 2026-01-12T10:00:00Z
const START_MS: i64 = 1_768_212_000_000;
const RANGE: [&str; 2] = ["2026-01-12T10:00:00Z", "2026-01-12T10:05:00Z"];

/// For each recipe, its rows between `;`. A record is its service with its name or message. A time
/// is its clock time, and a duration is in milliseconds.
const RESULTS: [&str; 30] = [
    "10:00:00 mailer 1; 10:01:00 ledger 1",
    "2",
    "users 15; - -",
    "- 23; visa 1",
    "- 21; /orders/N 2; /cart 1",
    "gift 2; rush 1",
    "shop order placed",
    "GET /cart 1; call ledger 1; book 0.5; POST /checkout 0; SELECT 0; call mailer 0; check 0; - 0",
    "- 20; al 3",
    "- 20 0.833; al 3 0.125; bo 1 0.042",
    "2997.2",
    "ledger 11 0; shop 5 1; web 5 0; fraud 2 0; mailer 1 0",
    "23:00:00 24",
    "10:02:00 0; 10:04:00 0",
    "10:00:00 9; 10:01:00 19; 10:02:00 19; 10:03:00 24; 10:04:00 24",
    "- 10:03:00 booked; h2 10:00:40 scan of users took 18 ms; h1 10:00:25 order paid",
    "- 9; SELECT 6; POST /checkout 5; book 2; check 2; GET /cart 1; call ledger 1; call mailer 1",
    "ledger timeout of the database; mailer mail bounced",
    "GET /cart 3000; call ledger 2800; book 2650; POST /checkout 1000; POST /checkout 500; \
     book 350; call mailer 200; check 50; check 40; SELECT 15",
    "shop order placed",
    "15000",
    "ledger book",
    "web GET /cart",
    "web POST /checkout",
    "web GET /cart 1",
    "free 1; paid 1",
    "web call mailer",
    "ledger 2; mailer 1",
    "ledger timeout of the database",
    "02020202020202020202020202020202 10:01:00 3000 web GET /cart [\"web\",\"ledger\"] 9 1 4",
];

/// The span with a number in the trace of a request. A parent of 0 is none.
fn span(ids: (u8, u8, u8), what: (&str, &str, u8), (start, end): (i64, i64), more: Value) -> Value {
    let ((trace, number, parent), (service, name, kind)) = (ids, what);
    let id =
        |number: u8| if number == 0 { String::new() } else { format!("{trace:08x}{number:08x}") };
    let nanos = |ms: i64| ((START_MS + ms) * 1_000_000).to_string();
    let attribute =
        |(key, value): (&String, &Value)| json!({"key": key, "value": {"stringValue": value}});
    let attributes: Vec<Value> =
        more["attributes"].as_object().into_iter().flatten().map(attribute).collect();
    json!({
        "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": service}}]},
        "scopeSpans": [{"spans": [{
            "traceId": format!("{trace:02x}").repeat(16), "spanId": id(number), "parentSpanId": id(parent),
            "name": name, "kind": kind, "startTimeUnixNano": nanos(start), "endTimeUnixNano": nanos(end),
            "attributes": attributes, "traceState": more["state"].as_str().unwrap_or(""),
            "status": {"code": if more["failed"] == true { 2 } else { 0 }},
        }]}],
    })
}

fn spans() -> Vec<Value> {
    const SERVER: u8 = 2;
    const CLIENT: u8 = 3;
    let (plain, failed) = (|| json!({}), || json!({"failed": true}));
    let free = json!({"state": "ot=th:c", "attributes":
        {"tier": "free", "user": "al", "path": "/orders/17", "request_id": "req-7f3a9c1e"}});
    let slow = json!({"failed": true, "attributes": {"tier": "paid", "path": "/cart"}});
    let paid = json!({"attributes": {"tier": "paid", "user": "al", "path": "/orders/4"}});
    let to_mailer = json!({"attributes": {"peer.service": "mailer"}});
    let mut spans = vec![
        span((1, 1, 0), ("web", "POST /checkout", SERVER), (0, 1_000), free),
        span((1, 2, 1), ("web", "call mailer", CLIENT), (100, 300), to_mailer),
        span((1, 3, 1), ("fraud", "check", SERVER), (400, 450), plain()),
        span((2, 1, 0), ("web", "GET /cart", SERVER), (60_000, 63_000), slow),
        span((2, 2, 1), ("web", "call ledger", CLIENT), (60_100, 62_900), failed()),
        span((2, 3, 2), ("ledger", "book", SERVER), (60_150, 62_800), failed()),
        span((3, 1, 0), ("web", "POST /checkout", SERVER), (180_000, 180_500), paid),
        span((3, 2, 1), ("ledger", "book", SERVER), (180_050, 180_400), plain()),
        span((3, 3, 1), ("fraud", "check", SERVER), (180_410, 180_450), plain()),
    ];
    spans.extend((0..6).map(|query| {
        let start = 60_200 + 100 * i64::from(query);
        let time = (start, start + 10 + i64::from(query));
        span((2, 4 + query, 3), ("ledger", "SELECT", CLIENT), time, plain())
    }));
    spans
}

fn lines() -> Vec<Value> {
    let line = |ms: i64, service: &str, level: &str, message: &str, mut more: Value| {
        more["timestamp"] = json!(START_MS + ms);
        (more["service"], more["level"], more["message"]) =
            (json!(service), json!(level), json!(message));
        more
    };
    let of_span = |trace: u8, span: u8| json!({"trace_id": format!("{trace:02x}").repeat(16), "span_id": format!("{trace:08x}{span:08x}")});
    let shop = |second: i64, message, more| line(1_000 * second, "shop", "info", message, more);
    let mut of_bo = of_span(2, 3);
    of_bo["user"] = json!("bo");
    vec![
        line(
            200,
            "mailer",
            "error",
            "mail bounced",
            json!({"request_id": "req-7f3a9c1e", "user": "al"}),
        ),
        line(62_700, "ledger", "error", "timeout of the database", of_bo),
        line(180_100, "ledger", "warn", "timeout, will retry", of_span(3, 2)),
        line(180_300, "ledger", "info", "booked", of_span(3, 2)),
        shop(
            10,
            "order placed",
            json!({"order": 1, "host": "h1", "tags": ["gift", "rush"], "got": 9, "want": 10}),
        ),
        shop(
            20,
            "order placed",
            json!({"order": 2, "host": "h2", "tags": ["gift"], "got": 3, "want": 3}),
        ),
        shop(
            25,
            "order paid",
            json!({"order": 1, "host": "h1", "payload": r#"{"card":{"brand":"visa"}}"#}),
        ),
        shop(30, "scan of users took 12 ms", json!({"host": "h2"})),
        shop(40, "scan of users took 18 ms", json!({"host": "h2"})),
        shop(10 - 7 * 86_400, "order placed", json!({"order": 0})),
    ]
}

/// Sends the records of the recipes.
pub fn send(url: &str) {
    let headers = [("content-type", "application/json")];
    let traces = json!({"resourceSpans": spans()}).to_string();
    post(&format!("{url}/v1/traces"), &headers, traces.as_bytes()).expect(200);
    post(&format!("{url}/api/v1/logs"), &headers, json!(lines()).to_string().as_bytes())
        .expect(200);
}

/// The queries of the manual's page.
fn queries() -> Vec<String> {
    let page = std::fs::read_to_string(repository().join("docs/recipes.md")).unwrap();
    let lines = page
        .split("```pipe\n")
        .skip(1)
        .flat_map(|block| block.split("```").next().unwrap().lines());
    lines.map(|line| line.split("   ").next().unwrap().to_owned()).collect()
}

fn cell(value: &Value, column: &Value) -> String {
    let rounded = |number: f64| ((number * 1e3).round() / 1e3).to_string();
    match (value, column["type"].as_str().unwrap()) {
        (Value::Null, _) => "-".to_owned(),
        (Value::Number(nanos), "duration") => rounded(nanos.as_f64().unwrap() / 1e6),
        (Value::Number(number), _) => rounded(number.as_f64().unwrap()),
        (Value::String(time), "timestamp") => time[11..19].to_owned(),
        (Value::String(text), _) => text.clone(),
        (other, _) => other.to_string(),
    }
}

/// The rows of a query in the form of [`RESULTS`].
fn rows(url: &str, query: &str) -> Vec<String> {
    let parameters = [("q", query), ("start", RANGE[0]), ("end", RANGE[1])];
    let get = |route| try_get(&format!("{url}/api/v1/{route}"), &parameters).unwrap().json();
    let (table, found) = (get("aggregate"), get("search"));
    match (table["rows"].as_array(), found["records"].as_array()) {
        (Some(rows), None) => {
            let row = |row: &Value| {
                let cells =
                    row.as_array().unwrap().iter().zip(table["columns"].as_array().unwrap());
                cells.map(|(value, column)| cell(value, column)).collect::<Vec<_>>().join(" ")
            };
            rows.iter().map(row).collect()
        }
        (None, Some(records)) => {
            let record = |record: &Value| {
                let text = record["name"].as_str().or(record["body"].as_str()).unwrap();
                format!("{} {text}", record["service"].as_str().unwrap())
            };
            records.iter().map(record).collect()
        }
        _ => panic!("exactly one route answers {query}: {table} {found}"),
    }
}

/// Checks the result of each recipe in the API.
pub fn check(url: &str) {
    let queries = queries();
    assert_eq!(queries.len(), RESULTS.len());
    let results = queries
        .iter()
        .zip(RESULTS)
        .map(|(query, expected)| (query, rows(url, query).join("; "), expected));
    let wrong = results.filter(|(_, result, expected)| result != expected);
    let wrong: Vec<String> = wrong
        .map(|(query, result, expected)| format!("{query}\n  is  {result}\n  not {expected}"))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Checks that `needle grep` prints as many rows for each recipe.
pub fn check_command_line(url: &str) {
    for (query, expected) in queries().iter().zip(RESULTS) {
        let arguments =
            ["grep", "--url", url, "--json", "--since", RANGE[0], "--until", RANGE[1], query];
        let printed = json_lines(&stdout_of(&run(&mut needle(&arguments))));
        assert_eq!(printed.len(), expected.split("; ").count(), "{query}");
    }
}
