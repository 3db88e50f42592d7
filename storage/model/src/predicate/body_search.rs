//! Searches for a word in all bodies of a batch at once. Their bytes are one buffer, so one fast
//! search replaces a slow start for each row.

use arrow::array::{Array as _, AsArray as _};
use memchr::memmem;

use crate::escapes::may_have_codes;
use crate::{EXCEPTION_PREFIX, ORIGINAL_KEY, RecordsView, column};

/// For each row, whether its body has a lower-case word, or a word with this prefix. None unless
/// everything is ASCII.
pub(super) fn bodies_with(view: &RecordsView<'_>, word: &str, is_whole: bool) -> Option<Vec<bool>> {
    let bodies = view.array(column::BODY)?.as_string::<i32>();
    let offset = |row: usize| (bodies.value_offsets()[row] - bodies.value_offsets()[0]) as usize;
    let text = &bodies.value_data()[bodies.value_offsets()[0] as usize..][..offset(bodies.len())];
    if word.is_empty() || !word.bytes().all(|byte| byte.is_ascii_alphanumeric()) || !text.is_ascii()
    {
        return None;
    }
    let (text, finder) = (text.to_ascii_lowercase(), memmem::Finder::new(word));
    let (mut found, mut row, mut from) = (vec![false; bodies.len()], 0, 0);
    while let Some(start) = finder.find(&text[from..]).map(|at| from + at) {
        while offset(row + 1) <= start {
            row += 1;
        }
        let rest = &text[start..offset(row + 1)];
        let length = rest.iter().take_while(|byte| byte.is_ascii_alphanumeric()).count();
        let begins_word = start == offset(row) || !text[start - 1].is_ascii_alphanumeric();
        let fits = length == word.len() || (!is_whole && length > word.len());
        found[row] |= begins_word && fits && bodies.is_valid(row);
        from = start + length;
    }
    Some(found)
}

/// Whether a row may have a searched text beside its body.
pub(super) fn has_other_texts(view: &RecordsView<'_>) -> bool {
    let others = [column::NAME, column::EVENT_NAME, column::STATUS_MESSAGE, column::EVENTS];
    others.into_iter().any(|name| is_filled(view, name))
        || may_have_lines(view)
        || may_have_attribute(view, EXCEPTION_PREFIX)
}

/// Whether a body may have words that show only in its message, or when it is decoded.
pub(super) fn may_hide_words(view: &RecordsView<'_>) -> bool {
    let bodies = view.array(column::BODY).map(|all| all.as_string::<i32>().value_data());
    view.has_inner_messages() || bodies.is_some_and(may_have_codes)
}

/// Whether a row may have a line beside its body.
pub(super) fn may_have_lines(view: &RecordsView<'_>) -> bool {
    is_filled(view, column::APP_LINE) || may_have_attribute(view, ORIGINAL_KEY)
}

fn is_filled(view: &RecordsView<'_>, name: &str) -> bool {
    view.array(name).is_some_and(|texts| texts.null_count() < texts.len())
}

/// Whether a row may have an attribute whose key begins with this text.
fn may_have_attribute(view: &RecordsView<'_>, prefix: &str) -> bool {
    let own = view.attribute_columns().iter().map(|column| column.key);
    let general = view.array(column::ATTRIBUTES).map(|map| map.as_map().keys().as_string::<i32>());
    own.chain(view.request_keys()).any(|key| key.starts_with(prefix))
        || general.is_some_and(|keys| memmem::find(keys.value_data(), prefix.as_bytes()).is_some())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, RecordBatch, StringArray};
    use proptest::prelude::*;

    use super::*;
    use crate::{Signal, words_lowercase};

    proptest! {
        #[test]
        fn finds_the_words_of_the_tokenizer(
            bodies in prop::collection::vec(prop::option::of("[aAb ]{0,5}"), 1..9),
            word in "[ab]{1,3}",
            is_whole: bool,
        ) {
            let array: ArrayRef = Arc::new(StringArray::from(bodies.clone()));
            let batch = RecordBatch::try_from_iter([(column::BODY, array)]).unwrap();
            let batch = batch.slice(1, bodies.len() - 1);
            let expected = bodies[1..].iter().map(|body| {
                let mut found = false;
                words_lowercase(body.as_deref().unwrap_or_default(), |own| {
                    found |= own == word || (!is_whole && own.starts_with(&word));
                });
                found
            });
            let found = bodies_with(&RecordsView::new(Signal::Logs, &batch), &word, is_whole);
            prop_assert_eq!(found, Some(expected.collect()));
        }
    }
}
