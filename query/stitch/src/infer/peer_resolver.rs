//! Finds the service that a call is meant for.
//!
//! A calling span names its peer in attributes such as `server.address`. The peer is an address of
//! an instance, or a name that is similar to a service of the journey.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use needle_model::conventions::{ADDRESS, DATABASE_SYSTEM, PEER, URL};
use needle_model::{Attributes, Value};

use crate::collect::{AccessLine, LogHeader, RecordSource, Role};
use crate::peer_names::{authority_of, host_of, name_similarity};
use crate::tree::{NodeKind, Tree};

/// The service that the attributes of a call point to.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PeerMatch {
    pub(crate) service: String,
    /// Set if the call contains the address of this instance.
    pub(crate) instance: Option<String>,
    /// How well the names match, 0 to 1.
    pub(crate) similarity: f64,
    /// The peer as the call names it.
    pub(crate) peer: String,
}

/// The services of a journey. Each peer name is resolved once, however many calls contain it.
pub(crate) struct PeerResolver<'a> {
    services: BTreeSet<&'a str>,
    /// The service and instance at an address. `None` if several share the address.
    addresses: HashMap<String, Option<(&'a str, Option<String>)>>,
    resolved: HashMap<String, Option<PeerMatch>>,
}

impl<'a> PeerResolver<'a> {
    pub(crate) fn of(tree: &'a Tree, logs: &'a [LogHeader]) -> PeerResolver<'a> {
        let mut resolver = PeerResolver {
            services: BTreeSet::new(),
            addresses: HashMap::new(),
            resolved: HashMap::new(),
        };
        for node in tree.nodes.iter().filter(|node| node.node_kind == NodeKind::Span) {
            let source = node.span.as_ref().map(|span| &span.source);
            let source = source.or(node.logs.first().map(|log| &log.source));
            let resource = source.map_or(&[][..], |source| source.resource.as_slice());
            resolver.add_service(&node.service, node.process.instance.as_ref(), resource);
        }
        let mut seen: HashSet<*const RecordSource, ahash::RandomState> = HashSet::default();
        for source in logs.iter().map(|log| &log.source) {
            if seen.insert(Arc::as_ptr(source)) {
                let instance = source.process.instance.as_ref();
                resolver.add_service(&source.service, instance, &source.resource);
            }
        }
        resolver
    }

    fn add_service(
        &mut self,
        service: &'a str,
        instance: Option<&String>,
        resource: &'a [(String, Value)],
    ) {
        self.services.insert(service);
        for (_, value) in resource.iter().filter(|(key, _)| ADDRESS.has(key)) {
            let here = (service, instance.cloned());
            let address = value.text().to_lowercase();
            let known = self.addresses.entry(address).or_insert_with(|| Some(here.clone()));
            if known.as_ref() != Some(&here) {
                *known = None;
            }
        }
    }

    /// The service that the attributes of a call point to: an address before a name, an exact name
    /// before a similar one.
    pub(crate) fn target_of(&mut self, attributes: &Attributes) -> Option<PeerMatch> {
        self.best_of(peers_in(attributes))
    }

    /// The service that a proxy sent a request to.
    pub(crate) fn upstream_of(&mut self, line: &AccessLine) -> Option<PeerMatch> {
        // A route may send the requests for one host to any service.
        let is_routed = line.role == Role::Outbound && line.upstream_name.is_some();
        let authority = line.authority.as_ref().filter(|_| !is_routed);
        let names = [line.upstream_name.as_ref(), authority, line.upstream.as_ref()];
        self.best_of(names.into_iter().flatten().map(|name| name.to_lowercase()))
    }

    fn best_of(&mut self, peers: impl Iterator<Item = String>) -> Option<PeerMatch> {
        let rank = |found: &PeerMatch| (found.instance.is_some(), found.similarity);
        let mut best: Option<PeerMatch> = None;
        for peer in peers {
            if let Some(found) = self.resolve(&peer)
                && best.as_ref().is_none_or(|best| rank(&found) > rank(best))
            {
                best = Some(found);
            }
        }
        best
    }

    fn resolve(&mut self, peer: &str) -> Option<PeerMatch> {
        if let Some(resolved) = self.resolved.get(peer) {
            return resolved.clone();
        }
        let match_of = |service: &str, instance, similarity| PeerMatch {
            service: service.to_owned(),
            instance,
            similarity,
            peer: peer.to_owned(),
        };
        let by_address = self.addresses.get(host_of(peer)).cloned().flatten();
        let by_address = by_address.map(|(service, instance)| match_of(service, instance, 1.0));
        let found = by_address.or_else(|| {
            let rated = self.services.iter().map(|service| {
                (name_similarity(peer, &service.to_lowercase()), service.len(), *service)
            });
            let best = rated.filter(|(similarity, ..)| *similarity > 0.0).max_by(|a, b| {
                // Of equally similar names the longest is the most specific one.
                a.0.total_cmp(&b.0).then((a.1, a.2).cmp(&(b.1, b.2)))
            });
            best.map(|(similarity, _, service)| match_of(service, None, similarity))
        });
        self.resolved.insert(peer.to_owned(), found.clone());
        found
    }
}

/// The peers that the attributes of a calling span name, in lower case.
pub(crate) fn peers_in(attributes: &Attributes) -> impl Iterator<Item = String> + '_ {
    attributes.iter().filter_map(|(key, value)| {
        let peer = if URL.has(key) {
            authority_of(&value.text())?.to_lowercase()
        } else if PEER.has(key) || DATABASE_SYSTEM.has(key) {
            value.text().to_lowercase()
        } else {
            return None;
        };
        (!peer.is_empty()).then_some(peer)
    })
}
