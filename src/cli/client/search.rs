//! Searches and counts records, and reads the pages of a search.

use needle_api::{Completeness, CountAnswer};
use serde_json::value::RawValue;

use super::{Client, Parameters};
use crate::cli::arguments::TimeRange;
use crate::cli::response_reader::{Received, SearchPage};

/// Records of one page.
const PAGE_RECORDS: usize = 1000;
/// The default of `web.search_limit_max`.
const SORTED_RECORDS_MAX: usize = 100_000;
/// Approximate size of a page, if records are large.
const PAGE_BYTES: usize = 8 << 20;

/// A search.
#[derive(Debug, Clone, Default)]
pub(crate) struct Search {
    /// In the query language.
    pub(crate) query: String,
    /// When.
    pub(crate) range: TimeRange,
    /// Whether the newest come first.
    pub(crate) newest_first: bool,
}

impl Search {
    /// Whether a step decides the order. Such records have one page, unless they are too large.
    pub(crate) fn is_sorted(&self) -> bool {
        needle_query::Query::parse(&self.query).is_ok_and(|query| query.sorts())
    }

    /// The query and the time range as parameters of the API.
    pub(crate) fn parameters(&self) -> Parameters {
        let mut parameters = vec![("q", self.query.clone())];
        parameters.extend(self.range.parameters());
        parameters
    }
}

/// The records of a search, read page by page; each item is the JSON of the response.
pub(crate) struct Pages<'a> {
    client: &'a Client,
    parameters: Parameters,
    page: std::vec::IntoIter<Box<RawValue>>,
    /// Where the next page begins; none before the first and after the last one.
    pub(crate) cursor: Option<String>,
    /// Whether it asks for the next page after one that has timed out.
    pub(crate) resumes: bool,
    /// Where a further search can begin, if a timeout has ended this one.
    pub(crate) timeout_cursor: Option<String>,
    started: bool,
    page_records: usize,
    /// For sorted records: how many are wanted on their only page.
    sorted_records: Option<usize>,
    /// Completeness of the pages read so far.
    pub(crate) completeness: Completeness,
    /// Notes of the server on the query.
    pub(crate) notes: Vec<String>,
}

impl Client {
    /// All matching records in order. `expected` limits the size of the first page, which is
    /// the only one after `sort`.
    pub(crate) fn search(&self, search: &Search, expected: Option<usize>) -> Pages<'_> {
        let mut parameters = search.parameters();
        parameters.push(("order", if search.newest_first { "desc" } else { "asc" }.to_owned()));
        Pages {
            client: self,
            parameters,
            page: Vec::new().into_iter(),
            cursor: None,
            resumes: false,
            timeout_cursor: None,
            started: false,
            page_records: expected.map_or(PAGE_RECORDS, |expected| expected.clamp(1, PAGE_RECORDS)),
            sorted_records: search
                .is_sorted()
                .then(|| expected.unwrap_or(SORTED_RECORDS_MAX).min(SORTED_RECORDS_MAX)),
            completeness: Completeness::default(),
            notes: Vec::new(),
        }
    }

    /// How many records match.
    pub(crate) fn count(&self, search: &Search) -> anyhow::Result<Received<CountAnswer>> {
        self.ask_allowing_part("/api/v1/count", &search.parameters())
    }
}

impl Pages<'_> {
    /// Asks for the row of each record, if rows are needed.
    pub(crate) fn with_rows(mut self, needs_rows: bool) -> Self {
        self.parameters.extend(super::rows_parameter(needs_rows));
        self
    }

    /// Asks for each record as an OTLP request.
    pub(crate) fn in_otlp(mut self) -> Self {
        self.parameters.push(("otlp", true.to_string()));
        self
    }

    /// Whether there are more records than those read so far.
    pub(crate) fn has_more(&self) -> bool {
        self.page.len() > 0 || self.cursor.is_some()
    }

    /// The records of the next page; `None` after the last one. After an error, the same page can
    /// be requested again.
    pub(crate) fn next_page(&mut self) -> anyhow::Result<Option<Vec<Box<RawValue>>>> {
        if self.started && self.cursor.is_none() {
            return Ok(None);
        }
        self.turn()?;
        let page: Vec<Box<RawValue>> = std::mem::take(&mut self.page).collect();
        // Pages of large records have fewer of them, so that memory does not grow with the records.
        let bytes = page.iter().map(|raw| raw.get().len()).sum::<usize>();
        if bytes > 0 {
            self.page_records =
                page.len().saturating_mul(PAGE_BYTES).div_ceil(bytes).clamp(1, PAGE_RECORDS);
        }
        Ok(Some(page))
    }

    fn turn(&mut self) -> anyhow::Result<()> {
        let mut parameters = self.parameters.clone();
        parameters.push(("limit", self.page_records.to_string()));
        parameters.extend(self.cursor.clone().map(|cursor| ("cursor", cursor)));
        let mut page: SearchPage = self.client.ask("/api/v1/search", &parameters)?;
        // A server may allow only small pages, so a large one is requested only if it is needed.
        let wanted = self.sorted_records.filter(|wanted| *wanted > self.page_records);
        if let Some(wanted) = wanted.filter(|_| page.records.len() == self.page_records) {
            self.page_records = wanted;
            return self.turn();
        }
        self.started = true;
        if page.completeness.covered.is_some() && page.next_cursor.is_some() {
            match self.resumes {
                true => page.completeness.forget_timeout(),
                false => self.timeout_cursor = page.next_cursor.take(),
            }
        }
        self.cursor = page.next_cursor;
        self.page = page.records.into_iter();
        self.completeness.merge(page.completeness);
        for note in page.notes {
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        }
        Ok(())
    }
}

impl Iterator for Pages<'_> {
    type Item = anyhow::Result<Box<RawValue>>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(record) = self.page.next() {
                return Some(Ok(record));
            }
            if self.started && self.cursor.is_none() {
                return None;
            }
            if let Err(error) = self.turn() {
                self.started = true;
                self.cursor = None;
                return Some(Err(error));
            }
        }
    }
}
