//! Stores the searches that people saved under a name: those of all tenants in one JSON document.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use needle_query::model::Tenant;
use needle_query::{DocumentKey, MemoryMetadata, MetadataError, MetadataStore, RecordFilter};
use serde::{Deserialize, Serialize};

/// Searches of one tenant: more than a menu shows.
const SEARCHES_MAX: usize = 500;
const NAME_CHARACTERS_MAX: usize = 100;
const QUERY_BYTES_MAX: usize = 32 << 10;

/// One saved search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedSearch {
    /// In the query language.
    pub(crate) query: String,
    /// The page of the UI that shows it, relative to this server.
    pub(crate) link: String,
    pub(crate) saved: Timestamp,
}

type ByName = BTreeMap<String, SavedSearch>;
type ByTenant = BTreeMap<String, ByName>;

/// Why a search was not saved.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum SaveError {
    #[error("{0}")]
    Unusable(String),
    #[error("saved searches are not available: {0}")]
    Metadata(String),
    #[error("the saved searches in {place} cannot be read ({reason}): correct or restore them")]
    Damaged { place: String, reason: String },
}

impl From<MetadataError> for SaveError {
    fn from(error: MetadataError) -> SaveError {
        SaveError::Metadata(error.to_string())
    }
}

/// The saved searches of all tenants. By default they are gone when the server ends.
#[derive(Clone, Debug)]
pub struct SavedSearches {
    store: Arc<dyn MetadataStore>,
    /// The digest of the filter whose readers share them.
    filter: Option<String>,
}

impl Default for SavedSearches {
    fn default() -> SavedSearches {
        SavedSearches::new(Arc::new(MemoryMetadata::default()))
    }
}

impl SavedSearches {
    /// Those of a data folder or a cluster.
    pub fn new(metadata: Arc<dyn MetadataStore>) -> SavedSearches {
        SavedSearches { store: metadata, filter: None }
    }

    /// Those of the readers with this filter.
    pub(crate) fn of_filter(&self, filter: &RecordFilter) -> SavedSearches {
        SavedSearches { store: self.store.clone(), filter: Some(filter.digest()) }
    }

    /// Those of a tenant, by name.
    pub(crate) fn list(&self, tenant: &Tenant) -> Result<ByName, SaveError> {
        let content =
            self.store.get(&DocumentKey::SAVED_SEARCHES)?.map(|document| document.content);
        Ok(self.parse(content.as_deref())?.remove(&self.owner(tenant)).unwrap_or_default())
    }

    /// Saves a search, in place of one with this name.
    pub(crate) fn save(
        &self,
        tenant: &Tenant,
        name: &str,
        search: &SavedSearch,
    ) -> Result<(), SaveError> {
        check(name, search)?;
        self.change(tenant, |searches| {
            if searches.len() >= SEARCHES_MAX && !searches.contains_key(name) {
                return Err(SaveError::Unusable(format!(
                    "there are {SEARCHES_MAX} saved searches already: delete one first"
                )));
            }
            searches.insert(name.to_owned(), search.clone());
            Ok(())
        })
    }

    /// Deletes a search; whether there was one.
    pub(crate) fn remove(&self, tenant: &Tenant, name: &str) -> Result<bool, SaveError> {
        self.change(tenant, |searches| Ok(searches.remove(name).is_some()))
    }

    /// No tenant has a `/` in its name.
    fn owner(&self, tenant: &Tenant) -> String {
        let tenant = tenant.as_str();
        self.filter.as_ref().map_or_else(|| tenant.to_owned(), |it| format!("{tenant}/{it}"))
    }

    fn change<T>(
        &self,
        tenant: &Tenant,
        change: impl Fn(&mut ByName) -> Result<T, SaveError>,
    ) -> Result<T, SaveError> {
        self.store.update(&DocumentKey::SAVED_SEARCHES, |content| {
            let mut all = self.parse(content.as_deref())?;
            let outcome = change(all.entry(self.owner(tenant)).or_default())?;
            *content = Some(serde_json::to_vec_pretty(&all).expect("searches are plain structs"));
            Ok(outcome)
        })
    }

    fn parse(&self, content: Option<&[u8]>) -> Result<ByTenant, SaveError> {
        let parsed = content.map(serde_json::from_slice).transpose();
        parsed.map(Option::unwrap_or_default).map_err(|error| SaveError::Damaged {
            place: self.store.place(&DocumentKey::SAVED_SEARCHES),
            reason: error.to_string(),
        })
    }
}

fn check(name: &str, search: &SavedSearch) -> Result<(), SaveError> {
    let refuse = |message: String| Err(SaveError::Unusable(message));
    if name.trim().is_empty()
        || name.chars().count() > NAME_CHARACTERS_MAX
        || name.chars().any(char::is_control)
    {
        return refuse(format!(
            "the name {name:?} cannot be used: give 1 to {NAME_CHARACTERS_MAX} visible characters"
        ));
    }
    if search.query.len() > QUERY_BYTES_MAX || search.link.len() > QUERY_BYTES_MAX {
        return refuse(format!("the search is too long: {QUERY_BYTES_MAX} bytes are the most"));
    }
    // Browsers read `//host` and `/\host` as an address of another server.
    let is_local = search.link.starts_with('/')
        && !search.link[1..].starts_with(['/', '\\'])
        && !search.link.contains(char::is_control);
    if !is_local {
        return refuse(format!(
            "the link {:?} does not lead to this server: begin it with a single /",
            search.link
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use needle_query::FolderMetadata;

    use super::*;

    fn in_folder(data: &tempfile::TempDir) -> SavedSearches {
        SavedSearches::new(Arc::new(FolderMetadata::of(data.path())))
    }

    fn search(link: &str) -> SavedSearch {
        SavedSearch {
            query: "status:error".to_owned(),
            link: link.to_owned(),
            saved: Timestamp::UNIX_EPOCH,
        }
    }

    #[test]
    fn searches_outlive_the_server_and_belong_to_one_tenant() {
        let folder = tempfile::tempdir().unwrap();
        let (acme, other) = (Tenant::new("acme").unwrap(), Tenant::default());
        let saved = in_folder(&folder);
        assert!(saved.list(&acme).unwrap().is_empty());
        saved.save(&acme, "errors", &search("/explore?q=status%3Aerror")).unwrap();

        let again = in_folder(&folder);
        assert_eq!(again.list(&acme).unwrap()["errors"], search("/explore?q=status%3Aerror"));
        assert!(again.list(&other).unwrap().is_empty());
        assert!(!again.remove(&other, "errors").unwrap());
        assert!(again.remove(&acme, "errors").unwrap());
        assert!(again.list(&acme).unwrap().is_empty());
    }

    #[test]
    fn a_link_to_another_server_and_a_name_nobody_sees_are_refused() {
        let saved = SavedSearches::default();
        for (name, link) in [
            ("a", "//evil.example"),
            ("a", "/\\evil.example"),
            ("a", "https://x"),
            ("a", ""),
            (" ", "/"),
            ("a\n", "/"),
        ] {
            assert!(
                matches!(
                    saved.save(&Tenant::default(), name, &search(link)),
                    Err(SaveError::Unusable(_))
                ),
                "{name:?} {link:?}"
            );
        }
        saved.save(&Tenant::default(), "ünïcode", &search("/")).unwrap();
    }

    #[test]
    fn a_damaged_file_is_reported_and_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("_needle/saved-searches.json");
        fs::create_dir(path.parent().unwrap()).unwrap();
        fs::write(&path, "{").unwrap();
        let error = in_folder(&folder).save(&Tenant::default(), "a", &search("/")).unwrap_err();
        assert!(error.to_string().contains("cannot be read"), "{error}");
        assert_eq!(fs::read_to_string(path).unwrap(), "{");
    }
}
