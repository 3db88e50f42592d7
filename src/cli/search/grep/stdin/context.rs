//! `-A`, `-B`, `-C`: the records around a match.

use std::collections::VecDeque;

use super::records::PipedRecord;
use crate::cli::output::{LineKind, Printer};

/// Prints matches with the records around them, as grep prints lines.
pub(super) struct ContextPrinter {
    before: usize,
    after: usize,
    /// The records before the next match.
    earlier: VecDeque<PipedRecord>,
    /// How many records are still printed behind the last match.
    remaining: usize,
    /// Whether records were left out since the last that was printed.
    has_gap: bool,
    has_printed: bool,
}

impl ContextPrinter {
    /// Prints so many records before and after each match.
    pub(super) fn new((before, after): (usize, usize)) -> ContextPrinter {
        ContextPrinter {
            before,
            after,
            earlier: VecDeque::new(),
            remaining: 0,
            has_gap: false,
            has_printed: false,
        }
    }

    /// Takes the next record.
    pub(super) fn take(
        &mut self,
        record: PipedRecord,
        printer: &mut Printer,
    ) -> anyhow::Result<()> {
        let has_context = self.before + self.after > 0;
        if record.is_match {
            if has_context && self.has_printed && self.has_gap {
                printer.aside("--")?;
            }
            for earlier in self.earlier.drain(..) {
                earlier.print(printer, LineKind::Context)?;
            }
            record.print(printer, if has_context { LineKind::Hit } else { LineKind::None })?;
            (self.remaining, self.has_gap, self.has_printed) = (self.after, false, true);
        } else if self.remaining > 0 {
            record.print(printer, LineKind::Context)?;
            self.remaining -= 1;
        } else if self.before > 0 {
            if self.earlier.len() == self.before {
                self.earlier.pop_front();
                self.has_gap = true;
            }
            self.earlier.push_back(record);
        } else {
            self.has_gap = true;
        }
        Ok(())
    }
}
