//! Appends the words of one parser to a form.

use twox_hash::XxHash3_64;

use super::words::{ERROR_LABEL, LabelSource, LineParser};

/// A form lists at most so many labels of one parser, with at most so many bytes in their names.
const LABELS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 4_096;

/// The words that one parser has added to a form so far.
pub(super) struct WordList<'f> {
    parser: LineParser,
    form: &'f mut String,
    /// Where its words begin.
    start: usize,
    labels: usize,
    name_bytes: usize,
    /// A bit for the hash of each name. Most names are new, and need no search in the words.
    seen: u64,
    is_unlisted: bool,
}

impl<'f> WordList<'f> {
    pub(super) fn new(parser: LineParser, form: &'f mut String) -> Self {
        WordList {
            parser,
            start: form.len(),
            form,
            labels: 0,
            name_bytes: 0,
            seen: 0,
            is_unlisted: false,
        }
    }

    /// Lists a label if it has a source.
    pub(super) fn add(&mut self, label: &str, source: impl FnOnce() -> Option<LabelSource>) {
        if self.is_unlisted {
            return;
        }
        if label == ERROR_LABEL {
            return self.give_up();
        }
        let Some(source) = source() else { return };
        self.labels += 1;
        self.name_bytes += label.len();
        if self.labels > LABELS_MAX || self.name_bytes > NAME_BYTES_MAX {
            return self.give_up();
        }
        let end = self.form.len();
        self.form.push(' ');
        self.parser.push_word(self.form, label, source);
        let word = &self.form[end + 1..];
        let name = without_source(word);
        let bit = 1 << (XxHash3_64::oneshot(name.as_bytes()) % 64);
        let is_new = self.seen & bit == 0;
        self.seen |= bit;
        if is_new {
            return;
        }
        let mut earlier = self.form[self.start..end].split(' ');
        match earlier.find(|other| without_source(other) == name) {
            None => {}
            Some(other) if other == word => self.form.truncate(end),
            // A key that stands twice has two sources.
            Some(_) => self.give_up(),
        }
    }

    fn give_up(&mut self) {
        self.form.truncate(self.start);
        self.form.extend([" ", self.parser.unlisted()]);
        self.is_unlisted = true;
    }
}

fn without_source(word: &str) -> &str {
    &word[..word.bytes().position(|byte| byte == b'=').unwrap_or(word.len())]
}
