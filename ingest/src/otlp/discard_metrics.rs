//! Accepts metrics and discards them, unless the setting `metrics` rejects them. Counts the data
//! points.

use serde_json::value::RawValue;

use super::DecodeError;
use super::json_any::{JsonError, JsonResult, each_field, each_item};
use super::json_text::read_text;
use super::protobuf_reader::each_message;
use super::response::{partial_json, partial_protobuf};
use crate::parse_warnings::ParseWarnings;

const EXPLANATION: &str = "needle stores logs and traces only: metrics are discarded \
                           (setting metrics = \"discard\")";

/// The fields of a `Metric` that hold data points: gauge, sum, histogram, exponential histogram,
/// summary.
const KINDS: [u32; 5] = [5, 7, 9, 10, 11];
const KIND_NAMES: [&str; 5] = ["gauge", "sum", "histogram", "exponentialHistogram", "summary"];

/// Counts the data points of an `ExportMetricsServiceRequest`: resource metrics (field 1), scope
/// metrics (2), metrics (2), points (1).
pub(super) fn data_points(request: &[u8]) -> Result<usize, DecodeError> {
    let mut points = 0;
    let mut count = |_| {
        points += 1;
        Ok(())
    };
    let mut of_metric = |metric| {
        let mut of_data = |data| each_message(data, 1, &mut count);
        KINDS.into_iter().try_for_each(|kind| each_message(metric, kind, &mut of_data))
    };
    each_message(request, 1, |resource| {
        each_message(resource, 2, |scope| each_message(scope, 2, &mut of_metric))
    })?;
    Ok(points)
}

/// Counts the data points of a request in OTLP/JSON.
pub(super) fn json_data_points(body: &[u8]) -> Result<usize, DecodeError> {
    read_text(body, |text, _| json_points(text))
}

fn json_points(text: &str) -> Result<usize, DecodeError> {
    let request: &RawValue =
        serde_json::from_str(text).map_err(|error| DecodeError::Json(error.to_string()))?;
    let mut points = 0;
    let counted = json_lists(request, &["resourceMetrics"], &mut |resource| {
        json_lists(resource, &["scopeMetrics"], &mut |scope| {
            json_lists(scope, &["metrics"], &mut |metric| {
                each_field(&ParseWarnings::default(), metric, |name, data| {
                    match KIND_NAMES.contains(&name) {
                        true => json_lists(data, &["dataPoints"], &mut |_| {
                            points += 1;
                            Ok(())
                        }),
                        false => Ok(()),
                    }
                })
            })
        })
    });
    counted.map(|()| points).map_err(JsonError::of_request)
}

fn json_lists<'a>(
    json: &'a RawValue,
    names: &[&str],
    visit: &mut dyn FnMut(&'a RawValue) -> JsonResult<()>,
) -> JsonResult<()> {
    each_field(&ParseWarnings::default(), json, |name, list| {
        if names.contains(&name) { each_item(list, &mut *visit) } else { Ok(()) }
    })
}

/// Encodes an `ExportMetricsServiceResponse`.
pub(super) fn protobuf(points: usize) -> Vec<u8> {
    partial_protobuf(points as i64, (points > 0).then(|| EXPLANATION.to_owned()))
}

/// Encodes the response in JSON.
pub(super) fn json(points: usize) -> Vec<u8> {
    partial_json("rejectedDataPoints", points as i64, (points > 0).then(|| EXPLANATION.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(number: u8, message: &[u8]) -> Vec<u8> {
        [&[number << 3 | 2, message.len() as u8][..], message].concat()
    }

    #[test]
    fn data_points_of_every_kind_are_counted() {
        let metrics: Vec<u8> = KINDS
            .iter()
            .flat_map(|kind| {
                field(
                    2,
                    &[
                        field(1, b"name"),
                        field(*kind as u8, &[field(1, b""), field(1, b"")].concat()),
                    ]
                    .concat(),
                )
            })
            .collect();
        assert_eq!(data_points(&field(1, &field(2, &metrics))), Ok(10));
        assert!(data_points(b"\xff").is_err());
        let points = r#"{"dataPoints":[{},{}]}"#;
        let metrics: Vec<String> =
            KIND_NAMES.iter().map(|kind| format!(r#"{{"name":"n","{kind}":{points}}}"#)).collect();
        let json = format!(
            r#"{{"resourceMetrics":[{{"scopeMetrics":[{{"metrics":[{}]}}]}}]}}"#,
            metrics.join(",")
        );
        assert_eq!(json_data_points(json.as_bytes()), Ok(10));
        assert!(json_data_points(b"{").is_err());
    }
}
