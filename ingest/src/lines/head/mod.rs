//! What stands before the text of a line: time, level, process, thread and logger, in the order and
//! between the separators that each logger likes best.
//!
//! The head is read word by word. A word that says nothing alone (a number, a name, brackets)
//! belongs to the head only if a time or a level comes behind it, or the separator that ends a
//! logger's name. What is left is the text. These general rules read the lines that fit no
//! layout of their source, and show the learner where to look.

pub(crate) mod groups;
pub(crate) mod layouts;
mod scanner;
pub(crate) mod shape;

use std::borrow::Cow;

use self::groups::is_ids;
use self::scanner::scan;
use self::shape::Shape;
use crate::lines::fields::Field;
use crate::lines::fields::entry::Level;
use crate::timestamps::TimestampParser;

/// What stands before the text of a line.
#[derive(Debug, Default)]
pub(crate) struct Head<'t> {
    /// The line from its time on. Reading a time changes how later ones are read, so the caller
    /// reads it, once.
    pub(crate) time: Option<&'t str>,
    pub(crate) level: Option<Level<'t>>,
    pub(crate) service: Option<&'t str>,
    /// The column that a layout names as a request id.
    pub(crate) id: Option<&'t str>,
    pub(crate) fields: Vec<Field<'t>>,
    /// Whether a layout of its source has read it.
    pub(crate) is_of_layout: bool,
    /// Where the word of the level begins and ends.
    pub(crate) level_at: (usize, usize),
    /// The kinds of its words, in order.
    pub(crate) shape: Shape,
    /// Whether a sentence could have a time at this place: `certificate expires 2027-06-30 ...`.
    pub(crate) is_time_doubtful: bool,
    /// Where the names end: lines that are equal up to here come from one place in a program, at
    /// one time.
    pub(crate) names_end: usize,
    /// Where the text begins.
    pub(crate) end: usize,
}

/// Reads the head of a line. Without a time and a level there is none.
pub(crate) fn read<'t>(text: &'t str, is_of_logger: bool, times: &TimestampParser<'_>) -> Head<'t> {
    let head = scan(text, is_of_logger, Some(times));
    if head.is_time_doubtful { scan(text, is_of_logger, None) } else { head }
}

/// What the line alone suggests, even with a doubtful time.
pub(crate) fn guess<'t>(text: &'t str, times: &TimestampParser<'_>) -> Head<'t> {
    scan(text, false, Some(times))
}

impl<'t> Head<'t> {
    /// Takes a pair that is a word of the head, or stands in its brackets.
    pub(crate) fn add_pair(&mut self, (key, value): (&'t str, &'t str), is_word: bool) {
        let key = match key {
            "pid" if is_word => "process.pid",
            "tid" | "thread" if is_word => "thread.name",
            key => key,
        };
        if !is_word && key.ends_with("service.name") {
            self.service = self.service.or(Some(value));
        } else if is_word || !is_ids(value) {
            self.fields.push(Field::typed(key, Cow::Borrowed(value)));
        }
    }

    /// Whether its level stands in the same column as this one, on the left or on the right.
    pub(crate) fn is_aligned_with(&self, (start, end): (usize, usize)) -> bool {
        end > 0 && self.level_at.1 > 0 && (self.level_at.0 == start || self.level_at.1 == end)
    }

    /// Whether it has a time and a level. No sentence begins so.
    pub(crate) fn is_complete(&self) -> bool {
        self.time.is_some() && self.level.is_some() && !self.is_time_doubtful
    }
}
