//! Lets the query nodes of a cluster share a scan. The node that was asked sends each other node
//! the segments that it [owns](parts) and the batches that it [holds](batch_read), and merges its
//! answer like the part of a thread. It reads them itself if the other node fails.

pub(crate) mod batch_read;
pub(crate) mod parts;
pub(crate) mod peers;
pub(crate) mod row_transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::scan::batch::Batch;
use super::scan::source::Source;
use super::{Coverage, CoveredTime, ReadError, Snapshot};
use crate::model::record_place::{RecordPlace, RecordSource};
use parts::{SnapshotPart, owner_of};
use peers::response_of;

/// Another node gets this share of the remaining time, so that its partial answer arrives.
const REMOTE_TIME_SHARE: f64 = 0.9;

/// The parameters of a scan that another node can run.
pub(super) trait SharedScan: Serialize + DeserializeOwned {
    const NAME: &'static str;
    type Answer: Serialize + DeserializeOwned;

    /// The answer for a part. None if it has reached a limit, and so cannot be merged.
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
    /// None if the caller has to read the part.
    pub(super) answer: Option<A>,
    pub(super) covered: Option<CoveredTime>,
    /// The versions of the log objects that are not in the answer, because they cannot be read.
    pub(super) unread_objects: BTreeSet<u64>,
}

type Encode<'a> = dyn Fn(SnapshotPart, Option<Duration>) -> Vec<u8> + 'a;
type Merge<'a, T> = dyn Fn(&mut T, &[u8], &PartSources) -> Option<Response<()>> + 'a;

/// How other nodes contribute to the total of a scan.
pub(super) struct Sharing<'a, T> {
    name: &'static str,
    encode: Box<Encode<'a>>,
    merge: Box<Merge<'a, T>>,
}

/// The sources that another node reads, in the order that they have in its snapshot.
#[derive(Default)]
pub(super) struct PartSources {
    batches: Vec<Source>,
    segments: Vec<Source>,
}

pub(super) struct RemotePart {
    sources: PartSources,
    call: Receiver<Bytes>,
}

/// The sources of another node that are not in the total.
pub(super) struct Remainder {
    /// The node has had no time for them.
    pub(super) late: Vec<Source>,
    /// It has failed, or cannot read them.
    pub(super) unanswered: Vec<Source>,
}

impl<'a, T: 'a> Sharing<'a, T> {
    /// `merge` also gets the sources of the answer, for [`PartSources::place_of`].
    pub(super) fn new<S: SharedScan>(
        scan: &'a S,
        merge: fn(&mut T, S::Answer, &PartSources),
    ) -> Sharing<'a, T> {
        let encode = move |part, timeout| {
            serde_json::to_vec(&Request { scan, part, timeout }).expect("its maps have text keys")
        };
        let merge = move |total: &mut T, response: &[u8], sources: &PartSources| {
            let Response { answer, covered, unread_objects } =
                serde_json::from_slice(response).ok()?;
            merge(total, answer?, sources);
            Some(Response { answer: None, covered, unread_objects })
        };
        Sharing { name: S::NAME, encode: Box::new(encode), merge: Box::new(merge) }
    }

    /// Waits for the answer of another node, unless `stops` is true, and merges it.
    pub(super) fn finish(
        &self,
        RemotePart { sources, call }: RemotePart,
        stops: &dyn Fn() -> bool,
        total: &mut T,
    ) -> Remainder {
        // A response without its end is no valid JSON.
        let merged = (self.merge)(total, &response_of(&call, stops), &sources);
        let sources = [sources.batches, sources.segments].concat();
        let Some(Response { covered, unread_objects, .. }) = merged else {
            return Remainder { late: Vec::new(), unanswered: sources };
        };
        let is_unread =
            |it: &Source| matches!(it, Source::Memory(_, batch) if batch.is_in(&unread_objects));
        let (unanswered, mut late): (_, Vec<_>) = sources.into_iter().partition(is_unread);
        late.retain(|source| match covered {
            None => false,
            Some(CoveredTime::From(time)) => source.bounds().1 < time,
            Some(CoveredTime::Until(time)) => source.bounds().0 >= time,
        });
        Remainder { late, unanswered }
    }
}

impl Snapshot {
    /// Sends other nodes the batches that they hold. If there are enough rows, it also sends them
    /// the segments that they own. Returns the sources that remain for this node.
    pub(super) fn share<T>(
        &self,
        all: Vec<Source>,
        sharing: &Sharing<'_, T>,
    ) -> (Vec<Source>, Vec<RemotePart>) {
        let Some(peers) = self.peers.as_ref().filter(|_| !self.is_part) else {
            return (all, Vec::new());
        };
        // A node that does not reach the catalog would wait for the list of nodes.
        let rows = all.iter().map(Source::stored_rows).sum();
        let nodes = if self.is_outdated { Vec::new() } else { peers.nodes(rows) };
        let (mut own, mut others) = (Vec::new(), BTreeMap::<String, PartSources>::new());
        for source in all {
            let list = match &source {
                Source::Memory(_, batch) => match self.holder_of(batch) {
                    Some((node, _)) => &mut others.entry(node).or_default().batches,
                    None => &mut own,
                },
                Source::Segment(segment) => match owner_of(&segment.meta, &nodes) {
                    0 => &mut own,
                    node => &mut others.entry(nodes[node].clone()).or_default().segments,
                },
            };
            list.push(source);
        }
        let timeout = self.deadline.map(|end| (end - Instant::now()).mul_f64(REMOTE_TIME_SHARE));
        let send = |(node, mut sources): (String, PartSources)| {
            sources.segments.sort_by_key(|segment| segment.bounds().1);
            let mut part = self.empty_part();
            for source in sources.batches.iter().chain(&sources.segments) {
                match source {
                    Source::Memory(_, Batch::InLog(batch)) => part.batches.push(batch.clone()),
                    Source::Memory(_, Batch::Here(_)) => unreachable!("it has no other holder"),
                    Source::Segment(segment) => part.shards.push(segment.meta.clone()),
                }
            }
            let call = peers.call(&node, sharing.name, (sharing.encode)(part, timeout));
            RemotePart { sources, call }
        };
        (own, others.into_iter().map(send).collect())
    }
}

impl PartSources {
    /// The place in this snapshot of a record that the other node has found.
    pub(super) fn place_of(&self, remote: RecordPlace) -> RecordPlace {
        let source = match remote.source() {
            RecordSource::Memory(number) => &self.batches[number],
            RecordSource::Shard(number, _) => &self.segments[number],
        };
        RecordPlace::of(source.place(), remote.row)
    }
}
