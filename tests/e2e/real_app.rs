//! Replays the recording of `tests/real_app`, and compares the answers with its ledger.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read as _;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::harness::{Server, json_lines, repository, stdout_of};

const DATABASE: &str = "postgresql localhost:5432";

fn recorded(name: &str) -> Vec<u8> {
    fs::read(repository().join("tests/real_app/recording").join(name)).unwrap()
}

fn with_recording() -> Server {
    let server = Server::start();
    for signal in ["traces", "logs"] {
        let compressed = recorded(&format!("{signal}.jsonl.gz"));
        let mut requests = String::new();
        GzDecoder::new(&compressed[..]).read_to_string(&mut requests).unwrap();
        for request in requests.lines() {
            server.post(&format!("/v1/{signal}"), "application/json", request).expect(200);
        }
    }
    server.post("/api/v1/logs?service=nginx", "text/plain", recorded("nginx.log")).expect(200);
    server
}

/// The requests of the ledger that pass a test. There is at least one.
fn requests(is_wanted: impl Fn(&Value) -> bool) -> Vec<Value> {
    let mut ledger = json_lines(&String::from_utf8(recorded("ledger.jsonl")).unwrap());
    ledger.retain(is_wanted);
    assert!(!ledger.is_empty());
    ledger
}

fn failed_requests() -> Vec<Value> {
    requests(|request| request["status"] == 500)
}

fn id_of(request: &Value) -> &str {
    request["request_id"].as_str().unwrap()
}

fn list<'v>(answer: &'v Value, key: &str) -> &'v [Value] {
    answer[key].as_array().unwrap_or_else(|| panic!("no {key} in {answer}"))
}

fn find<'v>(items: &'v [Value], key: &str, value: &str) -> &'v Value {
    items.iter().find(|item| item[key] == value).unwrap_or_else(|| panic!("no {value}: {items:?}"))
}

#[test]
fn the_query_of_each_call_finds_the_spans_that_it_counts() {
    let server = with_recording();
    for _state in ["in memory", "flushed"] {
        let answer = server.get("/api/v1/services/calls", &[]).expect(200);
        assert!(list(&answer, "calls").len() > 30, "{answer}");
        for call in list(&answer, "calls") {
            let spans = server.search(call["query"].as_str().unwrap());
            let errors = spans.iter().filter(|span| span["status"] == "error").count();
            let total_ns: i64 = spans.iter().map(|it| it["duration_ns"].as_i64().unwrap()).sum();
            let counted = json!([call["calls"], call["errors"], call["total_ns"]]);
            assert_eq!(counted, json!([spans.len(), errors, total_ns]), "{call}");
        }
        server.flush();
    }
}

#[test]
fn calls_show_the_repeated_statement_the_tokens_and_the_polls() {
    let server = with_recording();
    let answer = server.get("/api/v1/services/calls", &[]).expect(200);
    let calls = list(&answer, "calls");
    let repeated = Vec::from_iter(calls.iter().filter(|call| !call["repeated"].is_null()));
    let [repeated] = repeated[..] else { panic!("{repeated:?}") };
    let shown = json!([repeated["label"], repeated["target"], repeated["repeated"]["times"]]);
    assert_eq!(shown, json!(["SELECT shop_category", DATABASE, 40]));
    let journey = server.journey(repeated["repeated"]["trace_id"].as_str().unwrap());
    assert_eq!(find(list(&journey, "groups"), "label", "SELECT shop_category")["count"], 40);
    let printed = |flag| {
        stdout_of(&server.cli(&["trace", journey["id"].as_str().unwrap(), "--width=200", flag]))
    };
    let rows = |flag| printed(flag).matches("SELECT shop_category on").count();
    assert_eq!(["--ascii", "--unfold"].map(rows), [1, 40]);
    assert!(printed("--ascii").contains("40 x this step"));

    let reviews = requests(|request| !request["completion"].is_null());
    let sum = |key| reviews.iter().map(|it| it["completion"][key].as_u64().unwrap()).sum::<u64>();
    let model = find(calls, "label", "chat gpt-4o-mini");
    for key in ["input_tokens", "output_tokens"] {
        assert_eq!(model[key], sum(key), "{model}");
    }
    assert_eq!(json!([model["calls"], model["calls_per_request"]]), json!([reviews.len(), 1.0]));
    assert_eq!(find(calls, "label", "PUBLISH")["is_background"], true);
    assert_eq!(find(calls, "target", "localhost:3000")["callee"], "prices");

    let arguments = ["services", "--calls", "--target", DATABASE, "--since", "2026-01-01"];
    let printed = json_lines(&stdout_of(&server.cli(&[&arguments[..], &["--json"]].concat())));
    let of_database = calls.iter().filter(|call| call["target"] == DATABASE);
    let short = |call: &Value| json!([call["label"], call["calls"], call["total_ns"]]);
    assert_eq!(Vec::from_iter(printed.iter().map(short)), Vec::from_iter(of_database.map(short)));
}

#[test]
fn the_graph_has_a_node_for_each_target_only_on_request() {
    let server = with_recording();
    let names = |parameters| {
        let graph = server.get("/api/v1/services/graph", parameters).expect(200);
        BTreeSet::from_iter(list(&graph, "nodes").iter().map(|it| it["service"].to_string()))
    };
    let targets = [DATABASE, "redis localhost:6379", "openai localhost:11434", "localhost:9000"];
    let targets = BTreeSet::from(targets.map(|name| json!(name).to_string()));
    assert!(names(&[("targets", "true")]).is_superset(&targets));
    assert!(names(&[]).is_disjoint(&targets));
    let graph = server.get("/api/v1/services/graph", &[("targets", "true")]).expect(200);
    assert_eq!(find(list(&graph, "edges"), "callee", "worker")["queues"], json!(["celery"]));
    let calls = server.get("/api/v1/services/calls", &[("target", "worker")]).expect(200);
    assert_eq!(calls["calls"][0]["target"], "celery");
}

#[test]
fn errors_count_requests_and_fold_the_groups_of_one_failure() {
    let server = with_recording();
    let answer = server.get("/api/v1/errors", &[]).expect(200);
    let groups = list(&answer, "groups");
    let key_error = find(groups, "type", "KeyError");
    let failed = failed_requests().len();
    assert_eq!(json!([key_error["requests"], key_error["count"]]), json!([failed, 2 * failed]));

    let limited = requests(|request| request["completion"]["status"] == 429).len();
    let of_tasks = groups.iter().filter(|it| it["service"] == "worker" && it["requests"] != 0);
    let (shown, folded): (Vec<_>, Vec<_>) = of_tasks.partition(|it| it["folded_into"].is_null());
    let [shown] = shown[..] else { panic!("{shown:?}") };
    assert_eq!(json!([shown["requests"], folded.len()]), json!([limited, 3]));
    let has_label = |it: &&Value| it["title"].to_string().contains("POST /v1/chat/completions: ");
    assert!(folded.iter().any(has_label), "{folded:?}");
}

#[test]
fn a_failure_behind_nginx_names_its_exception_and_has_a_normal_request() {
    let server = with_recording();
    let normal = requests(|it| it["route"] == "quote/<int:id>/" && it["status"] == 200);
    for request in failed_requests() {
        let journey = server.journey(id_of(&request));
        let exception = json!({"type": "KeyError", "message": "'discount'", "location": "shop/views.py quote, line 57"});
        assert_eq!(journey["first_error"]["exception"], exception);
        assert_eq!(journey["nodes"][0]["label"], "GET /quote/{id}/");
        assert_eq!(find(list(&journey, "targets"), "name", DATABASE)["calls"], 3);

        let diff = server.get(&format!("/api/v1/journey/{}/diff", id_of(&request)), &[]);
        let other = server.journey(diff.expect(200)["other"]["id"].as_str().unwrap());
        assert!(normal.iter().any(|it| other["request_ids"][0] == id_of(it)), "{other}");
    }
}

/// A value without the ids that a server gives to its records. OTLP has the service of a log line
/// as `service.name`.
fn comparable(mut value: Value) -> Value {
    match &mut value {
        Value::Object(object) => {
            object.retain(|key, _| {
                !matches!(key.as_str(), "record_id" | "completeness" | "service.name")
            });
            object.values_mut().for_each(|it| *it = comparable(it.take()));
        }
        Value::Array(items) => items.iter_mut().for_each(|it| *it = comparable(it.take())),
        _ => {}
    }
    value
}

#[test]
fn the_otlp_file_of_a_journey_gives_the_same_tree_on_another_server() {
    let server = with_recording();
    let other = Server::start();
    let folder = tempfile::tempdir().unwrap();
    let mut kinds = BTreeSet::new();
    for request in requests(|_| true) {
        let kind = json!([request["route"], request["status"], request["completion"]["status"]]);
        if !kinds.insert(kind.to_string()) {
            continue;
        }
        let id = id_of(&request);
        let file = folder.path().join(format!("{id}.jsonl"));
        fs::write(&file, stdout_of(&server.cli(&["trace", id, "-o", "otlp"]))).unwrap();
        stdout_of(&other.cli(&["send", file.to_str().unwrap()]));
        assert_eq!(comparable(other.journey(id)), comparable(server.journey(id)));
    }
}

#[test]
fn the_html_file_of_a_journey_has_its_records_as_text() {
    let server = with_recording();
    let request = &failed_requests()[0];
    let id = id_of(request);
    let hostile = "</pre><script src=//x.example></script>";
    let time = &server.journey(id)["start"];
    let line =
        json!({"ts": time, "service": hostile, "request_id": id, "msg": hostile, hostile: 1});
    server.send_lines(&[line]);
    let page = stdout_of(&server.cli(&["trace", id, "-o", "html"]));
    for text in ["KeyError: 'discount'", "SELECT shop_product", DATABASE, "&lt;script src="] {
        assert!(page.contains(text), "{text}: {page}");
    }
    for markup in ["<script", "<link", "<img", "url(", "@import"] {
        assert!(!page.contains(markup), "{markup}: {page}");
    }
    server.get("/api/v1/journey/carried-by-nothing/export", &[]).expect(404);
}

#[test]
fn the_terminal_and_the_html_file_fold_what_the_server_marks() {
    let server = with_recording();
    let request = &failed_requests()[0];
    let id = id_of(request);
    let journey = server.journey(id);
    let folded = list(&journey, "nodes").iter().filter(|node| node["folded"] == true).count();
    assert!(folded > 1, "{journey}");
    let printed = |flag| stdout_of(&server.cli(&["trace", id, "--width=200", flag]));
    let short = printed("--ascii");
    assert!(short.contains(&format!("not shown: {folded} spans")), "{short}");
    assert!(!short.contains("middleware - "), "{short}");
    assert_eq!(printed("--unfold").matches("middleware - ").count(), folded);
    assert_eq!(printed("--output=html").matches(" folded\"").count(), folded);
}

#[test]
fn a_text_from_the_screen_is_found_or_leads_to_a_query_that_finds_it() {
    let server = with_recording();
    let answer = server.get("/api/v1/services/calls", &[]).expect(200);
    let calls = list(&answer, "calls").iter();
    let texts = calls.flat_map(|call| ["label", "target", "statement"].map(|key| &call[key]));
    for text in BTreeSet::from_iter(texts.filter_map(Value::as_str)) {
        let found = server.get("/api/v1/search", &[("q", text), ("suggest", "true")]).expect(200);
        if list(&found, "records").is_empty() {
            let notes = list(&found, "notes").iter().filter_map(Value::as_str);
            let offered = notes.filter_map(|note| note.split_once("try `")?.1.strip_suffix('`'));
            assert!(offered.into_iter().any(|it| !server.search(it).is_empty()), "{text}: {found}");
        }
    }
}

#[test]
fn a_note_leads_to_the_records_that_a_query_does_not_mean() {
    let server = with_recording();
    let path = failed_requests()[0]["path"].as_str().unwrap().to_owned();
    for (query, offer) in
        [("service:nginx has:error", "service:nginx is:failed"), (&path, &format!("*:{path}"))]
    {
        let answer = server.get("/api/v1/suggestions", &[("q", query)]).expect(200);
        assert_eq!(answer["remarks"][0]["query"], offer, "{answer}");
    }
    let errors = server.get("/api/v1/errors", &[("q", "service:nginx")]).expect(200);
    assert_eq!(errors["total"], server.search("service:nginx is:failed").len(), "{errors}");
}
