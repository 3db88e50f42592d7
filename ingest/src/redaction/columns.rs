//! Builds columns in which some texts are replaced.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::array::{
    Array as _, ArrayRef, AsArray as _, DictionaryArray, StringArray, StringBuilder,
    StringDictionaryBuilder,
};
use arrow::datatypes::Int32Type;

/// New texts by their place; `None` is null.
pub(super) type Edits = BTreeMap<usize, Option<String>>;

/// A column of texts, with or without a dictionary, after some edits of its rows.
pub(super) fn edited(column: &ArrayRef, edits: &Edits) -> ArrayRef {
    if edits.is_empty() {
        return column.clone();
    }
    let mut edits = edits.iter().peekable();
    let texts = (0..column.len()).map(|row| edits.next_if(|(at, _)| **at == row).map(|it| it.1));
    if let Some(plain) = column.as_string_opt::<i32>() {
        let mut builder = StringBuilder::with_capacity(plain.len(), plain.values().len());
        builder.extend(texts.zip(plain).map(|(new, old)| new.map_or(old, Option::as_deref)));
        return Arc::new(builder.finish());
    }
    let mut builder = StringDictionaryBuilder::<Int32Type>::new();
    let olds = (0..column.len()).map(|row| coded_text(column.as_dictionary(), row));
    builder.extend(texts.zip(olds).map(|(new, old)| new.map_or(old, Option::as_deref)));
    Arc::new(builder.finish())
}

pub(super) fn coded_text(column: &DictionaryArray<Int32Type>, row: usize) -> Option<&str> {
    column.key(row).map(|code| column.values().as_string::<i32>().value(code))
}

/// A column after some edits of its dictionary. Texts that have become equal get one code.
pub(super) fn with_edited_dictionary(
    column: &DictionaryArray<Int32Type>,
    edits: &Edits,
) -> ArrayRef {
    let (all, mut distinct, mut known) =
        (edited(column.values(), edits), Vec::new(), HashMap::new());
    let codes = Vec::from_iter(all.as_string::<i32>().iter().map(|text| {
        *known.entry(text).or_insert_with(|| {
            distinct.push(text);
            distinct.len() as i32 - 1
        })
    }));
    let keys = column.keys().unary(|old| codes.get(old as usize).copied().unwrap_or(0));
    Arc::new(DictionaryArray::<Int32Type>::new(keys, Arc::new(StringArray::from(distinct))))
}
