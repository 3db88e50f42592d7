//! Turns the address of an object store into a client. The address names the place. Keys come from
//! the variables and files that the store's own tools read, so an address holds no secret.

mod aws;
mod aws_profile;
mod azure;
mod connector;
pub(crate) mod fuzzing;
#[cfg(test)]
mod tests;
mod variables;

use std::sync::Arc;

pub use object_store::aws::AwsCredentialProvider;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreScheme};
use url::Url;

use crate::disk::LocalDisk;
use crate::local_object_store::DurableLocalStore;
use variables::{Variables, client_options, endpoint};

const FORMS: &str = "use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or \
                     file:///FOLDER";

/// Opens a client without sending a request.
pub(crate) fn client(address: &str) -> Result<Arc<dyn ObjectStore>, String> {
    StoreAddress::parse(address)?.client(&Variables::of_process())
}

/// Returns the source of the keys for another service of AWS. It finds them as for a bucket.
pub fn aws_credentials(region: &str) -> Result<AwsCredentialProvider, String> {
    let given = aws::Given { region: Some(region), ..aws::Given::default() };
    let builder = aws::builder(&Variables::of_process(), &given)?;
    let client = builder.with_bucket_name("unused").build().map_err(|error| error.to_string())?;
    Ok(client.credentials().clone())
}

#[derive(Debug)]
struct StoreAddress {
    /// Without the parameters.
    url: Url,
    kind: StoreKind,
    prefix: Path,
    endpoint: Option<String>,
    region: Option<String>,
    profile: Option<String>,
    env_prefix: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StoreKind {
    Folder,
    S3,
    Google,
    Azure,
}

impl StoreAddress {
    /// Errors do not repeat the address, because an invalid one may hold a secret.
    fn parse(address: &str) -> Result<StoreAddress, String> {
        let mut url = Url::parse(address).map_err(|error| {
            format!("the address of the object store is invalid ({error}): {FORMS}")
        })?;
        let (kind, prefix) = kind_of(&url)?;
        // Azure has the form CONTAINER@ACCOUNT.blob.core.windows.net.
        let has_user = !url.username().is_empty() && kind != StoreKind::Azure;
        if has_user || url.password().is_some() {
            return Err("the address of the object store has a user or a password: give keys in \
                        variables or in a profile"
                .to_owned());
        }
        if url.fragment().is_some() {
            return Err(
                "the address of the object store has a #: parameters begin with ?, and a # \
                        of the path is written as %23"
                    .to_owned(),
            );
        }
        let (mut endpoint_url, mut region, mut profile, mut env_prefix) = (None, None, None, None);
        for (name, value) in url.query_pairs() {
            let parameter = match (name.as_ref(), kind) {
                ("endpoint", _) if kind != StoreKind::Folder => &mut endpoint_url,
                ("env_prefix", _) if kind != StoreKind::Folder => &mut env_prefix,
                ("region", StoreKind::S3) => &mut region,
                ("profile", StoreKind::S3) => &mut profile,
                // Without a mistyped `endpoint` or `profile`, records would go to another place.
                _ => return Err(unknown_parameter(&name, kind)),
            };
            if name != "endpoint" && value.contains('=') {
                return Err(format!(
                    "the {name} of the object store has a =: join parameters by &"
                ));
            }
            *parameter = Some(value.into_owned());
        }
        url.set_query(None);
        let endpoint = endpoint_url.as_deref().map(endpoint).transpose()?;
        Ok(StoreAddress { url, kind, prefix, endpoint, region, profile, env_prefix })
    }

    fn client(&self, variables: &Variables) -> Result<Arc<dyn ObjectStore>, String> {
        let store = self
            .whole_bucket(variables)
            .map_err(|error| format!("the object store {} cannot be used: {error}", self.url))?;
        if self.prefix.as_ref().is_empty() {
            return Ok(store);
        }
        Ok(Arc::new(PrefixStore::new(store, self.prefix.clone())))
    }

    fn whole_bucket(&self, all: &Variables) -> Result<Arc<dyn ObjectStore>, String> {
        let variables = &all.with_prefix(self.env_prefix.as_deref().unwrap_or_default())?;
        let (url, endpoint) = (self.url.as_str(), self.endpoint.as_deref());
        let built: object_store::Result<Arc<dyn ObjectStore>> = match self.kind {
            StoreKind::Folder => {
                let folder = self.url.to_file_path().map_err(|()| "it names no folder")?;
                Ok(Arc::new(DurableLocalStore::new(Arc::new(LocalDisk), folder)))
            }
            StoreKind::S3 => {
                let (region, profile) = (self.region.as_deref(), self.profile.as_deref());
                let builder = aws::builder(variables, &aws::Given { endpoint, region, profile })?;
                builder.with_url(url).build().map(|store| Arc::new(store) as _)
            }
            StoreKind::Google => {
                google(variables, endpoint)?.with_url(url).build().map(|store| Arc::new(store) as _)
            }
            StoreKind::Azure => {
                let builder = azure::builder(variables, endpoint)?;
                builder.with_url(url).build().map(|store| Arc::new(store) as _)
            }
        };
        built.map_err(|error| error.to_string())
    }
}

/// The error for an unknown parameter. It leaves out the value, which may be a secret.
fn unknown_parameter(name: &str, kind: StoreKind) -> String {
    let advice = match kind {
        StoreKind::Folder => "file:// has no parameters, so write a ? of the path as %3F",
        StoreKind::S3 => "use endpoint, region, profile or env_prefix",
        StoreKind::Google | StoreKind::Azure => "use endpoint or env_prefix",
    };
    format!("the parameter {name:?} of the object store is not supported: {advice}")
}

/// The kind of a store that keeps its objects, and the prefix in it.
fn kind_of(url: &Url) -> Result<(StoreKind, Path), String> {
    if url.scheme() == "file" {
        return Ok((StoreKind::Folder, Path::default()));
    }
    let scheme = url.scheme();
    match ObjectStoreScheme::parse(url) {
        Ok((ObjectStoreScheme::AmazonS3, prefix)) => Ok((StoreKind::S3, prefix)),
        Ok((ObjectStoreScheme::GoogleCloudStorage, prefix)) => Ok((StoreKind::Google, prefix)),
        Ok((ObjectStoreScheme::MicrosoftAzure, prefix)) => Ok((StoreKind::Azure, prefix)),
        _ if scheme == "memory" => Err(format!("memory:// loses its records at exit: {FORMS}")),
        Ok((ObjectStoreScheme::Http, _)) => Err(format!(
            "{scheme}:// is not supported as an object store: use \
             s3://BUCKET/PREFIX?endpoint={scheme}://HOST:PORT"
        )),
        _ => Err(format!("this address with {scheme}:// names no object store: {FORMS}")),
    }
}

fn google(variables: &Variables, given: Option<&str>) -> Result<GoogleCloudStorageBuilder, String> {
    let named = given.or(variables.get("GOOGLE_BASE_URL")).map(endpoint).transpose()?;
    // A key file can name an endpoint without TLS, which the client allows by default.
    let options = client_options(variables, "GOOGLE_", named.as_deref())?;
    let options = options.with_allow_http(true);
    let mut builder = GoogleCloudStorageBuilder::new().with_client_options(options);
    for (key, value) in variables.options::<GoogleConfigKey>("GOOGLE_")? {
        builder = builder.with_config(key, value);
    }
    Ok(match named {
        Some(endpoint) => builder.with_base_url(&endpoint),
        None => builder,
    })
}
