//! Lists the records of a deletion, and describes them in the same pass.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use needle_storage::model::{RecordId, RecordsView, Tenant, UnixNanos, column};
use needle_storage::predicate::{IdTest, MatchedTexts, WholeMatches, without};
use needle_storage::{ColumnScan, DeletedRanges, DeletedRecords, RecordList, Search};

use super::{FoundDeletion, WordMatch, unclear};
use crate::engine::context::QueryContext;
use crate::error::QueryError;
use crate::output::completeness::completeness;
use crate::response::{DeleteAnswer, MatchedText, RecordsOfService};

/// The size of the list of one deletion: at least 16 million records, and up to 256 million that
/// have arrived one after another.
const LIST_BYTES_MAX: usize = 32 << 20;
/// The records whose texts are read. That costs ten times as much as listing them.
const READ_RECORDS_MAX: u64 = 100_000;
/// The different texts that are counted.
const COUNTED_TEXTS_MAX: usize = 10_000;
/// The different texts in an answer.
const SHOWN_TEXTS_MAX: usize = 100;
/// The different texts in the refusal of partial matches.
const REFUSED_TEXTS_MAX: usize = 5;

/// Where the records of a deletion are searched.
pub(super) struct Listing<'a> {
    pub(super) context: &'a QueryContext,
    pub(super) tenant: &'a Tenant,
    /// The records from this id on are left out.
    pub(super) until: RecordId,
    /// Whether the answer has the texts that matched.
    pub(super) with_texts: bool,
    /// The words and phrases of the condition, with their punctuation.
    pub(super) typed_texts: &'a [String],
    /// Without a choice, a partial match refuses the deletion.
    pub(super) word_match: Option<WordMatch>,
}

/// The records that a scan has found so far.
#[derive(Default)]
struct Matches {
    records: RecordList,
    ranges: DeletedRanges,
    by_service: BTreeMap<String, u64>,
    by_text: BTreeMap<String, u64>,
    /// The records whose texts are in `by_text`.
    read_records: u64,
    oldest: Option<UnixNanos>,
    newest: Option<UnixNanos>,
}

impl Listing<'_> {
    /// Lists the matches of a search. With an id, it lists only those that its tombstone hides.
    pub(super) fn list(
        &self,
        search: Search,
        id: Option<&IdTest>,
    ) -> Result<FoundDeletion, QueryError> {
        let Listing { context, tenant, until, with_texts, typed_texts, word_match } = *self;
        let whole = WholeMatches::new(&search.predicate, typed_texts)
            .filter(|_| word_match != Some(WordMatch::Part));
        let scan = ColumnScan {
            predicate: &search.predicate,
            start: search.start,
            end: search.end,
            columns: &[column::RECORD_ID, column::SERVICE_NAME, column::TIMESTAMP],
            attributes: &[],
            also: (with_texts || id.is_some() || whole.is_some()).then_some(&search.predicate),
        };
        let texts = MatchedTexts::of(&search.predicate);

        let mut matches = Matches::default();
        let mut partial = Matches::default();
        let is_full = Cell::new(false);
        let stops = || is_full.get() || context.cancelled()();
        let scanned = context.snapshot.scan_columns(&scan, &stops, &mut |view, rows| {
            let mut rows = rows.to_vec();
            rows.retain(|row| view.record_id(*row as usize) < until);
            if let Some(hidden) = id.map(|id| id.rows_with_terms(view)) {
                rows.retain(|row| hidden.binary_search(row).is_ok());
            }
            if let Some(whole_rows) = whole.as_ref().map(|whole| whole.select(view, &rows)) {
                if word_match.is_none() {
                    partial.add(view, &without(rows, &whole_rows), Some(&texts));
                }
                rows = whole_rows;
            }
            matches.add(view, &rows, with_texts.then_some(&texts));
            let bytes = matches.records.stored_bytes() + partial.records.stored_bytes();
            is_full.set(bytes > LIST_BYTES_MAX);
        });
        if partial.records.count() > 0 {
            return Err(partial.refusal());
        }
        if is_full.get() {
            return Err(QueryError::TooLarge(format!(
                "nothing was deleted: more than {} records match: delete shorter time ranges, one \
                 after another",
                matches.records.count()
            )));
        }

        let records = DeletedRecords::Listed(matches.records.clone());
        let ranges = matches.ranges.clone();
        let answer =
            DeleteAnswer { completeness: completeness(&scanned?), ..matches.answer(tenant) };
        Ok(FoundDeletion {
            records,
            by_id: None,
            ranges,
            search,
            snapshot: context.snapshot.clone(),
            until,
            answer,
        })
    }
}

impl Matches {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32], texts: Option<&MatchedTexts<'_>>) {
        self.records.extend(rows.iter().map(|row| view.record_id(*row as usize)));
        for row in rows.iter().map(|row| *row as usize) {
            self.ranges.add(view, row);
            let time = view.time(row);
            self.oldest = Some(self.oldest.map_or(time, |oldest| oldest.min(time)));
            self.newest = self.newest.max(Some(time));
            match self.by_service.get_mut(view.service(row)) {
                Some(count) => *count += 1,
                None => _ = self.by_service.insert(view.service(row).to_owned(), 1),
            }
        }

        let Some(texts) = texts.filter(|_| self.read_records < READ_RECORDS_MAX) else { return };
        self.read_records += rows.len() as u64;
        for (_, text) in texts.of_rows(view, rows) {
            if self.by_text.len() < COUNTED_TEXTS_MAX || self.by_text.contains_key(&text) {
                *self.by_text.entry(text).or_default() += 1;
            }
        }
    }

    /// Refuses a deletion because these records have its words only as a part of other text.
    fn refusal(self) -> QueryError {
        let more = if self.by_text.len() > REFUSED_TEXTS_MAX { ", …" } else { "" };
        let texts = most_first(self.by_text).take(REFUSED_TEXTS_MAX);
        let texts = Vec::from_iter(texts.map(|(text, _)| format!("`{text}`"))).join(", ");
        unclear(&format!(
            "in {} of the records, the words match only within a longer text or with other \
             punctuation ({texts}{more}): add `--match whole` to keep these records, or `--match \
             part` to delete them too (in the API: match=whole, match=part)",
            self.records.count()
        ))
    }

    fn answer(self, tenant: &Tenant) -> DeleteAnswer {
        let of_service = |(service, records)| RecordsOfService {
            tenant: tenant.as_str().to_owned(),
            service,
            records,
        };
        let of_text = |(text, records)| MatchedText { text, records };
        let mut notes = Vec::new();
        if !self.by_text.is_empty() && self.read_records < self.records.count() {
            notes.push(format!(
                "the texts are those of only {} records: a shorter time range shows the others",
                self.read_records
            ));
        }
        DeleteAnswer {
            notes,
            matched: self.records.count(),
            services: most_first(self.by_service).map(of_service).collect(),
            oldest: self.oldest,
            newest: self.newest,
            has_more_texts: self.by_text.len() > SHOWN_TEXTS_MAX,
            texts: most_first(self.by_text).take(SHOWN_TEXTS_MAX).map(of_text).collect(),
            ..DeleteAnswer::default()
        }
    }
}

fn most_first(counts: BTreeMap<String, u64>) -> impl Iterator<Item = (String, u64)> {
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter()
}
