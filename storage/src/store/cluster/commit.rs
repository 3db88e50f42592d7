//! Stores a group of requests: first their object, then one transaction of the catalog, then the
//! answers to the senders.
//!
//! What follows if a process dies, or if an answer is lost:
//!
//! - before the commit: nothing is stored; the sender repeats, and the object is deleted later;
//! - during the commit: the transaction is repeated; the name of the object is unique, so it is
//!   listed once;
//! - after the commit: the sender repeats, and the digest of its request is known on every node.

use std::time::{Duration, Instant};

use bytes::Bytes;
use object_store::ObjectStoreExt as _;

use super::catalog::{PostgresCatalog, is_open, unsigned};
use super::database::{CallError, Connection};
use super::{Node, log_object};
use crate::model::RecordId;
use crate::store::StoreInner;
use crate::store::group_commit::{PendingWrite, refuse};
use crate::store::write_request::AppendError;
use crate::wal::{RequestDigest, SeqNo};

/// How long a group waits for the object store, and then for the catalog. Senders get an error
/// before they give up by themselves: exporters wait for 10 s
/// (<https://opentelemetry.io/docs/specs/otel/protocol/exporter/#configuration-options>).
const WRITE_WAIT_MAX: Duration = Duration::from_secs(5);
const COMMIT_WAIT_MAX: Duration = Duration::from_secs(4);
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// How many log objects a node that was idle writes without waiting for `commit_interval_ms`.
const BURST_WRITES: u32 = 240;
/// Requests do not wait for more when their records take this much memory.
const GATHERED_BYTES_MAX: usize = 8 << 20;

/// One request of a log object.
pub(super) struct LoggedRequest {
    pub(super) digest: Option<RequestDigest>,
    pub(super) records: u64,
    /// Memory that its records take on a node.
    pub(super) memory: u64,
}

/// A log object that is in the catalog.
#[derive(Debug)]
pub(super) struct Committed {
    pub(super) version: u64,
    pub(super) record_first: RecordId,
    /// Requests that were stored before, by their place.
    pub(super) repeated: Vec<u64>,
    /// Memory of all records that are not in shards.
    pub(super) unflushed_bytes: u64,
}

impl Node {
    /// Lets requests gather after a write, because object stores charge for each write.
    pub(crate) fn gather(&self, store: &StoreInner) {
        let interval = Duration::from_millis(self.settings.commit_interval_ms);
        let (now, burst) = (Instant::now(), interval * BURST_WRITES);
        let mut paid_until = self.writes_paid_until.lock();
        *paid_until = (*paid_until).clamp(now, now + burst) + interval;
        let wait = (*paid_until - now).saturating_sub(burst);
        store.queue.wait_for_bytes(GATHERED_BYTES_MAX.min(store.settings.flush_bytes), now + wait);
    }

    /// Stores a group of requests and answers their senders.
    pub(crate) fn commit(&self, store: &StoreInner, group: Vec<PendingWrite>) {
        match self.write(&group) {
            Ok(committed) => {
                *store.last_append_failure.lock() = None;
                store.metrics.wal_groups.inc();
                self.acknowledge(store, group, committed);
            }
            Err(reason) => {
                tracing::warn!(%reason, "requests were not stored; clients receive an error and \
                                         may retry");
                store.metrics.wal_failures.inc();
                let error = AppendError::Disk(reason);
                *store.last_append_failure.lock() = Some(error.to_string());
                refuse(group, &error);
            }
        }
    }

    fn write(&self, group: &[PendingWrite]) -> Result<Committed, String> {
        // A node that was silent for too long writes again in a new session.
        for _ in 0..2 {
            let (session, number) = self.session.next_object();
            match self.write_as(session, number, group)? {
                Some(committed) => return Ok(committed),
                None => self.start_again(session).map_err(|error| error.to_string())?,
            }
        }
        Err("the other nodes gave this one up twice: retry".to_owned())
    }

    /// Writes a log object and lists it; none if the session is closed.
    fn write_as(
        &self,
        session: u64,
        number: u64,
        group: &[PendingWrite],
    ) -> Result<Option<Committed>, String> {
        let path = log_object::path(session, number);
        let frames = group.iter().map(|pending| &pending.frame);
        let bytes = Bytes::from(log_object::encode(&self.decoders.own_description, frames));
        let size = bytes.len() as u64;
        let written = self.network.wait(async {
            let writing = self.objects.put(&path, bytes.clone().into());
            tokio::time::timeout(WRITE_WAIT_MAX, writing).await
        });
        match written {
            Ok(written) => written.map_err(|error| error.to_string())?,
            Err(_) => return Err("the object store does not answer".to_owned()),
        };
        self.peers.keep(session, number, bytes);
        let requests: Vec<LoggedRequest> = group
            .iter()
            .map(|pending| LoggedRequest {
                digest: pending.frame.digest,
                records: u64::from(pending.frame.record_count),
                memory: pending.batch.bytes as u64,
            })
            .collect();
        self.catalog.commit_log_object(session, number, size, &requests)
    }

    fn acknowledge(&self, store: &StoreInner, group: Vec<PendingWrite>, committed: Committed) {
        let (mut next, mut batches, mut answers) =
            (committed.record_first, Vec::new(), Vec::with_capacity(group.len()));
        for (place, PendingWrite { frame, mut batch, claim, entry, done }) in (0..).zip(group) {
            let records = batch.records.num_rows();
            if let Some(claim) = claim {
                claim.stored(frame.arrival(), frame.record_count, SeqNo(committed.version));
            }
            if committed.repeated.contains(&place) {
                entry.deduplicated();
                answers.push((done, 0));
                continue;
            }
            batch.number(next);
            next = RecordId(next.0 + records as u64);
            entry.stored(records);
            batches.push(batch);
            answers.push((done, records));
        }
        store.accounting.number(next.0 - committed.record_first.0);
        if self.settings.roles.reads() {
            // This node need not read the object again.
            self.follower.offer(committed.version, batches);
        } else {
            store.set_memtable_bytes(committed.unflushed_bytes as usize);
        }
        for (done, stored) in answers {
            // The caller may no longer wait; its records are stored all the same.
            let _ = done.send(Ok(stored));
        }
    }
}

impl PostgresCatalog {
    /// Lists a log object, numbers its records, and finds the requests in it that were stored
    /// before, by any node. None if the session is closed.
    pub(super) fn commit_log_object(
        &self,
        session: u64,
        number: u64,
        bytes: u64,
        requests: &[LoggedRequest],
    ) -> Result<Option<Committed>, String> {
        let object = [session as i64, number as i64, bytes as i64];
        let deadline = Instant::now() + COMMIT_WAIT_MAX;
        loop {
            let committed = self.database.transaction_within(COMMIT_WAIT_MAX, async |connection| {
                if !is_open(connection, session as i64).await? {
                    return Ok(None);
                }
                list(connection, object, requests).await.map(Some)
            });
            let error = match committed {
                Ok(committed) => return Ok(committed),
                Err(error) => error,
            };
            // An earlier try was committed, and its answer was lost.
            if error.is(&tokio_postgres::error::SqlState::UNIQUE_VIOLATION)
                && let Ok(committed) = self.database.transaction(async |c| listed(c, object).await)
            {
                return Ok(Some(committed));
            }
            let is_final = matches!(error, CallError::Refused(_));
            if is_final || Instant::now() >= deadline {
                return Err(self.failed(error).to_string());
            }
            std::thread::sleep(RETRY_AFTER);
        }
    }
}

/// The object is given by its session, its number and its length.
pub(super) async fn list(
    connection: &mut Connection,
    [session, number, bytes]: [i64; 3],
    requests: &[LoggedRequest],
) -> Result<Committed, CallError> {
    let repeated = repeated(connection, requests).await?;
    let stored = || (0..).zip(requests).filter(|(place, _)| !repeated.contains(place));
    let records = stored().map(|(_, request)| request.records).sum::<u64>() as i64;
    let memory = stored().map(|(_, request)| request.memory).sum::<u64>() as i64;
    let listing = "with next as (
            update head set version = version + 1, next_record = next_record + $4,
                unflushed_bytes = unflushed_bytes + $5
            returning version, next_record - $4 as record_first, unflushed_bytes)
        insert into log_objects
            (version, session, number, bytes, record_first, records, memory, repeated)
        select version, $1, $2, $3, record_first, $4, $5, $6 from next
        returning version, record_first, (select unflushed_bytes from next)";
    let row =
        connection.one(listing, &[&session, &number, &bytes, &records, &memory, &repeated]).await?;
    Ok(Committed {
        version: unsigned(&row, 0),
        record_first: RecordId(unsigned(&row, 1)),
        repeated: repeated.into_iter().map(|place| place as u64).collect(),
        unflushed_bytes: unsigned(&row, 2),
    })
}

/// Remembers the digests of requests. Returns the places of those that are known. If another node
/// is storing the same request, this waits for its result.
async fn repeated(
    connection: &mut Connection,
    requests: &[LoggedRequest],
) -> Result<Vec<i64>, CallError> {
    let digests: Vec<&[u8]> =
        requests.iter().filter_map(|request| request.digest.as_ref().map(|d| &d[..])).collect();
    if digests.is_empty() {
        return Ok(Vec::new());
    }
    // In order, so that two nodes with the same requests do not wait for each other.
    let remembering = "insert into seen (digest)
        select digest from unnest($1::bytea[]) as digest order by digest
        on conflict (digest) do nothing returning digest";
    let rows = connection.query(remembering, &[&digests]).await?;
    let new: std::collections::HashSet<&[u8]> = rows.iter().map(|row| row.get(0)).collect();
    let is_repeated =
        |request: &LoggedRequest| request.digest.is_some_and(|digest| !new.contains(&digest[..]));
    Ok((0..).zip(requests).filter(|(_, request)| is_repeated(request)).map(|(at, _)| at).collect())
}

/// What the catalog says of an object that it lists.
async fn listed(
    connection: &mut Connection,
    [session, number, _]: [i64; 3],
) -> Result<Committed, CallError> {
    let reading = "select log_objects.version, record_first, repeated, unflushed_bytes
        from log_objects, head where session = $1 and number = $2";
    let row = connection.one(reading, &[&session, &number]).await?;
    Ok(Committed {
        version: unsigned(&row, 0),
        record_first: RecordId(unsigned(&row, 1)),
        repeated: row.get::<_, Vec<i64>>(2).into_iter().map(|place| place as u64).collect(),
        unflushed_bytes: unsigned(&row, 3),
    })
}
