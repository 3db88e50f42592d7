//! Builds a text column with a dictionary.
//!
//! Arrow's builder allocates room for a thousand rows when it is made and again when it finishes,
//! and hashes the text of each row. A request often has ten rows, which have the same text.

use std::sync::{Arc, LazyLock};

use arrow::array::{ArrayRef, DictionaryArray, Int32Array, NullBufferBuilder, StringArray};
use indexmap::IndexSet;

use crate::DictionaryView;

/// Most columns of a request are null in all rows.
static NO_TEXTS: LazyLock<ArrayRef> = LazyLock::new(|| Arc::new(StringArray::new_null(0)));

/// Collects the rows of a column of [`dictionary_type`](crate::dictionary_type).
pub struct DictionaryBuilder {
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
    /// A column of so many nulls.
    pub(crate) fn nulls(rows: usize) -> ArrayRef {
        Arc::new(DictionaryArray::new(Int32Array::new_null(rows), NO_TEXTS.clone()))
    }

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

    /// Appends a row.
    #[inline]
    pub fn append_option(&mut self, text: Option<&str>) {
        let code = text.map(|text| self.code_of(text));
        self.append_code(code);
    }

    /// Appends some rows of other columns, each by the place of its column and its own. It looks up
    /// each of their texts only once.
    pub fn append_rows(
        &mut self,
        columns: &[DictionaryView<'_>],
        rows: impl Iterator<Item = (usize, usize)>,
    ) {
        let mut starts = vec![0];
        starts.extend(columns.iter().scan(0, |end, column| {
            *end += column.texts();
            Some(*end)
        }));
        let mut own_codes: Vec<Option<i32>> = vec![None; starts[columns.len()]];
        self.codes.reserve(rows.size_hint().0);
        for (number, row) in rows {
            let column = &columns[number];
            let code = column.code(row).map(|code| {
                let own = &mut own_codes[starts[number] + code];
                *own.get_or_insert_with(|| self.code_of(column.values().value(code)))
            });
            self.append_code(code);
        }
    }

    /// Returns the column, and begins a new one.
    pub fn finish(&mut self) -> ArrayRef {
        let codes = Int32Array::new(std::mem::take(&mut self.codes).into(), self.nulls.finish());
        let texts: ArrayRef = match self.texts.is_empty() {
            true => NO_TEXTS.clone(),
            false => Arc::new(StringArray::from_iter_values(self.texts.drain(..))),
        };
        Arc::new(DictionaryArray::new(codes, texts))
    }
}
