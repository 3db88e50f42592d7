//! Tries near spellings of the names and values in a query that has no match.

use needle_api::Term;
use needle_storage::predicate::Predicate;

use super::Offer;
use super::typed::Typed;
use crate::engine::probes::Prober;
use crate::language::{LEVELS, NAMES, listed, nearest};
use crate::limits::VALUES_MAX;
use crate::response::{FieldValuesRequest, Scope};
use crate::rollups::reader::Reader;
use crate::search::{field_rollups, fields};

/// The query with another spelling of each condition on a field that no record fulfils.
pub(super) fn offer(typed: &Typed<'_>, prober: &Prober<'_>) -> Option<Offer> {
    let mut corrections = Vec::new();
    for term in typed.positive_terms().iter().filter(|term| term.field.is_some()) {
        let written = &typed.text[term.range()];
        if prober.finds(written) == Some(false) {
            corrections.extend(corrected(term, written, prober).map(|text| (term.range(), text)));
        }
    }
    if corrections.is_empty() {
        return None;
    }
    let parts = Vec::from_iter(corrections.iter().map(|(place, text)| (place.clone(), &**text)));
    Offer::tried(typed.with(&parts), "in another spelling", prober)
}

/// A similar condition that some record fulfils.
fn corrected(term: &Term, written: &str, prober: &Prober<'_>) -> Option<String> {
    let typed_name = term.field.as_deref()?;
    let test = &written[written.find([':', '=', '!', '<', '>'])?..];
    let has_matches = |condition: &String| prober.finds(condition) == Some(true);

    // The name is right if some record has the field.
    let is_known = prober.finds(&format!("{}:*", listed(typed_name))) != Some(false);
    let names = if is_known { vec![typed_name.to_owned()] } else { names_like(typed_name, prober) };
    for name in names.iter().map(|name| listed(name)) {
        let renamed = Some(format!("{name}{test}")).filter(|_| !is_known);
        let respelled = || {
            let value = value_like(name.trim_matches('"'), term.value.as_deref()?, prober)?;
            Some(format!("{name}:{}", listed(&value)))
        };
        if let Some(found) = renamed.filter(has_matches).or_else(|| respelled().filter(has_matches))
        {
            return Some(found);
        }
    }

    // No field has the name, or the value is the beginning of an id.
    let value = term.value.as_deref()?.trim_end_matches('…');
    let is_id = ["id", "trace", "request", "span"].iter().any(|it| typed_name.starts_with(it));
    let anywhere = if is_id { format!("*:{value}*") } else { format!("*:{}", listed(value)) };
    Some(anywhere).filter(|it| (is_id || !is_known) && has_matches(it))
}

/// The fields whose name is similar, or ends with this one as `req.user` ends with `user`.
fn names_like(name: &str, prober: &Prober<'_>) -> Vec<String> {
    const NAMES_MAX: usize = 4;
    let known = prober.read("", |all| {
        let cancelled = all.context.cancelled();
        let reader = Reader::new(&all.context.snapshot, &cancelled, (all.start, all.end));
        let (counts, coverage) = field_rollups::fields(&reader, &Predicate::All)?;
        Ok(fields::answer(counts, &coverage).fields)
    });
    let known = known.unwrap_or_default();
    let known = Vec::from_iter(known.iter().map(|field| field.name.as_str()).chain(NAMES));
    let ending = format!(".{}", name.to_lowercase());
    let nested = known.iter().copied().filter(|it| it.to_lowercase().ends_with(&ending));
    let similar = nearest_in_any_case(name, &known).into_iter().chain(nested);
    similar.take(NAMES_MAX).map(str::to_owned).collect()
}

/// The similar one among the most frequent values of a field. A number has no spelling.
fn value_like(name: &str, value: &str, prober: &Prober<'_>) -> Option<String> {
    if !value.contains(char::is_alphabetic) {
        return None;
    }
    let known = prober.read("", |all| {
        let of = Scope { query: all.query.clone(), start: all.start, end: all.end };
        let limit = Some(VALUES_MAX);
        let request = FieldValuesRequest { name: name.to_owned(), of, limit, ..Default::default() };
        let plan = fields::ValuesPlan::of(&request, Predicate::All)?;
        let snapshot = all.context.until_deadline();
        Ok(plan.answer(snapshot.histogram(&plan.histogram, &all.context.cancelled())?).values)
    })?;
    let levels = LEVELS.into_iter().filter(|_| name == "level");
    let known = Vec::from_iter(levels.chain(known.iter().map(|it| it.value.as_str())));
    nearest_in_any_case(value, &known).map(str::to_owned)
}

fn nearest_in_any_case<'k>(word: &str, known: &[&'k str]) -> Option<&'k str> {
    let lower = Vec::from_iter(known.iter().map(|it| it.to_lowercase()));
    let meant = nearest(word, &Vec::from_iter(lower.iter().map(String::as_str)))?;
    lower.iter().position(|it| it == meant).map(|at| known[at])
}
