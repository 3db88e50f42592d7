//! Passes the settings of the server to the job that reads Kafka.

pub(crate) use needle_kafka::KafkaJob;
use needle_kafka::{KafkaOptions, KafkaSettings};

use crate::exit::ConfigError;
use crate::http_client::client_for;
use crate::settings::{KafkaStart, Settings};

/// Checks the settings, and reads the files that they name. None if this node reads no topics.
pub(crate) fn kafka_settings(settings: &Settings) -> Result<Option<KafkaSettings>, ConfigError> {
    let has_no_topic = settings.kafka_topics.iter().all(|topic| topic.trim().is_empty());
    match (settings.kafka.is_empty(), has_no_topic) {
        (true, true) => Ok(None),
        (false, false) if !settings.roles().ingest => Ok(None),
        (false, false) => KafkaSettings::read(&options(settings)).map(Some).map_err(ConfigError),
        _ => Err(ConfigError("Kafka needs both --kafka and --kafka-topics".to_owned())),
    }
}

fn options(settings: &Settings) -> KafkaOptions<'_> {
    KafkaOptions {
        brokers: &settings.kafka,
        topics: &settings.kafka_topics,
        group: &settings.kafka_group,
        tenant: &settings.kafka_tenant,
        starts_at_newest: settings.kafka_start == KafkaStart::Newest,
        has_tls: settings.kafka_tls,
        ca: settings.kafka_ca.as_deref(),
        cert: settings.kafka_cert.as_deref(),
        key: settings.kafka_key.as_deref(),
        sasl: settings.kafka_sasl.as_deref(),
        user: settings.kafka_user.as_deref(),
        password_file: settings.kafka_password_file.as_deref(),
        properties: &settings.kafka_properties,
        lease_ms: settings.node().map(|node| node.lease_ms),
        memory_limit_bytes: settings.storage.memory_limit_bytes,
        http_client: client_for,
    }
}
