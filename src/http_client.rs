//! Creates the clients for the calls that the server makes: to receivers of alerts and to the OIDC
//! provider.

use std::time::Duration;

use needle_storage::http_client_builder;
use reqwest::ClientBuilder;
use reqwest::redirect::Policy;
use url::Url;

use crate::address::is_this_machine;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A client for the server at this address. It follows no redirect: after 301 to 303, reqwest would
/// send a GET in place of a POST, and report its success.
pub(crate) fn client_for(url: &Url) -> ClientBuilder {
    let client = http_client_builder()
        .user_agent(concat!("needle/", env!("CARGO_PKG_VERSION")))
        .timeout(TIMEOUT)
        .redirect(Policy::none());
    if is_this_machine(&url.origin().ascii_serialization()) { client.no_proxy() } else { client }
}
