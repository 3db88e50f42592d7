//! Finds the logs that were stored before one of their keys became an id.
//!
//! The index of ids lacks them, so they are searched by the value of that key. They then count as
//! if they carried the id.

use std::sync::{PoisonError, RwLock};

use needle_storage::model::{CanonicalId, IdTerm, Record, Tenant, UnixNanos};
use needle_storage::predicate::{IdTest, Predicate};
use needle_storage::{ExcludedRecords, ReadError, Search, Snapshot};
use serde::{Deserialize, Serialize};

use crate::language::{Query, quoted_text};
use crate::stitch::RecordVisitor;

const PAGE_RECORDS: usize = 1_000;

/// A key that has become an id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateIdKey {
    /// None for all tenants.
    pub tenant: Option<Tenant>,
    /// The query for the records in which it is one.
    pub records: String,
    /// The attribute.
    pub key: String,
    /// Records from this time on carry its values as ids.
    pub until: UnixNanos,
}

/// Those of a server.
#[derive(Debug, Default)]
pub(crate) struct LateIdKeys(RwLock<Vec<LateIdKey>>);

impl LateIdKeys {
    pub(crate) fn set(&self, keys: Vec<LateIdKey>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = keys;
    }

    pub(crate) fn of(&self, tenant: &Tenant) -> Vec<LateIdKey> {
        let all = self.0.read().unwrap_or_else(PoisonError::into_inner);
        all.iter()
            .filter(|it| it.tenant.as_ref().is_none_or(|own| own == tenant))
            .cloned()
            .collect()
    }
}

/// Gives the logs that have the id of a term under one of the keys, and do not carry it. Returns
/// what could not be read.
pub(crate) fn read(
    snapshot: &Snapshot,
    keys: &[LateIdKey],
    terms: &[IdTerm],
    known: &ExcludedRecords<'_>,
    cancelled: &dyn Fn() -> bool,
    take: &mut RecordVisitor<'_>,
) -> Result<Vec<String>, ReadError> {
    let mut failures = Vec::new();
    let mut taken = std::collections::HashSet::new();
    for key in keys {
        let ids = terms.iter().filter_map(|term| term.id().filter(|id| id.term() == *term));
        let ids = Vec::from_iter(ids);
        let Some(mut search) = search_for(key, &ids) else { continue };
        loop {
            let found = snapshot.search(&search, cancelled)?;
            failures.extend(found.coverage.failures);
            search.after = found.records.last().map(|it| (it.common().time, it.common().record_id));
            for record in found.records {
                let Record::Log(mut log) = record else { continue };
                let common = &mut log.common;
                let value = common.attributes.iter().find(|(own, _)| *own == key.key);
                let is_wanted =
                    |it: &String| CanonicalId::of(it).is_some_and(|it| ids.contains(&it));
                let Some(id) = value.map(|(_, it)| it.text()).filter(is_wanted) else { continue };
                if !known.has(common.record_id) && taken.insert(common.record_id) {
                    common.request_ids.push(id);
                    take(Record::Log(log), None);
                }
            }
            if !found.more || search.after.is_none() {
                break;
            }
        }
    }
    Ok(failures)
}

/// The search for the logs that have one of some ids under a key, and do not carry it.
pub(crate) fn search_for(key: &LateIdKey, ids: &[CanonicalId]) -> Option<Search> {
    let field = quoted_text(&format!("attr.{}", key.key));
    let tests = ids.iter().flat_map(spellings).map(|it| format!("{field}:{}", quoted_text(&it)));
    let tests = Some(Vec::from_iter(tests)).filter(|tests| !tests.is_empty())?;
    let query = Query::parse(&format!("({}) ({})", key.records, tests.join(" OR "))).ok()?;
    let carried = ids.iter().map(|id| Predicate::Id(IdTest::of_id(id.clone())));
    let lacks_id = Predicate::Not(Box::new(Predicate::Or(carried.collect())));
    Some(Search {
        predicate: Predicate::And(vec![query.filter, lacks_id]),
        start: None,
        end: Some(key.until),
        ascending: true,
        after: None,
        limit: PAGE_RECORDS,
    })
}

/// The texts that an id may have been written as.
fn spellings(id: &CanonicalId) -> Vec<String> {
    match id {
        CanonicalId::Opaque(text) => vec![text.to_string()],
        CanonicalId::Short(bytes) => {
            let number = u64::from_be_bytes(*bytes);
            vec![format!("{number:016x}"), number.to_string()]
        }
        // The canonical form lacks the digit that has the version of a UUID.
        CanonicalId::Wide(bytes) => {
            let with_digit = |digit: u128| u128::from_be_bytes(*bytes) | digit << 76;
            let both = |it: String| {
                [[&it[..8], &it[8..12], &it[12..16], &it[16..20], &it[20..]].join("-"), it]
            };
            (0..16).flat_map(|digit| both(format!("{:032x}", with_digit(digit)))).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_of_an_id_is_among_its_spellings() {
        for text in [
            "7f3a9c1e-5b2d-4e8f-9a6c-0d1e2f3a4b5c",
            "7f3a9c1e5b2dfe8f9a6c0d1e2f3a4b5c",
            "7a1c9e03b5d2f846",
            "T-4711",
        ] {
            let id = CanonicalId::of(text).unwrap();
            assert!(spellings(&id).iter().any(|it| it == text), "{text}");
        }
    }
}
