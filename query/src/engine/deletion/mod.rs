//! Finds the records of a deletion, and refuses a condition that may mean other records than its
//! author wants.

mod continuations;
mod listing;

use std::sync::Arc;

use needle_storage::model::{RecordId, Tenant, UnixNanos};
use needle_storage::predicate::{IdKind, IdTest, Predicate};
use needle_storage::{DeletedRanges, DeletedRecords, Search, Snapshot};

use super::QueryEngine;
use crate::error::QueryError;
use crate::journey::late_ids::{self, LateIdKey};
use crate::response::{DeleteAnswer, Scope};
use crate::search::query_ids::add_words_as_ids;
use crate::search::warnings;
use listing::Listing;

/// The records to delete.
#[derive(Clone, Debug)]
pub enum DeleteRequest {
    /// Those that carry an id, in any format.
    Id(String),
    /// Those that match a condition.
    Matching(Box<Scope>, DeleteReading),
}

/// How a condition is read. Where there is no choice, both readings must select the same records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeleteReading {
    /// The reading of names.
    pub by: Option<DeleteBy>,
    /// The reading of words and phrases.
    pub word_match: Option<WordMatch>,
}

/// Where a word or a phrase matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WordMatch {
    /// Only where it is a whole address, name, id or path, with the same punctuation.
    Whole,
    /// As in a search: `"lee@example.com"` also matches `ann.lee@example.com`.
    Part,
}

/// How a condition reads a name such as `service` or `namespace`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeleteBy {
    /// As the filter of a role does: where a record comes from.
    Origin,
    /// As a search does: what its line says comes first.
    Mention,
}

/// The records of a deletion that has not happened yet.
pub(crate) struct FoundDeletion {
    pub(crate) records: DeletedRecords,
    /// Those that carry an id, if `records` lists them with others. This also covers shards that
    /// cannot be read now.
    pub(crate) by_id: Option<DeletedRecords>,
    pub(crate) ranges: DeletedRanges,
    /// Selects them in `snapshot`.
    pub(crate) search: Search,
    pub(crate) snapshot: Arc<Snapshot>,
    /// The records from this id on were not examined.
    pub(crate) until: RecordId,
    /// The answer of a dry run.
    pub(crate) answer: DeleteAnswer,
}

impl QueryEngine {
    /// Finds the records of a request among those before the id `until`.
    pub(crate) async fn find_deletion(
        &self,
        tenant: &Tenant,
        request: DeleteRequest,
        until: RecordId,
        with_texts: bool,
    ) -> Result<FoundDeletion, QueryError> {
        let (own, late) = (tenant.clone(), self.late_id_keys.of(tenant));
        self.run("delete", tenant, move |context| {
            let examined = until.min(context.snapshot.next_record_id());
            let listing = Listing {
                context: &context,
                tenant: &own,
                until: examined,
                with_texts,
                typed_texts: &[],
                word_match: None,
            };
            match &request {
                DeleteRequest::Id(id) => find_id(&listing, &id_test(id)?, until, &late),
                DeleteRequest::Matching(scope, DeleteReading { by, word_match }) => {
                    let typed_texts = scope.query.typed_texts();
                    let listing = Listing { typed_texts, word_match: *word_match, ..listing };
                    find_matching(&listing, scope, *by)
                }
            }
        })
        .await
    }
}

/// Finds the records that carry an id, their other parts, and those that were stored before its
/// key became an id.
fn find_id(
    listing: &Listing<'_>,
    test: &IdTest,
    until: RecordId,
    late: &[LateIdKey],
) -> Result<FoundDeletion, QueryError> {
    let carried = Predicate::Id(test.clone());
    let found = listing.list(unlimited(carried.clone(), None, None), Some(test))?;
    let mut others =
        Vec::from_iter(continuations::select_wholes(listing.context, &carried, &found)?);
    let searches = late.iter().filter_map(|key| late_ids::search_for(key, &test.ids));
    others.extend(searches.map(|search| search.predicate));

    let by_id = DeletedRecords::WithIds { terms: test.terms(), before: until };
    if !others.is_empty() {
        others.push(carried);
        let all = listing.list(unlimited(Predicate::Or(others), None, None), None)?;
        if all.answer.matched > found.answer.matched {
            return Ok(FoundDeletion { by_id: Some(by_id), ..all });
        }
    }
    Ok(FoundDeletion { records: by_id, ..found })
}

/// Finds the records of a condition.
fn find_matching(
    listing: &Listing<'_>,
    scope: &Scope,
    by: Option<DeleteBy>,
) -> Result<FoundDeletion, QueryError> {
    let Scope { ref query, start, end } = *scope;
    let context = listing.context;
    // Any part of a record may be the one that has the words as they are typed.
    let selection = context.with_later_parts().select(query, start, end)?;
    let of_origin = || context.with_later_parts().select(&query.by_origin(), start, end);
    let chosen = if by == Some(DeleteBy::Origin) { of_origin()? } else { selection.clone() };
    let filter = chosen.filter.clone();
    let mut found = listing.list(unlimited(filter.clone(), start, end), None)?;

    // Without a match, a field may be unknown because an earlier call has deleted it.
    let unknown = context.warnings_on_fields(&selection.filter);
    if found.answer.matched > 0 && !unknown.is_empty() {
        return Err(unclear(&unknown.join("; ")));
    }

    // A negation matches the values that it cannot compare.
    for ((name, _), skipped) in context.skipped_by(&query.steps, &selection.filter) {
        let both = Predicate::And(vec![filter.clone(), skipped]);
        if context.snapshot.count(&both, start, end, &context.cancelled())?.0 > 0 {
            return Err(unclear(&format!(
                "the condition matches records whose `{name}` it cannot compare: check the value \
                 in the condition"
            )));
        }
    }

    // The author may have the records of a role in mind, or those of a search.
    if by.is_none() && query.may_name_origin() {
        let word_match = listing.word_match.or(Some(WordMatch::Whole));
        let without_texts = Listing { with_texts: false, word_match, ..*listing };
        let other = without_texts.list(unlimited(of_origin()?.filter, start, end), None)?;

        // If no origin has the name and none contradicts a line, only the mention can be meant.
        let contradicted = Predicate::And(vec![filter.clone(), query.contradicted_by_origin()]);
        let is_ambiguous = other.records != found.records
            && (other.answer.matched > 0
                || context.snapshot.count(&contradicted, start, end, &context.cancelled())?.0 > 0);
        if is_ambiguous {
            return Err(unclear(&format!(
                "the condition selects different records by origin ({}) and by mention ({}): add \
                 `--by origin` for where records come from, as in a role, or `--by mention` for \
                 what their lines say, as in a search (in the API: by=origin, by=mention)",
                other.answer.matched, found.answer.matched
            )));
        }
    }

    let mut condition = chosen.query.filter.clone();
    add_words_as_ids(chosen.query.translated_text(), &mut condition);
    if let Some(wholes) = continuations::select_wholes(context, &condition, &found)? {
        found = listing.list(unlimited(wholes, start, end), None)?;
    }

    selection.count_skipped((start, end));
    found.answer.notes.extend([context.report.take_notes(), unknown].concat());
    Ok(found)
}

impl DeleteRequest {
    /// Refuses what its text alone shows to be empty, or only partly understood.
    pub(crate) fn check(&self) -> Result<(), QueryError> {
        let query = match self {
            DeleteRequest::Id(id) => return id_test(id).map(drop),
            DeleteRequest::Matching(scope, _) => &scope.query,
        };
        if !query.steps.is_empty() || query.asks_for_patterns() || query.is_pasted() {
            return Err(unclear(
                "a deletion takes a condition in needle's language, without steps",
            ));
        }
        if is_always_true(query.filter()) {
            return Err(unclear("the condition is empty or matches every record"));
        }
        warnings::misreading(query).map_or(Ok(()), |reason| Err(unclear(&reason)))
    }

    /// Describes it for the audit log. A condition may be a secret, so only its fields are named.
    /// What has deleted nothing may be a secret in the wrong place, and is not named at all.
    pub fn without_values(&self, has_deleted: bool) -> String {
        match (self, has_deleted) {
            (DeleteRequest::Id(id), true) => format!("id {id}"),
            (DeleteRequest::Id(_), false) => "an id".to_owned(),
            (DeleteRequest::Matching(scope, _), true) => {
                let names = warnings::tested_names(scope.query.filter());
                format!("condition on {}", Vec::from_iter(names).join(", "))
            }
            (DeleteRequest::Matching(..), false) => "a condition".to_owned(),
        }
    }
}

fn id_test(id: &str) -> Result<IdTest, QueryError> {
    IdTest::of(IdKind::Any, id).ok_or_else(|| {
        QueryError::Parameter(format!(
            "{id:?} is not an id: use a trace, request or span id of at most 256 bytes"
        ))
    })
}

fn unclear(reason: &str) -> QueryError {
    QueryError::Parameter(format!("nothing was deleted: {reason}"))
}

fn is_always_true(condition: &Predicate) -> bool {
    match condition {
        Predicate::All => true,
        Predicate::And(all) => all.iter().all(is_always_true),
        Predicate::Or(any) => any.iter().any(is_always_true),
        _ => false,
    }
}

fn unlimited(predicate: Predicate, start: Option<UnixNanos>, end: Option<UnixNanos>) -> Search {
    Search { predicate, start, end, ascending: false, after: None, limit: usize::MAX }
}
