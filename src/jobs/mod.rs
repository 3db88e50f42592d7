//! Runs what the server does without a request: it evaluates alerts, reads from Kafka, and keeps
//! line formats up to date. In a cluster, the node that has claimed the alerts evaluates them.

mod alerts;
mod formats;
#[cfg_attr(not(feature = "kafka"), path = "without_kafka.rs")]
mod kafka;
mod watched_file;

pub(crate) use alerts::{AlertJob, RuleFile};
pub(crate) use formats::FormatJob;
pub(crate) use kafka::{KafkaJob, kafka_settings};
