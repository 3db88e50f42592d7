//! Finds the newest traces with matching spans.

use std::collections::{BTreeMap, HashMap};
use std::mem::discriminant;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use needle_query::model::{SpanId, StatusCode, TraceId, Value};
use needle_query::{AttributeScope, SpanAttribute, TraceDetail, TraceView};
use serde_json::{Value as Json, json};

use super::range;
use super::span_sets::{MatchedSpan, Matches, SpanSet, SpanSets};
use super::{VALUE_COPIES, jobs, key_value, parsed};
use crate::api::foreign::otlp::with_member;
use crate::api::foreign::{Answer, Call};
use crate::api::v1::response;
use crate::error::ApiError;

/// The traces of an answer and the spans of each, by default.
const TRACES: usize = 20;
const SPANS_PER_SET: usize = 3;
/// Journeys that are stitched at the same time.
const JOURNEYS_AT_ONCE: usize = 4;

pub(super) async fn search(call: Call) -> Answer {
    call.refuse(&["tags", "minDuration", "maxDuration"], "write the condition in `q`")?;
    refuse_bare_tags(&call)?;
    let (query, keys) = (Arc::new(parsed(&call).await?), Arc::new(call.keys(range(&call)?).await?));
    if query.is_metrics() {
        return Err(
            call.invalid("q", "it is a query for metrics: use /tempo/api/metrics/query_range")
        );
    }
    let (limit, per_set) = (call.limit("limit", TRACES)?, call.limit("spss", SPANS_PER_SET)?);
    let (traces, bytes, mut warnings) =
        SpanSets::of(&call, (&query, &keys), per_set).newest(limit).await?;
    let engine = call.engine.for_journey_list();
    let shown = |(id, matches): (TraceId, Matches)| {
        let (call, query, engine) = (&call, &query, &engine);
        async move {
            let view = engine.trace_view(&call.tenant, &id.to_string(), TraceDetail::Shape).await?;
            Ok::<_, needle_query::QueryError>(
                view.map(|view| Found::of(&view, matches, query.shown())),
            )
        }
    };
    let shown = Vec::from_iter(traces.into_iter().map(shown));
    let found: Vec<Option<Found>> =
        futures::stream::iter(shown).buffered(JOURNEYS_AT_ONCE).try_collect().await?;
    let mut found = Vec::from_iter(found.into_iter().flatten());
    warnings.extend(found.iter().any(|it| it.is_cut).then(|| "a trace lacks spans".to_owned()));
    found.sort_by_key(|trace| std::cmp::Reverse(trace.start_ns));
    call.engine.hold_response(&call.tenant, VALUE_COPIES * bytes).await;
    let answer = json!({"metrics": jobs(&warnings)});
    Ok(response::json(move || with_member(answer, "traces", described(found).into())).await)
}

/// Without a query and a time range, Tempo reads each unknown parameter as a tag that spans must
/// have (`ParseSearchRequest` in its `pkg/api/http.go`).
fn refuse_bare_tags(call: &Call) -> Result<(), ApiError> {
    const KNOWN: [&str; 8] = [
        "limit",
        "spss",
        "since",
        "tags",
        "minDuration",
        "maxDuration",
        "timeout",
        "allow_partial",
    ];
    if ["q", "query", "start", "end"].iter().any(|name| call.get(name).is_some()) {
        return Ok(());
    }
    let is_tag = |(name, value): &&(String, String)| !value.is_empty() && !KNOWN.contains(&&**name);
    let Some((name, value)) = call.parameters().iter().find(is_tag) else { return Ok(()) };
    let hint = "it is not supported: write the condition in `q`".to_owned();
    Err(ApiError::Parameter { name: "tags", value: format!("{name}={value}"), hint })
}

/// A trace of the answer.
struct Found {
    start_ns: u64,
    summary: Json,
    /// Whether the summary lacks spans of the trace.
    is_cut: bool,
    sets: Vec<SpanSet<ShownSpan>>,
}

/// A span of the answer, and the values of its attributes.
type ShownSpan = (Json, Vec<(String, Value)>);

impl Found {
    fn of(view: &TraceView, matches: Matches, shown: &[SpanAttribute]) -> Found {
        let sent = || view.sent.iter().map(|(place, _)| &view.spans[*place]);
        let start_ns = sent().map(|span| span.common.time.0).min().unwrap_or(0);
        let end_ns = sent().map(|span| span.end().0).max().unwrap_or(0);
        let roots = sent().zip(&view.sent).filter(|(_, (_, is_root))| *is_root);
        let root = roots.map(|(span, _)| span).min_by_key(|span| span.common.time);
        let mut services: BTreeMap<&str, [usize; 2]> = BTreeMap::new();
        for span in &view.spans {
            let counts = services.entry(&span.common.service).or_default();
            *counts = [counts[0] + 1, counts[1] + usize::from(span.status == StatusCode::ERROR)];
        }
        let stats = services
            .into_iter()
            .map(|(name, [all, failed])| (name, json!({"spanCount": all, "errorCount": failed})));
        let millis = end_ns.saturating_sub(start_ns) / 1_000_000;
        let summary = json!({
            "traceID": view.id.to_string(),
            "rootServiceName": root.map_or("<root span not yet received>", |it| &it.common.service),
            "rootTraceName": root.map_or("", |it| &it.name),
            "startTimeUnixNano": start_ns.to_string(),
            "durationMs": u32::try_from(millis).unwrap_or(u32::MAX),
            "serviceStats": BTreeMap::from_iter(stats),
        });
        let numbers = nested_sets(view);
        let show = |span: MatchedSpan| {
            let own = json!({
                "spanID": span.id.map(|id| id.to_string()),
                "name": span.name,
                "startTimeUnixNano": span.start.0.to_string(),
                "durationNanos": span.duration_ns.max(0).to_string(),
            });
            let numbers = span.id.and_then(|id| numbers.get(&id));
            (own, values_of(span, shown, numbers))
        };
        let sets = matches.into_values().map(|SpanSet { group, matched, spans }| SpanSet {
            group,
            matched,
            spans: spans.into_iter().map(show).collect(),
        });
        Found { start_ns, summary, is_cut: view.is_cut, sets: sets.collect() }
    }
}

/// For each span the `left` of its parent, and its own `left` and `right`, which count a walk of
/// the tree. The parent of a root is -1, and a parent that is missing 0.
fn nested_sets(view: &TraceView) -> HashMap<SpanId, [i64; 3]> {
    let (mut numbers, mut open, mut next) = (HashMap::<SpanId, [i64; 3]>::new(), Vec::new(), 0);
    let spans =
        view.spans.iter().filter_map(|span| Some((span.common.span_id?, span.parent_span_id)));
    for span in spans.map(Some).chain([None]) {
        let parent = span.and_then(|(_, parent)| parent);
        while let Some(closed) = open.pop_if(|last| Some(*last) != parent) {
            next += 1;
            numbers.entry(closed).or_default()[2] = next;
        }
        let Some((id, _)) = span else { break };
        next += 1;
        let above = parent.map_or(-1, |parent| numbers.get(&parent).map_or(0, |it| it[1]));
        numbers.insert(id, [above, next, 0]);
        open.push(id);
    }
    numbers
}

/// The values that the query names, by their keys without the scope.
fn values_of(
    span: MatchedSpan,
    shown: &[SpanAttribute],
    numbers: Option<&[i64; 3]>,
) -> Vec<(String, Value)> {
    let mut values: Vec<(String, Value)> = Vec::new();
    for (attribute, own) in shown.iter().zip(span.values) {
        let place = ["nestedSetParent", "nestedSetLeft", "nestedSetRight"]
            .iter()
            .position(|it| attribute.is(it));
        let value = match place.filter(|_| attribute.scope == AttributeScope::Intrinsic) {
            Some(0) if span.is_root => Some(Value::Int(-1)),
            Some(place) => numbers.map(|numbers| Value::Int(numbers[place])),
            None => own,
        };
        let is_new = values.iter().all(|(key, _)| *key != attribute.key);
        values.extend(value.filter(|_| is_new).map(|value| (attribute.key.clone(), value)));
    }
    values
}

/// Grafana makes one column of a key, so a key with values of several types has texts.
fn described(found: Vec<Found>) -> Vec<Json> {
    let mut types = HashMap::new();
    let sets = || found.iter().flat_map(|trace| &trace.sets);
    let of_spans = sets().flat_map(|set| &set.spans).flat_map(|(_, values)| values);
    for (key, value) in of_spans.chain(sets().flat_map(|set| &set.group)) {
        let known = types.entry(key.clone()).or_insert(Some(discriminant(value)));
        *known = known.filter(|known| *known == discriminant(value));
    }
    let pair = |(key, value): &(String, Value)| match types[key] {
        Some(_) => key_value(key, value),
        None => key_value(key, &Value::String(value.text())),
    };
    let describe_set = |SpanSet { group, matched, spans }: SpanSet<ShownSpan>| {
        let spans = spans.into_iter().map(|(mut span, values): (Json, Vec<_>)| {
            span["attributes"] = values.iter().map(pair).collect();
            span
        });
        let mut set = with_member(json!({"matched": matched}), "spans", spans.collect());
        if !group.is_empty() {
            set["attributes"] = group.iter().map(pair).collect();
        }
        set
    };
    let describe = |Found { mut summary, sets, .. }| {
        let sets: Json = sets.into_iter().map(describe_set).collect();
        summary["spanSet"] = sets[0].clone();
        summary["spanSets"] = sets;
        summary
    };
    found.into_iter().map(describe).collect()
}
