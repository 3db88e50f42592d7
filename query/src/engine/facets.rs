//! Answers with the fields of matching records and the values of several of them at once, for the
//! sidebar of a list.

use needle_storage::HistogramCounts;
use needle_storage::model::{Tenant, UnixNanos};

use super::QueryEngine;
use super::context::QueryContext;
use super::deadline::AskedRange;
use crate::error::QueryError;
use crate::language::{Query, describe, regex_text};
use crate::limits::{FACET_SAMPLE_RECORDS, FACETS_MAX};
use crate::output::completeness::completeness;
use crate::response::{
    FacetValues, FacetsAnswer, FacetsRequest, FieldValuesRequest, Scope, SearchRequest,
};
use crate::rollups::reader::Reader;
use crate::search::field_rollups;
use crate::search::fields::{self, ValuesPlan, named_values};
use crate::search::histogram::facet;

const STATUS: &str = "status";
/// The condition for the records whose `status` is a word.
const HAS_STATUS_WORD: &str = "kind:span OR (attr.status:* -attr.status>=0)";

impl QueryEngine {
    /// Lists the fields of matching records, and the most frequent values of some of them.
    pub async fn facets(
        &self,
        tenant: &Tenant,
        request: FacetsRequest,
    ) -> Result<FacetsAnswer, QueryError> {
        let count = request.names.len();
        if count > FACETS_MAX {
            let message = format!("names has {count} names: use at most {FACETS_MAX}");
            return Err(QueryError::Parameter(message));
        }
        let range = AskedRange::of(&request.of.query, request.of.start, request.of.end);
        self.answer_in_time("facets", tenant, range, move |it, start| it.facets(&request, start))
            .await
    }
}

impl QueryContext {
    fn facets(
        &self,
        request: &FacetsRequest,
        start: Option<UnixNanos>,
    ) -> Result<FacetsAnswer, QueryError> {
        let scope = Scope { start, ..request.of.clone() };
        let (snapshot, predicate) =
            self.select(&scope.query, start, scope.end)?.derived_without_deadline();
        let cancelled = self.cancelled();
        let reader = Reader::new(&snapshot, &cancelled, (start, scope.end));
        let (counts, coverage) = field_rollups::fields(&reader, &predicate)?;
        let known = fields::answer(counts, &coverage);

        let mut names = request.names.clone();
        if !request.find.is_empty() {
            needle_api::add_new(&mut names, self.fields_with_text(&scope, &request.find)?);
        }

        // A name that cannot be counted must not take the other fields from the sidebar.
        let mut answer = FacetsAnswer {
            fields: fields::with_short_names(known.fields),
            more: known.more,
            completeness: known.completeness,
            ..FacetsAnswer::default()
        };
        for name in names {
            if let Err(error) = facet(&scope.query, &name) {
                answer.notes.push(error.to_string());
                continue;
            }
            let of = Scope { query: without_selection(&scope.query, &name)?, ..scope.clone() };
            let wanted =
                FieldValuesRequest { name, of, limit: request.limit, ..Default::default() };
            let (plan, mut counts) = self.value_counts(&wanted)?;
            if wanted.name == STATUS {
                self.add_status_codes(&wanted.of, &mut counts)?;
            }

            let part = request.find.to_lowercase();
            let has_part = |value: &String| value.to_lowercase().contains(&part);
            counts.groups.retain(|group| group.value.as_ref().is_some_and(has_part));
            answer.completeness.include(completeness(&counts.coverage));
            let found = plan.answer(counts);
            if !found.values.is_empty() {
                let FieldValuesRequest { name, .. } = wanted;
                let (other, exact) = (found.other, found.exact);
                answer.facets.push(FacetValues { name, values: found.values, other, exact });
            }
        }
        Ok(answer)
    }

    fn value_counts(
        &self,
        wanted: &FieldValuesRequest,
    ) -> Result<(ValuesPlan, HistogramCounts), QueryError> {
        let Scope { query, start, end } = &wanted.of;
        let selection = self.unreported().select(query, *start, *end)?;
        let (snapshot, predicate) = selection.derived_without_deadline();
        let plan = ValuesPlan::of(wanted, predicate)?;
        let counts = snapshot.histogram(&plan.histogram, &self.cancelled())?;
        Ok((plan, counts))
    }

    /// Makes the counts of `status` equal those of its conditions. The value of a span is a word,
    /// but `status:500` also finds it by its HTTP status code.
    fn add_status_codes(&self, of: &Scope, counts: &mut HistogramCounts) -> Result<(), QueryError> {
        let is_code = |value: &str| value.starts_with(|first: char| first.is_ascii_digit());
        let mut values = counts.groups.iter().filter_map(|group| group.value.as_deref());
        if values.all(is_code) {
            return Ok(());
        }

        let query = Query::parse(&Query::parse(HAS_STATUS_WORD)?.text_within(&of.query))?;
        let of = Scope { query, ..of.clone() };
        let wanted = FieldValuesRequest { name: "status_code".into(), of, ..Default::default() };
        let (_, mut codes) = self.value_counts(&wanted)?;
        codes.groups.retain(|group| group.value.as_deref().is_some_and(is_code));

        // `unset` says nothing about a span.
        counts.groups.retain(|group| group.value.as_deref() != Some("unset"));
        counts.groups.extend(codes.groups);
        counts.overflow.extend(codes.overflow);
        counts.coverage.include(codes.coverage);
        Ok(())
    }

    /// The fields in which the newest records with a text have it.
    fn fields_with_text(&self, scope: &Scope, text: &str) -> Result<Vec<String>, QueryError> {
        /// A longer value is a message or a stack trace, which nobody selects by.
        const VALUE_BYTES_MAX: usize = 200;
        let has_text = format!("*:{}i", regex_text(&regex::escape(text)));
        let query = Query::parse(&scope.query.text_with(&[has_text]))?;
        let selection = self.unreported().select(&query, scope.start, scope.end)?;
        let request = SearchRequest {
            query,
            start: scope.start,
            end: scope.end,
            limit: FACET_SAMPLE_RECORDS,
            ..SearchRequest::default()
        };

        let part = text.to_lowercase();
        let mut names = Vec::new();
        for (name, value) in selection.page(&request)?.records.iter().flat_map(named_values) {
            let is_wanted = value.len() <= VALUE_BYTES_MAX && value.to_lowercase().contains(&part);
            if is_wanted && names.len() < FACETS_MAX && !names.contains(&name) {
                names.push(name);
            }
        }
        names.retain(|name| facet(&scope.query, name).is_ok());
        Ok(names)
    }
}

/// The query without the conditions that select values of a field. With them, the facet would have
/// no other value to add.
fn without_selection(query: &Query, name: &str) -> Result<Query, QueryError> {
    let mut text = query.translated_text().to_owned();
    let filter = describe(&text, None).clauses.into_iter().next().unwrap_or_default();
    for term in filter.terms.iter().rev().filter(|_| !filter.has_or) {
        let selects = term.value.is_some() || text[term.range()].contains(":(");
        if selects && !term.negated && term.field.as_deref() == Some(name) {
            text.replace_range(term.range(), "*");
        }
    }
    Query::parse(&text)
}
