//! Answers queries for lines and for samples.

use needle_query::model::{Record, UnixNanos};
use needle_query::{LabelPlan, LogQl, LokiSeries, Order, SampleTimes};
use serde::Serialize;
use serde_json::{Value, json};

use super::streams::{encoding_flags, logs, streams};
use super::{parsed, success};
use crate::api::foreign::{Answer, Call, range_of};
use crate::error::ApiError;

/// The lines of an answer, by default.
pub(super) const LINES: usize = 100;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Data<T> {
    result_type: &'static str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    encoding_flags: Vec<&'static str>,
    result: T,
    stats: Value,
}

impl<T> Data<T> {
    pub(super) fn of(result_type: &'static str, result: T) -> Data<T> {
        Data { result_type, encoding_flags: Vec::new(), result, stats: json!({}) }
    }
}

/// Seconds, and the value as text.
pub(super) fn sample((time_ns, value): (i64, f64)) -> Value {
    let text = match value {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ => (value + 0.0).to_string(),
    };
    match time_ns / 1_000_000 {
        millis if millis % 1_000 == 0 => json!([millis / 1_000, text]),
        millis => json!([millis as f64 / 1e3, text]),
    }
}

pub(super) fn matrix(mut all: Vec<LokiSeries>) -> Data<Vec<Value>> {
    all.sort_by(|one, other| one.0.cmp(&other.0));
    let series = |(labels, samples): LokiSeries| {
        let values = Vec::from_iter(samples.into_iter().map(sample));
        json!({"metric": labels, "values": values})
    };
    Data::of("matrix", all.into_iter().map(series).collect())
}

pub(super) fn vector(all: Vec<LokiSeries>) -> Data<Vec<Value>> {
    let series =
        |(labels, samples): LokiSeries| json!({"metric": labels, "value": sample(samples[0])});
    Data::of("vector", all.into_iter().map(series).collect())
}

pub(super) async fn range(call: Call) -> Answer {
    refuse_shards(&call)?;
    let query = parsed(&call, Some(call.required("query")?)).await?;
    if query.is_metric() {
        let (series, warnings) = series(&call, query, call.sample_times()?).await?;
        return Ok(success(warnings, || matrix(series)).await);
    }
    call.refuse(&["interval"], "leave it out to get each line")?;
    let order = match call.get("direction").map(str::to_ascii_lowercase).as_deref() {
        None | Some("backward") => Order::Descending,
        Some("forward") => Order::Ascending,
        Some(_) => return Err(call.invalid("direction", "use forward or backward")),
    };
    let (records, plan, warnings) = lines(&call, query, order, call.limit("limit", LINES)?).await?;
    let encoding_flags = encoding_flags(&call);
    let data = move || {
        let result = streams(logs(&records), &plan, !encoding_flags.is_empty());
        Data { encoding_flags, ..Data::of("streams", result) }
    };
    Ok(success(warnings, data).await)
}

pub(super) async fn instant(call: Call) -> Answer {
    refuse_shards(&call)?;
    let query = parsed(&call, Some(call.required("query")?)).await?;
    let time_ns = call.time_ns("time")?.unwrap_or(UnixNanos::now().saturating_i64());
    if !query.is_metric() {
        return Err(call.invalid("query", "lines have no instant query: use a range query"));
    }
    if let Some(number) = query.scalar() {
        return Ok(success(Vec::new(), move || Data::of("scalar", sample((time_ns, number)))).await);
    }
    let times = query.instant(time_ns);
    let (series, warnings) = series(&call, query, times).await?;
    Ok(success(warnings, || vector(series)).await)
}

/// A client that asks for each share of the streams would add up several whole answers.
pub(super) fn refuse_shards(call: &Call) -> Result<(), ApiError> {
    call.refuse(&["shards"], "send one query for all streams")
}

/// The first lines of the time range, how their labels are read, and why some are missing.
pub(super) async fn lines(
    call: &Call,
    query: LogQl,
    order: Order,
    limit: usize,
) -> Result<(Vec<Record>, LabelPlan, Vec<String>), ApiError> {
    let range = call.range(1)?;
    let keys = call.keys(range).await?;
    let mut records = Vec::new();
    let (query, plan) = call.translate(move || query.lines(&keys)).await?;
    let take = |page| {
        records.extend(page);
        0
    };
    let (mut warnings, has_more) = call.search((query, range, order), limit, take).await?;
    if has_more && records.len() < limit {
        let count = records.len();
        warnings.push(format!("{count} lines fill storage.page_bytes_max: shorten the time range"));
    }
    Ok((records, plan, warnings))
}

pub(super) async fn series(
    call: &Call,
    query: LogQl,
    times: SampleTimes,
) -> Result<(Vec<LokiSeries>, Vec<String>), ApiError> {
    let range = range_of(times, query.reach_ns());
    let keys = call.keys(range).await?;
    let with_probes = move || query.probes(&keys, times).map(|probes| (probes, query, keys));
    let (probes, query, mut keys) = call.translate(with_probes).await?;
    for probe in probes {
        let table = call.table(probe.clone(), range).await?;
        LogQl::add_probe(&mut keys, &probe, &table);
    }
    let query = call.translate(move || query.samples(&keys, times)).await?;
    let table = call.samples(query, times).await?;
    let warnings = call.reasons(&table.completeness);
    call.translate(move || Ok((LogQl::series(&table, times), warnings))).await
}
