//! Finds places inside each other. A *place* is a data folder, a backup or the store of a cluster.
//!
//! needle works safely in places that nest. It refuses new ones, because whoever deletes the outer
//! place, or sets an expiry rule for it, also deletes the inner one.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use futures::executor::block_on;
use object_store::ObjectStore;
use url::Url;

use crate::disk::LocalDisk;
use crate::layout::{CATALOG_FILE, LINEAGE_DIR, SYSTEM_DIR, UNFINISHED_COPY_FILE, WAL_DIR};
use crate::local_object_store::DurableLocalStore;

/// Each place has one of these in its system folder. The cache of a node has none.
const SIGNS: [&str; 4] = [CATALOG_FILE, UNFINISHED_COPY_FILE, LINEAGE_DIR, WAL_DIR];

/// The address of a place. Two spellings of one address are displayed alike, without credentials.
#[derive(Clone, Debug)]
pub(crate) enum Place {
    /// An absolute path without symbolic links.
    Folder(PathBuf),
    Prefix(Url),
}

impl Place {
    /// The folder need not exist.
    pub(crate) fn of_folder(folder: &Path) -> Place {
        let absolute = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        let mut resolved = PathBuf::new();
        for part in absolute.components() {
            match part {
                Component::ParentDir => _ = resolved.pop(),
                part => resolved.push(part),
            }
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
        Place::Folder(resolved)
    }

    /// The place at the address of an object store, or else at a path.
    pub(crate) fn of_address(address: &str) -> Place {
        let Ok(mut url) = Url::parse(address) else { return Place::of_folder(address.as_ref()) };
        if let Some(folder) = url.to_file_path().ok().filter(|_| url.scheme() == "file") {
            return Place::of_folder(&folder);
        }
        let path = url.path().trim_end_matches('/').to_owned();
        url.set_path(&path);
        Place::Prefix(url)
    }

    fn parent(&self) -> Option<Place> {
        match self {
            Place::Folder(folder) => Some(Place::Folder(folder.parent()?.to_owned())),
            Place::Prefix(url) => {
                let mut parent = url.clone();
                parent.set_path(url.path().trim_end_matches('/').rsplit_once('/')?.0);
                Some(Place::Prefix(parent))
            }
        }
    }

    /// Fails if another place is around this one. `open` opens the object store at an address. A
    /// parent that cannot be read counts as no place, because rights often end at one prefix.
    pub(crate) fn require_none_around<S: AsRef<dyn ObjectStore>>(
        &self,
        open: impl Fn(&str) -> Option<S>,
    ) -> Result<(), String> {
        let is_seen = |objects: &dyn ObjectStore| block_on(is_place(objects, "")).unwrap_or(false);
        for parent in std::iter::successors(self.parent(), Place::parent) {
            let is_place = match &parent {
                Place::Folder(folder) => {
                    is_seen(&DurableLocalStore::new(Arc::new(LocalDisk), folder.clone()))
                }
                Place::Prefix(url) => open(url.as_str()).is_some_and(|at| is_seen(at.as_ref())),
            };
            if is_place {
                return Err(format!(
                    "{self} is inside the data folder, backup or cluster at {parent}: give a \
                     folder or prefix beside it"
                ));
            }
        }
        Ok(())
    }

    /// Fails if the listing of this place shows another one.
    pub(crate) fn require_none_inside<'a>(
        &self,
        listed: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), String> {
        NestedPlaces::in_listing(listed).0.first().map_or(Ok(()), |inner| {
            Err(format!(
                "{self} contains the data folder, backup or cluster at {self}/{inner}: give a \
                 folder or prefix beside it"
            ))
        })
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Folder(folder) => folder.display().fmt(f),
            Place::Prefix(url) => {
                // In an address of Azure, the user name is the container.
                let mut shown = url.clone();
                let _ = shown.set_password(None);
                shown.set_query(None);
                f.write_str(shown.as_str().trim_end_matches('/'))
            }
        }
    }
}

/// The places in the subfolders of a place.
#[derive(Debug)]
pub(crate) struct NestedPlaces(BTreeSet<String>);

impl NestedPlaces {
    pub(crate) fn in_listing<'a>(listed: impl IntoIterator<Item = &'a str>) -> NestedPlaces {
        let system_folder = format!("/{SYSTEM_DIR}/");
        let places = listed.into_iter().filter_map(|path| {
            let (place, file) = path.rsplit_once(&system_folder)?;
            SIGNS.contains(&file.split('/').next()?).then(|| place.to_owned())
        });
        NestedPlaces(places.collect())
    }

    /// The place that a file belongs to, if it is one of these.
    pub(crate) fn owner(&self, path: &str) -> Option<&str> {
        folders_of(path).find_map(|folder| self.0.get(folder)).map(String::as_str)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

/// Whether a file belongs to a place in a subfolder.
pub(crate) async fn is_in_nested_place(
    objects: &dyn ObjectStore,
    path: &str,
) -> object_store::Result<bool> {
    for folder in folders_of(path) {
        if is_place(objects, folder).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The folders that a path leads through, from the outermost.
pub(crate) fn folders_of(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
}

async fn is_place(objects: &dyn ObjectStore, folder: &str) -> object_store::Result<bool> {
    let system_folder = object_store::path::Path::from(folder).join(SYSTEM_DIR);
    let listed = objects.list_with_delimiter(Some(&system_folder)).await?;
    let files = listed.objects.iter().map(|object| &object.location);
    let mut names = files.chain(&listed.common_prefixes).filter_map(|path| path.filename());
    Ok(names.any(|name| SIGNS.contains(&name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parents_of_a_prefix_end_at_its_bucket_and_show_no_credentials() {
        let place = Place::of_address("s3://me:secret@b/logs2/staging/?sig=secret");
        let places = std::iter::successors(Some(place), Place::parent);
        let shown: Vec<String> = places.map(|place| place.to_string()).collect();
        assert_eq!(shown, ["s3://me@b/logs2/staging", "s3://me@b/logs2", "s3://me@b"]);
    }

    #[test]
    fn a_nested_place_owns_only_the_files_below_it() {
        let places = NestedPlaces::in_listing([
            "_needle/catalog.db",
            "logs/_needle/cluster/a.0",
            "cache/_needle/node-0/lock",
            "old_needle/catalog.db",
        ]);
        assert_eq!(places.iter().collect::<Vec<_>>(), ["logs"]);
        assert_eq!(places.owner("logs/default/a"), Some("logs"));
        assert_eq!(places.owner("logs2/default/a"), None);
    }
}
