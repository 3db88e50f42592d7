//! Gets the tokens for SASL/OAUTHBEARER. librdkafka asks for the next one after 80 % of a token's
//! life (`rd_kafka_oauthbearer_set_token0`). Its own client for OIDC would need libcurl.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use needle_storage::{AwsCredentialProvider, aws_credentials, http_error_cause};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rdkafka::client::OAuthToken;
use reqwest::Client;
use ring::{digest, hmac};
use serde_json::Value;
use url::Url;

use crate::options::KafkaOptions;

/// The life of a token from a file, or of one whose end is unknown.
const SHORT_LIFE_S: i64 = 10;
/// The life of a token for MSK. Temporary keys are valid for at least so long (`TokenCache` in
/// `object_store`).
const MSK_LIFE_S: i64 = 300;
/// The bytes that Signature Version 4 escapes.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Where tokens come from.
pub(crate) enum TokenSource {
    /// A file that another program renews.
    File(PathBuf),
    /// An identity provider, with the grant `client_credentials` (RFC 6749, 4.4).
    Provider { http: Client, url: Url, client: String, secret: String, scope: Option<String> },
    /// A signature with the keys of AWS.
    Msk { region: String, keys: AwsCredentialProvider },
}

/// Reads a file without its byte order mark and its last line break.
pub(crate) fn read_secret(path: &Path) -> Result<String, String> {
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    Ok(text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())
}

impl TokenSource {
    /// Reads the settings of `oauthbearer`, and takes those of OIDC out of the properties.
    pub(crate) fn of(
        settings: &KafkaOptions<'_>,
        properties: &mut BTreeMap<String, String>,
    ) -> Result<TokenSource, String> {
        let mut take = |name: &str| properties.remove(&format!("sasl.oauthbearer.{name}"));
        let file = settings.password_file;
        let secret = file.map(read_secret).transpose()?;
        let Some(url) = take("token.endpoint.url") else {
            return Ok(TokenSource::File(PathBuf::from(file.ok_or(
                "--kafka-sasl oauthbearer needs a token in --kafka-password-file, or \
                 sasl.oauthbearer.token.endpoint.url in [kafka_properties]",
            )?)));
        };
        take("method");
        let url = Url::parse(&url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("sasl.oauthbearer.token.endpoint.url must begin with https://")?;
        let client = take("client.id").or(settings.user.map(str::to_owned));
        let (client, secret) = client.zip(take("client.secret").or(secret)).ok_or(
            "the token endpoint needs the client's id in --kafka-user, and its secret in \
             --kafka-password-file",
        )?;
        let http = (settings.http_client)(&url).build().map_err(http_error_cause)?;
        Ok(TokenSource::Provider { http, url, client, secret, scope: take("scope") })
    }

    pub(crate) fn of_msk(brokers: &[String]) -> Result<TokenSource, String> {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let region = brokers.iter().find_map(|it| region_of(it)).map(str::to_owned);
        let region = region.or(variable("AWS_REGION")).or(variable("AWS_DEFAULT_REGION"));
        let region = region.ok_or("--kafka-sasl aws-msk-iam needs a region: set AWS_REGION")?;
        let keys = aws_credentials(&region);
        let keys = keys.map_err(|error| format!("--kafka-sasl aws-msk-iam: {error}"))?;
        Ok(TokenSource::Msk { region, keys })
    }

    pub(crate) async fn token(&self) -> Result<OAuthToken, String> {
        let now = Timestamp::now();
        let (token, life_s) = match self {
            TokenSource::File(path) => (read_secret(path)?.trim().to_owned(), SHORT_LIFE_S),
            TokenSource::Provider { http, url, client, secret, scope } => {
                let mut form = vec![("grant_type", "client_credentials")];
                form.extend(scope.as_deref().map(|scope| ("scope", scope)));
                let request = http.post(url.clone());
                let granted = grant(request.basic_auth(client, Some(secret)).form(&form)).await;
                granted.map_err(|error| format!("the token endpoint has failed: {error}"))?
            }
            TokenSource::Msk { region, keys } => {
                let key = keys.get_credential().await;
                let key = key.map_err(|error| format!("AWS gives no key: {error}"))?;
                let url = msk_url(region, &key.key_id, &key.secret_key, key.token.as_deref(), now);
                (URL_SAFE_NO_PAD.encode(url), MSK_LIFE_S)
            }
        };
        let lifetime_ms = now.as_millisecond() + 1_000 * life_s;
        Ok(OAuthToken { token, principal_name: "needle".to_owned(), lifetime_ms })
    }
}

/// Sends the request for a token, and returns the token with its life in seconds.
async fn grant(request: reqwest::RequestBuilder) -> Result<(String, i64), String> {
    let response = request.send().await.map_err(http_error_cause)?;
    let status = response.status();
    let body = response.bytes().await.map_err(http_error_cause)?;
    let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
    let Some(token) = answer["access_token"].as_str() else {
        return Err(format!("{status}, {}", answer["error"].as_str().unwrap_or("no token")));
    };
    // Some providers write the number as a string.
    let life_s = answer["expires_in"].to_string().trim_matches('"').parse::<u32>();
    Ok((token.to_owned(), life_s.map_or(SHORT_LIFE_S, i64::from)))
}

/// Returns the region in the address of a broker of MSK.
fn region_of(address: &str) -> Option<&str> {
    let (rest, region) = address.split_once(".amazonaws.com")?.0.rsplit_once('.')?;
    (rest.ends_with(".kafka") || rest.ends_with(".kafka-serverless")).then_some(region)
}

/// Signs the request that MSK takes as a token (`aws-msk-iam-sasl-signer-python`,
/// `MSKAuthTokenProvider.py`; IAM User Guide, "Create a signed AWS API request").
fn msk_url(region: &str, id: &str, secret: &str, session: Option<&str>, now: Timestamp) -> String {
    const ALGORITHM: &str = "AWS4-HMAC-SHA256";
    let hex = |bytes: &[u8]| String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
    let hash = |text: &str| hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref());
    let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
    let scope = format!("{}/{region}/kafka-cluster/aws4_request", &time[..8]);
    let host = format!("kafka.{region}.amazonaws.com");
    let session = session.map(|token| format!("&X-Amz-Security-Token={}", escaped(token)));
    let query = format!(
        "Action=kafka-cluster%3AConnect&X-Amz-Algorithm={ALGORITHM}&X-Amz-Credential={}\
         &X-Amz-Date={time}&X-Amz-Expires=900{}&X-Amz-SignedHeaders=host",
        escaped(&format!("{id}/{scope}")),
        session.unwrap_or_default(),
    );
    let request = format!("GET\n/\n{query}\nhost:{host}\n\nhost\n{}", hash(""));
    let signed = format!("{ALGORITHM}\n{time}\n{scope}\n{}", hash(&request));
    let mut key = format!("AWS4{secret}").into_bytes();
    for part in scope.split('/').chain([signed.as_str()]) {
        key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().into();
    }
    format!("https://{host}/?{query}&X-Amz-Signature={}&User-Agent=needle", hex(&key))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected signatures come from botocore's `SigV4QueryAuth`, which AWS's signer calls.
    #[test]
    fn a_token_for_msk_has_the_signature_of_the_signer_of_aws() {
        let now = "2026-03-01T12:00:00Z".parse().unwrap();
        for (session, signature) in [
            (None, "20db504440a18c55a152d59f3bfdfa48fa90ddd51330661067bae55c387565c4"),
            (Some("a/b+c="), "f3ea029b14408a6f6b0326e604b441c8e5fca520bceb8dcdd9ecbc746917dc1d"),
        ] {
            let url = msk_url("eu-west-1", "id", "secret", session, now);
            assert!(url.contains(&format!("&X-Amz-Signature={signature}&")), "{url}");
        }
    }

    #[test]
    fn the_address_of_a_broker_of_msk_names_its_region() {
        assert_eq!(region_of("b-1.a.b.c2.kafka.eu-west-1.amazonaws.com:9098"), Some("eu-west-1"));
        assert_eq!(region_of("a.c1.kafka-serverless.us-east-2.amazonaws.com:1"), Some("us-east-2"));
        assert_eq!(region_of("a.eu-west-1.vpce.amazonaws.com:9098"), None);
    }
}
