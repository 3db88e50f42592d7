//! Answers the metrics queries of TraceQL.

use std::sync::Arc;

use needle_query::model::UnixNanos;
use needle_query::{
    AttributeScope, FieldsRequest, QueryError, SampleTimes, SpanAttribute, TempoSeries,
};
use serde_json::{Value, json};

use super::{jobs, key_value, parsed, tags};
use crate::api::foreign::{Answer, Call, reasons};
use crate::api::v1::response;
use crate::error::ApiError;

/// The intrinsics that `compare()` counts beside the attributes of spans and resources.
const COMPARED: [&str; 4] = ["name", "status", "statusMessage", "kind"];

/// The series, and why they are partial.
async fn series(
    call: &Call,
    times: SampleTimes,
) -> Result<(Vec<TempoSeries>, Vec<String>), ApiError> {
    let (query, keys) = (Arc::new(parsed(call).await?), Arc::new(call.keys().await?));
    let mut attributes = vec![None];
    if query.is_comparison() {
        let after = |time: i64| Some(UnixNanos::from_column(time.saturating_add(1).max(0)));
        let (start, end) = (after(times.first_ns - times.step_ns), after(times.last_ns()));
        let (query, keys) = (query.clone(), keys.clone());
        let query = call.translate(move || query.spans(&keys, &[])).await?;
        let mut all = tags::attributes(call, FieldsRequest { query, start, end }).await?;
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
                warnings.extend(reasons(&table.completeness));
                let read = move || query.series(&table, &keys, times, attribute.as_ref());
                all.extend(response::blocking(read).await);
            }
        }
    }
    warnings.dedup();
    Ok((all, warnings))
}

fn labels(series: &TempoSeries) -> Value {
    series.labels.iter().map(|(key, value)| key_value(key, value)).collect()
}

fn with_samples(series: &TempoSeries) -> Value {
    let samples = series.samples.iter().map(|(time_ns, value)| {
        let millis = (time_ns / 1_000_000).to_string();
        json!({"timestampMs": millis, "value": value})
    });
    json!({"labels": labels(series), "samples": Value::from_iter(samples), "exemplars": []})
}

pub(super) async fn range(call: Call) -> Answer {
    let (all, warnings) = series(&call, call.sample_times()?).await?;
    let answer = move || {
        let series = Value::from_iter(all.iter().map(with_samples));
        let mut answer = json!({"series": series, "metrics": jobs(&warnings)});
        if !warnings.is_empty() {
            (answer["status"], answer["message"]) = (json!("PARTIAL"), json!(warnings.join("; ")));
        }
        answer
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
