//! Maps an id, or the value of a field, to the pages whose rows may have it.
//!
//! In a dictionary of terms an incompressible id takes its full length, and a value that occurs in
//! one journey takes a byte for each of its rows. Here an entry is a fingerprint and a page number,
//! about two bytes. That is enough, because rows are sorted by journey: both occur in one or two
//! pages of a section, and these are read anyway. The columns then determine the rows.
//!
//! Entries are sorted by key. The highest bits of the key select the bucket of an entry, and the
//! next [`FINGERPRINT_BITS`] are stored. An absent key matches a page in about one of eight lookups
//! (16 to 32 entries of a bucket on average, against 256 fingerprints), which costs an unnecessary
//! read of a column's page. A value that occurs in many pages has a single entry for all pages,
//! because a list of them would not narrow the search.
//!
//! ```text
//! bucket starts  2^bucket_bits + 1 numbers of 4 bytes: the first entry of each bucket, then their
//!                number
//! entries        each fingerprint (8 bits), then page (page_bits), packed from the lowest bit of
//!                the first byte on; a page of only ones stands for every page
//! padding        8 bytes
//! ```

use std::io;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::row_ranges::RowRanges;
use crate::bits::BitWriter;
use crate::model::IdHash;

/// A value in more than one of this many pages has a single entry, if the shard has at least this
/// many pages.
const EVERYWHERE_SHARE: usize = 4;
const EVERYWHERE_PAGES_MIN: u32 = 8;
const FINGERPRINT_BITS: u32 = 8;
/// The maximum average number of entries in a bucket.
const BUCKET_ENTRIES: usize = 32;
/// More bytes than reading one entry can touch.
const PADDING: [u8; 8] = [0; 8];

/// The layout of the entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FingerprintIndexLayout {
    pub(super) entries: u32,
    bucket_bits: u32,
    fingerprint_bits: u32,
    page_bits: u32,
    page_rows: u32,
}

/// The key of an entry: the hash of an id, or of a field's value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Fingerprint(u64);

impl Fingerprint {
    /// The key of an id.
    pub(super) fn of_id(key: IdHash) -> Fingerprint {
        Fingerprint(key.0)
    }

    /// The key of a field's value.
    #[inline]
    pub(super) fn of_value(field: FieldKey, value: &str) -> Fingerprint {
        Fingerprint(XxHash3_64::oneshot_with_seed(field.0, value.as_bytes()))
    }

    /// The key of a field with any value.
    pub(super) fn of_field(field: FieldKey) -> Fingerprint {
        Fingerprint(field.0)
    }
}

/// The hash of a field, which distinguishes equal values of different fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FieldKey(u64);

impl FieldKey {
    /// The hash of an attribute key.
    pub(super) fn of_attribute(key: &str) -> FieldKey {
        FieldKey(XxHash3_64::oneshot_with_seed(1, key.as_bytes()))
    }

    /// The hash of a column that is not an attribute.
    pub(super) fn of_column(name: &str) -> FieldKey {
        FieldKey(XxHash3_64::oneshot_with_seed(2, name.as_bytes()))
    }
}

/// The result of a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PageMatch {
    /// Any row may match.
    Everywhere,
    /// Only these rows may match: whole pages.
    In(RowRanges),
}

/// The builder sorts entries as one number: the page replaces these low bits of the key, which are
/// not stored.
const PAGE_MASK: u64 = (1 << 20) - 1;
/// The number of entries that the builder remembers, to drop most repetitions before it sorts.
const RECENT_ENTRIES: usize = 4_096;

/// Collects the entries of all pages.
#[derive(Debug)]
pub(super) struct FingerprintIndexBuilder {
    page_rows: u32,
    page: u32,
    /// The first row of the next page.
    page_end: u32,
    /// Keys by their low bits. The lowest is set in each, so that 0 is none.
    recent: Box<[u64; RECENT_ENTRIES]>,
    entries: Vec<u64>,
    ids: Vec<IdHash>,
}

impl FingerprintIndexBuilder {
    pub(super) fn new(page_rows: u32) -> FingerprintIndexBuilder {
        let (recent, entries, ids) = (Box::new([0; RECENT_ENTRIES]), Vec::new(), Vec::new());
        FingerprintIndexBuilder { page_rows, page: 0, page_end: page_rows, recent, entries, ids }
    }

    /// The page of a row. Rows arrive in ascending order.
    #[inline]
    pub(super) fn page_of(&mut self, row: u32) -> u32 {
        if row >= self.page_end {
            self.recent.fill(0);
            self.page = row / self.page_rows;
            self.page_end = (self.page + 1).saturating_mul(self.page_rows);
        }
        self.page
    }

    /// The number of rows from this one to the end of its page.
    pub(super) fn rows_left(&mut self, row: u32) -> u32 {
        self.page_of(row);
        self.page_end - row
    }

    /// Adds an id of a row. Rows arrive in ascending order.
    pub(super) fn add_id(&mut self, key: IdHash, row: u32) {
        if self.add(Fingerprint::of_id(key), row) {
            self.ids.push(key);
        }
    }

    /// Adds a key of a row. False if its page is known to have it already.
    #[inline]
    pub(super) fn add(&mut self, key: Fingerprint, row: u32) -> bool {
        let page = self.page_of(row);
        let recent = &mut self.recent[key.0 as usize % RECENT_ENTRIES];
        let is_new = std::mem::replace(recent, key.0 | 1) != key.0 | 1;
        if is_new {
            self.add_to_page(key, page);
        }
        is_new
    }

    /// Adds a key to the current page or an earlier one.
    #[inline]
    pub(super) fn add_to_page(&mut self, key: Fingerprint, page: u32) {
        self.entries.push(key.0 & !PAGE_MASK | u64::from(page));
    }

    /// The bytes, their layout, and the hashes of all ids, ascending and unique.
    pub(super) fn finish(mut self) -> (Vec<u8>, FingerprintIndexLayout, Vec<IdHash>) {
        self.entries.sort_unstable();
        self.entries.dedup();
        let pages = self.page + 1;
        let page_bits = u32::BITS - pages.leading_zeros();
        let entries = with_everywhere(&self.entries, pages, page_bits);
        let description = FingerprintIndexLayout {
            entries: u32::try_from(entries.len()).expect("a shard has far fewer than 2^32 values"),
            bucket_bits: (entries.len() / BUCKET_ENTRIES).max(1).next_power_of_two().ilog2(),
            fingerprint_bits: FINGERPRINT_BITS,
            page_bits,
            page_rows: self.page_rows,
        };
        let mut bytes = Vec::new();
        let mut begun = 0;
        for bucket in 0..=1_u64 << description.bucket_bits {
            begun += entries[begun..]
                .iter()
                .take_while(|entry| description.bucket(Fingerprint(**entry)) < bucket)
                .count();
            bytes.extend((begun as u32).to_le_bytes());
        }
        let mut packed = BitWriter::default();
        for entry in entries {
            packed.put(description.fingerprint(Fingerprint(entry)), description.fingerprint_bits);
            packed.put(entry & PAGE_MASK, description.page_bits);
        }
        bytes.extend(packed.take_bytes());
        bytes.extend(PADDING);
        self.ids.sort_unstable();
        self.ids.dedup();
        (bytes, description, self.ids)
    }
}

/// The entries, with a single one for each key that occurs in too many pages.
fn with_everywhere(entries: &[u64], pages: u32, page_bits: u32) -> Vec<u64> {
    let many = pages as usize / EVERYWHERE_SHARE;
    let mut kept = Vec::with_capacity(entries.len());
    for of_key in entries.chunk_by(|one, other| one ^ other <= PAGE_MASK) {
        if pages >= EVERYWHERE_PAGES_MIN && of_key.len() > many {
            kept.push(of_key[0] & !PAGE_MASK | u64::from(everywhere(page_bits)));
        } else {
            kept.extend_from_slice(of_key);
        }
    }
    kept
}

/// The page number that means every page: one more than the highest.
fn everywhere(page_bits: u32) -> u32 {
    (1 << page_bits) - 1
}

impl FingerprintIndexLayout {
    /// Whether the layout is valid: written ones never have more bits.
    pub(super) fn is_valid(&self) -> bool {
        self.bucket_bits < u32::BITS
            && (1..u32::BITS).contains(&self.fingerprint_bits)
            && self.page_bits < u32::BITS
    }

    fn bucket(&self, key: Fingerprint) -> u64 {
        key.0.checked_shr(u64::BITS - self.bucket_bits).unwrap_or(0)
    }

    fn fingerprint(&self, key: Fingerprint) -> u64 {
        (key.0 << self.bucket_bits) >> (u64::BITS - self.fingerprint_bits)
    }

    fn entry_bits(&self) -> u64 {
        u64::from(self.fingerprint_bits + self.page_bits)
    }

    fn entries_offset(&self) -> u64 {
        4 * ((1 << self.bucket_bits) + 1)
    }

    /// The length of the index.
    #[cfg(test)]
    fn bytes(&self) -> u64 {
        self.entries_offset()
            + (u64::from(self.entries) * self.entry_bits()).div_ceil(8)
            + PADDING.len() as u64
    }

    /// The rows that may have the key. `read` reads a range of the index.
    pub(super) fn find(
        &self,
        key: Fingerprint,
        rows: u32,
        read: impl Fn(Range<u64>) -> io::Result<bytes::Bytes>,
    ) -> io::Result<PageMatch> {
        let at = 4 * self.bucket(key);
        let starts = read(at..at + 8)?;
        let number =
            |at: usize| u32::from_le_bytes(starts[at..at + 4].try_into().expect("four bytes"));
        let (first, end) = (u64::from(number(0)), u64::from(number(4)));
        if first > end || end > u64::from(self.entries) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the fingerprint index is not sorted",
            ));
        }
        let first_byte = first * self.entry_bits() / 8;
        let offset = self.entries_offset();
        let packed = read(
            offset + first_byte
                ..offset + (end * self.entry_bits()).div_ceil(8) + PADDING.len() as u64,
        )?;
        let mut pages = Vec::new();
        for entry in first..end {
            let bit = entry * self.entry_bits() - first_byte * 8;
            if bits(&packed, bit, self.fingerprint_bits) == self.fingerprint(key) {
                pages
                    .push(bits(&packed, bit + u64::from(self.fingerprint_bits), self.page_bits)
                        as u32);
            }
        }
        if pages.contains(&everywhere(self.page_bits)) {
            return Ok(PageMatch::Everywhere);
        }
        // Equal fingerprints are sorted by their full keys, so their pages may be out of order.
        pages.sort_unstable();
        let mut found = RowRanges::default();
        for page in pages {
            let start = page.saturating_mul(self.page_rows).min(rows);
            found.push(start..start.saturating_add(self.page_rows).min(rows));
        }
        Ok(PageMatch::In(found))
    }

    /// All rows of the pages that have some rows, in a shard of `rows` rows.
    pub(super) fn whole_pages(&self, some: &RowRanges, rows: u32) -> RowRanges {
        let pages = |range: &Range<u32>| {
            let end = range.end.div_ceil(self.page_rows).saturating_mul(self.page_rows);
            range.start - range.start % self.page_rows..end.min(rows)
        };
        RowRanges::of_ranges(some.ranges().iter().map(pages).collect())
    }
}

/// Up to 32 bits at a bit offset.
fn bits(packed: &[u8], bit: u64, count: u32) -> u64 {
    let from = (bit / 8) as usize;
    let word =
        u64::from_le_bytes(packed[from..from + 8].try_into().expect("the padding is long enough"));
    (word >> (bit % 8)) & ((1 << count) - 1)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;

    const PAGE_ROWS: u32 = 2_048;

    fn key(number: u64) -> Fingerprint {
        Fingerprint::of_value(FieldKey::of_attribute("order"), &number.to_string())
    }

    fn pages(
        description: &FingerprintIndexLayout,
        bytes: &[u8],
        wanted: Fingerprint,
        rows: u32,
    ) -> BTreeSet<u32> {
        let read = |range: Range<u64>| {
            Ok(bytes::Bytes::copy_from_slice(&bytes[range.start as usize..range.end as usize]))
        };
        match description.find(wanted, rows, read).unwrap() {
            PageMatch::Everywhere => (0..rows.div_ceil(PAGE_ROWS)).collect(),
            PageMatch::In(found) => found.rows().map(|row| row / PAGE_ROWS).collect(),
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]
        #[test]
        fn every_page_of_a_value_is_found(
            mut held in prop::collection::vec((0..40_000_u32, 0..500_u64), 0..2_000),
        ) {
            held.sort_unstable();
            let mut builder = FingerprintIndexBuilder::new(PAGE_ROWS);
            let mut expected: BTreeMap<u64, BTreeSet<u32>> = BTreeMap::new();
            for (row, value) in held {
                builder.add(key(value), row);
                expected.entry(value).or_default().insert(row / PAGE_ROWS);
            }
            let (bytes, description, _) = builder.finish();
            prop_assert_eq!(bytes.len() as u64, description.bytes());
            for (value, wanted) in &expected {
                prop_assert!(pages(&description, &bytes, key(*value), 40_000).is_superset(wanted));
            }
        }
    }

    #[test]
    fn a_value_costs_two_bytes_and_few_foreign_ones_are_found() {
        let mut builder = FingerprintIndexBuilder::new(PAGE_ROWS);
        (0..100_000).for_each(|row| {
            builder.add(key(u64::from(row)), row);
            builder.add(key(u64::MAX), row);
        });
        let (bytes, description, _) = builder.finish();
        assert!(bytes.len() < 210_000, "{} bytes for 100,000 values", bytes.len());
        assert_eq!(
            pages(&description, &bytes, key(u64::MAX), 100_000).len(),
            49,
            "it occurs in every page"
        );
        let foreign = (1_000_000..1_020_000)
            .filter(|value| !pages(&description, &bytes, key(*value), 100_000).is_empty())
            .count();
        assert!(
            (1_000..4_000).contains(&foreign),
            "{foreign} of 20,000: 1 of 8 to 1 of 16 is expected"
        );
    }
}
