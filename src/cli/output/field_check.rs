//! Finds names in `--fields` that no printed record has.

use std::collections::BTreeSet;

use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::fields;

/// Names of the query language that a record may have under another key.
const ALIASES: [&str; 6] = ["timestamp", "level", "message", "duration", "request_id", "env"];

/// The names in `--fields` that were not found yet, and the names that records have.
#[derive(Default)]
pub(crate) struct FieldCheck {
    missing: Vec<String>,
    known: BTreeSet<String>,
    records: u64,
}

impl FieldCheck {
    /// Checks these names.
    pub(crate) fn new(names: &[String]) -> FieldCheck {
        FieldCheck { missing: names.to_vec(), ..FieldCheck::default() }
    }

    /// Adds a printed record.
    pub(crate) fn add(&mut self, raw: &RawValue) -> anyhow::Result<()> {
        self.records += 1;
        if self.missing.is_empty() {
            return Ok(());
        }
        let values = fields::chosen(raw, &self.missing)?;
        self.missing =
            values.into_iter().filter(|(_, value)| value.is_none()).map(|(name, _)| name).collect();
        if !self.missing.is_empty() {
            let record: Map<String, Value> = serde_json::from_str(raw.get())?;
            for map in ["attributes", "resource"] {
                let keys = record.get(map).and_then(Value::as_object).into_iter().flatten();
                self.known.extend(keys.map(|(key, _)| key.clone()));
            }
            self.known.extend(record.into_iter().map(|(key, _)| key));
        }
        Ok(())
    }

    /// One note for each name that no record has.
    pub(crate) fn notes(&self) -> Vec<String> {
        if self.records == 0 {
            return Vec::new();
        }
        let missing = self.missing.iter().filter(|name| !ALIASES.contains(&name.as_str()));
        missing
            .map(|name| {
                let suggestion = self
                    .nearest(name)
                    .map_or_else(String::new, |known| format!("; did you mean `{known}`?"));
                format!("--fields: no printed record has `{name}`{suggestion}")
            })
            .collect()
    }

    fn nearest(&self, name: &str) -> Option<&str> {
        nearest(name, ALIASES.into_iter().chain(self.known.iter().map(String::as_str)))
    }
}

/// The name with the fewest changed letters, if it is similar enough.
fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let changes =
        |known: &str| strsim::damerau_levenshtein(&name.to_lowercase(), &known.to_lowercase());
    let (changed, nearest) = known.map(|known| (changes(known), known)).min()?;
    (changed * 2 < name.len().max(nearest.len())).then_some(nearest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_no_record_has_is_reported_with_a_similar_one() {
        let names = ["time", "levl", "foo", "user.id"].map(str::to_owned);
        let mut check = FieldCheck::new(&names);
        assert_eq!(check.notes(), Vec::<String>::new(), "nothing was printed");
        for json in [
            r#"{"timestamp":"2026-11-20T13:03:11Z","severity":"info","attributes":{"code":5}}"#,
            r#"{"timestamp":"2026-11-20T13:03:12Z","attributes":{"user.id":7}}"#,
        ] {
            check.add(&RawValue::from_string(json.to_owned()).unwrap()).unwrap();
        }
        assert_eq!(
            check.notes(),
            [
                "--fields: no printed record has `levl`; did you mean `level`?",
                "--fields: no printed record has `foo`",
            ]
        );
    }
}
