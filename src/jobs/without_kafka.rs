//! Refuses `--kafka` in a program that was built without the feature `kafka`.

use std::sync::Arc;

use needle_ingest::Ingest;
use needle_storage::Store;
use needle_storage::model::Tenant;
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use crate::exit::ConfigError;
use crate::settings::Settings;

/// Has no value, so that no job can start.
pub(crate) enum KafkaSettings {}

/// Fails if the settings name brokers or topics.
pub(crate) fn kafka_settings(settings: &Settings) -> Result<Option<KafkaSettings>, ConfigError> {
    let has_topic = settings.kafka_topics.iter().any(|topic| !topic.trim().is_empty());
    if settings.kafka.is_empty() && !has_topic {
        return Ok(None);
    }
    Err(ConfigError(
        "Kafka is not supported by this build: build needle with `make build` or `make install`, \
         or with Cargo's `--features kafka`"
            .to_owned(),
    ))
}

/// Has the methods that the server calls, and no value.
pub(crate) enum KafkaJob {}

impl KafkaJob {
    pub(crate) fn new(
        settings: KafkaSettings,
        _ingest: Ingest,
        _store: &Arc<Store>,
        _report: impl Fn(&Tenant, &str),
        _registry: &mut Registry,
    ) -> Arc<KafkaJob> {
        match settings {}
    }

    pub(crate) async fn run(self: Arc<KafkaJob>, _stop: CancellationToken) {
        match *self {}
    }
}
