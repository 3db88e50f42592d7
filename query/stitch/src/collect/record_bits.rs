//! Stores record ids as one bit each. Those that a query meets are mostly consecutive.

use std::collections::HashMap;

use needle_model::RecordId;

/// A set of record ids.
#[derive(Default)]
pub struct RecordBits {
    words: HashMap<u64, u64, ahash::RandomState>,
    count: usize,
}

impl RecordBits {
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Whether the set has a record.
    pub fn contains(&self, RecordId(id): RecordId) -> bool {
        self.words.get(&(id / 64)).is_some_and(|word| word >> (id % 64) & 1 == 1)
    }

    /// Whether the id is new.
    pub fn insert(&mut self, RecordId(id): RecordId) -> bool {
        let (word, bit) = (self.words.entry(id / 64).or_default(), 1 << (id % 64));
        let is_new = *word & bit == 0;
        *word |= bit;
        self.count += usize::from(is_new);
        is_new
    }

    /// Removes a record.
    pub fn remove(&mut self, RecordId(id): RecordId) {
        if let Some(word) = self.words.get_mut(&(id / 64)) {
            self.count -= (*word >> (id % 64) & 1) as usize;
            *word &= !(1 << (id % 64));
        }
    }

    pub(crate) fn extend(&mut self, ids: impl Iterator<Item = RecordId>) {
        ids.for_each(|id| _ = self.insert(id));
    }
}
