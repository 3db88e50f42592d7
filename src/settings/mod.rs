//! Loads the settings: defaults, then the file, the environment and flags. Each crate defines its
//! own settings, and this module combines them.

use std::collections::BTreeMap;
use std::fs;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use etcetera::BaseStrategy;
use needle_ingest::IngestSettings;
use needle_query::QuerySettings;
use needle_storage::{ClusterSettings, StoreSettings};
use needle_web::WebSettings;
use serde::{Deserialize, Serialize};

use crate::exit::ConfigError;
use crate::memory::limit::MemoryLimit;
use crate::oidc::OidcSettings;
use crate::server::{AllowedHosts, AllowedOrigins, ListenerExposure, ServerLimits, TlsFiles};
use crate::tokens::AccessSettings;

mod access;
mod alerts;
mod calls;
mod cluster;
mod effective;
mod flags;
mod installation;
mod memory;
mod policy;
mod retention;
mod service;
mod sources;

pub(crate) use alerts::{AlertSettings, Destination, MessageFormat};
pub(crate) use calls::CallTable;
pub(crate) use cluster::PeerListener;
pub(crate) use effective::{EffectiveSetting, effective};
pub(crate) use flags::ServeFlags;
pub(crate) use installation::{SettingsSource, prepare_service_folder};
pub(crate) use memory::MemoryPlan;
pub(crate) use retention::RetentionTable;
pub(crate) use sources::KafkaStart;

/// The value of `--insecure-listen` that confirms the risk.
const INSECURE_PHRASE: &str = "i-understand";

/// The settings file with defaults for missing keys. `make docs` generates `docs/settings.md` from
/// the comments of these fields, and of the fields of each table.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    /// The data folder. By default `/var/lib/needle` for the systemd service, and else that of the
    /// platform, on Linux `~/.local/share/needle`. Example: `"/srv/needle"`.
    pub(crate) data: Option<PathBuf>,
    /// The address for OTLP/gRPC. With port 0, a listener takes a free port and prints it.
    pub(crate) otlp_grpc: String,
    /// The address for OTLP/HTTP.
    pub(crate) otlp_http: String,
    /// The address for the UI and the API.
    pub(crate) http: String,
    /// The address for syslog over TCP and UDP. Example: `"127.0.0.1:5514"`.
    pub(crate) syslog: Option<String>,
    /// The address for GELF over TCP and UDP. Example: `"127.0.0.1:12201"`.
    pub(crate) gelf: Option<String>,
    /// The address for the forward protocol of Fluentd and Fluent Bit. Example:
    /// `"127.0.0.1:24224"`.
    pub(crate) forward: Option<String>,
    /// The Kafka brokers to read from. The table `[kafka_properties]` sets further properties of
    /// librdkafka. Example: `["kafka.example:9092"]`.
    pub(crate) kafka: Vec<String>,
    /// The topics with log lines or OTLP. A regular expression begins with `^`.
    /// Example: `["logs"]`.
    pub(crate) kafka_topics: Vec<String>,
    /// The consumer group, and the name of needle's offsets. A new one reads the topics again.
    pub(crate) kafka_group: String,
    /// Where a new group or topic begins: at the `oldest` message, or after the `newest`.
    pub(crate) kafka_start: KafkaStart,
    /// The tenant of the records from Kafka.
    pub(crate) kafka_tenant: String,
    /// Whether the brokers use TLS.
    pub(crate) kafka_tls: bool,
    /// The CA of the brokers (PEM). It enables TLS. By default those of the system. Example:
    /// `"/etc/needle/kafka-ca.pem"`.
    pub(crate) kafka_ca: Option<PathBuf>,
    /// The client certificate for the brokers (PEM). It enables TLS. Example:
    /// `"/etc/needle/kafka-cert.pem"`.
    pub(crate) kafka_cert: Option<PathBuf>,
    /// The private key of that certificate (PEM). Example: `"/etc/needle/kafka-key.pem"`.
    pub(crate) kafka_key: Option<PathBuf>,
    /// The SASL mechanism: `plain`, `scram-sha-256`, `scram-sha-512`, `oauthbearer` or
    /// `aws-msk-iam`. Example: `"plain"`.
    pub(crate) kafka_sasl: Option<String>,
    /// The user for SASL. Example: `"needle"`.
    pub(crate) kafka_user: Option<String>,
    /// The file with the password of that user, or with a token.
    /// Example: `"/etc/needle/kafka-password"`.
    pub(crate) kafka_password_file: Option<PathBuf>,
    /// Further properties of librdkafka.
    #[serde(deserialize_with = "sources::properties")]
    pub(crate) kafka_properties: BTreeMap<String, String>,
    /// What this node of a cluster does: `ingest`, `index`, `query`, several of them, or `all`,
    /// which is the default. Example: `"ingest,index"`.
    pub(crate) role: Option<String>,
    /// The object store of a cluster. Example: `"s3://needle/logs"`.
    pub(crate) store: Option<String>,
    /// The PostgreSQL database with the catalog of a cluster. The password may be in the variable
    /// `PGPASSWORD`. Example: `"postgres://needle@db.example/needle"`.
    pub(crate) catalog: Option<String>,
    /// The address for the other nodes of a cluster. They then read new records from this node
    /// instead of the object store. Query nodes with an address share the newest records and large
    /// scans. Example: `"10.0.0.7:7118"`.
    pub(crate) peer_listen: Option<String>,
    /// The address under which the other nodes reach this one. By default `peer_listen`. Example:
    /// `"node7.example:7118"`.
    pub(crate) peer_advertise: Option<String>,
    /// The file with the secret that all nodes share. Example: `"/etc/needle/peer-token"`.
    pub(crate) peer_token_file: Option<PathBuf>,
    /// How long records are kept. By default nothing expires. The server rejects records that are
    /// older on arrival. It deletes expired records within a day, while it trusts the clock
    /// (`storage.clock_trust_ms`). A change that would delete stored records waits for `needle
    /// delete --retention`, or for one start with `--yes`. `--retention 30d` and
    /// `NEEDLE_RETENTION` set one duration for logs and spans, and so does `retention = "30d"` at
    /// the top of a file without this table.
    pub(crate) retention: RetentionTable,
    /// The largest size of the data folder, in quotes, with a unit such as GB or GiB. Beyond it,
    /// the oldest records are deleted, those of services with the retention `forever` last.
    /// Example: `"50GB"`.
    pub(crate) disk_limit: Option<String>,
    /// The memory limit, from which the sizes of buffers and caches are derived unless the file
    /// sets them. By default the limit of the container or service, or the memory of the machine.
    /// Example: `"512MiB"`.
    pub(crate) memory_limit: Option<String>,
    /// The certificate chain of the server (PEM). It enables TLS on all listeners, and is reloaded
    /// when the file changes. Remote connections need it, and a token from `needle token create`.
    /// Example: `"/etc/needle/cert.pem"`.
    pub(crate) tls_cert: Option<PathBuf>,
    /// The private key of the certificate (PEM). Example: `"/etc/needle/key.pem"`.
    pub(crate) tls_key: Option<PathBuf>,
    /// The CA of client certificates (PEM). The server rejects clients without a valid one.
    /// Example: `"/etc/needle/clients.pem"`.
    pub(crate) tls_client_ca: Option<PathBuf>,
    /// Origins whose pages may send records from a browser. Example: `["https://shop.example"]`.
    pub(crate) cors_origins: Vec<String>,
    /// Additional host names of this server. It checks them only if it listens on localhost and
    /// requires no token. Programs can send records under any host name. Example:
    /// `["needle.example"]`.
    pub(crate) allowed_hosts: Vec<String>,
    /// The address under which people reach the UI, also with a path. Links in alerts and for
    /// assistants begin with it. By default that of `http`. Example: `"https://needle.example"`.
    pub(crate) external_url: Option<String>,
    /// The OpenID provider at which users sign in. With it, every request needs a session or a
    /// token. Example: `"https://login.example"`.
    pub(crate) oidc_issuer: Option<String>,
    /// The id of needle at that provider. Example: `"needle"`.
    pub(crate) oidc_client_id: Option<String>,
    /// The file with the secret of that client. Without it, needle is a public client. Example:
    /// `"/etc/needle/oidc-secret"`.
    pub(crate) oidc_client_secret_file: Option<PathBuf>,
    /// A folder with tokens of your choice in the files `admin`, `ingest` and `read`, one a line.
    /// It is read at the start. Example: `"/run/secrets/needle"`.
    pub(crate) token_folder: Option<PathBuf>,
    /// What the server replaces before it stores records. Example: `["email", "card", "secret"]`.
    pub(crate) redact: Vec<String>,
    /// Further keys whose values it replaces. Example: `["phone", "birthday"]`.
    pub(crate) redact_keys: Vec<String>,
    /// Regular expressions whose matches it replaces, or only their group `redact`. Example:
    /// `['iban=(?<redact>\w+)']`.
    pub(crate) redact_patterns: Vec<String>,
    /// Records that the server accepts and does not store, also written as `[[drop]]`. A rule may
    /// have a `tenant`. Example: `[{ name = "probes", query = "url.path:/healthz" }]`.
    pub(crate) drop: Vec<policy::DropTable>,
    /// Calls between services, for the trees of journeys, also written as `[[calls]]`. A call may
    /// have `never = true` and a `tenant`. Example: `[{ from = "api", to = "accounts" }]`.
    pub(crate) calls: Vec<CallTable>,
    /// The file with alert rules. It is reloaded when it changes. Example:
    /// `"/etc/needle/rules.toml"`.
    pub(crate) alert_rules: Option<PathBuf>,
    /// The Alertmanagers that get the alerts of `alerts.alertmanager_tenants`. An address may have
    /// a user and a password. Example: `["http://alertmanager.example:9093"]`.
    #[serde(deserialize_with = "alerts::one_or_many")]
    pub(crate) alertmanager: Vec<String>,
    /// The phrase that allows remote connections without tokens or TLS. Use it only behind a proxy
    /// or firewall. Example: `"i-understand"`.
    pub(crate) insecure_listen: Option<String>,
    /// The log level for stderr: `off`, `error`, `warn`, `info`, `debug`, `trace`, or a filter such
    /// as `needle_storage=debug,warn`.
    pub(crate) log: String,
    /// The time limit of a shutdown, for open requests and for flushing the records in memory.
    /// Acknowledged records are in the write-ahead log, and are not lost if the time runs out.
    pub(crate) shutdown_timeout_ms: u64,
    /// The limits of each listener.
    pub(crate) server: ServerLimits,
    /// How records are written, flushed, merged and cached.
    pub(crate) storage: StoreSettings,
    /// Further settings of a node of a cluster.
    pub(crate) cluster: ClusterSettings,
    /// What the server accepts from senders.
    pub(crate) ingest: IngestSettings,
    /// The resources of queries.
    pub(crate) query: QuerySettings,
    /// Page sizes and time limits of the HTTP API.
    pub(crate) web: WebSettings,
    /// The columns and links of the browser UI.
    pub(crate) ui: needle_web::UiSettings,
    /// How alert rules are evaluated. Each table `[alerts.webhooks.NAME]` is a receiver, with a
    /// `url`, a `format` (`json` or `slack`), further `headers`, and the `tenants` whose alerts it
    /// gets (`default` unless set, `"*"` for all).
    pub(crate) alerts: AlertSettings,
    /// What tokens and users may do.
    pub(crate) access: AccessSettings,
    /// What users get who sign in at `oidc_issuer`.
    pub(crate) oidc: OidcSettings,
    /// The memory limit and the sizes that are derived from it.
    #[serde(skip)]
    pub(crate) memory: MemoryPlan,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            data: None,
            otlp_grpc: "127.0.0.1:4317".to_owned(),
            otlp_http: "127.0.0.1:4318".to_owned(),
            http: "127.0.0.1:7117".to_owned(),
            syslog: None,
            gelf: None,
            forward: None,
            kafka: Vec::new(),
            kafka_topics: Vec::new(),
            kafka_group: "needle".to_owned(),
            kafka_tenant: "default".to_owned(),
            kafka_tls: false,
            kafka_ca: None,
            kafka_cert: None,
            kafka_key: None,
            kafka_sasl: None,
            kafka_user: None,
            kafka_password_file: None,
            kafka_properties: BTreeMap::new(),
            kafka_start: KafkaStart::Oldest,
            role: None,
            store: None,
            catalog: None,
            peer_listen: None,
            peer_advertise: None,
            peer_token_file: None,
            retention: RetentionTable::default(),
            disk_limit: None,
            memory_limit: None,
            tls_cert: None,
            tls_key: None,
            tls_client_ca: None,
            cors_origins: Vec::new(),
            allowed_hosts: Vec::new(),
            external_url: None,
            oidc_issuer: None,
            oidc_client_id: None,
            oidc_client_secret_file: None,
            token_folder: None,
            redact: Vec::new(),
            redact_keys: Vec::new(),
            redact_patterns: Vec::new(),
            drop: Vec::new(),
            calls: Vec::new(),
            alert_rules: None,
            alertmanager: Vec::new(),
            insecure_listen: None,
            log: "info".to_owned(),
            shutdown_timeout_ms: 25_000,
            server: ServerLimits::default(),
            storage: StoreSettings::default(),
            cluster: ClusterSettings::default(),
            ingest: IngestSettings::default(),
            query: QuerySettings::default(),
            web: WebSettings::default(),
            ui: needle_web::UiSettings::default(),
            alerts: AlertSettings::default(),
            access: AccessSettings::default(),
            oidc: OidcSettings::default(),
            memory: MemoryPlan::default(),
        }
    }
}

impl Settings {
    /// Loads the settings from a file, if there is one, and from flags, which clap has filled from
    /// the environment.
    pub(crate) fn load(file: Option<&Path>, flags: &ServeFlags) -> Result<Settings, ConfigError> {
        let mut settings = Settings::fitted(file, flags)?.0;
        settings.compose()?;
        Ok(settings)
    }

    /// Loads the settings before top-level keys are passed to the crates. Also returns the file as
    /// a table.
    fn fitted(
        file: Option<&Path>,
        flags: &ServeFlags,
    ) -> Result<(Settings, toml::Table), ConfigError> {
        let (mut settings, mut written) = (Settings::default(), toml::Table::new());
        if let Some(path) = file {
            let name = path.display().to_string();
            let text = fs::read_to_string(path);
            let text = text.map_err(|error| {
                ConfigError(format!("cannot read the settings file {name}: {error}"))
            })?;
            settings = Settings::parse(&text, &name)?;
            written =
                toml::from_str(&text).map_err(|error| ConfigError(format!("{name}: {error}")))?;
        }
        settings.overlay(flags);
        settings.fit_memory(&written, MemoryLimit::of_this_process())?;
        Ok((settings, written))
    }

    /// Parses a settings file. Errors name the file, the line and the key.
    pub(crate) fn parse(text: &str, file: &str) -> Result<Settings, ConfigError> {
        let settings: Settings = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            let line = text.as_bytes()[..start.min(text.len())]
                .iter()
                .filter(|byte| **byte == b'\n')
                .count()
                + 1;
            let written = text.lines().nth(line - 1).unwrap_or_default().trim();
            // Addresses may have a password. Those of webhooks and their headers are secrets.
            let is_secret = ["catalog", "postgres", "password", "client_secret", "alertmanager"]
                .iter()
                .any(|it| written.contains(it))
                || text.lines().take(line).any(|it| it.contains("webhook") && !it.starts_with('#'));
            let written = match written.split_once('=') {
                Some((key, _)) if is_secret && !key.contains(':') => key.trim_end(),
                _ if is_secret => "***",
                _ => written,
            };
            let mut message = error.message().replace('\n', " ");
            if let (true, Some(start), Some(end)) =
                (is_secret, message.find("string \""), message.rfind('"'))
            {
                message.replace_range(start..=end, "string");
            }
            ConfigError(format!("{file}, line {line} ({written}): {message}"))
        })?;
        // Top-level keys must not be set a second time in the table of a crate.
        let table: toml::Table = toml::from_str(text)
            .map_err(|error| ConfigError(format!("{file}: {}", error.message())))?;
        for (section, key, top) in [
            ("storage", "data", "data"),
            ("storage", "retention", "retention"),
            ("storage", "disk_limit_bytes", "disk_limit"),
            ("cluster", "store", "store"),
            ("cluster", "catalog", "catalog"),
            ("cluster", "roles", "role"),
            ("ingest", "retention", "retention"),
        ] {
            if table.get(section).and_then(|table| table.get(key)).is_some() {
                return Err(ConfigError(format!(
                    "{file}: {section}.{key} is set by `{top}` at the top of the file: write it \
                        there"
                )));
            }
        }
        Ok(settings)
    }

    /// The address of each protocol with a port of its own, by its name in the table of sources.
    fn port_settings(&self) -> [(&'static str, &Option<String>); 3] {
        [("syslog", &self.syslog), ("gelf", &self.gelf), ("forward", &self.forward)]
    }

    /// Passes the top-level settings to the crates, and validates all settings.
    fn compose(&mut self) -> Result<(), ConfigError> {
        let folder = match self.data.clone() {
            Some(folder) if folder.as_os_str().is_empty() => {
                return Err(ConfigError(
                    "the name of the data folder is empty: set it with --data".to_owned(),
                ));
            }
            Some(folder) => folder,
            None => platform_folder()?,
        };
        self.storage.data = folder.clone();
        self.data = Some(folder);
        let retention = self.retention.compose()?;
        (self.storage.retention, self.ingest.retention) = (retention.clone(), retention);
        if let Some(text) = &self.disk_limit {
            self.storage.disk_limit_bytes = Some(parse_size("disk_limit", text)?);
            self.storage.check_disk_limit().map_err(ConfigError)?;
        }
        self.ingest.policy = self.policy().map_err(ConfigError)?;
        self.check_calls().map_err(ConfigError)?;
        self.oidc_groups()?;
        self.compose_cluster()?;
        self.server.check().map_err(|problem| ConfigError(format!("server.{problem}")))?;
        self.storage.check().map_err(|problem| ConfigError(format!("storage.{problem}")))?;
        self.ingest.check().map_err(|problem| ConfigError(format!("ingest.{problem}")))?;
        self.query.check().map_err(|problem| ConfigError(format!("query.{problem}")))?;
        self.web.check().map_err(|problem| ConfigError(problem.to_string()))?;
        self.ui.check().map_err(|problem| ConfigError(format!("ui.{problem}")))?;
        self.alerts.check().map_err(|problem| ConfigError(format!("alerts.{problem}")))?;
        self.destinations()?;
        self.origins()?;
        self.hosts()?;
        self.tls()?;
        self.peer_listener()?;
        Ok(())
    }

    /// The origins whose pages may send records.
    pub(crate) fn origins(&self) -> Result<AllowedOrigins, ConfigError> {
        AllowedOrigins::new(&self.cors_origins).map_err(ConfigError)
    }

    /// The additional host names of this server, with that of its external address.
    pub(crate) fn hosts(&self) -> Result<AllowedHosts, ConfigError> {
        let external = self.given_external_url()?.and_then(|url| Some(url.domain()?.to_owned()));
        let names = Vec::from_iter(self.allowed_hosts.iter().cloned().chain(external));
        AllowedHosts::new(&names).map_err(ConfigError)
    }

    /// The certificate files, if TLS is configured.
    pub(crate) fn tls(&self) -> Result<Option<TlsFiles>, ConfigError> {
        match (&self.tls_cert, &self.tls_key) {
            (Some(certificate), Some(key)) => {
                let client_ca = self.tls_client_ca.clone();
                Ok(Some(TlsFiles { certificate: certificate.clone(), key: key.clone(), client_ca }))
            }
            (None, None) if self.tls_client_ca.is_none() => Ok(None),
            _ => Err(ConfigError(
                "TLS needs a certificate and its key: set both --tls-cert and \
                                  --tls-key"
                    .to_owned(),
            )),
        }
    }

    /// Returns how the listeners can be reached. Remote connections need TLS and a token, or the
    /// phrase.
    pub(crate) fn exposure(&self, has_token: bool) -> Result<ListenerExposure, ConfigError> {
        let (tls, has_token) = (self.tls_cert.is_some(), has_token || self.requires_credentials());
        let insecure = self.source_ports()?.iter().any(|port| port.is_insecure);
        let mut exposure = ListenerExposure { loopback: true, tls, insecure };
        for (name, text) in
            [("otlp-grpc", &self.otlp_grpc), ("otlp-http", &self.otlp_http), ("http", &self.http)]
        {
            let address = self.listen_address(name, text)?;
            if address.ip().to_canonical().is_loopback() {
                continue;
            }
            exposure.loopback = false;
            if tls && has_token {
                continue;
            }
            exposure.insecure = true;
            let missing = match (tls, has_token) {
                (false, false) => {
                    "enable TLS with --tls-cert and --tls-key and create a token with `needle \
                     token create`"
                }
                (false, true) => "enable TLS with --tls-cert and --tls-key",
                (true, _) => "create a token with `needle token create`",
            };
            match self.insecure_listen.as_deref() {
                Some(INSECURE_PHRASE) => {}
                Some(other) => {
                    return Err(ConfigError(format!(
                        "--insecure-listen={other} is not valid: use \
                         --insecure-listen={INSECURE_PHRASE}"
                    )));
                }
                None => {
                    return Err(ConfigError(format!(
                        "--{name} {address} accepts remote connections: {missing}, or allow access \
                         without them with --insecure-listen={INSECURE_PHRASE}"
                    )));
                }
            }
        }
        Ok(exposure)
    }

    /// Parses the address of a listener.
    pub(crate) fn listen_address(&self, name: &str, text: &str) -> Result<SocketAddr, ConfigError> {
        let address = text.to_socket_addrs().ok().and_then(|mut addresses| addresses.next());
        address.ok_or_else(|| {
            ConfigError(format!(
                "--{name} {text} is not an address: use one with a port, e.g. \
                                 127.0.0.1:4317; port 0 uses a free one"
            ))
        })
    }
}

fn platform_folder() -> Result<PathBuf, ConfigError> {
    let strategy = etcetera::choose_base_strategy().map_err(|_| {
        ConfigError(
            "cannot determine the data folder without a home folder: set --data or NEEDLE_DATA"
                .to_owned(),
        )
    })?;
    Ok(strategy.data_dir().join("needle"))
}

/// Parses a size in bytes, such as `50GB`, `512MiB` or `1000000`.
pub(crate) fn parse_size(key: &str, text: &str) -> Result<u64, ConfigError> {
    let text = text.trim();
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let factor: Option<u64> = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => Some(1),
        "k" | "kb" => Some(1000),
        "m" | "mb" => Some(1000_u64.pow(2)),
        "g" | "gb" => Some(1000_u64.pow(3)),
        "t" | "tb" => Some(1000_u64.pow(4)),
        "kib" => Some(1 << 10),
        "mib" => Some(1 << 20),
        "gib" => Some(1 << 30),
        "tib" => Some(1 << 40),
        _ => None,
    };
    number
        .parse::<u64>()
        .ok()
        .zip(factor)
        .and_then(|(number, factor)| number.checked_mul(factor))
        .ok_or_else(|| {
            ConfigError(format!("{key}: {text:?} is not a size: use one like 50GB or 512MiB"))
        })
}

#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod tests;
