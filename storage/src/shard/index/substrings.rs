//! Finds the words of the dictionary that contain a text.
//!
//! tantivy decodes the place of each word's rows on the way, which takes a hundred times as long as
//! the search. So the read cache keeps the words by themselves, and they tell where to look.

use arrow::array::{Array as _, StringArray, StringBuilder};
use memchr::memmem::Finder;
use tantivy::InvertedIndexReader;

use super::{Candidates, ShardIndex, collect};
use crate::shard::word_terms::may_be_cut;
use crate::shard::{RowRanges, ShardError};

/// A larger dictionary would evict much of the cache.
const KEPT_WORDS_MAX: usize = if cfg!(test) { 12 } else { 100_000 };

impl ShardIndex {
    /// Rows with a word that contains this text, other than the frequent words that `is_excepted`
    /// accepts.
    pub(super) fn words_with(
        &self,
        part: &str,
        is_excepted: &mut dyn FnMut(&str) -> bool,
    ) -> Result<Candidates, ShardError> {
        let in_numbers = self.numbers_with(part)?;
        if in_numbers == Candidates::All {
            return Ok(in_numbers);
        }
        let inverted = self.segment.inverted_index(self.fields.word)?;
        let finder = Finder::new(part);
        let mut range = inverted.terms().range();
        if inverted.terms().num_terms() <= KEPT_WORDS_MAX {
            let words = self.directory.words(|| all_words(&inverted))?;
            let Some((first, last)) = first_and_last(&words, &finder) else {
                return Ok(in_numbers);
            };
            range = range.ge(words.value(first)).le(words.value(last));
        }
        let (mut stream, mut rows) = (range.into_stream()?, Vec::new());
        while stream.advance() {
            // The end of a long word is not in the dictionary.
            let may_hold = finder.find(stream.key()).is_some() || may_be_cut(stream.key().len());
            if may_hold
                && !collect(&inverted, stream.value(), &mut rows)?
                && !std::str::from_utf8(stream.key()).is_ok_and(&mut *is_excepted)
            {
                return Ok(Candidates::All);
            }
        }
        Ok(in_numbers.or(Candidates::Rows(RowRanges::of_rows(rows))))
    }
}

fn all_words(inverted: &InvertedIndexReader) -> std::io::Result<StringArray> {
    let (mut stream, mut words) = (inverted.terms().stream()?, StringBuilder::new());
    while stream.advance() {
        words.append_value(std::str::from_utf8(stream.key()).map_err(std::io::Error::other)?);
    }
    Ok(words.finish())
}

/// The places between which all words lie that may contain a text.
fn first_and_last(words: &StringArray, finder: &Finder<'_>) -> Option<(usize, usize)> {
    let (bytes, offsets) = (words.value_data(), words.value_offsets());
    let word_at = |byte: usize| offsets.partition_point(|start| *start as usize <= byte) - 1;
    // A match across two words only widens the range.
    let first = finder.find(bytes);
    let last = first.and_then(|_| memchr::memmem::rfind(bytes, finder.needle()));
    let is_cut = |pair: &[i32]| may_be_cut((pair[1] - pair[0]) as usize);
    let first_cut = offsets.windows(2).position(is_cut);
    let last_cut = first_cut.and_then(|_| offsets.windows(2).rposition(is_cut));
    let first = first.map(word_at).into_iter().chain(first_cut).min()?;
    let last = last.map(word_at).into_iter().chain(last_cut).max()?;
    // An empty text also stands behind the last word.
    let end = words.len().checked_sub(1)?;
    Some((first.min(end), last.min(end)))
}
