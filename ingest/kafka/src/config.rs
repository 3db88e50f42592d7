//! Checks the settings, and translates them to the properties of librdkafka (its
//! `CONFIGURATION.md`).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use needle_storage::model::Tenant;
use rdkafka::ClientConfig;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::BaseConsumer;
use rdkafka::error::KafkaError;
use regex::Regex;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::oauth::{TokenSource, read_secret};
use crate::options::KafkaOptions;

/// The properties that a user may change.
const DEFAULTS: [(&str, &str); 7] = [
    ("client.id", "needle"),
    ("check.crcs", "true"),
    ("fetch.min.bytes", "262144"),
    // It counts the values of the messages, without keys and headers (`rd_kafka_op_new_fetch_msg`).
    ("queued.max.messages.kbytes", "8192"),
    ("fetch.queue.backoff.ms", "10"),
    ("reconnect.backoff.max.ms", "2000"),
    ("topic.metadata.refresh.interval.ms", "10000"),
];
/// The properties on which the job relies.
const FIXED: [(&str, &str); 7] = [
    ("auto.offset.reset", "earliest"),
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    ("enable.partition.eof", "false"),
    ("group.protocol", "classic"),
    ("log.connection.close", "true"),
    ("partition.assignment.strategy", "roundrobin"),
];
/// The responses of all brokers together may have this part of the memory limit. Logs grow about
/// twentyfold when the client decompresses them, and then take a sixth of the limit.
const RESPONSES_DIVISOR: u64 = 128;
/// The default of `fetch.max.bytes` leaves room for so many brokers, within `RESPONSE_BYTES`.
const USUAL_BROKERS: u64 = 8;
/// The range of that default. A broker returns at least one batch, and accepts batches of about
/// 1 MiB unless its `message.max.bytes` was raised. So a smaller response saves no memory for sure.
const RESPONSE_BYTES: RangeInclusive<u64> = 1 << 20..=4 << 20;
/// The default of a broker's `group.min.session.timeout.ms`.
const SESSION_MS_MIN: u64 = 6_000;
/// The default of a client's `session.timeout.ms`.
const SESSION_MS_MAX: u64 = 45_000;
/// The longest name of a topic (Kafka, `Topic.java`).
const TOPIC_BYTES_MAX: usize = 249;

/// What the job has to know before the server starts.
pub struct KafkaSettings {
    pub(crate) client: ClientConfig,
    pub(crate) tokens: Option<TokenSource>,
    pub(crate) topics: Vec<Topics>,
    pub(crate) group: String,
    pub(crate) tenant: Tenant,
    pub(crate) starts_at_newest: bool,
    /// In a cluster: the time after which the group gives up a silent node.
    pub(crate) session: Option<Duration>,
    /// The number of brokers whose responses fit into memory at once.
    pub(crate) brokers_max: usize,
}

/// An entry of `--kafka-topics`: a name, or a pattern that begins with `^`.
pub(crate) struct Topics {
    pub(crate) text: String,
    pattern: Option<Regex>,
}

impl Topics {
    fn parse(text: &str) -> Result<Topics, String> {
        let pattern = text.starts_with('^').then(|| Regex::new(text)).transpose();
        let pattern = pattern.map_err(|error| format!("--kafka-topics {text}: {error}"))?;
        if pattern.is_none() && (text.len() > TOPIC_BYTES_MAX || text.contains(['*', '\0'])) {
            return Err(format!(
                "--kafka-topics {text} is not a topic: a pattern begins with ^, e.g. ^logs-.*"
            ));
        }
        Ok(Topics { text: text.to_owned(), pattern })
    }

    pub(crate) fn is_pattern(&self) -> bool {
        self.pattern.is_some()
    }

    /// Returns whether it means a topic. A pattern leaves out Kafka's internal ones.
    pub(crate) fn matches(&self, topic: &str) -> bool {
        match &self.pattern {
            Some(pattern) => pattern.is_match(topic) && !topic.starts_with("__"),
            None => self.text == topic,
        }
    }
}

impl KafkaSettings {
    /// Checks the settings, and reads the files that they name.
    pub fn read(settings: &KafkaOptions<'_>) -> Result<KafkaSettings, String> {
        let mut properties = properties(settings)?;
        let mut client = ClientConfig::new();
        for (name, value) in DEFAULTS.into_iter().chain(FIXED) {
            client.set(name, value);
        }
        client.set_log_level(RDKafkaLogLevel::Debug);
        client.set("bootstrap.servers", brokers(settings)?);
        let group = Some(settings.group).filter(|name| !name.is_empty());
        client.set("group.id", group.unwrap_or("needle"));
        let given_ms = properties.get("session.timeout.ms").and_then(|it| it.parse().ok());
        let lease_ms = settings.lease_ms.map(|it| it.clamp(SESSION_MS_MIN, SESSION_MS_MAX));
        let session_ms = lease_ms.map(|lease_ms| given_ms.unwrap_or(lease_ms));
        if let Some(session_ms) = session_ms {
            client.set("session.timeout.ms", session_ms.to_string());
            client.set("heartbeat.interval.ms", (SESSION_MS_MIN / 3).to_string());
        }
        let tokens = set_sasl(&mut client, settings, &mut properties)?;
        let is_msk = matches!(tokens, Some(TokenSource::Msk { .. }));
        let has_tls = set_tls(&mut client, settings)? || is_msk;
        let sasl = if settings.sasl.is_some() { "sasl_" } else { "" };
        let transport = if has_tls { "ssl" } else { "plaintext" };
        client.set("security.protocol", format!("{sasl}{transport}"));
        client.extend(properties);
        let brokers_max = fit_responses(&mut client, settings.memory_limit_bytes);
        // librdkafka refuses a lower limit than that of producers (`rd_kafka_conf_finalize`).
        let fetched: Option<u32> = client.get("fetch.max.bytes").and_then(|it| it.parse().ok());
        if let Some(bytes @ ..1_000_000) = fetched {
            client.set("message.max.bytes", bytes.to_string());
        }
        trust_the_system(&mut client);
        check(&client)?;
        let topics = settings.topics.iter().map(|it| it.trim()).filter(|it| !it.is_empty());
        let tenant = Tenant::new(settings.tenant);
        Ok(KafkaSettings {
            client,
            tokens,
            topics: topics.map(Topics::parse).collect::<Result<_, _>>()?,
            group: settings.group.to_owned(),
            tenant: tenant.map_err(|error| format!("--kafka-tenant: {error}"))?,
            starts_at_newest: settings.starts_at_newest,
            session: session_ms.map(Duration::from_millis),
            brokers_max,
        })
    }
}

/// Sets `fetch.max.bytes` unless the user has, and returns how many responses fit into memory.
fn fit_responses(client: &mut ClientConfig, memory_limit_bytes: Option<u64>) -> usize {
    let all_bytes = memory_limit_bytes.unwrap_or(u64::MAX) / RESPONSES_DIVISOR;
    let default = (all_bytes / USUAL_BROKERS).clamp(*RESPONSE_BYTES.start(), *RESPONSE_BYTES.end());
    if client.get("fetch.max.bytes").is_none() {
        client.set("fetch.max.bytes", default.to_string());
    }

    // `check` reports a value that is no number.
    let asked = client.get("fetch.max.bytes").and_then(|it| it.parse().ok()).unwrap_or(default);
    let responses = all_bytes / asked.max(*RESPONSE_BYTES.start());
    usize::try_from(responses).unwrap_or(usize::MAX).max(1)
}

/// Returns the user's properties, if none of them conflicts with the job.
fn properties(settings: &KafkaOptions<'_>) -> Result<BTreeMap<String, String>, String> {
    let mut properties = settings.properties.clone();
    for (name, value) in &properties {
        // librdkafka also takes the properties of topics with this prefix.
        let advice = match name.trim_start_matches("topic.") {
            "bootstrap.servers" | "metadata.broker.list" => "use --kafka",
            "sasl.mechanism" | "sasl.mechanisms" if value == "GSSAPI" => {
                "Kerberos is not supported"
            }
            "group.id" if value.is_empty() => "give it a value",
            name if !FIXED.iter().any(|it| it.0 == name && it.1 != value) => continue,
            "auto.offset.reset" => "use --kafka-start",
            _ => "remove it, because needle sets it",
        };
        return Err(format!("kafka_properties cannot set {name}: {advice}"));
    }
    if let Some(mechanism) = properties.remove("sasl.mechanisms") {
        properties.insert("sasl.mechanism".to_owned(), mechanism);
    }
    Ok(properties)
}

fn brokers(settings: &KafkaOptions<'_>) -> Result<String, String> {
    let addresses = Vec::from_iter(settings.brokers.iter().map(|address| address.trim()));
    let has_port = |address: &str| {
        let parts = address.rsplit_once(':');
        parts.is_some_and(|(host, port)| !host.contains('/') && port.parse::<u16>().is_ok())
    };
    match addresses.iter().find(|address| !has_port(address)) {
        Some(it) => Err(format!("--kafka {it} is not an address: use HOST:PORT, e.g. kafka:9092")),
        None => Ok(addresses.join(",")),
    }
}

/// Sets the mechanism, and returns the source of its tokens if it needs some.
fn set_sasl(
    client: &mut ClientConfig,
    settings: &KafkaOptions<'_>,
    properties: &mut BTreeMap<String, String>,
) -> Result<Option<TokenSource>, String> {
    let KafkaOptions { sasl, user, password_file, .. } = *settings;
    let of_table = properties.get("sasl.mechanism").filter(|name| *name == "OAUTHBEARER");
    let mechanism = sasl.or(of_table.map(String::as_str)).map(str::to_ascii_lowercase);
    let tokens = match (mechanism.as_deref(), user, password_file) {
        (None, None, None) => return Ok(None),
        (Some("oauthbearer"), ..) => TokenSource::of(settings, properties)?,
        (Some("aws-msk-iam"), ..) => TokenSource::of_msk(settings.brokers)?,
        (Some(name), ..) if !matches!(name, "plain" | "scram-sha-256" | "scram-sha-512") => {
            return Err(format!(
                "--kafka-sasl {name} is not supported: use plain, scram-sha-256, scram-sha-512, \
                 oauthbearer or aws-msk-iam"
            ));
        }
        (Some(name), Some(user), Some(path)) => {
            client.set("sasl.mechanism", name.to_ascii_uppercase());
            client.set("sasl.username", user).set("sasl.password", read_secret(path)?);
            return Ok(None);
        }
        _ => return Err("SASL needs --kafka-sasl, --kafka-user and --kafka-password-file".into()),
    };
    client.set("sasl.mechanism", "OAUTHBEARER");
    Ok(Some(tokens))
}

/// Sets the certificates, and returns whether the settings ask for TLS.
fn set_tls(client: &mut ClientConfig, settings: &KafkaOptions<'_>) -> Result<bool, String> {
    let KafkaOptions { has_tls, ca, cert, key, .. } = *settings;
    if let Some(path) = ca {
        let trusted = trust(client, &certificates(path)?);
        trusted.map_err(|error| format!("--kafka-ca cannot be used: {error}"))?;
    }
    match (cert, key) {
        (None, None) => {}
        (Some(certificate), Some(key)) => {
            client.set("ssl.certificate.pem", pem("CERTIFICATE", &certificates(certificate)?));
            client.set("ssl.key.pem", read_secret(key)?);
        }
        _ => return Err("a client certificate needs both --kafka-cert and --kafka-key".to_owned()),
    }
    Ok(has_tls || ca.is_some() || cert.is_some())
}

/// Makes the client trust these CAs. OpenSSL ends a chain at an intermediate one only if that is
/// marked as trusted (`openssl-verification-options`, "Trust Anchors"). librdkafka keeps such marks
/// only from a file, and a container may have no folder for one.
#[cfg(target_os = "linux")]
fn trust(client: &mut ClientConfig, authorities: &[CertificateDer<'_>]) -> std::io::Result<()> {
    use std::os::fd::IntoRawFd as _;
    /// What `openssl x509 -addtrust serverAuth` appends to a certificate.
    const MARK: &[u8] = b"\x30\x0c\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01";
    let marked = authorities.iter().map(|it| CertificateDer::from([&it[..], MARK].concat()));
    let file = rustix::fs::memfd_create("kafka-ca", rustix::fs::MemfdFlags::CLOEXEC)?;
    // The file stays open, because each new client reads it.
    let path = format!("/proc/self/fd/{}", file.into_raw_fd());
    client.set("ssl.ca.location", &path);
    std::fs::write(path, pem("TRUSTED CERTIFICATE", &Vec::from_iter(marked)))
}

/// Makes the client trust the root certificates among these.
#[cfg(not(target_os = "linux"))]
fn trust(client: &mut ClientConfig, authorities: &[CertificateDer<'_>]) -> std::io::Result<()> {
    client.set("ssl.ca.pem", pem("CERTIFICATE", authorities));
    Ok(())
}

/// Gives the client the CAs of the system, unless it has some. The linked OpenSSL knows none.
fn trust_the_system(client: &mut ClientConfig) {
    let protocol = client.get("security.protocol").unwrap_or_default().to_ascii_lowercase();
    let has_ca = client.get("ssl.ca.pem").or(client.get("ssl.ca.location")).is_some();
    if protocol.ends_with("ssl") && !has_ca {
        let found = rustls_native_certs::load_native_certs().certs;
        client.extend(
            (!found.is_empty()).then(|| ("ssl.ca.pem".to_owned(), pem("CERTIFICATE", &found))),
        );
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = read_secret(path)?;
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    match read.map_err(|error| format!("cannot read {}: {error}", path.display()))?.as_slice() {
        [] => Err(format!("{} has no certificate in PEM", path.display())),
        certificates => Ok(certificates.to_vec()),
    }
}

fn pem(label: &str, certificates: &[CertificateDer<'_>]) -> String {
    let blocks = certificates.iter().map(|certificate| {
        let lines = String::from_iter(certificate.chunks(48).map(|it| STANDARD.encode(it) + "\n"));
        format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
    });
    blocks.collect()
}

/// Lets librdkafka check the properties and the keys, with a client that knows no broker.
fn check(client: &ClientConfig) -> Result<(), String> {
    let mut client = client.clone();
    client.remove("bootstrap.servers").remove("group.id").set("log_level", "0");
    client.create::<BaseConsumer>().map(drop).map_err(|error| match error {
        // The text of this error has the value, which may be a secret.
        KafkaError::ClientConfig(_, reason, ..) => format!("kafka_properties: {reason}"),
        KafkaError::ClientCreation(reason) if reason.contains("key values mismatch") => {
            format!("--kafka-key does not fit --kafka-cert: {reason}")
        }
        error => format!("the settings of Kafka cannot be used: {error}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_limit_and_the_size_of_a_response_give_the_number_of_brokers() {
        let fit = |limit_mib: u64, given: Option<&str>| {
            let mut client = ClientConfig::new();
            if let Some(given) = given {
                client.set("fetch.max.bytes", given);
            }
            let brokers = fit_responses(&mut client, Some(limit_mib << 20));
            format!("{brokers} of {}", client.get("fetch.max.bytes").unwrap())
        };
        assert_eq!(fit(64, None), "1 of 1048576");
        assert_eq!(fit(1024, None), "8 of 1048576");
        assert_eq!(fit(16_384, None), "32 of 4194304");
        assert_eq!(fit(1024, Some("4194304")), "2 of 4194304");
        assert_eq!(fit(1024, Some("1000")), "8 of 1000");
    }
}
