//! Reads the filter of a reader. It goes by where a record comes from, while a search also finds
//! what a line mentions.

use needle_model::conventions::{Convention, HOST, KUBERNETES, KubernetesName, NAMESPACE, POD};
use needle_model::predicate::{Field, FieldTest, Predicate, RecordFilter};
use needle_model::{ENVELOPE_SUFFIX, SENDER_KEY};

use super::error::nearest;
use super::fields::{self, NAMES, OF_PROCESS};
use super::query::Query;

impl Query {
    /// Parses the filter of a reader.
    pub fn parse_reader_filter(text: &str) -> Result<RecordFilter, String> {
        let searched = Query::parse_filter(text)?;
        let predicate = of_whole_values(searched.predicate());
        Ok(RecordFilter::new(searched.text(), by_origin(&predicate, false)))
    }

    /// The same query, with its condition read as a filter is.
    pub fn by_origin(&self) -> Query {
        let mut query = self.clone();
        query.filter = by_origin(&self.filter, false);
        query
    }

    /// Selects the records that have an origin for a tested name, with another result than their
    /// line has.
    pub fn contradicted_by_origin(&self) -> Predicate {
        contradicted(&self.filter)
    }

    /// Whether [`Query::by_origin`] may select other records.
    pub fn may_name_origin(&self) -> bool {
        self.filter.has_test(|test| matches!(test, Predicate::Field { .. }))
    }

    /// Returns a warning for each field of a filter that needle does not know.
    pub fn warnings_on_filter(text: &str) -> Vec<String> {
        let mut names = Vec::new();
        if let Ok(filter) = Query::parse_filter(text) {
            add_unknown_names(filter.predicate(), &mut names);
        }
        let warning = |name: &String| {
            let advice = nearest(name, &[&NAMES[..], &place_keys()].concat()).map_or_else(
                || "check with `needle fields` that records have it".to_owned(),
                |meant| format!("did you mean `{meant}`?"),
            );
            format!(
                "`{name}` is an unknown field: unless records have such an attribute, it matches \
                 none, and its negation hides none; {advice}"
            )
        };
        names.iter().map(warning).collect()
    }
}

fn place_keys() -> Vec<&'static str> {
    let of_process = OF_PROCESS.iter().flat_map(|(_, convention)| convention.keys());
    of_process.chain(KUBERNETES.into_iter().flat_map(KubernetesName::keys)).collect()
}

fn add_unknown_names(predicate: &Predicate, names: &mut Vec<String>) {
    match predicate {
        Predicate::And(all) | Predicate::Or(all) => {
            all.iter().for_each(|inner| add_unknown_names(inner, names));
        }
        Predicate::Not(inner) => add_unknown_names(inner, names),
        Predicate::Field { field: Field::Anywhere(keys), .. } => {
            let name = &keys[0];
            if !fields::is_known(name)
                && !fields::has_other_meaning(name)
                && !place_keys().contains(&name.as_str())
                && !names.contains(name)
            {
                names.push(name.clone());
            }
        }
        Predicate::Field { field: Field::Resource(keys), .. }
            if nearest(&keys[0], &place_keys()).is_some_and(|meant| meant != keys[0]) =>
        {
            names.push(keys[0].clone());
        }
        _ => {}
    }
}

/// Makes the tests of `path` compare its query too. A query may have secrets, and an upgrade must
/// not change who reads them.
fn of_whole_values(predicate: &Predicate) -> Predicate {
    match predicate {
        Predicate::And(all) => Predicate::And(all.iter().map(of_whole_values).collect()),
        Predicate::Or(any) => Predicate::Or(any.iter().map(of_whole_values).collect()),
        Predicate::Not(inner) => Predicate::Not(Box::new(of_whole_values(inner))),
        Predicate::Field { field, test } => {
            Predicate::Field { field: field.clone(), test: test.of_whole().clone() }
        }
        other => other.clone(),
    }
}

fn by_origin(predicate: &Predicate, is_negated: bool) -> Predicate {
    let each = |all: &[Predicate]| all.iter().map(|inner| by_origin(inner, is_negated)).collect();
    match predicate {
        Predicate::And(all) => Predicate::And(each(all)),
        Predicate::Or(any) => Predicate::Or(each(any)),
        Predicate::Not(inner) => Predicate::Not(Box::new(by_origin(inner, !is_negated))),
        Predicate::Field { field, test } => test_of_origin(field, test, is_negated),
        other => other.clone(),
    }
}

fn contradicted(predicate: &Predicate) -> Predicate {
    match predicate {
        Predicate::And(all) | Predicate::Or(all) => {
            Predicate::Or(all.iter().map(contradicted).collect())
        }
        Predicate::Not(inner) => contradicted(inner),
        Predicate::Field { field, test } => {
            let readings = vec![predicate.clone(), test_of_origin(field, test, false)];
            Predicate::And(vec![
                test_of_origin(field, &FieldTest::Exists, false),
                Predicate::Or(readings.clone()),
                Predicate::Not(Box::new(Predicate::And(readings))),
            ])
        }
        _ => Predicate::Or(Vec::new()),
    }
}

fn test_of_origin(field: &Field, test: &FieldTest, is_negated: bool) -> Predicate {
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
        Field::Service => resource_or(vec![SENDER_KEY.to_owned()], on(Field::Service)),
        Field::OfPlainLog(inner) if **inner == Field::Service => {
            let is_plain = Predicate::Not(Box::new(Predicate::HasResource));
            Predicate::And(vec![is_plain, test_of_origin(inner, test, is_negated)])
        }
        // The test on the name of the place has these keys.
        _ if fields::is_fallback(field) => Predicate::Or(Vec::new()),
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
        let keys = Vec::from_iter(keys.chain(fields::fallback_keys(own)));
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
