//! Divides the records of an [`IdGraph`] into groups that no id joins.
//!
//! A group is *plain* if none of the rules for hubs, weak ids, sessions, lists and variants can
//! apply to it. Then each of its ids leads to all its records, and it is one journey.

use std::collections::{BTreeSet, HashMap, HashSet};

use needle_storage::ReadError;
use needle_storage::model::{CanonicalId, UnixNanos};

use super::id_graph::{GraphRecord, IdGraph, Key};
use super::reader::{BulkReader, Reading};
use crate::limits::{CLOSE_ROUNDS_MAX, HUB_IDS_MAX};
use crate::stitch::{is_weak, joins_nothing};

/// With fewer ids, none is a hub and the rounds of a search suffice.
pub(super) const PLAIN_IDS_MAX: usize = CLOSE_ROUNDS_MAX - 1;
const _: () = assert!(PLAIN_IDS_MAX <= HUB_IDS_MAX);

/// For each crowded id that was examined, whether it is a hub that joins nothing.
pub(super) type Verdicts = HashMap<CanonicalId, bool, ahash::RandomState>;

/// Numbers, sorted into the groups that they belong to.
struct Buckets {
    numbers: Vec<u32>,
    ends: Vec<u32>,
}

impl Buckets {
    /// `each` passes every pair of a group and a number to its argument.
    fn of(groups: usize, each: impl Fn(&mut dyn FnMut(u32, u32))) -> Buckets {
        let mut ends = vec![0; groups];
        each(&mut |group, _| ends[group as usize] += 1);
        let total = ends.iter_mut().fold(0, |sum, end| sum + std::mem::replace(end, sum));
        let mut numbers = vec![0; total as usize];
        each(&mut |group, number| {
            numbers[ends[group as usize] as usize] = number;
            ends[group as usize] += 1;
        });
        Buckets { numbers, ends }
    }

    fn get(&self, group: usize) -> &[u32] {
        let start = group.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.numbers[start as usize..self.ends[group] as usize]
    }
}

/// Disjoint sets of keys.
struct Joined {
    parents: Vec<u32>,
}

impl Joined {
    fn root(&mut self, mut key: u32) -> u32 {
        while self.parents[key as usize] != key {
            let above = self.parents[self.parents[key as usize] as usize];
            self.parents[key as usize] = above;
            key = above;
        }
        key
    }

    fn join(&mut self, one: u32, other: u32) {
        let (one, other) = (self.root(one), self.root(other));
        self.parents[one.max(other) as usize] = one.min(other);
    }
}

/// The groups that have seeds, by their first time.
pub(super) struct Groups {
    graph: IdGraph,
    is_plain: Vec<bool>,
    records: Buckets,
    keys: Buckets,
    /// The sets with seeds, in the group of their opening id.
    opened: Buckets,
}

#[derive(Clone, Copy)]
pub(super) struct Group<'a> {
    pub(super) graph: &'a IdGraph,
    pub(super) is_plain: bool,
    records: &'a [u32],
    /// With their variants.
    pub(super) keys: &'a [u32],
    pub(super) opened: &'a [u32],
}

impl<'a> Group<'a> {
    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &'a GraphRecord> + Clone + use<'a> {
        let all = &self.graph.records;
        self.records.iter().map(move |at| &all[*at as usize])
    }
}

impl Groups {
    pub(super) fn of(graph: IdGraph, verdicts: &Verdicts) -> Groups {
        let mut links = Links::of(&graph, verdicts);
        links.join_variants();
        let Links { mut joined, homes, odd, guests, unused, .. } = links;
        let roots: Vec<u32> = (0..graph.keys.len() as u32).map(|key| joined.root(key)).collect();
        let opened_sets =
            || (0..graph.sets.len() as u32).filter(|set| graph.sets[*set as usize].is_opened);
        let root_of_opened = |set: u32| roots[graph.keys_of(set)[0] as usize];
        let mut by_time: Vec<(UnixNanos, u32)> = opened_sets()
            .map(|set| (graph.sets[set as usize].extent.0, root_of_opened(set)))
            .collect();
        by_time.sort_unstable();
        let (mut numbers, mut count) = (vec![None; roots.len()], 0);
        for (_, root) in by_time {
            count += u32::from(*numbers[root as usize].get_or_insert(count) == count);
        }
        let group_of = |key: u32| numbers[roots[key as usize] as usize];
        let mut is_plain = vec![true; count as usize];
        odd.into_iter().filter_map(group_of).for_each(|group| is_plain[group as usize] = false);
        let of_sets: Vec<Option<u32>> = homes.iter().map(|home| group_of((*home)?)).collect();
        let records = Buckets::of(count as usize, |add| {
            for (at, record) in (0..).zip(&graph.records) {
                of_sets[record.set as usize].into_iter().for_each(|group| add(group, at));
            }
            let guests = guests.iter().filter_map(|(key, at)| Some((group_of(*key)?, *at)));
            let is_away = |(group, at): &(u32, u32)| {
                of_sets[graph.records[*at as usize].set as usize] != Some(*group)
            };
            let guests: BTreeSet<(u32, u32)> = guests.filter(is_away).collect();
            guests.into_iter().for_each(|(group, at)| add(group, at));
        });
        let keys = Buckets::of(count as usize, |add| {
            let own = (0..roots.len() as u32).map(|key| (key, key));
            for (owner, key) in own.chain(unused.iter().copied()) {
                let odd = group_of(owner).filter(|group| !is_plain[*group as usize]);
                odd.into_iter().for_each(|group| add(group, key));
            }
        });
        let opened = Buckets::of(count as usize, |add| {
            for set in opened_sets() {
                group_of(root_of_opened(set)).into_iter().for_each(|group| add(group, set));
            }
        });
        Groups { graph, is_plain, records, keys, opened }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Group<'_>> {
        self.is_plain.iter().enumerate().map(|(group, is_plain)| Group {
            graph: &self.graph,
            is_plain: *is_plain,
            records: self.records.get(group),
            keys: self.keys.get(group),
            opened: self.opened.get(group),
        })
    }
}

/// What joins the keys of a graph.
struct Links<'a> {
    graph: &'a IdGraph,
    joined: Joined,
    /// For each set, a key of its group. Lists, and sets with crowded ids only, have none.
    homes: Vec<Option<u32>>,
    /// Keys whose groups are not plain.
    odd: Vec<u32>,
    /// Keys with a record that they find without joining its ids.
    guests: Vec<(u32, u32)>,
    /// Ids with a variant that finds no record.
    unused: Vec<(u32, u32)>,
}

impl<'a> Links<'a> {
    fn of(graph: &'a IdGraph, verdicts: &Verdicts) -> Links<'a> {
        let mut joined = Joined { parents: (0..graph.keys.len() as u32).collect() };
        let (mut homes, mut odd) = (Vec::with_capacity(graph.sets.len()), graph.misread.clone());
        let is_hub =
            |key: u32| matches!(graph.key(key).0, Key::Id(id) if verdicts.get(id) == Some(&true));
        let mut hubs = Vec::new();
        for (number, set) in (0..).zip(graph.sets.values()) {
            let keys = graph.keys_of(number);
            let is_crowded = |key: &u32| graph.key(*key).1.is_crowded();
            let home = keys.iter().copied().find(|key| !is_crowded(key)).filter(|_| !set.is_list());
            homes.push(home);
            odd.extend(keys.first().filter(|key| is_crowded(key)));
            let Some(home) = home else { continue };
            let is_told = set.is_reached && set.has_seed == set.is_opened;
            // A journey that a hub opens is another one, but it may have the same records.
            odd.extend((!is_told || is_crowded(&keys[0])).then_some(home));
            for key in keys {
                match is_crowded(key) {
                    false => joined.join(home, *key),
                    true if is_hub(*key) => hubs.push((home, *key)),
                    true => odd.push(home),
                }
            }
        }
        let mut ids = vec![0; graph.keys.len()];
        let hubs: HashSet<_> = hubs.into_iter().map(|(key, hub)| (joined.root(key), hub)).collect();
        hubs.into_iter().for_each(|(root, _)| ids[root as usize] += 1);
        for (number, (key, state)) in (0..).zip(&graph.keys).filter(|(_, it)| it.1.is_carried) {
            let root = joined.root(number) as usize;
            ids[root] += 1;
            let is_special = |id| !state.is_trace && (is_weak(id) || graph.sessions.contains(id));
            let is_special = matches!(key, Key::Id(id) if is_special(id));
            if is_special || !state.is_complete() || ids[root] > PLAIN_IDS_MAX {
                odd.push(number);
            }
        }
        Links { graph, joined, homes, odd, guests: Vec::new(), unused: Vec::new() }
    }

    /// Joins each id with the variants that find a record.
    fn join_variants(&mut self) {
        let graph = self.graph;
        let has_lists = graph.sets.values().any(|set| set.is_list());
        let mut is_found = vec![false; graph.keys.len()];
        let needs_records = has_lists || graph.wants_halves || graph.wants_spans;
        for (at, record) in (0..).zip(&graph.records).filter(|_| needs_records) {
            let set = record.set;
            let half = graph.raw(set).half().filter(|_| graph.wants_halves);
            let span = graph.wants_spans.then_some(Key::Span(record.span_id));
            for key in half.into_iter().chain(span).filter_map(|key| graph.number_of(&key)) {
                is_found[key as usize] = true;
                match self.homes[set as usize] {
                    Some(home) => self.joined.join(home, key),
                    None => self.guests.push((key, at)),
                }
            }
            if graph.sets[set as usize].is_list() {
                let keys = graph.keys_of(set).iter().filter(|key| graph.key(**key).1.is_complete());
                self.guests.extend(keys.map(|key| (*key, at)));
            }
        }
        self.odd.extend(self.guests.iter().map(|(key, _)| *key));
        for &(id, variant) in &graph.variants {
            let state = graph.key(variant).1;
            let is_used = state.is_carried || is_found[variant as usize];
            if is_used || !state.is_complete() {
                self.odd.push(id);
            } else {
                self.unused.push((id, variant));
            }
            if is_used && !state.is_crowded() && !graph.key(id).1.is_crowded() {
                self.joined.join(id, variant);
            }
        }
    }
}

/// Examines the crowded ids of a graph, each once for all journeys.
pub(super) fn judge(
    read: &Reading<'_, impl BulkReader>,
    graph: &IdGraph,
    verdicts: &mut Verdicts,
) -> Result<(), ReadError> {
    // For each crowded id, the ids beside it, and whether a journey meets it.
    let mut crowded: HashMap<u32, (BTreeSet<u32>, bool)> = HashMap::new();
    for (number, set) in (0..).zip(graph.sets.values()).filter(|(_, set)| !set.is_list()) {
        let keys = graph.keys_of(number);
        for key in keys.iter().filter(|key| graph.key(**key).1.is_crowded()) {
            let (beside, is_met) = crowded.entry(*key).or_default();
            *is_met |= set.is_reached;
            if beside.len() <= HUB_IDS_MAX {
                beside.extend(keys.iter().filter(|other| *other != key));
            }
        }
    }
    for (key, (beside, is_met)) in crowded {
        let (Key::Id(id), state) = graph.key(key) else { continue };
        if !is_met || verdicts.contains_key(id) {
            continue;
        }
        let is_hub = match is_weak(id) {
            _ if state.is_trace => false,
            true => joins_nothing(id, &read.reader.limit(), |terms, known, take| {
                read.reader.by_ids(terms, known, 0, take)
            })?,
            false => beside.len() > HUB_IDS_MAX,
        };
        verdicts.insert(id.clone(), is_hub);
    }
    Ok(())
}
