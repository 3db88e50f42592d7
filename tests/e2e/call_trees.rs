//! Tests the trees of journeys without spans: on recorded applications, and with stated calls.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::guard::token_with;
use crate::harness::{Server, needle, poll, repository, run, stdout_of};
use crate::ui::run_script;

/// A caller and its callee. The caller of a root is empty.
type Call = (String, String);

fn true_calls(tree: &Value, caller: &str, calls: &mut BTreeSet<Call>) {
    let service = tree[0].as_str().unwrap();
    calls.extend((service != caller).then(|| (caller.to_owned(), service.to_owned())));
    tree[1].as_array().unwrap().iter().for_each(|callee| true_calls(callee, service, calls));
}

/// The calls of a journey between different services, each with its confidence.
fn drawn_calls(journey: &Value) -> Vec<(Call, f64)> {
    let nodes = journey["nodes"].as_array().unwrap();
    let service = |node: &Value| node["service"].as_str().unwrap().to_owned();
    let calls = nodes.iter().map(|node| {
        let parent = nodes.iter().find(|other| other["node_id"] == node["parent_node_id"]);
        let confidence = node["inferred"]["confidence"].as_f64().unwrap_or(0.0);
        ((parent.map(service).unwrap_or_default(), service(node)), confidence)
    });
    calls.filter(|((caller, callee), _)| caller != callee).collect()
}

/// For trees, calls and confident rows: how many are right, and how many there are.
fn score(archive: &Path, counts: &mut [[usize; 2]; 3]) {
    let (folder, server) = (tempfile::tempdir().unwrap(), Server::start());
    let unpacked = lzma_rust2::XzReader::new(fs::File::open(archive).unwrap(), true);
    tar::Archive::new(unpacked).unpack(&folder).unwrap();
    let read = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
    let about: Value = serde_json::from_str(&read("app.json")).unwrap();
    for (file, service) in about["files"].as_object().unwrap() {
        let path = folder.path().join("logs").join(file);
        stdout_of(&server.cli(&[
            "send",
            "--service",
            service.as_str().unwrap(),
            path.to_str().unwrap(),
        ]));
    }

    for line in read("trees.jsonl").lines().step_by(10) {
        let (request, mut expected) =
            (serde_json::from_str::<Value>(line).unwrap(), BTreeSet::new());
        true_calls(&request["tree"], "", &mut expected);
        let path = format!("/api/v1/journey/{}", request["id"].as_str().unwrap());
        let drawn = drawn_calls(&server.get(&path, &[]).expect(200));

        let found = BTreeSet::from_iter(drawn.iter().map(|(call, _)| call.clone()));
        let calls = expected.iter().filter(|(caller, _)| !caller.is_empty());
        let confident = drawn.iter().filter(|(_, confidence)| *confidence >= 0.9);
        let outcomes = [
            vec![found == expected],
            calls.map(|call| found.contains(call)).collect(),
            confident.map(|(call, _)| expected.contains(call)).collect(),
        ];
        for ([right, all], outcomes) in counts.iter_mut().zip(outcomes) {
            *all += outcomes.len();
            *right += outcomes.into_iter().filter(|is_right| *is_right).count();
        }
    }
}

#[test]
fn most_trees_of_recorded_applications_are_right_and_nearly_all_confident_rows() {
    let files = fs::read_dir(repository().join("tests/call_trees")).unwrap();
    let files = files.map(|entry| entry.unwrap().path());
    let mut counts = [[0; 2]; 3];
    files
        .filter(|path| path.extension().is_some_and(|it| it == "xz"))
        .for_each(|it| score(&it, &mut counts));
    for ([right, all], percent) in counts.into_iter().zip([68, 90, 95]) {
        assert!(all >= 400 && 100 * right >= percent * all, "{counts:?}");
    }
}

const ID: &str = "7c1e00aa55ff4b2d9e00000000000007";
const OF_STOCK: &str = "[[calls]]\nfrom = \"stock\"\nto = \"prices\"\n";

/// `api` calls `stock`, and just after its only line somebody calls `prices`. `api` logs that call.
fn lines() -> String {
    let request = |number: u64| {
        let steps = [
            (1, "api", "Started GET /cart"),
            (5, "stock", "checking levels"),
            (25, "prices", "GET /quote 200 in 12ms"),
            (27, "api", "GET http://prices/quote 200"),
            (41, "api", "GET /cart 200 in 40ms"),
        ];
        steps.map(|(ms, service, message)| {
            let id = format!("7c1e00aa55ff4b2d9e{number:014}");
            let time = 1_780_315_300_000 + 100 * number + ms;
            json!({"time": time, "service": service, "msg": message, "request_id": id}).to_string()
                + "\n"
        })
    };
    String::from_iter((0..20).flat_map(request))
}

fn caller_of_prices(journey: &Value) -> String {
    let mut calls = drawn_calls(journey).into_iter().map(|(call, _)| call);
    calls.find(|(_, callee)| callee == "prices").unwrap().0
}

fn journey(server: &Server) -> Value {
    server.get(&format!("/api/v1/journey/{ID}"), &[]).expect(200)
}

fn state(server: &Server, token: &str, call: &Value) -> u16 {
    let request = ureq::put(format!("{}/api/v1/stated-calls", server.url()));
    let request = request.header("authorization", format!("Bearer {token}"));
    request.config().http_status_as_error(false).build().send_json(call).unwrap().status().as_u16()
}

#[test]
fn a_call_in_the_settings_changes_trees_and_the_graph_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let [settings, logs] = ["needle.toml", "app.log"].map(|name| folder.path().join(name));
    fs::write(&settings, "# none\n").unwrap();
    fs::write(&logs, lines()).unwrap();
    let server = Server::start_with(&["--config", settings.to_str().unwrap()]);
    server.post("/api/v1/logs", "text/plain", lines()).expect(200);
    let callers_in_graph = || {
        let graph = server.get("/api/v1/services/graph", &[("start", "0")]).expect(200);
        let edges = graph["edges"].as_array().unwrap().iter().filter(|it| it["callee"] == "prices");
        Vec::from_iter(edges.map(|edge| edge["caller"].as_str().unwrap().to_owned()))
    };
    assert_eq!(
        (caller_of_prices(&journey(&server)), callers_in_graph()),
        ("api".into(), vec!["api".into()])
    );

    fs::write(&settings, OF_STOCK).unwrap();
    poll("the stated call", || (caller_of_prices(&journey(&server)) == "stock").then_some(()));
    assert_eq!(callers_in_graph(), ["stock"]);

    let of_files = run(needle(&["trace", ID, "--file"]).arg(&logs).arg("--config").arg(&settings));
    assert!(stdout_of(&of_files).contains("it is stated that stock calls prices"));
}

#[test]
fn a_saved_call_lasts_and_needs_an_admin() {
    let mut server = Server::start();
    server.post("/api/v1/logs", "text/plain", lines()).expect(200);
    let never = json!({"from": "api", "to": "prices", "never": true});
    assert_eq!(state(&server, "", &json!({"from": "api", "to": "api"})), 400);
    assert_eq!(state(&server, "", &never), 200);
    server.stop();
    server.start_again_with(&[]);
    assert_eq!(caller_of_prices(&journey(&server)), "stock");
    assert_eq!(server.get("/api/v1/stated-calls", &[]).expect(200)["saved"], json!([never]));

    assert_eq!(state(&server, &token_with(&server, &["--scope=read"]), &never), 403);
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn a_call_is_stated_and_removed_from_a_row() {
    let server = Server::start();
    server.post("/api/v1/logs", "text/plain", lines()).expect(200);
    run_script("stated-calls", &[("NEEDLE_URL", &server.url()), ("ID", ID)]);
}
