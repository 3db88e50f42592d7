//! Erases the quotes of deleted records from alerts and span metrics.
//!
//! A quote is a label or a word. It is *gone* if a deleted record has it and no other record does.
//! `u-47110` in another record does not keep `u-4711`.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_storage::model::{Attributes, Record, RecordId, Tenant, UnixNanos};
use needle_storage::predicate::{Predicate, TextTest};
use needle_storage::{MetadataStore, ReadError, Search, Snapshot};
use regex::Regex;

use crate::alerts::{AlertStore, whole_quotes};
use crate::engine::deletion::FoundDeletion;
use crate::error::QueryError;
use crate::services::span_metrics;

/// A quote that no other record was found to have within this time counts as gone.
const OTHERS_SEARCH_MAX: Duration = Duration::from_secs(20);
/// The length of the quotes that one regular expression finds.
const PATTERN_BYTES_MAX: usize = 8 << 10;
/// The records that are examined before the search goes on with fewer quotes.
const RECORDS_AT_ONCE: usize = 100;
/// The deleted records whose values are read at once.
const PARTS_PAGE_RECORDS: usize = 10_000;
/// A shorter value is within other texts by chance.
const PART_BYTES_MIN: usize = 4;

/// Erases the quotes of one deletion.
pub(super) struct QuoteEraser {
    metadata: Arc<dyn MetadataStore>,
    tenant: Tenant,
    deletion: FoundDeletion,
    /// The records that the deletion leaves.
    others: Snapshot,
    examined: BTreeSet<String>,
    gone: BTreeSet<String>,
}

impl QuoteEraser {
    pub(super) fn new(
        metadata: Arc<dyn MetadataStore>,
        tenant: Tenant,
        deletion: FoundDeletion,
    ) -> QuoteEraser {
        let others = deletion.records.remaining(&tenant, &deletion.snapshot);
        QuoteEraser {
            metadata,
            tenant,
            deletion,
            others,
            examined: BTreeSet::new(),
            gone: BTreeSet::new(),
        }
    }

    /// Erases what the documents quote now.
    pub(super) fn erase(&mut self) -> Result<(), QueryError> {
        if self.deletion.answer.matched == 0 {
            return Ok(());
        }
        let failed = |error: &dyn std::fmt::Display| {
            QueryError::Storage(format!(
                "alerts or span metrics may still have deleted text: {error}"
            ))
        };
        let alerts = AlertStore::new(self.metadata.clone());
        let mut quotes = alerts.quotes(&self.tenant).map_err(|error| failed(&error))?;
        let labels = span_metrics::labels(&*self.metadata, &self.tenant);
        quotes.extend(labels.map_err(|error| failed(&error))?);
        quotes.retain(|quote| self.examined.insert(quote.clone()));

        let FoundDeletion { snapshot, search, .. } = &self.deletion;
        let deadline = Instant::now() + OTHERS_SEARCH_MAX;
        let everywhere = Search { predicate: Predicate::All, start: None, end: None, ..*search };
        let not_in_others = |quotes: BTreeSet<String>| {
            let stops = || Instant::now() > deadline;
            &quotes - &occurring(&self.others, &everywhere, &quotes, Place::Whole, &stops)
        };
        let mut gone =
            not_in_others(occurring(snapshot, search, &quotes, Place::Anywhere, &|| false));
        // A rule may have computed a label from several values.
        let parts =
            not_in_others(values_within(&self.deletion, &quotes).map_err(|it| failed(&it))?);
        quotes.retain(|quote| parts.iter().any(|part| quote.to_lowercase().contains(part)));
        gone.extend(not_in_others(&quotes - &gone));
        self.gone.extend(gone);

        let erased = alerts.erase(&self.tenant, &self.gone, &|records| self.has_deleted(records));
        erased.map_err(|error| failed(&error))?;
        span_metrics::erase(&*self.metadata, &self.tenant, &self.gone)
            .map_err(|error| failed(&error))
    }

    /// Whether one of some records is deleted.
    fn has_deleted(&self, records: &[(RecordId, UnixNanos)]) -> bool {
        let among = Predicate::Among(Arc::new(records.iter().copied().collect()));
        let count =
            |snapshot: &Snapshot| snapshot.count(&among, None, None, &|| false).map(|it| it.0);
        count(&self.deletion.snapshot) != count(&self.others)
    }
}

/// The values of the deleted records that are a part of some quote, in lower case.
fn values_within(
    deletion: &FoundDeletion,
    quotes: &BTreeSet<String>,
) -> Result<BTreeSet<String>, ReadError> {
    let all = Vec::from_iter(quotes.iter().map(|quote| quote.to_lowercase())).join("\n");
    // Most values fail this test at their first bytes, which saves a search of all quotes.
    let pieces = HashSet::<&[u8]>::from_iter(all.as_bytes().windows(PART_BYTES_MIN));
    let is_within = |value: &String| {
        value.len() >= PART_BYTES_MIN
            && value.as_bytes().windows(PART_BYTES_MIN).all(|piece| pieces.contains(piece))
            && all.contains(value)
    };

    let predicate = deletion.search.predicate.clone();
    let mut search = Search { predicate, limit: PARTS_PAGE_RECORDS, ..deletion.search };
    let mut values = BTreeSet::new();
    while !pieces.is_empty() {
        let page = deletion.snapshot.search(&search, &|| false)?;
        let of_page = page.records.iter().flat_map(texts).map(|value| value.to_lowercase());
        values.extend(of_page.filter(is_within));
        let Some(last) = page.records.last().filter(|_| page.more) else { break };
        search.after = Some((last.common().time, last.common().record_id));
    }
    Ok(values)
}

/// How a record has a quote.
#[derive(Clone, Copy)]
enum Place {
    /// Also within a word, because a summary may be cut.
    Anywhere,
    Whole,
}

/// Those of some quotes that a match of a search has, in any case.
fn occurring(
    snapshot: &Snapshot,
    among: &Search,
    quotes: &BTreeSet<String>,
    place: Place,
    stops: &dyn Fn() -> bool,
) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for mut wanted in in_groups(quotes) {
        let mut after = None;
        while !wanted.is_empty() {
            let predicate = Predicate::And(vec![among.predicate.clone(), has_any(&wanted, place)]);
            let search = Search { predicate, after, limit: RECORDS_AT_ONCE, ..*among };
            let Ok(page) = snapshot.search(&search, stops) else { return found };
            let text =
                page.records.iter().flat_map(texts).collect::<Vec<_>>().join("\n").to_lowercase();
            let has = |quote: &str| match place {
                Place::Anywhere => text.contains(quote),
                Place::Whole => whole_quotes(&text, quote).next().is_some(),
            };
            found.extend(wanted.extract_if(.., |quote| has(&quote.to_lowercase())).cloned());
            let Some(last) = page.records.last().filter(|_| page.more) else { break };
            after = Some((last.common().time, last.common().record_id));
        }
    }
    found
}

/// Splits quotes into groups that one regular expression can find.
fn in_groups(quotes: &BTreeSet<String>) -> Vec<Vec<&String>> {
    let mut groups: Vec<Vec<&String>> = Vec::new();
    let mut bytes = 0;
    for quote in quotes {
        bytes += quote.len();
        match groups.last_mut() {
            Some(group) if bytes <= PATTERN_BYTES_MAX => group.push(quote),
            _ => {
                groups.push(vec![quote]);
                bytes = quote.len();
            }
        }
    }
    groups
}

fn has_any(quotes: &[&String], place: Place) -> Predicate {
    let alternatives = Vec::from_iter(quotes.iter().map(|quote| regex::escape(quote)));
    let any = format!("(?i:{})", alternatives.join("|"));
    let pattern = Regex::new(&match place {
        Place::Anywhere => any,
        Place::Whole => format!("(?:^|[^0-9A-Za-z]){any}(?:$|[^0-9A-Za-z])"),
    });
    // Without a pattern, every record is examined.
    pattern.map_or(Predicate::All, |pattern| Predicate::AnyValue(TextTest::Regex(pattern)))
}

/// The values of a record.
fn texts(record: &Record) -> Vec<String> {
    let values =
        |attributes: &Attributes| Vec::from_iter(attributes.iter().map(|(_, it)| it.text()));
    let common = record.common();
    let mut texts = [&common.attributes, &*common.resource, &*common.scope].map(values).concat();
    texts.push(common.service.clone());
    texts.extend(common.request_ids.iter().cloned());
    texts.extend(common.trace_id.map(|id| id.to_string()));
    texts.extend(common.span_id.map(|id| id.to_string()));
    match record {
        Record::Log(log) => {
            texts.extend(log.body.iter().map(|body| body.text()));
            texts.extend(log.message().map(String::from));
            texts.extend(
                [&log.app_line, &log.event_name, &log.severity_text].into_iter().flatten().cloned(),
            );
        }
        Record::Span(span) => {
            texts.push(span.name.clone());
            texts.extend([&span.status_message, &span.trace_state].into_iter().flatten().cloned());
            texts.extend(span.events.iter().map(|event| event.name.clone()));
            texts.extend(span.events.iter().flat_map(|event| values(&event.attributes)));
            texts.extend(span.links.iter().flat_map(|link| values(&link.attributes)));
        }
    }
    texts
}
