//! Reads the [origin](needle_storage::model::origin) that a sender states beside a line, and keeps
//! the line from changing it.
//!
//! A collector may leave the names of a shipper among the attributes of OTLP, also as a map. They
//! count where the resource says nothing. The attributes of an SDK are what its application
//! mentions, so they never count.

use std::borrow::Cow;
use std::collections::BTreeMap;

use needle_storage::model::origin::KEPT_IN_PLACE;
use needle_storage::model::{ENVELOPE_SUFFIX, Value};

use super::pod_names::PodNames;
use super::workload_of;
use crate::lines::fields::service_keys::{UNKNOWN_SERVICE, first_named};
use crate::lines::fields::stated_keys::StatedKeys;
use crate::lines::fields::{Field, FieldValue, fields_of_map, flatten};

const POD_KEY: &str = "k8s.pod.name";
/// Each pod gets a copy of the resource, and each service its own counts of the keys. So the logs
/// of a larger resource take no names from attributes.
const COPIED_BYTES_MAX: usize = 4 << 10;

/// What a resource says about the sender of its logs, beyond its standard keys.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    /// The names in its maps.
    nested: Option<PodNames<'static>>,
    /// The service that any of its keys names.
    service: Option<String>,
    /// Whether the attributes of a log may name the pod.
    lacks_pod: bool,
    /// Whether it has more than [`COPIED_BYTES_MAX`].
    is_large: bool,
    pub(crate) keys: StatedKeys,
}

impl Sender {
    /// Reads the JSON of a resource.
    pub(crate) fn of_resource(json: &str) -> Sender {
        let mut fields = fields_of_map(json);
        let is_of_sdk = fields.iter().any(|field| {
            field.key == "service.name" && field.value.as_str() != Some(UNKNOWN_SERVICE)
        });
        let pod = PodNames::of_labels(&fields);
        let service = service_in(&fields, pod.as_ref());
        let keys = StatedKeys::of(fields.iter().map(|field| &*field.key));
        let is_large = json.len() > COPIED_BYTES_MAX;
        let lacks_pod = pod.is_none() && !is_of_sdk && !is_large;

        fields.retain(|field| field.object > 0);
        let nested = Some(PodNames::of_attributes(&fields)).filter(has_names);
        Sender { nested, service, lacks_pod, is_large, keys }
    }

    /// Whether attributes or maps can add to the origin of a log of OTLP.
    pub(crate) fn may_add(&self, lacks_service: bool) -> bool {
        lacks_service || self.lacks_pod || self.nested.is_some()
    }

    /// Returns the names of a log of OTLP with these attributes, which its resource lacks.
    pub(crate) fn names(
        &self,
        attributes: &[Field<'_>],
        lacks_service: bool,
    ) -> Option<PodNames<'static>> {
        if !self.may_add(lacks_service) {
            return None;
        }
        let attributes = flattened(attributes);
        let mut pod = match self.lacks_pod {
            true => PodNames::of_attributes(&attributes).into_owned(),
            false => self.nested.clone().unwrap_or_default(),
        };
        if lacks_service {
            pod.sender = self.service(&attributes, Some(&pod)).map(Cow::Owned);
        }
        Some(pod).filter(has_names)
    }

    /// Returns the service for a log that has none. `fields` are those around its line.
    pub(crate) fn service(
        &self,
        fields: &[Field<'_>],
        pod: Option<&PodNames<'_>>,
    ) -> Option<String> {
        let fields = if self.is_large { &[] } else { fields };
        self.service.clone().or_else(|| service_in(fields, pod))
    }
}

fn has_names(pod: &PodNames<'_>) -> bool {
    pod.sender.is_some() || pod.names().next().is_some()
}

/// The service that some fields name, or else the workload of a pod.
fn service_in(fields: &[Field<'_>], pod: Option<&PodNames<'_>>) -> Option<String> {
    let of_pod = || pod?.names().find(|(key, _)| *key == POD_KEY);
    let name = match first_named(fields) {
        None => workload_of(of_pod()?.1),
        Some((POD_KEY, pod)) => workload_of(pod),
        // Docker's containers and CloudWatch's groups are paths: `/aws/lambda/pay`.
        Some((_, path)) if path.starts_with('/') => path.rsplit('/').find(|it| !it.is_empty())?,
        Some((_, name)) => name.strip_suffix(".service").unwrap_or(name),
    };
    Some(name.to_owned())
}

/// The same fields, with the members of maps under dotted keys.
fn flattened<'f, 't>(fields: &'f [Field<'t>]) -> Cow<'f, [Field<'t>]> {
    if !fields.iter().any(|field| matches!(field.value, FieldValue::Other(Value::Map(_)))) {
        return Cow::Borrowed(fields);
    }
    let mut flat = Vec::new();
    for field in fields {
        match &field.value {
            FieldValue::Other(value) => flatten(field.key.to_string(), value.clone(), &mut flat),
            _ => flat.push(field.clone()),
        }
    }
    Cow::Owned(flat)
}

/// Returns the JSON of a resource with those of the names whose keys it lacks.
pub(crate) fn resource_with(resource: &str, names: &[(&str, &str)]) -> String {
    let mut all = match Value::from_json(resource) {
        Ok(Value::Map(own)) => BTreeMap::from_iter(own),
        _ => BTreeMap::new(),
    };
    for (key, name) in names {
        all.entry((*key).to_owned()).or_insert_with(|| Value::String((*name).to_owned()));
    }
    let mut json = String::new();
    Value::Map(all.into_iter().collect()).write_json(&mut json);

    // These are no attributes, so their `$` is not doubled.
    for key in ["$schema_url", "$dropped_attributes_count"] {
        let member = format!("\"{key}\":");
        if resource.contains(&member) {
            json = json.replacen(&format!("\"${key}\":"), &member, 1);
        }
    }
    json
}

/// Returns the host, the environment and the version of an envelope, where an inner layer
/// names another one under another key. Each gets the key that it would get in a conflict, which
/// filters read first. The envelopes begin with the outermost.
pub(crate) fn keep_stated_names<const LAYERS: usize>(
    envelopes: [&[Field<'_>]; LAYERS],
    line: &mut [Field<'_>],
) -> Vec<Field<'static>> {
    let mut kept = Vec::new();
    for (name, convention) in KEPT_IN_PLACE {
        let is_key = |key: &str| key == name || convention.has(key);
        let is_named = |field: &&Field<'_>| is_key(&field.key) && !field.value.to_text().is_empty();
        let mut layers = envelopes.into_iter();
        let Some(outer) = layers.find_map(|layer| layer.iter().find(is_named)) else { continue };

        // The line must not have such a key itself.
        for field in line.iter_mut() {
            if field.key.strip_suffix(ENVELOPE_SUFFIX).is_some_and(is_key) {
                field.key.to_mut().push_str("_extracted");
            }
        }

        let overrules = |field: &Field<'_>| {
            is_key(&field.key) && field.key != outer.key && field.value != outer.value
        };
        if layers.flatten().any(overrules) || line.iter().any(overrules) {
            let key = format!("{}{ENVELOPE_SUFFIX}", outer.key);
            kept.push(Field::new(key, outer.value.clone()).into_owned());
        }
    }
    kept
}
