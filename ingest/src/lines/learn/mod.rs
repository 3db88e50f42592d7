//! Learns the format of a source from a sample of its lines.
//!
//! The learner looks at *columns*: the keys of objects, the cells of rows, and the words before the
//! messages of text lines. A column gets a role by the words of its name and by all its values.
//!
//! 1. `envelopes` and `prefixes` find what a tool has put before each line.
//! 2. `heads` finds the layouts of text lines. `tokens` cuts heads, and `growth` extends them.
//! 3. `table` reads the sample by these layouts, and sorts its values into columns.
//! 4. `record_roles`, `request_roles` and `ids` give the columns their roles.
//! 5. `zones` compares the clocks of the lines with the time at which they were seen.

mod envelopes;
mod growth;
mod heads;
pub(crate) mod ids;
pub(crate) mod learning;
mod naming;
mod prefixes;
mod record_roles;
mod request_roles;
mod table;
mod tokens;
pub(crate) mod zones;

use std::collections::HashMap;

use self::table::Table;
use crate::decode::Decoder;
use crate::line_formats::{LearnedFormat, SampleContent, SampleLine, key_hash};
use crate::timestamps::TimestampParser;

/// What the learner needs beside a sample.
#[derive(Clone, Copy)]
pub(crate) struct Learner<'l> {
    pub(crate) decoder: &'l Decoder,
    pub(crate) times: &'l TimestampParser<'static>,
    /// Whether the sample is of a whole file, so that a guess at the order of its dates is better
    /// than none.
    pub(crate) is_final: bool,
}

impl Learner<'_> {
    pub(crate) fn learn(&self, sample: &[SampleLine]) -> LearnedFormat {
        let mut learned = LearnedFormat::default();
        let mut sample = thinned(sample);
        learned.format.envelope = envelopes::take(&mut sample, self.times);
        sample.extend(self.learn_inner_lines(&sample, &mut learned));

        // The parser judges a time by the lines around it, so the texts are slices of one.
        let texts = sample.iter().filter_map(text_of);
        let joined = String::from_iter(texts.flat_map(|text| [first_line(text), "\n"]));
        let times = self.times.clone().with_lines(&joined);
        let texts = Vec::from_iter(joined.split_terminator('\n'));
        heads::learn(&texts, self.decoder, &times, &mut learned);

        let table = Table::read(&sample, &texts, &learned.format, self.decoder, &times);
        record_roles::learn(&table, &times, self.is_final, &mut learned);
        request_roles::learn(&table, &mut learned);
        ids::learn(&table, &self.decoder.ids, &mut learned);
        learned
    }

    /// Finds a key that the general rules do not know, and that has the lines of another logger.
    /// Returns these lines.
    fn learn_inner_lines(
        &self,
        sample: &[SampleLine],
        learned: &mut LearnedFormat,
    ) -> Vec<SampleLine> {
        let objects = Vec::from_iter(sample.iter().filter(|it| text_of(it).is_none()).cloned());
        let table = Table::read(&objects, &[], &learned.format, self.decoder, self.times);
        let Some(column) = record_roles::column_of_lines(&table, self.times) else {
            return Vec::new();
        };
        learned.format.line_key = crate::line_formats::Keys::of([column.key.as_str()]);
        let line = |(row, text): &(usize, String)| SampleLine {
            envelope: Vec::new(),
            content: SampleContent::Text(text.clone()),
            has_service: objects[*row].has_service,
        };
        column.values.iter().map(line).collect()
    }
}

/// The start and the end of a sample, and a few of each kind of line between them.
fn thinned(sample: &[SampleLine]) -> Vec<SampleLine> {
    const START_LINES: usize = 48;
    const END_LINES: usize = 16;
    const LINES_OF_A_KIND: usize = 4;
    /// The first signs of a text and the keys of an object tell the kind of a line.
    const SIGNS: usize = 12;

    let mut counts: HashMap<u64, usize> = HashMap::new();
    let is_kept = |(at, line): &(usize, &SampleLine)| {
        let signs = text_of(line).unwrap_or_default().bytes().filter(u8::is_ascii_punctuation);
        let signs =
            signs.take(SIGNS).fold(0, |hash: u64, sign| hash.rotate_left(5) ^ u64::from(sign));
        let kind = line.fields().map(|(key, _)| key_hash(key)).fold(signs, u64::wrapping_add);
        let count = counts.entry(kind).or_default();
        *count += 1;
        *at < START_LINES || at + END_LINES >= sample.len() || *count <= LINES_OF_A_KIND
    };
    sample.iter().enumerate().filter(is_kept).map(|(_, line)| line.clone()).collect()
}

fn text_of(line: &SampleLine) -> Option<&str> {
    if let SampleContent::Text(text) = &line.content { Some(text) } else { None }
}

fn first_line(text: &str) -> &str {
    text.split('\n').next().unwrap_or_default().trim_end()
}

/// Whether at least so many in a hundred of some items pass a test. None do not.
fn is_share<T>(percent: usize, all: impl IntoIterator<Item = T>, test: impl Fn(T) -> bool) -> bool {
    let (mut count, mut passed) = (0, 0);
    for item in all {
        count += 1;
        passed += usize::from(test(item));
    }
    count > 0 && 100 * passed >= percent * count
}

/// The number of different items.
fn count_distinct<T: Ord>(all: impl IntoIterator<Item = T>) -> usize {
    std::collections::BTreeSet::from_iter(all).len()
}

#[cfg(test)]
mod tests;
