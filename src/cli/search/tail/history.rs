//! Finds and prints the matches that a tail shows before the new ones.
//!
//! The server of `--file` drops its records while it reads large files. So the history *saves* the
//! matches that it may print, and merges them with those that the server still has.

use std::cmp::Reverse;

use anyhow::Context as _;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::cli::arguments::TimeRange;
use crate::cli::client::{Client, Pages, Search};
use crate::cli::output::{LineKind, Printer};
use crate::terminal;

/// A history without a limit saves so many bytes. Further matches stay on the server's disk.
const SAVED_BYTES_MAX: usize = 16 << 20;

/// The earlier matches of a tail.
pub(super) struct History {
    search: Search,
    /// Only so many of the newest are printed.
    limit: Option<usize>,
    needs_rows: bool,
    saved: Vec<EarlierMatch>,
    is_full: bool,
}

struct EarlierMatch {
    raw: Box<RawValue>,
    time: Timestamp,
    record_id: u64,
}

impl EarlierMatch {
    fn parse(raw: Box<RawValue>) -> anyhow::Result<EarlierMatch> {
        #[derive(Deserialize)]
        struct Position<'a> {
            timestamp: Timestamp,
            record_id: &'a str,
        }
        let Position { timestamp, record_id } = serde_json::from_str(raw.get())?;
        let record_id = record_id.parse().context("the server sent an invalid record id")?;
        Ok(EarlierMatch { raw, time: timestamp, record_id })
    }

    /// The order of the server. The rows of one record are equal, and keep their order in a sort.
    fn order(&self) -> (Timestamp, u64) {
        (self.time, self.record_id)
    }
}

impl History {
    pub(super) fn new(
        query: String,
        range: TimeRange,
        limit: Option<usize>,
        needs_rows: bool,
    ) -> History {
        let search = Search { query, range, newest_first: limit.is_some() };
        History { search, limit, needs_rows, saved: Vec::new(), is_full: false }
    }

    /// Saves the matches that the server has. Returns whether it may then drop all its records.
    pub(super) fn save(&mut self, client: &Client) -> bool {
        if self.is_full {
            return false;
        }
        let mut pages = self.pages(client);
        let mut bytes: usize = self.saved.iter().map(|saved| saved.raw.get().len()).sum();
        let mut found = Vec::new();
        for raw in pages.by_ref().take(self.limit.unwrap_or(usize::MAX)) {
            // The search of `print` meets the same error, and reports it.
            let Ok(next) = raw.and_then(EarlierMatch::parse) else { return false };
            bytes += next.raw.get().len();
            if self.limit.is_none() && bytes > SAVED_BYTES_MAX {
                self.is_full = true;
                return false;
            }
            found.push(next);
        }
        if pages.completeness.is_partial() {
            return false;
        }
        self.add(found);
        true
    }

    /// Prints the matches, the oldest first, as far as `claim` agrees to the id of their record.
    pub(super) fn print(
        mut self,
        client: &Client,
        printer: &mut Printer,
        mut claim: impl FnMut(u64) -> bool,
    ) -> anyhow::Result<()> {
        let mut pages = self.pages(client);
        let mut stored = pages.by_ref().take(self.limit.unwrap_or(usize::MAX));
        if self.limit.is_some() {
            let newest = stored.by_ref().map(|raw| EarlierMatch::parse(raw?));
            self.add(newest.collect::<anyhow::Result<_>>()?);

            // Without `--since`, the matches look like those that a server sends before new ones.
            if self.search.range.start.is_some() {
                printer.align(self.saved.iter().map(|saved| saved.raw.as_ref()));
            }
        }

        let mut print = |next: EarlierMatch| {
            if claim(next.record_id) { printer.record(&next.raw, LineKind::None) } else { Ok(()) }
        };
        self.saved.sort_by_key(EarlierMatch::order);
        let mut saved = self.saved.into_iter().peekable();
        for raw in stored {
            let next = EarlierMatch::parse(raw?)?;
            while let Some(earlier) = saved.next_if(|saved| saved.order() < next.order()) {
                print(earlier)?;
            }
            print(next)?;
        }
        saved.try_for_each(print)?;

        if pages.completeness.is_partial() {
            printer.flush()?;
            terminal::note(&format!("the earlier records are {}", pages.completeness.words()));
        }
        Ok(())
    }

    fn pages<'c>(&self, client: &'c Client) -> Pages<'c> {
        client.search(&self.search, self.limit).with_rows(self.needs_rows)
    }

    fn add(&mut self, found: Vec<EarlierMatch>) {
        self.saved.extend(found);
        if let Some(limit) = self.limit {
            self.saved.sort_by_key(|saved| Reverse(saved.order()));
            self.saved.truncate(limit);
        }
    }
}
