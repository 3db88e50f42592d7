//! Calls the endpoints of an OpenID provider. The server starts and serves tokens without it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jsonwebtoken::jwk::Jwk;
use needle_storage::http_error_cause;
use parking_lot::Mutex;
use reqwest::header::ACCEPT;
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::Semaphore;
use url::{Url, form_urlencoded};

use crate::address::is_this_machine;
use crate::http_client::client_for;

const METADATA_LIFETIME: Duration = Duration::from_secs(300);
const ANSWER_BYTES_MAX: usize = 1 << 20;
/// Anybody can begin a sign-in. Further requests wait.
const REQUESTS_MAX: usize = 16;

/// OpenID Connect Discovery 1.0, section 3.
#[derive(Debug, Deserialize)]
pub(super) struct Metadata {
    pub(super) issuer: String,
    pub(super) authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    pub(super) userinfo_endpoint: Option<String>,
    #[serde(default = "standard_scopes")]
    pub(super) scopes_supported: Vec<String>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

/// Core, section 5.4.
fn standard_scopes() -> Vec<String> {
    vec!["profile".to_owned(), "email".to_owned()]
}

#[derive(Deserialize)]
pub(super) struct Tokens {
    pub(super) id_token: String,
    pub(super) access_token: String,
}

pub(crate) struct Provider {
    /// Without `/` at its end.
    issuer: String,
    pub(super) client_id: String,
    /// None for a public client.
    secret: Option<String>,
    client: Client,
    requests: Semaphore,
    metadata: Mutex<Option<(Instant, Arc<Metadata>)>>,
}

/// An address with TLS, or one on this machine.
pub(super) fn secure_url(text: &str) -> Result<Url, String> {
    let is_local = |url: &Url| is_this_machine(&url.origin().ascii_serialization());
    let is_secure =
        |url: &Url| url.scheme() == "https" || (url.scheme() == "http" && is_local(url));
    let url = Url::parse(text).ok().filter(is_secure);
    url.ok_or_else(|| format!("{text} is not an https address: only localhost may use http"))
}

impl Provider {
    pub(crate) fn new(
        issuer: &str,
        client_id: &str,
        secret: Option<String>,
    ) -> Result<Self, String> {
        Ok(Provider {
            client: client_for(&secure_url(issuer)?).build().map_err(http_error_cause)?,
            issuer: issuer.trim_end_matches('/').to_owned(),
            client_id: client_id.to_owned(),
            secret,
            requests: Semaphore::new(REQUESTS_MAX),
            metadata: Mutex::default(),
        })
    }

    pub(super) async fn metadata(&self) -> Result<Arc<Metadata>, String> {
        let known = self.metadata.lock().clone();
        if let Some((_, known)) = known.filter(|(read, _)| read.elapsed() < METADATA_LIFETIME) {
            return Ok(known);
        }
        let url = format!("{}/.well-known/openid-configuration", self.issuer);
        let metadata: Arc<Metadata> = self.fetch(&url, self.client.get(&url)).await?;
        // Discovery, section 4.3.
        if metadata.issuer.trim_end_matches('/') != self.issuer {
            let issuer = &metadata.issuer;
            return Err(format!("the provider names the issuer {issuer}: check --oidc-issuer"));
        }
        *self.metadata.lock() = Some((Instant::now(), metadata.clone()));
        Ok(metadata)
    }

    /// The present keys. Each sign-in reads them, so a new or a withdrawn key counts at once.
    pub(super) async fn keys(&self, metadata: &Metadata) -> Result<Vec<Jwk>, String> {
        let request = self.client.get(secure_url(&metadata.jwks_uri)?);
        let set: Value = self.fetch("the keys", request).await?;
        // Keys of unknown kinds are ignored (RFC 7517, section 5).
        let keys = set["keys"].as_array().into_iter().flatten();
        Ok(keys.filter_map(|key| Jwk::deserialize(key).ok()).collect())
    }

    /// Exchanges a code for tokens (RFC 6749, section 4.1.3).
    pub(super) async fn redeem(
        &self,
        metadata: &Metadata,
        code: &str,
        verifier: &str,
        redirect_uri: &str,
    ) -> Result<Tokens, String> {
        let mut request = self.client.post(secure_url(&metadata.token_endpoint)?);
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", redirect_uri),
        ];
        let methods = &metadata.token_endpoint_auth_methods_supported;
        match &self.secret {
            Some(secret)
                if methods.is_empty() || methods.iter().any(|it| it == "client_secret_basic") =>
            {
                // RFC 6749, section 2.3.1.
                let [user, password] = [&self.client_id, secret].map(|text| {
                    String::from_iter(form_urlencoded::byte_serialize(text.as_bytes()))
                });
                request = request.basic_auth(user, Some(password));
            }
            secret => {
                form.push(("client_id", &self.client_id));
                form.extend(secret.as_deref().map(|secret| ("client_secret", secret)));
            }
        }
        self.fetch("the tokens", request.form(&form)).await
    }

    /// The claims about a subject (Core, section 5.3.2).
    pub(super) async fn user_info(
        &self,
        url: &str,
        token: &str,
        subject: &Value,
    ) -> Result<Value, String> {
        let request = self.client.get(secure_url(url)?).bearer_auth(token);
        let info = Some(self.fetch::<Value>("the user info", request).await?);
        let info = info.filter(|info| info["sub"] == *subject);
        info.ok_or_else(|| "the user info is that of another user".to_owned())
    }

    async fn fetch<T: DeserializeOwned>(
        &self,
        what: &str,
        request: RequestBuilder,
    ) -> Result<T, String> {
        let _turn = self.requests.acquire().await;
        let fetched = async {
            let request = request.header(ACCEPT, "application/json");
            let (mut response, mut body) =
                (request.send().await.map_err(http_error_cause)?, Vec::new());
            while let Some(piece) = response.chunk().await.map_err(http_error_cause)? {
                body.extend_from_slice(&piece);
                if body.len() > ANSWER_BYTES_MAX {
                    return Err(format!("its answer has more than {ANSWER_BYTES_MAX} bytes"));
                }
            }
            if !response.status().is_success() {
                // RFC 6749, section 5.2.
                let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
                let texts = ["error", "error_description"].map(|key| answer[key].as_str());
                let texts = String::from_iter(texts.iter().flatten().map(|it| format!(", {it}")));
                return Err(format!("it answers {}{texts}", response.status()));
            }
            serde_json::from_slice(&body).map_err(|error| format!("invalid answer ({error})"))
        };
        fetched.await.map_err(|cause| format!("cannot get {what} from the provider: {cause}"))
    }
}
