//! Lists what some queries have searched for. A caller that stores only a part of its input can
//! tell from this list whether the rest would change their answers.
//!
//! It has the same reads as a [read set](super::read_set): searches, scans of columns, counts and
//! lookups of ids. It lacks rollups and the search for the beginning of an id.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::model::IdTerm;
use crate::predicate::{IdTest, Predicate};

/// The conditions of the reads so far. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ReadLog(Arc<Mutex<Vec<Predicate>>>);

impl ReadLog {
    /// Removes the conditions and returns them. A lookup by a span id or by the lower half of a
    /// trace id is given as a test for an id of 64 bits.
    pub fn take(&self) -> Vec<Predicate> {
        std::mem::take(&mut self.0.lock())
    }

    pub(super) fn add(&self, predicate: &Predicate) {
        self.0.lock().push(predicate.clone());
    }

    pub(super) fn add_ids(&self, terms: &[IdTerm]) {
        let test =
            |term: &IdTerm| term.id().map(IdTest::of_id).map_or(Predicate::All, Predicate::Id);
        self.0.lock().extend(terms.iter().map(test));
    }
}
