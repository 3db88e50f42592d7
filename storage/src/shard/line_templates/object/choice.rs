//! Chooses the object template of each line of a shard, so that there are few different ones.
//!
//! A template is used only if it gives the line again. The rules here only decide which are tried.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash as _, Hasher as _};

use super::super::LineDescription;
use super::super::fields::Fields;
use super::scan::for_each_member;
use super::{Layout, Member, ObjectTemplate, Trial, derive};

/// So many templates are tried for lines with the same keys.
const SAME_KEYS_MAX: usize = 8;
/// A family with more members forgets them, because each row has to pass all of them.
const FAMILY_MEMBERS_MAX: usize = 256;
/// All templates are forgotten when their texts are larger.
const KEPT_BYTES_MAX: usize = 1 << 20;

const HASHER: ahash::RandomState = ahash::RandomState::with_seeds(1, 2, 3, 4);
type ByHash<T> = HashMap<u64, T, ahash::RandomState>;

/// The object templates of one shard.
#[derive(Default)]
pub(in super::super) struct ObjectTemplates {
    all: Vec<ObjectTemplate>,
    bytes: usize,
    /// The place of the last template of each service.
    last: ByHash<usize>,
    /// The places of the templates of lines with the same service and keys, the last used first.
    by_keys: ByHash<Vec<usize>>,
    families: ByHash<Family>,
    trial: Trial,
}

/// The lines of a service that differ only in their attributes.
#[derive(Default)]
struct Family {
    /// The members of all its lines that `template` did not give.
    members: Vec<Member>,
    misses: usize,
    /// The place of a template with all members that were known at some time.
    template: Option<usize>,
}

impl ObjectTemplates {
    /// The template of a line and its literals; none if no object template gives it. The columns
    /// that a new template refers to are added to the description.
    pub(in super::super) fn of(
        &mut self,
        line: &str,
        fields: &mut Fields<'_>,
        row: usize,
        description: &mut LineDescription,
    ) -> Option<(&str, &str)> {
        if self.bytes > KEPT_BYTES_MAX {
            *self = ObjectTemplates::default();
        }
        let service = HASHER.hash_one(fields.service(row));
        let last = self.last.get(&service).copied();
        if let Some(at) = last.filter(|at| self.gives(*at, line, fields, row)) {
            return Some((self.all[at].text(), &self.trial.literals));
        }
        let mut hasher = HASHER.build_hasher();
        hasher.write_u64(service);
        for_each_member(line, |path, _| path.hash(&mut hasher))?;
        let keys = hasher.finish();
        let mut places = self.by_keys.remove(&keys).unwrap_or_default();
        let known = places.iter().position(|at| self.gives(*at, line, fields, row));
        let found = known.map(|known| places.remove(known));
        let found = found.or_else(|| self.derive(line, service, fields, row, description));
        places.truncate(SAME_KEYS_MAX - 1);
        places.splice(..0, found);
        self.bytes += usize::from(known.is_none()) * size_of::<(u64, Vec<usize>)>();
        self.by_keys.insert(keys, places);
        self.last.insert(service, found?);
        Some((self.all[found?].text(), &self.trial.literals))
    }

    /// The place of the template of the line's family, or else of a new one for this line.
    fn derive(
        &mut self,
        line: &str,
        service: u64,
        fields: &mut Fields<'_>,
        row: usize,
        description: &mut LineDescription,
    ) -> Option<usize> {
        let own = derive::layout(line, fields, row)?;
        let others = Vec::from_iter(own.members.iter().filter(|it| !it.source.is_attribute()));
        let key = HASHER.hash_one((service, own.style, others));
        let shared = self.families.get(&key).and_then(|family| family.template);
        if let Some(at) = shared.filter(|at| self.gives(*at, line, fields, row)) {
            return Some(at);
        }
        let mut family = self.families.remove(&key).unwrap_or_default();
        if family.members.len() > FAMILY_MEMBERS_MAX {
            family.members.clear();
        }
        family.members = derive::joined(family.members, &own.members);
        family.misses += 1;
        // Each version of its template takes room in the file, so they come less and less often.
        if family.misses > 1 && family.misses.is_power_of_two() {
            let layout = Layout { style: own.style, members: family.members.clone() };
            family.template = self.add(layout, fields, description);
        }
        let shared = family.template.filter(|_| family.template != shared);
        self.families.insert(key, family);
        let shared = shared.filter(|at| self.gives(*at, line, fields, row));
        let found = shared.or_else(|| self.add(own, fields, description));
        found.filter(|at| self.gives(*at, line, fields, row))
    }

    fn add(
        &mut self,
        layout: Layout,
        fields: &Fields<'_>,
        description: &mut LineDescription,
    ) -> Option<usize> {
        let template = ObjectTemplate::new(layout, fields).ok()?;
        description.add_columns(template.columns(fields).into_iter());
        self.bytes += template.text().len();
        self.all.push(template);
        Some(self.all.len() - 1)
    }

    fn gives(&mut self, at: usize, line: &str, fields: &mut Fields<'_>, row: usize) -> bool {
        self.all[at].gives(line, fields, row, &mut self.trial)
    }
}
