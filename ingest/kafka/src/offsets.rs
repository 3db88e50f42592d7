//! Keeps the offsets of a group in one document, so that a batch costs two writes for any number of
//! partitions.
//!
//! A reader first *claims* a batch: one compare-and-swap moves the offsets of its partitions, and
//! lists its ranges. The reader then stores the batch, and removes the claim. A reader that finds a
//! claim stores exactly that batch again, with the same idempotency keys. So the store knows it if
//! the earlier reader had stored it, and two readers of a partition store nothing twice.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use anyhow::anyhow;
use needle_ingest::KafkaRun;
use needle_storage::{DocumentKey, DocumentKind, MetadataStore};
use prometheus_client::encoding::EncodeLabelSet;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A partition of a topic.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet, Serialize, Deserialize,
)]
pub(crate) struct PartitionId {
    pub(crate) topic: String,
    pub(crate) partition: i32,
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.partition)
    }
}

/// The document of a group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Offsets {
    group: String,
    /// The entries of `--kafka-topics` to which `--kafka-start` has been applied.
    pub(crate) started: BTreeSet<String>,
    topics: BTreeMap<String, BTreeMap<i32, Checkpoint>>,
    pub(crate) claims: Vec<Claim>,
}

/// How far a partition has been read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    /// Each message before this offset is stored or claimed.
    pub(crate) next: i64,
    /// The text of its history.
    pub(crate) history: String,
}

/// A batch that may be stored in part.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Claim {
    /// A random name.
    pub(crate) id: String,
    pub(crate) ranges: Vec<(PartitionId, Range<i64>)>,
    /// Whether 608b8a4 has made it, whose keys have no digest.
    pub(crate) is_released: bool,
}

impl Claim {
    /// Returns the stem of the idempotency keys. It changes if compaction has removed a message,
    /// because the batch then divides into other requests, which the store must not skip.
    pub(crate) fn key(&self, runs: &[KafkaRun]) -> String {
        if self.is_released {
            return self.id.clone();
        }
        let mut hasher = blake3::Hasher::new();
        for KafkaRun { topic, partition, messages } in runs {
            hasher.update(format!("{topic} {partition} {};", messages.len()).as_bytes());
        }
        format!("{} {}", self.id, hasher.finalize())
    }
}

impl Offsets {
    pub(crate) fn get(&self, id: &PartitionId) -> Option<&Checkpoint> {
        self.topics.get(&id.topic)?.get(&id.partition)
    }

    pub(crate) fn set(&mut self, id: &PartitionId, checkpoint: Checkpoint) {
        self.topics.entry(id.topic.clone()).or_default().insert(id.partition, checkpoint);
    }

    /// Returns for each partition the offset before which all messages are stored.
    pub(crate) fn stored(&self) -> BTreeMap<PartitionId, i64> {
        let mut stored = BTreeMap::new();
        for (topic, partitions) in &self.topics {
            for (&partition, checkpoint) in partitions {
                stored.insert(PartitionId { topic: topic.clone(), partition }, checkpoint.next);
            }
        }
        for (id, range) in self.claims.iter().flat_map(|claim| &claim.ranges) {
            stored.entry(id.clone()).and_modify(|next| *next = range.start.min(*next));
        }
        stored
    }
}

/// Reads and writes the document of a group.
pub(crate) struct OffsetStore {
    pub(crate) metadata: Arc<dyn MetadataStore>,
    pub(crate) group: String,
    key: DocumentKey,
}

/// Returns the key of a document with offsets.
pub(crate) fn document_key(subject: &str, suffix: impl fmt::Display) -> DocumentKey {
    let name = format!("{}-{suffix}", &blake3::hash(subject.as_bytes()).to_hex()[..32]);
    let key = DocumentKind::new("kafka-offsets").and_then(|it| DocumentKey::new(None, it, &name));
    key.expect("both names are valid")
}

impl OffsetStore {
    pub(crate) fn new(metadata: Arc<dyn MetadataStore>, group: &str) -> OffsetStore {
        OffsetStore { metadata, group: group.to_owned(), key: document_key(group, "group") }
    }

    pub(crate) fn load(&self) -> Result<Offsets, String> {
        let found = self.metadata.get(&self.key).map_err(|error| error.to_string())?;
        let offsets = found.map(|it| self.parse(&self.key, &it.content)).transpose();
        offsets.map(Option::unwrap_or_default).map_err(|error| error.to_string())
    }

    /// Changes the document. If another node is faster, `change` runs again.
    pub(crate) fn update<T>(&self, mut change: impl FnMut(&mut Offsets) -> T) -> Result<T, String> {
        let updated = self.metadata.update(&self.key, |content| {
            let mut offsets = match content {
                Some(content) => self.parse(&self.key, content)?,
                None => Offsets { group: self.group.clone(), ..Offsets::default() },
            };
            let outcome = change(&mut offsets);
            *content = Some(serde_json::to_vec(&offsets)?);
            anyhow::Ok(outcome)
        });
        updated.map_err(|error| error.to_string())
    }

    pub(crate) fn parse<T: DeserializeOwned>(
        &self,
        key: &DocumentKey,
        content: &[u8],
    ) -> anyhow::Result<T> {
        serde_json::from_slice(content).map_err(|error| {
            let place = self.metadata.place(key);
            anyhow!("{place} cannot be read ({error}): correct it, or use another --kafka-group")
        })
    }
}
