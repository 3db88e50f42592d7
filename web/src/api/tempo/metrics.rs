//! Answers the metrics queries of TraceQL.

use std::sync::Arc;
use std::time::Instant;

use needle_query::{
    AttributeScope, QueryError, SampleTimes, Scope, SpanAttribute, TempoExemplar, TempoSeries,
};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::exemplars::ExemplarSearch;
use super::{jobs, key_value, parsed, tags};
use crate::api::foreign::{Answer, Call, range_of};
use crate::api::v1::parameters::number;
use crate::api::v1::response;
use crate::error::ApiError;

/// The intrinsics that `compare()` counts beside the attributes of spans and resources.
const COMPARED: [&str; 4] = ["name", "status", "statusMessage", "kind"];

/// The series, and why they are partial. Only a graph, which has several samples, has exemplars.
async fn series(
    call: &Call,
    times: SampleTimes,
) -> Result<(Vec<TempoSeries>, Vec<String>), ApiError> {
    let started = Instant::now();
    let (query, keys) =
        (Arc::new(parsed(call).await?), Arc::new(call.keys(range_of(times, 0)).await?));
    let mut attributes = vec![None];
    if query.is_comparison() {
        let (start, end) = range_of(times, 0);
        let (query, keys) = (query.clone(), keys.clone());
        let query = call.translate(move || query.spans(&keys, &[])).await?;
        let mut all = tags::attributes(call, Scope { query, start, end }).await?;
        all.retain(|it| matches!(it.scope, AttributeScope::Span | AttributeScope::Resource));
        all.retain(|it| !it.key.contains(['"', '\\']));
        attributes = all.into_iter().chain(COMPARED.map(SpanAttribute::named)).map(Some).collect();
    }
    let (mut all, mut warnings) = (Vec::new(), Vec::new());
    for attribute in attributes {
        let (own, own_keys, compared) = (query.clone(), keys.clone(), attribute.clone());
        let translated =
            call.translate(move || own.samples(&own_keys, times, compared.as_ref())).await?;
        match (call.samples(translated, times).await, attribute) {
            (Err(ApiError::Query(QueryError::TooLarge(_))), Some(attribute)) => {
                warnings.push(format!("{} has too many values to compare", attribute.name()));
            }
            (table, attribute) => {
                let (table, query, keys) = (table?, query.clone(), keys.clone());
                warnings.extend(call.reasons(&table.completeness));
                let read = move || query.series(&table, &keys, times, attribute.as_ref());
                all.extend(response::blocking(read).await);
            }
        }
    }
    if times.count > 1 {
        let search = ExemplarSearch { call, query, keys, step_ns: times.step_ns };
        search.run(&mut all, started.elapsed()).await?;
    }
    warnings.dedup();
    Ok((all, warnings))
}

fn labels(series: &TempoSeries) -> Value {
    series.labels.iter().map(|(key, value)| key_value(key, value)).collect()
}

/// Each series has a sample for each step, so a tree of JSON values would cost more than the query.
#[derive(Serialize)]
struct RangeAnswer {
    series: Vec<Series>,
    metrics: Value,
    #[serde(flatten)]
    partial: Option<Value>,
}

#[derive(Serialize)]
struct Series {
    labels: Value,
    samples: Vec<Sample>,
    exemplars: Vec<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Sample {
    #[serde(serialize_with = "as_text")]
    timestamp_ms: i64,
    value: f64,
}

fn as_text<S: Serializer>(number: &i64, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(number)
}

/// Describes an exemplar. Of its labels, Grafana reads only `trace:id` (`transformExemplarToFrame`
/// in its `pkg/tsdb/tempo`).
fn exemplar(exemplar: &TempoExemplar) -> Value {
    json!({
        "labels": [{"key": "trace:id", "value": {"stringValue": exemplar.trace_id.to_string()}}],
        "value": exemplar.value,
        // A step includes its end, so a time that is rounded up stays in it.
        "timestampMs": exemplar.time.0.div_ceil(1_000_000).to_string(),
    })
}

fn with_samples(series: TempoSeries) -> Series {
    let sample = |(time_ns, value)| Sample { timestamp_ms: time_ns / 1_000_000, value };
    let labels = labels(&series);
    let exemplars = series.exemplars.iter().map(exemplar).collect();
    Series { labels, samples: series.samples.into_iter().map(sample).collect(), exemplars }
}

pub(super) async fn range(call: Call) -> Answer {
    let ((start, end), mut times) = (call.range_ns(1)?, call.sample_times()?);
    // Traces Drilldown asks so for one sample (`IsInstant` in Tempo's `pkg/traceql`).
    if end - start == times.step_ns {
        (times.first_ns, times.count) = (end, 1);
    }
    let series_max = number("maxSeries", call.get("maxSeries").map(str::to_owned), usize::MAX)?;
    let (mut all, mut warnings) = series(&call, times).await?;

    // 0 means no limit (`NewQueryRange` in Tempo's `modules/frontend/combiner`).
    if let Some(max) = series_max.filter(|max| (1..all.len()).contains(max)) {
        let reason = format!("these are {max} of {} series: raise `maxSeries`", all.len());
        warnings.push(call.partial_because(&reason));
        all.truncate(max);
    }
    let answer = move || RangeAnswer {
        series: all.into_iter().map(with_samples).collect(),
        metrics: jobs(&warnings),
        partial: (!warnings.is_empty())
            .then(|| json!({"status": "PARTIAL", "message": warnings.join("; ")})),
    };
    Ok(response::json(answer).await)
}

pub(super) async fn instant(call: Call) -> Answer {
    let (start, end) = call.range_ns(1)?;
    let times = SampleTimes { first_ns: end, step_ns: (end - start).max(1), count: 1 };
    let (all, warnings) = series(&call, times).await?;
    let describe = |it: &TempoSeries| json!({"labels": labels(it), "value": it.samples[0].1});
    let answer =
        json!({"series": Value::from_iter(all.iter().map(describe)), "metrics": jobs(&warnings)});
    Ok(response::json(|| answer).await)
}
