//! Reads topics of librdkafka's mock cluster.

use needle_test_support::kafka::{Broker, assert_each_is_stored_once};

use super::{counted, found};
use crate::encrypted::Authority;
use crate::harness::{Server, poll};

#[test]
#[ignore = "needs outside clients"]
fn each_message_is_stored_once_across_crashes() {
    let broker = Broker::start(6_000, &[]);
    let mut server = Server::start_with(&[&broker.flag(), "--kafka-topics=logs"]);
    for _ in 0..4 {
        let is_reading = || counted(&server, "received", "kafka") > 0;
        poll("a batch", || (is_reading() || broker.has_produced_all()).then_some(()));
        server.kill();
        server.start_again();
    }
    assert_each_is_stored_once(&server.url(), 6_000);
    poll("no lag", || {
        let page = server.get("/metrics", &[]).text();
        let lags = page.lines().filter(|line| line.starts_with("needle_kafka_lag{"));
        (lags.filter(|line| line.ends_with(" 0")).count() == 4).then_some(())
    });
}

#[test]
#[ignore = "needs outside clients"]
fn tls_and_each_mechanism_of_sasl_work() {
    let authority = Authority::new();
    let path = |name| authority.path(name).to_str().unwrap().to_owned();
    let broker = Broker::start(20, &[&path("server.pem"), &path("server.key")]);
    let start = |mechanism: &str, password: &str| {
        std::fs::write(path("password"), password).unwrap();
        Server::start_with(&[
            &broker.flag(),
            "--kafka-topics=logs",
            &format!("--kafka-ca={}", path("ca.pem")),
            &format!("--kafka-sasl={mechanism}"),
            "--kafka-user=needle",
            &format!("--kafka-password-file={}", path("password")),
        ])
    };
    for mechanism in ["plain", "scram-sha-256", "scram-sha-512"] {
        let server = start(mechanism, "secret\n");
        assert_each_is_stored_once(&server.url(), 20);
        found(&server, "service:otlp", 1);
        poll("the binary message", || (counted(&server, "rejected", "kafka") == 1).then_some(()));
    }
    let server = start("plain", "wrong");
    poll("a warning", || server.process().stderr().contains("Kafka: cannot reach").then_some(()));
    assert!(server.search("*").is_empty());
}
