//! Follows the labels of a line through a pipeline.
//!
//! A stored log has *stream labels*, which are its service and its resource, and *metadata*, which
//! are its attributes, its ids and its level. Each stage that changes labels adds a *layer*. From
//! the layers follow the expression for one label, that for all, and the labels of a found record.

use std::sync::Arc;

use needle_model::line_forms::labels::{Labels, SERVICE_LABEL, labels_of, stream_labels};
use needle_model::line_forms::{ERROR_LABEL, label_name};
use needle_model::{Log, ORIGINAL_KEY, Value};

use super::stored_labels::StoredLabels;
use crate::fields::LINE;
use crate::foreign::{KnownKeys, Matcher, Place, Translated, name_text, single_quoted};
use crate::label_parser::parsed_labels;

pub(super) const LEVEL_LABEL: &str = "detected_level";
pub(super) const LEVEL: &str = "coalesce(level, 'unknown')";
/// Its value is the request id of a line. A test for equality selects the whole journey of any id.
pub(super) const JOURNEY_LABEL: &str = "needle_journey";
/// The metadata that is no attribute, each with its value. Loki gives the last five to the logs of
/// OTLP (`pkg/loghttp/push/otlp.go`).
const OWN_METADATA: [(&str, &str); 9] = [
    (LEVEL_LABEL, LEVEL),
    (JOURNEY_LABEL, "concat(request_id)"),
    ("trace_id", "concat(trace_id)"),
    ("span_id", "concat(span_id)"),
    ("severity_text", "severity_text()"),
    ("severity_number", "floor(level)"),
    ("scope_name", "scope.name"),
    ("scope_version", "scope.version"),
    ("event_name", "event.name"),
];
const DETAILS_LABEL: &str = "__error_details__";

#[derive(Clone, Debug)]
pub(super) enum Layer {
    /// The fields of an `extract`: those with these names, or any. A label that the pipeline has
    /// made already stays, unless the layer `replaces` it.
    Parsed {
        column: String,
        names: Option<Vec<String>>,
        can_fail: bool,
        replaces: bool,
    },
    /// The labels of the first parsers, from the stored fields. No layer is before it.
    Stored(Arc<StoredLabels>),
    /// The label is in a column, or absent if that is null.
    Set {
        name: String,
        column: String,
        keeps_category: bool,
    },
    Drop(String),
    Keep(Vec<String>),
}

/// What a pipeline does with labels and lines.
#[derive(Clone, Debug, Default)]
pub struct LabelPlan {
    pub(super) layers: Vec<Layer>,
    /// Whether the line is in the body, and no longer the original.
    pub(super) is_formatted: bool,
}

/// A log as Loki shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LokiEntry {
    /// Its line.
    pub line: String,
    /// The labels of its stream.
    pub stream: Labels,
    /// Its structured metadata.
    pub metadata: Labels,
    /// The labels that the pipeline has made.
    pub parsed: Labels,
}

/// The fields of the stream label with a name.
pub(super) fn stream_fields(name: &str, keys: &KnownKeys) -> Vec<String> {
    if name == SERVICE_LABEL {
        return vec!["service".to_owned()];
    }
    let keys = keys.of_label(name, Place::Resource);
    keys.iter().map(|key| name_text(&Place::Resource.field(key))).collect()
}

fn stored_fields(name: &str, keys: &KnownKeys) -> Vec<String> {
    match name {
        ERROR_LABEL | DETAILS_LABEL | "log_record_original" => return Vec::new(),
        SERVICE_LABEL => return stream_fields(name, keys),
        _ => {}
    }
    let own = OWN_METADATA.iter().find(|(label, _)| *label == name);
    let mut fields = Vec::new();
    for place in [Place::Resource, Place::Record] {
        let stored = match own {
            Some(("trace_id" | "span_id", _)) => Vec::new(),
            None if !keys.has_label(name) => keys.of_label(name, place),
            _ => keys.stored_as(name, place),
        };
        fields.extend(stored.iter().map(|key| name_text(&place.field(key))));
    }
    fields.extend(keys.members_of_label(name).iter().map(|path| name_text(path)));
    let of_scope = keys.stored_as(name, Place::Scope).into_iter().filter(|_| own.is_none());
    fields.extend(of_scope.map(|key| name_text(&Place::Scope.field(&key))));
    fields.extend(own.map(|(_, value)| (*value).to_owned()));
    fields
}

/// Adds an attribute, or each member of one that is an object. Of two with one label, that
/// with the label as its key counts.
fn add_metadata(metadata: &mut Labels, key: &str, value: &Value) {
    match value {
        Value::Empty => {}
        Value::Map(members) => {
            members
                .iter()
                .for_each(|(own, it)| add_metadata(metadata, &format!("{key}_{own}"), it));
        }
        _ if label_name(key) == key => _ = metadata.insert(key.to_owned(), value.text()),
        _ => _ = metadata.entry(label_name(key).into_owned()).or_insert_with(|| value.text()),
    }
}

/// The first of some values that is not null.
pub(super) fn first_of(values: &[String]) -> String {
    match values {
        [] => "null".to_owned(),
        [only] => only.clone(),
        _ => format!("coalesce({})", values.join(", ")),
    }
}

impl LabelPlan {
    /// The field with the line.
    pub(super) fn line(&self) -> &'static str {
        if self.is_formatted { "body" } else { LINE }
    }

    /// Whether the stored fields stand in the place of its parsers.
    pub(super) fn is_stored(&self) -> bool {
        matches!(self.layers.first(), Some(Layer::Stored(_)))
    }

    /// The values of which the first is that of a label, and whether all of them are stored fields.
    pub(super) fn places(&self, name: &str, keys: &KnownKeys) -> (Vec<String>, bool) {
        let (mut made, mut has_stored) = (Vec::new(), true);
        for layer in &self.layers {
            match layer {
                Layer::Parsed { column, names, can_fail, replaces } => {
                    let plain = name.strip_suffix("_extracted").unwrap_or(name);
                    let is_named =
                        |names: &Vec<String>| names.iter().any(|it| it == name || it == plain);
                    let is_error = name == ERROR_LABEL;
                    let is_never = [SERVICE_LABEL, DETAILS_LABEL].contains(&name);
                    if if is_error {
                        *can_fail
                    } else {
                        !is_never && names.as_ref().is_none_or(is_named)
                    } {
                        let place = if *replaces || is_error { 0 } else { made.len() };
                        made.insert(place, format!("{column}.{name}"));
                    }
                }
                Layer::Stored(stored) => {
                    let (places, has_all) = stored.places(name);
                    if !places.is_empty() && name != ERROR_LABEL {
                        // A parser gives the label another name if the stream has one like it.
                        made.extend(stream_fields(name, keys));
                    }
                    made.extend(places);
                    has_stored = !has_all;
                }
                Layer::Set { name: own, column, .. } if own == name => {
                    (made, has_stored) = (vec![column.clone()], false);
                }
                Layer::Drop(own) if own == name => (made, has_stored) = (Vec::new(), false),
                Layer::Keep(kept) if name != ERROR_LABEL && !kept.iter().any(|it| it == name) => {
                    (made, has_stored) = (Vec::new(), false);
                }
                _ => {}
            }
        }
        let is_stored = made.is_empty();
        made.extend(if has_stored { stored_fields(name, keys) } else { Vec::new() });
        let is_stored = is_stored && !made.iter().any(|value| value.ends_with(')'));
        (made, is_stored)
    }

    /// The term on the stored record for a label that a parser would take from another field than
    /// its attribute.
    pub(super) fn stored_term(
        &self,
        matcher: &Matcher,
        keys: &KnownKeys,
    ) -> Translated<Option<String>> {
        let name = matcher.name.as_str();
        let Some(first @ Layer::Stored(stored)) = self.layers.first() else { return Ok(None) };
        let parsed = LabelPlan { layers: vec![first.clone()], is_formatted: false };
        let (fields, are_stored) = LabelPlan::default().places(name, keys);
        if !are_stored || self.places(name, keys) != parsed.places(name, keys) {
            return Ok(None);
        }
        stored.term(matcher, &stream_fields(name, keys), &fields)
    }

    pub(super) fn value(&self, name: &str, keys: &KnownKeys) -> String {
        first_of(&self.places(name, keys).0)
    }

    /// The labels of a series as one object: all but the metadata that is not named.
    pub(super) fn series(&self, named: &[String], without: &[String], keys: &KnownKeys) -> String {
        let kept = self.layers.iter().rposition(|layer| matches!(layer, Layer::Keep(_)));
        let (mut objects, mut names) = (Vec::new(), [named, without].concat());
        names.push(LEVEL_LABEL.to_owned());
        for layer in &self.layers[kept.unwrap_or(0)..] {
            match layer {
                Layer::Parsed { column, .. } => {
                    objects.insert(0, column.clone());
                    names.push(ERROR_LABEL.to_owned());
                }
                Layer::Set { name, .. } | Layer::Drop(name) => names.push(name.clone()),
                Layer::Keep(kept) => names.extend(kept.iter().cloned()),
                Layer::Stored(_) => unreachable!("only a parser gives all labels of a line"),
            }
        }
        objects.splice(..0, kept.is_none().then(|| "stream_labels()".to_owned()));
        names.sort();
        names.dedup();
        let value =
            |it: &String| if without.contains(it) { "null".into() } else { self.value(it, keys) };
        objects
            .extend(names.iter().map(|name| format!("{}, {}", single_quoted(name), value(name))));
        format!("labels({})", objects.join(", "))
    }

    /// The entry of a record that the translated query has returned.
    pub fn entry(&self, log: &Log) -> LokiEntry {
        let common = &log.common;
        let field =
            |name: &str| common.attributes.iter().find(|(key, _)| key == name).map(|it| &it.1);
        let line = match self.is_formatted {
            true => log.body.as_ref().map(Value::text),
            false => log.line().map(String::from),
        };
        let stream = stream_labels(&common.service, &common.resource);
        let mut entry =
            LokiEntry { line: line.unwrap_or_default(), stream, ..LokiEntry::default() };
        entry.metadata = self.metadata(log);
        entry.metadata.retain(|name, _| !entry.stream.contains_key(name));
        for layer in &self.layers {
            match layer {
                Layer::Parsed { column, replaces, .. } => {
                    for (key, value) in &common.attributes {
                        let name = key.strip_prefix(column).and_then(|it| it.strip_prefix('.'));
                        let is_new = |name: &&str| {
                            *replaces || *name == ERROR_LABEL || !entry.parsed.contains_key(*name)
                        };
                        name.filter(is_new).inspect(|name| entry.set(name, Some(value.text())));
                    }
                }
                Layer::Stored(stored) => {
                    let stream = entry.stream.clone();
                    for parser in &stored.parsers {
                        for (name, value) in parsed_labels(*parser, &entry.line, &stream) {
                            if !entry.parsed.contains_key(&name) {
                                entry.set(&name, Some(value));
                            }
                        }
                    }
                }
                Layer::Set { name, column, keeps_category } => {
                    let value = field(column).map(Value::text);
                    if !keeps_category || entry.get(name) != value.as_ref() {
                        entry.set(name, value);
                    }
                }
                Layer::Drop(name) => entry.set(name, None),
                Layer::Keep(kept) => {
                    entry.retain(|it| it == ERROR_LABEL || kept.iter().any(|k| k == it));
                }
            }
        }
        let is_dropped =
            |layer: &Layer| matches!(layer, Layer::Drop(name) if name == DETAILS_LABEL);
        let error = entry.parsed.get(ERROR_LABEL).filter(|_| !self.layers.iter().any(is_dropped));
        if let Some(error) = error {
            entry.set(DETAILS_LABEL, Some(details_of(error).to_owned()));
        }
        entry
    }

    fn metadata(&self, log: &Log) -> Labels {
        let is_made = |key: &str| {
            self.layers.iter().any(|layer| match layer {
                Layer::Parsed { column, .. } => key.split('.').next() == Some(column),
                Layer::Set { column, .. } => key == column,
                _ => false,
            })
        };
        let common = &log.common;
        let own = common.attributes.iter().filter(|(key, _)| key != ORIGINAL_KEY && !is_made(key));
        let mut metadata = Labels::new();
        own.for_each(|(key, value)| add_metadata(&mut metadata, key, value));
        if let Some((_, Value::Map(of_scope))) = common.scope.iter().find(|it| it.0 == "attributes")
        {
            metadata = labels_of(of_scope).into_iter().chain(metadata).collect();
        }
        metadata.extend(common.trace_id.map(|id| ("trace_id".to_owned(), id.to_string())));
        metadata.extend(common.span_id.map(|id| ("span_id".to_owned(), id.to_string())));
        let level = Some(log.severity.level()).filter(|level| !level.is_empty());
        let level = level.or(log.severity_text.as_deref()).unwrap_or("unknown");
        let named = metadata.get("request_id").filter(|id| common.request_ids.contains(id));
        let request = named.or(common.request_ids.first()).cloned();
        let mut add = |label: &str, value: Option<String>| {
            value.map(|value| metadata.entry(label.to_owned()).or_insert(value));
        };
        add(LEVEL_LABEL, Some(level.to_owned()));
        add(JOURNEY_LABEL, request);
        add("event_name", log.event_name.clone());
        if !common.scope.is_empty() || common.resource.iter().any(|it| it.0 == "service.name") {
            let of_scope = |key| common.scope.iter().find(|it| it.0 == key).map(|it| it.1.text());
            add("scope_name", of_scope("name"));
            add("scope_version", of_scope("version"));
            let name = Some(log.severity.name().to_owned()).filter(|name| !name.is_empty());
            add("severity_text", log.severity_text.clone().or(name));
            add("severity_number", (log.severity.0 > 0).then(|| log.severity.0.to_string()));
        }
        metadata
    }
}

fn details_of(error: &str) -> &'static str {
    match error {
        "JSONParserErr" => "the line is no valid JSON object",
        "LogfmtParserErr" => "the line has an invalid pair",
        "TemplateFormatErr" => "a function of the template cannot compute with a value",
        _ => "a label is no number, duration or size",
    }
}

impl LokiEntry {
    fn get(&self, name: &str) -> Option<&String> {
        [&self.parsed, &self.stream, &self.metadata].into_iter().find_map(|it| it.get(name))
    }

    fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        for labels in [&mut self.stream, &mut self.metadata, &mut self.parsed] {
            labels.retain(|name, _| is_kept(name));
        }
    }

    fn set(&mut self, name: &str, value: Option<String>) {
        for labels in [&mut self.stream, &mut self.metadata, &mut self.parsed] {
            labels.remove(name);
        }
        self.parsed.extend(value.map(|value| (name.to_owned(), value)));
    }
}
