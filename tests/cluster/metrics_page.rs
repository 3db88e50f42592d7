//! Generates `docs/metrics.md` from what one machine and a node of a cluster export.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use needle_test_support::generated::{assert_current, list_item};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::harness::{Server, poll, post, request_with, stdout_of};
use crate::nodes::Cluster;
use crate::records::lines;

const PAGE_START: &str = "# Metrics

<!-- `make docs` generates this page from the code. -->

To monitor needle, scrape `GET /metrics` on the `http` listener, as Prometheus text or OpenMetrics.
[On call](on-call.md) says which metrics to watch.

A metric that ends in `_total` is a counter. Labels are in braces. Some metrics with labels appear
only after their first event.
";

/// One connection too many is easy to open.
const CONNECTIONS_MAX: usize = 8;

struct Metric {
    kind: String,
    help: String,
    labels: BTreeSet<String>,
}

impl Metric {
    /// Describes the metric for the page. `harness::metric` looks for its name and labels there.
    fn entry(&self, name: &str) -> String {
        let labels = Vec::from_iter(self.labels.iter().map(String::as_str)).join(",");
        let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
        let is_counter = self.kind == "counter";
        assert_eq!(is_counter, name.ends_with("_total"), "the suffix of {name}");
        let kind = if is_counter { String::new() } else { format!(" ({})", self.kind) };
        format!("`{name}{labels}`{kind}: {}", self.help)
    }
}

#[test]
fn generated_metrics_page_is_current() {
    let cluster = Cluster::on_files();
    let sections = [
        ("Server", of_one_machine(&cluster.path("machine.toml"))),
        ("Only with TLS", with_tls(&cluster.path("cert.pem"), &cluster.path("key.pem"))),
        ("Only with Kafka", with_kafka()),
        ("Only in a cluster", cluster.node("all").get("/metrics", &[]).text()),
    ];
    let mut page = PAGE_START.to_owned();
    let mut listed = BTreeSet::new();
    for (title, scrape) in sections {
        page += &format!("\n## {title}\n\n");
        for (name, metric) in parse(&scrape) {
            if listed.insert(name.clone()) {
                page += &list_item(&metric.entry(&name));
            }
        }
    }
    let folders = ["ingest", "query", "src", "storage", "web/src"].map(Path::new);
    let mut missing: Vec<String> = folders.into_iter().flat_map(registered).collect();
    assert!(!missing.is_empty());
    let unwrapped = page.replace("\n  ", " ");
    missing.retain(|help| !unwrapped.contains(help));
    assert!(missing.is_empty(), "cause an event for these in `of_one_machine`: {missing:?}");
    assert_current("docs/metrics.md", &page);
}

/// A scrape after an event for each metric with labels. Without one, a scrape lacks the metric.
fn of_one_machine(settings: &str) -> String {
    let policy = "redact = ['card']\ndrop = [{ name = 'a', query = 'service:a' }]";
    std::fs::write(settings, format!("{policy}\n[server]\nconnections_max = {CONNECTIONS_MAX}"))
        .unwrap();
    let server = Server::start_with(&["--config", settings, "--syslog=127.0.0.1:0"]);
    server.send_lines(&lines(0..1));
    server.search("*");
    let lenient = r#"{"resource_logs":[{"scope_logs":[{"log_records":[{}]}]}]}"#;
    server.post("/v1/logs", "application/json", lenient).expect(200);
    server.post("/v1/logs", "application/json", "{").expect(400);
    post(&(server.otlp_grpc() + "/v1/logs"), &[("content-type", "application/json")], b"{}");
    let address = server.process().address("otlp-http");
    let _idle = [(); CONNECTIONS_MAX + 1].map(|()| TcpStream::connect(&address).unwrap());
    let data = server.data().to_str().unwrap();
    let token = stdout_of(&server.cli(&["token", "create", "--scope", "admin", "--data", data]));
    poll("the token", || (server.get("/api/v1/count", &[]).status == 401).then_some(()));
    let headers = [("authorization", &*format!("Bearer {}", token.trim()))];
    poll("a replaced connection", || {
        let scrape = request_with("GET", &(server.url() + "/metrics"), &headers).text();
        scrape.contains("listener=\"otlp-http\",reason=").then_some(scrape)
    })
}

fn with_kafka() -> String {
    let kafka = needle_test_support::kafka::Kafka::start(1, 1);
    let server = Server::start_with(&[&kafka.flag(), "--kafka-topics=logs"]);
    poll("the lag", || {
        Some(server.get("/metrics", &[]).text()).filter(|it| it.contains("kafka_lag{"))
    })
}

fn with_tls(cert: &str, key: &str) -> String {
    let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(cert, pair.cert.pem()).unwrap();
    std::fs::write(key, pair.signing_key.serialize_pem()).unwrap();
    std::fs::set_permissions(key, PermissionsExt::from_mode(0o600)).unwrap();
    let server = Server::start_with(&["--tls-cert", cert, "--tls-key", key]);
    let roots = RootCerts::new_with_certs(&[Certificate::from_der(pair.cert.der()).to_owned()]);
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(needle_storage::tls_provider())
        .root_certs(roots)
        .build();
    let agent = ureq::Agent::config_builder().tls_config(tls).proxy(None).build().new_agent();
    let url = format!("https://{}/metrics", server.process().address("http"));
    agent.get(url).call().unwrap().into_body().read_to_string().unwrap()
}

/// The beginning of the help text of each metric that the code below `path` registers.
fn registered(path: &Path) -> Vec<String> {
    if let Ok(entries) = path.read_dir() {
        return entries.flat_map(|entry| registered(&entry.unwrap().path())).collect();
    }
    let source = std::fs::read_to_string(path).unwrap_or_default();
    let product = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let calls =
        product.split(".register(").skip(1).filter(|call| call.trim_start().starts_with('"'));
    let helps = calls.filter_map(|call| {
        // A variable may hold the help text. The next string then belongs to other code.
        let mut after_name = call.split(['"', '\\']).skip(2);
        after_name.next().filter(|between| between.trim() == ",").and(after_name.next())
    });
    if path.to_string_lossy().contains("tests") {
        Vec::new()
    } else {
        helps.map(str::to_owned).collect()
    }
}

fn parse(scrape: &str) -> BTreeMap<String, Metric> {
    let metrics = scrape.split("# HELP ").skip(1).map(|block| {
        let mut lines = block.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap().to_owned();
        let pairs =
            lines.filter_map(|line| line.split_once('{')).flat_map(|(_, all)| all.split(','));
        let labels =
            pairs.filter_map(|pair| pair.split_once('=')).filter(|(label, _)| *label != "le");
        let labels = labels.map(|(label, _)| label.to_owned()).collect();
        (name.to_owned(), Metric { kind, help: help.to_owned(), labels })
    });
    metrics.collect()
}
