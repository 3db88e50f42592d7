//! Gives each row and each cause the labels of its alert.
//!
//! The first cause of a service has only that service. A further one also has its kind and its
//! operation, and a number if these are taken. A cause keeps its labels while others come and go.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use twox_hash::XxHash3_64;

use super::rule::{Labels, Rule, label_name};
use crate::output::plain_text::one_line;
use crate::response::{Cause, CulpritKind};

pub(super) const VALUE_BYTES_MAX: usize = 200;

/// The alerts that count towards the limit of a rule: their labels, and the ids of their causes.
pub(super) type KnownAlerts = BTreeMap<Labels, Option<String>>;

/// The labels of a rule, with those of some groups.
pub(super) fn labels_of<'t>(
    rule: &Rule,
    groups: impl Iterator<Item = (&'t String, &'t String)>,
) -> Labels {
    // Alertmanager removes a label without a value (`removeEmptyLabels` in `api/v2/api.go`).
    let groups = groups.filter(|(_, value)| !value.is_empty());
    let mut labels = rule.labels();
    labels.extend(groups.map(|(name, value)| (name.clone(), label_value(value))));
    labels
}

/// A label for each column. One whose name is taken gets the prefix `group_`.
pub(super) fn label_names<'c>(rule: &Rule, columns: impl Iterator<Item = &'c str>) -> Vec<String> {
    let mut taken: BTreeSet<String> = rule.labels().into_keys().collect();
    let free = |column| {
        let mut name = label_name(column);
        while !taken.insert(name.clone()) {
            name.insert_str(0, "group_");
        }
        name
    };
    columns.map(free).collect()
}

/// A value that is changed for its label gets its hash, so that it stays apart from others.
fn label_value(value: &str) -> String {
    match one_line(value, VALUE_BYTES_MAX) {
        same if same == value => same,
        changed => format!("{changed} #{:08x}", XxHash3_64::oneshot(value.as_bytes()) as u32),
    }
}

/// The labels that a cause may have, without a number.
struct Choices {
    short: Labels,
    long: Labels,
}

/// The labels of each cause, in the order of the causes.
pub(super) fn labels_of_causes(rule: &Rule, known: &KnownAlerts, causes: &[Cause]) -> Vec<Labels> {
    let names = label_names(rule, ["service", "kind", "operation", "number"].into_iter());
    let number_name = &names[3];
    let choices = Vec::from_iter(causes.iter().map(|cause| {
        let operation = cause.operation.clone().unwrap_or_default();
        let values = [cause.service.clone(), needle_api::name_of(cause.kind), operation];
        let first = |count| labels_of(rule, names.iter().zip(&values).take(count));
        Choices { short: first(1), long: first(values.len()) }
    }));
    let mut by_age = Vec::from_iter(0..causes.len());
    by_age.sort_by_key(|at| (causes[*at].began, &causes[*at].operation));

    // An alert goes on with its own cause, or else with the oldest other one that fits its labels.
    let mut pairs = Vec::new();
    for (labels, cause_id) in known {
        let mut unnumbered = labels.clone();
        unnumbered.remove(number_name);
        for &at in &by_age {
            if unnumbered == choices[at].short || unnumbered == choices[at].long {
                pairs.push((cause_id.as_ref() != Some(&causes[at].id), at, labels));
            }
        }
    }
    pairs.sort_by_key(|(is_other, ..)| *is_other);
    let mut chosen = vec![None; causes.len()];
    let mut taken = HashSet::new();
    for (_, at, labels) in pairs {
        if chosen[at].is_none() && taken.insert(labels.clone()) {
            chosen[at] = Some(labels.clone());
        }
    }

    by_age.retain(|at| chosen[*at].is_none());
    for at in by_age {
        let Choices { short, long } = &choices[at];
        let numbered = (2..=causes.len()).map(|number| {
            let mut labels = long.clone();
            labels.insert(number_name.clone(), number.to_string());
            labels
        });
        let mut all = [short.clone(), long.clone()].into_iter().chain(numbered);
        chosen[at] = all.find(|labels| taken.insert(labels.clone()));
    }
    chosen.into_iter().map(|labels| labels.expect("there are more labels than causes")).collect()
}

/// Returns the label `affected_service` for a cause whose `service` names no service.
pub(super) fn routing_labels(cause: &Cause) -> Labels {
    let is_service = cause.culprit.kind == CulpritKind::Service;
    let affected = &cause.evidence_service;
    if is_service || affected.is_empty() || *affected == cause.service {
        return Labels::new();
    }
    Labels::from([("affected_service".to_owned(), label_value(affected))])
}
