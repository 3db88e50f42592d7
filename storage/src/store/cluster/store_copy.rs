//! Refuses an old copy of the object store. It has the marker of the cluster, but lacks records.
//!
//! Every use of the journal notices that it is behind the catalog (`journal/mod.rs`). A copy of an
//! idle cluster is not behind, and neither is an unfinished copy that has the journal already. So
//! an address that no node has used needs one of two proofs:
//!
//! - Running nodes are asked for an entry of the journal, and it appears at this address.
//! - No node answers, and the address has every shard and log object that the catalog lists.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use super::admin::ClusterAdmin;
use super::journal::JournalError;
use super::lineage::Marker;
use super::log::log_object;
use super::postgres::row::unsigned;
use super::settings::JOURNAL_INTERVAL_MAX;
use crate::catalog::CatalogError;

/// How long running nodes get to add an entry. The session of a killed node looks like theirs.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(3);
const HEARTBEAT_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// So many entries have to be missing. A node may report one that it wrote before it was asked.
const MISSED_HEARTBEATS: u32 = 3;
/// Parts of the names of variables that can lead one address to another server.
const SERVER_VARIABLES: [&str; 7] = [
    "AWS_ENDPOINT",
    "AWS_PROFILE",
    "AZURE_ENDPOINT",
    "AZURE_STORAGE_ACCOUNT",
    "AZURE_STORAGE_CONNECTION_STRING",
    "AZURE_STORAGE_ENDPOINT",
    "GOOGLE_BASE_URL",
];

/// What the catalog knows of the address that this process has for the object store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AddressUse {
    /// A node has used it.
    Known,
    /// The nodes have used other addresses.
    New,
    /// No node has recorded an address. Nodes of 0.2.0 record none.
    Unrecorded,
}

/// Why an address counts as that of the cluster's object store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AddressProof {
    Known,
    /// It leads to the store of the running nodes.
    Heartbeat,
    /// It lacks nothing. It may be a copy, which then replaces the earlier store.
    Contents,
}

impl ClusterAdmin {
    /// Fails if the object store belongs to this catalog, and is an old copy.
    pub(super) fn refuse_old_copy(&self) -> Result<(), JournalError> {
        let markers = block_on(Marker::list(&self.objects))?;
        let (own, _) = self.catalog.marker()?;
        if markers.iter().any(|marker| marker.lineage == own.lineage) {
            self.prove_address(self.address_use()?)?;
        }
        Ok(())
    }

    /// Fails if the object store is an old copy. It writes nothing there.
    pub(super) fn prove_address(&self, used: AddressUse) -> Result<AddressProof, JournalError> {
        self.journal.require_not_behind()?;
        if used == AddressUse::Known {
            return Ok(AddressProof::Known);
        }
        if self.sees_heartbeat()? {
            return Ok(AddressProof::Heartbeat);
        }
        self.require_listed_objects(used)?;
        Ok(AddressProof::Contents)
    }

    pub(super) fn address_use(&self) -> Result<AddressUse, CatalogError> {
        let name = self.address_name();
        let reading = "select bool_or(name = $1) from counters where name like 'store %'";
        let row = self.catalog.transaction(async |it| it.one(reading, &[&name]).await)?;
        Ok(match row.get(0) {
            Some(true) => AddressUse::Known,
            Some(false) => AddressUse::New,
            None => AddressUse::Unrecorded,
        })
    }

    /// Records that a node uses this address. After a move, the earlier ones need a new proof.
    pub(super) fn record_address(&self, proof: AddressProof) -> Result<(), CatalogError> {
        if proof == AddressProof::Known {
            return Ok(());
        }
        let name = self.address_name();
        self.catalog.transaction(async |connection| {
            if proof == AddressProof::Contents {
                let forgetting = "delete from counters where name like 'store %' and name <> $1";
                connection.query(forgetting, &[&name]).await?;
            }
            let adding = "insert into counters values ($1, 0) on conflict do nothing";
            connection.query(adding, &[&name]).await.map(drop)
        })
    }

    /// The name of the address in the table `counters`. It is a hash, so it shows no secret.
    fn address_name(&self) -> String {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            let name = name.to_str()?;
            let names_server = SERVER_VARIABLES.iter().any(|part| name.contains(part));
            names_server.then(|| format!("\n{name}={}", value.display()))
        });
        let mut address = self.settings.store.clone();
        address.extend(BTreeSet::from_iter(variables));
        format!("store {}", blake3::hash(address.as_bytes()))
    }

    /// Whether running nodes add entries to this journal. Fails if they add them to another one.
    fn sees_heartbeat(&self) -> Result<bool, JournalError> {
        let before = self.journal.last_number()?;
        for _ in 0..MISSED_HEARTBEATS {
            if !self.request_heartbeat()? {
                return Ok(false);
            }
            if self.journal.last_number()? != before {
                return Ok(true);
            }
        }
        Err(JournalError::OldCopy("the running nodes write to another one".to_owned()))
    }

    /// Makes the next entry of the journal due. Returns whether a node has added it.
    fn request_heartbeat(&self) -> Result<bool, CatalogError> {
        // Nodes without a format add no entries while they are idle.
        let asking = "update recovery
            set journalled = least(journalled, now() - $1 * interval '1 second')
            where exists (select from nodes
                where closed is null and alive_until > now() and roles <> '' and format is not null)
            returning journalled::text";
        let overdue_s = (JOURNAL_INTERVAL_MAX * 2).as_secs_f64();
        let rows = self.catalog.transaction(async |it| it.query(asking, &[&overdue_s]).await)?;
        let Some(row) = rows.first() else { return Ok(false) };
        let asked: String = row.get(0);

        // Only a new entry raises the time, also while other processes ask.
        let reading = "select journalled > $1::timestamptz from recovery";
        let deadline = Instant::now() + HEARTBEAT_TIMEOUT;
        while Instant::now() < deadline {
            std::thread::sleep(HEARTBEAT_POLL_INTERVAL);
            if self.catalog.transaction(async |it| it.one(reading, &[&asked]).await)?.get(0) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Fails if the store lacks a shard or a log object of the catalog.
    fn require_listed_objects(&self, used: AddressUse) -> Result<(), JournalError> {
        let after_version = match (self.journalled_commit()?, used) {
            // A catalog that has lost commits lists objects that were deleted since.
            (Some(commit), _) if !self.catalog.has_commit(commit)? => return Ok(()),
            (_, AddressUse::New) => 0,
            // The address may be the usual one. An object that was lost there stops no upgrade.
            (Some(commit), _) => commit.version,
            (None, _) => return Ok(()),
        };
        let mut missing = self.listed_objects(after_version)?;
        if missing.is_empty() {
            return Ok(());
        }
        let stored = self.objects.list(None).map_ok(|object| object.location);
        for path in block_on(stored.try_collect::<Vec<Path>>())? {
            missing.remove(&path);
        }

        // A node may have replaced objects meanwhile, and a listing may spell a name differently.
        for path in missing.intersection(&self.listed_objects(after_version)?) {
            match block_on(self.objects.head(path)) {
                Err(object_store::Error::NotFound { .. }) => {
                    return Err(JournalError::OldCopy(format!("it lacks {path}")));
                }
                found => drop(found?),
            }
        }
        Ok(())
    }

    /// The shards and log objects in use that the catalog has listed after this version.
    fn listed_objects(&self, after_version: u64) -> Result<BTreeSet<Path>, CatalogError> {
        let version = after_version as i64;
        self.catalog.snapshot(async |connection| {
            let shards = "select path from shards where removed is null and added > $1";
            let shards = connection.query(shards, &[&version]).await?;
            let shards = shards.iter().map(|row| Path::from(row.get::<_, &str>(0)));
            let log =
                "select session, number from log_objects where flushed is null and version > $1";
            let log = connection.query(log, &[&version]).await?;
            let log = log.iter().map(|row| log_object::path(unsigned(row, 0), unsigned(row, 1)));
            Ok(shards.chain(log).collect())
        })
    }
}
