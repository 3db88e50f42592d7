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

/// The last matches of a pipe, with the records around them.
#[derive(Default)]
pub(super) struct NewestMatches {
    pub(super) records: VecDeque<PipedRecord>,
    matches: usize,
}

impl NewestMatches {
    /// Takes the next record, and forgets what the last `limit` matches do not need.
    pub(super) fn keep(&mut self, record: PipedRecord, limit: usize, context: (usize, usize)) {
        let (records, (before, after)) = (&mut self.records, context);
        if let Some(last) = records.back_mut().filter(|_| record.is_rest) {
            last.lines = format!("{}\n{}", last.lines, record.lines);
            return;
        }
        self.matches += usize::from(record.is_match);
        records.push_back(record);

        // One record stays between two contexts, so that the gap is printed.
        let since_match = records.iter().rev().take_while(|it| !it.is_match).count();
        if since_match > after.saturating_add(before).saturating_add(1) {
            records.remove(records.len() - 1 - before);
        }
        if self.matches > limit {
            self.matches -= 1;
            records.iter_mut().filter(|it| it.is_match).take(1).for_each(|it| it.is_match = false);
            let first_match = records.iter().take_while(|it| !it.is_match).count();
            records.drain(..first_match.saturating_sub(before));
        }
    }
}
