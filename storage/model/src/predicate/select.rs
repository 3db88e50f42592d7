//! Selects the matching rows of a batch.

use arrow::array::{Array as _, AsArray as _, StringArray};

use super::alternatives::{self, GroupSubject, TestGroup, is_same_guard};
use super::attributes::AttributeReader;
use super::body_search::{bodies_with, has_other_texts, may_have_lines, may_hide_words};
use super::derived::DerivedReader;
use super::evaluate::{
    duration_holds, field_holds, form_holds, holds, resource_value_passes, word_holds,
};
use super::every_value::ValueSearch;
use super::failure::FailureReader;
use super::id_set::IdSet;
use super::number_test::passing_numbers;
use super::required_terms::RequiredTerms;
use super::texts::{main_text, searched_message, some_decoded_body, some_text, some_text_of_body};
use super::value_set::ValueSet;
use super::value_test::text_matches;
use super::within::{WithinReader, places_of};
use super::word_search::{WordSet, WordSource};
use super::{DurationReader, Field, FieldTest, IdTest, Predicate, TextTest};
use crate::{ColumnValue, DictionaryView, NumberColumn, RecordsView, ValueKind, attribute_column};

/// The number of rows between two checks whether the query was cancelled.
const ROWS_BETWEEN_CHECKS: usize = 256;

/// The matching rows of a view, ascending; none if the query was cancelled.
pub fn matching_rows(
    predicate: &Predicate,
    view: &RecordsView<'_>,
    cancelled: &dyn Fn() -> bool,
) -> Option<Vec<u32>> {
    matching_among(predicate, view, (0..view.len() as u32).collect(), cancelled)
}

/// The matching ones among some rows of a view, ascending; none if the query was cancelled.
pub fn matching_among(
    predicate: &Predicate,
    view: &RecordsView<'_>,
    rows: Vec<u32>,
    cancelled: &dyn Fn() -> bool,
) -> Option<Vec<u32>> {
    let rows = Selection { view, cancelled }.select(predicate, rows);
    (!cancelled()).then_some(rows)
}

/// The matching rows of a view for each of several predicates, ascending. Predicates that require a
/// word are only evaluated on rows with that word.
pub fn matching_rows_of_each(predicates: &[&Predicate], view: &RecordsView<'_>) -> Vec<Vec<u32>> {
    let selection = Selection { view, cancelled: &|| false };
    let mut with_word =
        RequiredTerms::of(predicates).map(|words| words.rows(view)).unwrap_or_default();
    let select = |(at, predicate): (usize, &&Predicate)| match with_word.remove(&at) {
        Some(rows) if rows.is_empty() => rows,
        Some(rows) => selection.select(predicate, rows),
        None => selection.select(predicate, (0..view.len() as u32).collect()),
    };
    predicates.iter().enumerate().map(select).collect()
}

/// Selects rows of a view, until the query is cancelled. After that the result is meaningless.
struct Selection<'q, 'v> {
    view: &'q RecordsView<'v>,
    cancelled: &'q dyn Fn() -> bool,
}

impl Selection<'_, '_> {
    /// The matching ones among `rows`. Conditions are evaluated one at a time, so that each column
    /// is read once, and only for the rows that passed the previous conditions.
    fn select(&self, predicate: &Predicate, rows: Vec<u32>) -> Vec<u32> {
        let view = self.view;
        match predicate {
            Predicate::All => rows,
            Predicate::And(all) => self.select_all(all, rows),
            Predicate::Or(any) => self.select_any(&any.iter().collect::<Vec<_>>(), rows),
            Predicate::Not(inner) => {
                let hits = self.select(inner, rows.clone());
                without(rows, &hits)
            }
            Predicate::Signal(signal) if view.signal == *signal => rows,
            Predicate::Signal(_) => Vec::new(),
            Predicate::Field { field, test } if field.keys().is_some() => {
                self.select_attribute(field, &[test], rows)
            }
            Predicate::Field { field: Field::Derived(derived), test } => {
                let texts = DerivedReader::new(*derived, view);
                self.retain(rows, |row| texts.get(row).is_some_and(|it| word_holds(test, &it)))
            }
            Predicate::Field { field: Field::Duration, test } => {
                let durations = DurationReader::new(view);
                self.retain(rows, |row| {
                    durations.get(row).is_some_and(|ns| duration_holds(test, ns))
                })
            }
            Predicate::Field {
                field: Field::Body,
                test: FieldTest::Text(test @ (TextTest::Word(word) | TextTest::Prefix(word))),
            } if rows.len() > view.len() / 4 && !view.has_event_messages() => {
                match bodies_with(view, word, matches!(test, TextTest::Word(_))) {
                    Some(found) if !view.has_inner_messages() => {
                        self.retain(rows, |row| found[row])
                    }
                    Some(found) => self.retain(rows, |row| {
                        found[row]
                            || searched_message(view, row).is_some_and(|it| text_matches(test, &it))
                    }),
                    None => self.retain(rows, |row| holds(predicate, view, row)),
                }
            }
            Predicate::Field { field, test } => {
                let passes =
                    dictionary_of(field, view).map(|texts| (texts, passing(texts, field, test)));
                self.retain(rows, |row| {
                    let known = passes
                        .as_ref()
                        .and_then(|(texts, passes)| texts.code(row).map(|code| passes[code]));
                    known.unwrap_or_else(|| field_holds(field, test, view, row))
                })
            }
            Predicate::Text(test @ (TextTest::Word(word) | TextTest::Prefix(word)))
                if rows.len() > view.len() / 4 =>
            {
                self.select_word(test, word, rows)
            }
            Predicate::Text(TextTest::Regex(regex))
                if rows.len() > view.len() / 4
                    && !may_have_lines(view)
                    && !view.has_inner_messages() =>
            {
                self.retain(rows, |row| main_text(view, row).is_some_and(|it| regex.is_match(it)))
            }
            Predicate::AnyValue(test) => {
                let mut search = ValueSearch::new(view);
                self.retain(rows, |row| search.holds(row, |text| text_matches(test, text)))
            }
            Predicate::HasFailedResponse => {
                let failures = FailureReader::new(view);
                self.retain(rows, |row| failures.response(row).is_some())
            }
            Predicate::Id(test) => self.select_ids([test], rows),
            _ => self.retain(rows, |row| holds(predicate, view, row)),
        }
    }

    /// Tests a word or a prefix: first in all bodies at once, and then in the other texts.
    fn select_word(&self, test: &TextTest, word: &str, rows: Vec<u32>) -> Vec<u32> {
        let view = self.view;
        let matches = |text: &str| text_matches(test, text);
        match bodies_with(view, word, matches!(test, TextTest::Word(_))) {
            None => self.retain(rows, |row| some_text(view, row, matches)),
            Some(found) if has_other_texts(view) => {
                self.retain(rows, |row| found[row] || some_text(view, row, matches))
            }
            Some(found) if may_hide_words(view) => {
                self.retain(rows, |row| found[row] || some_decoded_body(view, row, matches))
            }
            Some(found) => self.retain(rows, |row| found[row]),
        }
    }

    /// All conditions must match; negated ones are evaluated together.
    fn select_all(&self, all: &[Predicate], mut rows: Vec<u32>) -> Vec<u32> {
        let mut removed = Vec::new();
        let mut previous: Option<&Predicate> = None;
        for condition in all.iter().flat_map(Predicate::conditions) {
            if let Predicate::Not(inner) = condition {
                removed.push(&**inner);
            } else if previous.replace(condition).is_none_or(|it| !is_same_guard(it, condition)) {
                // `a!=1 a!=2` asks twice whether `a` is present.
                rows = self.select(condition, rows);
            }
        }
        if removed.is_empty() {
            return rows;
        }
        let hits = self.select_any(&removed, rows.clone());
        without(rows, &hits)
    }

    /// One condition must match. Each group of them is evaluated on the remaining rows.
    fn select_any(&self, any: &[&Predicate], mut rows: Vec<u32>) -> Vec<u32> {
        let mut found = Vec::new();
        for group in alternatives::group(any) {
            if rows.is_empty() || (self.cancelled)() {
                break;
            }
            let hits = self.select_group(&group, rows.clone());
            rows = without(rows, &hits);
            found.extend(hits);
        }
        found.sort_unstable();
        found
    }

    fn select_group(&self, group: &TestGroup<'_>, rows: Vec<u32>) -> Vec<u32> {
        let TestGroup { subject, first, tests } = group;
        match subject {
            _ if tests.len() == 1 => self.select(first, rows),
            GroupSubject::Other => self.select(first, rows),
            GroupSubject::Ids => {
                let ids = tests.iter().filter_map(|test| match test {
                    Predicate::Id(test) => Some(test),
                    _ => None,
                });
                self.select_ids(ids, rows)
            }
            GroupSubject::Words(source) => self.select_words(&WordSet::new(tests), *source, rows),
            GroupSubject::Field { field, guards } => {
                let tests = Vec::from_iter(tests.iter().filter_map(|test| match test {
                    Predicate::Field { test, .. } => Some(test),
                    _ => None,
                }));
                let rows = if field.keys().is_some() {
                    self.select_attribute(field, &tests, rows)
                } else {
                    self.select_text_field(field, &ValueSet::of(&tests), rows)
                };
                guards.iter().fold(rows, |rows, guard| self.select(guard, rows))
            }
        }
    }

    fn select_ids<'t>(
        &self,
        tests: impl IntoIterator<Item = &'t IdTest>,
        rows: Vec<u32>,
    ) -> Vec<u32> {
        let mut wanted = IdSet::new(tests);
        self.retain(rows, |row| wanted.holds(self.view, row))
    }

    fn select_words(&self, words: &WordSet<'_>, source: WordSource, rows: Vec<u32>) -> Vec<u32> {
        let has_words = |text: &str| words.are_in(text);
        let mut values = ValueSearch::new(self.view);
        self.retain(rows, |row| match source {
            WordSource::Texts => some_text(self.view, row, has_words),
            WordSource::Body => some_text_of_body(self.view, row, has_words),
            WordSource::Values => values.holds(row, has_words),
        })
    }

    /// The rows that pass one of the tests of a text that is no attribute.
    fn select_text_field(&self, field: &Field, wanted: &ValueSet<'_>, rows: Vec<u32>) -> Vec<u32> {
        let view = self.view;
        let holds = |text: &str| wanted.holds(ColumnValue::Text(ValueKind::String, text));
        if let Field::Derived(derived) = field {
            let texts = DerivedReader::new(*derived, view);
            return self.retain(rows, |row| texts.get(row).is_some_and(|text| holds(&text)));
        }
        let read = |row| match field {
            Field::Service => Some(view.service(row)),
            Field::Name => view.name(row),
            Field::EventName => view.event_name(row),
            Field::SeverityText => view.severity_text(row),
            Field::StatusMessage => view.status_message(row),
            _ => unreachable!("only attributes and these texts are grouped"),
        };
        let texts = dictionary_of(field, view);
        let mut by_code = vec![None; texts.map_or(0, |texts| texts.texts())];
        self.retain(rows, |row| {
            let passes = || read(row).is_some_and(holds);
            match texts.and_then(|texts| texts.code(row)) {
                Some(code) => *by_code[code].get_or_insert_with(passes),
                None => passes(),
            }
        })
    }

    /// The rows whose attribute passes one of the tests. A resource is parsed once, however many
    /// rows share it.
    fn select_attribute(&self, field: &Field, tests: &[&FieldTest], rows: Vec<u32>) -> Vec<u32> {
        let (view, keys) = (self.view, field.keys().unwrap_or_default());
        match field {
            Field::Anywhere(_) => return self.select_anywhere(keys, tests, rows),
            Field::Within(within, _) => {
                let Some(reader) = WithinReader::new(*within, keys, view) else {
                    return Vec::new();
                };
                let wanted = ValueSet::of(tests);
                let mut by_code = Vec::new();
                return self.retain(rows, |row| reader.holds(row, &wanted, &mut by_code));
            }
            _ => {}
        }
        if let [test] = tests
            && let Some(column) = numbers_of(field, view)
            && let Some(passing) = passing_numbers(test, &column)
        {
            return self.retain(rows, |row| passing.value(row));
        }
        let wanted = ValueSet::of(tests);
        if let Some(texts) = texts_of(field, view) {
            let value = |row| ColumnValue::Text(ValueKind::String, texts.value(row));
            return self.retain(rows, |row| wanted.holds(value(row)));
        }
        let passes = dictionary_of(field, view).map(|texts| {
            let holds = |text| wanted.holds(ColumnValue::Text(ValueKind::String, text));
            (
                texts,
                texts.values().iter().map(|text| text.is_some_and(holds)).collect::<Vec<bool>>(),
            )
        });
        let mut by_resource = vec![None; view.resource().map_or(0, |resources| resources.texts())];
        let mut resource_holds = |row: usize| {
            let resources = view.resource()?;
            let code = resources.code(row)?;
            let json = resources.values().value(code);
            let is_any = || resource_value_passes(keys, json, |value| wanted.holds_owned(value));
            Some(*by_resource[code].get_or_insert_with(is_any))
        };
        let attributes = AttributeReader::new(keys.iter().map(String::as_str), view);
        self.retain(rows, |row| {
            if let Some((texts, passes)) = &passes
                && let Some(code) = texts.code(row)
            {
                return passes[code];
            }
            let own = if matches!(field, Field::Resource(_)) { None } else { attributes.get(row) };
            match own {
                Some(value) => wanted.holds(value),
                None => {
                    !matches!(field, Field::Attribute(_)) && resource_holds(row).unwrap_or(false)
                }
            }
        })
    }

    /// The rows with a value in any part of the record that passes one of the tests.
    fn select_anywhere(
        &self,
        keys: &[String],
        tests: &[&FieldTest],
        mut rows: Vec<u32>,
    ) -> Vec<u32> {
        let mut found = Vec::new();
        let may_hold = |place: &Field| match place {
            Field::Within(within, _) => WithinReader::new(*within, keys, self.view).is_some(),
            _ => true,
        };
        let places: Vec<Field> = places_of(keys).filter(may_hold).collect();
        if let [place] = places.as_slice() {
            return self.select_attribute(place, tests, rows);
        }
        for place in places {
            let hits = self.select_attribute(&place, tests, rows.clone());
            rows = without(rows, &hits);
            found.extend(hits);
        }
        found.sort_unstable();
        found
    }

    /// The rows for which a test holds. The loop does not branch on the results, because they are
    /// not predictable.
    fn retain(&self, mut rows: Vec<u32>, mut holds: impl FnMut(usize) -> bool) -> Vec<u32> {
        let mut count = 0;
        for start in (0..rows.len()).step_by(ROWS_BETWEEN_CHECKS) {
            if (self.cancelled)() {
                break;
            }
            for at in start..rows.len().min(start + ROWS_BETWEEN_CHECKS) {
                let row = rows[at];
                rows[count] = row;
                count += usize::from(holds(row as usize));
            }
        }
        rows.truncate(count);
        rows
    }
}

/// Removes the rows in `removed` from `rows`. Both are ascending.
pub fn without(mut rows: Vec<u32>, removed: &[u32]) -> Vec<u32> {
    // Like `Selection::retain`, the loop does not branch on what it finds.
    let mut count = 0;
    let mut at = 0;
    let mut next_removed = 0;
    while let (Some(&row), Some(&other)) = (rows.get(at), removed.get(next_removed)) {
        rows[count] = row;
        count += usize::from(row < other);
        at += usize::from(row <= other);
        next_removed += usize::from(other < row);
    }
    rows.drain(count..at);
    rows
}

/// The dictionary column that alone determines a field for all rows with a value in it.
fn dictionary_of<'a>(field: &Field, view: &RecordsView<'a>) -> Option<DictionaryView<'a>> {
    match field {
        Field::Service => view.services(),
        Field::LineForm => view.line_forms(),
        Field::SeverityText => view.severity_texts(),
        // The first key that a row has determines the value.
        Field::Attribute(keys) | Field::Any(keys) => {
            let first = keys.first()?;
            view.attribute_columns().iter().find(|column| column.key == first)?.dictionary()
        }
        _ => None,
    }
}

/// The column without a dictionary that has the value of a field for every row.
fn texts_of<'a>(field: &Field, view: &RecordsView<'a>) -> Option<&'a StringArray> {
    let (Field::Attribute(keys) | Field::Any(keys)) = field else { return None };
    let texts: &StringArray = view.array(&attribute_column(keys.first()?))?.as_string_opt()?;
    (texts.null_count() == 0).then_some(texts)
}

/// The column of numbers that has the value of a field for every row with one.
fn numbers_of(field: &Field, view: &RecordsView<'_>) -> Option<NumberColumn> {
    let (Field::Attribute(keys) | Field::Any(keys)) = field else { return None };
    let array = view.array(&attribute_column(keys.first()?))?;
    let has_other_places = keys.len() > 1
        || view.may_have_other_attributes()
        || matches!(field, Field::Any(_)) && view.resource().is_some();
    (array.null_count() == 0 || !has_other_places).then(|| NumberColumn::of(array))?
}

/// For each text of a dictionary, whether it passes the test.
fn passing(texts: DictionaryView<'_>, field: &Field, test: &FieldTest) -> Vec<bool> {
    let holds = if *field == Field::LineForm { form_holds } else { word_holds };
    texts.values().iter().map(|text| text.is_some_and(|text| holds(test, text))).collect()
}
