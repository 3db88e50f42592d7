//! Builds a text column with a dictionary.
//!
//! Arrow's builder allocates room for a thousand rows when it is made and again when it finishes,
//! and hashes the text of each row. A request often has ten rows, which have the same text.

use std::sync::Arc;

use arrow::array::{ArrayRef, DictionaryArray, Int32Array, NullBufferBuilder, StringArray};
use indexmap::IndexSet;

/// Collects the rows of a column of [`dictionary_type`](crate::dictionary_type).
pub(crate) struct DictionaryBuilder {
    texts: IndexSet<Box<str>, ahash::RandomState>,
    codes: Vec<i32>,
    nulls: NullBufferBuilder,
    /// The place of the text that was last asked for.
    last: usize,
}

impl Default for DictionaryBuilder {
    fn default() -> Self {
        let nulls = NullBufferBuilder::new(0);
        DictionaryBuilder { texts: IndexSet::default(), codes: Vec::new(), nulls, last: 0 }
    }
}

impl DictionaryBuilder {
    /// Returns the code of a text, and adds the text if it is new.
    pub(crate) fn code_of(&mut self, text: &str) -> i32 {
        if self.texts.get_index(self.last).is_none_or(|last| **last != *text) {
            let known = self.texts.get_index_of(text);
            self.last = known.unwrap_or_else(|| self.texts.insert_full(text.into()).0);
        }
        i32::try_from(self.last).expect("a batch has fewer than 2^31 rows")
    }

    #[inline]
    pub(crate) fn append_code(&mut self, code: Option<i32>) {
        self.codes.push(code.unwrap_or(0));
        self.nulls.append(code.is_some());
    }

    #[inline]
    pub(crate) fn append_option(&mut self, text: Option<&str>) {
        let code = text.map(|text| self.code_of(text));
        self.append_code(code);
    }

    /// Returns the column, and begins a new one.
    pub(crate) fn finish(&mut self) -> ArrayRef {
        let codes = Int32Array::new(std::mem::take(&mut self.codes).into(), self.nulls.finish());
        let texts = StringArray::from_iter_values(self.texts.drain(..));
        Arc::new(DictionaryArray::new(codes, Arc::new(texts)))
    }
}
