//! Keeps small files in the catalog that one machine has in its data folder, so that all nodes
//! have the same.

use std::io;
use std::sync::Arc;

use super::catalog::PostgresCatalog;
use super::metrics::ClusterMetrics;
use super::network::Network;
use super::settings::ClusterSettings;

/// The name of the file with the hashes of tokens.
pub const TOKENS_FILE: &str = "tokens.toml";
/// The name of the file with saved searches.
pub const SAVED_SEARCHES_FILE: &str = "saved-searches.json";

/// The files of a cluster. All methods block on the network.
#[derive(Clone, Debug)]
pub struct SharedFiles(pub(super) Arc<PostgresCatalog>);

impl SharedFiles {
    /// Connects to the catalog.
    pub fn connect(settings: &ClusterSettings) -> Result<SharedFiles, String> {
        let network = Arc::new(Network::start().map_err(|error| error.to_string())?);
        let catalog = PostgresCatalog::open(settings, network, ClusterMetrics::default())?;
        Ok(SharedFiles(Arc::new(catalog)))
    }

    /// The address of the catalog, without its password.
    pub fn address(&self) -> &str {
        self.0.database.address()
    }

    /// The content of a file; none if there is no such file.
    pub fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let reading = "select content from files where name = $1";
        let rows = self.0.transaction(async |connection| connection.query(reading, &[&name]).await);
        Ok(rows.map_err(io::Error::other)?.first().and_then(|row| row.get(0)))
    }

    /// Replaces the content of a file by the first part of what `change` makes of it. Other changes
    /// wait meanwhile. If `change` fails, the file stays as it is.
    pub fn change<T, E>(
        &self,
        name: &str,
        change: impl FnOnce(Option<Vec<u8>>) -> Result<(Vec<u8>, T), E>,
    ) -> io::Result<Result<T, E>> {
        let changed = self.0.transaction(async |connection| {
            let locking = "insert into files values ($1, null)
                on conflict (name) do update set content = files.content returning content";
            let changed = change(connection.one(locking, &[&name]).await?.get(0));
            if let Ok((content, _)) = &changed {
                let writing = "update files set content = $2 where name = $1";
                connection.query(writing, &[&name, content]).await?;
            }
            Ok(changed.map(|(_, outcome)| outcome))
        });
        changed.map_err(io::Error::other)
    }
}
