//! Counts what became of the records of some batches, and says what had to be assumed.

use std::collections::{BTreeMap, BTreeSet};

use needle_ingest::TextNotice;

use super::super::output::{commas, plural};
use super::lines;
use crate::missing_input;

/// The counts of some batches.
#[derive(Default)]
pub(super) struct Tally {
    /// Records taken.
    pub(super) accepted: u64,
    /// Those of them that the server had stored before.
    pub(super) repeats: u64,
    /// Accepted records that a drop rule has matched.
    pub(super) dropped: u64,
    /// Records refused, by the server or before.
    pub(super) rejected: u64,
    /// What the server had to assume, how often, and of which files.
    notices: BTreeMap<String, (u64, BTreeSet<String>)>,
    /// What was guessed or replaced in the text of which files.
    text_notices: Vec<(TextNotice, BTreeSet<String>)>,
    /// Repeated records that may have been deleted. They count as rejected.
    deleted: u64,
    files_with_deleted: BTreeSet<String>,
}

impl Tally {
    /// Adds the counts of other batches.
    pub(super) fn add(&mut self, other: Tally) {
        self.accepted += other.accepted;
        self.repeats += other.repeats;
        self.dropped += other.dropped;
        self.rejected += other.rejected;
        self.deleted += other.deleted;
        self.files_with_deleted.extend(other.files_with_deleted);

        for (notice, (count, files)) in other.notices {
            let (counted, known) = self.notices.entry(notice).or_default();
            *counted += count;
            known.extend(files);
        }
        for (notice, files) in other.text_notices {
            files.iter().for_each(|file| self.add_text_notice(file, notice));
        }
    }

    /// Counts records that are not stored. The command then fails, however it ends.
    pub(super) fn reject(&mut self, records: u64) {
        self.rejected += records;
        if records > 0 {
            missing_input::note_loss();
        }
    }

    /// Counts records of a file for which the server had to assume something.
    pub(super) fn add_notice(&mut self, file: &str, notice: &str, count: u64) {
        let (counted, files) = self.notices.entry(notice.to_owned()).or_default();
        *counted += count;
        files.insert(file.to_owned());
    }

    /// Notes what was guessed or replaced in the text of a file.
    pub(super) fn add_text_notice(&mut self, file: &str, notice: TextNotice) {
        match self.text_notices.iter_mut().find(|(known, _)| *known == notice) {
            Some((_, files)) => files.extend([file.to_owned()]),
            None => self.text_notices.push((notice, BTreeSet::from([file.to_owned()]))),
        }
    }

    /// Counts repeats of a file as rejected, because the server may no longer have them.
    pub(super) fn reject_deleted(&mut self, file: &str, records: u64) {
        self.accepted = self.accepted.saturating_sub(records);
        self.repeats = self.repeats.saturating_sub(records);
        self.reject(records);
        self.deleted += records;
        self.files_with_deleted.insert(file.to_owned());
    }

    /// Says what was sent before an error in the file `name`.
    pub(super) fn so_far(&self, name: &str) -> String {
        let rejected = if self.rejected > 0 {
            format!(", {} rejected", commas(self.rejected))
        } else {
            String::new()
        };
        format!(
            "{name}: stopped with {} accepted{rejected}; sent again within 15 minutes, these are \
             not stored twice",
            plural(self.accepted, "record")
        )
    }

    /// What the server had to assume, a sentence each.
    pub(super) fn notices(&self) -> Vec<String> {
        let sentence = |notice: &str, count: u64, files: &BTreeSet<String>| {
            let whose = format!(" in {}", names(files));
            Some(match notice {
                "record_without_time" => {
                    let (have, stand) =
                        if count == 1 { ("has", "stands") } else { ("have", "stand") };
                    format!(
                        "{}{whose} {have} no time and {stand} at the time of the import",
                        plural(count, "record")
                    )
                }
                "time_without_zone" => {
                    format!(
                        "{}{whose} without a time zone read as UTC (change with --timezone)",
                        plural(count, "timestamp")
                    )
                }
                _ => return None,
            })
        };
        self.notices
            .iter()
            .filter_map(|(notice, (count, files))| sentence(notice, *count, files))
            .collect()
    }

    /// Whether some records stand at the time of the import.
    pub(super) fn has_records_without_time(&self) -> bool {
        self.notices.contains_key("record_without_time")
    }

    /// What was guessed or replaced in the text of the files, a sentence each.
    pub(super) fn text_notices(&self) -> Vec<String> {
        let notices = self.text_notices.iter();
        notices.map(|(notice, files)| lines::sentence(*notice, &names(files))).collect()
    }

    /// Says why repeated records were not stored after a deletion, and how to store them.
    pub(super) fn deletion_notice(&self) -> Option<String> {
        (self.deleted > 0).then(|| {
            format!(
                "{}: {} may be missing: the server has stored them before and skips them now, but \
                 records of their service and time were deleted since. Check with `needle grep`. \
                 --resend-deleted stores them again, and doubles those that still exist",
                names(&self.files_with_deleted),
                plural(self.deleted, "record")
            )
        })
    }
}

/// The name of one file, or the number of several.
fn names(files: &BTreeSet<String>) -> String {
    match (files.first(), files.len()) {
        (Some(file), 1) => file.clone(),
        (_, files) => format!("{files} files"),
    }
}
