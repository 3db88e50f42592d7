//! Selects records by service, and keeps a value for each service.

use std::collections::BTreeSet;

use indexmap::IndexMap;
use needle_storage::model::RecordsView;
use needle_storage::predicate::{Field, FieldTest, Predicate};
use regex::RegexBuilder;

/// The records of these services.
pub(crate) fn of_services(names: &BTreeSet<String>) -> Predicate {
    // One pattern is tested once for each different name, and compares no names as numbers.
    let escaped: Vec<String> = names.iter().map(|name| regex::escape(name)).collect();
    let named = RegexBuilder::new(&format!("^(?:{})$", escaped.join("|")))
        .size_limit(usize::MAX)
        .build()
        .expect("escaped texts are a valid pattern");
    Predicate::Field { field: Field::Service, test: FieldTest::Regex(named) }
}

/// A value for each service.
#[derive(Debug, Default)]
pub(super) struct ByService<T>(IndexMap<String, T, ahash::RandomState>);

impl<T: Default> ByService<T> {
    /// Calls `visit` with each row and the value of its service.
    pub(super) fn for_each(
        &mut self,
        view: &RecordsView<'_>,
        rows: &[u32],
        mut visit: impl FnMut(&mut T, usize),
    ) {
        let names = view.services();
        let mut known = vec![None; names.map_or(0, |names| names.texts())];
        let mut unnamed = None;
        for row in rows.iter().map(|row| *row as usize) {
            let code = names.and_then(|names| names.code(row));
            let number = code.map_or(&mut unnamed, |code| &mut known[code]);
            let number = *number.get_or_insert_with(|| self.number(view.service(row)));
            visit(&mut self.0[number], row);
        }
    }

    pub(super) fn get_mut(&mut self, name: &str) -> &mut T {
        let number = self.number(name);
        &mut self.0[number]
    }

    fn number(&mut self, name: &str) -> usize {
        let known = self.0.get_index_of(name);
        known.unwrap_or_else(|| self.0.insert_full(name.to_owned(), T::default()).0)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &T)> {
        self.0.iter()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.values()
    }

    pub(super) fn into_iter(self) -> impl Iterator<Item = (String, T)> {
        self.0.into_iter()
    }
}
