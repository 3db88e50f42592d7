//! Answers the questions about streams: their labels, their number and their size.

use std::collections::{BTreeMap, BTreeSet};

use needle_query::{Labels, LogQl, SERVICE_LABEL, Scope, label_name};
use serde_json::json;

use super::queries::{matrix, refuse_shards, series as samples, vector};
use super::{parsed, success};
use crate::api::foreign::{Answer, Call};
use crate::api::v1::parameters::names as listed;
use crate::api::v1::response;
use crate::error::ApiError;

/// The time range of these routes, by default.
const HOURS: i64 = 6;
/// The groups of a volume, by default.
const VOLUMES: usize = 100;

/// Groups of lines, each with its lines and bytes, and why some are missing.
struct Totals {
    groups: Vec<(Labels, u64, u64)>,
    warnings: Vec<String>,
    shards: usize,
}

/// Without `by`, the groups are streams.
async fn totals(
    call: &Call,
    query: LogQl,
    by: Option<Vec<String>>,
    has_bytes: bool,
) -> Result<Totals, ApiError> {
    let keys = call.keys(call.range(HOURS)?).await?;
    let query = call.translate(move || query.totals(&keys, by.as_deref(), has_bytes)).await?;
    let table = call.table(query, call.range(HOURS)?).await?;
    let lines = table.columns.len() - 1 - usize::from(has_bytes);
    let groups = table.rows().map(|row| {
        let number = |place: usize| row.get(place).and_then(|it| it.number()).unwrap_or(0.0) as u64;
        (LogQl::labels(&table, &row), number(lines), number(lines + 1))
    });
    let groups = groups.filter(|(_, lines, _)| *lines > 0).collect();
    let (warnings, shards) =
        (call.reasons(&table.completeness), table.completeness.shards_searched);
    Ok(Totals { groups, warnings, shards })
}

async fn query(call: &Call) -> Result<LogQl, ApiError> {
    parsed(call, call.get("query")).await
}

pub(super) async fn names(call: Call) -> Answer {
    let (query, keys, (start, end)) =
        (query(&call).await?, call.keys(call.range(HOURS)?).await?, call.range(HOURS)?);
    let (query, _) = call.translate(move || query.lines(&keys)).await?;
    let request = Scope { query, start, end };
    let (keys, completeness) = call.engine.attribute_keys(&call.tenant, request).await?;
    let mut names =
        BTreeSet::from_iter(keys.resource.keys().map(|key| label_name(key).into_owned()));
    names.extend((!keys.columns.is_empty()).then(|| SERVICE_LABEL.to_owned()));
    Ok(success(call.reasons(&completeness), || names).await)
}

pub(super) async fn values(call: Call) -> Answer {
    let name = label_name(call.required("name")?).into_owned();
    let found = totals(&call, query(&call).await?, Some(vec![name]), false).await?;
    let values = found.groups.into_iter().flat_map(|(labels, ..)| labels.into_values());
    let values = BTreeSet::from_iter(values.filter(|value| !value.is_empty()));
    Ok(success(found.warnings, || values).await)
}

/// Loki reads `shards` here (`ParseSeriesQuery` in its `pkg/loghttp`). It reads no `limit` for
/// series, labels or patterns.
pub(super) async fn series(call: Call) -> Answer {
    refuse_shards(&call)?;
    let mut selectors = Vec::from_iter(call.all("match[]").chain(call.all("match")).map(Some));
    selectors.resize(selectors.len().max(1), None);
    let (mut streams, mut warnings) = (BTreeSet::new(), Vec::new());
    for selector in selectors {
        let found = totals(&call, parsed(&call, selector).await?, None, false).await?;
        streams.extend(found.groups.into_iter().map(|(labels, ..)| labels));
        warnings.extend(found.warnings);
    }
    Ok(success(warnings, || streams).await)
}

pub(super) async fn stats(call: Call) -> Answer {
    let Totals { groups, shards, .. } = totals(&call, query(&call).await?, None, true).await?;
    let (entries, bytes) = groups.iter().fold((0, 0), |sums, it| (sums.0 + it.1, sums.1 + it.2));
    let chunks = if groups.is_empty() { 0 } else { shards.max(1) };
    let stats =
        json!({"streams": groups.len(), "chunks": chunks, "entries": entries, "bytes": bytes});
    Ok(response::json(|| stats).await)
}

/// The labels of a volume: those of `targetLabels`, or else of the selector.
fn volume_labels(call: &Call, query: &LogQl) -> Vec<String> {
    let mut labels = listed(call.get("targetLabels"));
    labels = if labels.is_empty() { query.selected_labels() } else { labels };
    let labels = BTreeSet::from_iter(labels.iter().map(|label| label_name(label).into_owned()));
    labels.into_iter().collect()
}

/// Whether a volume is that of each name of a label, and not of each series.
fn is_by_name(call: &Call) -> Result<bool, ApiError> {
    match call.get("aggregateBy") {
        None | Some("series") => Ok(false),
        Some("labels") => Ok(true),
        Some(_) => Err(call.invalid("aggregateBy", "use series or labels")),
    }
}

pub(super) async fn volume(call: Call) -> Answer {
    let (query, (_, end)) = (query(&call).await?, call.range_ns(HOURS)?);
    let (labels, is_by_name) = (volume_labels(&call, &query), is_by_name(&call)?);
    let has_targets = call.get("targetLabels").is_some();
    let by = Some(labels.clone()).filter(|it| !it.is_empty() && (has_targets || !is_by_name));
    let found = totals(&call, query, by, true).await?;
    let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
    for (group, _, bytes) in
        found.groups.into_iter().filter(|it| !has_targets || it.0.len() == labels.len())
    {
        let names = group.keys().map(|name| Labels::from([(name.clone(), String::new())]));
        let groups = if is_by_name { names.collect() } else { vec![group.clone()] };
        groups.into_iter().for_each(|group| *sums.entry(group).or_default() += bytes);
    }
    let mut sums = Vec::from_iter(sums);
    sums.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    sums.truncate(call.limit("limit", VOLUMES)?);
    let series =
        sums.into_iter().map(|(labels, bytes)| (labels, vec![(end, bytes as f64)])).collect();
    Ok(success(found.warnings, || vector(series)).await)
}

pub(super) async fn volumes(call: Call) -> Answer {
    if is_by_name(&call)? {
        return Err(call.invalid("aggregateBy", "it is not supported over time: use index/volume"));
    }
    let (query, times) = (query(&call).await?, call.sample_times()?);
    let query = query.volume(volume_labels(&call, &query), times.step_ns)?;
    let (mut series, warnings) = samples(&call, query, times).await?;
    series.sort_by_cached_key(|(_, samples)| -(samples.iter().map(|it| it.1).sum::<f64>() as i64));
    series.truncate(call.limit("limit", VOLUMES)?);
    Ok(success(warnings, || matrix(series)).await)
}

pub(super) async fn detected(call: Call) -> Answer {
    let mut values: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let streams = totals(&call, query(&call).await?, None, false).await?.groups;
    for (label, value) in streams.into_iter().flat_map(|(labels, ..)| labels) {
        values.entry(label).or_default().insert(value);
    }
    let labels =
        values.iter().map(|(label, all)| json!({"label": label, "cardinality": all.len()}));
    let answer = json!({"detectedLabels": Vec::from_iter(labels)});
    Ok(response::json(|| answer).await)
}
