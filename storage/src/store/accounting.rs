//! Counts the records that arrive, and what became of each.
//!
//! `received = stored + rejected + dropped + deduplicated + in flight` holds at every read: each
//! change is one step under one lock, and a reader sees all terms at the same moment. The terms
//! come from different places; otherwise the equation would prove nothing. *Received* is what the
//! decoder counted in the request. *Rejected* is what the server refused by name, and what its
//! response reported as not stored. *Dropped* is what drop rules matched. *Stored* are the rows
//! that became readable. *In flight* are the rows that were handed to the store and have no result
//! yet. The number of stored records is also compared with the number of record ids that the store
//! assigned.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::model::Signal;

/// The labels under which records are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccountLabels {
    /// What the records are: `logs` or `spans`.
    pub signal: &'static str,
    /// The endpoint or protocol by which they arrived.
    pub transport: &'static str,
}

impl AccountLabels {
    /// The labels of a signal and a transport.
    pub fn new(signal: Signal, transport: &'static str) -> AccountLabels {
        AccountLabels { signal: signal.as_str(), transport }
    }
}

/// The counts for one set of labels, since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// Records in requests that were decoded, valid or not.
    pub received: u64,
    /// Records that became readable.
    pub stored: u64,
    /// Records rejected by name, and records of requests of which nothing was stored.
    pub rejected: u64,
    /// Records that a drop rule matched.
    pub dropped: u64,
    /// Records of duplicate requests.
    pub deduplicated: u64,
    /// Records that have no result yet.
    pub in_flight: u64,
}

impl RecordCounts {
    /// Received minus all results. Anything but 0 means that records were lost or counted twice.
    pub fn unaccounted(&self) -> i64 {
        let settled =
            self.stored + self.rejected + self.dropped + self.deduplicated + self.in_flight;
        self.received.wrapping_sub(settled) as i64
    }
}

/// The counts of all records of a process. Clones share one state.
#[derive(Clone, Debug, Default)]
pub struct RecordAccounting {
    book: Arc<Mutex<Totals>>,
}

#[derive(Debug, Default)]
struct Totals {
    accounts: BTreeMap<AccountLabels, RecordCounts>,
    /// Record ids that the store assigned since the process started.
    numbered: u64,
    /// A description of the first mismatch.
    first_mismatch: Option<String>,
    mismatches: u64,
}

impl RecordAccounting {
    /// Creates the counters of these labels with the value 0, so that monitoring sees the first
    /// increase.
    pub fn open(&self, account: AccountLabels) {
        self.book.lock().accounts.entry(account).or_default();
    }

    /// Adds a request with `received` records: `rejected` were rejected, and `handed_over` go to
    /// the store.
    pub fn receive(
        &self,
        account: AccountLabels,
        received: usize,
        rejected: usize,
        handed_over: usize,
    ) -> InFlightRecords {
        let records = handed_over as u64;
        self.change(account, |counts| {
            counts.received += received as u64;
            counts.rejected += rejected as u64;
            counts.in_flight += records;
        });
        InFlightRecords { ledger: self.clone(), account, records, is_final: false }
    }

    /// Adds the record ids that the store assigned to readable records; called after `stored`.
    pub(crate) fn number(&self, records: u64) {
        let mut book = self.book.lock();
        book.numbered += records;
        let stored: u64 = book.accounts.values().map(|counts| counts.stored).sum();
        if stored != book.numbered {
            let numbered = book.numbered;
            book.note_mismatch(format!(
                "{stored} records were stored and {numbered} record ids assigned"
            ));
        }
    }

    /// The counts for all labels, at one moment.
    pub fn counts(&self) -> BTreeMap<AccountLabels, RecordCounts> {
        self.book.lock().accounts.clone()
    }

    /// A description of the first mismatch. It stays until the process restarts.
    pub fn first_mismatch(&self) -> Option<String> {
        self.book.lock().first_mismatch.clone()
    }

    fn change(&self, account: AccountLabels, change: impl FnOnce(&mut RecordCounts)) {
        let mut book = self.book.lock();
        let counts = book.accounts.entry(account).or_default();
        let before = counts.unaccounted();
        change(counts);
        let (now, counts) = (counts.unaccounted(), *counts);
        if now != before {
            let AccountLabels { signal, transport } = account;
            book.note_mismatch(format!(
                "{} {signal} received by {transport} are unaccounted for: {counts:?}",
                now - before
            ));
        }
    }
}

impl Totals {
    fn note_mismatch(&mut self, what: String) {
        self.mismatches += 1;
        tracing::error!(mismatch = %what, "record accounting does not match: this is a bug in \
                                           needle; \
             keep the server log and report it");
        self.first_mismatch.get_or_insert(what);
    }
}

/// The records of one request from their arrival until their result is known. If this is dropped
/// before, they count as rejected, because nothing was stored.
#[derive(Debug)]
pub struct InFlightRecords {
    ledger: RecordAccounting,
    account: AccountLabels,
    records: u64,
    is_final: bool,
}

impl InFlightRecords {
    /// So many of the records do not go to the store, because drop rules matched them.
    pub fn dropped(&mut self, rows: usize) {
        self.records -= rows as u64;
        self.ledger.change(self.account, |counts| {
            counts.in_flight -= rows as u64;
            counts.dropped += rows as u64;
        });
    }

    /// This many rows became readable.
    pub fn stored(mut self, rows: usize) {
        self.finalize(|counts| counts.stored += rows as u64);
    }

    /// The request is a duplicate.
    pub(crate) fn deduplicated(mut self) {
        let records = self.records;
        self.finalize(|counts| counts.deduplicated += records);
    }

    fn finalize(&mut self, outcome: impl FnOnce(&mut RecordCounts)) {
        self.is_final = true;
        let records = self.records;
        self.ledger.change(self.account, |counts| {
            counts.in_flight -= records;
            outcome(counts);
        });
    }
}

impl Drop for InFlightRecords {
    fn drop(&mut self) {
        if !self.is_final {
            let records = self.records;
            self.finalize(|counts| counts.rejected += records);
        }
    }
}

/// A metric: its name, its help text, and the count.
type Term = (&'static str, &'static str, fn(&RecordCounts) -> u64);

const COUNTERS: [Term; 5] = [
    ("needle_records_received", "Records in decoded requests, valid or not.", |counts| {
        counts.received
    }),
    ("needle_records_stored", "Records stored: on disk and found by queries.", |counts| {
        counts.stored
    }),
    (
        "needle_records_rejected",
        "Records that were rejected, and records of requests of which nothing was stored.",
        |counts| counts.rejected,
    ),
    ("needle_records_dropped", "Records that a drop rule matched.", |counts| counts.dropped),
    ("needle_records_deduplicated", "Records of duplicate requests.", |counts| counts.deduplicated),
];

impl Collector for RecordAccounting {
    /// Encodes all terms of one moment, so that the equation holds in every scrape.
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let (accounts, mismatches) = {
            let book = self.book.lock();
            (book.accounts.clone(), book.mismatches)
        };
        for (name, help, term) in COUNTERS {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            for (account, counts) in &accounts {
                ConstCounter::new(term(counts)).encode(family.encode_family(&account.labels())?)?;
            }
        }
        let help = "Records that were decoded and are not stored yet.";
        let mut family =
            encoder.encode_descriptor("needle_records_in_flight", help, None, MetricType::Gauge)?;
        for (account, counts) in &accounts {
            ConstGauge::new(counts.in_flight as i64)
                .encode(family.encode_family(&account.labels())?)?;
        }
        let help =
            "Received minus stored, rejected, dropped, deduplicated and in flight: must be 0.";
        let mut family = encoder.encode_descriptor(
            "needle_records_unaccounted",
            help,
            None,
            MetricType::Gauge,
        )?;
        for (account, counts) in &accounts {
            ConstGauge::new(counts.unaccounted())
                .encode(family.encode_family(&account.labels())?)?;
        }
        let help = "Mismatches in the record accounting: must be 0.";
        let family = encoder.encode_descriptor(
            "needle_records_mismatches",
            help,
            None,
            MetricType::Counter,
        )?;
        ConstCounter::new(mismatches).encode(family)
    }
}

impl AccountLabels {
    fn labels(&self) -> [(&'static str, &'static str); 2] {
        [("signal", self.signal), ("transport", self.transport)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account() -> AccountLabels {
        AccountLabels::new(Signal::Logs, "grpc")
    }

    fn terms(ledger: &RecordAccounting) -> (u64, u64, u64, u64, u64) {
        let counts = ledger.counts()[&account()];
        (counts.received, counts.stored, counts.rejected, counts.deduplicated, counts.in_flight)
    }

    #[test]
    fn every_record_is_counted_in_exactly_one_state() {
        let ledger = RecordAccounting::default();
        let stored = ledger.receive(account(), 10, 3, 7);
        let repeated = ledger.receive(account(), 2, 0, 2);
        let given_up = ledger.receive(account(), 5, 0, 5);
        assert_eq!(terms(&ledger), (17, 0, 3, 0, 14));
        stored.stored(7);
        repeated.deduplicated();
        drop(given_up);
        assert_eq!(terms(&ledger), (17, 7, 8, 2, 0));
        ledger.number(7);
        assert_eq!(ledger.first_mismatch(), None);
    }

    #[test]
    fn a_mismatch_is_reported_until_a_restart() {
        let lost = RecordAccounting::default();
        lost.receive(account(), 10, 0, 10).stored(9);
        assert!(
            lost.first_mismatch()
                .unwrap()
                .starts_with("1 logs received by grpc are unaccounted for"),
            "{:?}",
            lost.first_mismatch()
        );
        assert_eq!(lost.counts()[&account()].unaccounted(), 1);
        let uncounted = RecordAccounting::default();
        drop(uncounted.receive(account(), 10, 1, 8));
        assert!(uncounted.first_mismatch().is_some());
        let unnumbered = RecordAccounting::default();
        unnumbered.receive(account(), 10, 0, 10).stored(10);
        unnumbered.number(9);
        assert_eq!(
            unnumbered.first_mismatch().unwrap(),
            "10 records were stored and 9 record ids assigned"
        );
        unnumbered.receive(account(), 1, 0, 1).stored(1);
        unnumbered.number(2);
        assert!(unnumbered.first_mismatch().is_some(), "a mismatch stays visible");
    }
}
