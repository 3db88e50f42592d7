//! Checks how the store and `needle check` handle a damage.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc;
use std::time::Duration;

use needle_storage::model::{Record, RecordId};
use needle_storage::predicate::Predicate;
use needle_storage::{FindingKind, Store, check, repair};

use crate::corruption::{Damage, FileKind};
use crate::folder::{Copy, Original, open, search};

/// A store that hangs is as bad as one that panics.
const DEADLINE: Duration = Duration::from_secs(60);

/// The result of a damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    /// All records were found, and the check reports nothing: the damaged bytes are never read.
    Unused,
    /// All records were found, and the check reports the damage.
    Whole,
    /// The responses reported the records that could not be read.
    Partial,
    /// The start was rejected, and the error contains a solution.
    Refused,
    /// The end of the log is missing, or looks like a write that was interrupted by a crash. If the
    /// file exists, the check reports it.
    TornTail,
}

/// Damages a copy of the folder, runs the check and queries on it, and sometimes a repair. Returns
/// an error if anything is wrong.
pub(crate) fn of(
    original: &Original,
    damage: &Damage,
    with_repair: bool,
) -> Result<Outcome, String> {
    let files = damage.apply(&original.files);
    std::thread::scope(|scope| {
        let (done, verdict) = mpsc::channel();
        scope.spawn(move || {
            let judged =
                catch_unwind(AssertUnwindSafe(|| judge(original, damage, &files, with_repair)));
            let judged = judged.unwrap_or_else(|panic| {
                let said = panic
                    .downcast_ref::<String>()
                    .cloned()
                    .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
                Err(format!("panic: {}", said.unwrap_or_default()))
            });
            _ = done.send(judged);
        });
        // A thread that hangs cannot be stopped, so the whole run is aborted.
        verdict.recv_timeout(DEADLINE).unwrap_or_else(|_| {
            std::process::abort();
        })
    })
}

fn judge(
    original: &Original,
    damage: &Damage,
    files: &BTreeMap<String, Vec<u8>>,
    with_repair: bool,
) -> Result<Outcome, String> {
    let copy = Copy::of(files);
    let report = check(copy.path(), None).map_err(|error| format!("the check gave up: {error}"))?;
    let named: Vec<_> = report
        .findings
        .iter()
        .filter(|finding| damage.paths().contains(&finding.path.as_str()))
        .collect();
    let noticed = report.findings.iter().any(|finding| finding.kind == FindingKind::Damage)
        || !named.is_empty();
    let outcome = match open(copy.path()) {
        Err(error) => {
            let text = error.to_string();
            let has_way_out =
                ["needle repair", "newer version"].iter().any(|way| text.contains(way));
            if !(has_way_out && text.contains("catalog")) {
                return Err(format!("refused without a way out: {text}"));
            }
            Outcome::Refused
        }
        Ok(store) => {
            let missing = check_queries(original, &store)?;
            // If the last file is missing, nothing can report it.
            let torn = damage.kind == FileKind::Log
                && (!named.is_empty() || damage.is_end_of_log_missing(original));
            match missing.silent.first() {
                Some(_)
                    if torn
                        && missing
                            .silent
                            .iter()
                            .all(|number| original.shard_of[number].is_none()) =>
                {
                    Outcome::TornTail
                }
                Some(number) => {
                    return Err(format!(
                        "{} records are missing in silence, the first is {number:?}",
                        missing.silent.len()
                    ));
                }
                None if missing.said => Outcome::Partial,
                None if noticed => Outcome::Whole,
                None => Outcome::Unused,
            }
        }
    };
    if !noticed && outcome != Outcome::Unused && !damage.is_end_of_log_missing(original) {
        return Err(format!("{outcome:?}, but the check found nothing"));
    }
    if with_repair {
        repaired(original, damage, files)?;
    }
    Ok(outcome)
}

/// Records that were not found.
struct Missing {
    /// Missing records that no response reported.
    silent: Vec<RecordId>,
    /// Whether a response was marked as incomplete.
    said: bool,
}

/// Searches for all records, for ids and for words. Checks that the results contain the original
/// records, without duplicates.
fn check_queries(original: &Original, store: &Store) -> Result<Missing, String> {
    let (found, failures) = search(store, &Predicate::All);
    let found = compare(&original.records, &found)?;
    let is_said = |number: &RecordId| match &original.shard_of[number] {
        Some(shard) => failures.iter().any(|failure| failure.contains(shard.as_str())),
        None => failures.iter().any(|failure| failure.contains("frames of the log")),
    };
    let silent: Vec<RecordId> = original
        .records
        .keys()
        .filter(|number| !found.contains(number) && !is_said(number))
        .copied()
        .collect();
    for (what, predicate, expected) in &original.answers {
        let (answer, failures) = search(store, predicate);
        let answer = compare(&original.records, &answer)?;
        if let Some(number) = answer.iter().find(|number| !expected.contains(number)) {
            return Err(format!(
                "{what} finds record {number:?}, which it did not find originally"
            ));
        }
        // A record that a search for all records finds must also be found by a more specific query,
        // or the response must be incomplete.
        let lost =
            expected.iter().find(|number| found.contains(number) && !answer.contains(number));
        if let Some(number) = lost.filter(|_| failures.is_empty()) {
            return Err(format!("{what} does not find record {number:?} and reports no error"));
        }
    }
    Ok(Missing { silent, said: !failures.is_empty() })
}

/// The numbers of the found records, after a comparison with the original ones.
fn compare(
    written: &BTreeMap<RecordId, Record>,
    found: &[Record],
) -> Result<BTreeSet<RecordId>, String> {
    let mut numbers = BTreeSet::new();
    for record in found {
        let number = record.common().record_id;
        if written.get(&number) != Some(record) {
            return Err(format!("record {number:?} differs from the original"));
        }
        if !numbers.insert(number) {
            return Err(format!("record {number:?} is there twice"));
        }
    }
    Ok(numbers)
}

/// Checks that `needle check` finds nothing after a repair, and that the found records are the
/// original ones.
fn repaired(
    original: &Original,
    damage: &Damage,
    files: &BTreeMap<String, Vec<u8>>,
) -> Result<(), String> {
    let copy = Copy::of(files);
    let report =
        repair(copy.path(), false, None).map_err(|error| format!("not repaired: {error}"))?;
    let again =
        repair(copy.path(), false, None).map_err(|error| format!("not repaired again: {error}"))?;
    if !again.steps.is_empty() {
        return Err(format!("a second repair had something to do: {:?}", again.steps));
    }
    let store = open(copy.path())
        .map_err(|error| format!("not opened after the repair {:?}: {error}", report.steps))?;
    let (found, _) = search(&store, &Predicate::All);
    let mut written = original.records.clone();
    if report.losses.iter().any(|loss| loss.contains("deletions")) {
        written.extend(original.deleted.clone());
    }
    let found = compare(&written, &found)
        .map_err(|error| format!("after the repair {:?}: {error}", report.steps))?;
    let is_damaged = |number: &RecordId| match &original.shard_of[number] {
        Some(shard) => damage.paths().contains(&shard.as_str()),
        None => damage.kind == FileKind::Log,
    };
    match original.records.keys().find(|number| !found.contains(number) && !is_damaged(number)) {
        Some(number) => Err(format!("record {number:?} is lost by the repair {:?}", report.steps)),
        None => Ok(()),
    }
}
