//! Counts the values that a query skips because of their type, and words the note on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use needle_storage::FieldCounts;
use needle_storage::model::ValueKind;
use needle_storage::predicate::Literal;
use parking_lot::Mutex;

use crate::columns::kinds;

/// What has happened to some values, and why. It continues "3 values of `f` were".
pub type Reason = &'static str;

pub(crate) const NO_NUMBER: Reason = "skipped: not a number";
pub(crate) const LIST: Reason =
    "skipped: a list or an object is not a number; `expand` reads a list";
pub(crate) const DURATION_TEXT: Reason =
    "skipped: a duration in a text does not count beside plain numbers; duration() reads it";
pub(crate) const UNCLEAR_DURATION: Reason =
    "skipped: a duration in a text is not a plain number; duration() reads it";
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

/// The note for a name whose values lie in a list. A record then has only the first of them.
pub fn note_on_list(name: &str, known: &FieldCounts) -> Option<String> {
    let is_list = |key: &&str| {
        kinds(&[(*key).to_owned()], &known.attributes).any(|kind| kind == ValueKind::Array)
    };
    let list = name.match_indices('.').map(|(at, _)| &name[..at]).find(is_list)?;
    Some(format!("of a list, only the first `{name}` counts: `| expand {list}` reads all of them"))
}

/// The counts of one operation in one run of a plan.
#[derive(Debug, Default)]
pub(crate) struct SkipCounts {
    /// Whether a row had values for all its operands, and none was skipped.
    pub(crate) has_counted: bool,
    /// By the place of the operand, and by the reason.
    pub(crate) skipped: BTreeMap<(usize, Reason), u64>,
}

/// Receives the counts of one operation.
pub(crate) type SkipCounter = Arc<Mutex<SkipCounts>>;

/// The skipped values of all plans of a query. Several plans and operations may read a value, so
/// the largest count is that of a field.
#[derive(Debug, Default)]
pub(crate) struct Skips {
    /// Each with the names of its operands.
    counters: Vec<(Vec<String>, SkipCounter)>,
    skipped: Skipped,
    /// The names that had no number at all, but durations or times in texts.
    only_texts: BTreeSet<(String, Reason)>,
    /// Those of them whose texts the plans read.
    read_texts: BTreeSet<(String, Reason)>,
    reuse: Reuse,
}

/// Whether the plans take states from the cache. Their records had no skipped values, and nothing
/// tells whether they had numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Reuse {
    #[default]
    Allowed,
    Used,
    Forbidden,
}

impl Skips {
    /// The counter for an operation whose operands have these names.
    pub(crate) fn counter(&mut self, names: Vec<String>) -> SkipCounter {
        let counter = SkipCounter::default();
        self.counters.push((names, counter.clone()));
        counter
    }

    /// Takes the counts of the last run. A plan may run again.
    pub(crate) fn end_run(&mut self) -> &Skipped {
        for (names, counter) in &self.counters {
            let counts = std::mem::take(&mut *counter.lock());
            for ((place, reason), count) in counts.skipped {
                let key = (names[place].clone(), reason);
                if !counts.has_counted && [DURATION_TEXT, TIME_TEXT].contains(&reason) {
                    self.only_texts.insert(key.clone());
                }
                let known = self.skipped.entry(key).or_default();
                *known = count.max(*known);
            }
        }
        &self.skipped
    }

    /// Whether the query has to begin again, to read the texts of names that have no numbers. Then
    /// it forgets the counts.
    pub(crate) fn begins_again(&mut self) -> bool {
        self.end_run();
        if self.only_texts.is_subset(&self.read_texts) {
            return false;
        }
        let (read_texts, reuse) = match self.reuse {
            Reuse::Used => (self.read_texts.clone(), Reuse::Forbidden),
            _ => (&self.only_texts | &self.read_texts, Reuse::Allowed),
        };
        *self = Skips { read_texts, reuse, ..Skips::default() };
        true
    }

    /// Whether the running plan has skipped a value.
    pub(crate) fn has_skipped(&self) -> bool {
        let has_skipped = |counter: &SkipCounter| counter.lock().skipped.values().any(|it| *it > 0);
        self.counters.iter().any(|(_, counter)| has_skipped(counter))
    }

    pub(crate) fn allows_reuse(&self) -> bool {
        self.reuse != Reuse::Forbidden
    }

    /// Notes that a plan takes states from the cache.
    pub(crate) fn note_reuse(&mut self) {
        self.reuse = Reuse::Used;
    }

    /// Whether the plans read the texts of a name that were skipped for a reason.
    pub(crate) fn reads_texts(&self, name: &str, reason: Reason) -> bool {
        self.read_texts.contains(&(name.to_owned(), reason))
    }
}
