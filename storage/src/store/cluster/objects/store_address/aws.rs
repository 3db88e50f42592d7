//! Configures the client of S3. A parameter of the address comes first, then the profile that the
//! address names, then the variables, then the profile of the environment
//! (<https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html>).

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::{Certificate, ClientOptions};

use super::aws_profile::Profile;
use super::connector::CloudConnector;
use super::variables::{Variables, client_options, endpoint, single_line};

const KEY_VARIABLES: [&str; 4] =
    ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_TOKEN"];
const METADATA_ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
const CONTAINER_TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
/// Settings that choose another host, which the client cannot do by itself.
const HOST_SETTINGS: [&str; 2] = ["use_fips_endpoint", "use_dualstack_endpoint"];

/// The parameters of the address.
#[derive(Debug, Default)]
pub(super) struct Given<'a> {
    pub(super) endpoint: Option<&'a str>,
    pub(super) region: Option<&'a str>,
    pub(super) profile: Option<&'a str>,
}

pub(super) fn builder(variables: &Variables, given: &Given<'_>) -> Result<AmazonS3Builder, String> {
    let name = given.profile.or(variables.first(&["AWS_PROFILE", "AWS_DEFAULT_PROFILE"]));
    let profile = match Profile::load(variables, name) {
        // Released versions do not read profiles, and work with the key in the variables.
        Err(reason) if given.profile.is_none() && variables.get("AWS_ACCESS_KEY_ID").is_some() => {
            tracing::warn!("{reason}");
            Profile::default()
        }
        profile => profile?,
    };
    let setting = |in_profile: &str, names: &[&str]| match given.profile {
        Some(_) => profile.get(in_profile).or(variables.first(names)),
        None => variables.first(names).or(profile.get(in_profile)),
    };
    let is_on = |name: &&str| {
        let value = setting(name, &[&format!("AWS_{}", name.to_ascii_uppercase())]);
        value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
    };
    let configured =
        setting("endpoint_url", &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
    let unsupported = match (given.endpoint, configured) {
        (Some(_), _) => None,
        (None, Some(_)) => Some("ignore_configured_endpoint_urls").filter(is_on),
        (None, None) => HOST_SETTINGS.into_iter().find(is_on),
    };
    if let Some(name) = unsupported {
        return Err(format!(
            "AWS_{} ({name} in a profile) is not supported: add ?endpoint=URL to the address",
            name.to_ascii_uppercase()
        ));
    }
    let endpoint = given.endpoint.or(configured).map(endpoint).transpose()?;
    let mut options = client_options(variables, "AWS_", endpoint.as_deref())?;
    if let Some(path) = setting("ca_bundle", &["AWS_CA_BUNDLE"]) {
        options = trusting(options, path)?;
    }
    let mut builder =
        AmazonS3Builder::new().with_client_options(options).with_http_connector(CloudConnector);
    // A session token of the environment does not belong to the key of a profile.
    let own = variables.without(if given.profile.is_some() { &KEY_VARIABLES } else { &[] });
    for (key, value) in own.options::<Key>("AWS_")? {
        builder = builder.with_config(key, value);
    }
    let region = given.region.or(setting("region", &["AWS_REGION", "AWS_DEFAULT_REGION"]));
    for (key, name, value) in [
        (Key::S3Endpoint, "the endpoint", endpoint.as_deref()),
        (Key::Region, "the region", region),
        (Key::MetadataEndpoint, METADATA_ENDPOINT, variables.get(METADATA_ENDPOINT)),
    ] {
        if let Some(value) = value {
            builder = builder.with_config(key, single_line(name, value)?.trim_end_matches('/'));
        }
    }
    with_key(builder, &own, &profile, given.profile.is_some())
}

/// Adds the key of the profile, unless the variables have one.
fn with_key(
    builder: AmazonS3Builder,
    variables: &Variables,
    profile: &Profile,
    is_given: bool,
) -> Result<AmazonS3Builder, String> {
    let has = |name| variables.get(name).is_some();
    let has_key = has("AWS_ACCESS_KEY_ID")
        || has("AWS_SECRET_ACCESS_KEY")
        || (has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN"));
    if has_key && !is_given {
        return Ok(builder);
    }
    if let Some((id, secret)) = profile.key()? {
        let id = single_line("aws_access_key_id", id)?;
        let builder = builder.with_access_key_id(id).with_secret_access_key(secret);
        return Ok(match profile.get("aws_session_token") {
            Some(token) => builder.with_token(single_line("aws_session_token", token)?),
            None => builder,
        });
    }
    if is_given {
        return Err(
            "its profile has no key: add aws_access_key_id and aws_secret_access_key".into()
        );
    }
    // The client reads this file itself, and sends all of it as a header (`eks_credential`).
    if !has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
        && has("AWS_CONTAINER_CREDENTIALS_FULL_URI")
        && let Some(Ok(token)) = variables.get(CONTAINER_TOKEN_FILE).map(std::fs::read_to_string)
    {
        single_line(&format!("the file of {CONTAINER_TOKEN_FILE}"), &token)?;
    }
    // In these cases the client would ask the machine for its role (`AmazonS3Builder::build`).
    let is_container = has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
        || (has("AWS_CONTAINER_CREDENTIALS_FULL_URI") && has(CONTAINER_TOKEN_FILE));
    if is_container || variables.is("AWS_SKIP_SIGNATURE", "true") {
        Ok(builder)
    } else if has("AWS_CONTAINER_CREDENTIALS_FULL_URI") {
        Err("AWS_CONTAINER_CREDENTIALS_FULL_URI is not supported alone: set \
             AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE too"
            .to_owned())
    } else if variables.is("AWS_EC2_METADATA_DISABLED", "true") {
        Err("there is no key, and AWS_EC2_METADATA_DISABLED forbids the role of the machine: set \
             AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            .to_owned())
    } else {
        Ok(builder)
    }
}

/// Trusts the certificates of a file, beside those of the system.
fn trusting(options: ClientOptions, path: &str) -> Result<ClientOptions, String> {
    let unusable = |reason: &dyn std::fmt::Display| {
        format!(
            "AWS_CA_BUNDLE or ca_bundle names {path} ({reason}): name a PEM file of certificates"
        )
    };
    let pem = std::fs::read(path).map_err(|error| unusable(&error))?;
    let certificates = Certificate::from_pem_bundle(&pem).map_err(|error| unusable(&error))?;
    if certificates.is_empty() {
        return Err(unusable(&"it has no certificate"));
    }
    Ok(certificates.into_iter().fold(options, ClientOptions::with_root_certificate))
}
