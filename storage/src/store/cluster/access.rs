//! Records in the object store what a catalog that lost transactions must not undo: that the
//! cluster requires tokens, and which tokens are revoked. Each fact is an empty object, a *mark*.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutPayload, Result};

use super::admin::{ClusterAdmin, ObjectsAt};
use super::settings::ClusterSettings;
use crate::layout::SYSTEM_DIR;

const REQUIRED: &str = "tokens-required";
/// The id of the token follows.
const REVOKED: &str = "revoked-";
/// How long one listing or write may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What the marks say.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRecord {
    /// Whether clients need a token.
    pub requires_tokens: bool,
    /// The ids of the revoked tokens.
    pub revoked: BTreeSet<String>,
}

/// The marks of a cluster. All methods block on the network.
pub struct AccessMarks(pub(super) ObjectsAt);

impl fmt::Debug for AccessMarks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccessMarks").finish_non_exhaustive()
    }
}

impl AccessMarks {
    /// Opens them for a command. Fails if the object store is not that of the catalog.
    pub fn open(settings: &ClusterSettings) -> Result<AccessMarks, String> {
        let store = ObjectsAt::open(&settings.store).map_err(|error| error.to_string())?;
        let marks = AccessMarks(store);
        // First a request with a short deadline: the store may be out of reach from here.
        marks.read()?;
        let cluster = ClusterAdmin::connect(settings).map_err(|error| error.to_string())?;
        // A token may be created before the first start, and before the repair of a lost catalog.
        if !cluster.catalog.is_new().map_err(|error| error.to_string())? {
            cluster.catalog_loss().map_err(|error| error.to_string())?;
        }
        Ok(marks)
    }

    /// Reads all marks.
    pub fn read(&self) -> Result<AccessRecord, String> {
        self.wait(read(&self.0.objects))
    }

    /// Records that clients need a token.
    pub fn require_tokens(&self) -> Result<(), String> {
        self.wait(require_tokens(&self.0.objects))
    }

    /// Records that a token is revoked.
    pub fn revoke(&self, id: &str) -> Result<(), String> {
        self.wait(write(&self.0.objects, &format!("{REVOKED}{id}")))
    }

    /// Removes the record that clients need a token. Revoked tokens stay revoked.
    pub fn allow_anonymous(&self) -> Result<(), String> {
        self.wait(async {
            match self.0.objects.delete(&folder().join(REQUIRED)).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                deleted => deleted,
            }
        })
    }

    fn wait<T>(&self, request: impl Future<Output = Result<T>>) -> Result<T, String> {
        let answer = self.0.network.wait(async { tokio::time::timeout(TIMEOUT, request).await });
        let reason = match answer {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {} s", TIMEOUT.as_secs()),
        };
        Err(format!("the object store cannot be used: {reason}"))
    }
}

fn folder() -> Path {
    Path::from_iter([SYSTEM_DIR, "access"])
}

async fn names(objects: &dyn ObjectStore) -> Result<Vec<String>> {
    let listed: Vec<ObjectMeta> = objects.list(Some(&folder())).try_collect().await?;
    let prefix = format!("{}/", folder());
    let names = listed.iter().filter_map(|object| object.location.as_ref().strip_prefix(&prefix));
    Ok(names.map(str::to_owned).collect())
}

pub(crate) async fn read(objects: &dyn ObjectStore) -> Result<AccessRecord> {
    let names = names(objects).await?;
    let revoked = names.iter().filter_map(|name| name.strip_prefix(REVOKED));
    Ok(AccessRecord {
        requires_tokens: names.iter().any(|name| name == REQUIRED),
        revoked: revoked.map(str::to_owned).collect(),
    })
}

pub(crate) async fn require_tokens(objects: &dyn ObjectStore) -> Result<()> {
    write(objects, REQUIRED).await
}

async fn write(objects: &dyn ObjectStore, name: &str) -> Result<()> {
    let Err(error) = objects.put(&folder().join(name), PutPayload::new()).await else {
        return Ok(());
    };
    // Several nodes may write the same mark at once.
    if names(objects).await?.iter().any(|found| found == name) { Ok(()) } else { Err(error) }
}
