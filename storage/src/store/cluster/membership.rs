//! Lists the nodes that offer to run a job. Each has a claim, which it renews. The first member
//! runs the job: by rank, and then by the time since it has joined.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use super::postgres::catalog::PostgresCatalog;
use super::postgres::claims::{HeldClaim, Term};
use crate::catalog::CatalogError;
use crate::compaction::Claimed;

/// The offer of this node. Its methods block on the network.
pub struct Membership {
    catalog: Arc<PostgresCatalog>,
    job: String,
    rank: u8,
    lease: Duration,
    claim: Option<Arc<HeldClaim>>,
}

impl fmt::Debug for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Membership").field("job", &self.job).finish_non_exhaustive()
    }
}

impl Membership {
    pub(super) fn new(
        catalog: Arc<PostgresCatalog>,
        job: &str,
        rank: u8,
        lease: Duration,
    ) -> Membership {
        Membership { catalog, job: job.to_owned(), rank, lease, claim: None }
    }

    /// Joins, or stays a member for another lease. Returns the number of members before this one.
    pub fn renew(&mut self) -> Result<usize, String> {
        self.join().map_err(|error| error.to_string())?.ok_or_else(|| {
            "the membership has ended before it was read: set a longer lease".to_owned()
        })
    }

    /// Lets another node take the job at once.
    pub fn leave(&mut self) -> Result<(), String> {
        match self.claim.take().map(drop) {
            Some(()) => self.catalog.end_claims().map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    fn join(&mut self) -> Result<Option<usize>, CatalogError> {
        if let Some(place) = self.place()? {
            return Ok(Some(place));
        }
        let random = RandomState::new().hash_one(&self.job);
        let name = format!("job {} {:03} {random:016x}", self.job, self.rank);
        self.claim = match self.catalog.claim(&[&name], Term::Fixed(self.lease))? {
            Claimed::Won(claim) => Some(claim),
            Claimed::Taken(_) => None,
        };
        self.place()
    }

    /// Renews the claim, and ends the expired ones. None if this node is no member.
    fn place(&self) -> Result<Option<usize>, CatalogError> {
        let Some(claim) = &self.claim else { return Ok(None) };
        let prefix = format!("job {} ", self.job);
        let ending = "delete from claims where claim = any(array(
            select claim from claims join claimed using (claim)
            where starts_with(name, $1) and until < now() for update of claims skip locked))";
        let members = "select claim from claimed where starts_with(name, $1)
            order by split_part(name, ' ', 3) desc, claim";
        self.catalog.for_client(async |connection| {
            claim.renew_in(connection).await?;
            connection.query(ending, &[&prefix]).await?;
            let rows = connection.query(members, &[&prefix]).await?;
            Ok(rows.iter().position(|row| row.get::<_, i64>(0) == claim.number))
        })
    }
}
