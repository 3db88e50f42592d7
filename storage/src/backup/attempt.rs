//! Lets one command at a time change an unfinished copy, and records which files it writes.
//!
//! An object store has no locks, and nobody knows whether an earlier command was killed or is slow.
//! So each run of a command is an *attempt*, and the latest attempt takes the copy over. An attempt
//! *announces* paths before it writes them, in `_needle/copying/ATTEMPT-NUMBER`. These files order
//! the attempts, and prove which files a later one may delete.
//!
//! An attempt confirms that it is the latest before it writes, and before and after it replaces or
//! deletes a file. After such a late change the attempt marks the copy unfinished again.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{
    Error, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutOptions, PutPayload,
};
use serde::{Deserialize, Serialize};

use crate::check::read_whole;
use crate::layout::{ATTEMPTS_DIR, SYSTEM_DIR};
use crate::ownership::UnfinishedCopy;
use crate::side_by_side;
use crate::store::cluster::Replace;
use crate::store::open::OpenError;

/// One run of a command that copies.
pub(super) struct Attempt {
    objects: Arc<dyn ObjectStore>,
    copy: UnfinishedCopy,
    id: AttemptId,
    announcements: u64,
    /// What this attempt and the earlier ones with the same source have announced.
    announced: HashSet<String>,
}

/// One more than the number of the attempt before, and a random number that breaks a tie.
type AttemptId = (u64, u64);

#[derive(Serialize, Deserialize)]
struct Announcement {
    source: String,
    paths: Vec<String>,
}

impl Attempt {
    /// Takes a copy over. From then on the earlier attempts fail.
    pub(super) fn begin(
        objects: Arc<dyn ObjectStore>,
        copy: UnfinishedCopy,
    ) -> Result<Attempt, OpenError> {
        let latest = announcements(&objects)?.iter().map(|(id, _)| id.0).max();
        let id = (latest.unwrap_or(0).saturating_add(1), RandomState::new().hash_one(latest));
        let mut attempt =
            Attempt { objects, copy, id, announcements: 0, announced: HashSet::new() };
        attempt.announce(Vec::new())?;
        // Only now, because an earlier attempt writes what it has announced until here.
        let mut earlier = announcements(&attempt.objects)?;
        earlier.retain(|(other, _)| *other != id);
        let read =
            |(_, file): &(_, ObjectMeta)| read_whole(&attempt.objects, file.location.as_ref());
        for (_, bytes) in side_by_side::read(&earlier, |(_, file)| file.size, read) {
            let announcement = serde_json::from_slice::<Announcement>(&bytes?).ok();
            let own = announcement.filter(|other| other.source == attempt.copy.source);
            attempt.announced.extend(own.into_iter().flat_map(|own| own.paths));
        }
        Ok(attempt)
    }

    /// Records that this copy is going to write these paths.
    pub(super) fn announce(&mut self, mut paths: Vec<String>) -> Result<(), OpenError> {
        paths.retain(|path| self.announced.insert(path.clone()));
        let announcement = Announcement { source: self.copy.source.clone(), paths };
        let bytes = serde_json::to_vec(&announcement).expect("strings are valid JSON");
        let name = format!("{}-{}-{}", self.id.0, self.id.1, self.announcements);
        self.announcements += 1;
        block_on(self.objects.put(&folder().join(name), bytes.into()))?;
        Ok(())
    }

    pub(super) fn is_announced(&self, path: &str) -> bool {
        self.announced.contains(path)
    }

    /// Fails if a later attempt has taken the copy over.
    pub(super) fn confirm(&self) -> Result<(), OpenError> {
        if announcements(&self.objects)?.iter().map(|(id, _)| *id).max() == Some(self.id) {
            return Ok(());
        }
        Err(OpenError::Settings(
            "another command copies to the same destination: wait for it, and run it again if it \
             fails"
                .to_owned(),
        ))
    }

    /// Writes a file, or replaces one in a single step.
    pub(super) fn put(&self, path: &str, bytes: PutPayload) -> Result<(), OpenError> {
        match create(&self.objects, path, bytes.clone()) {
            Err(Error::AlreadyExists { .. }) => {}
            created => return Ok(created?),
        }
        let mut options = PutOptions::from(PutMode::Overwrite);
        options.extensions.insert(Replace);
        let replacing = || block_on(self.objects.put_opts(&path.into(), bytes, options));
        Ok(self.change(replacing)?.map(drop)?)
    }

    /// Deletes files, if they are there.
    pub(super) fn delete(&self, paths: &[&str]) -> Result<(), OpenError> {
        for group in side_by_side::groups(paths, |_| 0) {
            let deleting =
                || side_by_side::each(group, |path| delete(&self.objects, &(*path).into()));
            self.change(deleting)?.into_iter().collect::<Result<(), Error>>()?;
        }
        Ok(())
    }

    /// Replaces or deletes files, unless a later attempt has taken the copy over.
    fn change<T>(&self, change: impl FnOnce() -> T) -> Result<T, OpenError> {
        self.confirm()?;
        let changed = change();
        if let Err(error) = self.confirm() {
            // The later attempt may have counted on these files, and may have finished.
            mark(&self.objects, &self.copy)?;
            return Err(error);
        }
        Ok(changed)
    }

    /// Makes the copy a whole one.
    pub(super) fn finish(&self) -> Result<(), OpenError> {
        self.delete(&[&UnfinishedCopy::path()])?;
        self.remove_announcements(|id| id <= self.id);
        Ok(())
    }

    /// Ends an attempt that has written nothing.
    pub(super) fn withdraw(&self) {
        self.remove_announcements(|id| id == self.id);
    }

    /// Announcements mean nothing without the marker, so a failure is no error.
    fn remove_announcements(&self, is_obsolete: impl Fn(AttemptId) -> bool) {
        let mut files = announcements(&self.objects).unwrap_or_default();
        files.retain(|(id, _)| is_obsolete(*id));
        for group in side_by_side::groups(&files, |_| 0) {
            side_by_side::each(group, |(_, file)| delete(&self.objects, &file.location));
        }
    }
}

/// Writes the marker of an unfinished copy, unless there is one.
pub(super) fn mark(objects: &dyn ObjectStore, copy: &UnfinishedCopy) -> Result<(), Error> {
    match create(objects, &UnfinishedCopy::path(), copy.to_bytes().into()) {
        Err(Error::AlreadyExists { .. }) => Ok(()),
        created => created,
    }
}

/// Deletes a file, if it is there.
pub(super) fn delete(objects: &dyn ObjectStore, path: &Path) -> Result<(), Error> {
    match block_on(objects.delete(path)) {
        Err(Error::NotFound { .. }) => Ok(()),
        deleted => deleted,
    }
}

fn create(objects: &dyn ObjectStore, path: &str, bytes: PutPayload) -> Result<(), Error> {
    block_on(objects.put_opts(&path.into(), bytes, PutMode::Create.into())).map(drop)
}

fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, ATTEMPTS_DIR])
}

/// The files of all attempts.
fn announcements(objects: &dyn ObjectStore) -> Result<Vec<(AttemptId, ObjectMeta)>, Error> {
    let listed: Vec<ObjectMeta> = block_on(objects.list(Some(&folder())).try_collect())?;
    let prefix = format!("{}/", folder());
    let own = listed.into_iter().filter_map(|file| {
        let numbers = file.location.as_ref().strip_prefix(&prefix)?.split('-');
        let numbers: Vec<u64> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [number, random, _] = numbers[..] else { return None };
        Some(((number, random), file))
    });
    Ok(own.collect())
}
