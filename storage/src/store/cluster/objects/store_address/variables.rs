//! Reads the environment variables that configure the client of an object store.

use std::collections::BTreeMap;
use std::str::FromStr;

use object_store::ClientOptions;
use url::Url;

/// The endings of the variables that hold a JSON document or a PEM file.
const DOCUMENTS: [&str; 2] = ["_SERVICE_ACCOUNT_KEY", "_PROXY_CA_CERTIFICATE"];

/// The variables that are set and not empty.
#[derive(Clone)]
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    pub(super) fn of_process() -> Variables {
        let texts = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Variables::of(texts)
    }

    pub(super) fn of(variables: impl Iterator<Item = (String, String)>) -> Variables {
        // A Secret of Kubernetes that was made with `echo` ends with a line feed.
        let trimmed =
            variables.map(|(name, value)| (name, value.trim_matches(['\r', '\n']).into()));
        Variables(trimmed.filter(|(_, value): &(_, String)| !value.is_empty()).collect())
    }

    /// Only the variables with this prefix, named without it, and the home folder.
    pub(super) fn with_prefix(&self, prefix: &str) -> Result<Variables, String> {
        let own = self.0.iter().filter_map(|(name, value)| {
            Some((name.strip_prefix(prefix)?.to_owned(), value.clone()))
        });
        let mut own = Variables::of(own);
        if own.0.is_empty() && !prefix.is_empty() {
            return Err(format!("no variable begins with {prefix}: correct env_prefix"));
        }
        if let Some(home) = self.get("HOME") {
            own.0.entry("HOME".to_owned()).or_insert_with(|| home.to_owned());
        }
        Ok(own)
    }

    pub(super) fn without(&self, names: &[&str]) -> Variables {
        Variables::of(self.0.clone().into_iter().filter(|(name, _)| !names.contains(&&**name)))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The value of the first of these that is set.
    pub(super) fn first(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.get(name))
    }

    pub(super) fn is(&self, name: &str, value: &str) -> bool {
        self.get(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
    }

    /// The variables that `object_store` knows, as its `from_env` functions find them.
    pub(super) fn options<Key: FromStr>(&self, prefix: &str) -> Result<Vec<(Key, &str)>, String> {
        let mut options = Vec::new();
        for (name, value) in self.0.iter().filter(|(name, _)| name.starts_with(prefix)) {
            let Ok(key) = name.to_ascii_lowercase().parse() else { continue };
            let is_document = DOCUMENTS.iter().any(|ending| name.ends_with(ending));
            options.push((key, if is_document { value } else { single_line(name, value)? }));
        }
        Ok(options)
    }
}

/// Checks a value that may become a header or a part of a URL. The client panics if it cannot
/// (object_store 0.13, `aws/credential.rs` and `client/retry.rs`).
pub(super) fn single_line<'v>(name: &str, value: &'v str) -> Result<&'v str, String> {
    if value.contains(char::is_control) {
        return Err(format!("{name} has a line break or another control character: remove it"));
    }
    Ok(value)
}

/// Checks the URL of a server. The client panics on an invalid one, and prints it in its errors.
pub(super) fn endpoint(text: &str) -> Result<String, String> {
    let is_plain = |url: &Url| {
        ["http", "https"].contains(&url.scheme())
            && url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
    };
    match Url::parse(text).ok().filter(is_plain) {
        Some(url) => Ok(url.as_str().trim_end_matches('/').to_owned()),
        None => Err("the endpoint is invalid: use https://HOST:PORT, without a key".to_owned()),
    }
}

/// The options of a client for this endpoint, before the variables with `prefix` change them.
pub(super) fn client_options(
    variables: &Variables,
    prefix: &str,
    endpoint: Option<&str>,
) -> Result<ClientOptions, String> {
    let lacks_tls = endpoint.is_some_and(|endpoint| endpoint.starts_with("http://"));
    if lacks_tls && variables.is(&format!("{prefix}ALLOW_HTTP"), "false") {
        return Err(format!("{prefix}ALLOW_HTTP forbids an endpoint without TLS: use https://"));
    }
    // The client gives a request of any size 30 s. The deadlines of `objects.rs` replace that.
    Ok(ClientOptions::new().with_allow_http(lacks_tls).with_timeout_disabled())
}
