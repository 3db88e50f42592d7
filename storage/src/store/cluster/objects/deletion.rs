//! Deletes objects, with one request where the object store allows it.

use std::collections::HashSet;

use futures::executor::block_on;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use object_store::{Error, ObjectStore, Result};

/// Deletes those of the objects that are there.
pub(crate) fn delete_all(objects: &dyn ObjectStore, paths: Vec<Path>) -> Result<()> {
    delete_some(objects, paths).1
}

/// Returns the objects that may still be there, and the first error.
pub(crate) fn delete_some(
    objects: &dyn ObjectStore,
    paths: Vec<Path>,
) -> (HashSet<Path>, Result<()>) {
    let (mut left, mut result) = (HashSet::from_iter(paths.clone()), Ok(()));
    if !paths.is_empty() {
        let deleting = objects.delete_stream(stream::iter(paths).map(Ok).boxed());
        for deleted in block_on(deleting.collect::<Vec<_>>()) {
            match deleted {
                Ok(path) => _ = left.remove(&path),
                Err(Error::NotFound { .. }) => {}
                Err(error) => result = result.and(Err(error)),
            }
        }
    }
    (if result.is_ok() { HashSet::new() } else { left }, result)
}
