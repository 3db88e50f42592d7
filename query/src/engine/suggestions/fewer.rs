//! Tries a query whose conditions no single record fulfils: on the records of one request, or
//! without some of them.

use super::Offer;
use super::typed::Typed;
use crate::engine::probes::Prober;
use crate::limits::ACROSS_RECORDS_MAX;
use crate::response::Order;

/// The offer for a query with several conditions and no match.
pub(super) fn offer(typed: &Typed<'_>, prober: &Prober<'_>) -> Option<Offer> {
    let terms = typed.required_terms();
    if terms.len() < 2 || typed.has_steps() {
        return None;
    }

    // A condition that no record fulfils is the reason by itself.
    let (mut found, mut missing) = (Vec::new(), Vec::new());
    for term in &terms {
        if prober.finds(term)? { &mut found } else { &mut missing }.push(*term);
    }
    if !missing.is_empty() {
        // A query that only excludes finds nearly all records.
        found.iter().find(|term| !term.starts_with('-') && !term.starts_with("NOT "))?;
        let how = format!("without `{}`", missing.join("` and `"));
        return Offer::tried(found.join(" "), how, prober);
    }

    // The query with the fewest matches is the nearest to the typed one.
    let without = |left_out: usize| {
        let mut rest = terms.clone();
        let how = format!("without `{}`", rest.remove(left_out));
        Offer::tried(rest.join(" "), how, prober)
    };
    let nearest = || (0..terms.len()).filter_map(without).min_by_key(|it| it.further.count);
    across_records(&terms, prober).or_else(nearest)
}

/// Offers `a | where journey(b)` for `a b`, if these hold on different records of a request.
fn across_records(terms: &[&str], prober: &Prober<'_>) -> Option<Offer> {
    let groups = groups(terms, prober);
    let related = |subject: usize| {
        let others = groups.iter().enumerate().filter(|(place, _)| *place != subject);
        let relations = others.map(|(_, it)| format!(" journey({})", without_parentheses(it)));
        format!("| where{}", String::from_iter(relations))
    };

    // The newest records of the rarest group are the most likely to have the others.
    let newest =
        |at: usize| Some((at, prober.first(&groups[at], Order::Descending, ACROSS_RECORDS_MAX)?));
    let (rarest, records) = (0..groups.len()).filter_map(newest).min_by_key(|it| it.1.len())?;
    prober.passes(&records, &related(rarest))?.then_some(())?;

    let how = "if other records of the same request may fulfil the other conditions";
    Offer::tried(format!("{} {}", groups[0], related(0)), how, prober)
}

/// Joins the terms that probes find on one record.
fn groups(terms: &[&str], prober: &Prober<'_>) -> Vec<String> {
    let mut groups: Vec<String> = Vec::new();
    for (at, term) in terms.iter().enumerate() {
        // The search has shown that no record has all of them.
        let is_whole_query = groups.len() == 1 && at + 1 == terms.len();
        let is_together = |group: &&mut String| {
            !is_whole_query && prober.finds(&format!("{group} {term}")) == Some(true)
        };
        match groups.iter_mut().rev().find(is_together) {
            Some(group) => *group += &format!(" {term}"),
            None => groups.push((*term).to_owned()),
        }
    }
    groups
}

/// `a OR b` of `(a OR b)`.
fn without_parentheses(group: &str) -> &str {
    let inner = group.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    inner.filter(|inner| !inner.contains(['(', ')'])).unwrap_or(group)
}
