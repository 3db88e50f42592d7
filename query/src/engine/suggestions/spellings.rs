//! Tries near spellings of the names, values and words in a query that has no match.

use std::ops::RangeInclusive;

use needle_api::Term;
use needle_storage::predicate::Predicate;
use regex::Regex;

use super::Offer;
use super::typed::Typed;
use crate::engine::probes::Prober;
use crate::language::{LEVELS, NAMES, Query, listed, nearest, regex_text};
use crate::limits::VALUES_MAX;
use crate::output::row::RowMaker;
use crate::response::{FieldValuesRequest, Order, Scope};
use crate::rollups::reader::Reader;
use crate::search::{field_rollups, fields};

/// A shorter word is near to too many others, and a longer one is no word that people type.
const WORD_LETTERS: RangeInclusive<usize> = 5..=32;

/// The conditions that may be spelled in another way.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Spelled {
    Fields,
    FieldsAndWords,
}

/// The query with another spelling of each condition that no record fulfils.
pub(super) fn offer(typed: &Typed<'_>, spelled: Spelled, prober: &Prober<'_>) -> Option<Offer> {
    let mut terms = typed.positive_terms();
    if spelled == Spelled::Fields {
        terms.retain(|term| term.field.is_some());
    } else if terms.iter().all(|term| term.field.is_some()) {
        return None;
    }

    let mut corrections = Vec::new();
    for term in &terms {
        let written = &typed.text[term.range()];
        if prober.finds(written) == Some(false) {
            let correction = match term.field {
                Some(_) => corrected(term, written, prober),
                None => word_like(written, prober),
            };
            corrections.extend(correction.map(|text| (term.range(), text)));
        }
    }
    if corrections.is_empty() {
        return None;
    }
    let parts = Vec::from_iter(corrections.iter().map(|(place, text)| (place.clone(), &**text)));
    Offer::tried(typed.with(&parts), "in another spelling", prober)
}

/// A word of some record that differs by one letter, or by the order of two.
fn word_like(word: &str, prober: &Prober<'_>) -> Option<String> {
    if !WORD_LETTERS.contains(&word.len()) || !word.bytes().all(|it| it.is_ascii_alphabetic()) {
        return None;
    }
    let mut edits = vec![format!("{word}[a-z]")];
    for at in 0..word.len() {
        let (before, rest) = word.split_at(at);
        let (letter, after) = rest.split_at(1);
        edits.push(format!("{before}[a-z]?{after}"));
        edits.push(format!("{before}[a-z]{rest}"));
        if let Some((next, end)) = after.split_at_checked(1) {
            edits.push(format!("{before}{next}{letter}{end}"));
        }
    }
    let near = format!(r"(?i)(?-u:\b)(?:{})(?-u:\b)", edits.join("|"));

    // The row of a match has the word that the expression has found, in a text or in a key.
    let query = regex_text(&near);
    let record = prober.first(&query, Order::Descending, 1)?.pop()?;
    let row = RowMaker::of(&Query::parse(&query).ok()?).record(record).row?;
    let pairs = row.pairs.into_iter().flat_map(|pair| [pair.value.text(), pair.key]);
    let near = Regex::new(&near).ok()?;
    let mut texts = [row.message.text()].into_iter().chain(pairs);
    texts.find_map(|text| Some(near.find(&text)?.as_str().to_lowercase()))
}

/// A similar condition that some record fulfils.
fn corrected(term: &Term, written: &str, prober: &Prober<'_>) -> Option<String> {
    let typed_name = term.field.as_deref()?;
    let test = &written[written.find([':', '=', '!', '<', '>'])?..];
    let has_matches = |condition: &String| prober.finds(condition) == Some(true);

    if let ("has", Some(name)) = (typed_name, &term.value) {
        let names = names_like(name, prober);
        return names.iter().map(|name| format!("has:{}", listed(name))).find(has_matches);
    }

    // The name is right if some record has the field.
    let is_known = prober.finds(&format!("{}:*", listed(typed_name))) != Some(false);
    let names = if is_known { vec![typed_name.to_owned()] } else { names_like(typed_name, prober) };
    for name in names.iter().map(|name| listed(name)) {
        let renamed = (!is_known).then(|| format!("{name}{test}"));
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
        Ok(fields::with_short_names(fields::answer(counts, &coverage).fields))
    });
    let known = known.unwrap_or_default();
    let known = Vec::from_iter(known.iter().map(|field| field.name.as_str()).chain(NAMES));
    let ending = format!(".{}", name.to_lowercase());
    let nested = known.iter().copied().filter(|it| it.to_lowercase().ends_with(&ending));
    let similar = nearest(name, &known).into_iter().chain(nested);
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
    nearest(value, &known).map(str::to_owned)
}
