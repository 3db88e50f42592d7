//! Defines the *origin* of a record: its workload, namespace, pod, host and environment as its
//! sender states them. A line may mention others. Roles, retention and deletion read it from here.
//!
//! | part | where ingest keeps it |
//! |---|---|
//! | workload | the service, or [`SENDER_KEY`] in the resource if the line names another one |
//! | namespace, pod, container, node | the resource, under the keys of [`KUBERNETES`] |
//! | [`KEPT_IN_PLACE`] | where the sender put it; with [`ENVELOPE_SUFFIX`] if the line differs |

use crate::conventions::{
    Convention, ENVIRONMENT, HOST, INSTANCE, KUBERNETES, KubernetesName, NAMESPACE, POD, VERSION,
};
use crate::predicate::{Field, FieldTest, Predicate};
use crate::{ENVELOPE_SUFFIX, LogsBuilder, SENDER_KEY, Value};

/// The names of the conventions of a process. An attribute with one of their other keys may be
/// about another process, so it counts only if the resource has none of the keys.
pub const OF_PROCESS: [(&str, Convention); 8] = [
    ("instance", INSTANCE),
    ("pod", POD),
    ("namespace", NAMESPACE),
    ("host", HOST),
    ("hostname", HOST),
    ("version", VERSION),
    ("env", ENVIRONMENT),
    ("environment", ENVIRONMENT),
];

/// The parts of an origin that ingest does not copy into the resource. There they would split the
/// streams of Loki and the processes of journeys.
pub const KEPT_IN_PLACE: [(&str, Convention); 3] =
    [("host", HOST), ("env", ENVIRONMENT), ("version", VERSION)];

/// The attributes in which a line names a service, if its sender has decided that of the record.
/// The first one that it has counts.
pub const SERVICE_OF_LINE: [&str; 3] = ["service", "service.name", "service_name"];

/// Where a log has the name that did not become its service: that of its sender, or of its line.
pub fn other_services() -> [Field; 2] {
    [sender(), Field::Attribute(owned(SERVICE_OF_LINE).collect())]
}

/// The values of [`other_services`] for the log that a builder appends next.
pub fn other_services_of_staged(builder: &LogsBuilder) -> impl Iterator<Item = String> {
    let in_resource = |key: &String| {
        let resource = Value::from_json(builder.resource()?).ok()?;
        resource.get(key).map(Value::text)
    };
    let in_attributes = |key: &String| {
        let (_, _, name) = builder.staged_attributes().staged().find(|(own, ..)| own == key)?;
        Some(name.to_owned())
    };
    other_services().into_iter().filter_map(move |field| match &field {
        Field::Resource(keys) => keys.iter().find_map(in_resource),
        _ => field.keys()?.iter().find_map(in_attributes),
    })
}

fn sender() -> Field {
    Field::Resource(vec![SENDER_KEY.to_owned()])
}

/// The keys that a name of [`OF_PROCESS`] reads if a record has neither it nor a standard key.
pub fn fallback_keys(name: &str) -> Vec<String> {
    let named = OF_PROCESS.iter().filter(|(own, _)| own.eq_ignore_ascii_case(name));
    let others = named.flat_map(|(own, it)| it.others.iter().filter(move |key| *key != own));
    others.map(|key| (*key).to_owned()).collect()
}

/// Whether a field has the [`fallback_keys`] of a name.
pub fn is_fallback(field: &Field) -> bool {
    matches!(field, Field::Resource(keys) | Field::Attribute(keys)
        if OF_PROCESS.iter().any(|(name, _)| *keys == fallback_keys(name)))
}

/// Turns the test of a search into a test of the origin. `is_negated` says whether it stands within
/// a negation.
pub fn test_of_origin(field: &Field, test: &FieldTest, is_negated: bool) -> Predicate {
    let on = |field: Field| Predicate::Field { field, test: test.clone() };
    let on_or = |first: Field, otherwise: Predicate| {
        let fallback = Predicate::And(vec![lacks(first.clone()), otherwise]);
        Predicate::Or(vec![on(first), fallback])
    };
    let resource_or = |keys, otherwise| on_or(Field::Resource(keys), otherwise);
    // A key that a line repeats with another value has a suffix in the envelope.
    let envelope_or = |keys: &[String], otherwise| {
        let renamed = keys.iter().map(|key| format!("{key}{ENVELOPE_SUFFIX}"));
        on_or(Field::Attribute(renamed.collect()), otherwise)
    };
    match field {
        Field::Service => on_or(sender(), on(Field::Service)),
        Field::OfPlainLog(inner) if **inner == Field::Service => {
            let is_plain = Predicate::Not(Box::new(Predicate::HasResource));
            Predicate::And(vec![is_plain, test_of_origin(inner, test, is_negated)])
        }
        // The test on the name of the place has these keys.
        _ if is_fallback(field) => Predicate::Or(Vec::new()),
        Field::Anywhere(written) => {
            let Some(Place { keys, keys_of_line, is_of_pod }) = Place::of(&written[0]) else {
                let row = KUBERNETES.iter().filter(|row| row.labels.contains(&&*written[0]));
                let keys = written.iter().cloned().chain(owned(row.flat_map(|row| row.keys())));
                return resource_or(keys.collect(), envelope_or(written, on(field.clone())));
            };
            let attribute = |keys: &[String]| envelope_or(keys, on(Field::Attribute(keys.into())));
            // A negation hides in doubt.
            if is_negated {
                return resource_or(keys.clone(), attribute(&keys));
            }
            let mut in_line = Predicate::And(vec![has_no_pod(is_of_pod), attribute(&keys_of_line)]);
            if !is_of_pod {
                // In the line of a pod, `host` is rarely its node.
                let keys =
                    Vec::from_iter(keys_of_line.iter().filter(|key| *key != "host").cloned());
                let of_pod = envelope_or(&keys_of_line, on(Field::Attribute(keys)));
                let has_pod = Predicate::Not(Box::new(has_no_pod(false)));
                in_line = Predicate::Or(vec![in_line, Predicate::And(vec![has_pod, of_pod])]);
            }
            resource_or(keys, Predicate::And(vec![is_not_of_sdk(), in_line]))
        }
        _ => on(field.clone()),
    }
}

/// Where a filter finds a name such as `namespace`.
struct Place {
    /// In the resource, with those of OpenTelemetry first.
    keys: Vec<String>,
    /// Among the attributes of a log whose resource does not say where it comes from.
    keys_of_line: Vec<String>,
    is_of_pod: bool,
}

impl Place {
    fn of(name: &str) -> Option<Place> {
        let short = OF_PROCESS.iter().find(|(own, _)| own.eq_ignore_ascii_case(name));
        let Some((own, convention)) = short else { return Place::of_container(name) };
        let keys = owned(convention.standard.iter().copied().chain([name, *own]));
        let keys = Vec::from_iter(keys.chain(fallback_keys(own)));
        // Applications name their own host and environment, but the pods that they work on.
        let is_of_pod = ["namespace", "pod", "instance"].contains(own);
        let keys_of_line = if is_of_pod { keys_of_shippers(convention) } else { keys.clone() };
        Some(Place { keys, keys_of_line, is_of_pod })
    }

    /// The place of a name of Kubernetes, in the spelling of OpenTelemetry or of any shipper.
    fn of_container(name: &str) -> Option<Place> {
        let is_named =
            |row: &&KubernetesName| row.standard == name || row.of_shippers.contains(&name);
        let row = KUBERNETES.iter().find(is_named)?;
        let keys_of_line = owned([name, row.standard]).collect();
        Some(Place { keys: owned(row.keys()).collect(), keys_of_line, is_of_pod: true })
    }
}

/// The keys that no application uses for something else. Records of released versions have those of
/// Fluent Bit only as attributes.
fn keys_of_shippers(convention: &Convention) -> Vec<String> {
    let others = convention.others.iter().filter(|key| key.starts_with("kubernetes."));
    owned(convention.standard[..1].iter().chain(others).copied()).collect()
}

fn owned<'k>(keys: impl IntoIterator<Item = &'k str>) -> impl Iterator<Item = String> {
    keys.into_iter().map(str::to_owned)
}

/// A record whose resource is not that of an SDK, which says all about its origin. An SDK always
/// sets `service.name` (OpenTelemetry's semantic conventions, "Service").
fn is_not_of_sdk() -> Predicate {
    lacks(Field::Resource(vec!["service.name".to_owned()]))
}

/// A record whose resource names no pod. If `is_pod_wanted`, it is also no line of syslog, which
/// has a host. Released versions have stored Filebeat's records with a host and `agent.type`.
fn has_no_pod(is_pod_wanted: bool) -> Predicate {
    let mut all = vec![lacks(Field::Resource(owned(NAMESPACE.keys().chain(POD.keys())).collect()))];
    if is_pod_wanted {
        let host = Field::Attribute(owned(HOST.standard.iter().copied()).collect());
        let agent = Field::Attribute(vec!["agent.type".to_owned()]);
        all.push(Predicate::Or(vec![lacks(host), has(agent)]));
    }
    Predicate::And(all)
}

fn has(field: Field) -> Predicate {
    Predicate::Field { field, test: FieldTest::Exists }
}

fn lacks(field: Field) -> Predicate {
    Predicate::Not(Box::new(has(field)))
}
