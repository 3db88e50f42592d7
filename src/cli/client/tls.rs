//! Configures TLS for clients: trusted CA certificates and the client's own certificate.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use needle_storage::tls_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore};
use ureq::tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem};

use super::pinned::PinnedCertificate;
use crate::cli::arguments::ServerArguments;
use crate::exit::ConfigError;

/// TLS with the CA certificates of the system and the one of `--ca-file`.
pub(crate) fn tls(arguments: &ServerArguments) -> Result<TlsConfig, ConfigError> {
    // Unreadable system certificates are skipped: a connection that needs one fails with a message.
    let mut roots: Vec<Certificate<'static>> = rustls_native_certs::load_native_certs()
        .certs
        .iter()
        .map(|certificate| Certificate::from_der(certificate).to_owned())
        .collect();
    if let Some(path) = &arguments.ca_file {
        roots.extend(certificates("--ca-file", path)?);
    }
    let roots = if roots.is_empty() { RootCerts::WebPki } else { RootCerts::from(roots) };
    let own = match (&arguments.client_cert, &arguments.client_key) {
        (Some(certificate), Some(key)) => {
            // ureq panics on a pair that rustls refuses (ureq 3.6, src/tls/rustls.rs).
            identity(certificate, key)?;
            let chain = certificates("--client-cert", certificate)?;
            Some(ClientCert::new_with_certs(&chain, private_key(key)?))
        }
        _ => None,
    };
    let config = TlsConfig::builder().unversioned_rustls_crypto_provider(tls_provider());
    Ok(config.root_certs(roots).client_cert(own).build())
}

/// The same for gRPC, which is HTTP/2.
pub(crate) fn tls_of_grpc(arguments: &ServerArguments) -> anyhow::Result<ClientConfig> {
    let mut tls = rustls_config(arguments)?;
    tls.alpn_protocols = vec![b"h2".to_vec()];
    Ok(tls)
}

/// The same for rustls itself, which can also require a pinned certificate.
pub(super) fn rustls_config(arguments: &ServerArguments) -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if let Some(path) = &arguments.ca_file {
        roots.add_parsable_certificates(ders("--ca-file", path)?);
    }
    let provider = tls_provider();
    let algorithms = provider.signature_verification_algorithms;
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let mut tls = match (&arguments.client_cert, &arguments.client_key) {
        (Some(certificate), Some(key)) => {
            let (chain, key) = identity(certificate, key)?;
            builder.with_client_auth_cert(chain, key)?
        }
        _ => builder.with_no_client_auth(),
    };

    // The certificate of the server is the first of its chain (RFC 8446, section 4.4.2).
    if let Some(file) = arguments.pinned_certificate.clone() {
        let certificate = ders("--tls-cert", &file)?.swap_remove(0);
        let verifier = PinnedCertificate { file, certificate, algorithms };
        tls.dangerous().set_certificate_verifier(Arc::new(verifier));
    }
    Ok(tls)
}

/// Reads the client's certificates and key, and checks that rustls can use them together.
fn identity(
    certificate_file: &Path,
    key_file: &Path,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), ConfigError> {
    let chain = ders("--client-cert", certificate_file)?;
    let key = PrivateKeyDer::from_pem_slice(&read("--client-key", key_file)?);
    let key = key.map_err(|_| unusable_key(key_file))?;

    let Err(error) = CertifiedKey::from_der(chain.clone(), key.clone_key(), &tls_provider()) else {
        return Ok((chain, key));
    };
    let certificate = certificate_file.display();
    Err(match error {
        rustls::Error::InconsistentKeys(_) => ConfigError(format!(
            "--client-key {} is not the key of --client-cert {certificate}",
            key_file.display()
        )),
        rustls::Error::InvalidCertificate(_) => ConfigError(format!(
            "--client-cert {certificate} is damaged, or not of X.509 version 3: issue it again"
        )),
        _ => unusable_key(key_file),
    })
}

fn unusable_key(path: &Path) -> ConfigError {
    let path = path.display();
    ConfigError(format!("--client-key {path} has no usable key: use RSA, ECDSA or Ed25519, in PEM"))
}

fn ders(flag: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, ConfigError> {
    Ok(certificates(flag, path)?
        .iter()
        .map(|certificate| CertificateDer::from(certificate.der().to_vec()))
        .collect())
}

fn certificates(flag: &str, path: &Path) -> Result<Vec<Certificate<'static>>, ConfigError> {
    let text = read(flag, path)?;
    let certificates: Vec<_> = parse_pem(&text)
        .filter_map(|item| match item {
            Ok(PemItem::Certificate(certificate)) => Some(certificate),
            _ => None,
        })
        .collect();
    match certificates.is_empty() {
        true => Err(ConfigError(format!(
            "{flag} {}: no certificate found: use a PEM file",
            path.display()
        ))),
        false => Ok(certificates),
    }
}

fn private_key(path: &Path) -> Result<PrivateKey<'static>, ConfigError> {
    let text = read("--client-key", path)?;
    PrivateKey::from_pem(&text).map_err(|_| unusable_key(path))
}

fn read(flag: &str, path: &Path) -> Result<Vec<u8>, ConfigError> {
    fs::read(path)
        .map_err(|error| ConfigError(format!("{flag} {} cannot be read: {error}", path.display())))
}
