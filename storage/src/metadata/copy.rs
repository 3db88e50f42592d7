//! Selects the documents for `needle backup`, `restore` and `migrate`.

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::key::{FOLDER, NAMED_FILES};
use super::{Document, DocumentKey, DocumentKind};
use crate::layout::SYSTEM_DIR;

/// Whether a copy has this document. A restored session could be one that was ended since.
pub(crate) fn is_copied(key: &DocumentKey) -> bool {
    *key.kind() != DocumentKind::SESSIONS
}

/// A list of no tokens. A server that has it refuses all clients until a token is created.
pub(crate) fn no_tokens() -> Document {
    Document { key: DocumentKey::TOKENS, content: b"version = 1\n".into() }
}

/// The documents to copy from a data folder or a backup, which may be in an object store.
pub(crate) fn documents_in(objects: &dyn ObjectStore) -> object_store::Result<Vec<Document>> {
    let own = format!("{SYSTEM_DIR}/");
    let listed: Vec<ObjectMeta> =
        block_on(objects.list(Some(&format!("{own}{FOLDER}").into())).try_collect())?;
    let listed = listed
        .iter()
        .filter_map(|object| DocumentKey::of_path(object.location.as_ref().strip_prefix(&own)?));
    let mut documents = Vec::new();
    for key in NAMED_FILES.map(|(key, _)| key).into_iter().chain(listed).filter(is_copied) {
        let path = format!("{own}{}", key.path()).into();
        match block_on(async { objects.get(&path).await?.bytes().await }) {
            Err(object_store::Error::NotFound { .. }) => {}
            content => documents.push(Document { key, content: content?.into() }),
        }
    }
    Ok(documents)
}
