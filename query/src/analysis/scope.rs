//! Takes the conditions on the outcome of a request out of a filter. With them, all requests of the
//! baseline would have the trouble too.

use needle_sql::steps::Step;
use needle_storage::predicate::{Field, Predicate};

use crate::language::{Query, describe, is_beside_status, is_on_status_of_logs};

pub(crate) const NOTE: &str = "conditions on levels, statuses and durations are left out, because \
    failed and slow requests are compared with the others";

/// The filter without its conditions on outcomes, and the note about that. None if it has none.
pub(crate) fn without_outcomes(filter: &Predicate) -> Option<(Predicate, &'static str)> {
    let mut kept = Vec::new();
    let is_changed = keep_scope(filter, &mut kept);
    is_changed.then(|| (if kept.is_empty() { Predicate::All } else { Predicate::And(kept) }, NOTE))
}

/// The query for the records that select the requests: without its conditions on outcomes, and
/// without a table. None if it selects all.
pub(crate) fn scope_of(query: &Query) -> Option<Query> {
    let records = query.records_text();
    let (filter, steps) = records.split_at(Query::pipe_position(records).unwrap_or(records.len()));
    let text = format!("{} {steps}", kept_text(filter.trim()).join(" "));
    Query::parse(text.trim()).ok().filter(|scope| !matches!(scope.text(), "" | "*"))
}

/// A query as the condition of a relation. None if it has other steps than `where`.
pub(super) fn as_condition(query: &Query) -> Option<String> {
    let text = query.text();
    if Query::pipe_position(text).is_none() {
        return Some(text.to_owned());
    }
    let clauses = describe(text, None).clauses;
    let conditions = clauses.iter().filter_map(|clause| {
        Some(format!("({})", text[clause.terms.first()?.start..clause.end].trim()))
    });
    let has_only_tests = query.steps.iter().all(|step| matches!(step, Step::Where(_)));
    has_only_tests.then(|| Vec::from_iter(conditions).join(" "))
}

/// The parts of a filter that [`without_outcomes`] keeps.
fn kept_text(text: &str) -> Vec<&str> {
    let Ok(Query { filter, .. }) = Query::parse(text) else { return Vec::new() };
    if without_outcomes(&filter).is_none() {
        return vec![text];
    }
    let clauses = describe(text, None).clauses;
    match clauses.first().map(|filter| filter.terms.as_slice()) {
        _ if is_outcome(&filter) => Vec::new(),
        Some(terms @ [_, _, ..]) => {
            terms.iter().flat_map(|term| kept_text(&text[term.range()])).collect()
        }
        _ => text.strip_prefix('(').and_then(|it| it.strip_suffix(')')).map_or(vec![], kept_text),
    }
}

/// Returns whether a condition is left out.
fn keep_scope(filter: &Predicate, kept: &mut Vec<Predicate>) -> bool {
    match filter {
        _ if is_outcome(filter) => true,
        Predicate::And(all) => all.iter().filter(|one| keep_scope(one, kept)).count() > 0,
        _ => {
            kept.push(filter.clone());
            false
        }
    }
}

fn is_outcome(predicate: &Predicate) -> bool {
    match predicate {
        _ if is_on_status_of_logs(predicate) || is_beside_status(predicate) => true,
        Predicate::Field { field, .. } => is_outcome_field(field),
        Predicate::HasException
        | Predicate::HasFailedResponse
        | Predicate::IsRequest { failed: true } => true,
        Predicate::Not(inner) => is_outcome(inner),
        Predicate::Or(any) => any.iter().any(is_outcome),
        _ => false,
    }
}

fn is_outcome_field(field: &Field) -> bool {
    match field {
        Field::Severity | Field::Status | Field::StatusMessage | Field::Duration => true,
        Field::Any(keys) | Field::Anywhere(keys) | Field::Attribute(keys) => {
            keys.iter().any(|key| is_outcome_key(key))
        }
        Field::OfPlainLog(field) => is_outcome_field(field),
        _ => false,
    }
}

/// Whether an attribute says how a request has ended.
pub(super) fn is_outcome_key(key: &str) -> bool {
    let words = ["status", "statuscode", "error", "err", "exception", "level", "severity"];
    let key = key.to_ascii_lowercase();
    key == "response_code" || key.split(['.', '_', '-']).any(|word| words.contains(&word))
}
