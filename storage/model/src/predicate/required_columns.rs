//! Determines the columns that a predicate needs.

use std::collections::BTreeSet;

use super::facet::deciding;
use super::failure::FailedResponse;
use super::within::places_of;
use super::{Comparison, Facet, Field, FieldTest, IdKind, IdTest, Predicate, TextTest};
use crate::conventions::{EXCEPTION_KEYS, keys_for_durations};
use crate::field_stats::FieldCounts;
use crate::labels::{Derived, label_keys, target_keys};
use crate::message::EVENT_MESSAGE_KEY;
use crate::{
    IdField, IdTerm, ORIGINAL_KEY, Signal, Within, attribute_key, column, is_object_of,
    is_text_attribute,
};

/// The columns with times.
pub const TIME_COLUMNS: [&str; 3] = [column::TIMESTAMP, column::START, column::ORIGINAL_TIME];

/// Columns to read: some of a signal's columns, and the separate columns of some attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequiredColumns {
    names: BTreeSet<&'static str>,
    attributes: BTreeSet<String>,
    /// Those of the attributes that are needed of logs only.
    of_logs_only: BTreeSet<String>,
    /// Keys that are searched in resources.
    resource_keys: BTreeSet<String>,
    /// Keys that are searched within other parts of a record.
    within: BTreeSet<(Within, String)>,
    /// Also attributes with searchable text.
    texts: bool,
    /// Also all other attributes.
    every_attribute: bool,
}

impl RequiredColumns {
    /// The columns that `predicate` needs.
    pub fn of(predicate: &Predicate) -> RequiredColumns {
        RequiredColumns::default().with_predicate(predicate)
    }

    /// The columns with ids.
    pub fn of_ids() -> RequiredColumns {
        RequiredColumns::default().with(&[
            column::TRACE_ID,
            column::SPAN_ID,
            column::REQUEST_ID,
            column::MORE_IDS,
            column::LINKS,
        ])
    }

    /// The columns that may contain one of these ids.
    pub fn of_terms(terms: &[IdTerm]) -> RequiredColumns {
        let mut columns = RequiredColumns::default();
        for term in terms {
            columns.add(match term.sort() {
                IdField::Span => &[column::SPAN_ID],
                IdField::Link => &[column::LINKS],
                IdField::TraceOrRequest => {
                    &[column::TRACE_ID, column::REQUEST_ID, column::MORE_IDS]
                }
            });
        }
        columns
    }

    /// The columns for headers, which have only what determines the position in a journey, and the
    /// attributes with these keys.
    pub fn of_outline(attributes: &[&str]) -> RequiredColumns {
        let columns = RequiredColumns::default().with(&[
            column::RECORD_ID,
            column::TIMESTAMP,
            column::START,
            column::ORIGINAL_TIME,
            column::TRACE_ID,
            column::SPAN_ID,
            column::PARENT_SPAN_ID,
            column::REQUEST_ID,
            column::MORE_IDS,
            column::SERVICE_NAME,
            column::RESOURCE,
            column::SCOPE,
            column::SEVERITY_NUMBER,
            column::DURATION,
            column::NAME,
            column::KIND,
            column::STATUS_CODE,
            column::LINKS,
        ]);
        columns.with_attributes(attributes)
    }

    /// Adds columns.
    pub fn with(mut self, names: &[&'static str]) -> RequiredColumns {
        self.names.extend(names);
        self
    }

    /// Adds the columns with the messages of logs.
    pub fn with_messages(mut self) -> RequiredColumns {
        self.add_field(&Field::Message);
        self
    }

    /// Adds the columns with the values of a facet.
    pub fn with_facet(mut self, facet: &Facet) -> RequiredColumns {
        if let Facet::First(fields) = facet {
            let (of_all, of_logs) = fields.split_at(deciding(fields, Signal::Spans).len());
            of_all.iter().for_each(|field| self.add_field(field));
            self.add_for_logs(|columns| of_logs.iter().for_each(|field| columns.add_field(field)));
        }
        self
    }

    /// Removes the attributes that are not needed of records of this signal.
    pub fn of_signal(mut self, signal: Signal) -> RequiredColumns {
        if signal == Signal::Spans {
            self.attributes.retain(|key| !self.of_logs_only.contains(key));
        }
        self
    }

    /// Adds attributes with these keys.
    pub fn with_attributes(mut self, keys: &[&str]) -> RequiredColumns {
        if !keys.is_empty() {
            self.add_attributes(&keys.iter().map(|key| (*key).to_owned()).collect::<Vec<_>>());
        }
        self
    }

    /// Adds the columns that a predicate needs.
    pub fn with_predicate(mut self, predicate: &Predicate) -> RequiredColumns {
        self.add_predicate(predicate);
        self
    }

    /// Adds every attribute.
    pub fn with_every_attribute(mut self) -> RequiredColumns {
        self.every_attribute = true;
        self
    }

    /// Removes columns.
    pub fn without(mut self, names: &[&'static str]) -> RequiredColumns {
        self.names.retain(|name| !names.contains(name));
        self
    }

    /// Whether this column is one of them. The place of the message comes with the body.
    pub fn contain(&self, name: &str) -> bool {
        self.names.contains(name)
            || (name == column::MESSAGE_PLACE && self.names.contains(column::BODY))
            || attribute_key(name).is_some_and(|key| self.contain_attribute(key))
            || (name == column::RESOURCE && !self.resource_keys.is_empty())
            || self.keys_within(name).is_some()
    }

    /// Whether resources are needed of records that have these fields.
    pub fn contain_resource_of<'f>(&self, fields: impl Fn() -> Option<&'f FieldCounts>) -> bool {
        let may_have = |key: &String| fields().is_none_or(|fields| fields.resource_may_have(key));
        self.names.contains(column::RESOURCE) || self.resource_keys.iter().any(may_have)
    }

    /// Whether no other columns are needed than these.
    pub fn are_among(&self, names: &[&'static str]) -> bool {
        self.clone().without(names) == RequiredColumns::default()
    }

    /// For a column that is needed only for some keys within another part of a record: that part
    /// and the keys.
    pub fn keys_within(&self, name: &str) -> Option<(Within, Vec<String>)> {
        let within = match name {
            column::SCOPE => Within::Scope,
            column::EVENTS => Within::Events,
            column::LINKS => Within::Links,
            _ => return None,
        };
        let keys = self.keys_of(within).cloned().collect::<Vec<_>>();
        (!keys.is_empty() && !self.names.contains(name)).then_some((within, keys))
    }

    /// Whether an attribute with one of these keys is needed.
    pub fn contain_attribute_of(&self, keys: &BTreeSet<String>) -> bool {
        let has_others = self.every_attribute || self.texts || !self.within.is_empty();
        !self.attributes.is_disjoint(keys) || has_others && keys.iter().any(|key| self.also(key))
    }

    /// Whether the attribute with this key is needed.
    pub fn contain_attribute(&self, key: &str) -> bool {
        self.attributes.contains(key) || self.also(key)
    }

    /// The keys of the needed attributes, or of objects with them; none if further ones are needed.
    pub fn attribute_keys(&self) -> Option<impl Iterator<Item = &String>> {
        let paths = self.keys_of(Within::Members).filter(|path| !self.attributes.contains(*path));
        (!self.every_attribute && !self.texts).then(|| self.attributes.iter().chain(paths))
    }

    /// Whether all attributes are needed.
    pub fn contain_every_attribute(&self) -> bool {
        self.every_attribute
    }

    fn also(&self, key: &str) -> bool {
        self.every_attribute
            || (self.texts && is_text_attribute(key))
            || self
                .keys_of(Within::Members)
                .any(|path| is_object_of(key, path) || is_object_of(path, key))
    }

    fn keys_of(&self, place: Within) -> impl Iterator<Item = &String> {
        self.within.iter().filter(move |(within, _)| *within == place).map(|(_, key)| key)
    }

    fn add(&mut self, names: &[&'static str]) {
        self.names.extend(names);
    }

    fn add_attributes(&mut self, keys: &[String]) {
        self.add(&[column::ATTRIBUTES, column::ATTRIBUTE_TYPES]);
        self.attributes.extend(keys.iter().cloned());
        self.of_logs_only.retain(|key| !keys.contains(key));
    }

    fn add_for_logs(&mut self, add: impl FnOnce(&mut RequiredColumns)) {
        let of_all: BTreeSet<String> = &self.attributes - &self.of_logs_only;
        add(self);
        self.of_logs_only = &self.attributes - &of_all;
    }

    /// Adds the columns that another predicate needs.
    pub(crate) fn add_predicate(&mut self, predicate: &Predicate) {
        match predicate {
            Predicate::All | Predicate::Signal(_) | Predicate::IsRequest { .. } => {}
            Predicate::And(all) | Predicate::Or(all) => {
                all.iter().for_each(|inner| self.add_predicate(inner));
            }
            Predicate::Not(inner) => self.add_predicate(inner),
            Predicate::Text(TextTest::Regex(_)) => {
                self.add(&[column::APP_LINE, column::NAME]);
                self.add_field(&Field::Message);
                self.add_attributes(&[ORIGINAL_KEY.to_owned()]);
            }
            Predicate::Text(_) => {
                self.add(&[
                    column::BODY,
                    column::APP_LINE,
                    column::NAME,
                    column::EVENT_NAME,
                    column::STATUS_MESSAGE,
                    column::EVENTS,
                ]);
                self.add_attributes(&[]);
                self.texts = true;
            }
            Predicate::AnyValue(_) => {
                self.add_predicate(&Predicate::Text(TextTest::Word(String::new())));
                self.add(&super::every_value::COLUMNS);
                self.every_attribute = true;
            }
            // The words of a body include those of its message.
            Predicate::Field {
                field: Field::Body,
                test: FieldTest::Text(_) | FieldTest::Compare(Comparison::Equal, _),
            } => self.add_field(&Field::Message),
            Predicate::Field { field, .. } => self.add_field(field),
            Predicate::Id(IdTest { kind, .. }) | Predicate::HasId(kind) => self.add(match kind {
                IdKind::Any => {
                    &[column::TRACE_ID, column::SPAN_ID, column::REQUEST_ID, column::MORE_IDS]
                }
                IdKind::Trace => &[column::TRACE_ID],
                IdKind::Request => &[column::REQUEST_ID, column::MORE_IDS],
                IdKind::Span => &[column::SPAN_ID],
            }),
            Predicate::HasResource => self.add(&[column::RESOURCE]),
            Predicate::Among(_) => self.add(&[column::RECORD_ID]),
            Predicate::IsRoot => self.add(&[column::PARENT_SPAN_ID]),
            Predicate::HasFailedResponse => {
                let methods = Vec::from_iter(FailedResponse::method_keys().map(str::to_owned));
                self.add_attributes(&Vec::from_iter(
                    FailedResponse::span_keys().map(str::to_owned),
                ));
                self.add_for_logs(|columns| columns.add_attributes(&methods));
            }
            Predicate::HasException => {
                self.add(&[column::EVENTS, column::EVENT_NAME]);
                self.add_attributes(&EXCEPTION_KEYS.map(str::to_owned));
            }
        }
    }

    fn add_field(&mut self, field: &Field) {
        match field {
            Field::Time => self.add(&TIME_COLUMNS),
            Field::Service => self.add(&[column::SERVICE_NAME]),
            Field::Severity => self.add(&[column::SEVERITY_NUMBER, column::SEVERITY_TEXT]),
            Field::Body => self.add(&[column::BODY]),
            Field::Message | Field::EventMessage => {
                self.add(&[column::BODY, column::EVENT_NAME]);
                let key = EVENT_MESSAGE_KEY.to_owned();
                self.add_for_logs(|columns| columns.add_attributes(&[key]));
            }
            Field::AppLine => self.add(&[column::APP_LINE]),
            Field::LineForm => self.add(&[column::LINE_FORM]),
            Field::SeverityText => self.add(&[column::SEVERITY_TEXT]),
            Field::Name => self.add(&[column::NAME]),
            Field::Duration => {
                self.add(&[column::DURATION]);
                let keys: Vec<String> = keys_for_durations().map(str::to_owned).collect();
                self.add_for_logs(|columns| columns.add_attributes(&keys));
            }
            Field::Derived(Derived::Route) => {
                let keys = Vec::from_iter(label_keys().map(str::to_owned));
                self.add_for_logs(|columns| columns.add_attributes(&keys));
            }
            Field::Derived(derived) => {
                self.add(&[column::NAME, column::KIND]);
                let keys: Vec<String> = match derived {
                    Derived::Target => target_keys().map(str::to_owned).collect(),
                    _ => label_keys().map(str::to_owned).collect(),
                };
                self.add_attributes(&keys);
            }
            Field::Signal => {}
            Field::Id(kind, key) => {
                self.add_predicate(&Predicate::HasId(*kind));
                key.iter().for_each(|key| self.add_attributes(std::slice::from_ref(key)));
            }
            Field::Path(field) => self.add_field(field),
            Field::OfPlainLog(field) => {
                self.add_predicate(&Predicate::HasResource);
                self.add_field(field);
            }
            Field::Status => self.add(&[column::STATUS_CODE]),
            Field::StatusMessage => self.add(&[column::STATUS_MESSAGE]),
            Field::SpanKind => self.add(&[column::KIND]),
            Field::EventName => self.add(&[column::EVENT_NAME]),
            Field::Attribute(keys) => self.add_attributes(keys),
            Field::Resource(keys) => self.resource_keys.extend(keys.iter().cloned()),
            Field::Any(keys) => {
                self.add_attributes(keys);
                self.resource_keys.extend(keys.iter().cloned());
            }
            Field::Anywhere(keys) => places_of(keys).for_each(|place| self.add_field(&place)),
            Field::Within(within, keys) => {
                if *within == Within::Members {
                    self.add_attributes(&[]);
                    self.resource_keys.extend(keys.iter().cloned());
                }
                self.within.extend(keys.iter().map(|key| (*within, key.clone())));
            }
        }
    }
}
