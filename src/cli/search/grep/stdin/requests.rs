//! `-R`: all records of the requests that have a match.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use needle_storage::model::CanonicalId;

use super::super::GrepCommand;
use super::records::{PipedRecord, RecordReader};
use crate::cli::output::{LineKind, Printer, commas, plural};
use crate::cli::send::Reader;
use crate::terminal::visible;

/// The records of a pipe, grouped by their ids.
#[derive(Default)]
struct Requests {
    /// Each with the group that it belongs to; `None` where no id was found.
    records: Vec<(PipedRecord, Option<usize>)>,
    /// The first id of each group, as written.
    names: Vec<String>,
    /// The group of each id.
    groups: BTreeMap<CanonicalId, usize>,
}

impl Requests {
    fn add(&mut self, record: PipedRecord) {
        let ids: Vec<CanonicalId> =
            record.ids.iter().filter_map(|id| CanonicalId::of(id)).collect();
        let known = ids.iter().find_map(|id| self.groups.get(id)).copied();
        let group = known.or_else(|| {
            self.names.push(record.ids.first()?.clone());
            Some(self.names.len() - 1)
        });
        if let Some(group) = group {
            self.groups.extend(ids.into_iter().map(|id| (id, group)));
        }
        self.records.push((record, group));
    }
}

/// Prints the requests in the order of their first match. The input is kept in memory until its
/// end, because a match may come last.
pub(super) fn print(
    command: &GrepCommand,
    reader: RecordReader,
    input: Reader,
    printer: &mut Printer,
) -> anyhow::Result<bool> {
    let mut requests = Requests::default();
    reader.for_each(input, &mut |record| {
        record.into_iter().for_each(|record| requests.add(record));
        Ok(ControlFlow::Continue(()))
    })?;
    let Requests { records, names, .. } = requests;
    let mut order: Vec<usize> = Vec::new();
    let mut matches: Vec<_> = records.iter().filter(|(record, _)| record.is_match).collect();
    matches.sort_by_key(|(record, _)| record.rank);
    for (_, group) in &matches {
        order.extend(group.filter(|group| !order.contains(group)));
    }
    let alone: Vec<&PipedRecord> =
        matches.iter().filter(|(_, group)| group.is_none()).map(|(record, _)| record).collect();
    let is_found = !order.is_empty() || !alone.is_empty();
    if command.output.quiet {
        return Ok(is_found);
    }
    let limit = command.limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    for group in order.iter().take(limit) {
        printer.aside(&format!("── {} ──", visible(&names[*group])))?;
        for (record, _) in records.iter().filter(|(_, of)| *of == Some(*group)) {
            let mark = if record.is_match { LineKind::Hit } else { LineKind::Context };
            record.print(printer, mark)?;
        }
    }
    alone.iter().try_for_each(|record| record.print(printer, LineKind::Hit))?;
    if !alone.is_empty() {
        let matches = plural(alone.len() as u64, "match").replace("matchs", "matches");
        command.output.note(&format!("{matches} without an id, shown alone at the end"));
    }
    if order.len() > limit {
        let (shown, all) = (commas(limit as u64), plural(order.len() as u64, "request"));
        command.output.note(&format!("showing {shown} of {all}"));
    }
    Ok(is_found)
}
