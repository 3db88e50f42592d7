//! Defines the conditions on records: the tree that a query is parsed to. It is evaluated in the
//! same way on records in memory and in shards. Indexes narrow the candidates. The columns decide,
//! unless the summary or the outliers of a shard have the exact result.

mod alternatives;
mod attributes;
mod body_search;
mod derived;
mod durations;
mod evaluate;
mod every_value;
mod facet;
pub mod failure;
mod id_set;
mod id_test;
mod id_values;
mod id_words;
mod literal;
mod matched_texts;
mod number_test;
mod outside_keys;
pub mod pasted_ids;
mod ranges;
mod reader;
mod record_filter;
mod record_set;
mod required_columns;
mod required_terms;
mod scalar_test;
mod select;
mod table_column;
mod texts;
mod value_set;
mod value_test;
mod whole_matches;
mod wildcard;
mod wire;
mod within;
mod word_search;

use std::collections::BTreeMap;
use std::sync::Arc;

use regex::Regex;
use serde::{Deserialize, Serialize};

use crate::conventions::duration_keys;
use crate::field_stats::FieldCounts;
use crate::labels::Derived;
use crate::{
    ColumnValue, IdHash, Record, RecordField, RecordsView, Severity, Signal, SpanKind, StatusCode,
    UnixNanos, Within, attribute_column, column, record_batches, terms_of_word,
};

pub(crate) use attributes::attribute_of;
pub use durations::{DurationReader, stated_duration};
use evaluate::{form_holds, severity_number_holds, word_holds};
pub use evaluate::{holds, resource_test_holds};
pub use facet::{Facet, FacetValues, deciding};
use failure::FailedResponse;
pub use id_test::{IdKind, IdTest};
pub use id_values::identity;
pub use id_words::{for_each_id_word, hash_of_id_word};
pub use literal::{
    Literal, byte_count, duration_ns, length_of_time, number, quantity_in, time, unit_ns,
};
pub use matched_texts::MatchedTexts;
pub use ranges::{NumberFilter, RangeMatch};
pub use reader::FieldReader;
pub use record_filter::RecordFilter;
pub use record_set::RecordSet;
pub use required_columns::{RequiredColumns, TIME_COLUMNS};
pub use select::{matching_among, matching_rows, matching_rows_of_each, without};
pub use table_column::{ColumnPredicate, RecordColumn, TableColumn, ValueType};
pub use texts::{for_each_indexed_text, for_each_text};
use value_test::value_holds;
pub use whole_matches::WholeMatches;
pub use wildcard::Wildcard;
pub use within::json_holds;
use within::places_of;

/// A test on a value.
pub type ValueTest<'t> = dyn Fn(ColumnValue<'_>) -> bool + 't;

/// A condition on a record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Predicate {
    /// Every record.
    All,
    /// All of them match.
    And(Vec<Predicate>),
    /// At least one of them matches.
    Or(Vec<Predicate>),
    /// The condition does not match.
    Not(Box<Predicate>),
    /// The record is a log, or a span.
    Signal(Signal),
    /// A test on the record's texts: body or span name, status message, event names, exception and
    /// event texts.
    Text(TextTest),
    /// A test on every value of the record. Indexes narrow it by its [`TextTest::id_word`].
    AnyValue(TextTest),
    /// A test on one field.
    Field {
        /// Which field.
        field: Field,
        /// The test for its value.
        test: FieldTest,
    },
    /// The record has the id.
    Id(IdTest),
    /// The record has an id of that kind.
    HasId(IdKind),
    /// The record has a resource with more than the names that ingest gives JSON and text logs.
    HasResource,
    /// A span without a parent.
    IsRoot,
    /// An `exception` span event, or a log of an exception: an event of that name, or with
    /// attributes that describe one.
    HasException,
    /// The record is one of these.
    Among(Arc<RecordSet>),
    /// The record stands for a request. That depends on other records, so no record matches it:
    /// the query engine adds alternatives that select the records.
    IsRequest {
        /// Only requests that failed.
        failed: bool,
    },
    /// The record states a [response that has failed](failure).
    HasFailedResponse,
}

impl Predicate {
    /// No record matches.
    pub(crate) const NOTHING: Predicate = Predicate::Or(Vec::new());

    /// Compares a field with a literal of every type that a text can have.
    pub fn compare(field: Field, comparison: Comparison, text: &str) -> Predicate {
        Predicate::Field { field, test: FieldTest::Compare(comparison, Literal::of(text)) }
    }

    /// The value of a field is below, at or above a literal. A value of another type is not.
    pub fn comparable(field: &Field, literal: &Literal) -> Predicate {
        let compare = |order| Predicate::Field {
            field: field.clone(),
            test: FieldTest::Compare(order, literal.clone()),
        };
        Predicate::Or([Comparison::Less, Comparison::GreaterOrEqual].map(compare).into())
    }

    /// The matching ones among some rows, ascending.
    pub fn select(&self, view: &RecordsView<'_>, rows: &[u32]) -> Vec<u32> {
        matching_among(self, view, rows.to_vec(), &|| false).unwrap_or_default()
    }

    /// Whether the record of a row matches. This may read the keys of all rows, so for many rows
    /// use [`Predicate::select`].
    pub fn matches(&self, view: &RecordsView<'_>, row: usize) -> bool {
        evaluate::holds(self, view, row)
    }

    /// Whether each of some records of one signal matches.
    pub fn matches_each(&self, records: &[Record]) -> Vec<bool> {
        let mut matches = vec![false; records.len()];
        for (signal, batch) in record_batches(records) {
            let rows = matching_rows(self, &RecordsView::new(signal, &batch), &|| false);
            rows.into_iter().flatten().for_each(|row| matches[row as usize] = true);
        }
        matches
    }

    /// Hashes of ids of which every matching record has at least one; `None` if records without an
    /// id may match.
    pub fn required_keys(&self) -> Option<Vec<IdHash>> {
        match self {
            Predicate::Id(test) => Some(test.keys()),
            Predicate::And(all) => all.iter().find_map(Predicate::required_keys),
            Predicate::Or(any) => {
                Some(any.iter().map(Predicate::required_keys).collect::<Option<Vec<_>>>()?.concat())
            }
            _ => None,
        }
    }

    /// The column that alone determines the result, and the test for its values, for records whose
    /// attributes have separate columns. Rows without a value do not match.
    pub fn as_column_filter(&self) -> Option<(String, Box<ValueTest<'_>>)> {
        let Predicate::Field { field, test } = self else { return None };
        let name = match field {
            Field::Service => column::SERVICE_NAME.to_owned(),
            Field::Name => column::NAME.to_owned(),
            Field::EventName => column::EVENT_NAME.to_owned(),
            Field::SeverityText => column::SEVERITY_TEXT.to_owned(),
            Field::LineForm => {
                let holds = move |form: ColumnValue<'_>| form_holds(test, &form.text());
                return Some((column::LINE_FORM.to_owned(), Box::new(holds)));
            }
            Field::Attribute(keys) => match keys.as_slice() {
                [key] => attribute_column(key),
                _ => return None,
            },
            Field::Status => {
                return Some(decided_by_number(column::STATUS_CODE, |code| {
                    word_holds(test, StatusCode(code).name())
                }));
            }
            Field::SpanKind => {
                return Some(decided_by_number(column::KIND, |kind| {
                    word_holds(test, SpanKind(kind).name())
                }));
            }
            Field::Severity if severity_number_holds(test, Severity::default()).is_some() => {
                let of_number = |number| {
                    u8::try_from(number)
                        .ok()
                        .and_then(|number| severity_number_holds(test, Severity(number)))
                };
                return Some(decided_by_number(column::SEVERITY_NUMBER, move |number| {
                    of_number(number).unwrap_or(false)
                }));
            }
            Field::Within(Within::Scope, keys) => {
                let holds = move |json: ColumnValue<'_>| {
                    json_holds(Within::Scope, keys, &[test], &json.text())
                };
                return Some((column::SCOPE.to_owned(), Box::new(holds)));
            }
            _ => return None,
        };
        Some((name, Box::new(move |value| value_holds(test, value))))
    }

    /// An equivalent predicate for records of one signal that have only these fields: conditions on
    /// other attributes are removed.
    pub fn simplify_for(&self, fields: &FieldCounts) -> Predicate {
        let has = |known: &BTreeMap<String, _>, keys: &[String]| {
            keys.iter().any(|key| known.contains_key(key))
        };
        let all = |predicates: &[Predicate]| {
            predicates.iter().map(|inner| inner.simplify_for(fields)).collect()
        };
        let are_spans = || fields.columns.contains_key(column::DURATION);
        let may_state_duration =
            || fields.more || duration_keys().any(|key| fields.attributes.contains_key(key));
        match self {
            Predicate::Signal(Signal::Logs) if are_spans() => Predicate::NOTHING,
            Predicate::Field { field: Field::Derived(Derived::Route), .. } if are_spans() => {
                Predicate::NOTHING
            }
            Predicate::Field { field: Field::Duration, test: FieldTest::Exists } if are_spans() => {
                Predicate::Signal(Signal::Spans)
            }
            Predicate::Field { field: Field::Duration, .. }
                if !are_spans() && !may_state_duration() =>
            {
                Predicate::NOTHING
            }
            Predicate::And(inner) => {
                let all: Vec<Predicate> = all(inner);
                if all.iter().any(Predicate::is_nothing) {
                    Predicate::NOTHING
                } else {
                    Predicate::And(all)
                }
            }
            Predicate::Or(inner) => {
                let mut any: Vec<Predicate> = all(inner);
                any.retain(|inner| !inner.is_nothing());
                if let [_] = any.as_slice() { any.remove(0) } else { Predicate::Or(any) }
            }
            Predicate::IsRequest { .. } => Predicate::NOTHING,
            Predicate::HasFailedResponse if !fields.more => {
                match FailedResponse::candidates().simplify_for(fields) {
                    none if none.is_nothing() => none,
                    candidates => Predicate::And(vec![candidates, Predicate::HasFailedResponse]),
                }
            }
            Predicate::Not(inner) => Predicate::Not(Box::new(inner.simplify_for(fields))),
            Predicate::Field { field: Field::Anywhere(keys), test } => {
                let place = |field| Predicate::Field { field, test: test.clone() };
                Predicate::Or(places_of(keys).map(place).collect()).simplify_for(fields)
            }
            Predicate::Field { field: Field::OfPlainLog(field), test } => {
                let inner = Predicate::Field { field: (**field).clone(), test: test.clone() };
                let is_absent = are_spans() || inner.simplify_for(fields).is_nothing();
                if is_absent { Predicate::NOTHING } else { self.clone() }
            }
            Predicate::Field { field: Field::Path(field), test: FieldTest::Exists } => {
                let whole = Predicate::Field { field: (**field).clone(), test: FieldTest::Exists };
                whole.simplify_for(fields)
            }
            Predicate::Field { field: Field::Within(within, keys), test }
                if !fields.may_hold_within(*within, keys, matches!(test, FieldTest::Exists)) =>
            {
                Predicate::NOTHING
            }
            Predicate::Field {
                field: Field::Any(keys) | Field::Attribute(keys) | Field::Resource(keys),
                test,
            } if !fields.may_pass(keys, test.needs_text()) => Predicate::NOTHING,
            Predicate::Field {
                field: field @ (Field::Any(keys) | Field::Attribute(keys)),
                test,
            } if !fields.more
                && (matches!(field, Field::Attribute(_)) || !has(&fields.resource, keys)) =>
            {
                let known = keys.iter().filter(|key| fields.attributes.contains_key(*key));
                match Vec::from_iter(known.cloned()) {
                    none if none.is_empty() => Predicate::NOTHING,
                    known => {
                        Predicate::Field { field: Field::Attribute(known), test: test.clone() }
                    }
                }
            }
            other => other.clone(),
        }
    }

    /// Whether it is [`Predicate::NOTHING`].
    pub fn is_nothing(&self) -> bool {
        matches!(self, Predicate::Or(none) if none.is_empty())
    }

    /// Terms that every matching record has in its texts.
    pub fn required_words(&self) -> Vec<&str> {
        match self {
            Predicate::Text(test) => {
                test.whole_words().iter().flat_map(|word| terms_of_word(word)).collect()
            }
            Predicate::And(all) => all.iter().flat_map(Predicate::required_words).collect(),
            _ => Vec::new(),
        }
    }

    /// Whether one of the tests within `AND`, `OR` and `NOT` is a wanted one.
    pub fn has_test(&self, is_wanted: fn(&Predicate) -> bool) -> bool {
        match self {
            Predicate::And(all) | Predicate::Or(all) => all.iter().any(|it| it.has_test(is_wanted)),
            Predicate::Not(inner) => inner.has_test(is_wanted),
            test => is_wanted(test),
        }
    }

    /// The conditions that must all hold.
    pub fn conditions(&self) -> Vec<&Predicate> {
        match self {
            Predicate::And(all) => all.iter().flat_map(Predicate::conditions).collect(),
            Predicate::All => Vec::new(),
            other => vec![other],
        }
    }

    /// Whether it searches messages or lines, which costs more than a test of a field.
    pub fn searches_text(&self) -> bool {
        self.has_test(|test| {
            matches!(
                test,
                Predicate::Text(_)
                    | Predicate::AnyValue(_)
                    | Predicate::Field {
                        field: Field::Body | Field::Message | Field::EventMessage | Field::AppLine,
                        ..
                    }
            )
        })
    }

    /// Whether it has `is:request` or `is:failed`.
    pub fn tests_request(&self) -> bool {
        self.has_test(|test| matches!(test, Predicate::IsRequest { .. }))
    }

    /// Whether it tests values within records.
    pub fn looks_within(&self) -> bool {
        self.has_test(|test| {
            matches!(test, Predicate::Field { field: Field::Within(..) | Field::Anywhere(_), .. })
        })
    }

    /// Whether a record between two times may match, judging by its time alone.
    pub fn may_match_between(&self, time_min: UnixNanos, time_max: UnixNanos) -> bool {
        match self {
            Predicate::And(all) => {
                all.iter().all(|inner| inner.may_match_between(time_min, time_max))
            }
            Predicate::Or(any) => {
                any.iter().any(|inner| inner.may_match_between(time_min, time_max))
            }
            Predicate::Among(records) => records.has_time_between(time_min, time_max),
            Predicate::Field {
                field: Field::Time,
                test: FieldTest::Compare(comparison, Literal { time: Some(time), .. }),
            } => match comparison {
                Comparison::Equal => (time_min..=time_max).contains(time),
                Comparison::Greater | Comparison::GreaterOrEqual => {
                    comparison.matches(time_max.cmp(time))
                }
                Comparison::Less | Comparison::LessOrEqual => {
                    comparison.matches(time_min.cmp(time))
                }
            },
            _ => true,
        }
    }
}

/// A test on text, with words as [`crate::words_lowercase`] returns them. In a script
/// without blanks, they also match within a longer word.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum TextTest {
    /// A word, in lower case.
    Word(String),
    /// A word with this prefix, in lower case.
    Prefix(String),
    /// These words in sequence, in lower case.
    Phrase(Vec<String>),
    /// A regular expression, searched only in the body or the span name.
    Regex(#[serde(with = "wire::pattern")] Regex),
    /// These words in sequence, in lower case. The last one is the beginning of a word.
    PhrasePrefix(Vec<String>),
    /// Text with stars, as a regular expression. It is searched in the same texts as words.
    Stars(#[serde(with = "wire::pattern")] Regex),
}

impl TextTest {
    /// The whole words that each matching text has.
    fn whole_words(&self) -> &[String] {
        match self {
            TextTest::Word(word) => std::slice::from_ref(word),
            TextTest::Phrase(words) => words,
            TextTest::PhrasePrefix(words) => &words[..words.len().saturating_sub(1)],
            TextTest::Prefix(_) | TextTest::Regex(_) | TextTest::Stars(_) => &[],
        }
    }
}

/// The location of a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Field {
    /// Event time of a log, start of a span.
    Time,
    /// `service.name`.
    Service,
    /// Severity of a log.
    Severity,
    /// The body of a log. A test of words also finds those of its message.
    Body,
    /// The [message](crate::message) of a log. A test also passes if the body passes it.
    Message,
    /// The [event message](crate::message) of a log without a body.
    EventMessage,
    /// The column [`column::APP_LINE`].
    AppLine,
    /// The [form](crate::line_forms) of a line. A test passes if one of its words does.
    LineForm,
    /// The level of a log as its sender wrote it.
    SeverityText,
    /// Name of a span.
    Name,
    /// The label, the target or the statement pattern.
    Derived(Derived),
    /// In nanoseconds: the duration of a span, or the one that a log states in an attribute such as
    /// `duration_ms`.
    Duration,
    /// Status of a span: `unset`, `ok`, `error`.
    Status,
    /// Text of a span's status.
    StatusMessage,
    /// Role of a span: `server`, `client` and so on.
    SpanKind,
    /// Event name of a log.
    EventName,
    /// The first of these keys that the record's attributes have, otherwise the resource's.
    Any(Vec<String>),
    /// The first of these keys that the record's attributes have.
    Attribute(Vec<String>),
    /// The first of these keys that the resource has.
    Resource(Vec<String>),
    /// Every value under one of these keys within another part of the record.
    Within(Within, Vec<String>),
    /// The value of [`Field::Any`], and every value that [`Field::Within`] finds in any part: one
    /// match is enough.
    Anywhere(Vec<String>),
    /// `log` or `span`.
    Signal,
    /// An id of this kind as text, or the id in the attribute with this key. [`Predicate::Id`]
    /// finds all spellings of an id.
    Id(IdKind, Option<String>),
    /// A field of the logs without [`Predicate::HasResource`]: those that were sent as JSON or as
    /// text.
    OfPlainLog(Box<Field>),
    /// The value of [`Field::Anywhere`] [without its query](crate::conventions::without_query).
    /// Conditions use [`FieldTest::OfPath`], which indexes narrow.
    Path(Box<Field>),
}

impl Field {
    /// The keys of an attribute.
    pub fn keys(&self) -> Option<&[String]> {
        match self {
            Field::Any(keys)
            | Field::Attribute(keys)
            | Field::Resource(keys)
            | Field::Within(_, keys)
            | Field::Anywhere(keys) => Some(keys),
            _ => None,
        }
    }

    /// Whether every record of the signal has a value.
    pub fn is_in_all(&self, signal: Signal) -> bool {
        match self {
            Field::Time | Field::Signal => true,
            Field::Name | Field::Duration | Field::Status | Field::SpanKind => {
                signal == Signal::Spans
            }
            _ => false,
        }
    }

    /// Whether its value is the time of a record.
    pub fn is_time(&self) -> bool {
        match self {
            Field::OfPlainLog(field) => field.is_time(),
            other => *other == Field::Time,
        }
    }

    /// The field that a column shows; none for ids, which [`Predicate::Id`] tests, and for columns
    /// that show no field.
    pub fn of_column(column: &str) -> Option<Field> {
        match RecordField::of_column(column)? {
            RecordField::Service => Some(Field::Service),
            RecordField::Severity => Some(Field::Severity),
            RecordField::EventName => Some(Field::EventName),
            RecordField::Body => Some(Field::Body),
            RecordField::Duration => Some(Field::Duration),
            RecordField::Name => Some(Field::Name),
            RecordField::SpanKind => Some(Field::SpanKind),
            RecordField::Status => Some(Field::Status),
            RecordField::StatusMessage => Some(Field::StatusMessage),
            RecordField::TraceId | RecordField::SpanId | RecordField::RequestId => None,
        }
    }
}

/// A test on a field. An absent field never matches; negation is [`Predicate::Not`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FieldTest {
    /// Present.
    Exists,
    /// Compared by the field's own type: numbers as numbers, text as text.
    Compare(Comparison, Literal),
    /// Matches the whole text.
    Wildcard(Wildcard),
    /// Matches a part of the text.
    Regex(#[serde(with = "wire::pattern")] Regex),
    /// Tested by words.
    Text(TextTest),
    /// The value passes as a whole, or [without its query](crate::conventions::without_query).
    OfPath(Box<FieldTest>),
}

impl FieldTest {
    /// Whether the value of an attribute passes it.
    pub fn passes(&self, value: &crate::Value) -> bool {
        value_test::owned_value_holds(self, value)
    }

    /// Whether a log passes it as a test of its level, by the number of that level alone.
    pub fn passes_level(&self, severity: crate::Severity) -> bool {
        evaluate::severity_number_holds(self, severity).unwrap_or(false)
    }

    /// The same test for whole values only.
    pub fn of_whole(&self) -> &FieldTest {
        match self {
            FieldTest::OfPath(test) => test,
            other => other,
        }
    }

    /// Whether no number passes it.
    fn needs_text(&self) -> bool {
        matches!(self, FieldTest::Compare(_, literal) if literal.number.is_none())
    }
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Comparison {
    /// `:` and `=`
    Equal,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
}

impl Comparison {
    /// Whether the operator accepts this order of the field's value and the literal.
    #[inline]
    pub fn matches(self, order: std::cmp::Ordering) -> bool {
        match self {
            Comparison::Equal => order.is_eq(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
        }
    }
}

/// A numeric column that determines the result.
fn decided_by_number<'t>(
    name: &str,
    passes: impl Fn(i32) -> bool + 't,
) -> (String, Box<ValueTest<'t>>) {
    let test = move |value: ColumnValue<'_>| matches!(value, ColumnValue::Int(number) if i32::try_from(number).is_ok_and(&passes));
    (name.to_owned(), Box::new(test))
}
