//! Turns counted calls into the entries of an answer, each with the query for its spans.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use needle_storage::model::TraceId;
use needle_storage::model::labels::{Target, TargetKind};

use super::Entries;
use super::counter::{CallKey, Totals};
use crate::language::{LABEL, STATEMENT_PATTERN, TARGET, listed};
use crate::limits::{CALL_ENTRIES_MAX, CALLS_LISTED};
use crate::response::{CallSummary, CallsAnswer, CallsRequest, RepeatedCall, TargetSummary};
use crate::rollups::durations::Durations;

/// The answer without its completeness. Each `query` has only the conditions of its entry.
pub(super) fn answer(
    entries: Entries,
    callees: Vec<Option<String>>,
    requests: &HashMap<&str, u64>,
    request: &CallsRequest,
) -> CallsAnswer {
    let keys = Vec::from_iter(entries.all.keys().cloned());
    let neighbours = Neighbours::of(&keys);
    let mut calls = Vec::new();
    for (((service, key), (totals, durations)), callee) in entries.all.into_iter().zip(callees) {
        let carried = neighbours.carried_by(&service, &key);
        let target = carried.or(key.target.as_ref());
        let requests = requests.get(service.as_str()).filter(|it| **it > 0 && !key.is_background);
        calls.push(CallSummary {
            target: target.map(Target::to_string),
            target_kind: target.map(|target| target.kind.into()),
            calls_per_request: requests.map(|requests| totals.calls as f64 / *requests as f64),
            is_background: key.is_background,
            is_transport: carried.is_some(),
            query: neighbours.conditions(&service, &key),
            label: key.label.unwrap_or_default(),
            statement: key.statement,
            service,
            callee,
            ..numbers(&totals, durations)
        });
    }
    calls.retain(|call| {
        request.target.is_none() || [&call.target, &call.callee].contains(&&request.target)
    });
    calls.sort_by_cached_key(|it| (it.is_background, Reverse(it.total_ns), it.query.clone()));
    let targets = targets_of(&calls);
    let total = calls.len();
    // Background calls have a limit of their own, so that they are listed beside many others.
    let mut listed = [0; 2];
    calls.retain(|call| {
        let count = &mut listed[usize::from(call.is_background)];
        *count += 1;
        *count <= request.limit.unwrap_or(CALLS_LISTED)
    });
    let mut notes = Vec::new();
    if let Some(target) = request.target.as_ref().filter(|_| total == 0) {
        notes.push(format!("no call has the target {target}: the list of all calls has the names"));
    }
    CallsAnswer { calls, total, targets, notes: notes.into(), ..CallsAnswer::default() }
}

/// The notes on duplicate statements, and on the limit of entries.
pub(super) fn notes(entries: &Entries) -> Vec<String> {
    let doubled = entries.all.iter().filter(|(_, (totals, _))| totals.duplicates > 0);
    let services = BTreeSet::from_iter(doubled.map(|((service, _), _)| service));
    let mut notes = Vec::from_iter(services.into_iter().map(|service| {
        format!("several instrumentations record statements of {service}: each counts once")
    }));
    if entries.all.len() >= CALL_ENTRIES_MAX {
        notes.push(format!(
            "there are more than {CALL_ENTRIES_MAX} different calls, so further ones are counted \
             together without a label: name a service, or use a shorter time range"
        ));
    }
    notes
}

fn numbers(totals: &Totals, durations: Durations) -> CallSummary {
    let percentiles = durations.percentiles();
    let repeated = totals.repeated.map(|most| RepeatedCall {
        trace_id: TraceId(most.trace_id).to_string(),
        times: most.times,
    });
    CallSummary {
        calls: totals.calls,
        errors: totals.errors,
        total_ns: totals.total_ns,
        p50_ns: percentiles.p50_ns.unwrap_or(0),
        p95_ns: percentiles.p95_ns.unwrap_or(0),
        repeated,
        input_tokens: totals.tokens[0],
        output_tokens: totals.tokens[1],
        ..CallSummary::default()
    }
}

fn targets_of(calls: &[CallSummary]) -> Vec<TargetSummary> {
    let mut by_name: BTreeMap<&String, TargetSummary> = BTreeMap::new();
    for call in calls.iter().filter(|call| !call.is_background && !call.is_transport) {
        let Some((name, kind)) = call.target.as_ref().zip(call.target_kind) else { continue };
        let new = || TargetSummary { name: name.clone(), kind, ..TargetSummary::default() };
        let target = by_name.entry(name).or_insert_with(new);
        target.calls += call.calls;
        target.errors += call.errors;
        target.total_ns = target.total_ns.saturating_add(call.total_ns);
    }
    let mut targets = Vec::from_iter(by_name.into_values());
    targets.sort_by_key(|target| Reverse(target.total_ns));
    targets
}

/// What the other entries of its service say about an entry.
struct Neighbours<'k> {
    /// The targets that are no endpoints, by service and address.
    by_address: HashMap<(&'k str, &'k str), &'k Target>,
    /// The keys, by service, target and label.
    variants: HashMap<Operation<'k>, Vec<&'k CallKey>>,
}

type Operation<'k> = (&'k str, Option<&'k Target>, Option<&'k str>);

fn operation<'k>(service: &'k str, key: &'k CallKey) -> Operation<'k> {
    (service, key.target.as_ref(), key.label.as_deref())
}

impl<'k> Neighbours<'k> {
    fn of(keys: &'k [(String, CallKey)]) -> Neighbours<'k> {
        let mut neighbours = Neighbours { by_address: HashMap::new(), variants: HashMap::new() };
        for (service, key) in keys {
            neighbours.variants.entry(operation(service, key)).or_default().push(key);
            if let Some(target) = key.target.as_ref().filter(|it| it.kind != TargetKind::Endpoint)
                && let Some(address) = &target.address
            {
                let known = neighbours.by_address.entry((service, address)).or_insert(target);
                *known = target.min(*known);
            }
        }
        neighbours
    }

    /// The model or the database whose client sends these HTTP requests.
    fn carried_by(&self, service: &str, key: &CallKey) -> Option<&'k Target> {
        let endpoint = key.target.as_ref().filter(|it| it.kind == TargetKind::Endpoint)?;
        let carried = self.by_address.get(&(service, endpoint.address.as_deref()?));
        carried.copied().filter(|target| target.kind != TargetKind::Queue)
    }

    /// The conditions that tell the spans of an entry from all others.
    fn conditions(&self, service: &str, key: &CallKey) -> String {
        let equals = |name: &str, value: Option<&str>| match value {
            Some(value) => format!("{name}:{}", listed(value)),
            None => format!("-{name}:*"),
        };
        let mut all = vec![format!("service:{}", listed(service))];
        all.extend(key.target.is_none().then(|| "(kind:client OR kind:producer)".to_owned()));
        all.push(equals(TARGET, key.target.as_ref().map(Target::to_string).as_deref()));
        all.extend(key.label.as_deref().map(|label| equals(LABEL, Some(label))));
        let variants = &self.variants[&operation(service, key)];
        if variants.iter().any(|other| other.statement != key.statement) {
            all.push(equals(STATEMENT_PATTERN, key.statement.as_deref()));
        }
        if variants.iter().any(|other| other.is_background != key.is_background) {
            all.push(format!("{}is:background", if key.is_background { "" } else { "-" }));
        }
        all.join(" ")
    }
}
