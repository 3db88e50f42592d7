//! Tells what a scan has read, and what it has not.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{RecordId, UnixNanos};

/// The prefix of the error of a shard.
pub const SHARD_FAILURE: &str = "shard ";

/// Why a read has no result. A partly readable result is returned with [`Coverage`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The query was cancelled.
    #[error("cancelled")]
    Cancelled,
}

/// What was read for a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The number of shards that were read, or ruled out by time or index.
    pub shards_searched: usize,
    /// The errors of unreadable data.
    pub failures: Vec<String>,
    /// If the scan has stopped at its deadline, the time of which it has read all records.
    pub covered: Option<CoveredTime>,
}

/// A part of the time range of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoveredTime {
    /// From this time on, inclusive.
    From(UnixNanos),
    /// Up to this time, exclusive.
    Until(UnixNanos),
}

impl CoveredTime {
    /// The position between the covered records and the others. A search continues after it.
    pub fn border(self) -> (UnixNanos, RecordId) {
        match self {
            CoveredTime::From(time) => (time, RecordId(0)),
            CoveredTime::Until(time) => (time.saturating_add_signed(-1), RecordId(u64::MAX)),
        }
    }

    /// Whether a time is covered.
    pub fn contains(self, time: UnixNanos) -> bool {
        match self {
            CoveredTime::From(start) => time >= start,
            CoveredTime::Until(end) => time < end,
        }
    }
}

impl Coverage {
    /// The number of unreadable shards. (Other failures concern the log.)
    pub fn shards_failed(&self) -> usize {
        let shards = self.failures.iter().filter_map(|failure| failure.strip_prefix(SHARD_FAILURE));
        // Each damaged segment of a shard has its own failure.
        shards.filter_map(|failure| failure.split(' ').next()).collect::<BTreeSet<_>>().len()
    }

    /// Adds the coverage of another scan of the same shards.
    pub fn include(&mut self, other: Coverage) {
        self.shards_searched = self.shards_searched.max(other.shards_searched);
        self.add_failures(other.failures);
        self.covered = self.covered.or(other.covered);
    }

    /// Adds the failures of another read that are not known yet.
    pub fn add_failures(&mut self, failures: Vec<String>) {
        for failure in failures {
            if !self.failures.contains(&failure) {
                self.failures.push(failure);
            }
        }
    }
}
