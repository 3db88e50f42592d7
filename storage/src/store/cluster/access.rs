//! Tells what the object store knows of tokens, which a catalog that lost transactions must not
//! undo. Each entry of the journal has the token file. Nodes of catalog formats 2 to 4 wrote empty
//! objects instead, the *marks*, which still count.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt as _};

use super::admin::ClusterAdmin;
use super::journal::JournalError;
use super::settings::ClusterSettings;
use crate::layout::SYSTEM_DIR;
use crate::store::open::OpenError;

const REQUIRED: &str = "tokens-required";
/// The id of the token follows.
const REVOKED: &str = "revoked-";
/// How long a reading may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What the object store says of tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRecord {
    /// Whether clients need a token.
    pub requires_tokens: bool,
    /// The token file in the journal.
    pub tokens: Option<String>,
    /// The ids of the tokens that have a mark of their revocation.
    pub revoked: BTreeSet<String>,
}

/// Why a change of the tokens is not in the journal.
#[derive(Debug, thiserror::Error)]
pub enum UnjournalledChange {
    /// The object store cannot be used from here. A running node adds the change.
    #[error("{0}")]
    Delayed(String),
    /// The catalog is not the current one, so a repair undoes the change.
    #[error("{0}")]
    Doomed(String),
}

/// The record of a cluster. All methods block on the network.
pub struct ClusterAccess(pub(super) Arc<ClusterAdmin>);

impl fmt::Debug for ClusterAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterAccess").finish_non_exhaustive()
    }
}

impl ClusterAccess {
    /// Opens it for a command. Fails if the object store is not that of the catalog.
    pub fn open(settings: &ClusterSettings) -> Result<ClusterAccess, String> {
        let text = |error: OpenError| error.to_string();
        let access =
            ClusterAccess(Arc::new(ClusterAdmin::connect_to_fill(settings).map_err(text)?));
        // First a request with a short deadline: the store may be out of reach from here.
        access.read()?;
        // A token may be created before the first start.
        access.0.begin_if_new().map_err(text)?;
        access.0.catalog_loss().map_err(text)?;
        access.0.refuse_old_copy().map_err(|error| error.to_string())?;
        Ok(access)
    }

    /// Reads the record.
    pub fn read(&self) -> Result<AccessRecord, String> {
        let (done, outcome) = mpsc::channel();
        let cluster = self.0.clone();
        std::thread::spawn(move || done.send(cluster.access_record()));
        let silent = format!("the object store gives no answer within {} s", TIMEOUT.as_secs());
        outcome.recv_timeout(TIMEOUT).map_err(|_| silent)?.map_err(|error| error.to_string())
    }

    /// Adds the tokens of the catalog to the journal.
    pub fn record_tokens(&self) -> Result<(), UnjournalledChange> {
        self.require_current()?;
        self.0.journal.write().map(drop).map_err(UnjournalledChange::of)
    }

    /// Removes the record that clients need a token, after the catalog has dropped the tokens.
    pub fn allow_anonymous(&self) -> Result<(), UnjournalledChange> {
        self.require_current()?;
        self.0.journal.reset_tokens().map_err(UnjournalledChange::of)?;
        match block_on(self.0.objects.delete(&folder().join(REQUIRED))) {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(UnjournalledChange::of(error.into())),
        }
    }

    fn require_current(&self) -> Result<(), UnjournalledChange> {
        let delayed = |error: OpenError| UnjournalledChange::Delayed(error.to_string());
        if let Some(reason) = self.0.catalog_loss().map_err(delayed)? {
            return Err(UnjournalledChange::Doomed(format!(
                "the catalog is not current: {reason}"
            )));
        }
        // An entry of a copy would stop the cluster that it was made from.
        match self.0.journal.is_of_other_database().map_err(UnjournalledChange::of)? {
            true => Err(UnjournalledChange::Delayed("no node has run on this database".to_owned())),
            false => Ok(()),
        }
    }
}

impl UnjournalledChange {
    fn of(error: JournalError) -> UnjournalledChange {
        match error {
            JournalError::Catalog(_) | JournalError::Rival => Self::Doomed(error.to_string()),
            _ => Self::Delayed(error.to_string()),
        }
    }
}

impl ClusterAdmin {
    pub(crate) fn access_record(&self) -> Result<AccessRecord, JournalError> {
        let marks = self.marks()?;
        let tokens = self.journal.last_summary()?.flatten().and_then(|it| it.tokens.clone());
        Ok(AccessRecord {
            requires_tokens: marks.requires_tokens || tokens.is_some(),
            tokens,
            ..marks
        })
    }

    fn marks(&self) -> object_store::Result<AccessRecord> {
        let listed: Vec<ObjectMeta> = block_on(self.objects.list(Some(&folder())).try_collect())?;
        let prefix = format!("{}/", folder());
        let names = || listed.iter().filter_map(|it| it.location.as_ref().strip_prefix(&prefix));
        Ok(AccessRecord {
            requires_tokens: names().any(|name| name == REQUIRED),
            tokens: None,
            revoked: names().filter_map(|it| it.strip_prefix(REVOKED)).map(str::to_owned).collect(),
        })
    }
}

fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, "access"])
}
