//! Splits the text of a query into its conditions, and writes it with other ones in their place.

use std::ops::Range;

use needle_api::Term;

use crate::language::{Query, describe};
use crate::limits::ACROSS_TERMS_MAX;

/// The text of a query, and the conditions of its filter.
pub(super) struct Typed<'q> {
    pub(super) query: &'q Query,
    /// In needle's own syntax.
    pub(super) text: &'q str,
    /// The conditions outside of all parentheses. Empty if there are too many to try.
    pub(super) terms: Vec<Term>,
    pub(super) has_or: bool,
    pub(super) filter_end: usize,
    /// The steps that make a table or patterns of the records. Only offers have them.
    pub(super) ending: &'q str,
}

impl<'q> Typed<'q> {
    pub(super) fn of(query: &'q Query) -> Typed<'q> {
        let text = query.translated_text();
        let description = describe(text, None);
        let filter = description.clauses.into_iter().next();
        let filter = filter.filter(|it| it.terms.len() <= ACROSS_TERMS_MAX).unwrap_or_default();
        let filter_end = description.filter_end;
        Typed { query, text, terms: filter.terms, has_or: filter.has_or, filter_end, ending: "" }
    }

    /// The text before the first pipe.
    pub(super) fn filter(&self) -> &'q str {
        &self.text[..self.filter_end]
    }

    /// Whether a pipe follows the filter.
    pub(super) fn has_steps(&self) -> bool {
        self.filter_end < self.text.len()
    }

    /// The conditions, if all of them have to hold.
    pub(super) fn required_terms(&self) -> Vec<&'q str> {
        self.terms.iter().filter(|_| !self.has_or).map(|term| &self.text[term.range()]).collect()
    }

    /// The conditions that are not negated, also those within parentheses, in their order. A query
    /// finds more if one of them does.
    pub(super) fn positive_terms(&self) -> Vec<Term> {
        let mut found = Vec::new();
        let mut pending = Vec::from_iter(self.terms.iter().rev().cloned());
        while let Some(term) = pending.pop() {
            let written = &self.text[term.range()];
            let Some(inner) = written.strip_prefix('(').and_then(|it| it.strip_suffix(')')) else {
                found.extend((!term.negated).then_some(term));
                continue;
            };
            let offset = term.start + 1;
            let terms = describe(inner, None).clauses.into_iter().take(1).flat_map(|it| it.terms);
            let moved =
                terms.map(|it| Term { start: it.start + offset, end: it.end + offset, ..it });
            let is_within = |it: &Term| it.end < term.end && self.text.get(it.range()).is_some();
            pending.extend(Vec::from_iter(moved.filter(is_within)).into_iter().rev());
        }
        found.truncate(ACROSS_TERMS_MAX);
        found
    }

    /// The text with some of its parts replaced. They are in ascending order.
    pub(super) fn with(&self, parts: &[(Range<usize>, &str)]) -> String {
        let mut text = self.text.to_owned();
        for (part, replacement) in parts.iter().rev() {
            text.replace_range(part.clone(), replacement);
        }
        text
    }

    /// Another query for records, with the ending of this one.
    pub(super) fn with_ending(&self, other: &str) -> String {
        format!("{} {}", other.trim(), self.ending).trim().to_owned()
    }

    /// The text of another query, for only the records that this filter does not match.
    pub(super) fn only_further(&self, other: &str) -> Option<String> {
        let not_own = format!("NOT ({})", self.filter().trim());
        Some(Query::parse(other).ok()?.text_with(&[not_own]))
    }
}
