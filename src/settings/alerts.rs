//! Checks the settings of alerts, of their receivers, and the address in their links.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use needle_storage::model::Tenant;
use serde::{Deserialize, Deserializer, Serialize};
use url::{Position, Url};

use super::Settings;
use crate::exit::ConfigError;

const ALERTS_PATH: &str = "/api/v2/alerts";
pub(super) const HIDDEN: &str = "***";

/// How alert rules are evaluated.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AlertSettings {
    /// The time limit of the query of a rule. A rule that exceeds it fails.
    pub(crate) timeout_ms: u64,
    /// How many rules are evaluated at the same time.
    pub(crate) concurrent_rules_max: usize,
    /// In a cluster, another node takes over the rules after the node that evaluates them was
    /// silent for this long.
    pub(crate) lease_ms: u64,
    /// The tenants whose alerts the Alertmanagers get. `"*"` stands for all.
    pub(crate) alertmanager_tenants: Vec<String>,
    /// The receivers beside Alertmanager, by name.
    pub(crate) webhooks: BTreeMap<String, Webhook>,
}

impl Default for AlertSettings {
    fn default() -> AlertSettings {
        AlertSettings {
            timeout_ms: 60_000,
            concurrent_rules_max: 4,
            lease_ms: 15_000,
            alertmanager_tenants: default_tenants(),
            webhooks: BTreeMap::new(),
        }
    }
}

/// A table `[alerts.webhooks.NAME]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Webhook {
    url: String,
    #[serde(default)]
    format: MessageFormat,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default = "default_tenants")]
    tenants: Vec<String>,
}

fn default_tenants() -> Vec<String> {
    vec![Tenant::default().as_str().to_owned()]
}

/// The form of the requests to a receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MessageFormat {
    #[default]
    Json,
    Slack,
    #[serde(skip_deserializing)]
    Alertmanager,
}

/// Where alerts are sent.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    /// It has no secret.
    pub(crate) name: String,
    pub(crate) url: Url,
    pub(crate) format: MessageFormat,
    pub(crate) headers: HeaderMap,
    /// Whose alerts it gets; none for all. Labels and samples have the text of their logs.
    tenants: Option<Vec<Tenant>>,
}

impl Destination {
    pub(crate) fn serves(&self, tenant: &Tenant) -> bool {
        self.tenants.as_ref().is_none_or(|tenants| tenants.contains(tenant))
    }
}

impl AlertSettings {
    pub(super) fn check(&self) -> Result<(), String> {
        let limits = [
            ("timeout_ms", self.timeout_ms, 1..=3_600_000),
            ("concurrent_rules_max", self.concurrent_rules_max as u64, 1..=1000),
            ("lease_ms", self.lease_ms, 1000..=120_000),
        ];
        match limits.into_iter().find(|(_, value, allowed)| !allowed.contains(value)) {
            Some((key, value, allowed)) => {
                Err(format!("{key} is {value}: use {} to {}", allowed.start(), allowed.end()))
            }
            None => Ok(()),
        }
    }
}

impl Settings {
    /// The Alertmanagers and the webhooks.
    pub(crate) fn destinations(&self) -> Result<Vec<Destination>, ConfigError> {
        let given = self.alertmanager.iter().filter(|text| !text.trim().is_empty());
        let webhooks = self.alerts.webhooks.iter().map(|(name, it)| it.destination(name));
        let tenants = tenants("alerts.alertmanager_tenants", &self.alerts.alertmanager_tenants)?;
        let mut all = BTreeMap::new();
        for destination in given.map(|text| alertmanager(text, tenants.clone())).chain(webhooks) {
            let destination = destination?;
            if let Some(Destination { name, .. }) =
                all.insert(destination.name.clone(), destination)
            {
                return Err(ConfigError(format!("{name} is given twice: remove one")));
            }
        }
        Ok(all.into_values().collect())
    }

    /// The start of links to the UI, without `/` at its end. `http` is the address of its listener.
    pub(crate) fn external_url(&self, http: SocketAddr) -> Result<String, ConfigError> {
        if let Some(url) = self.given_external_url()? {
            return Ok(url.as_str().trim_end_matches('/').to_owned());
        }
        let scheme = if self.tls_cert.is_some() { "https" } else { "http" };
        Ok(match whoami::hostname().ok().filter(|_| http.ip().is_unspecified()) {
            Some(host) => format!("{scheme}://{host}:{}", http.port()),
            None => format!("{scheme}://{http}"),
        })
    }

    pub(crate) fn given_external_url(&self) -> Result<Option<Url>, ConfigError> {
        let Some(text) = self.external_url.as_deref().filter(|it| !it.is_empty()) else {
            return Ok(None);
        };
        let url = http_url("--external-url", text, "https://needle.example")?;
        let has_user = !url.username().is_empty() || url.password().is_some();
        if has_user || !url[Position::AfterPath..].is_empty() {
            return Err(ConfigError(
                "--external-url has a user, a `?` or a `#`: give only host, port and path".into(),
            ));
        }
        let path = url.path().trim_end_matches('/');
        if path.contains("//")
            || !path.chars().all(|c| c.is_ascii_alphanumeric() || "/-._~".contains(c))
        {
            return Err(ConfigError(format!(
                "--external-url has the path {path}: use only letters, digits and - . _ ~"
            )));
        }
        // The server could not tell whether a proxy has removed such a path.
        let own = ["/api", "/v1", "/assets", "/metrics", "/mcp", "/healthz", "/readyz"];
        if own.contains(&path) || ["/api/v1", "/v1/"].iter().any(|own| path.starts_with(own)) {
            return Err(ConfigError(format!(
                "--external-url has the path {path}, which is a route of needle: choose another"
            )));
        }
        Ok(Some(url))
    }

    /// Leaves of each address only what names the receiver.
    pub(super) fn hide_secrets_of_receivers(&mut self) {
        for text in &mut self.alertmanager {
            let Ok(mut url) = Url::parse(text) else { continue };
            if url.password().is_some() && url.set_password(Some(HIDDEN)).is_ok() {
                *text = url.into();
            }
        }
        for Webhook { url, headers, .. } in self.alerts.webhooks.values_mut() {
            let origin = Url::parse(url).map(|url| url.origin().ascii_serialization());
            *url = format!("{}/{HIDDEN}", origin.unwrap_or_default());
            headers.values_mut().for_each(|value| *value = HIDDEN.to_owned());
        }
    }
}

impl Webhook {
    fn destination(&self, name: &str) -> Result<Destination, ConfigError> {
        let key = format!("alerts.webhooks.{name}");
        let header = |(name, value): (&String, &String)| {
            // `from_str` would refuse all but ASCII.
            let value = HeaderValue::from_bytes(value.as_bytes());
            let pair = HeaderName::try_from(name).ok().zip(value.ok());
            pair.ok_or_else(|| ConfigError(format!("{key}.headers: {name:?} is no valid header")))
        };
        Ok(Destination {
            name: name.to_owned(),
            url: http_url(&format!("{key}.url"), &self.url, "https://hooks.example/needle")?,
            format: self.format,
            headers: self.headers.iter().map(header).collect::<Result<_, _>>()?,
            tenants: tenants(&format!("{key}.tenants"), &self.tenants)?,
        })
    }
}

/// Parses the tenants of a receiver; none for all.
fn tenants(key: &str, names: &[String]) -> Result<Option<Vec<Tenant>>, ConfigError> {
    if names.iter().any(|name| name == "*") {
        return Ok(None);
    }
    let tenant =
        |name: &String| Tenant::new(name).map_err(|it| ConfigError(format!("{key}: {it}")));
    names.iter().map(tenant).collect::<Result<_, _>>().map(Some)
}

fn alertmanager(text: &str, tenants: Option<Vec<Tenant>>) -> Result<Destination, ConfigError> {
    let mut url = http_url("--alertmanager", text, "http://alertmanager:9093")?;
    let prefix = url.path().trim_end_matches('/').trim_end_matches(ALERTS_PATH).to_owned();
    let name = format!("Alertmanager {}{prefix}", &url[Position::BeforeHost..Position::AfterPort]);
    url.set_path(&format!("{prefix}{ALERTS_PATH}"));
    Ok(Destination {
        name,
        url,
        format: MessageFormat::Alertmanager,
        headers: HeaderMap::new(),
        tenants,
    })
}

/// The error does not quote the text, which may have a secret.
fn http_url(key: &str, text: &str, example: &str) -> Result<Url, ConfigError> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or_else(|| ConfigError(format!("{key} is not an HTTP address: use one like {example}")))
}

/// Reads a list of texts, or one text.
pub(super) fn one_or_many<'d, D: Deserializer<'d>>(from: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "write an address in quotes, or a list of them")]
    enum Written {
        One(String),
        Many(Vec<String>),
    }
    Ok(match Written::deserialize(from)? {
        Written::One(text) => vec![text],
        Written::Many(texts) => texts,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_an_alertmanager_may_have_a_prefix_and_the_route() {
        for text in ["http://u:p@am:9093/x", "http://u:p@am:9093/x/api/v2/alerts/"] {
            let Destination { name, url, .. } = alertmanager(text, None).unwrap();
            assert_eq!(name, "Alertmanager am:9093/x");
            assert_eq!(url.as_str(), "http://u:p@am:9093/x/api/v2/alerts");
        }
        assert!(alertmanager("am:9093", None).unwrap_err().0.contains("http://alertmanager:9093"));
    }

    #[test]
    fn secrets_are_in_no_message() {
        let file = "alertmanager = 'http://u:s3cret@am'\n[alerts.webhooks.chat]\n\
                    url = 'https://chat.example/s3cret'\nheaders = { authorization = 's3cret' }\n";
        let mut settings = Settings::parse(file, "f").unwrap();
        assert_eq!(settings.destinations().unwrap().len(), 2);
        settings.hide_secrets_of_receivers();
        assert!(!serde_json::to_string(&settings).unwrap().contains("s3cret"));
        for file in [
            "[alerts.webhooks]\nchat = 'https://chat.example/s3cret'",
            "[alerts.webhooks.chat]\nurl = https://chat.example/s3cret",
            "alertmanager = http://u:s3cret@am",
        ] {
            let error = Settings::parse(file, "f").unwrap_err().0;
            assert!(error.contains("line") && !error.contains("s3cret"), "{error}");
        }
    }
}
