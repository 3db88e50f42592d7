//! Records which values the index of a shard contains, and what queries must know about the others.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::packing::{packed, unpacked};
use crate::legacy::RetiredFlags;
use crate::model::{
    ColumnValue, DictionaryView, ORIGINAL_KEY, RecordField, RecordsView, Value, ValueKind, Within,
    for_each_member, has_members,
};

/// Longer values are not in the index.
pub(super) const VALUE_BYTES_MAX: usize = 64;
/// Longer objects, as the part of a key before a dot, are not in the index.
pub(super) const OBJECT_BYTES_MAX: usize = 256;
/// If there are more resources than this, the footer does not list them.
const RESOURCES_MAX: usize = 1_000;

/// Keys and resources that affect how the index can be used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IndexCoverage {
    /// Attribute keys whose values are not in the index. These are keys with a double in some row,
    /// because doubles are searched by range, and the key of original lines, whose words are
    /// indexed instead.
    pub(super) doubles: BTreeSet<String>,
    #[serde(flatten, skip_deserializing)]
    pub(super) retired: RetiredFlags,
    /// Whether the index knows the pages of each key.
    pub(super) keys: bool,
    /// Whether the index has the id words of all values. 0.3.0 did not write them.
    #[serde(default)]
    pub(super) id_words: bool,
    /// What follows the digits of its numbers, such as `ms`; none if there are too many to list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) number_endings: Option<BTreeSet<String>>,
    /// Every resource in the shard, as typed JSON; none if there are too many to list. They are
    /// very similar, and plain they took a quarter of the footer region.
    #[serde(serialize_with = "packed", deserialize_with = "unpacked")]
    pub(super) resources: Option<Vec<String>>,
}

/// Collects the coverage while rows are written.
#[derive(Debug, Default)]
pub(super) struct IndexCoverageBuilder {
    doubles: BTreeSet<String>,
    resources: BTreeSet<String>,
}

impl IndexCoverageBuilder {
    /// Whether a value of this kind under this key is in the index.
    pub(super) fn covers(&mut self, key: &str, kind: ValueKind) -> bool {
        let double = kind == ValueKind::Double;
        if double && !self.doubles.contains(key) {
            self.doubles.insert(key.to_owned());
        }
        !double && key != ORIGINAL_KEY
    }

    /// Adds the resources of some rows.
    pub(super) fn add_resources(&mut self, resources: DictionaryView<'_>) {
        let mut seen = vec![false; resources.texts()];
        for code in resources.keys.iter().flatten().map(|code| code as usize) {
            if !std::mem::replace(&mut seen[code], true) && self.resources.len() <= RESOURCES_MAX {
                self.resources.insert(resources.values().value(code).to_owned());
            }
        }
    }

    /// The coverage of all rows.
    pub(super) fn finish(self) -> IndexCoverage {
        let all = self.resources.len() <= RESOURCES_MAX;
        let doubles = self.doubles.into_iter().chain([ORIGINAL_KEY.to_owned()]).collect();
        IndexCoverage {
            doubles,
            retired: RetiredFlags,
            keys: false,
            id_words: true,
            number_endings: None,
            resources: all.then(|| self.resources.into_iter().collect()),
        }
    }
}

/// Calls `visit` with the indexed columns of a row, and their values.
pub(super) fn for_each_column_value<'a>(
    view: &RecordsView<'a>,
    row: usize,
    mut visit: impl FnMut(&'static str, &'a str),
) {
    for (column, text_of) in RecordField::indexed() {
        if let Some(value) = text_of(view, row).filter(|value| value.len() <= VALUE_BYTES_MAX) {
            visit(column, value);
        }
    }
}

/// Calls `visit` with the text of a value and, for an array, of each value in it, because a test on
/// an array matches if one of its values does.
pub(super) fn for_each_value(value: ColumnValue<'_>, visit: &mut dyn FnMut(&str)) {
    let text = value.text();
    if text.len() <= VALUE_BYTES_MAX {
        visit(&text);
    }
    if value.kind() == ValueKind::Array
        && let Value::Array(values) = value.to_value()
    {
        for value in values {
            for_each_value(ColumnValue::Text(value.kind(), &value.text()), visit);
        }
    }
}

/// Calls `visit` with the path and the value of every member of the lists and objects among a row's
/// attributes. These have no column of their own.
pub(super) fn for_each_member_value(
    view: &RecordsView<'_>,
    row: usize,
    visit: &mut dyn FnMut(&str, &Value),
) {
    for (key, value) in view.other_attributes(row).filter(|(_, value)| has_members(value.kind())) {
        for_each_member(key, &value.to_value(), visit);
    }
}

/// The scope, the events and the links of a row, as typed JSON.
pub(super) fn parts_of<'a>(
    view: &RecordsView<'a>,
    row: usize,
) -> impl Iterator<Item = (Within, &'a str)> {
    let parts = [
        (Within::Scope, view.scope().and_then(|scopes| scopes.get(row))),
        (Within::Events, view.events_json(row)),
        (Within::Links, view.links_json(row)),
    ];
    parts.into_iter().filter_map(|(within, json)| Some((within, json?)))
}

/// Calls `visit` with every key and value of a part, and the path and value of every member.
pub(super) fn for_each_part_value(within: Within, json: &str, visit: &mut dyn FnMut(&str, &Value)) {
    within.for_each_entry(json, &mut |key, value| {
        visit(key, value);
        for_each_member(key, value, visit);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_packed() {
        let resources: Vec<String> = (0..90)
            .map(|pod| format!(r#"{{"service.name":"shop","k8s.pod.name":"shop-{pod}"}}"#))
            .collect();
        let doubles = BTreeSet::from(["took_ms".to_owned()]);
        let cover = IndexCoverage {
            doubles,
            resources: Some(resources.clone()),
            ..IndexCoverage::default()
        };
        let json = serde_json::to_string(&cover).unwrap();
        assert!(json.len() < resources.concat().len() / 4, "{} bytes", json.len());
        assert_eq!(serde_json::from_str::<IndexCoverage>(&json).unwrap(), cover);
        let none = IndexCoverage { resources: None, ..cover };
        assert_eq!(
            serde_json::from_str::<IndexCoverage>(&serde_json::to_string(&none).unwrap()).unwrap(),
            none
        );
        let damaged = r#"{"doubles":[],"keys":false,"resources":"AAAA"}"#;
        assert!(serde_json::from_str::<IndexCoverage>(damaged).is_err());
    }

    #[test]
    fn the_footer_has_the_flags_that_the_last_release_reads() {
        let written = serde_json::to_value(IndexCoverageBuilder::default().finish()).unwrap();
        for flag in "within all_terms usual_letters long_numbers beside_bodies paths".split(' ') {
            assert_eq!(written[flag], true, "{flag}");
        }
    }
}
