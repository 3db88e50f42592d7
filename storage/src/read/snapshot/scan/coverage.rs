//! Tells what a scan has read, and what it has not.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::ScanError;
use crate::model::{RecordId, UnixNanos};
use crate::read::snapshot::ReadError;
use crate::shard::ShardMeta;

/// The prefix of the error of a shard.
const SHARD_FAILURE: &str = "shard ";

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

    pub(crate) fn contains(self, time: UnixNanos) -> bool {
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

    /// The result of reading a batch; none if it cannot be read.
    pub(crate) fn note_batch<T>(
        &mut self,
        read: Result<T, ScanError>,
    ) -> Result<Option<T>, ReadError> {
        match read {
            Ok(result) => Ok(Some(result)),
            Err(ScanError::Cancelled) => Err(ReadError::Cancelled),
            Err(ScanError::Unreadable(failure)) => {
                self.add_failures(vec![failure]);
                Ok(None)
            }
        }
    }

    pub(crate) fn note(
        &mut self,
        shard: &ShardMeta,
        read: Result<(), ScanError>,
    ) -> Result<(), ReadError> {
        match read {
            Ok(()) => Ok(()),
            Err(ScanError::Cancelled) => Err(ReadError::Cancelled),
            Err(ScanError::Unreadable(reason)) => {
                let failure = format!("{SHARD_FAILURE}{} cannot be read: {reason}", shard.path);
                tracing::error!("{failure}");
                if !self.failures.contains(&failure) {
                    self.failures.push(failure);
                }
                Ok(())
            }
        }
    }
}
