//! Names the other side of a call.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::http::origin_of;
use super::{LabelSource, Slot};
use crate::SpanKind;

const CACHES: [&str; 3] = ["redis", "valkey", "memcached"];
/// The ports of HTTP and HTTPS. A URL may leave them out, so every address does.
const DEFAULT_PORTS: [u16; 2] = [80, 443];

/// What a span calls. Its text is its name: the system, a blank, and the address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Target {
    /// What it is.
    pub kind: TargetKind,
    /// The product or the provider, in lower case: `postgresql`, `openai`.
    pub system: Option<String>,
    /// The host and the port, or else the name of the database or of the service. Of a queue, its
    /// name.
    pub address: Option<String>,
}

/// What a target is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TargetKind {
    /// A database.
    Database,
    /// Redis, Valkey or Memcached.
    Cache,
    /// A queue or a topic.
    Queue,
    /// The provider of a language model.
    Model,
    /// Any other server: a service or a partner.
    Endpoint,
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts =
            Vec::from_iter(self.system.as_deref().into_iter().chain(self.address.as_deref()));
        out.write_str(&parts.join(" "))
    }
}

impl LabelSource<'_> {
    /// What a client or producer span calls. Some instrumentations give the span of a statement no
    /// kind, or call it internal.
    pub fn target(&self) -> Option<Target> {
        let (_, kind) = self.span?;
        let is_call = matches!(kind, SpanKind::CLIENT | SpanKind::PRODUCER);
        let is_served = matches!(kind, SpanKind::SERVER | SpanKind::CONSUMER);
        let lower = |slot| self.text(slot).map(str::to_lowercase);
        let owned = |slot| self.text(slot).map(str::to_owned);
        if let Some(system) = lower(Slot::DatabaseSystem).filter(|_| !is_served) {
            let kind = if self.is_cache() { TargetKind::Cache } else { TargetKind::Database };
            let address = self.server().or_else(|| owned(Slot::Database));
            return Some(Target { kind, system: Some(system), address });
        }
        if !is_call {
            return None;
        }
        if let Some(system) = lower(Slot::ModelProvider) {
            let address = self.server();
            return Some(Target { kind: TargetKind::Model, system: Some(system), address });
        }
        let system = lower(Slot::MessagingSystem);
        let destination = owned(Slot::Destination);
        if system.is_some() || destination.is_some() {
            let address = destination.or_else(|| self.server());
            return Some(Target { kind: TargetKind::Queue, system, address });
        }
        let address = lower(Slot::CalledService).or_else(|| self.server());
        let address = address.or_else(|| owned(Slot::RpcService))?;
        Some(Target { kind: TargetKind::Endpoint, system: None, address: Some(address) })
    }

    /// The same source without what does not decide the target. Many spans have an equal one.
    pub fn for_target(mut self) -> Self {
        self.span = self.span.map(|(_, kind)| ("", kind));
        self.texts[Slot::Statement as usize..].fill(None);
        self.texts[Slot::Url as usize] = self.text(Slot::Url).and_then(origin_of);
        self
    }

    pub(super) fn is_cache(&self) -> bool {
        let system = self.text(Slot::DatabaseSystem).unwrap_or_default();
        CACHES.iter().any(|cache| system.eq_ignore_ascii_case(cache))
    }

    /// The host and the port, in lower case.
    fn server(&self) -> Option<String> {
        let of_url = || {
            let (_, authority) = origin_of(self.text(Slot::Url)?)?.split_once("://")?;
            authority.rsplit('@').next().filter(|host| !host.is_empty())
        };
        let (host, port) = split_port(of_url().or(self.text(Slot::Server))?);
        let host = host.to_lowercase();
        Some(match port.or(self.port).filter(|port| !DEFAULT_PORTS.contains(port)) {
            Some(port) if host.contains(':') => format!("[{host}]:{port}"),
            Some(port) => format!("{host}:{port}"),
            None => host,
        })
    }
}

/// The host and the port of an address. An IPv6 address has brackets before a port (RFC 3986,
/// 3.2.2).
fn split_port(address: &str) -> (&str, Option<u16>) {
    let parts =
        address.rsplit_once(':').filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    let with_port = parts.and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
    let (host, port) = with_port.unwrap_or((address, None));
    (host.trim_matches(['[', ']']), port)
}
