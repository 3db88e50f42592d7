//! Compares peer names with service names.
//!
//! A peer is what a calling span says about the other side: `auth.shop.svc.cluster.local:8080`,
//! `10.0.0.7`, `https://auth:8443/token`. The peer `auth:8080` means the service `auth`.

use std::net::Ipv4Addr;

/// The host and port of a URL.
pub fn authority_of(url: &str) -> Option<&str> {
    let after_scheme = url.split_once("://")?.1;
    let authority = after_scheme.split(['/', '?', '#']).next()?;
    authority.rsplit('@').next()
}

/// A peer name without its port.
pub fn host_of(peer: &str) -> &str {
    peer.split(':').next().unwrap_or(peer)
}

/// Whether a host is on the public internet: a public address, or a name in a public domain.
pub(crate) fn is_public(host: &str) -> bool {
    const PRIVATE_DOMAINS: [&str; 9] =
        ["internal", "local", "localdomain", "localhost", "svc", "lan", "corp", "intranet", "home"];
    if let Ok(address) = host.parse::<Ipv4Addr>() {
        return !(address.is_private() || address.is_loopback() || address.is_link_local());
    }
    let is_name =
        host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'));
    is_name && host.rsplit_once('.').is_some_and(|(_, domain)| !PRIVATE_DOMAINS.contains(&domain))
}

/// How well a peer name matches a service name, 0 to 1. Both are in lower case.
///
/// 1 for the service itself or a host in its domain, less where one name contains the other.
pub fn name_similarity(peer: &str, service: &str) -> f64 {
    const NAME_BYTES_MIN: usize = 3;
    let host = host_of(peer);
    let first_label = host.split('.').next().unwrap_or(host);
    if peer == service || host == service || first_label == service {
        1.0
    } else if service.len() >= NAME_BYTES_MIN && contains_name(peer, service) {
        0.8
    } else if first_label.len() >= NAME_BYTES_MIN && contains_name(service, first_label) {
        0.7
    } else {
        0.0
    }
}

/// Whether `text` contains `name` as a whole word.
fn contains_name(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + name.len()..].chars().next();
        before.is_none_or(|c| !c.is_alphanumeric()) && after.is_none_or(|c| !c.is_alphanumeric())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_compared_with_a_service_by_whole_names() {
        for (peer, service, expected) in [
            ("auth", "auth", 1.0),
            ("auth:8080", "auth", 1.0),
            ("auth.shop.svc.cluster.local", "auth", 1.0),
            ("legacy-auth", "auth", 0.8),
            ("shop.auth.v1.Tokens", "auth", 0.8),
            ("auth", "auth-service", 0.7),
            ("authority", "auth", 0.0),
            ("10.0.0.1", "auth", 0.0),
        ] {
            assert_eq!(name_similarity(peer, service), expected, "{peer} for {service}");
        }
        assert_eq!(authority_of("https://user@auth:8443/token?x=/"), Some("auth:8443"));
    }

    #[test]
    fn public_hosts_are_recognised() {
        for (host, expected) in [
            ("api.cards.example", true),
            ("203.0.113.7", true),
            ("10.0.0.1", false),
            ("127.0.0.1", false),
            ("lb-1.internal", false),
            ("auth.shop.svc.cluster.local", false),
            ("auth", false),
            ("", false),
        ] {
            assert_eq!(is_public(host), expected, "{host}");
        }
    }
}
