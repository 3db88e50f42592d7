//! Decides about log objects that are in the object store and not in the catalog.
//!
//! An ingest node lists its objects one after the other, and the catalog notes up to which number
//! they are *settled*: listed, or refused to their senders. An unlisted object up to that number
//! is garbage. One above it is *in doubt*: its node died before the commit, or it was acknowledged
//! and the catalog lost the commit. Such an object is listed, because deleting it could lose
//! records. Requests in it that their senders have repeated are recognised by their digests.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use futures::executor::block_on;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};

use super::commit::{self, LoggedRequest};
use super::log_object;
use crate::catalog::CatalogError;
use crate::compaction::FlushError;
use crate::store::cluster::Node;
use crate::store::cluster::postgres::catalog::PostgresCatalog;
use crate::store::cluster::postgres::row::unsigned;
use crate::wal::Frame;

/// How long a caller waits for an ingest node to list the log object that it has just written.
const LISTING_WAIT_MAX: Duration = Duration::from_secs(5);
const LISTING_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A log object that the catalog does not list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UnlistedObject {
    pub(crate) session: u64,
    pub(crate) number: u64,
    /// Whether its senders got an error, or its records are in shards.
    pub(crate) is_garbage: bool,
    /// The time since its node's last sign of life; none if the session is closed.
    pub(crate) silent_for: Option<Duration>,
}

impl UnlistedObject {
    pub(crate) fn path(&self) -> Path {
        log_object::path(self.session, self.number)
    }

    /// Its length and its requests, or its damage. None if it was deleted meanwhile.
    pub(crate) fn read(&self, objects: &dyn ObjectStore) -> object_store::Result<Option<Requests>> {
        let bytes = match block_on(async { objects.get(&self.path()).await?.bytes().await }) {
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            read => read?,
        };
        let length = bytes.len() as u64;
        Ok(Some(log_object::parse(bytes).map(|(_, frames)| (length, frames))))
    }

    /// Reads and lists it. Returns how many of its records were not stored yet.
    pub(crate) fn adopt(
        &self,
        objects: &dyn ObjectStore,
        catalog: &PostgresCatalog,
    ) -> Result<u64, String> {
        match self.read(objects).map_err(|error| error.to_string())? {
            Some(Ok((bytes, frames))) => {
                catalog.adopt(self, bytes, &frames).map_err(|e| e.to_string())
            }
            Some(Err(damage)) => {
                Err(format!("{} is damaged ({damage}): run `needle repair`", self.path()))
            }
            None => Ok(0),
        }
    }
}

type Requests = Result<(u64, Vec<Frame>), String>;

/// The unlisted log objects, in the order in which each session wrote them.
pub(crate) fn find(
    objects: &dyn ObjectStore,
    catalog: &PostgresCatalog,
) -> Result<Vec<UnlistedObject>, FlushError> {
    let listed: Vec<ObjectMeta> = block_on(objects.list(Some(&log_object::root())).try_collect())?;
    let names = listed.iter().filter_map(|object| log_object::parse_path(&object.location));
    let (sessions, numbers): (Vec<i64>, Vec<i64>) =
        names.map(|(session, number)| (session as i64, number as i64)).unzip();
    let unlisted = "select session, number, number <= coalesce(settled, 0),
            (select extract(epoch from now() - renewed)::float8 from nodes
                where session = stored.session and closed is null)
        from unnest($1, $2) as stored (session, number) left join log_writers using (session)
        where not exists (select from log_objects
            where session = stored.session and number = stored.number)
        order by session, number";
    let rows = catalog
        .transaction(async |connection| connection.query(unlisted, &[&sessions, &numbers]).await)?;
    let objects = rows.iter().map(|row| UnlistedObject {
        session: unsigned(row, 0),
        number: unsigned(row, 1),
        is_garbage: row.get(2),
        silent_for: row.get::<_, Option<f64>>(3).map(|s| Duration::from_secs_f64(s.max(0.0))),
    });
    Ok(objects.collect())
}

/// The objects in doubt, also of open sessions, without those that their nodes are just listing.
pub(crate) fn in_doubt(
    objects: &dyn ObjectStore,
    catalog: &PostgresCatalog,
) -> Result<Vec<UnlistedObject>, FlushError> {
    let deadline = Instant::now() + LISTING_WAIT_MAX;
    let mut in_doubt = find(objects, catalog)?;
    in_doubt.retain(|object| !object.is_garbage);
    while in_doubt.iter().any(|object| object.silent_for.is_some()) && Instant::now() < deadline {
        std::thread::sleep(LISTING_POLL_INTERVAL);
        let earlier: HashSet<Path> = in_doubt.iter().map(UnlistedObject::path).collect();
        in_doubt = find(objects, catalog)?;
        in_doubt.retain(|object| !object.is_garbage && earlier.contains(&object.path()));
    }
    Ok(in_doubt)
}

impl Node {
    /// Lists objects that are in doubt.
    pub(crate) fn adopt(&self, in_doubt: &[UnlistedObject]) -> Result<(), String> {
        let mut result = Ok(());
        for of_session in in_doubt.chunk_by(|one, next| one.session == next.session) {
            // In order, and none after a failure, because listing one settles all before it.
            result = result.and(of_session.iter().try_for_each(|object| self.adopt_one(object)));
        }
        result
    }

    fn adopt_one(&self, object: &UnlistedObject) -> Result<(), String> {
        let (path, records) = (object.path(), object.adopt(&self.objects, &self.catalog)?);
        if records > 0 {
            tracing::warn!(%path, records, "listed a log object that the catalog lacked");
            self.metrics.recovered_records.inc_by(records);
        }
        Ok(())
    }
}

impl PostgresCatalog {
    /// Lists an object that is in doubt. Returns how many of its records were not stored yet.
    pub(crate) fn adopt(
        &self,
        object: &UnlistedObject,
        bytes: u64,
        frames: &[Frame],
    ) -> Result<u64, CatalogError> {
        let name = [object.session, object.number, bytes].map(|number| number as i64);
        let requests: Vec<LoggedRequest> = frames.iter().map(LoggedRequest::of_frame).collect();
        self.transaction(async |connection| {
            if !commit::settle(connection, name[0], name[1]).await? {
                return Ok(0);
            }
            let listing = commit::listing(connection, name, &requests, None).await?;
            let repeated = commit::commit_listing(connection, name, listing).await?.repeated;
            let new = (0..).zip(&requests).filter(|(place, _)| !repeated.contains(place));
            Ok(new.map(|(_, request)| request.records).sum())
        })
    }

    /// Makes an object garbage that is in doubt.
    pub(crate) fn give_up(&self, object: &UnlistedObject) -> Result<(), CatalogError> {
        let (session, number) = (object.session as i64, object.number as i64);
        self.transaction(async |c| commit::settle(c, session, number).await.map(drop))
    }

    /// How many records of these requests the catalog does not know from another log object.
    pub(crate) fn new_records(&self, frames: &[Frame]) -> Result<u64, CatalogError> {
        let digests: Vec<&[u8]> =
            frames.iter().filter_map(|frame| Some(&frame.digest.as_ref()?[..])).collect();
        let known = "select digest from seen where digest = any($1)";
        let known =
            self.transaction(async |connection| connection.query(known, &[&digests]).await)?;
        let is_known = |digest: &[u8]| known.iter().any(|row| row.get::<_, &[u8]>(0) == digest);
        let new = frames.iter().filter(|frame| !frame.digest.is_some_and(|own| is_known(&own)));
        Ok(new.map(|frame| u64::from(frame.record_count)).sum())
    }

    /// Forgets requests that arrived before the deduplication window, and sessions that have ended.
    /// A node that went silent may have left an object in doubt, so the window ends with the last
    /// sign of life of each ingest node whose objects are not examined yet.
    pub(crate) fn forget_requests(
        &self,
        window: Duration,
        lease: Duration,
        unlisted: &[UnlistedObject],
    ) -> Result<(), CatalogError> {
        let (window, lease) = (window.as_secs_f64(), lease.as_secs_f64());
        let forgetting = "delete from seen where digest = any(array(
            select digest from seen where arrived < (
                select least(now(), min(renewed)) - $1 * interval '1 second'
                from nodes where roles like '%ingest%'
                    and (closed is null or closed > now() - $2 * interval '1 second'))
            order by arrived limit 10000)) returning 1";
        while self.transaction(async |c| c.query(forgetting, &[&window, &lease]).await)?.len()
            == 10_000
        {}
        // A suspended node may still finish a write, long after its session was closed.
        let forgetting = "delete from log_writers where updated < now() - interval '1 day'
            and session <> all($1) and session not in (select session from nodes)
            and session not in (select session from log_objects)";
        let sessions: Vec<i64> = unlisted.iter().map(|object| object.session as i64).collect();
        self.transaction(async |connection| {
            connection.query(forgetting, &[&sessions]).await.map(drop)
        })
    }
}
