//! Suggests another query when a search without steps finds nothing.
//!
//! A *probe* is a search for another query. Probes may cost far more than the answer, so the client
//! has to ask for them, unless there are few records. Each probe also has a bound.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use needle_api::Term;
use needle_sql::steps::RecordPage;
use needle_storage::Search;
use needle_storage::predicate::{Predicate, RecordSet};

use super::selection::Selection;
use crate::language::{
    LABEL, Query, STATEMENT_PATTERN, TARGET, describe, is_field_name, listed, regex_text,
};
use crate::limits::{
    ACROSS_PROBE_CHECKS_MAX, ACROSS_RECORDS_MAX, ACROSS_TERMS_MAX, PROBED_RECORDS_MAX,
};

/// The fields that name where a record comes from. Words do not search them. `instance` stands
/// as its own keys, because that name would read those of the pod and the host again.
const SOURCE_FIELDS: [&str; 8] = [
    "service",
    "pod",
    "host",
    "service.instance.id",
    "resource.instance",
    "attr.instance",
    "container",
    "namespace",
];
/// The first words of a query that are tried as their values.
const NAME_WORDS_MAX: usize = 2;
const ONLY_FAILED: &str = "no record is an error, but requests have failed";

impl Selection {
    /// The note with the suggestion.
    pub(super) fn suggestion(&self, is_requested: bool) -> Option<String> {
        let is_few = self.context.snapshot.has_at_most(PROBED_RECORDS_MAX);
        let on_names = || self.note_on_name().or_else(|| self.note_on_label());
        let on_texts = || on_names().or_else(|| self.note_on_statement());
        let on_errors = || self.note_on_failed_requests();
        let probe = || on_errors().or_else(on_texts).or_else(|| self.note_across_records());
        (is_requested || is_few).then(probe).flatten().or_else(|| self.note_on_values(is_few))
    }

    /// Suggests `*:/cart` for a first word `/cart` that finds some records. Without a probe, the
    /// note has no proof.
    pub(super) fn note_on_path(&self, is_requested: bool) -> Option<String> {
        let text = self.query.translated_text().trim_start();
        let path = text.split_whitespace().next().filter(|_| !self.query.has_steps())?;
        // A regular expression also ends with a slash, but has no other one.
        let is_expression = path.ends_with('/') && path.matches('/').count() <= 2;
        (path.starts_with('/') && !is_expression).then_some(())?;
        let others = format!("path:{} -{path}", listed(path));
        let reason = match is_requested || self.context.snapshot.has_at_most(PROBED_RECORDS_MAX) {
            true => self.is_found(&others).then_some("but more records have this path")?,
            false => "and more records may have this path",
        };
        Some(format!("words search messages and lines, {reason}: try `*:{text}`"))
    }

    /// Suggests `is:failed` for `has:error`. An access line with a status of 5xx has no level.
    fn note_on_failed_requests(&self) -> Option<String> {
        let text = self.query.translated_text();
        let terms = describe(text, None).clauses.into_iter().next()?.terms;
        let is_on_errors = |term: &&Term| !term.negated && text[term.range()].contains("has:error");
        let range = terms.iter().find(is_on_errors)?.range();
        let query = format!("{}is:failed{}", &text[..range.start], &text[range.end..]);
        self.is_found(&query).then(|| format!("{ONLY_FAILED}: try `{query}`"))
    }

    /// The same for an empty list of errors. It offers no query, because a client would apply that
    /// to the list.
    pub(super) fn note_beside_errors(&self) -> Option<String> {
        let text = self.query.translated_text().trim();
        let failed = format!("({}) is:failed", if text.is_empty() { "*" } else { text });
        self.is_found(&failed)
            .then(|| format!("{ONLY_FAILED}: a search of the records for is:failed finds them"))
    }

    /// Suggests `*:a` for the word `a`. Few records are probed, and for more the note has no proof.
    fn note_on_values(&self, is_few: bool) -> Option<String> {
        let text = self.query.translated_text();
        let terms = describe(text, None).clauses.into_iter().next()?.terms;
        let words = terms.iter().filter(|term| term.field.is_none() && !term.negated);
        let mut query = text.to_owned();
        for word in words.rev().filter(|word| text[word.range()].contains(char::is_alphanumeric)) {
            query.insert_str(word.start, "*:");
        }
        if query == text || terms.len() > ACROSS_TERMS_MAX {
            return None;
        }
        let reason = match is_few {
            true => self.is_found(&query).then_some("but another field has this text")?,
            false => "and another field may have this text",
        };
        Some(format!("words search messages and lines, {reason}: try `{query}`"))
    }

    /// Suggests `pod:a` for the word `a`.
    fn note_on_name(&self) -> Option<String> {
        let text = self.query.translated_text();
        let terms = describe(text, None).clauses.into_iter().next()?.terms;
        if terms.len() > ACROSS_TERMS_MAX {
            return None;
        }
        let words = terms.iter().filter(|term| term.field.is_none() && !term.negated);
        let with_field = |(range, field): (Range<usize>, &str)| {
            let name = text[range.clone()].trim_matches('"');
            let (before, after) = (&text[..range.start], &text[range.end..]);
            let query = format!("{before}{field}:{}{after}", listed(name));
            self.is_found(&query)
                .then(|| format!("words search messages, not the field `{field}`: try `{query}`"))
        };
        let words = words.take(NAME_WORDS_MAX).map(Term::range);
        words.flat_map(|word| SOURCE_FIELDS.map(|field| (word.clone(), field))).find_map(with_field)
    }

    /// Suggests `needle.label:"SELECT orders"` for these words, and the same for a target.
    fn note_on_label(&self) -> Option<String> {
        let text = self.query.translated_text();
        let terms = describe(text, None).clauses.into_iter().next()?.terms;
        // `pg-main:5432` looks like a field with its value.
        let is_word = |term: &&Term| term.field.as_deref().is_none_or(|name| !is_field_name(name));
        let mut words = terms.iter().filter(is_word).map(Term::range);
        let first = words.next().filter(|_| terms.len() <= ACROSS_TERMS_MAX)?;
        let end = words.next_back().map_or(first.end, |last| last.end);
        let words = text[first.start..end].trim_matches('"');
        // These probes scan. Among many records, they need a verb, a path or a port as a reason.
        let has_verb = words.bytes().take_while(u8::is_ascii_uppercase).count() >= 3;
        let is_likely = has_verb || words.contains(['/', ':']);
        (is_likely || self.context.snapshot.has_at_most(PROBED_RECORDS_MAX)).then_some(())?;
        let value = listed(words);
        [(LABEL, "labels"), (TARGET, "targets")].into_iter().find_map(|(field, what)| {
            let query = format!("{}{field}:{value}{}", &text[..first.start], &text[end..]);
            self.is_found(&query).then(|| format!("words do not search {what}: try `{query}`"))
        })
    }

    /// Suggests a search of statements for pasted SQL, whose quotes and placeholders are no words.
    fn note_on_statement(&self) -> Option<String> {
        let text = self.query.text().trim().trim_matches('…').trim();
        // A single condition such as `ms<5` is no SQL, and the probes would read every shard.
        (text.contains(['?', '%', '$', '=', '(', '<', '>']) && text.contains(' ')).then_some(())?;
        let value = regex_text(&regex::escape(text));
        [STATEMENT_PATTERN, "needle.statement"].into_iter().find_map(|field| {
            let query = format!("{field}:{value}");
            self.is_found(&query).then(|| format!("words do not search SQL: try `{query}`"))
        })
    }

    /// Suggests `a | where journey(b)` for `a b`, if these hold on different records of a request.
    fn note_across_records(&self) -> Option<String> {
        let text = self.query.translated_text();
        let clauses = describe(text, None).clauses;
        let [filter] = clauses.as_slice() else { return None };
        if filter.has_or || !(2..=ACROSS_TERMS_MAX).contains(&filter.terms.len()) {
            return None;
        }
        let groups = self.groups(filter.terms.iter().map(|term| &text[term.range()]))?;
        let related = |subject: usize| {
            let others = groups.iter().enumerate().filter(|(place, _)| *place != subject);
            others
                .map(|(_, group)| format!(" journey({})", without_parentheses(group)))
                .collect::<String>()
        };
        // The newest records of the rarest group are the most likely to have the others.
        let newest = groups.iter().map(|group| self.newest(group, ACROSS_RECORDS_MAX));
        let (rarest, records) = (0..)
            .zip(newest)
            .filter_map(|(group, records)| Some((group, records?)))
            .min_by_key(|(_, records)| records.len())?;
        self.finds(records, &format!("| where{}", related(rarest)))?.then(|| {
            format!(
                "no record matches all conditions, but different records of one request do: try \
                 `{} | where{}`",
                groups[0],
                related(0)
            )
        })
    }

    /// Joins the terms that hold on one record; none if a term holds on no record, or all on one.
    fn groups<'t>(&self, terms: impl Iterator<Item = &'t str>) -> Option<Vec<String>> {
        let mut groups: Vec<String> = Vec::new();
        for term in terms {
            self.is_found(term).then_some(())?;
            let is_together = |group: &&mut String| self.is_found(&format!("{group} {term}"));
            match groups.iter_mut().rev().find(is_together) {
                Some(group) => *group += &format!(" {term}"),
                None => groups.push(term.to_owned()),
            }
        }
        (groups.len() > 1).then_some(groups)
    }

    fn is_found(&self, query: &str) -> bool {
        self.newest(query, 1).is_some_and(|records| !records.is_empty())
    }

    /// The newest matches; none if they are expensive to find.
    fn newest(&self, query: &str, limit: usize) -> Option<RecordSet> {
        let Selection { filter, start, end, context, .. } = self.of(query)?;
        let (checks, cancelled) = (Cell::new(0), context.cancelled());
        let stops = || checks.replace(checks.get() + 1) > ACROSS_PROBE_CHECKS_MAX || cancelled();
        let search = Search { predicate: filter, start, end, ascending: false, after: None, limit };
        let found = context.snapshot.on_one_thread().search(&search, &stops).ok()?.records;
        Some(found.iter().map(|record| (record.common().record_id, record.common().time)).collect())
    }

    /// Whether one of some records passes some steps.
    fn finds(&self, records: RecordSet, steps: &str) -> Option<bool> {
        let page = RecordPage::First { limit: 1, ascending: false, after: None };
        let selection =
            Selection { filter: Predicate::Among(Arc::new(records)), ..self.of(steps)? };
        Some(!selection.collect(page).ok()?.is_empty())
    }

    /// Another query in the same time range. Its notes are not those of the answer.
    fn of(&self, query: &str) -> Option<Selection> {
        let mut context = self.context.clone();
        context.report = Default::default();
        context.select(&Query::parse(query).ok()?, self.start, self.end).ok()
    }
}

/// `a OR b` of `(a OR b)`.
fn without_parentheses(group: &str) -> &str {
    let inner = group.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    inner.filter(|inner| !inner.contains(['(', ')'])).unwrap_or(group)
}

#[cfg(test)]
mod tests {
    use needle_storage::model::{CommonFields, Log, Record, Tenant, UnixNanos, Value};

    use super::*;
    use crate::SearchRequest;
    use crate::tests::test_store::{SECOND, TestStore};

    fn log(number: u64) -> Record {
        let common = CommonFields {
            time: UnixNanos(1_792_800_000 * SECOND + number),
            service: "shop".to_owned(),
            request_ids: vec![format!("request-{:08}", number / 2)],
            ..CommonFields::default()
        };
        let body = if number.is_multiple_of(2) { "ordered" } else { "declined" };
        Record::Log(Log { common, body: Some(Value::String(body.to_owned())), ..Log::default() })
    }

    #[test]
    fn many_records_are_probed_only_on_request() {
        for (records, is_probed) in [(10, true), (PROBED_RECORDS_MAX + 2, false)] {
            let store = TestStore::of_records(&Vec::from_iter((0..records).map(log)));
            for (text, offer) in [
                ("ordered declined", "try `ordered | where journey(declined)`"),
                ("shop", "try `service:shop`"),
            ] {
                let has_offer = |suggest| {
                    let query = Query::parse(text).unwrap();
                    let request = SearchRequest { query, limit: 1, suggest, ..Default::default() };
                    let (engine, tenant) = (store.engine(), Tenant::default());
                    let answer = store.runtime.block_on(engine.search(&tenant, request)).unwrap();
                    answer.notes.iter().any(|note| note.ends_with(offer))
                };
                assert_eq!([false, true].map(has_offer), [is_probed, true], "{text} in {records}");
            }
        }
    }
}
