//! Checks the certificate of the server as libpq does with OpenSSL.
//!
//! webpki checks the chain. It refuses two kinds of certificates that the commands in PostgreSQL's
//! manual create (<https://www.postgresql.org/docs/current/ssl-tcp.html#SSL-CERTIFICATE-CREATION>):
//! those of version 1, and those that are marked as a CA. `plain_chain` checks these.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, OtherError, SignatureScheme};
use x509_cert::crl::CertificateList;
use x509_cert::der::oid::db::{rfc4519, rfc5280};
use x509_cert::der::{Decode as _, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, SubjectAltName};
use x509_cert::{Certificate, Version};

/// The most certificates that `plain_chain` follows.
const CHAIN_MAX: usize = 8;
const UNTRUSTED: &str = "is not signed by a trusted root: name the right one in sslrootcert";

type Algorithms<'a> = &'a [&'static dyn SignatureVerificationAlgorithm];

/// Checks one handshake.
#[derive(Debug)]
pub(super) struct Verifier {
    /// Without it, any certificate passes.
    pub(super) trust: Option<Trust>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    pub(super) was_used: Arc<OnceLock<()>>,
}

/// What a certificate must fulfil.
#[derive(Debug)]
pub(super) struct Trust {
    pub(super) roots: Vec<CertificateDer<'static>>,
    /// The host that it must name.
    pub(super) name: Option<String>,
    pub(super) revocations: Option<Vec<CertificateList>>,
}

/// The certificates from that of the server up to a root, without the root.
struct Chain {
    certificates: Vec<Certificate>,
    /// Whether a CA may sign only for some names.
    is_constrained: bool,
}

impl Trust {
    fn check(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: Algorithms,
    ) -> Result<(), String> {
        let parsed = parse(own)?;
        if !is_current(&parsed, now) {
            return Err("has expired, or is not valid yet: renew it".to_owned());
        }
        let is_root = self.roots.iter().any(|root| root == own)
            && parsed.tbs_certificate().issuer() == parsed.tbs_certificate().subject();
        let chain = if is_root {
            Chain { certificates: vec![parsed.clone()], is_constrained: false }
        } else if parsed.tbs_certificate().version() == Version::V1 || authority(&parsed).is_some()
        {
            self.plain_chain(parsed.clone(), others, now, algorithms).ok_or(UNTRUSTED)?
        } else {
            self.webpki_chain(own, others, now, algorithms)?
        };
        if let Some(lists) = &self.revocations {
            chain.certificates.iter().try_for_each(|it| check_revocation(it, lists, now))?;
        }
        match &self.name {
            Some(name) if !has_name(&parsed, name, chain.is_constrained) => {
                Err(format!("is not for {name}: use the name that it has, or sslmode=verify-ca"))
            }
            _ => Ok(()),
        }
    }

    fn webpki_chain(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: Algorithms,
    ) -> Result<Chain, String> {
        let invalid = |error| match error {
            webpki::Error::UnknownIssuer => UNTRUSTED.to_owned(),
            _ => format!("is invalid: {error}"),
        };
        let anchors = self.roots.iter().filter_map(|it| webpki::anchor_from_trusted_cert(it).ok());
        let anchors: Vec<_> = anchors.collect();
        let (end, usage) = (webpki::EndEntityCert::try_from(own), webpki::KeyUsage::server_auth());
        let end = end.map_err(invalid)?;
        let path = end.verify_for_usage(algorithms, &anchors, others, now, usage, None, None);
        let path = path.map_err(invalid)?;
        let between = path.intermediate_certificates().map(|it| parse(&it.der()));
        let certificates: Vec<_> =
            [parse(own)].into_iter().chain(between).collect::<Result<_, _>>()?;
        let is_constrained =
            path.anchor().name_constraints.is_some() || certificates.iter().any(has_constraints);
        Ok(Chain { certificates, is_constrained })
    }

    /// Follows the signatures to a root (RFC 5280, section 6.1). It finds no chain through a
    /// certificate with name constraints, or with a critical extension that it does not check.
    fn plain_chain(
        &self,
        own: Certificate,
        others: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: Algorithms,
    ) -> Option<Chain> {
        let usable = |list: &[CertificateDer<'_>]| -> Vec<Certificate> {
            let parsed = list.iter().filter_map(|der| parse(der).ok());
            parsed.filter(|it| is_current(it, now) && is_plain(it)).collect()
        };
        let (roots, others) = (usable(&self.roots), usable(&others[..others.len().min(CHAIN_MAX)]));
        let mut certificates = vec![Some(own).filter(is_plain)?];
        while certificates.len() <= CHAIN_MAX {
            let (last, below) = (certificates.last()?, certificates.len() - 1);
            // Only a root can be a CA without saying so.
            let is_old = |root: &Certificate| root.tbs_certificate().version() == Version::V1;
            let signs = |issuer| is_signed_by(last, issuer, algorithms);
            if roots.iter().any(|root| (is_old(root) || may_sign(root, below)) && signs(root)) {
                return Some(Chain { certificates, is_constrained: false });
            }
            let issuer = others.iter().find(|other| may_sign(other, below) && signs(other))?;
            certificates.push(issuer.clone());
        }
        None
    }
}

fn parse(der: &CertificateDer<'_>) -> Result<Certificate, String> {
    Certificate::from_der(der).map_err(|error| format!("is invalid: {error}"))
}

fn is_current(certificate: &Certificate, now: UnixTime) -> bool {
    let validity = certificate.tbs_certificate().validity();
    let [from, until] = [validity.not_before, validity.not_after].map(|it| it.to_unix_duration());
    (from.as_secs()..=until.as_secs()).contains(&now.as_secs())
}

/// The limits of a certificate that is marked as a CA.
fn authority(certificate: &Certificate) -> Option<BasicConstraints> {
    let (_, limits) = certificate.tbs_certificate().get_extension::<BasicConstraints>().ok()??;
    limits.ca.then_some(limits)
}

/// Whether this is a CA that may have so many other CAs below it.
fn may_sign(issuer: &Certificate, below: usize) -> bool {
    let usage = issuer.tbs_certificate().get_extension::<KeyUsage>();
    usage.is_ok_and(|usage| usage.is_none_or(|(_, usage)| usage.key_cert_sign()))
        && authority(issuer)
            .is_some_and(|it| it.path_len_constraint.is_none_or(|max| below <= max.into()))
}

fn has_constraints(certificate: &Certificate) -> bool {
    let mut extensions = certificate.tbs_certificate().extensions().into_iter().flatten();
    extensions.any(|it| it.extn_id == rfc5280::ID_CE_NAME_CONSTRAINTS)
}

/// Whether a certificate is for servers, and demands nothing that `plain_chain` does not check.
fn is_plain(certificate: &Certificate) -> bool {
    let checked = [
        rfc5280::ID_CE_BASIC_CONSTRAINTS,
        rfc5280::ID_CE_KEY_USAGE,
        rfc5280::ID_CE_EXT_KEY_USAGE,
        rfc5280::ID_CE_SUBJECT_ALT_NAME,
    ];
    let content = certificate.tbs_certificate();
    let is_for_servers = content.get_extension::<ExtendedKeyUsage>().is_ok_and(|usage| {
        usage.is_none_or(|(_, usage)| usage.0.contains(&rfc5280::ID_KP_SERVER_AUTH))
    });
    is_for_servers
        && !has_constraints(certificate)
        && content
            .extensions()
            .into_iter()
            .flatten()
            .all(|it| !it.critical || checked.contains(&it.extn_id))
}

fn is_signed_by(certificate: &Certificate, issuer: &Certificate, algorithms: Algorithms) -> bool {
    let content = certificate.tbs_certificate();
    let mut named = algorithms.to_vec();
    named.retain(|it| is_algorithm(content.signature(), &it.signature_alg_id()));
    content.issuer() == issuer.tbs_certificate().subject()
        && content.to_der().is_ok_and(|message| {
            is_signature(issuer, &named, &message, certificate.signature().raw_bytes())
        })
}

/// Whether the key of `signer` has signed the message with one of the algorithms.
fn is_signature(
    signer: &Certificate,
    algorithms: Algorithms,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = signer.tbs_certificate().subject_public_key_info();
    algorithms.iter().any(|it| {
        is_algorithm(&key.algorithm, &it.public_key_alg_id())
            && it.verify_signature(key.subject_public_key.raw_bytes(), message, signature).is_ok()
    })
}

/// rustls has the identifier of an algorithm without the two bytes that start its sequence.
fn is_algorithm(identifier: &impl Encode, known: &[u8]) -> bool {
    identifier.to_der().is_ok_and(|der| der.get(2..) == Some(known))
}

/// As in libpq, each issuer needs a current list. The lists are local files like the roots, so
/// their signatures add nothing.
fn check_revocation(
    certificate: &Certificate,
    lists: &[CertificateList],
    now: UnixTime,
) -> Result<(), String> {
    let content = certificate.tbs_certificate();
    let lists =
        lists.iter().map(|it| &it.tbs_cert_list).filter(|it| &it.issuer == content.issuer());
    let mut revoked = lists.clone().flat_map(|list| list.revoked_certificates.iter().flatten());
    if revoked.any(|entry| &entry.serial_number == content.serial_number()) {
        return Err("is revoked: give the server a new one".to_owned());
    }
    let mut ends = lists.map(|list| list.next_update);
    if !ends.any(|end| end.is_none_or(|end| end.to_unix_duration().as_secs() >= now.as_secs())) {
        return Err(format!(
            "has no current revocation list of {}: renew sslcrl",
            content.issuer()
        ));
    }
    Ok(())
}

/// Compares the host with the alternative names, and with the common name if none of them is of
/// the host's kind. webpki applies name constraints only to alternative names of the right kind, so
/// no other name counts below such a CA.
fn has_name(certificate: &Certificate, host: &str, is_constrained: bool) -> bool {
    let content = certificate.tbs_certificate();
    let Ok(names) = content.get_extension::<SubjectAltName>() else { return false };
    let address = host.parse().ok().map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    let mut uses_common_name = !is_constrained;
    for name in names.iter().flat_map(|(_, names)| &names.0) {
        let (is_of_kind, is_match) = match (name, &address) {
            (GeneralName::DnsName(name), _) => (address.is_none(), matches(name.as_bytes(), host)),
            (GeneralName::IpAddress(name), Some(address)) => (true, name.as_bytes() == address),
            _ => continue,
        };
        if is_match && (is_of_kind || !is_constrained) {
            return true;
        }
        uses_common_name &= !is_of_kind;
    }
    let common_name = content.subject().iter().find(|attribute| attribute.oid == rfc4519::CN);
    uses_common_name && common_name.is_some_and(|name| matches(name.value.value(), host))
}

/// A `*` at the start of a name stands for one label.
fn matches(name: &[u8], host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    match (name.strip_prefix(b"*."), host.split_once('.')) {
        (Some(domain), Some((_, own))) => domain.eq_ignore_ascii_case(own.as_bytes()),
        _ => name.eq_ignore_ascii_case(host.as_bytes()),
    }
}

impl Verifier {
    /// Checks the signature of the handshake for a certificate of version 1, which rustls cannot
    /// read. For all others, `refusal` stands.
    fn verify_old_signature(
        &self,
        refusal: rustls::Error,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let old =
            parse(certificate).ok().filter(|it| it.tbs_certificate().version() == Version::V1);
        let scheme = self.algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
        match (&refusal, old, scheme) {
            (rustls::Error::InvalidCertificate(_), Some(old), Some((_, algorithms))) => {
                is_signature(&old, algorithms, message, signed.signature())
                    .then(HandshakeSignatureValid::assertion)
                    .ok_or(CertificateError::BadSignature.into())
            }
            _ => Err(refusal),
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let _ = self.was_used.set(());
        if let Some(trust) = &self.trust {
            trust.check(end_entity, intermediates, now, self.algorithms.all).map_err(
                |problem| {
                    let error =
                        std::io::Error::other(format!("the server's certificate {problem}"));
                    rustls::Error::Other(OtherError(Arc::new(error)))
                },
            )?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signed, &self.algorithms)
            .or_else(|refusal| self.verify_old_signature(refusal, message, certificate, signed))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signed, &self.algorithms)
            .or_else(|refusal| self.verify_old_signature(refusal, message, certificate, signed))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
