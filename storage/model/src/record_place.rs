//! Locates a record, so that it can be read again from the same snapshot.

use serde::{Deserialize, Serialize};

use crate::{Coverage, Record};

/// The location of a record, valid as long as its snapshot. Queries hold millions, so it is small.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RecordPlace {
    /// In the lowest bit whether it is in a shard. Above it the number of the batch, or those of
    /// the segment (8 bits) and the shard.
    source: u32,
    /// The row within its batch or segment.
    pub row: u32,
}

impl RecordPlace {
    /// In a batch in memory.
    pub fn in_memory(batch: usize, row: u32) -> RecordPlace {
        RecordPlace::of(RecordSource::Memory(batch), row)
    }

    /// In a batch or a segment.
    pub fn of(source: RecordSource, row: u32) -> RecordPlace {
        let source = match source {
            RecordSource::Memory(number) => (number as u32) << 1,
            RecordSource::Shard(shard, segment) => {
                (shard as u32) << 9 | u32::from(segment) << 1 | 1
            }
        };
        RecordPlace { source, row }
    }

    /// The batch or the segment that has the record.
    pub fn source(self) -> RecordSource {
        let number = (self.source >> 1) as usize;
        if self.source & 1 == 0 {
            RecordSource::Memory(number)
        } else {
            RecordSource::Shard(number >> 8, number as u8)
        }
    }
}

/// The source of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordSource {
    /// The number of a batch in memory.
    Memory(usize),
    /// The numbers of the shard and of its segment.
    Shard(usize, u8),
}

/// The records at the first of some places: as many as fit on a page, and at least one.
#[derive(Clone, Debug, Default)]
pub struct PlacedRecords {
    /// In the order of their places. Those of an unreadable shard are missing.
    pub records: Vec<Record>,
    /// The number of the places that were read.
    pub places: usize,
    /// What could not be read.
    pub coverage: Coverage,
}
