//! Reads the settings of the protocols that have a port of their own, and those of Kafka.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use needle_ingest::Source;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::alerts::HIDDEN;
use super::{INSECURE_PHRASE, Settings};
use crate::exit::ConfigError;

/// The flags for Kafka. `None` means not set.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct KafkaFlags {
    /// Kafka brokers to read from, e.g. kafka:9092; separated by commas
    #[arg(long, env = "NEEDLE_KAFKA", value_name = "HOST:PORT", value_delimiter = ',')]
    kafka: Vec<String>,
    /// Topics with log lines or OTLP, or patterns such as ^logs-.*; separated by commas
    #[arg(long, env = "NEEDLE_KAFKA_TOPICS", value_name = "TOPIC", value_delimiter = ',')]
    kafka_topics: Vec<String>,
    /// Consumer group, and name of needle's offsets; a new one reads the topics again
    /// [default: needle]
    #[arg(long, env = "NEEDLE_KAFKA_GROUP", value_name = "NAME")]
    kafka_group: Option<String>,
    /// Where a new group or topic begins [default: oldest]
    #[arg(long, env = "NEEDLE_KAFKA_START", value_name = "END")]
    kafka_start: Option<KafkaStart>,
    /// Tenant of the records from Kafka [default: default]
    #[arg(long, env = "NEEDLE_KAFKA_TENANT", value_name = "NAME")]
    kafka_tenant: Option<String>,
    /// Connect to the brokers with TLS
    #[arg(long, env = "NEEDLE_KAFKA_TLS")]
    kafka_tls: bool,
    /// CA of the brokers (PEM); enables TLS [default: those of the system]
    #[arg(long, env = "NEEDLE_KAFKA_CA", value_name = "FILE")]
    kafka_ca: Option<PathBuf>,
    /// Client certificate for the brokers (PEM); enables TLS
    #[arg(long, env = "NEEDLE_KAFKA_CERT", value_name = "FILE")]
    kafka_cert: Option<PathBuf>,
    /// Private key of that certificate (PEM)
    #[arg(long, env = "NEEDLE_KAFKA_KEY", value_name = "FILE")]
    kafka_key: Option<PathBuf>,
    /// SASL mechanism: plain, scram-sha-256, scram-sha-512, oauthbearer or aws-msk-iam
    #[arg(long, env = "NEEDLE_KAFKA_SASL", value_name = "MECHANISM")]
    kafka_sasl: Option<String>,
    /// User for SASL
    #[arg(long, env = "NEEDLE_KAFKA_USER", value_name = "NAME")]
    kafka_user: Option<String>,
    /// File with the password of that user, or with a token
    #[arg(long, env = "NEEDLE_KAFKA_PASSWORD_FILE", value_name = "FILE")]
    kafka_password_file: Option<PathBuf>,
}

/// Where a partition without an offset begins. The aliases are the words of Kafka's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum KafkaStart {
    #[value(alias = "earliest")]
    #[serde(alias = "earliest")]
    Oldest,
    #[value(alias = "latest")]
    #[serde(alias = "latest")]
    Newest,
}

/// Reads a table of properties as texts. TOML makes tables of the dots in a name without quotes.
pub(super) fn properties<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, String>, D::Error> {
    let mut open = Vec::from_iter(toml::Table::deserialize(deserializer)?);
    let mut properties = BTreeMap::new();
    while let Some((name, value)) = open.pop() {
        match value {
            toml::Value::Table(inner) => {
                open.extend(inner.into_iter().map(|(key, it)| (format!("{name}.{key}"), it)));
            }
            toml::Value::Array(_) => {
                return Err(D::Error::custom(format!(
                    "{name} is a list: write a text with commas"
                )));
            }
            toml::Value::String(text) => _ = properties.insert(name, text),
            other => _ = properties.insert(name, other.to_string()),
        }
    }
    Ok(properties)
}

/// The port of a protocol. Its clients show no token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourcePort {
    pub(crate) source: &'static Source,
    pub(crate) address: SocketAddr,
    /// Whether it also takes UDP.
    pub(crate) has_udp: bool,
    /// Whether other machines can send to it without a certificate.
    pub(crate) is_insecure: bool,
}

impl Settings {
    pub(super) fn overlay_kafka(&mut self, flags: KafkaFlags) {
        for (own, flag) in
            [(&mut self.kafka_sasl, flags.kafka_sasl), (&mut self.kafka_user, flags.kafka_user)]
        {
            *own = flag.or(own.take());
        }
        for (own, flag) in [
            (&mut self.kafka_ca, flags.kafka_ca),
            (&mut self.kafka_cert, flags.kafka_cert),
            (&mut self.kafka_key, flags.kafka_key),
            (&mut self.kafka_password_file, flags.kafka_password_file),
        ] {
            *own = flag.or(own.take());
        }
        for (own, flag) in
            [(&mut self.kafka, flags.kafka), (&mut self.kafka_topics, flags.kafka_topics)]
        {
            if !flag.is_empty() {
                *own = flag;
            }
        }
        self.kafka_group = flags.kafka_group.unwrap_or(std::mem::take(&mut self.kafka_group));
        self.kafka_tenant = flags.kafka_tenant.unwrap_or(std::mem::take(&mut self.kafka_tenant));
        self.kafka_tls |= flags.kafka_tls;
        self.kafka_start = flags.kafka_start.unwrap_or(self.kafka_start);
    }

    /// Replaces the values of the properties that hold secrets.
    pub(super) fn hide_secrets_of_kafka(&mut self) {
        const ENDINGS: [&str; 5] = ["password", "passphrase", "secret", "key.pem", ".config"];
        for (name, value) in &mut self.kafka_properties {
            if ENDINGS.iter().any(|ending| name.ends_with(ending)) {
                *value = HIDDEN.to_owned();
            }
        }
    }

    /// The ports that are switched on. Remote connections need client certificates, or the phrase.
    pub(crate) fn source_ports(&self) -> Result<Vec<SourcePort>, ConfigError> {
        let port = |(name, text): (&str, &String)| {
            let source = Source::named(name).expect("each flag has a row");
            let address = self.listen_address(name, text)?;
            let is_remote = !address.ip().to_canonical().is_loopback();
            let is_allowed = self.insecure_listen.as_deref() == Some(INSECURE_PHRASE);
            let has_certificates = self.tls_client_ca.is_some();
            if is_remote && !is_allowed && !has_certificates {
                return Err(ConfigError(format!(
                    "--{name} {address} accepts remote connections, and {} has no tokens: require \
                     client certificates with --tls-client-ca, or allow access without them with \
                     --insecure-listen={INSECURE_PHRASE}",
                    source.title
                )));
            }
            let has_udp = source.has_datagrams() && (!is_remote || is_allowed);
            let is_insecure = is_remote && (has_udp || !has_certificates);
            Ok(SourcePort { source, address, has_udp, is_insecure })
        };
        let given = self
            .port_settings()
            .into_iter()
            .filter_map(|(name, text)| Some((name, text.as_ref()?)));
        given.filter(|(_, text)| self.roles().ingest && !text.is_empty()).map(port).collect()
    }
}
