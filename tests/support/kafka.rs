//! Runs the mock cluster of librdkafka, with a producer (`tests/sdk/python/kafka_broker.py`).

use std::collections::BTreeSet;
use std::process::Command;

use crate::harness::{Process, poll, repository, search_at, try_get};
use crate::tools;

/// A broker with the topic `logs` of four partitions.
pub struct Broker(Process);

impl Broker {
    /// Produces so many numbered lines in about ten seconds, behind a request of OTLP and a message
    /// that cannot be read. With a certificate and its key, it needs TLS and SASL.
    pub fn start(lines: usize, tls: &[&str]) -> Broker {
        let mut script = Command::new(tools::python());
        script.arg(repository().join("tests/sdk/python/kafka_broker.py"));
        let process = Process::spawn(script.arg(lines.to_string()).args(tls));
        process.wait_for("ready");
        Broker(process)
    }

    pub fn flag(&self) -> String {
        format!("--kafka={}", self.0.address("kafka"))
    }

    pub fn has_produced_all(&self) -> bool {
        self.0.stderr().contains("produced all")
    }
}

/// Waits until a server has all lines of a broker.
#[track_caller]
pub fn assert_each_is_stored_once(url: &str, lines: usize) {
    let records = poll("all messages", || {
        let count = try_get(&format!("{url}/api/v1/count"), &[("q", "order")]).ok()?.json();
        (count["count"].as_u64()? >= lines as u64).then(|| search_at(url, &[("q", "order")]))
    });
    let texts = BTreeSet::from_iter(records.iter().map(|record| record["body"].as_str()));
    assert_eq!((records.len(), texts.len()), (lines, lines));
}
