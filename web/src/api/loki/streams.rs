//! Groups lines into streams. Grafana reads the members of these objects in their order.

use std::collections::BTreeMap;

use needle_query::model::{Log, Record};
use needle_query::{LabelPlan, Labels, LokiEntry};
use serde::Serialize;

use crate::api::foreign::Call;

const CATEGORIZE: &str = "categorize-labels";

#[derive(Serialize)]
pub(super) struct Stream {
    stream: Labels,
    values: Vec<Entry>,
}

/// The time and the line, and then the other labels if the client wants them apart.
#[derive(Serialize)]
#[serde(untagged)]
enum Entry {
    Plain(String, String),
    Categorized(String, String, Categories),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Categories {
    #[serde(skip_serializing_if = "Labels::is_empty")]
    structured_metadata: Labels,
    #[serde(skip_serializing_if = "Labels::is_empty")]
    parsed: Labels,
}

/// The flags of a request that the response follows.
pub(super) fn encoding_flags(call: &Call) -> Vec<&'static str> {
    let asked = call.header("x-loki-response-encoding-flags").split(',');
    asked.filter(|flag| flag.trim() == CATEGORIZE).map(|_| CATEGORIZE).take(1).collect()
}

pub(super) fn logs<'r>(
    records: impl IntoIterator<Item = &'r Record>,
) -> impl Iterator<Item = &'r Log> {
    records
        .into_iter()
        .filter_map(|record| if let Record::Log(log) = record { Some(log) } else { None })
}

/// The lines of a stream keep their order.
pub(super) fn streams<'l>(
    logs: impl Iterator<Item = &'l Log>,
    plan: &LabelPlan,
    is_categorized: bool,
) -> Vec<Stream> {
    let mut streams: BTreeMap<Labels, Vec<Entry>> = BTreeMap::new();
    for log in logs {
        let LokiEntry { line, mut stream, metadata, parsed } = plan.entry(log);
        let time = log.common.time.0.to_string();
        let entry = if is_categorized {
            Entry::Categorized(time, line, Categories { structured_metadata: metadata, parsed })
        } else {
            stream.extend(metadata.into_iter().chain(parsed));
            Entry::Plain(time, line)
        };
        streams.entry(stream).or_default().push(entry);
    }
    streams.into_iter().map(|(stream, values)| Stream { stream, values }).collect()
}
