//! Names documents. A key has one *path*, which is both the file below `_needle` of a data folder
//! and the row in the catalog of a cluster: `metadata/KIND/TENANT/NAME`.

use std::borrow::Cow;

use crate::model::Tenant;

/// The first part of the paths.
pub(super) const FOLDER: &str = "metadata";
/// Stands for the tenant of a document that has none. No tenant has this folder.
const NO_TENANT: &str = "_all";
const NAME_BYTES_MAX: usize = 128;

/// The documents with a path of their own. People edit and mount these files, and older versions
/// of needle read them by these names.
pub(super) const NAMED_FILES: [(DocumentKey, &str); 3] = [
    (DocumentKey::TOKENS, "tokens.toml"),
    (DocumentKey::TOKEN_CHANGES, "token-changes.jsonl"),
    (DocumentKey::SAVED_SEARCHES, "saved-searches.json"),
];

/// What a document is. Backups also copy the kinds that this version does not know.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DocumentKind(Cow<'static, str>);

impl DocumentKind {
    /// The sessions of browsers.
    pub const SESSIONS: DocumentKind = DocumentKind(Cow::Borrowed("sessions"));

    /// The kind of this name; none unless it has 1 to 128 of `a-z`, `0-9`, `-` and `_`.
    pub fn new(name: &str) -> Option<DocumentKind> {
        is_name(name).then(|| DocumentKind(name.to_owned().into()))
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Names one document.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DocumentKey {
    tenant: Option<Tenant>,
    kind: DocumentKind,
    name: Cow<'static, str>,
}

impl DocumentKey {
    /// The hashes of all tokens.
    pub const TOKENS: DocumentKey = DocumentKey::only("tokens");
    /// The changes of tokens that no server has written to its log yet.
    pub const TOKEN_CHANGES: DocumentKey = DocumentKey::only("token-changes");
    /// The saved searches of all tenants.
    pub const SAVED_SEARCHES: DocumentKey = DocumentKey::only("saved-searches");

    const fn only(kind: &'static str) -> DocumentKey {
        let kind = DocumentKind(Cow::Borrowed(kind));
        DocumentKey { tenant: None, kind, name: Cow::Borrowed("") }
    }

    /// A key; none unless the name has 1 to 128 of `a-z`, `0-9`, `-` and `_`. Every file system
    /// tells such names apart. A name that people choose belongs into the content.
    pub fn new(tenant: Option<Tenant>, kind: DocumentKind, name: &str) -> Option<DocumentKey> {
        is_name(name).then(|| DocumentKey { tenant, kind, name: name.to_owned().into() })
    }

    /// The tenant; none for a document that concerns all of them.
    pub fn tenant(&self) -> Option<&Tenant> {
        self.tenant.as_ref()
    }

    /// The kind.
    pub fn kind(&self) -> &DocumentKind {
        &self.kind
    }

    /// The name, which is unique within the tenant and the kind.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn path(&self) -> String {
        if let Some((_, file)) = NAMED_FILES.iter().find(|(key, _)| key == self) {
            return (*file).to_owned();
        }
        let tenant = self.tenant.as_ref().map_or_else(|| NO_TENANT.to_owned(), Tenant::folder);
        format!("{FOLDER}/{}/{tenant}/{}", self.kind.0, self.name)
    }

    /// The key with exactly this path. Temporary files and those of other programs have none.
    pub(crate) fn of_path(path: &str) -> Option<DocumentKey> {
        if let Some((key, _)) = NAMED_FILES.iter().find(|(_, file)| *file == path) {
            return Some(key.clone());
        }
        let [FOLDER, kind, tenant, name] = path.split('/').collect::<Vec<_>>()[..] else {
            return None;
        };
        let tenant = if tenant == NO_TENANT { None } else { Some(Tenant::of_folder(tenant)?) };
        DocumentKey::new(tenant, DocumentKind::new(kind)?, name).filter(|key| key.path() == path)
    }
}

fn is_name(text: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_path_of_a_key_leads_back_to_it() {
        for path in ["tokens.toml", "metadata/rules/_all/a", "metadata/rules/_tenant-shop-1/a-1"] {
            assert_eq!(DocumentKey::of_path(path).unwrap().path(), path);
        }
        for path in [
            "tokens.toml.new",
            "metadata/rules/_all/a.new",
            "metadata/rules/_all/",
            "metadata/rules/../a",
            "metadata/rules/Shop/a",
            "metadata/rules/_all/a/b",
            "wal/rules/_all/a",
        ] {
            assert_eq!(DocumentKey::of_path(path), None, "{path}");
        }
    }
}
