//! Lets the processes of a cluster share all work: flushes, merges, purges, the id index, the
//! deletion of garbage, repairs and jobs.
//!
//! A *claim* holds some *names*, such as the paths of shards. Progress renews it. Another process
//! ends it when it wants one of the names, and the claim has expired or its node is silent. A claim
//! only saves work that two would do: each publication checks by itself that its inputs are still
//! listed. So nothing is done twice, whatever the clocks say.
//!
//! A claim owns its *drafts*: the objects that it has announced and not published. When it ends,
//! for whatever reason, they cannot be published any more, and an index node deletes them.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::catalog::{NEXT_VERSION, PostgresCatalog, is_open, run_prefix};
use super::claim_end::{DroppedClaim, ended};
use super::database::{CallError, Connection, Statement};
use super::row::unsigned;
use crate::catalog::CatalogError;
use crate::compaction::{Claim, Claimed, ShardName};
use crate::memtable::LogObject;
use crate::shard::ShardMeta;
use crate::wal::SeqNo;

/// Any number: with it, two claims of the same names cannot wait for each other.
const LOCK: &str = "select pg_advisory_xact_lock(7116117110102)";
/// The claim of a node that lives and makes no progress expires after so many leases.
const LEASES_PER_CLAIM: u32 = 10;
/// Progress renews a claim at most so often in its period.
const RENEWALS_PER_PERIOD: u32 = 20;
/// A busy machine may keep a node from renewing its session for so long.
const SILENCE_MIN: Duration = Duration::from_secs(1);
/// An object store answers each write slowly, and many at once as fast as one.
const WRITES_AT_ONCE: usize = 32;

/// A condition on `claims`: it has not expired, and its node was not silent for `$1` seconds.
macro_rules! is_live {
    () => {
        "(until > now() and (session = 0 or exists (select from nodes where session = claims.session
            and closed is null and renewed > now() - $1 * interval '1 second')))"
    };
}

/// How long a claim lasts.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Term {
    /// While its work advances, and the node with this lease gives signs of life.
    Work(Duration),
    /// For this time after each renewal. It needs no session, so it also lasts while writes are
    /// stopped.
    Fixed(Duration),
}

impl Term {
    fn period(self) -> Duration {
        match self {
            Term::Work(lease) => lease * LEASES_PER_CLAIM,
            Term::Fixed(period) => period,
        }
    }

    /// After so many seconds without a sign of life, a node loses its claims to others.
    fn silence_s(self) -> f64 {
        let (Term::Work(time) | Term::Fixed(time)) = self;
        (time / 4).max(SILENCE_MIN).as_secs_f64()
    }
}

/// A claim of this process. After it is dropped, [`PostgresCatalog::end_claims`] ends it.
#[derive(Debug)]
pub(crate) struct HeldClaim {
    catalog: Arc<PostgresCatalog>,
    pub(crate) number: i64,
    session: i64,
    period: Duration,
    renewed: Mutex<Instant>,
    drafts: Mutex<Vec<String>>,
}

/// The name under which a log object is claimed. A version alone names no object: the caller may
/// know it from commits that were lost.
pub(crate) fn log_name(object: &LogObject) -> String {
    let LogObject { version, session, number, record_first, .. } = object;
    format!("log {version} {session} {number} {}", record_first.0)
}

impl PostgresCatalog {
    /// Claims all these names, or none. A name with a slash is the path of a shard. A shard that is
    /// replaced and a log object that is flushed count as taken.
    pub(crate) fn claim(
        self: &Arc<Self>,
        names: &[&str],
        term: Term,
    ) -> Result<Claimed<HeldClaim>, CatalogError> {
        self.end_claims()?;
        let session = if matches!(term, Term::Work(_)) { self.session() } else { 0 };
        let period = term.period();
        let won = self.transaction(async |connection| {
            connection.run(LOCK).await?;
            // A closed session could not publish.
            if matches!(term, Term::Work(_)) && !is_open(connection, session).await? {
                return Ok(Err(names.iter().map(|name| (*name).to_owned()).collect()));
            }
            let taken = taken(connection, names, term).await?;
            if names.iter().any(|name| taken.contains(*name)) {
                return Ok(Err(taken));
            }
            let claiming = "with new as (
                    insert into claims (claim, session, until, log_objects)
                    select take_numbers('numbers', 1), $2, now() + $3 * interval '1 second',
                        count(*)
                    from unnest($1) as name where name like 'log %' returning claim),
                named as (insert into claimed select unnest($1), claim from new)
                select claim from new";
            let row = connection.one(claiming, &[&names, &session, &period.as_secs_f64()]).await?;
            Ok(Ok(row.get(0)))
        })?;
        Ok(won.map_or_else(Claimed::Taken, |number| {
            Claimed::Won(Arc::new(HeldClaim {
                catalog: self.clone(),
                number,
                session,
                period,
                renewed: Mutex::new(Instant::now()),
                drafts: Mutex::default(),
            }))
        }))
    }

    /// The versions of the log objects that nodes are flushing.
    pub(crate) fn claimed_log_objects(&self, term: Term) -> Result<HashSet<u64>, CatalogError> {
        let claimed = concat!(
            "select split_part(name, ' ', 2)::bigint from claimed join claims using (claim)
            where name like 'log %' and ",
            is_live!()
        );
        let rows = self.transaction(async |it| it.query(claimed, &[&term.silence_s()]).await)?;
        Ok(rows.iter().map(|row| unsigned(row, 0)).collect())
    }

    /// Ends the claims that this process has dropped. After a failure the next call tries again.
    pub(crate) fn end_claims(&self) -> Result<(), CatalogError> {
        let mut dropped = self.dropped_claims.lock().split_off(0);
        while let Some(claim) = dropped.last() {
            if let Err(error) = self.transaction(async |it| claim.end(it).await) {
                self.dropped_claims.lock().extend(dropped);
                return Err(error);
            }
            dropped.pop();
        }
        Ok(())
    }
}

/// Ends the dead claims of some names. Returns those of the names that are not free, and all other
/// names of maintenance that are claimed.
async fn taken(
    connection: &mut Connection,
    names: &[&str],
    term: Term,
) -> Result<HashSet<String>, CallError> {
    let silence_s = term.silence_s();
    let ending = concat!(
        "delete from claims where claim in (select claim from claimed where name = any($2))
        and not ",
        is_live!()
    );
    connection.query(ending, &[&silence_s, &names]).await?;
    let taken = concat!(
        "select name from claimed join claims using (claim)
        where name = any($2) or name not like 'log %' and ",
        is_live!(),
        " union select name from unnest($2) as name where case
            when name like '%/%' then not exists
                (select from shards where path = name and removed is null)
            when name like 'log %' then not exists
                (select from log_objects where version = split_part(name, ' ', 2)::bigint
                    and name = concat_ws(' ', 'log', version, session, number, record_first)
                    and flushed is null)
            else false end"
    );
    Ok(connection.query(taken, &[&silence_s, &names]).await?.iter().map(|it| it.get(0)).collect())
}

impl HeldClaim {
    /// Runs a transaction that renews the claim first, and fails if it has ended.
    fn renewing<T>(
        &self,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError>,
    ) -> Result<T, CatalogError> {
        self.catalog.transaction(async |connection| match self.renew_in(connection).await? {
            true => work(connection).await,
            false => Err(ended()),
        })
    }

    /// Extends the claim. Returns whether this process still has it.
    pub(crate) async fn renew_in(&self, connection: &mut Connection) -> Result<bool, CallError> {
        let renewing = "update claims set until = now() + $3 * interval '1 second'
            where claim = $1 and session = $2 returning claim";
        let seconds = self.period.as_secs_f64();
        Ok(!connection.query(renewing, &[&self.number, &self.session, &seconds]).await?.is_empty())
    }

    /// Extends the claim. Returns whether this process still has it.
    pub(crate) fn renew(&self) -> Result<bool, CatalogError> {
        self.catalog.transaction(async |connection| self.renew_in(connection).await)
    }

    /// Gives some names back, so that others can claim them at once.
    pub(crate) fn give_back(&self, names: &[String]) -> Result<(), CatalogError> {
        let freeing = "delete from claimed where claim = $1 and name = any($2)";
        self.renewing(async |it| it.query(freeing, &[&self.number, &names]).await.map(drop))
    }

    /// The first of so many numbers of a counter. The version rises, so that this process notices a
    /// failover after which they would be given out again.
    fn take(&self, counter: &'static str, count: u64) -> Result<u64, CatalogError> {
        self.renewing(async |connection| {
            let taking = "select take_numbers($1, $2) - $2 + 1";
            let first = connection.one(taking, &[&counter, &(count as i64)]).await?;
            connection.commit_with(&[Statement::new(NEXT_VERSION)]).await?;
            Ok(unsigned(&first, 0))
        })
    }
}

impl Claim for HeldClaim {
    fn take_flush_ids(&self, count: u64) -> Result<u64, CatalogError> {
        self.take("flush_ids", count)
    }

    fn rewritten_id(&self, _shards: &[&ShardMeta]) -> Result<String, CatalogError> {
        let number = SeqNo(self.take("numbers", 1)?);
        Ok(ShardName { first: number, last: number, rewrite: None }.id())
    }

    fn next_run(&self) -> Result<Option<u64>, CatalogError> {
        let run = self.take("numbers", 1)?;
        self.announce(&[&run_prefix(run)]).map(|()| Some(run))
    }

    fn announce(&self, paths: &[&str]) -> Result<(), CatalogError> {
        let noting = "insert into drafts (path, session, claim) select unnest($1), $2, $3";
        self.renewing(async |it| it.query(noting, &[&paths, &self.session, &self.number]).await)?;
        self.drafts.lock().extend(paths.iter().map(|path| (*path).to_owned()));
        Ok(())
    }

    /// Work goes on while the catalog is away, because it may be back before the publication.
    fn note_progress(&self) -> Result<(), CatalogError> {
        if self.renewed.lock().elapsed() < self.period / RENEWALS_PER_PERIOD {
            return Ok(());
        }
        let is_held = self.renew();
        *self.renewed.lock() = Instant::now();
        if matches!(is_held, Ok(false)) { Err(self.catalog.failed(ended())) } else { Ok(()) }
    }

    fn writes_at_once(&self) -> usize {
        WRITES_AT_ONCE
    }
}

impl Drop for HeldClaim {
    /// It sends no request, because the last owner may be a task that must not block.
    fn drop(&mut self) {
        let drafts = std::mem::take(self.drafts.get_mut());
        let dropped = DroppedClaim { number: self.number, session: self.session, drafts };
        self.catalog.dropped_claims.lock().push(dropped);
    }
}
