//! Suggests other searches that find more than that of the client.
//!
//! Every suggestion has been tried by [probes](super::probes), and has a number and an example.
//! Beside matches, only the [`looser`] search is tried. Without matches, the server also tries
//! other times, other [`readings`] of the text, near [`spellings`], and [`fewer`] conditions.

mod fewer;
mod looser;
mod readings;
mod spellings;
#[cfg(test)]
mod tests;
mod typed;

use needle_storage::model::{Tenant, UnixNanos};

use self::spellings::Spelled;
use self::typed::Typed;
use super::QueryEngine;
use super::probes::{Matches, ProbeBudget, Prober};
use super::selection::Selection;
use crate::error::QueryError;
use crate::language::Query;
use crate::limits::{EMPTY_PROBE_TIME_MAX, PROBE_TIME_MAX};
use crate::output::completeness::completeness;
use crate::output::plain_text::time_text;
use crate::output::row::RowMaker;
use crate::response::{Order, Remark, RemarkKind, Scope, SuggestedSearch, SuggestionsAnswer};
use crate::search::error_records::IS_ERROR;

const SECOND_NS: i64 = 1_000_000_000;

/// A query that finds records which that of the client does not find.
struct Offer {
    query: String,
    /// How it finds them: "within words".
    how: String,
    /// Those records.
    further: Matches,
}

impl QueryEngine {
    /// Tries other searches than that of a scope. A client asks for them after it has shown the
    /// answer of its own.
    pub async fn suggestions(
        &self,
        tenant: &Tenant,
        Scope { query, start, end }: Scope,
    ) -> Result<SuggestionsAnswer, QueryError> {
        self.run("suggestions", tenant, move |context| {
            let records = Query::parse(query.records_text())?;
            let selection = context.select(&records, start, end)?;
            let ending = query.translated_text().strip_prefix(query.records_text());
            let typed = Typed { ending: ending.unwrap_or_default().trim(), ..Typed::of(&records) };

            // Without matches, the user has nothing else to read, so the server takes longer.
            let short = ProbeBudget::up_to(&context, PROBE_TIME_MAX);
            let long = ProbeBudget::up_to(&context, EMPTY_PROBE_TIME_MAX);
            let remarks = match selection.probing(long, |prober| prober.finds(typed.text)) {
                Some(true) => {
                    let offer = selection.probing(short, |it| looser::offer(&typed, true, it));
                    Vec::from_iter(offer.map(|offer| offer.suggested(&typed, true)))
                }
                Some(false) => selection.probing(long, |it| without_matches(&typed, it)),
                None => vec![untried(&typed)],
            };
            let completeness = completeness(&context.snapshot.coverage_of_parts());
            Ok(SuggestionsAnswer { remarks, completeness })
        })
        .await
    }

    /// Tries a looser search among the errors, for a list of them.
    pub async fn suggestions_beside_errors(
        &self,
        tenant: &Tenant,
        Scope { query, start, end }: Scope,
    ) -> Result<SuggestionsAnswer, QueryError> {
        self.run("suggestions", tenant, move |context| {
            let records = Query::parse(query.records_text())?;
            let selection = context.select(&records, start, end)?;
            let typed = Typed::of(&records);
            let errors = Query::parse(IS_ERROR)?.filter;
            let budget = ProbeBudget::up_to(&context, PROBE_TIME_MAX);

            let looser = selection.probing(budget, |prober| {
                let prober = prober.among(&errors);
                let has_matches = prober.finds(typed.text)?;
                let mut offer = match has_matches {
                    true => looser::offer(&typed, true, &prober),
                    false => first_offer(&typed, &prober),
                }?;
                offer.how += ", among the errors";
                Some(offer.suggested(&typed, has_matches))
            });
            let completeness = completeness(&context.snapshot.coverage_of_parts());
            Ok(SuggestionsAnswer { remarks: Vec::from_iter(looser), completeness })
        })
        .await
    }
}

impl Selection {
    /// The query that an empty search offers in its own notes.
    pub(super) fn offer_without_matches(&self, budget: ProbeBudget) -> Option<Remark> {
        let typed = Typed::of(&self.query);
        let offer = self.probing(budget, |prober| first_offer(&typed, prober))?;
        Some(offer.suggested(&typed, false).remark)
    }
}

/// Explains why a query has no match in the time range of a prober.
fn without_matches(typed: &Typed<'_>, prober: &Prober<'_>) -> Vec<SuggestedSearch> {
    if typed.has_steps() && prober.finds(typed.filter()) == Some(true) {
        let text = "records match the text before the first |, but none passes the steps";
        return vec![Remark::new(RemarkKind::Steps, text).into()];
    }

    // A query with matches at another time is spelled right, so only a looser one can add to that.
    let any_time = prober.at_any_time();
    if let Some(elsewhere) = any_time.as_ref().and_then(|it| at_other_time(typed.text, it)) {
        let looser = looser::offer(typed, true, prober).map(|offer| offer.suggested(typed, false));
        return [Some(elsewhere), looser].into_iter().flatten().collect();
    }
    if let Some(offer) = first_offer(typed, prober) {
        return vec![offer.suggested(typed, false)];
    }
    if let Some(any_time) = &any_time
        && let Some(mut offer) = first_offer(typed, any_time)
    {
        let (start, end) = time_range(&offer.query, &offer.further, any_time);
        offer.how += ", at another time";
        return vec![SuggestedSearch { start, end, ..offer.suggested(typed, false) }];
    }

    // Only finished probes show that there is nothing.
    if prober.has_unfinished() {
        return vec![untried(typed)];
    }
    let text = "no record matches at any time, also not in a looser search";
    vec![Remark::new(RemarkKind::Nothing, text).into()]
}

/// The first other query with matches, for one without any.
fn first_offer(typed: &Typed<'_>, prober: &Prober<'_>) -> Option<Offer> {
    let (likely, remote): (Vec<_>, Vec<_>) =
        readings::of(typed).into_iter().partition(|reading| reading.is_likely);
    let first_of = |readings: Vec<readings::Reading>| {
        readings.into_iter().find_map(|it| Offer::tried(it.query, it.how, prober))
    };
    first_of(likely)
        .or_else(|| spellings::offer(typed, Spelled::Fields, prober))
        .or_else(|| looser::offer(typed, false, prober))
        .or_else(|| spellings::offer(typed, Spelled::FieldsAndWords, prober))
        .or_else(|| first_of(remote))
        .or_else(|| fewer::offer(typed, prober))
}

fn at_other_time(query: &str, any_time: &Prober<'_>) -> Option<SuggestedSearch> {
    let found = any_time.matches(query)?;
    let (start, end) = time_range(query, &found, any_time);
    let text = format!(
        "{} outside of this time range; the newest is from {}",
        counted(&found, false),
        time_text(found.newest.common().time)
    );
    let remark = Remark::new(RemarkKind::OtherTime, text);
    Some(SuggestedSearch { start, end, ..with_example(remark, query, found) })
}

/// The whole seconds from the oldest match to the newest.
fn time_range(
    query: &str,
    found: &Matches,
    any_time: &Prober<'_>,
) -> (Option<UnixNanos>, Option<UnixNanos>) {
    let second_of = |time: UnixNanos| UnixNanos(time.0 - time.0 % SECOND_NS.unsigned_abs());
    let oldest = any_time.first(query, Order::Ascending, 1).and_then(|mut it| it.pop());
    let start = second_of(oldest.as_ref().unwrap_or(&found.newest).common().time);
    let end = second_of(found.newest.common().time).saturating_add_signed(SECOND_NS);
    (Some(start), Some(end))
}

/// Names the loosest query, which is the typed one if that has no looser form.
fn untried(typed: &Typed<'_>) -> SuggestedSearch {
    let reason = "the server could not try looser searches and other times on all records";
    let query = typed.with_ending(&looser::loosest_query(typed));
    Remark::offer(RemarkKind::Untried, reason, query).into()
}

impl Offer {
    /// The offer of a query, if that has matches. That of the client has none.
    fn tried(query: String, how: impl Into<String>, prober: &Prober<'_>) -> Option<Offer> {
        Some(Offer { further: prober.matches(&query)?, query, how: how.into() })
    }

    fn suggested(self, typed: &Typed<'_>, is_beside_matches: bool) -> SuggestedSearch {
        let reason = format!("{} {}", counted(&self.further, is_beside_matches), self.how);
        let remark = Remark::offer(RemarkKind::Looser, &reason, typed.with_ending(&self.query));
        with_example(remark, &self.query, self.further)
    }
}

fn with_example(remark: Remark, query: &str, found: Matches) -> SuggestedSearch {
    let rows = RowMaker::of(&Query::parse(query).unwrap_or_default());
    let example = Some(Box::new(rows.record(found.newest)));
    SuggestedSearch { count: Some(found.count), example, ..remark.into() }
}

/// "at least 2 more records match".
fn counted(found: &Matches, is_more: bool) -> String {
    let bound = if found.is_whole { "" } else { "at least " };
    let more = if is_more { "more " } else { "" };
    let records = if found.count == 1 { "record matches" } else { "records match" };
    format!("{bound}{} {more}{records}", found.count)
}
