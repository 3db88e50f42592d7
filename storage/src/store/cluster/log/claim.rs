//! Lets index nodes share the work: a node claims log objects before it flushes them.
//!
//! A claim stands in the rows that it claims. It expires, so that another node can take over from
//! one that died. Expiry alone changes nothing: a slow node may still publish, unless another has
//! claimed one of its rows in the meantime. So each log object is flushed exactly once, whatever
//! the clocks say.

use std::collections::HashSet;
use std::time::Duration;

use crate::catalog::CatalogError;
use crate::memtable::LogObject;
use crate::store::cluster::postgres::catalog::{PostgresCatalog, is_open};
use crate::store::cluster::postgres::row::unsigned;

/// Log objects that this node flushes.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub(crate) number: u64,
    /// The versions of its log objects, ascending.
    pub(crate) versions: Vec<u64>,
}

impl PostgresCatalog {
    /// The versions of the log objects that nodes are flushing.
    pub(crate) fn claimed(&self) -> Result<HashSet<u64>, CatalogError> {
        self.transaction(async |connection| {
            let claimed =
                "select version from log_objects where flushed is null and claimed_until >= now()";
            Ok(connection.query(claimed, &[]).await?.iter().map(|row| unsigned(row, 0)).collect())
        })
    }

    /// Claims those of these log objects that no other node has claimed. None if there are none.
    /// A version alone names no object: the caller may know it from commits that were lost.
    pub(crate) fn claim(
        &self,
        objects: &[&LogObject],
        period: Duration,
    ) -> Result<Option<Claim>, CatalogError> {
        let column = |of: fn(&LogObject) -> u64| -> Vec<i64> {
            objects.iter().map(|object| of(object) as i64).collect()
        };
        let (versions, firsts) = (column(|one| one.version), column(|one| one.record_first.0));
        let (sessions, numbers) = (column(|one| one.session), column(|one| one.number));
        let (session, seconds) = (self.session(), period.as_secs_f64());
        self.transaction(async |connection| {
            // A closed session could not publish.
            if !is_open(connection, session).await? {
                return Ok(None);
            }
            // The conditions are on the locked row alone, because PostgreSQL checks these again
            // when the row has changed while the lock was awaited
            // (https://www.postgresql.org/docs/current/transaction-iso.html#XACT-READ-COMMITTED).
            let locking = "select version from log_objects where version = any($1)
                and (version, record_first, session, number)
                    in (select * from unnest($1, $2, $3, $4))
                and flushed is null and (claimed_until is null or claimed_until < now())
                order by version for update skip locked";
            let rows =
                connection.query(locking, &[&versions, &firsts, &sessions, &numbers]).await?;
            if rows.is_empty() {
                return Ok(None);
            }
            let free: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
            let noting = "insert into claims values (nextval('numbers'), $1, $2) returning claim";
            let claim: i64 =
                connection.one(noting, &[&session, &(free.len() as i64)]).await?.get(0);
            let claiming = "update log_objects
                set claim = $1, claimed_until = now() + $2 * interval '1 second'
                where version = any($3)";
            connection.query(claiming, &[&claim, &seconds, &free]).await?;
            let versions = free.into_iter().map(|version| version as u64).collect();
            Ok(Some(Claim { number: claim as u64, versions }))
        })
    }

    /// Extends a claim after a step of the flush. A timer would also extend that of a hung flush.
    pub(crate) fn renew_claim(&self, claim: &Claim, period: Duration) -> Result<(), CatalogError> {
        let (claim, seconds) = (claim.number as i64, period.as_secs_f64());
        self.transaction(async |connection| {
            let renewing = "update log_objects set claimed_until = now() + $2 * interval '1 second'
                where claim = $1 and flushed is null";
            connection.query(renewing, &[&claim, &seconds]).await.map(drop)
        })
    }

    /// Gives some log objects of a claim back, so that they can be claimed at once. The claim ends
    /// if it has no others, or if another node has taken one of these.
    pub(crate) fn release(&self, claim: &Claim, versions: &[u64]) -> Result<(), CatalogError> {
        let claim = claim.number as i64;
        let versions: Vec<i64> = versions.iter().map(|version| *version as i64).collect();
        self.transaction(async |connection| {
            let freeing = "update log_objects set claim = null, claimed_until = null
                where claim = $1 and flushed is null and version = any($2) returning version";
            let freed = connection.query(freeing, &[&claim, &versions]).await?.len();
            let shrinking = "update claims set log_objects = log_objects - $2 where claim = $1";
            connection.query(shrinking, &[&claim, &(freed as i64)]).await?;
            let ending = "delete from claims where claim = $1 and (log_objects = 0 or $2)";
            connection.query(ending, &[&claim, &(freed < versions.len())]).await.map(drop)
        })
    }
}
