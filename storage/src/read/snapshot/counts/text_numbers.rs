//! Numbers different texts, for groups and distinct values.

use hashbrown::HashTable;

/// Different texts, numbered from 0 in the order in which they were added.
///
/// All texts share one buffer. With a string for each, most of the time would go to allocations and
/// to cache misses.
#[derive(Clone, Debug, Default)]
pub(super) struct TextNumbers {
    hasher: ahash::RandomState,
    table: HashTable<Entry>,
    texts: String,
    /// By number, where each text ends.
    ends: Vec<usize>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    /// The table grows without reading a text.
    hash: u32,
    number: u32,
}

impl TextNumbers {
    /// The number of a text, if it has one.
    #[inline]
    pub(super) fn find(&self, text: &str) -> Option<u32> {
        let hash = self.hash_of(text);
        let is_equal = |entry: &Entry| entry.hash == hash && self.text(entry.number) == text;
        self.table.find(widened(hash), is_equal).map(|entry| entry.number)
    }

    /// Adds a text that has no number yet, and returns its number.
    pub(super) fn add(&mut self, text: &str) -> u32 {
        let number = u32::try_from(self.len()).expect("the memory limits allow fewer texts");
        let entry = Entry { hash: self.hash_of(text), number };
        self.table.insert_unique(widened(entry.hash), entry, |entry| widened(entry.hash));
        self.texts.push_str(text);
        self.ends.push(self.texts.len());
        number
    }

    #[inline]
    pub(super) fn text(&self, number: u32) -> &str {
        let start = number.checked_sub(1).map_or(0, |before| self.ends[before as usize]);
        &self.texts[start..self.ends[number as usize]]
    }

    /// The texts in the order of their numbers.
    pub(super) fn iter(&self) -> impl Iterator<Item = &str> {
        (0..self.len() as u32).map(|number| self.text(number))
    }

    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    #[inline]
    fn hash_of(&self, text: &str) -> u32 {
        self.hasher.hash_one(text) as u32
    }
}

/// A hash with 64 bits. hashbrown takes the bucket from the lowest bits, and its tag from the
/// highest seven (`h1` in `raw.rs`, and `Tag::full`).
#[inline]
fn widened(hash: u32) -> u64 {
    u64::from(hash) << u32::BITS | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use indexmap::IndexSet;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn texts_have_the_places_of_an_ordered_set(
            texts in prop::collection::vec("[aä]{0,6}", 0..200),
        ) {
            let mut numbers = TextNumbers::default();
            let mut expected = IndexSet::new();
            for text in &texts {
                let number = numbers.find(text).unwrap_or_else(|| numbers.add(text));
                prop_assert_eq!(number as usize, expected.insert_full(text.as_str()).0);
            }
            prop_assert!(numbers.iter().eq(expected));
        }
    }
}
