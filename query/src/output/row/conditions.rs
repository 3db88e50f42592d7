//! Finds the entries of a record because of which a query matches it.
//!
//! A *condition* is a test of the query that is not negated. A negated one holds because something
//! is absent, so a row has nothing to show for it.

use needle_api::record::Record;
use needle_storage::model::conventions::{STATEMENT, STATUS, duration_keys};
use needle_storage::model::labels::Derived;
use needle_storage::model::{
    CanonicalId, ORIGINAL_KEY, SpanId, Value, Within, for_each_member, has_members,
};
use needle_storage::predicate::{Field, FieldTest, IdKind, IdTest, Predicate};

use super::entries::{Entries, Entry, Source};
use super::text_search::TextSearch;
use crate::language::TARGET;

/// A test of a query, as a row looks for it.
#[derive(Clone, Debug)]
pub(super) enum Condition {
    /// Words or a pattern, somewhere in the record.
    Text { search: TextSearch, scope: TextScope },
    /// A test of the values under some keys.
    Keyed { keys: Vec<String>, test: FieldTest, search: Option<TextSearch> },
    /// An id in any spelling.
    Id(IdTest),
}

/// The texts that a search covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TextScope {
    /// The message, or one field that is no attribute.
    Message,
    /// The message, the line and the events.
    Line,
    /// Every value.
    All,
}

/// The conditions of a predicate.
pub(super) fn of(predicate: &Predicate) -> Vec<Condition> {
    let mut conditions = Vec::new();
    collect(predicate, false, &mut conditions);
    conditions
}

fn collect(predicate: &Predicate, is_negated: bool, conditions: &mut Vec<Condition>) {
    let text = |test, scope| Some(Condition::Text { search: TextSearch::of(test)?, scope });
    let condition = match predicate {
        Predicate::And(inner) | Predicate::Or(inner) => {
            return inner.iter().for_each(|inner| collect(inner, is_negated, conditions));
        }
        Predicate::Not(inner) => return collect(inner, !is_negated, conditions),
        _ if is_negated => None,
        Predicate::Text(test) => text(test, TextScope::Line),
        Predicate::AnyValue(test) => text(test, TextScope::All),
        Predicate::Field { field, test } => of_field(field, test),
        Predicate::Id(test) => Some(Condition::Id(test.clone())),
        Predicate::HasId(kind) => Some(keyed(keys_of_ids(*kind), &FieldTest::Exists)),
        Predicate::IsRequest { failed: true } => Some(keyed(STATUS.keys(), &FieldTest::Exists)),
        _ => None,
    };
    conditions.extend(condition);
}

/// The condition of a test on a field; none if every row shows that field.
fn of_field(field: &Field, test: &FieldTest) -> Option<Condition> {
    let in_message = || {
        let search = TextSearch::of_field(test)?;
        Some(Condition::Text { search, scope: TextScope::Message })
    };
    match field {
        Field::Time | Field::Service | Field::Severity | Field::SeverityText => None,
        Field::Signal | Field::LineForm | Field::Derived(Derived::Route) => None,
        Field::Body | Field::Message | Field::Name | Field::Derived(Derived::Label) => in_message(),
        Field::AppLine | Field::EventMessage => {
            Some(Condition::Text { search: TextSearch::of_field(test)?, scope: TextScope::Line })
        }
        Field::Attribute(keys) if keys == &[ORIGINAL_KEY] => of_field(&Field::AppLine, test),
        Field::Derived(Derived::Target) => Some(keyed([TARGET], test)),
        Field::Derived(Derived::StatementPattern) => {
            Some(keyed(STATEMENT.keys(), &FieldTest::Exists))
        }
        Field::Duration => Some(keyed(duration_keys(), &FieldTest::Exists)),
        Field::Status => Some(keyed(["status"], test)),
        Field::StatusMessage => Some(keyed(["error"], test)),
        Field::SpanKind => Some(keyed(["span.kind"], test)),
        Field::EventName => Some(keyed(["event.name"], test)),
        Field::Id(kind, _) => Some(keyed(keys_of_ids(*kind), test)),
        Field::Path(field) | Field::OfPlainLog(field) => of_field(field, test),
        Field::Any(keys)
        | Field::Attribute(keys)
        | Field::Resource(keys)
        | Field::Anywhere(keys)
        | Field::Within(Within::Members | Within::Scope | Within::Events | Within::Links, keys) => {
            Some(keyed(keys.iter().map(String::as_str), test))
        }
    }
}

fn keyed<'k>(keys: impl IntoIterator<Item = &'k str>, test: &FieldTest) -> Condition {
    // A comparison is about the whole value, and a pattern about a part of it.
    let is_compared = matches!(test.of_whole(), FieldTest::Compare(..));
    Condition::Keyed {
        keys: keys.into_iter().map(str::to_owned).collect(),
        test: test.clone(),
        search: TextSearch::of_field(test).filter(|_| !is_compared),
    }
}

fn keys_of_ids(kind: IdKind) -> Vec<&'static str> {
    match kind {
        IdKind::Any => vec!["request_id", "trace_id", "span_id"],
        IdKind::Request => vec!["request_id"],
        IdKind::Trace => vec!["trace_id"],
        IdKind::Span => vec!["span_id"],
    }
}

impl Condition {
    /// Its search, if it is one for a text that may stand anywhere in a line.
    pub(super) fn search_of_lines(&self) -> Option<&TextSearch> {
        match self {
            Condition::Text { search, scope: TextScope::Line | TextScope::All } => Some(search),
            _ => None,
        }
    }

    /// Marks the entries that fulfil it.
    pub(super) fn mark(&self, entries: &mut Entries, record: &Record) {
        match self {
            Condition::Text { search, scope } => mark_text(search, *scope, entries, record),
            Condition::Keyed { keys, test, search } => {
                mark_keyed(keys, test, search.as_ref(), entries, record);
            }
            Condition::Id(test) => mark_id(test, entries, record),
        }
    }
}

fn mark_text(search: &TextSearch, scope: TextScope, entries: &mut Entries, record: &Record) {
    let mark = |entry: &mut Entry| {
        let places = search.places(&entry.text);
        let is_found = !places.is_empty();
        if is_found {
            entry.mark(places);
        }
        is_found
    };

    // The fields of a line are a part of it, so each one that the row shows can be the reason. A
    // stack trace would only repeat the error before it.
    let mut is_shown = mark(&mut entries.message);
    if scope != TextScope::Message {
        for entry in entries.fields.iter_mut().filter(|entry| entry.kind.is_some()) {
            if !is_shown || !entry.text.contains('\n') {
                is_shown |= mark(entry);
            }
        }
        let columns = [Some(&record.service), record.severity.as_ref()];
        is_shown |= columns.into_iter().flatten().any(|text| search.is_in(text));
    }
    if is_shown {
        return;
    }

    // The keys of a line are words, too.
    let has_key =
        |entry: &&mut Entry| entry.source == Source::Attribute && search.is_in(&entry.key);
    let is_line = scope != TextScope::Message && record.name.is_none();
    if let Some(entry) = entries.fields.iter_mut().find(has_key).filter(|_| is_line) {
        return entry.mark(Vec::new());
    }

    // The original line has the envelope, and is the longest of all reasons.
    entries.add_hidden(record);
    let is_searched =
        |entry: &&mut Entry| scope == TextScope::All || entry.source != Source::Origin;
    let (originals, others): (Vec<_>, Vec<_>) =
        entries.fields.iter_mut().filter(is_searched).partition(|it| it.key == ORIGINAL_KEY);
    for entry in others.into_iter().chain(originals) {
        if mark(entry) {
            return;
        }
    }
}

fn mark_keyed(
    keys: &[String],
    test: &FieldTest,
    search: Option<&TextSearch>,
    entries: &mut Entries,
    record: &Record,
) {
    let is_presence = matches!(test, FieldTest::Exists);
    let is_member = |object: &str, key: &str| {
        key.strip_prefix(object).is_some_and(|rest| rest.starts_with('.'))
    };
    // An object is present if one of its members is an attribute.
    let passes = |key: &str, value: &Value| {
        let is_named = |own: &String| own == key || is_presence && is_member(own, key);
        keys.iter().any(is_named) && test.passes(value)
    };

    // A member of a list or an object gets an entry of its own.
    entries.add_hidden(record);
    let mut found = entries.fields.iter().position(|entry| passes(&entry.key, &entry.value));
    if found.is_none() {
        let mut member = None;
        for entry in entries.fields.iter().filter(|entry| has_members(entry.value.kind())) {
            for_each_member(&entry.key, &entry.value, &mut |path, value| {
                if member.is_none() && passes(path, value) {
                    member = Some(Entry::new(path, value.clone(), entry.source));
                }
            });
        }
        found = member.is_some().then_some(entries.fields.len());
        entries.fields.extend(member);
    }

    let Some(entry) = found.map(|at| &mut entries.fields[at]) else { return };
    let mut places = search.map(|search| search.places(&entry.text)).unwrap_or_default();
    if places.is_empty() && !is_presence {
        places.push(0..entry.text.len());
    }
    entry.mark(places);
}

fn mark_id(test: &IdTest, entries: &mut Entries, record: &Record) {
    let is_wanted = |id: &str| {
        // A trace id of 64 bits is the low half of a whole one.
        let low_half = id.get(16..).filter(|_| id.len() == 32);
        let mut readings = [Some(id), low_half].into_iter().flatten().filter_map(CanonicalId::of);
        readings.any(|id| test.ids.contains(&id))
            || SpanId::from_hex(id).is_some_and(|span| test.spans.contains(&span))
    };
    entries.add_hidden(record);
    let mut ids = entries.fields.iter_mut().filter(|entry| entry.source == Source::Id);
    let Some(entry) = ids.find(|entry| is_wanted(&entry.text)) else { return };

    let whole = 0..entry.text.len();
    match entries.message.text.find(&entry.text) {
        Some(start) => entries.message.marks.push(start..start + whole.end),
        None => entry.mark(vec![whole]),
    }
}
