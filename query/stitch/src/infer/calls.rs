//! Lists the calls of a journey: spans that wait for another service or send it a message.
//!
//! A call has one callee. If no span of the callee was received, later steps look for log records
//! that the callee may have written.

use std::collections::{BTreeSet, HashMap};

use needle_model::conventions::DATABASE_SYSTEM;
use needle_model::{SpanKind, StatusCode, TraceId, UnixNanos};

use super::peer_resolver::{PeerMatch, PeerResolver, peers_in};
use crate::collect::{AccessLine, LogHeader};
use crate::matching::{CallWindow, Interval};
use crate::peer_names::{host_of, is_public};
use crate::tree::{NodeKind, Tree, TreeNode};

/// A client or producer span, or a span without a kind that may be one.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) node: usize,
    pub(crate) trace_id: Option<TraceId>,
    /// The service of this journey that the call names.
    pub(crate) target: Option<PeerMatch>,
    /// Whether it is a call, and not a span without a kind that may be one.
    pub(crate) is_certain: bool,
    /// Whether it sends a message and does not wait for the receiver.
    pub(crate) asynchronous: bool,
    pub(crate) failed: bool,
    /// The node that answered it, once that is known.
    pub(crate) callee: Option<usize>,
    /// Whether it goes to a database or a cache, which sends no records.
    is_datastore: bool,
    /// Whether it goes to the public internet, where the callee rarely sends records to us.
    pub(crate) is_external: bool,
}

impl Call {
    /// The call of a node. `None` if the node calls nobody.
    ///
    /// A span without a kind and without children may be a call, but its attributes may describe
    /// the span's own service, so it names nobody.
    fn of_node(
        resolver: &mut PeerResolver<'_>,
        index: usize,
        node: &TreeNode,
        has_children: bool,
    ) -> Option<Call> {
        if let Some(line) = &node.access {
            return node.is_waiting().then(|| Call::of_request(resolver, index, node, line));
        }
        let span = node.span.as_ref()?;
        let is_call = node.is_calling();
        let has_kind = node.kind != SpanKind::default();
        if !is_call && (node.kind != SpanKind::default() || has_children) {
            return None;
        }
        let attributes = &span.attributes;
        Some(Call {
            node: index,
            trace_id: node.trace_id,
            target: if is_call { resolver.target_of(attributes) } else { None },
            asynchronous: node.kind == SpanKind::PRODUCER || (!has_kind && node.sends_message()),
            is_certain: is_call || node.sends_message() || span.name.starts_with("HTTP "),
            failed: span.status == StatusCode::ERROR,
            callee: None,
            is_datastore: attributes.iter().any(|(key, _)| DATABASE_SYSTEM.has(key))
                || (!has_kind && node.is_statement()),
            is_external: is_call && peers_in(attributes).any(|peer| is_public(host_of(&peer))),
        })
    }

    /// The call of a proxy, by its access line.
    fn of_request(
        resolver: &mut PeerResolver<'_>,
        index: usize,
        node: &TreeNode,
        line: &AccessLine,
    ) -> Call {
        Call {
            node: index,
            trace_id: node.trace_id,
            target: resolver.upstream_of(line).filter(|target| *target.service != *node.service),
            is_certain: true,
            asynchronous: false,
            failed: line.has_failed,
            callee: None,
            is_datastore: false,
            is_external: node.is_calling()
                && line.upstream_name.is_none()
                && line.authority.as_deref().is_some_and(|peer| is_public(host_of(peer))),
        }
    }

    /// Whether it may be an HTTP request.
    pub(crate) fn is_request(&self) -> bool {
        !self.is_datastore && !self.asynchronous
    }

    /// Whether the callee may have sent spans that were lost.
    pub(crate) fn may_have_lost_callee(&self) -> bool {
        self.callee.is_none() && self.is_request()
    }

    /// The time in which the callee was at work. It has no end if nobody waits for the callee.
    pub(crate) fn callee_interval(&self, tree: &Tree) -> Interval {
        let node = &tree.nodes[self.node];
        let end = if self.asynchronous { UnixNanos::MAX } else { node.corrected_end() };
        Interval { start: node.corrected_start(), end }
    }

    /// The window of the call. `named`: whether the call names the service whose records are
    /// matched with it.
    pub(crate) fn window(&self, tree: &Tree, named: bool) -> CallWindow {
        let Interval { start, end } = self.callee_interval(tree);
        CallWindow { start, end, named, failed: self.failed }
    }
}

/// All calls of a journey. Calls are referred to by their number in `all`.
#[derive(Debug, Default)]
pub(crate) struct CallIndex {
    pub(crate) all: Vec<Call>,
    by_target: HashMap<String, Vec<usize>>,
    by_node: HashMap<usize, usize, ahash::RandomState>,
}

impl CallIndex {
    pub(crate) fn of(tree: &Tree, logs: &[LogHeader]) -> CallIndex {
        let mut resolver = PeerResolver::of(tree, logs);
        let parents: BTreeSet<usize> = tree.nodes.iter().filter_map(|node| node.parent).collect();
        let mut calls = CallIndex::default();
        for (index, node) in tree.nodes.iter().enumerate() {
            let has_children = parents.contains(&index);
            let Some(call) = Call::of_node(&mut resolver, index, node, has_children) else {
                continue;
            };
            let number = calls.all.len();
            calls.by_node.insert(index, number);
            if let Some(target) = &call.target {
                calls.by_target.entry(target.service.clone()).or_default().push(number);
            }
            calls.all.push(call);
        }
        calls.set_callees(tree);
        calls
    }

    /// Finds the calls whose callee has a span.
    fn set_callees(&mut self, tree: &Tree) {
        for (index, node) in tree.nodes.iter().enumerate() {
            let call = node.parent.and_then(|parent| self.by_node.get(&parent));
            let Some(call) = call.map(|number| &mut self.all[*number]) else { continue };
            let is_server = matches!(node.kind, SpanKind::SERVER | SpanKind::CONSUMER);
            let is_other_service =
                node.node_kind == NodeKind::Span && node.service != tree.nodes[call.node].service;
            if (is_server || is_other_service) && !node.is_indirect {
                call.callee = Some(index);
            }
        }
    }

    /// Calls without a known callee that name this service, and no other instance of it.
    pub(crate) fn to_service<'a>(
        &'a self,
        service: &str,
        instance: Option<&'a String>,
    ) -> impl Iterator<Item = usize> + 'a {
        let named = self.by_target.get(service).map_or(&[][..], Vec::as_slice);
        named.iter().copied().filter(move |&number| {
            let call = &self.all[number];
            let target_instance = call.target.as_ref().and_then(|target| target.instance.as_ref());
            call.callee.is_none() && (target_instance.is_none() || target_instance == instance)
        })
    }

    /// Whether any call names this service.
    pub(crate) fn names_service(&self, service: &str) -> bool {
        self.by_target.contains_key(service)
    }

    /// Calls without a known callee that name no service of the journey.
    pub(crate) fn without_target(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.all.len()).filter(|&number| {
            let call = &self.all[number];
            call.target.is_none() && !call.is_datastore && call.callee.is_none()
        })
    }

    /// The call that a node is.
    pub(crate) fn of_node(&self, node: usize) -> Option<usize> {
        self.by_node.get(&node).copied()
    }

    /// Sorts calls by their start.
    pub(crate) fn sort_by_start(&self, tree: &Tree, calls: &mut [usize]) {
        calls.sort_by_key(|&number| (self.all[number].callee_interval(tree), number));
    }

    /// The windows of calls that all name the service in question.
    pub(crate) fn windows(&self, tree: &Tree, calls: &[usize]) -> Vec<CallWindow> {
        calls.iter().map(|&number| self.all[number].window(tree, true)).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use needle_model::Value;

    use super::*;
    use crate::test_records::{Shop, tree_of};

    /// The service and instance that a call means, if these services log.
    fn target(peer: &str, logging: &[&str]) -> Option<(String, Option<String>)> {
        let mut shop = Shop::default();
        shop.span("web", SpanKind::CLIENT, 1, 0, 0, 10).attribute("server.address", peer);
        for (n, service) in logging.iter().enumerate() {
            shop.log(service, 5, "").instance(&format!("{service}-{n}"));
            shop.edit(|common| {
                let address = ("k8s.pod.ip".to_owned(), Value::String(format!("10.0.0.{n}")));
                Arc::make_mut(&mut common.resource).push(address);
            });
        }
        let calls = CallIndex::of(&tree_of(&shop), &shop.log_headers());
        calls.all[0].target.clone().map(|target| (target.service, target.instance))
    }

    #[test]
    fn a_call_means_the_service_with_the_most_similar_name() {
        let services = ["ledger", "ledger-archive", "auth"];
        let service = |peer| target(peer, &services).map(|(service, _)| service);
        assert_eq!(service("ledger"), Some("ledger".to_owned()));
        assert_eq!(service("ledger-archive.shop"), Some("ledger-archive".to_owned()));
        assert_eq!(service("shop.ledger-archive.v1.Things"), Some("ledger-archive".to_owned()));
        assert_eq!(service("lb-7.internal"), None);
    }

    #[test]
    fn an_address_means_the_instance_that_has_it() {
        let expected = Some(("auth".to_owned(), Some("auth-1".to_owned())));
        assert_eq!(target("10.0.0.1", &["auth", "auth"]), expected);
        assert_eq!(target("10.0.0.9", &["auth", "auth"]), None);
    }
}
