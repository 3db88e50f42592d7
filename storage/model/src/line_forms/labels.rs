//! Computes with *labels*: named texts, as Loki and Prometheus have them. A set of them is a JSON
//! object with sorted keys, so that equal sets are equal values.

use std::collections::BTreeMap;

use super::label_name;
use crate::predicate::{byte_count, duration_ns};
use crate::{Number, Scalar, Value};

/// The label with the service of a record.
pub const SERVICE_LABEL: &str = "service_name";

/// Values by the name of their label.
pub type Labels = BTreeMap<String, String>;

/// The labels of some attributes. Of two keys with one name, the first counts.
pub fn labels_of<'a>(attributes: impl IntoIterator<Item = &'a (String, Value)>) -> Labels {
    let mut labels = Labels::new();
    for (key, value) in attributes.into_iter().filter(|(_, value)| *value != Value::Empty) {
        labels.entry(label_name(key).into_owned()).or_insert_with(|| value.text());
    }
    labels
}

/// The labels of the stream of a record.
pub fn stream_labels(service: &str, resource: &[(String, Value)]) -> Labels {
    let mut labels = labels_of(resource);
    labels.insert(SERVICE_LABEL.to_owned(), service.to_owned());
    labels
}

/// The members of an object in JSON.
pub fn members(json: &str) -> Vec<(String, Value)> {
    if let Ok(Value::Map(members)) = Value::from_json(json) { members } else { Vec::new() }
}

/// Writes labels as a JSON object.
pub fn object(labels: &Labels) -> String {
    serde_json::to_string(labels).expect("texts are always JSON")
}

/// The labels of some objects, and of names that their value follows. A later one replaces an
/// earlier one, and null removes it.
pub fn merged<'a>(mut arguments: impl Iterator<Item = Scalar<'a>>) -> Labels {
    let mut labels = Labels::new();
    while let Some(argument) = arguments.next() {
        match argument {
            Scalar::Json(json) => labels.extend(labels_of(&members(&json))),
            Scalar::Text(name) => {
                match arguments.next().as_ref().and_then(Scalar::text) {
                    Some(value) => labels.insert(name.into_owned(), value.into_owned()),
                    None => labels.remove(&*name),
                };
            }
            _ => {}
        }
    }
    labels
}

/// The number that a text is, as Loki reads a `number`, `seconds` or `bytes`.
pub fn convert(text: &str, unit: &str) -> Option<f64> {
    match unit {
        "number" => text.parse().ok().filter(|number: &f64| !number.is_nan()),
        "seconds" => seconds(text),
        "bytes" if text.starts_with(|c: char| c.is_ascii_digit() || c == '.') => {
            let text = text.replace(',', "");
            let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.');
            let (number, unit) = text.split_at(digits.unwrap_or(text.len()));
            let factor = byte_count(&format!("1{}", unit.trim()));
            let is_unit = unit.trim().chars().all(char::is_alphabetic) && unit.trim().len() <= 3;
            let factor = factor?.number().map(Number::as_f64).filter(|_| is_unit)?;
            Some((number.parse::<f64>().ok()? * factor).floor())
        }
        _ => None,
    }
}

/// The units of Go's `time.ParseDuration` end with hours, and no blank stands beside them.
fn seconds(text: &str) -> Option<f64> {
    const UNITS: [&str; 9] = ["", "ns", "us", "µs", "μs", "ms", "s", "m", "h"];
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let mut units = unsigned.split(|c: char| c.is_ascii_digit() || c == '.');
    units.all(|unit| UNITS.contains(&unit)).then_some(())?;
    let seconds = duration_ns(unsigned)?.floor() / 1e9;
    Some(if text.starts_with('-') { -seconds } else { seconds })
}

/// Whether a line passes Loki's pattern filter. Each literal counts where it first occurs, and each
/// `<_>` needs some text.
pub fn fits(line: &str, pattern: &str) -> bool {
    if line.is_empty() || pattern.is_empty() {
        return line == pattern;
    }
    let mut rest = line;
    for (place, literal) in pattern.split("<_>").enumerate().filter(|(_, it)| !it.is_empty()) {
        match rest.split_once(literal) {
            Some((before, behind)) if place == 0 || !before.is_empty() => rest = behind,
            _ => return false,
        }
    }
    pattern.ends_with("<_>") != rest.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_read_as_loki_reads_them() {
        for (text, unit, expected) in [
            ("1m30.5s", "seconds", Some(90.5)),
            ("-250ms", "seconds", Some(-0.25)),
            ("0", "seconds", Some(0.0)),
            ("1d", "seconds", None),
            ("5", "seconds", None),
            ("1,024", "bytes", Some(1_024.0)),
            ("1.5 KiB", "bytes", Some(1_536.0)),
            ("2k", "bytes", Some(2_000.0)),
            ("1e3", "bytes", None),
            ("-1", "bytes", None),
            ("1e3", "number", Some(1_000.0)),
            (" 1", "number", None),
        ] {
            assert_eq!(convert(text, unit), expected, "{text} as {unit}");
        }
    }
}
