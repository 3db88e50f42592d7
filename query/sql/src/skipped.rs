//! Counts the values that a query skips because of their type, and words the note on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_storage::predicate::Literal;
use parking_lot::Mutex;

/// What has happened to some values, and why. It continues "3 values of `f` were".
pub type Reason = &'static str;

pub(crate) const NO_NUMBER: Reason = "skipped: not a number";
pub(crate) const LIST: Reason =
    "skipped: a list or an object is not a number; `expand` reads a list";
pub(crate) const DURATION_TEXT: Reason =
    "skipped: a duration in a text does not count beside plain numbers; duration() reads it";
pub(crate) const TIME_TEXT: Reason =
    "skipped: a time in a text does not count beside numbers or durations";
pub(crate) const OTHER_TYPE: Reason = "skipped: the type does not fit that of the other operand";
pub(crate) const NO_DURATION: Reason = "skipped: not a duration with a unit";
pub(crate) const NO_SIZE: Reason = "skipped: not a number of bytes";
pub(crate) const NO_ADDRESS: Reason = "skipped: not an IP address with so many bits";
pub(crate) const AS_JSON: Reason =
    "read as JSON text: `length` counts the bytes of a list or an object, not its members";

/// The error of a node that skips a value for another one. That one then runs the whole plan, so
/// that its counts are complete.
pub(crate) const ON_OTHER_NODE: &str = "a value was skipped on another node";

/// Why a value is neither below nor above a literal.
pub fn why_not_compared(literal: &Literal) -> Reason {
    match literal {
        Literal { number: Some(_), .. } => NO_NUMBER,
        Literal { duration_ns: Some(_), .. } => {
            "skipped: not a duration; a number has a unit only by its name, as in elapsed_ms"
        }
        Literal { time: Some(_), .. } => "skipped: not a time",
        _ => "skipped: not a text; to compare two fields, write `| where a > $b`",
    }
}

/// The number of skipped values, by the name of their field and by the reason.
pub type Skipped = BTreeMap<(String, Reason), u64>;

/// The note for each field and reason.
pub fn notes_on_skipped(skipped: Skipped) -> impl Iterator<Item = String> {
    skipped.into_iter().filter_map(|((name, reason), count)| match count {
        0 => None,
        1 => Some(format!("1 value of `{name}` was {reason}")),
        _ => Some(format!("{count} values of `{name}` were {reason}")),
    })
}

/// What one operation has seen in one run of a plan.
#[derive(Debug, Default)]
pub(crate) struct Seen {
    /// The rows in which all its operands have a value.
    pub(crate) rows: u64,
    /// By the place of the operand, and by the reason.
    pub(crate) skipped: BTreeMap<(usize, Reason), u64>,
    /// For each operand of arithmetic, whether it has had a plain number.
    pub(crate) has_number: [bool; 2],
    /// Whether it has had a duration in a text, beside a number or another text.
    pub(crate) has_duration_text: [bool; 2],
}

/// Receives the counts of one operation.
pub(crate) type Counter = Arc<Mutex<Seen>>;

/// The skipped values of all plans of a query. Several plans and operations may read a value, so
/// the largest count is that of a field.
#[derive(Debug, Default)]
pub(crate) struct Skips {
    /// Each with the names of its operands.
    counters: Vec<(Vec<String>, Counter)>,
    skipped: Skipped,
    /// The names that had no number at all, but durations or times in texts.
    only_texts: BTreeSet<(String, Reason)>,
    /// Those of them whose texts the plans read.
    read_texts: BTreeSet<(String, Reason)>,
    /// The names of which arithmetic has had both plain numbers and durations in texts.
    mixed: BTreeSet<String>,
    /// Those of them whose numbers alone the plans compute with.
    read_numbers: BTreeSet<String>,
}

impl Skips {
    /// The counter for an operation whose operands have these names.
    pub(crate) fn counter(&mut self, names: Vec<String>) -> Counter {
        let counter = Counter::default();
        self.counters.push((names, counter.clone()));
        counter
    }

    /// Takes the counts of the last run. A plan may run again.
    pub(crate) fn end_run(&mut self) -> &Skipped {
        for (names, counter) in &self.counters {
            let seen = std::mem::take(&mut *counter.lock());
            let has_no_number = seen.rows == seen.skipped.values().sum::<u64>();
            let is_mixed = |at: &usize| seen.has_number[*at] && seen.has_duration_text[*at];
            self.mixed.extend((0..2).filter(is_mixed).map(|place| names[place].clone()));
            for ((place, reason), count) in seen.skipped {
                let key = (names[place].clone(), reason);
                if has_no_number && [DURATION_TEXT, TIME_TEXT].contains(&reason) {
                    self.only_texts.insert(key.clone());
                }
                let known = self.skipped.entry(key).or_default();
                *known = count.max(*known);
            }
        }
        &self.skipped
    }

    /// Whether the query has to begin again, to read the texts of names that have no numbers, or to
    /// skip those of names that have some. Then it forgets the counts.
    pub(crate) fn begins_again(&mut self) -> bool {
        self.end_run();
        if self.only_texts.is_subset(&self.read_texts) && self.mixed.is_subset(&self.read_numbers) {
            return false;
        }
        let read_texts = &self.only_texts | &self.read_texts;
        let read_numbers = &self.mixed | &self.read_numbers;
        *self = Skips { read_texts, read_numbers, ..Skips::default() };
        true
    }

    /// Whether arithmetic skips the durations in the texts of a name.
    pub(crate) fn reads_only_numbers(&self, name: &str) -> bool {
        self.read_numbers.contains(name)
    }

    /// Whether the plans read the texts of a name that were skipped for a reason.
    pub(crate) fn reads_texts(&self, name: &str, reason: Reason) -> bool {
        self.read_texts.contains(&(name.to_owned(), reason))
    }
}
