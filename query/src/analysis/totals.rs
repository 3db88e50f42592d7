//! Adds up the hurt requests of an incident. In a sample, the queries of its evidence count them.

use std::collections::{BTreeMap, HashSet};

use indexmap::IndexMap;
use needle_storage::model::{CanonicalId, UnixNanos};

use super::causes::{Finding, Hurt, Incident, Request, Symptom, Timeline};
use super::evidence::Piece;
use crate::search::error_records::hash_of;

/// A finding with this share of the best score also counts for the beginning of its cause.
const STRONG_SHARE: f64 = 0.125;
/// The parts of the time range in which hurt requests are counted.
const TREND_BUCKETS: usize = 30;

/// The numbers of a [`Cause`](crate::response::Cause).
pub(super) struct Totals {
    pub(super) began: UnixNanos,
    pub(super) ended: Option<UnixNanos>,
    pub(super) requests: u64,
    pub(super) failed_requests: u64,
    pub(super) lost_ns: i64,
    pub(super) trend: Vec<u64>,
    pub(super) is_estimate: bool,
    /// The number of requests, divided by the estimate of the sample.
    pub(super) scale: f64,
    /// The hashes of the ids of the hurt requests. None if not all are known.
    pub(super) hashes: Option<HashSet<u64>>,
}

/// Hurt requests of one time.
struct Requests {
    time: UnixNanos,
    /// Their number, without those that usually have the symptom.
    added: f64,
    /// The hash of the id of a single one.
    hash: Option<u64>,
}

impl Totals {
    pub(super) fn of(timeline: &Timeline, incident: &Incident, pieces: &[Piece<'_>]) -> Totals {
        let counted = counted(incident, pieces);
        let is_of_sample =
            counted.is_none() && incident.hurt.values().any(|it| timeline.weight(&it.point) > 1.0);
        let all = counted.unwrap_or_else(|| sampled(timeline, incident));
        let requests: f64 = all.iter().map(|it| it.added).sum();
        // Nothing tells which requests would have had the symptom without the incident.
        let usual: f64 = all.iter().map(|it| (1.0 - it.added).max(0.0)).sum();
        let is_estimate = is_of_sample || usual >= 0.5 || incident.own().any(lacks_delays);
        let sum = |value: fn(&Hurt) -> f64| -> f64 {
            incident
                .hurt
                .values()
                .map(|it| value(it) * timeline.weight(&it.point) * it.added_share)
                .sum()
        };
        let scale = if requests > 0.0 { requests / sum(|_| 1.0) } else { 1.0 };
        let read = incident.hurt.values().map(|hurt| &timeline.request(&hurt.point).id);
        let mut hashes = HashSet::from_iter(read.filter_map(|id| CanonicalId::of(id)).map(hash_of));
        let has_ids = !hashes.is_empty();
        hashes.extend(all.iter().filter_map(|it| it.hash));
        Totals {
            began: began(timeline, incident, pieces),
            ended: ended(timeline, incident, &all),
            requests: requests.round() as u64,
            failed_requests: (scale * sum(|it| f64::from(it.has_failed))).round() as u64,
            lost_ns: (scale * sum(|it| it.lost_ns as f64)) as i64,
            trend: trend(timeline, &all),
            is_estimate,
            scale,
            hashes: (has_ids && all.iter().all(|it| it.hash.is_some() || it.added <= 1.0))
                .then_some(hashes),
        }
    }
}

/// Whether the delays of a finding go on below its limit.
fn lacks_delays(finding: &Finding) -> bool {
    let Symptom::Slow { limit, .. } = finding.symptom else { return false };
    let has_near = finding.shown.good.iter().any(|point| point.value > limit / 2);
    !finding.adds_calls() && (finding.grows() || finding.is_cut() && has_near)
}

/// The requests that the queries have found. None if a hurt request of the sample is missing.
fn counted(incident: &Incident, pieces: &[Piece<'_>]) -> Option<Vec<Requests>> {
    let mut all: IndexMap<u64, Requests, ahash::RandomState> = IndexMap::default();
    let mut read: BTreeMap<u32, u64> = BTreeMap::new();
    // The requests of a load are not those that it hurts.
    let is_load = incident.findings[0].blame.load.is_some();
    let pieces = pieces.iter().filter(|piece| piece.finding.is_some() || !is_load);
    for hurt in pieces.filter_map(|piece| piece.counted.hurt.as_ref()) {
        // Records with another id of the same requests would count them twice.
        if hurt.read.iter().any(|(number, key)| read.get(number).is_some_and(|it| it != key)) {
            continue;
        }
        read.extend(&hurt.read);
        for &(key, time) in &hurt.all {
            let known = all.entry(key).or_insert(Requests { time, added: 0.0, hash: Some(key) });
            known.added = known.added.max(hurt.added_share);
        }
    }
    let is_complete = incident.hurt.keys().all(|number| read.contains_key(number));
    is_complete.then(|| all.into_values().collect())
}

/// The requests that those which were read stand for.
fn sampled(timeline: &Timeline, incident: &Incident) -> Vec<Requests> {
    let mut all = Vec::new();
    for hurt in incident.hurt.values() {
        let Request { time, weight, counted, .. } = timeline.request(&hurt.point);
        let added = hurt.added_share;
        all.extend(counted.iter().map(|&(time, hash)| Requests { time, added, hash }));
        if counted.is_empty() {
            all.push(Requests { time: *time, added: added * f64::from(*weight), hash: None });
        }
    }
    all
}

fn began(timeline: &Timeline, incident: &Incident, pieces: &[Piece<'_>]) -> UnixNanos {
    let first = &incident.findings[0];
    let strong = incident.own().filter(|finding| finding.score >= STRONG_SHARE * first.score);
    let times = strong.map(|finding| {
        let read = timeline.time(finding.rise.began);
        let piece = pieces.iter().find(|it| it.finding.is_some_and(|it| std::ptr::eq(it, finding)));
        // A query counts only within the time range.
        let hurt = piece.and_then(|it| it.counted.hurt.as_ref());
        hurt.filter(|_| read >= timeline.periods.range.start).map_or(read, |hurt| hurt.all[0].1)
    });
    times.min().unwrap_or(timeline.time(first.rise.began))
}

fn ended(timeline: &Timeline, incident: &Incident, all: &[Requests]) -> Option<UnixNanos> {
    let ends: Option<Vec<u32>> = incident.findings.iter().map(|it| it.rise.ended).collect();
    let last = timeline.time(ends?.into_iter().max()?);
    all.iter().map(|it| it.time).chain([last]).max()
}

fn trend(timeline: &Timeline, all: &[Requests]) -> Vec<u64> {
    let range = &timeline.periods.range;
    let mut sums = [0.0; TREND_BUCKETS];
    for Requests { time, added, .. } in all {
        let share = time.since(range.start) as f64 / range.end.since(range.start) as f64;
        sums[((share * TREND_BUCKETS as f64) as usize).min(TREND_BUCKETS - 1)] += added;
    }
    sums.map(|sum| sum.round() as u64).into()
}
