//! Lets index nodes share merges, purges and the id index: a node claims shards before it rewrites
//! them.
//!
//! A claim only saves work that two nodes would do. What they publish is checked by itself, so a
//! node loses its claims as soon as it has missed a few signs of life.

use std::collections::HashSet;
use std::time::Duration;

use super::postgres::catalog::PostgresCatalog;
use crate::catalog::CatalogError;

/// Any number: with it, two claims of the same shards cannot wait for each other.
const LOCK: &str = "select pg_advisory_xact_lock(7116117110102)";
/// The claim of a node that lives and hangs ends after so many leases.
const LEASES_PER_CLAIM: u32 = 10;

impl PostgresCatalog {
    /// Replaces the claims of this node by these names, which are paths of shards unless they have
    /// no slash. If one of them is claimed or replaced, it claims nothing, and returns these names
    /// and all that other nodes have claimed.
    pub(super) fn claim_work(
        &self,
        names: &[&str],
        lease: Duration,
    ) -> Result<HashSet<String>, CatalogError> {
        let (session, silent_s) = (self.session(), (lease / 4).as_secs_f64());
        let period_s = (lease * LEASES_PER_CLAIM).as_secs_f64();
        self.transaction(async |connection| {
            connection.run(LOCK).await?;
            let freeing = "delete from leases where name like 'claim %'
                and (session = $1 or until < now() or not exists (select from nodes
                    where session = leases.session and closed is null
                        and renewed > now() - $2 * interval '1 second'))";
            connection.query(freeing, &[&session, &silent_s]).await?;
            let taken = "select substr(name, 7) from leases where name like 'claim %'
                union select name from unnest($1) as name where name like '%/%'
                    and not exists (select from shards where path = name and removed is null)";
            let rows = connection.query(taken, &[&names]).await?;
            let taken: HashSet<String> = rows.iter().map(|row| row.get(0)).collect();
            if names.iter().any(|name| taken.contains(*name)) {
                return Ok(taken);
            }
            let claiming = "insert into leases
                select 'claim ' || unnest($1), $2, now() + $3 * interval '1 second'";
            connection.query(claiming, &[&names, &session, &period_s]).await?;
            Ok(HashSet::new())
        })
    }

    /// Ends the claims of this node.
    pub(super) fn release_work(&self) -> Result<(), CatalogError> {
        let (freeing, session) =
            ("delete from leases where name like 'claim %' and session = $1", self.session());
        self.transaction(async |connection| {
            connection.run(LOCK).await?;
            connection.query(freeing, &[&session]).await.map(drop)
        })
    }
}
