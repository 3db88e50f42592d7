//! Lists the files that may hold the lines of the followed logs.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};

use super::super::input::{Input, Listing};
use super::super::patterns;
use super::outbox::Outbox;
use super::position::{Identity, Log, Position, Stamp};
use super::rotation;

/// A file that a search found.
pub(super) struct Candidate {
    /// Absolute, without links.
    pub(super) path: PathBuf,
    pub(super) stamp: Stamp,
    /// The log that its records would name.
    pub(super) log: Log,
    pub(super) argument: String,
    pub(super) reason: Reason,
}

/// Why a file is listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Reason {
    Named,
    InFolder,
    /// It lies beside a log that is named or linked, and may be its rotated file.
    BesideLog,
}

/// An argument as the journal has it. It may be a link whose target changes.
pub(super) fn argument_name(argument: &Path) -> String {
    let path = std::path::absolute(argument).unwrap_or_else(|_| argument.to_owned());
    path.components().collect::<PathBuf>().to_string_lossy().into_owned()
}

/// The files of the arguments, each once. Logs of `positions` are searched even if no link leads
/// to them any more.
pub(super) fn list<'p>(
    arguments: &[PathBuf],
    positions: impl Iterator<Item = &'p Position>,
    outbox: &mut Outbox,
) -> Vec<Candidate> {
    let mut found = Found::default();
    let mut logs_by_argument: HashMap<&str, Vec<&Log>> = HashMap::new();
    let mut inodes = HashMap::new();
    for position in positions {
        let argument = position.argument.as_deref().unwrap_or_default();
        logs_by_argument.entry(argument).or_default().push(&position.log);
        let stamp = position.stamp.filter(|_| position.lost.is_none());
        inodes.extend(stamp.map(|stamp| (stamp.identity.inode, &*position.log.path)));
    }
    // The logs whose folders are not listed, by folder and path.
    let mut outside: BTreeMap<PathBuf, HashMap<PathBuf, (Log, String)>> = BTreeMap::new();
    for path in arguments {
        let argument = argument_name(path);
        let known = logs_by_argument.remove(&*argument).unwrap_or_default();
        let listing = list_argument(path, !known.is_empty(), outbox);
        let folder = path.canonicalize().ok().filter(|folder| folder.is_dir());
        let is_outside = |log: &Path| folder.as_ref().is_none_or(|it| !log.starts_with(it));
        let inputs = listing.inputs.iter().chain(&listing.dangling);
        let inputs = inputs.filter(|input| input.resolved.as_deref().is_some_and(is_outside));
        let known = known.into_iter().filter(|log| is_outside(&log.path)).cloned();
        for log in known.chain(inputs.filter_map(log_of)) {
            let logs = outside.entry(log.path.parent().unwrap_or(&log.path).into()).or_default();
            logs.insert(log.path.clone(), (log, argument.clone()));
        }
        for input in &listing.inputs {
            let (Some(log), Some(file), true) = (log_of(input), &input.metadata, input.is_file())
            else {
                outbox
                    .say_lost(format!("{}: is no file: pipe it into `needle send`", input.name()));
                continue;
            };
            let (path, stamp, argument) = (log.path.clone(), Stamp::of(file), argument.clone());
            let reason = if input.is_in_folder { Reason::InFolder } else { Reason::Named };
            found.add(Candidate { path, stamp, log, argument, reason });
        }
    }
    outside.iter().for_each(|(folder, logs)| found.add_rotated(folder, logs, &inodes));
    found.candidates
}

/// The present files of a file, a folder or a pattern. A log is missing for a moment while it is
/// rotated, so that is no error for an argument with known logs.
fn list_argument(argument: &Path, has_logs: bool, outbox: &mut Outbox) -> Listing {
    let mut listing = Listing::default();
    let paths = patterns::expand(argument, &mut listing.unreadable).unwrap_or_else(|error| {
        if !has_logs {
            outbox.say_unreadable(format!("{error:#}; waiting for one"));
        }
        Vec::new()
    });
    for path in paths {
        if let Some(error) = listing.add(&path).err().filter(|_| !has_logs || path.exists()) {
            let name = path.display();
            outbox.say_unreadable(format!("{name} cannot be read: {error}; waiting for it"));
        }
    }
    listing.unreadable.iter().for_each(|error| outbox.say_unreadable(error.to_string()));
    listing
}

fn log_of(input: &Input) -> Option<Log> {
    let (service, pod) = (input.service.clone(), input.pod.clone());
    Some(Log { path: input.resolved.clone()?, service, pod })
}

#[derive(Default)]
struct Found {
    candidates: Vec<Candidate>,
    identities: HashSet<Identity>,
}

impl Found {
    fn add(&mut self, candidate: Candidate) {
        if self.identities.insert(candidate.stamp.identity) {
            self.candidates.push(candidate);
        }
    }

    /// Adds these logs of a folder, the files that have their names with an addition, and those
    /// that had their names. `inodes` has the log of each known file.
    fn add_rotated(
        &mut self,
        folder: &Path,
        logs: &HashMap<PathBuf, (Log, String)>,
        inodes: &HashMap<u64, &Path>,
    ) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            let names = rotation::logs_of(&path).into_iter().map(|(log, _)| log);
            let log = std::iter::once(path.clone()).chain(names).find_map(|name| logs.get(&name));
            let log = log.or_else(|| logs.get(*inodes.get(&entry.ino())?));
            if let Some((log, argument)) = log.cloned()
                && let Some(file) = fs::metadata(&path).ok().filter(fs::Metadata::is_file)
            {
                let (stamp, reason) = (Stamp::of(&file), Reason::BesideLog);
                self.add(Candidate { path, stamp, log, argument, reason });
            }
        }
    }
}
