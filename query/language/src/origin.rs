//! Reads the filter of a reader. It goes by where a record comes from, while a search also finds
//! what a line mentions.

use needle_model::conventions::{KUBERNETES, KubernetesName};
use needle_model::origin::{OF_PROCESS, is_fallback, test_of_origin};
use needle_model::predicate::{Field, FieldTest, Predicate, RecordFilter};

use super::error::nearest;
use super::fields::{self, NAMES};
use super::query::Query;

impl Query {
    /// Parses the filter of a reader. It refuses the negation of an unknown field: if the name is
    /// mistyped, that hides nothing. Stored records do not count, because filters are checked where
    /// there are none.
    pub fn parse_reader_filter(text: &str) -> Result<RecordFilter, String> {
        let searched = Query::parse_filter(text)?;
        if let Some(name) = negated_unknown_names(searched.predicate(), false).first() {
            let meant = meant_name(name).map(|meant| format!(" (did you mean `{meant}`?)"));
            return Err(format!(
                "`{name}` is an unknown field{}, so its negation may hide nothing: write \
                 `{name}!=VALUE`, which also hides records without it, or name its places, as in \
                 `-attr.KEY:VALUE -resource.KEY:VALUE`",
                meant.unwrap_or_default()
            ));
        }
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
            let advice = meant_name(name).map_or_else(
                || "check with `needle fields` that records have it".to_owned(),
                |meant| format!("did you mean `{meant}`?"),
            );
            format!(
                "`{name}` is an unknown field: unless records have such an attribute, it matches \
                 none; {advice}"
            )
        };
        names.iter().map(warning).collect()
    }
}

fn place_keys() -> Vec<&'static str> {
    let of_process = OF_PROCESS.iter().flat_map(|(_, convention)| convention.keys());
    of_process.chain(KUBERNETES.into_iter().flat_map(KubernetesName::keys)).collect()
}

/// The keys that the short names of fields stand for, such as `http.route`.
fn convention_keys() -> impl Iterator<Item = &'static str> {
    let of_record = fields::OF_RECORD.iter().flat_map(|(_, convention)| convention.keys());
    place_keys().into_iter().chain(of_record)
}

fn meant_name(name: &str) -> Option<&'static str> {
    nearest(name, &[&NAMES[..], &place_keys()].concat())
}

fn add_unknown_names(predicate: &Predicate, names: &mut Vec<String>) {
    match predicate {
        Predicate::And(all) | Predicate::Or(all) => {
            all.iter().for_each(|inner| add_unknown_names(inner, names));
        }
        Predicate::Not(inner) => add_unknown_names(inner, names),
        test => {
            let name = unknown_name(test).filter(|name| !names.contains(name));
            names.extend(name.cloned());
        }
    }
}

/// The unknown fields whose absence lets a record pass. `team:* -team:vault` has none.
fn negated_unknown_names(predicate: &Predicate, is_negated: bool) -> Vec<&String> {
    match predicate {
        Predicate::And(all) | Predicate::Or(all) => {
            let names = all.iter().flat_map(|inner| negated_unknown_names(inner, is_negated));
            let required = if is_negated { Vec::new() } else { predicate.conditions() };
            let is_required = |name| required.iter().any(|test| unknown_name(test) == Some(name));
            names.filter(|name| !is_required(*name)).collect()
        }
        Predicate::Not(inner) => negated_unknown_names(inner, !is_negated),
        test => unknown_name(test).filter(|_| is_negated).into_iter().collect(),
    }
}

/// The name of a test's field, if needle does not know it.
fn unknown_name(test: &Predicate) -> Option<&String> {
    match test {
        Predicate::Field { field: Field::Anywhere(keys), .. } => Some(&keys[0]).filter(|name| {
            !fields::is_known(name)
                && !fields::has_other_meaning(name)
                && !convention_keys().any(|key| key == name.as_str())
        }),
        Predicate::Field { field: field @ Field::Resource(keys), .. } if !is_fallback(field) => {
            let is_mistyped = |key: &&String| {
                let places = place_keys();
                !places.contains(&key.as_str()) && nearest(key, &places).is_some()
            };
            Some(&keys[0]).filter(is_mistyped)
        }
        _ => None,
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
