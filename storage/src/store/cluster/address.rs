//! Reads the address of the catalog: a PostgreSQL URL with the parameters of libpq
//! (<https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING>).

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_postgres::Config;
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;
use url::Url;

/// Where the catalog is, and how to encrypt the connection.
pub(super) struct CatalogAddress {
    pub(super) config: Config,
    pub(super) tls: MakeRustlsConnect,
    /// Without the password, for messages.
    pub(super) shown: String,
}

/// An open connection. Dropping it closes the socket, also if the server does not answer.
pub(super) struct Connected {
    pub(super) client: tokio_postgres::Client,
    task: tokio::task::AbortHandle,
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub(super) struct ConnectError {
    pub(super) reason: String,
}

impl CatalogAddress {
    pub(super) async fn connect(&self) -> Result<Connected, ConnectError> {
        let mut config = self.config.clone();
        config.connect_timeout(std::time::Duration::from_secs(5)).application_name("needle");
        let connected = config.connect(self.tls.clone()).await;
        let (client, connection) =
            connected.map_err(|error| ConnectError { reason: format!("{error:?}") })?;
        // The client reports the errors of the connection.
        let task = tokio::spawn(async move { _ = connection.await }).abort_handle();
        Ok(Connected { client, task })
    }

    pub(super) fn parse(address: &str) -> Result<CatalogAddress, String> {
        let unusable =
            |error: &dyn std::fmt::Display| format!("the catalog cannot be used: {error}");
        let mut url = Url::parse(address).map_err(|error| {
            format!("the catalog needs an address such as postgres://USER@HOST/DATABASE: {error}")
        })?;
        if !["postgres", "postgresql"].contains(&url.scheme()) {
            return Err(format!(
                "the catalog needs an address such as postgres://USER@HOST/DATABASE, not {}://",
                url.scheme()
            ));
        }
        let (mut ssl_mode, mut root_file, mut others) = (None, None, Vec::new());
        let mut password_file = None;
        for (name, value) in url.query_pairs().into_owned() {
            match name.as_str() {
                "sslmode" => ssl_mode = Some(value),
                "sslrootcert" => root_file = Some(value),
                "passfile" => password_file = Some(value),
                _ => others.push((name, value)),
            }
        }
        url.set_query(None);
        if !others.is_empty() {
            url.query_pairs_mut().extend_pairs(&others);
        }
        let mut config: Config =
            url.as_str().parse().map_err(|error: tokio_postgres::Error| unusable(&error))?;
        if config.get_password().is_none()
            && let Some(password) =
                std::env::var("PGPASSWORD").ok().or_else(|| password_in_file(password_file, &url))
        {
            config.password(password);
        }
        let mode = ssl_mode.as_deref().unwrap_or("prefer");
        config.ssl_mode(match mode {
            "disable" => SslMode::Disable,
            "allow" | "prefer" => SslMode::Prefer,
            "require" | "verify-ca" | "verify-full" => SslMode::Require,
            _ => return Err(format!("the catalog's address has an unknown sslmode {mode:?}")),
        });
        // As in libpq, `require` and less only encrypt, unless there is a root certificate.
        let verifies = mode.starts_with("verify-") || (mode == "require" && root_file.is_some());
        let tls = if verifies { verified(root_file.as_deref())? } else { encrypted() };
        let _ = url.set_password(None);
        url.set_query(None);
        Ok(CatalogAddress { config, tls: MakeRustlsConnect::new(tls), shown: url.to_string() })
    }
}

/// Looks for the password in the file of `passfile`, of `PGPASSFILE`, or in `~/.pgpass`.
fn password_in_file(given: Option<String>, url: &Url) -> Option<String> {
    let path = given.or_else(|| std::env::var("PGPASSFILE").ok()).map(Into::into);
    let path = path.or_else(|| Some(std::env::home_dir()?.join(".pgpass")))?;
    password_for(&std::fs::read_to_string(path).ok()?, url)
}

/// The password of the first line `host:port:database:user:password` that matches. A field may be
/// `*`, and a backslash escapes (<https://www.postgresql.org/docs/current/libpq-pgpass.html>).
fn password_for(lines: &str, url: &Url) -> Option<String> {
    let config: Config = url.as_str().parse().ok()?;
    let (port, user) = (url.port().unwrap_or(5432).to_string(), config.get_user().unwrap_or(""));
    let host = url.host_str().unwrap_or("localhost").trim_matches(['[', ']']);
    let wanted = [host, &port, config.get_dbname().unwrap_or(user), user];
    lines.trim_start_matches('\u{feff}').lines().find_map(|line| {
        let (mut fields, mut characters) = (vec![String::new()], line.chars());
        while let Some(character) = characters.next() {
            match character {
                ':' => fields.push(String::new()),
                '\\' => fields.last_mut()?.extend(characters.next()),
                _ => fields.last_mut()?.push(character),
            }
        }
        let matches = fields.iter().zip(wanted).all(|(field, own)| field == "*" || field == own);
        fields.into_iter().nth(wanted.len()).filter(|_| matches)
    })
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Checks the certificate of the server against this file, or else against the system's roots.
fn verified(root_file: Option<&str>) -> Result<ClientConfig, String> {
    let mut roots = RootCertStore::empty();
    match root_file {
        Some(file) => {
            let unusable = |error| format!("sslrootcert {file} cannot be used: {error}");
            let certificates = CertificateDer::pem_file_iter(file).map_err(unusable)?;
            for certificate in certificates {
                let added = roots.add(certificate.map_err(unusable)?);
                added.map_err(|error| format!("sslrootcert {file} cannot be used: {error}"))?;
            }
        }
        None => _ = roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs),
    }
    Ok(builder().with_root_certificates(roots).with_no_client_auth())
}

/// Encrypts without checking who the server is.
fn encrypted() -> ClientConfig {
    let any = Arc::new(AnyCertificate(provider()));
    builder().dangerous().with_custom_certificate_verifier(any).with_no_client_auth()
}

fn builder() -> rustls::ConfigBuilder<ClientConfig, rustls::WantsVerifier> {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has the default versions")
}

#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        rustls::crypto::verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_line_has_the_password() {
        let url = Url::parse("postgres://needle@db/logs").unwrap();
        let lines = "# note\r\ndb:5433:*:*:other\r\n*:5432:logs:needle:a\\:b\r\n*:*:*:*:any\r\n";
        assert_eq!(password_for(lines, &url).as_deref(), Some("a:b"));
        assert_eq!(password_for("db:*:*:admin:x", &url), None);
    }

    #[test]
    fn addresses_are_read_as_libpq_reads_them() {
        for (address, mode) in [
            ("postgres://needle@db/needle", SslMode::Prefer),
            ("postgresql://needle:secret@db:5433/needle?sslmode=disable", SslMode::Disable),
            ("postgres://db/needle?sslmode=verify-full&application_name=x", SslMode::Require),
        ] {
            let address = CatalogAddress::parse(address).unwrap();
            assert_eq!(address.config.get_ssl_mode(), mode, "{}", address.shown);
            assert!(!address.shown.contains("secret"));
        }
        for address in ["db/needle", "mysql://db/needle", "postgres://db/needle?sslmode=maybe"] {
            assert!(CatalogAddress::parse(address).is_err(), "{address}");
        }
    }
}
