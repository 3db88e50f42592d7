//! Fits a request of the log into the record ids that it got on arrival.
//!
//! An earlier version may have found fewer records in a request than this one does. The ids of the
//! request are fixed, so replay *folds* each surplus record into the record before it. It folds the
//! records that lose least by it: those of the same service, and closest in time.

use needle_storage::model::UnixNanos;

use super::opening::SOURCE_HASHER;

/// How the valid records of a request get their ids.
#[derive(Debug)]
pub(super) enum Numbering {
    /// The request arrives: there is an id for each record.
    Free,
    /// The first pass of replay, which notes what it would cost to fold each record.
    Counting { ids: usize, costs: Vec<Cost>, last: (u64, u64) },
    /// The second pass, which is needed only if the ids did not suffice.
    Folding(std::vec::IntoIter<bool>),
}

/// Whether a record has another service than the one before it, and the time between them.
type Cost = (bool, u64);

/// What happens to a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Append,
    /// It has no id, and a second pass follows.
    Count,
    /// It is appended once no more records are folded into it.
    Hold,
    Fold,
}

impl Numbering {
    /// For a request that has so many ids; `usize::MAX` if it arrives.
    pub(super) fn of(ids: usize) -> Numbering {
        match ids {
            usize::MAX => Numbering::Free,
            ids => Numbering::Counting { ids, costs: Vec::new(), last: (0, 0) },
        }
    }

    pub(super) fn is_replay(&self) -> bool {
        !matches!(self, Numbering::Free)
    }

    /// Takes the next record.
    pub(super) fn next(&mut self, time: Option<UnixNanos>, service: &str) -> Step {
        match self {
            Numbering::Free => Step::Append,
            Numbering::Counting { ids, costs, last } => {
                let own = (SOURCE_HASHER.hash_one(service), time.map_or(last.1, |time| time.0));
                costs.push((own.0 != last.0, own.1.abs_diff(last.1)));
                *last = own;
                if costs.len() <= *ids { Step::Append } else { Step::Count }
            }
            Numbering::Folding(folds) => match folds.next() {
                Some(false) => Step::Hold,
                _ => Step::Fold,
            },
        }
    }

    /// The numbering of a second pass, if the first has found more records than ids.
    pub(super) fn second_pass(self) -> Option<Numbering> {
        let Numbering::Counting { ids, costs, .. } = self else { return None };
        let surplus = costs.len().checked_sub(ids.max(1)).filter(|surplus| *surplus > 0)?;
        let mut order: Vec<usize> = (1..costs.len()).collect();
        // Reversed bits spread the folds evenly over records of equal cost.
        order.sort_unstable_by_key(|at| (costs[*at], std::cmp::Reverse(at.reverse_bits())));
        let mut folds = vec![false; costs.len()];
        order[..surplus].iter().for_each(|at| folds[*at] = true);
        Some(Numbering::Folding(folds.into_iter()))
    }
}
