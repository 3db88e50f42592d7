//! Lets the query nodes of a cluster share a scan. The node that was asked sends each other node
//! the segments that it [owns](super::parts), and merges its answer like the part of a thread. It
//! reads the segments itself if the other node fails.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::parts::{SnapshotPart, owner_of};
use super::segments::Segment;
use super::{Coverage, CoveredTime, ReadError, Snapshot};
use crate::read::record_place::{RecordPlace, RecordSource};

/// How often a waiting scan asks whether it should stop.
const POLL: Duration = Duration::from_millis(10);
/// Another node gets this share of the remaining time, so that its partial answer arrives.
const REMOTE_TIME_SHARE: f64 = 0.9;

/// The other query nodes.
pub(crate) trait ScanPeers: Send + Sync {
    /// The nodes that share a scan of so many rows, this one first. None if it runs here alone.
    fn nodes(&self, rows: u64) -> Vec<String>;
    /// Sends a request to a node, and returns the pieces of its response. They end early if the
    /// node fails.
    fn call(&self, node: &str, scan: &'static str, request: Vec<u8>) -> Receiver<Bytes>;
}

/// The parameters of a scan that another node can run.
pub(super) trait SharedScan: Serialize + DeserializeOwned {
    const NAME: &'static str;
    type Answer: Serialize + DeserializeOwned;

    /// The answer for some segments. None if it has reached a limit, and so cannot be merged.
    fn answer(
        &self,
        part: &Snapshot,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(Option<Self::Answer>, Coverage), ReadError>;
}

#[derive(Serialize, Deserialize)]
pub(super) struct Request<S> {
    pub(super) scan: S,
    pub(super) part: SnapshotPart,
    pub(super) timeout: Option<Duration>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Response<A> {
    /// None if the caller has to read the segments.
    pub(super) answer: Option<A>,
    pub(super) covered: Option<CoveredTime>,
}

type Encode<'a> = dyn Fn(SnapshotPart, Option<Duration>) -> Vec<u8> + 'a;
type Merge<'a, T> = dyn Fn(&mut T, &[u8], &[Segment]) -> Option<Option<CoveredTime>> + 'a;

/// How other nodes contribute to the total of a scan.
pub(super) struct Sharing<'a, T> {
    name: &'static str,
    encode: Box<Encode<'a>>,
    merge: Box<Merge<'a, T>>,
}

/// The segments that another node reads, by latest time.
pub(super) struct RemotePart {
    segments: Vec<Segment>,
    call: Receiver<Bytes>,
}

/// The segments of another node that are not in the total.
pub(super) enum Remainder {
    /// The node has had no time for them.
    Late(Vec<Segment>),
    /// It has given no answer.
    Unanswered(Vec<Segment>),
}

impl<'a, T: 'a> Sharing<'a, T> {
    /// `merge` also gets the segments of the answer, for [`place_among`].
    pub(super) fn new<S: SharedScan>(
        scan: &'a S,
        merge: fn(&mut T, S::Answer, &[Segment]),
    ) -> Sharing<'a, T> {
        let encode = move |part, timeout| {
            serde_json::to_vec(&Request { scan, part, timeout }).expect("its maps have text keys")
        };
        let merge = move |total: &mut T, response: &[u8], segments: &[Segment]| {
            let Response { answer, covered } = serde_json::from_slice(response).ok()?;
            merge(total, answer?, segments);
            Some(covered)
        };
        Sharing { name: S::NAME, encode: Box::new(encode), merge: Box::new(merge) }
    }

    /// Waits for the answer of another node, unless `stops` is true, and merges it.
    pub(super) fn finish(
        &self,
        RemotePart { mut segments, call }: RemotePart,
        stops: &dyn Fn() -> bool,
        total: &mut T,
    ) -> Remainder {
        let mut response = Vec::new();
        loop {
            match call.recv_timeout(if stops() { Duration::ZERO } else { POLL }) {
                Ok(piece) => response.extend_from_slice(&piece),
                Err(RecvTimeoutError::Timeout) if !stops() => {}
                Err(_) => break,
            }
        }
        // A response without its end is no valid JSON.
        let Some(covered) = (self.merge)(total, &response, &segments) else {
            return Remainder::Unanswered(segments);
        };
        segments.retain(|Segment { meta, .. }| match covered {
            None => false,
            Some(CoveredTime::From(time)) => meta.time_max < time,
            Some(CoveredTime::Until(time)) => meta.time_min >= time,
        });
        Remainder::Late(segments)
    }
}

impl Snapshot {
    /// Sends the segments that other nodes own to them, if there are enough rows.
    pub(super) fn share<T>(&self, all: &[&Segment], sharing: &Sharing<'_, T>) -> Vec<RemotePart> {
        let Some(peers) = &self.peers else { return Vec::new() };
        let nodes = peers.nodes(all.iter().map(|segment| segment.meta.rows).sum());
        let mut owned = vec![Vec::new(); nodes.len()];
        for segment in all.iter().filter(|_| nodes.len() > 1) {
            owned[owner_of(&segment.meta, &nodes)].push((*segment).clone());
        }
        let timeout = self.deadline.map(|end| (end - Instant::now()).mul_f64(REMOTE_TIME_SHARE));
        let others = nodes.iter().zip(owned).skip(1).filter(|(_, segments)| !segments.is_empty());
        let send = |(node, mut segments): (&String, Vec<Segment>)| {
            // In this order they are the shards of the other node's snapshot.
            segments.sort_by_key(|segment| segment.meta.time_max);
            let part = self.part_of(segments.iter().map(|it| it.meta.clone()).collect());
            let call = peers.call(node, sharing.name, (sharing.encode)(part, timeout));
            RemotePart { segments, call }
        };
        others.map(send).collect()
    }
}

impl RemotePart {
    pub(super) fn sources(&self) -> impl Iterator<Item = RecordSource> {
        self.segments.iter().map(|segment| segment.source)
    }
}

/// The place in this snapshot of a record that another node has found in some segments.
pub(super) fn place_among(segments: &[Segment], remote: RecordPlace) -> RecordPlace {
    match remote.source() {
        RecordSource::Shard(number, _) => RecordPlace::of(segments[number].source, remote.row),
        RecordSource::Memory(_) => unreachable!("a part has no records in memory"),
    }
}
