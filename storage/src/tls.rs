//! Chooses the cryptography of TLS, and the CA certificates that the server's HTTP clients trust.

use std::sync::Arc;

use reqwest::{Certificate, Client, ClientBuilder};
use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;

/// Returns the algorithms for TLS, which are those of ring.
///
/// rustls prefers aws-lc, because ring has no post-quantum key exchange. object_store 0.13 needs
/// ring in any case, so aws-lc would be a second C library for the same job.
#[expect(deprecated)]
pub fn tls_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Starts an HTTP client that uses ring and trusts the CA certificates of the system.
///
/// The object store and PostgreSQL trust the same certificates. reqwest's own verifier would refuse
/// to build a client on a system without any, even for `http://` (rustls-platform-verifier 0.7,
/// src/verification/others.rs).
pub fn http_client_builder() -> ClientBuilder {
    // reqwest takes the provider of the process. The call fails if ring is already installed.
    let _ = Arc::unwrap_or_clone(tls_provider()).install_default();

    // One certificate that rustls cannot parse would fail the whole client.
    let roots = rustls_native_certs::load_native_certs()
        .certs
        .into_iter()
        .filter(|der| RootCertStore::empty().add(der.clone()).is_ok())
        .filter_map(|der| Certificate::from_der(&der).ok());
    Client::builder().tls_certs_only(roots)
}

/// Why a request has failed. The text has no address, which may be a secret.
pub fn http_error_cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |it| (*it).source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
