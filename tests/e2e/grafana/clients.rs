//! Runs logcli and Prometheus as clients, and logcli and Jaeger as oracles.

use std::process::Command;

use super::shop;
use crate::harness::{Process, Server, poll, repository, run, stdout_of, try_get};
use crate::tools;

/// The script prints each difference, and at last their number.
fn assert_no_difference(script: &str, oracle: &str, count: usize) {
    let (server, seed) = (Server::start(), std::env::var("SEED").unwrap_or("1".to_owned()));
    let mut command = Command::new(tools::python());
    command.arg(repository().join("tests/sdk/python").join(script)).arg(tools::of_grafana(oracle));
    command.args([server.url(), count.to_string(), seed]);
    assert_eq!(stdout_of(&command.output().unwrap()), format!("0 of {count} differ\n"));
}

#[test]
#[ignore = "needs outside clients"]
fn generated_pipelines_have_the_results_of_lokis_engine() {
    assert_no_difference("logql_oracle.py", "logcli", 1_000);
}

#[test]
#[ignore = "needs outside clients"]
fn generated_searches_have_the_results_of_jaeger() {
    assert_no_difference("jaeger_oracle.py", "jaeger-all-in-one", 300);
}

#[test]
#[ignore = "needs outside clients"]
fn logcli_reads_each_kind_of_answer() {
    const RANGE: [&str; 2] = ["--from=2026-01-01T00:00:00Z", "--to=2026-01-01T00:00:20Z"];
    const DB: &str = r#"{app="db"}"#;
    const COUNT: &str = r#"sum(count_over_time({app="db"}[20s]))"#;
    let server = shop();
    let logcli = |arguments: &[&str]| {
        let mut command = Command::new(tools::of_grafana("logcli"));
        command.args(["--quiet", "--addr", &server.url()]).args(arguments);
        command
    };
    let proxy = "10.0.0.1 user ann ok 10.0.0.2 user bob failed 10.0.0.1 user ann ok";
    for (arguments, expected) in [
        (&["query", "-o", "raw", "--batch=2", r#"{app="proxy"}"#][..], proxy),
        (&["query", "--step=20s", COUNT], r#""2""#),
        (&["labels"], "app pod service_name"),
        (&["labels", "pod"], "a1 a3 b2 c4"),
        (&["series", DB], r#"{app="db", pod="a3", service_name="db"}"#),
        (&["stats", DB], "entries: 2"),
        (&["volume", DB], r#""81""#),
        (&["volume_range", "--step=20s", DB], r#""81""#),
        (&["detected-fields", DB], "label: rows type: int cardinality: 2"),
    ] {
        let output = stdout_of(&run(logcli(arguments).args(RANGE)));
        let words = Vec::from_iter(output.split_whitespace()).join(" ");
        assert!(words.contains(expected), "{arguments:?}: {words}");
    }
    let instant = run(&mut logcli(&["instant-query", "--now=2026-01-01T00:00:20Z", COUNT]));
    assert!(stdout_of(&instant).contains(r#""2""#), "{instant:?}");

    let tail = Process::spawn(&mut logcli(&["query", "--tail", r#"{service_name="live"}"#]));
    for line in ["the first", "the second"] {
        server.post("/api/v1/logs?service=live", "text/plain", line).expect(200);
        poll(line, || tail.stdout().contains(line).then_some(()));
    }
}

#[test]
#[ignore = "needs outside clients"]
fn prometheus_scrapes_with_the_configuration_of_the_manual() {
    let (server, folder) = (shop(), tempfile::tempdir().unwrap());
    let manual = std::fs::read_to_string(repository().join("docs/grafana.md")).unwrap();
    let settings = manual.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let settings = settings.replace("127.0.0.1:7117", &server.process().address("http"));
    let file = folder.path().join("prometheus.yml");
    std::fs::write(&file, settings + "global: {scrape_interval: 1s}\n").unwrap();
    let mut command = Command::new(tools::of_grafana("prometheus"));
    // Prometheus does not say which port it got for 0.
    let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    command.arg(format!("--web.listen-address={address}"));
    command.arg("--config.file").arg(file).arg("--storage.tsdb.path").arg(folder.path());
    let _prometheus = Process::spawn(&mut command);
    for (query, expected) in [
        ("sum(traces_spanmetrics_calls_total)", "8"),
        (r#"traces_service_graph_request_failed_total{client="web",server="pay"}"#, "1"),
        ("histogram_quantile(1, traces_service_graph_request_server_seconds_bucket)", "0.064"),
    ] {
        let found = poll(query, || {
            let answer = try_get(&format!("http://{address}/api/v1/query"), &[("query", query)]);
            let answer = answer.ok().filter(|it| it.status == 200)?.json();
            answer["data"]["result"][0]["value"][1].as_str().map(str::to_owned)
        });
        assert_eq!(found, expected, "{query}");
    }
}
