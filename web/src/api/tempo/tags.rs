//! Lists the attributes of spans, and their values.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use needle_query::model::{Record, Value};
use needle_query::{
    AttributeScope, KnownKeys, Order, Query, QueryError, Scope, SpanAttribute, TraceQl,
};
use serde_json::json;

use super::{VALUE_COPIES, jobs, range};
use crate::api::foreign::otlp::with_member;
use crate::api::foreign::{Answer, Call};
use crate::api::v1::response::{self, blocking};
use crate::error::ApiError;

const SCOPES: [(&str, AttributeScope); 5] = [
    ("resource", AttributeScope::Resource),
    ("span", AttributeScope::Span),
    ("event", AttributeScope::Event),
    ("link", AttributeScope::Link),
    ("instrumentation", AttributeScope::Instrumentation),
];
/// The fields of events, links and scopes that are intrinsics.
const OWN_FIELDS: [&str; 6] = [
    "event.name",
    "link.trace_id",
    "link.span_id",
    "link.trace_state",
    "scope.name",
    "scope.version",
];
/// If the values of all spans do not fit into memory, those of so many are listed.
const SAMPLED_SPANS: usize = 1_000;
const TOO_LARGE: &str = "the values are too large for the memory";

/// Grafana's editor asks while the query is being typed. Tempo also ignores what is invalid here,
/// such as `parent.` (`ExtractConditionGroups` in its `pkg/traceql`).
async fn filter(call: &Call) -> Result<TraceQl, ApiError> {
    let text = call.get("q").or(call.get("query")).unwrap_or_default().to_owned();
    call.translate(move || TraceQl::parse_unfinished(&text)).await
}

/// The attributes of the spans of a query.
pub(super) async fn attributes(
    call: &Call,
    request: Scope,
) -> Result<BTreeSet<SpanAttribute>, ApiError> {
    let (keys, completeness) = call.engine.attribute_keys(&call.tenant, request).await?;
    call.reasons(&completeness);
    let places = [keys.resource, keys.attributes, keys.events, keys.links, keys.scope];
    let own = places.into_iter().zip(SCOPES).flat_map(|(keys, (_, scope))| {
        let is_own = move |key: &String| {
            [AttributeScope::Resource, AttributeScope::Span].contains(&scope)
                || !OWN_FIELDS.contains(&key.as_str())
        };
        Arc::unwrap_or_clone(keys)
            .into_keys()
            .filter(is_own)
            .map(move |key| SpanAttribute { scope, key })
    });
    let service = (!keys.columns.is_empty()).then(|| SpanAttribute::named("resource.service.name"));
    Ok(own.chain(service).collect())
}

pub(super) async fn names(call: Call, has_scopes: bool) -> Answer {
    let (query, keys, (start, end)) =
        (filter(&call).await?, call.keys(range(&call)?).await?, range(&call)?);
    let query: Query = call.translate(move || query.spans(&keys, &[])).await?;
    let all = attributes(&call, Scope { query, start, end }).await?;
    let of_scope = |scope| all.iter().filter(move |it| it.scope == scope).map(|it| it.key.as_str());
    let mut scopes = Vec::from_iter(SCOPES.iter().map(|it| (it.0, Vec::from_iter(of_scope(it.1)))));
    scopes.push(("intrinsic", SpanAttribute::intrinsic_names().collect()));
    let asked = call.get("scope").filter(|scope| !["none", "all"].contains(scope));
    scopes.retain(|(name, tags)| {
        !tags.is_empty() && asked.map_or(has_scopes || *name != "intrinsic", |it| it == *name)
    });
    // The limit is that of each scope ("Search tags V2" in Tempo's HTTP API).
    let is_limited = call.get("limit").is_some_and(|limit| limit != "0");
    let limit = if is_limited { call.limit("limit", usize::MAX)? } else { usize::MAX };
    let answer = if has_scopes {
        scopes.iter_mut().for_each(|(_, tags)| tags.truncate(limit));
        let scopes = scopes.iter().map(|(name, tags)| json!({"name": name, "tags": tags}));
        json!({"scopes": Vec::from_iter(scopes)})
    } else {
        let names = BTreeSet::from_iter(scopes.iter().flat_map(|(_, tags)| tags));
        json!({"tagNames": Vec::from_iter(names.into_iter().take(limit))})
    };
    Ok(response::json(|| answer).await)
}

pub(super) async fn values(call: Call, has_types: bool) -> Answer {
    let (attribute, query) = (SpanAttribute::named(call.required("name")?), filter(&call).await?);
    let (keys, limit) = (call.keys(range(&call)?).await?, call.limit("limit", usize::MAX)?);
    let list = ValueList { call: &call, query: Arc::new(query), keys, attribute, limit };
    let (values, warnings) = match list.most_frequent().await {
        Err(error @ ApiError::Query(QueryError::TooLarge(_))) => {
            list.newest().await?.ok_or(error)?
        }
        found => found?,
    };
    let (attribute, bytes) = (list.attribute, values.iter().map(Value::size_bytes).sum::<usize>());
    call.engine.hold_response(&call.tenant, VALUE_COPIES * bytes).await;
    let answer = move || {
        let describe = |value: Value| {
            let kind = match value {
                _ if attribute.is("status") || attribute.is("kind") => "keyword",
                Value::Int(_) => "int",
                Value::Double(_) => "float",
                Value::Bool(_) => "bool",
                _ => "string",
            };
            if has_types {
                json!({"type": kind, "value": value.text()})
            } else {
                json!(value.text())
            }
        };
        let answer =
            if warnings.is_empty() { json!({}) } else { json!({"metrics": jobs(&warnings)}) };
        with_member(answer, "tagValues", values.into_iter().map(describe).collect())
    };
    Ok(response::json(answer).await)
}

/// The values of an attribute in the spans of a query.
struct ValueList<'c> {
    call: &'c Call,
    query: Arc<TraceQl>,
    keys: KnownKeys,
    attribute: SpanAttribute,
    limit: usize,
}

/// Some values, and why others are missing.
type FoundValues = (Vec<Value>, Vec<String>);

impl ValueList<'_> {
    async fn most_frequent(&self) -> Result<FoundValues, ApiError> {
        let (call, limit, bytes_max) = (self.call, self.limit, self.bytes_max());
        let (query, keys, own) = (self.query.clone(), self.keys.clone(), self.attribute.clone());
        let query = call.translate(move || query.values_query(&keys, &own)).await?;
        let table = call.table(query, range(call)?).await?;
        let mut warnings = call.reasons(&table.completeness);
        let (keys, own) = (self.keys.clone(), self.attribute.clone());
        let read = move || first_values(TraceQl::values(&table, &keys, &own), limit, bytes_max);
        let (values, is_cut) = blocking(read).await;
        warnings.extend(is_cut.then(|| call.partial_because(TOO_LARGE)));
        Ok((values, warnings))
    }

    /// Those of one page of the newest spans; none if these have no value.
    async fn newest(&self) -> Result<Option<FoundValues>, ApiError> {
        let (call, query, keys) = (self.call, self.query.clone(), self.keys.clone());
        let query = call.translate(move || query.spans(&keys, &[])).await?;
        let (mut values, mut seen) = (Vec::new(), HashSet::new());
        let take = |records: Vec<Record>| {
            let all = records.into_iter().filter_map(|record| match record {
                Record::Span(span) => self.attribute.of(&span),
                Record::Log(_) => None,
            });
            let different = all.filter(|value| seen.insert(value.text()));
            (values, _) = first_values(different, self.limit, self.bytes_max());
            0
        };
        let wanted = (query, range(call)?, Order::Descending);
        let (mut warnings, _) = call.search(wanted, SAMPLED_SPANS, take).await?;
        warnings.push(call.partial_because(TOO_LARGE));
        Ok((!values.is_empty()).then_some((values, warnings)))
    }

    fn bytes_max(&self) -> usize {
        self.call.engine.response_bytes_max() / VALUE_COPIES
    }
}

/// The first values that fit, and at least one. True if they end before the limit for their size.
fn first_values(
    all: impl Iterator<Item = Value>,
    limit: usize,
    bytes_max: usize,
) -> (Vec<Value>, bool) {
    let (mut values, mut bytes) = (Vec::new(), 0);
    for value in all.take(limit) {
        bytes += value.size_bytes();
        if bytes > bytes_max && !values.is_empty() {
            return (values, true);
        }
        values.push(value);
    }
    (values, false)
}
