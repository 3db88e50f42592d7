//! Defines a tombstone, and how a catalog stores the records that it hides.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use roaring::RoaringTreemap;
use serde::{Deserialize, Serialize};

use crate::model::{IdTerm, RecordId, Tenant};

/// The first byte of a stored list of records. A term begins with a letter.
const LIST_TAG: u8 = b'#';

/// A deletion that is not purged yet: it hides the records of its target that were accepted
/// earlier.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Tombstone {
    /// In order of deletion, never used twice.
    pub(crate) number: u64,
    pub(crate) tenant: Tenant,
    #[serde(rename = "term")]
    pub(crate) target: Target,
    /// Records from this id on were accepted after the deletion and stay visible.
    pub(crate) before: RecordId,
}

/// The records that a tombstone hides.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Target {
    /// Those that carry an id.
    Term(IdTerm),
    /// Those that a condition has matched. The condition is not stored, because it may be a secret.
    List(RecordList),
}

/// A set of record ids, in at most about two bytes for each.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RecordList(Arc<RoaringTreemap>);

impl Target {
    /// The bytes that a catalog stores.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        match self {
            Target::Term(term) => term.as_bytes().to_vec(),
            Target::List(list) => [&[LIST_TAG], &list.to_bytes()[..]].concat(),
        }
    }

    /// Reads the bytes of [`Target::to_bytes`].
    pub(crate) fn from_bytes(bytes: &[u8]) -> std::io::Result<Target> {
        Ok(match bytes {
            [LIST_TAG, list @ ..] => Target::List(RecordList::from_bytes(list)?),
            term => Target::Term(IdTerm::from_bytes(term)),
        })
    }
}

impl RecordList {
    /// Adds records.
    pub fn extend(&mut self, records: impl Iterator<Item = RecordId>) {
        Arc::make_mut(&mut self.0).extend(records.map(|record| record.0));
    }

    /// The number of records.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// Its size in a catalog.
    pub fn stored_bytes(&self) -> usize {
        self.0.serialized_size()
    }

    /// Whether it has this record.
    pub fn contains(&self, record: RecordId) -> bool {
        self.0.contains(record.0)
    }

    /// Whether it has a record from `first` to `last`.
    pub(crate) fn has_between(&self, first: RecordId, last: RecordId) -> bool {
        self.contains(first) || self.0.rank(last.0) > self.0.rank(first.0)
    }

    /// The portable 64-bit format of <https://github.com/RoaringBitmap/RoaringFormatSpec>.
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.stored_bytes());
        self.0.serialize_into(&mut bytes).expect("writing to memory does not fail");
        bytes
    }

    fn from_bytes(bytes: &[u8]) -> std::io::Result<RecordList> {
        RoaringTreemap::deserialize_from(bytes).map(|list| RecordList(Arc::new(list)))
    }
}

impl From<RecordList> for String {
    fn from(list: RecordList) -> String {
        BASE64.encode(list.to_bytes())
    }
}

impl TryFrom<String> for RecordList {
    type Error = std::io::Error;

    fn try_from(text: String) -> std::io::Result<RecordList> {
        RecordList::from_bytes(&BASE64.decode(text).map_err(std::io::Error::other)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_the_same_from_a_catalog_and_from_another_node() {
        let mut list = RecordList::default();
        list.extend([7, 70_000, 1 << 40].map(RecordId).into_iter());
        let has = |first, last| list.has_between(RecordId(first), RecordId(last));
        assert_eq!(
            [has(7, 7), has(0, 6), has(8, 69_999), has(8, 70_000)],
            [true, false, false, true]
        );
        for target in [Target::List(list.clone()), Target::Term(IdTerm::from_bytes(b"o#7"))] {
            assert_eq!(Target::from_bytes(&target.to_bytes()).unwrap(), target);
            let json = serde_json::to_string(&target).unwrap();
            assert_eq!(serde_json::from_str::<Target>(&json).unwrap(), target);
        }
        assert!(Target::from_bytes(b"#\x01").is_err());
    }
}
