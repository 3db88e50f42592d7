//! Configures the client of Azure Blob Storage. The names of `object_store` come first, then a
//! connection string, then the other variables of the Azure CLI
//! (<https://learn.microsoft.com/azure/storage/blobs/authorize-data-operations-cli>).

use std::collections::HashMap;

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};

use super::connector::CloudConnector;
use super::variables::{Variables, client_options, endpoint, single_line};

const CONNECTION_STRING: &str = "AZURE_STORAGE_CONNECTION_STRING";
/// Variables of Azure's tools that `object_store` knows by other names.
const OTHER_NAMES: [(&str, Key); 4] = [
    ("AZURE_STORAGE_ACCOUNT", Key::AccountName),
    ("AZURE_STORAGE_KEY", Key::AccessKey),
    ("AZURE_STORAGE_SERVICE_ENDPOINT", Key::Endpoint),
    ("IDENTITY_ENDPOINT", Key::MsiEndpoint),
];
/// Ways to sign in that the client lacks. It would use the identity of the machine in their place.
const UNSUPPORTED: [&str; 2] = ["AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_USERNAME"];

type Settings = HashMap<Key, String>;

pub(super) fn builder(
    variables: &Variables,
    given_endpoint: Option<&str>,
) -> Result<MicrosoftAzureBuilder, String> {
    let own = variables.options::<Key>("AZURE_")?;
    let own: Settings = own.into_iter().map(|(key, value)| (key, value.to_owned())).collect();
    let mut of_tools = Settings::new();
    for (name, key) in OTHER_NAMES {
        if let Some(value) = variables.get(name) {
            of_tools.insert(key, single_line(name, value)?.to_owned());
        }
    }
    if let Some(text) = variables.get(CONNECTION_STRING) {
        of_tools = connection(text)?;
    }
    // The key and the endpoint of one account are of no use for another.
    let accounts = own.get(&Key::AccountName).zip(of_tools.get(&Key::AccountName));
    if accounts.is_some_and(|(one, other)| one != other) {
        of_tools.retain(|key, _| *key == Key::MsiEndpoint);
    }
    let mut settings = of_tools;
    settings.extend(own);
    let keys =
        [Key::AccessKey, Key::SasKey, Key::Token, Key::ClientSecret, Key::FederatedTokenFile];
    if !keys
        .iter()
        .chain(&[Key::UseAzureCli, Key::UseEmulator])
        .any(|key| settings.contains_key(key))
        && let Some(name) = UNSUPPORTED.into_iter().find(|name| variables.get(name).is_some())
    {
        return Err(format!(
            "{name} is not supported: set AZURE_CLIENT_SECRET or AZURE_STORAGE_KEY"
        ));
    }
    let named = given_endpoint.or(settings.get(&Key::Endpoint).map(String::as_str));
    let named = named.map(endpoint).transpose()?;
    let options = client_options(variables, "AZURE_", named.as_deref())?;
    settings.extend(named.map(|endpoint| (Key::Endpoint, endpoint)));
    let builder = MicrosoftAzureBuilder::new()
        .with_client_options(options)
        .with_http_connector(CloudConnector);
    Ok(settings.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value)))
}

/// Reads `AccountName=…;AccountKey=…`
/// (<https://learn.microsoft.com/azure/storage/common/storage-configure-connection-string>).
pub(super) fn connection(text: &str) -> Result<Settings, String> {
    let invalid = || {
        format!(
            "{CONNECTION_STRING} is invalid: give AccountName=NAME;AccountKey=KEY, or \
                 BlobEndpoint=URL;SharedAccessSignature=TOKEN"
        )
    };
    let mut parts = HashMap::new();
    for part in text.split(';').filter(|part| !part.trim().is_empty()) {
        let (name, value) = part.split_once('=').ok_or_else(invalid)?;
        parts.insert(
            name.trim().to_ascii_lowercase(),
            single_line(CONNECTION_STRING, value.trim())?,
        );
    }
    let part = |name: &str| parts.get(name).copied();
    if part("usedevelopmentstorage").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return Ok(Settings::from([(Key::UseEmulator, "true".to_owned())]));
    }
    let (key, signature) = (part("accountkey"), part("sharedaccesssignature"));
    let (account, endpoint) = match (part("accountname"), part("blobendpoint")) {
        _ if key.is_none() && signature.is_none() => return Err(invalid()),
        (Some(account), Some(endpoint)) => (Some(account), endpoint.to_owned()),
        (Some(account), None) => {
            let protocol = part("defaultendpointsprotocol").unwrap_or("https");
            let suffix = part("endpointsuffix").unwrap_or("core.windows.net");
            (Some(account), format!("{protocol}://{account}.blob.{suffix}"))
        }
        // The client demands a name, and uses it only to sign with a key.
        (None, Some(endpoint)) if key.is_none() => {
            (endpoint.split(['/', '.']).nth(2), endpoint.to_owned())
        }
        (None, _) => return Err(invalid()),
    };
    let settings = [
        (Key::AccountName, account),
        (Key::Endpoint, Some(&endpoint)),
        (Key::AccessKey, key),
        (Key::SasKey, signature),
    ];
    Ok(settings.into_iter().filter_map(|(key, value)| Some((key, value?.to_owned()))).collect())
}
