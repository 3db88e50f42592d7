//! Runs what the server does without a request: it evaluates alerts, and reads from Kafka. In a
//! cluster, the node with the `lease` of the alerts evaluates them.

mod alerts;
mod kafka;
mod lease;

pub(crate) use alerts::{AlertJob, RuleFile};
pub(crate) use kafka::{KafkaJob, KafkaSettings};
