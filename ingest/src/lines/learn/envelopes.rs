//! Finds the envelope of a source, so that a batch of one line is read like a large one.

use std::cell::LazyCell;

use super::{first_line, text_of};
use crate::line_formats::{EnvelopeKind, SampleLine};
use crate::lines::envelope::opening::EnvelopeVotes;
use crate::lines::envelope::{self, Sign, kind_of};
use crate::timestamps::TimestampParser;

/// Takes the lines with an envelope out of a sample, because they are of the sources that it names.
/// Returns its kind if most lines had it.
pub(super) fn take(
    sample: &mut Vec<SampleLine>,
    times: &TimestampParser<'_>,
) -> Option<EnvelopeKind> {
    /// One line with an envelope may be a quotation.
    const LINES_MIN: usize = 2;

    let texts = sample.iter().filter_map(text_of);
    let joined = String::from_iter(texts.flat_map(|text| [first_line(text), "\n"]));
    let votes = LazyCell::new(|| EnvelopeVotes::of(&joined, times));
    let mut kinds = Vec::new();
    sample.retain(|line| {
        let opened = text_of(line).and_then(|text| {
            envelope::open_if(first_line(text), times, |it| {
                kind_of(it.name).is_some() && (it.sign == Sign::Certain || votes.accepts(it))
            })
        });
        kinds.extend(opened.as_ref().and_then(|it| kind_of(it.name)));
        opened.is_none()
    });
    let kind = *kinds.first()?;
    let count = kinds.iter().filter(|it| **it == kind).count();
    (count >= LINES_MIN && count > sample.len()).then_some(kind)
}
