//! Encrypts connections with rustls, and reloads the certificate files when they change.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jiff::Timestamp;
use needle_storage::{PeerCertificates, metrics};
use parking_lot::{Mutex, RwLock};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};

/// How often the files are checked for changes.
pub(crate) const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A warning is logged if a loaded certificate expires within this many seconds.
const WARNING_SECONDS: i64 = 14 * 24 * 60 * 60;

/// The paths of certificates and keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TlsFiles {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    /// The CA of client certificates. Without it, clients need no certificate.
    pub(crate) client_ca: Option<PathBuf>,
}

metrics! {
    /// Metrics of TLS.
    pub(crate) struct TlsMetrics {
        /// Certificates that were loaded.
        loaded: Counter = "needle_tls_certificate_loads",
        /// Changed certificate files that were not loaded because they are invalid or do not match.
        refused: Counter = "needle_tls_certificate_refusals",
        /// When the current certificate expires.
        ends: Gauge = "needle_tls_certificate_ends_timestamp_seconds",
        /// Failed TLS handshakes.
        pub(super) failed_handshakes: Counter = "needle_tls_failed_handshakes",
    }
}

/// The versions of the files, by inode, size and modification time.
type FileVersions = [Option<(u64, u64, i64, i64)>; 3];

/// The current certificate and its files.
#[derive(Debug)]
pub(crate) struct ServerTls {
    files: TlsFiles,
    current: RwLock<Arc<ServerConfig>>,
    checked: Mutex<CertificateFiles>,
    /// In a cluster: the same files, as this node shows them to the others.
    of_peers: OnceLock<Arc<PeerCertificates>>,
    pub(super) metrics: TlsMetrics,
}

#[derive(Debug)]
struct CertificateFiles {
    /// The version at the last attempt to load the files, successful or not.
    tried: FileVersions,
    /// The version at the last check.
    seen: FileVersions,
}

impl ServerTls {
    /// Loads the files. Returns what is wrong with them.
    pub(crate) fn open(files: TlsFiles, metrics: TlsMetrics) -> Result<Arc<ServerTls>, String> {
        let stamps = stamps(&files);
        let (current, ends) = read(&files)?;
        let checked = Mutex::new(CertificateFiles { tried: stamps, seen: stamps });
        let tls = ServerTls {
            files,
            current: RwLock::new(current),
            checked,
            of_peers: OnceLock::new(),
            metrics,
        };
        tls.loaded(ends);
        Ok(Arc::new(tls))
    }

    /// Renews the certificates for the calls to other nodes together with those of the listeners.
    pub(crate) fn share_with(&self, of_peers: Arc<PeerCertificates>) {
        // The files may have changed while the node waited for its catalog.
        self.of_peers.get_or_init(|| of_peers);
        self.renew_for_peers();
    }

    fn renew_for_peers(&self) {
        if let Some(Err(problem)) = self.of_peers.get().map(|of_peers| of_peers.reload()) {
            tracing::error!("other nodes still see the previous certificate: {problem}");
        }
    }

    /// The configuration for the next handshake.
    pub(super) fn config(&self) -> Arc<ServerConfig> {
        self.current.read().clone()
    }

    /// Loads changed files after they were unchanged between two checks, because certificate and
    /// key are two files that are written one after the other. If they are invalid or do not match,
    /// the current ones stay in use.
    pub(crate) fn reload_if_changed(&self) {
        let now = stamps(&self.files);
        {
            let mut checked = self.checked.lock();
            let is_stable = std::mem::replace(&mut checked.seen, now) == now;
            if !is_stable || checked.tried == now {
                return;
            }
            checked.tried = now;
        }
        match read(&self.files) {
            Ok((config, ends)) => {
                *self.current.write() = config;
                self.renew_for_peers();
                tracing::info!("loaded the certificate {}", self.files.certificate.display());
                self.loaded(ends);
            }
            Err(problem) => {
                self.metrics.refused.inc();
                tracing::error!(
                    "cannot load the changed certificate, the previous one stays in use: {problem}"
                );
            }
        }
    }

    fn loaded(&self, ends: Option<Timestamp>) {
        self.metrics.loaded.inc();
        let Some(ends) = ends else { return };
        self.metrics.ends.set(ends.as_second());
        let left = ends.as_second() - Timestamp::now().as_second();
        if left < WARNING_SECONDS {
            let verb = if left < 0 { "expired" } else { "expires" };
            tracing::warn!(
                "the certificate {} {verb} at {ends}: clients will reject it",
                self.files.certificate.display()
            );
        }
    }
}

fn stamps(files: &TlsFiles) -> FileVersions {
    let stamp = |path: &Path| {
        let metadata = fs::metadata(path).ok()?;
        Some((metadata.ino(), metadata.len(), metadata.mtime(), metadata.mtime_nsec()))
    };
    [stamp(&files.certificate), stamp(&files.key), files.client_ca.as_deref().and_then(stamp)]
}

fn read(files: &TlsFiles) -> Result<(Arc<ServerConfig>, Option<Timestamp>), String> {
    let chain = certificates("tls_cert", &files.certificate)?;
    let ends = chain.first().and_then(|certificate| end_of(certificate));
    let key = key(&files.key)?;
    let provider = needle_storage::tls_provider();
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| format!("cannot set up TLS: {error}"))?;
    let builder = match &files.client_ca {
        None => builder.with_no_client_auth(),
        Some(path) => {
            let mut roots = RootCertStore::empty();
            for certificate in certificates("tls_client_ca", path)? {
                roots.add(certificate).map_err(|error| {
                    format!("tls_client_ca: {} is not a CA certificate ({error})", path.display())
                })?;
            }
            let verifier =
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
            builder.with_client_cert_verifier(
                verifier.map_err(|error| format!("tls_client_ca: {}: {error}", path.display()))?,
            )
        }
    };
    let mut config = builder.with_single_cert(chain, key).map_err(|error| {
        format!(
            "tls_cert and tls_key: {} and {} do not match ({error}): use the key of this \
             certificate",
            files.certificate.display(),
            files.key.display()
        )
    })?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok((Arc::new(config), ends))
}

fn certificates(setting: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let unreadable = |error: &dyn std::fmt::Display| {
        format!(
            "{setting}: {} cannot be read ({error}): use a PEM file with certificates, the \
             server's own first",
            path.display()
        )
    };
    let text = fs::read(path).map_err(|error| unreadable(&error))?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    match certificates {
        Ok(certificates) if certificates.is_empty() => Err(unreadable(&"it has no certificate")),
        Ok(certificates) => Ok(certificates),
        Err(error) => Err(unreadable(&error)),
    }
}

/// Reads the key. Its file must not be readable by all users.
///
/// Kubernetes mounts secrets with mode 0644 unless `defaultMode` is set, read-only, with each file
/// as a link into the folder `..data` (kubernetes, pkg/volume/util/atomic_writer.go). There only
/// the containers of the pod can read it, so such a key is accepted with a warning.
fn key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let unreadable = |error: &dyn std::fmt::Display| {
        format!(
            "tls_key: {} cannot be read ({error}): use a PEM file with a private key",
            path.display()
        )
    };
    let metadata = fs::metadata(path).map_err(|error| unreadable(&error))?;
    if metadata.mode() & 0o007 != 0 {
        let open = format!(
            "{} is readable by every user of this machine (mode {:o})",
            path.display(),
            metadata.mode() & 0o777
        );
        let secret = "set `defaultMode: 0440` on the volume of the secret and `fsGroup` in the \
                      pod's securityContext";
        if !fs::read_link(path).is_ok_and(|target| target.starts_with("..data")) {
            return Err(format!("tls_key: {open}: chmod 600 it (in Kubernetes, {secret})"));
        }
        tracing::warn!("tls_key: {open}: {secret}");
    }
    let text = fs::read(path).map_err(|error: io::Error| unreadable(&error))?;
    PrivateKeyDer::from_pem_slice(&text).map_err(|error| unreadable(&error))
}

/// Returns the time at which a certificate expires, or `None` if this is not a certificate.
pub(crate) fn end_of(certificate: &[u8]) -> Option<jiff::Timestamp> {
    use x509_cert::der::Decode as _;
    let certificate = x509_cert::Certificate::from_der(certificate).ok()?;
    let validity = certificate.tbs_certificate().validity();
    validity.not_after.to_system_time().try_into().ok()
}

#[cfg(test)]
mod tests;
