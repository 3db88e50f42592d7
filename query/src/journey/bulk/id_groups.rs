//! Finds out which ids of some records belong together. A rollup stores the result, and the cache
//! keeps that of any other segment.
//!
//! An *id group* is ids that records have beside each other, with the [`Roles`] of these records.
//! It is *odd* if a rule for hubs, weak ids, sessions or spellings may apply to one of its ids.
//! Otherwise each of its ids opens the same journey.

use std::collections::HashMap;

use indexmap::IndexSet;
use needle_storage::model::{CanonicalId, IdHash, RecordsView, Signal, TraceId, column};
use needle_storage::predicate::{IdKind, Predicate, pasted_ids};
use needle_storage::{ColumnScan, PartialResult, ReadError, RollupContent};
use serde::{Deserialize, Serialize};

use super::groups::PLAIN_IDS_MAX;
use super::sessions::SessionReader;
use super::unserved::{Role, Roles};
use crate::limits::ID_GROUPS_BYTES_SHARE;
use crate::rollups::encode;
use crate::rollups::reader::Reader;
use crate::stitch::{SESSION_KEYS, is_weak};

/// A change of what makes a group odd needs a new number.
const FILE: &str = "ids.1";

const COLUMNS: [&str; 7] = [
    column::KIND,
    column::SERVICE_NAME,
    column::TRACE_ID,
    column::PARENT_SPAN_ID,
    column::REQUEST_ID,
    column::MORE_IDS,
    column::RESOURCE,
];

/// What is known of the records of a group.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Group {
    pub(super) roles: Roles,
    pub(super) is_odd: bool,
    /// The number of its ids.
    ids: u32,
}

/// Id groups that grow together while ids are added.
#[derive(Default)]
pub(super) struct Joiner {
    /// For the hash of each id, a group that it was in.
    numbers: HashMap<u64, u32, ahash::RandomState>,
    /// Each with the number of the group that it has joined, or else with its own.
    groups: Vec<(u32, Group)>,
    pub(super) services: IndexSet<String, ahash::RandomState>,
    /// Whether an id may be a part of another one, or another spelling. Hashes do not show which.
    pub(super) has_partial_ids: bool,
}

/// The id groups of some records, as a rollup stores them.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct IdGroups {
    services: Vec<String>,
    groups: Vec<Group>,
    /// The hashes of the ids of each group, little endian.
    hashes: Vec<[u8; 8]>,
    has_partial_ids: bool,
    /// The groups until the last rows are added.
    #[serde(skip)]
    joiner: Joiner,
}

impl Joiner {
    /// Its approximate memory.
    pub(super) fn bytes(&self) -> usize {
        self.numbers.len() * 2 * size_of::<(u64, u32)>() + size_of_val(self.groups.as_slice())
    }

    /// The number of the group of an id, and that group.
    pub(super) fn group_of(&mut self, IdHash(hash): IdHash) -> Option<(u32, Group)> {
        let known = *self.numbers.get(&hash)?;
        let number = self.root(known);
        Some(self.groups[number as usize])
    }

    /// Joins the groups of other records.
    pub(super) fn add_all(&mut self, other: &IdGroups) {
        self.has_partial_ids |= other.has_partial_ids;
        let services = Vec::from_iter(other.services.iter().map(|name| self.service(name)));
        for (group, hashes) in other.iter() {
            let roles = group.roles.renumbered(|service| services[service as usize]);
            self.add(hashes, roles, group.is_odd);
        }
    }

    /// Makes each group odd that shares an id with records which are not joined.
    pub(super) fn mark_shared(&mut self, other: &IdGroups) {
        self.has_partial_ids |= other.has_partial_ids;
        for hash in other.iter().flat_map(|(_, hashes)| hashes) {
            if let Some((number, _)) = self.group_of(hash) {
                self.groups[number as usize].1.is_odd = true;
            }
        }
    }

    /// Adds records that have at least one id.
    fn add(&mut self, hashes: impl Iterator<Item = IdHash>, roles: Roles, is_odd: bool) {
        // A new group is kept only if none of the ids has one.
        let new = self.groups.len() as u32;
        self.groups.push((new, Group { roles, is_odd, ids: 0 }));
        let mut own = new;
        for IdHash(hash) in hashes {
            let mut is_new = false;
            let known = *self.numbers.entry(hash).or_insert_with(|| {
                is_new = true;
                own
            });
            self.groups[own as usize].1.ids += u32::from(is_new);
            own = self.join(own, known);
        }
        if own != new && self.groups[new as usize].1.ids == 0 {
            self.groups.pop();
        }
    }

    /// Joins a group that has joined none with any other. Returns the number of the result.
    fn join(&mut self, one: u32, other: u32) -> u32 {
        let other = self.root(other);
        if one != other {
            let (link, later) = &mut self.groups[one.max(other) as usize];
            *link = one.min(other);
            let Group { roles, is_odd, ids } = *later;
            let earlier = &mut self.groups[one.min(other) as usize].1;
            earlier.roles = earlier.roles.with(roles);
            earlier.ids += ids;
            earlier.is_odd |= is_odd;
        }
        let joined = &mut self.groups[one.min(other) as usize].1;
        joined.is_odd |= joined.ids as usize > PLAIN_IDS_MAX;
        one.min(other)
    }

    fn root(&mut self, mut number: u32) -> u32 {
        while self.groups[number as usize].0 != number {
            let above = self.groups[self.groups[number as usize].0 as usize].0;
            self.groups[number as usize].0 = above;
            number = above;
        }
        number
    }

    fn service(&mut self, name: &str) -> u32 {
        let known = self.services.get_index_of(name);
        known.unwrap_or_else(|| self.services.insert_full(name.to_owned()).0) as u32
    }

    /// Adds the hashes of the ids of a row to a list. Returns whether they make a group odd.
    fn read_ids(&mut self, view: &RecordsView<'_>, row: usize, hashes: &mut Vec<IdHash>) -> bool {
        let trace = view.trace_id(row).map(|id| (CanonicalId::of_trace(id), None));
        let requests =
            view.request_ids(row).filter_map(|it| Some((CanonicalId::of(it)?, Some(it))));
        let mut is_odd = false;
        for (id, text) in trace.into_iter().chain(requests) {
            hashes.push(id.key());
            match Spelling::of(&id, text) {
                Spelling::Plain => {}
                Spelling::Odd => is_odd = true,
                Spelling::Partial => self.has_partial_ids = true,
            }
        }
        is_odd
    }
}

/// How an id can lead to records that do not have it.
enum Spelling {
    Plain,
    /// Only the journey that it opens may have them.
    Odd,
    /// The journey of a plain id may have its records.
    Partial,
}

impl Spelling {
    /// `text` is that of a request id.
    fn of(id: &CanonicalId, text: Option<&str>) -> Spelling {
        // A small number is the low half only of an id that ends in it, and both are odd.
        let is_small = |half: &[u8]| half[..2] == [0; 2];
        match id {
            CanonicalId::Wide(bytes) if is_small(&bytes[8..]) => Spelling::Odd,
            CanonicalId::Wide(_) => Spelling::Plain,
            CanonicalId::Short(bytes) if is_small(bytes) => Spelling::Odd,
            CanonicalId::Short(_) => Spelling::Partial,
            CanonicalId::Opaque(own) => {
                let lacks_zeros =
                    own.len() > 16 && TraceId::from_hex(&format!("{own:0>32}")).is_some();
                let test = text.and_then(|text| pasted_ids::test_of(IdKind::Any, text));
                let means_itself = test
                    .is_some_and(|it| it.spans.is_empty() && it.ids == std::slice::from_ref(id));
                match lacks_zeros {
                    true => Spelling::Partial,
                    false if means_itself && !is_weak(id) => Spelling::Plain,
                    false => Spelling::Odd,
                }
            }
        }
    }
}

impl IdGroups {
    /// Each group with the hashes of its ids, of which it has at least one.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Group, impl Iterator<Item = IdHash>)> {
        let mut rest = self.hashes.as_slice();
        self.groups.iter().map(move |group| {
            let own = rest.split_off(..group.ids as usize).unwrap_or_default();
            (*group, own.iter().map(|bytes| IdHash(u64::from_le_bytes(*bytes))))
        })
    }
}

impl PartialResult for IdGroups {
    fn add(&mut self, view: &RecordsView<'_>, rows: &[u32]) {
        let joiner = &mut self.joiner;
        let mut sessions = SessionReader::of(view);
        let mut services = vec![None; view.services().map_or(0, |names| names.texts())];
        let mut hashes = Vec::new();

        // Rows with the same ids follow each other, so these are read once.
        let have_same_ids = |one: &u32, other: &u32| {
            let [one, other] = [*one as usize, *other as usize];
            view.trace_id(one) == view.trace_id(other)
                && view.request_ids(one).eq(view.request_ids(other))
        };
        for run in rows.chunk_by(have_same_ids) {
            hashes.clear();
            let is_odd = joiner.read_ids(view, run[0] as usize, &mut hashes);
            if hashes.is_empty() {
                continue;
            }
            let mut roles = Roles::default();
            for row in run.iter().map(|row| *row as usize) {
                let service = match view.services().and_then(|names| names.code(row)) {
                    Some(code) => {
                        *services[code].get_or_insert_with(|| joiner.service(view.service(row)))
                    }
                    None => joiner.service(""),
                };
                roles = roles.with(Roles::of(service, Role::of_row(view, row)));
                sessions.read(row, |id| joiner.add([id.key()].into_iter(), Roles::default(), true));
            }
            joiner.add(hashes.iter().copied(), roles, is_odd);
        }
    }

    /// The result does not depend on the order of the rows.
    fn finish(&mut self) -> usize {
        let mut joiner = std::mem::take(&mut self.joiner);
        self.has_partial_ids = joiner.has_partial_ids;
        self.services = Vec::from_iter(joiner.services.iter().cloned());
        self.services.sort_unstable();
        let place_of = |name| self.services.partition_point(|other| other < name) as u32;
        let places = Vec::from_iter(joiner.services.iter().map(place_of));

        // The groups are in the order of their smallest hashes.
        let mut ids = Vec::from_iter(std::mem::take(&mut joiner.numbers));
        let mut smallest = vec![u64::MAX; joiner.groups.len()];
        for (hash, number) in &mut ids {
            *number = joiner.root(*number);
            smallest[*number as usize] = smallest[*number as usize].min(*hash);
        }
        ids.sort_unstable_by_key(|(hash, number)| (smallest[*number as usize], *hash));

        self.hashes = Vec::from_iter(ids.iter().map(|(hash, _)| hash.to_le_bytes()));
        for of_group in ids.chunk_by(|one, other| one.1 == other.1) {
            let (_, group) = joiner.groups[of_group[0].1 as usize];
            let roles = group.roles.renumbered(|service| places[service as usize]);
            self.groups.push(Group { roles, ..group });
        }
        self.groups.shrink_to_fit();
        let names: usize = self.services.iter().map(|name| size_of::<String>() + name.len()).sum();
        names + size_of_val(self.groups.as_slice()) + size_of_val(self.hashes.as_slice())
    }
}

fn scan_of<'a>(reader: &Reader<'_>, predicate: &'a Predicate) -> ColumnScan<'a> {
    let Reader { start, end, .. } = *reader;
    ColumnScan { predicate, start, end, columns: &COLUMNS, attributes: &SESSION_KEYS, also: None }
}

/// Adds the groups to the files of a rollup, unless they are large beside its records.
pub(crate) fn write(
    reader: &Reader<'_>,
    signal: Signal,
    files: &mut RollupContent,
) -> Result<(), ReadError> {
    let bytes_max = reader.snapshot.stored_size(signal).bytes / ID_GROUPS_BYTES_SHARE;
    let fits = |ids: usize| (ids * size_of::<IdHash>()) as u64 <= bytes_max;
    let mut groups = IdGroups::default();
    reader.run(&scan_of(reader, &Predicate::All), &mut |view, rows| {
        if fits(groups.joiner.numbers.len()) {
            groups.add(view, rows);
        }
    })?;
    if fits(groups.joiner.numbers.len()) {
        groups.finish();
        files.insert(FILE.to_owned(), encode(&groups));
    }
    Ok(())
}

/// Passes id groups to `take` that together have the matching records of a reader.
pub(super) fn read(
    reader: &Reader<'_>,
    predicate: &Predicate,
    take: &mut dyn FnMut(&IdGroups),
) -> Result<(), ReadError> {
    let Reader { snapshot, cancelled, start, end, .. } = *reader;
    let rollups = if predicate.conditions().is_empty() { reader.rollups()? } else { &[] };
    let whole = Vec::from_iter(rollups.iter().filter(|rollup| {
        start <= Some(rollup.time_min) && end.is_none_or(|end| rollup.time_max < end)
    }));
    let mut used = Vec::new();
    let stored = |at: usize| postcard::from_bytes(&snapshot.rollup_file(whole[at], FILE)?).ok();
    snapshot.read_rollups(whole.len(), cancelled, &stored, &mut |at, groups| {
        take(&groups);
        used.push(whole[at]);
    })?;

    let rest = snapshot.without(&used);
    let scan = scan_of(reader, predicate);
    let coverage = rest.scan_partial_results(&scan, &(), &IdGroups::default, cancelled, take)?;
    reader.include(snapshot.coverage_of_all([coverage]));
    Ok(())
}
