//! Reads the names that a shipper gives the container of a line.
//!
//! A line may have the same keys, because it is about another pod, or is itself the record of a
//! shipper. So the outermost layer that names a pod counts: the resource, then each object around
//! the line, then the line. An inner layer adds names only if it is about the same pod.
//!
//! A shipper may also put the keys of the line beside its own. Then its own are the last nested
//! object: Fluent Bit's filter `kubernetes` appends that after the keys of `Merge_Log`
//! (`pack_map_content` in plugins/filter_kubernetes/kubernetes.c).

use std::borrow::Cow;
use std::sync::LazyLock;

use needle_storage::model::Value;
use needle_storage::model::conventions::KUBERNETES;

use crate::lines::fields::service_keys::{Place, keys_in};
use crate::lines::fields::{Field, FieldValue, flatten};

/// The start of the keys that shippers nest in one object.
const OBJECT: &str = "kubernetes.";

/// The keys in that object that name the application, by priority.
static SENDER_KEYS: LazyLock<Vec<&str>> =
    LazyLock::new(|| keys_in(&[Place::Envelope]).filter(|key| key.starts_with(OBJECT)).collect());

/// What shippers say about the container of a line.
#[derive(Clone, Debug, Default)]
pub(crate) struct PodNames<'t> {
    /// The value for each row of [`KUBERNETES`].
    names: [Option<Cow<'t, str>>; KUBERNETES.len()],
    /// The application that runs in it.
    pub(crate) sender: Option<Cow<'t, str>>,
}

impl<'t> PodNames<'t> {
    /// The names in the JSON of a resource, if it has a namespace or a pod.
    pub(crate) fn of_resource(json: &str) -> Option<PodNames<'static>> {
        let Ok(Value::Map(members)) = Value::from_json(json) else { return None };
        let mut labels = Vec::new();
        members.into_iter().for_each(|(key, value)| flatten(key, value, &mut labels));
        PodNames::of_labels(&labels)
    }

    /// The names among fields that only a shipper writes, if they have a namespace or a pod.
    pub(crate) fn of_labels(labels: &[Field<'t>]) -> Option<PodNames<'t>> {
        let value_of = |key| text_of(labels.iter().find(|label| label.key == key)?);
        let names = KUBERNETES.map(|row| row.keys().find_map(value_of));
        let [namespace, pod, ..] = &names;
        (namespace.is_some() || pod.is_some()).then_some(PodNames { names, sender: None })
    }

    /// The names among attributes of OTLP, under the keys that no application has for other things.
    pub(crate) fn of_attributes(attributes: &[Field<'t>]) -> PodNames<'t> {
        let mut names = PodNames::of_fields(attributes).unwrap_or_default().names;
        for (name, row) in names.iter_mut().zip(&KUBERNETES) {
            let standard = attributes.iter().rfind(|field| field.key == row.standard);
            *name = name.take().or_else(|| text_of(standard?));
        }
        PodNames { names, sender: None }
    }

    /// The names among the fields of one object, if it has any.
    fn of_fields(fields: &[Field<'t>]) -> Option<PodNames<'t>> {
        if !fields.iter().any(|field| field.key.starts_with("kube")) {
            return None;
        }
        let of_object = fields.iter().filter(|field| field.key.starts_with(OBJECT));
        let object = of_object.map(|field| field.object).max().unwrap_or(0);
        let value_of = |keys: &[&str]| {
            let is_wanted = |it: &&Field<'_>| it.object == object && keys.contains(&&*it.key);
            text_of(fields.iter().rfind(is_wanted)?)
        };
        let names = KUBERNETES.map(|row| value_of(row.of_shippers));
        let sender = SENDER_KEYS.iter().find_map(|key| value_of(&[key]));
        let has_any = sender.is_some() || names.iter().any(Option::is_some);
        has_any.then_some(PodNames { names, sender })
    }

    /// Reads the fields of the next inner layer. `of_resource` are the names in the resource.
    pub(crate) fn add(
        outer: &mut Option<PodNames<'t>>,
        fields: &[Field<'t>],
        of_resource: Option<&PodNames<'_>>,
    ) {
        let Some(inner) = PodNames::of_fields(fields) else { return };
        let Some(pod) = outer else { return *outer = Some(inner) };
        if !inner.is_same_pod(of_resource.into_iter().flat_map(PodNames::names).chain(pod.names()))
        {
            return;
        }
        for (own, name) in pod.names.iter_mut().zip(inner.names) {
            *own = own.take().or(name);
        }
        pod.sender = pod.sender.take().or(inner.sender);
    }

    /// Whether it repeats one of the known names, and contradicts none.
    fn is_same_pod<'k>(&self, known: impl Iterator<Item = (&'static str, &'k str)>) -> bool {
        let compare = |(key, name)| Some(self.names().find(|(own, _)| *own == key)?.1 == name);
        known.filter_map(compare).reduce(|all, is_equal| all && is_equal).unwrap_or(false)
    }

    /// The names with their keys in OpenTelemetry's conventions.
    pub(crate) fn names(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let rows = KUBERNETES.iter().zip(&self.names);
        rows.filter_map(|(row, name)| Some((row.standard, name.as_deref()?)))
    }

    pub(crate) fn into_owned(self) -> PodNames<'static> {
        let owned = |name: Option<Cow<'_, str>>| name.map(|name| Cow::Owned(name.into_owned()));
        PodNames { names: self.names.map(owned), sender: owned(self.sender) }
    }
}

/// The text of a field, unless it is empty.
fn text_of<'t>(field: &Field<'t>) -> Option<Cow<'t, str>> {
    match &field.value {
        FieldValue::Text(text) if !text.is_empty() => Some(text.clone()),
        _ => None,
    }
}
