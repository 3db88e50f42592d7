//! Sets up TLS as libpq does (<https://www.postgresql.org/docs/current/libpq-ssl.html>). Each
//! connection reads the files, so a renewed certificate needs no restart.

use std::fmt::Display;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, SupportedProtocolVersion};
use tokio_postgres::config::SslNegotiation;
use tokio_postgres_rustls::MakeRustlsConnect;
use x509_cert::crl::CertificateList;
use x509_cert::der::Decode as _;

use super::certificate::{Trust, Verifier};
use super::parameters::Parameters;
use crate::store::cluster::address_warning::warn_once;

/// The values of `sslmode`, from the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

const MODES: [(&str, Mode); 6] = [
    ("disable", Mode::Disable),
    ("allow", Mode::Allow),
    ("prefer", Mode::Prefer),
    ("require", Mode::Require),
    ("verify-ca", Mode::VerifyCa),
    ("verify-full", Mode::VerifyFull),
];

/// The parameters that concern TLS.
pub(super) struct TlsSettings {
    pub(super) mode: Mode,
    pub(super) negotiation: SslNegotiation,
    versions: Vec<&'static SupportedProtocolVersion>,
    sends_name: bool,
    sends_certificate: bool,
    has_system_roots: bool,
    roots: File,
    certificate: File,
    key: File,
    revocations: File,
    revocations_folder: Option<PathBuf>,
}

/// A file that a parameter names, or that may be in `~/.postgresql`.
struct File {
    parameter: &'static str,
    named: Option<PathBuf>,
    default: Option<PathBuf>,
}

impl File {
    fn path(&self) -> Option<&Path> {
        self.named.as_deref().or(self.default.as_deref().filter(|path| path.exists()))
    }

    fn unusable(&self, problem: impl Display) -> String {
        let path = self.path().unwrap_or(Path::new(""));
        format!("{} {} cannot be used: {problem}", self.parameter, path.display())
    }
}

impl TlsSettings {
    pub(super) fn new(parameters: &Parameters) -> Result<TlsSettings, String> {
        let has_system_roots = parameters.bytes("sslrootcert") == Some(b"system");
        let default = if has_system_roots { Mode::VerifyFull } else { Mode::Prefer };
        let mode = parameters.choice("sslmode", &MODES)?.unwrap_or(default);
        if has_system_roots && mode != Mode::VerifyFull {
            return Err("sslrootcert=system trusts anybody's certificate unless the name is \
                        checked: use sslmode=verify-full"
                .to_owned());
        }
        let ways = [("postgres", SslNegotiation::Postgres), ("direct", SslNegotiation::Direct)];
        let negotiation = parameters.choice("sslnegotiation", &ways)?.unwrap_or(ways[0].1);
        if negotiation == SslNegotiation::Direct && mode < Mode::Require {
            return Err("sslnegotiation=direct needs TLS: use sslmode=require or more".to_owned());
        }
        let file = |parameter, name: &str| File {
            parameter,
            named: parameters.path(parameter),
            default: parameters.in_home(".postgresql").map(|folder| folder.join(name)),
        };
        let (mut revocations, revocations_folder) =
            (file("sslcrl", "root.crl"), parameters.path("sslcrldir"));
        revocations.default.take_if(|_| revocations_folder.is_some());
        let certificate_mode = parameters.text("sslcertmode").unwrap_or_default();
        Ok(TlsSettings {
            mode,
            negotiation,
            versions: versions(parameters)?,
            sends_name: parameters.number("sslsni")? != Some(0),
            sends_certificate: !certificate_mode.eq_ignore_ascii_case("disable"),
            has_system_roots,
            roots: file("sslrootcert", "root.crt"),
            certificate: file("sslcert", "postgresql.crt"),
            key: file("sslkey", "postgresql.key"),
            revocations,
            revocations_folder,
        })
    }

    /// Prepares one connection to the host of this name. The second part is set once the server
    /// has shown a certificate.
    pub(super) fn connector(
        &self,
        name: Option<&str>,
    ) -> Result<(MakeRustlsConnect, Arc<OnceLock<()>>), String> {
        let provider = crate::tls_provider();
        let was_used = Arc::new(OnceLock::new());
        let verifier = Verifier {
            trust: self.trust(name)?,
            algorithms: provider.signature_verification_algorithms,
            was_used: was_used.clone(),
        };
        let builder = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&self.versions)
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match self.identity(&provider)? {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_no_client_auth(),
        };
        config.enable_sni = self.sends_name;
        if self.negotiation == SslNegotiation::Direct {
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Ok((MakeRustlsConnect::new(config), was_used))
    }

    /// What the certificate of the server must fulfil. In every mode, a root file turns on the
    /// check of the chain.
    fn trust(&self, name: Option<&str>) -> Result<Option<Trust>, String> {
        let mut file = self.roots.path().filter(|_| !self.has_system_roots);
        if self.mode < Mode::Require && file.take_if(|path| !path.exists()).is_some() {
            warn_once(self.roots.unusable("it does not exist, so the server is not verified"));
        }
        let roots = match file {
            Some(file) => read_pem(file).map_err(|error| self.roots.unusable(error))?,
            None if self.mode >= Mode::VerifyCa => rustls_native_certs::load_native_certs().certs,
            None if self.revocations.named.is_some() || self.revocations_folder.is_some() => {
                return Err("sslcrl and sslcrldir need a root: add sslrootcert".to_owned());
            }
            None => return Ok(None),
        };
        // The system's roots sign for anybody, so only the name tells the server from others.
        let checks_name = self.mode == Mode::VerifyFull || file.is_none();
        let name = name.filter(|_| checks_name).map(str::to_owned);
        if checks_name && name.is_none() {
            return Err("hostaddr has no name to verify: add host".to_owned());
        }
        Ok(Some(Trust { roots, name, revocations: self.revocation_lists()? }))
    }

    fn revocation_lists(&self) -> Result<Option<Vec<CertificateList>>, String> {
        let mut files: Vec<PathBuf> = self.revocations.path().into_iter().map(Into::into).collect();
        if let Some(folder) = &self.revocations_folder {
            let entries = std::fs::read_dir(folder).map_err(|error| {
                format!("sslcrldir {} cannot be used: {error}", folder.display())
            })?;
            // `openssl rehash` names the lists HASH.r0, HASH.r1 and so on.
            files.extend(entries.flatten().map(|entry| entry.path()).filter(|path| {
                let number = path.extension().and_then(|it| it.to_str()?.strip_prefix('r'));
                number.is_some_and(|number| number.parse::<u32>().is_ok())
            }));
        } else if files.is_empty() {
            return Ok(None);
        }
        let mut lists = Vec::new();
        for file in files {
            let unusable = |error| format!("sslcrl {} cannot be used: {error}", file.display());
            for list in read_pem::<CertificateRevocationListDer>(&file).map_err(unusable)? {
                let parsed = CertificateList::from_der(&list);
                lists.push(parsed.map_err(|_| unusable("it is no list of version 2".into()))?);
            }
        }
        Ok(Some(lists))
    }

    /// The certificate and the key of this client, if it has any.
    fn identity(&self, provider: &CryptoProvider) -> Result<Option<CertifiedKey>, String> {
        let Some(file) = self.certificate.path().filter(|_| self.sends_certificate) else {
            return Ok(None);
        };
        if !file.exists() {
            warn_once(self.certificate.unusable("it does not exist, so no certificate is sent"));
            return Ok(None);
        }
        let chain: Vec<CertificateDer> =
            read_pem(file).map_err(|error| self.certificate.unusable(error))?;
        let key = self.key.path().ok_or("sslcert has no key: add sslkey")?;
        let key = read_key(key).map_err(|error| self.key.unusable(error))?;
        let key = provider.key_provider.load_private_key(key);
        let own = CertifiedKey::new(chain, key.map_err(|error| self.key.unusable(error))?);
        // Other errors only say that rustls cannot read the certificate, as with version 1.
        match own.keys_match() {
            Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) => {
                Err(self.key.unusable("it is not the key of sslcert"))
            }
            _ => Ok(Some(own)),
        }
    }
}

/// The name for the handshake. rustls sends no IP address, as RFC 6066 demands.
pub(super) fn server_name(name: Option<&str>, address: IpAddr) -> String {
    let valid = name.filter(|name| ServerName::try_from(*name).is_ok());
    valid.map_or_else(|| address.to_string(), str::to_owned)
}

fn versions(parameters: &Parameters) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
    let minors = [("TLSv1", 0), ("TLSv1.1", 1), ("TLSv1.2", 2), ("TLSv1.3", 3)];
    let allowed = parameters.choice("ssl_min_protocol_version", &minors)?.unwrap_or(2)
        ..=parameters.choice("ssl_max_protocol_version", &minors)?.unwrap_or(3);
    let known = [(3, &rustls::version::TLS13), (2, &rustls::version::TLS12)];
    let versions: Vec<_> =
        known.iter().filter(|(minor, _)| allowed.contains(minor)).map(|it| it.1).collect();
    if versions.is_empty() {
        return Err("ssl_min_protocol_version and ssl_max_protocol_version leave no supported \
                    version: allow TLSv1.2 or TLSv1.3"
            .to_owned());
    }
    Ok(versions)
}

fn read_pem<T: PemObject>(file: &Path) -> Result<Vec<T>, String> {
    let items = T::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<T>, _>>);
    Some(items.map_err(|error| error.to_string())?)
        .filter(|items| !items.is_empty())
        .ok_or_else(|| "it has no such item in PEM format".to_owned())
}

fn read_key(file: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let metadata = std::fs::metadata(file).map_err(|error| error.to_string())?;
    // A key of root may be readable for its group.
    let forbidden = if metadata.uid() == 0 { 0o037 } else { 0o077 };
    if metadata.mode() & forbidden != 0 {
        return Err("other users have access to it: chmod 600 it".to_owned());
    }
    let bytes = std::fs::read(file).map_err(|error| error.to_string())?;
    if memchr::memmem::find(&bytes, b"ENCRYPTED").is_some() {
        return Err("sslpassword is not supported: decrypt the key with `openssl pkey`".to_owned());
    }
    let key = PrivateKeyDer::from_pem_slice(&bytes).or_else(|_| PrivateKeyDer::try_from(bytes));
    key.map_err(|_| "it has no key in PEM or DER format".to_owned())
}
