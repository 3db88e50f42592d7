//! Keeps the documents of a cluster in the table `files` of its catalog, by their path.
//!
//! A row without content stands for no document. Catalogs of format 1 have such rows.

use std::sync::Arc;

use tokio_postgres::Row;

use super::catalog::{NEXT_VERSION, PostgresCatalog};
use super::database::CALL_TIMEOUT;
use crate::catalog::CatalogError;
use crate::metadata::{
    Document, DocumentKey, DocumentKind, DocumentVersion, MetadataError, MetadataStore,
};
use crate::store::cluster::metrics::ClusterMetrics;
use crate::store::cluster::network::Network;
use crate::store::cluster::settings::ClusterSettings;

/// Connects a command to the documents of a cluster. It needs no access to the object store.
pub fn cluster_metadata(settings: &ClusterSettings) -> Result<Arc<dyn MetadataStore>, String> {
    let network = Arc::new(Network::start().map_err(|error| error.to_string())?);
    let catalog = PostgresCatalog::open(settings, network, ClusterMetrics::default());
    Ok(Arc::new(catalog.map_err(|error| error.to_string())?))
}

/// The kinds that the journal leaves out. A restored session could be one that was ended since.
/// The other two are left over from catalog format 4.
pub(crate) const UNJOURNALLED_KINDS: [&str; 3] = ["sessions", "leases", "kafka-members"];
/// The kinds that nodes write again and again by themselves. The ranges of a deletion reach the
/// journal with that deletion.
const PERIODIC_KINDS: [&str; 5] =
    ["kafka-offsets", "alert-states", "span-metrics", "token-changes", "deleted-ranges"];

/// When the change of a document reaches the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Durability {
    Never,
    WithNextEntry,
    BeforeAnswer,
}

impl Durability {
    pub(crate) fn of(kind: &DocumentKind) -> Durability {
        match kind.as_str() {
            kind if UNJOURNALLED_KINDS.contains(&kind) => Durability::Never,
            kind if PERIODIC_KINDS.contains(&kind) => Durability::WithNextEntry,
            _ => Durability::BeforeAnswer,
        }
    }
}

impl PostgresCatalog {
    /// The documents of all kinds.
    pub(crate) fn documents(&self) -> Result<Vec<Document>, CatalogError> {
        let reading = "select name, content from files";
        self.for_client(async |connection| connection.query(reading, &[]).await).map(documents)
    }
}

impl MetadataStore for PostgresCatalog {
    fn get_many(&self, keys: &[DocumentKey]) -> Result<Vec<Document>, MetadataError> {
        let paths: Vec<String> = keys.iter().map(DocumentKey::path).collect();
        let reading = "select name, content from files where name = any($1)";
        let rows = self.for_client(async |connection| connection.query(reading, &[&paths]).await);
        rows.map(documents).map_err(failed)
    }

    fn list(&self, kind: &DocumentKind) -> Result<Vec<Document>, MetadataError> {
        let reading = "select name, content from files where kind = $1";
        let rows =
            self.for_client(async |connection| connection.query(reading, &[&kind.as_str()]).await);
        rows.map(documents).map_err(failed)
    }

    fn compare_and_swap(
        &self,
        key: &DocumentKey,
        expected: Option<DocumentVersion>,
        content: Option<&[u8]>,
    ) -> Result<bool, MetadataError> {
        let path = key.path();
        let swapped = self.for_client(async |connection| {
            // `select for update` cannot lock a row that does not exist yet.
            let locking = "insert into files values ($1, null)
                on conflict (name) do update set content = files.content returning content";
            let row = connection.one(locking, &[&path]).await?;
            let found: Option<&[u8]> = row.get(0);
            let is_expected = found.map(DocumentVersion::of) == expected;
            match (is_expected, content, found) {
                (true, Some(content), _) => {
                    let writing = "update files set content = $2 where name = $1";
                    connection.query(writing, &[&path, &content]).await?;
                }
                (true, None, _) | (false, _, None) => {
                    connection.query("delete from files where name = $1", &[&path]).await?;
                }
                (false, _, Some(_)) => {}
            }
            if is_expected && Durability::of(key.kind()) == Durability::BeforeAnswer {
                // So that a catalog which loses the change is behind the journal.
                connection.run(NEXT_VERSION).await?;
            }
            Ok(is_expected)
        });
        swapped.map_err(failed)
    }

    fn revision(&self) -> Option<u64> {
        self.database.recent_head(CALL_TIMEOUT).filter(|head| !head.is_lost).map(|head| head.files)
    }

    fn place(&self, _key: &DocumentKey) -> String {
        self.database.address().to_owned()
    }
}

fn documents(rows: Vec<Row>) -> Vec<Document> {
    let document = |row: Row| {
        let content: Option<Vec<u8>> = row.get(1);
        Some(Document { key: DocumentKey::of_path(row.get(0))?, content: content? })
    };
    rows.into_iter().filter_map(document).collect()
}

fn failed(error: CatalogError) -> MetadataError {
    MetadataError::Catalog(error.to_string())
}
