//! Runs what the server does without a request: it evaluates alerts, and reads from Kafka. In a
//! cluster, the node that has claimed the alerts evaluates them.

mod alerts;
#[cfg_attr(not(feature = "kafka"), path = "without_kafka.rs")]
mod kafka;

pub(crate) use alerts::{AlertJob, RuleFile};
pub(crate) use kafka::{KafkaJob, kafka_settings};
