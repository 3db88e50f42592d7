//! Reads the label, the target or the statement pattern of many rows.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use crate::RecordsView;
use crate::labels::{Derived, LabelSource, LabelSourceReader};

/// Derives a text once for all rows of a view that have the same source.
pub(super) struct DerivedReader<'v, 'a> {
    derived: Derived,
    sources: LabelSourceReader<'v, 'a>,
    known: RefCell<HashMap<LabelSource<'a>, Option<Rc<str>>, ahash::RandomState>>,
}

impl<'v, 'a> DerivedReader<'v, 'a> {
    pub(super) fn new(derived: Derived, view: &'v RecordsView<'a>) -> Self {
        DerivedReader { derived, sources: LabelSourceReader::new(view), known: RefCell::default() }
    }

    pub(super) fn get(&self, row: usize) -> Option<Rc<str>> {
        let source = self.sources.get(row);
        let source = if self.derived == Derived::Target { source.for_target() } else { source };
        let mut known = self.known.borrow_mut();
        known.entry(source).or_insert_with(|| source.get(self.derived).map(Rc::from)).clone()
    }
}
