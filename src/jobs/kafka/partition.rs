//! Stores the messages of one partition, each once.
//!
//! A reader first *claims* a batch: it writes the offsets of its start and its end, by
//! compare-and-swap. It then stores the batch, and writes that nothing is claimed. A reader that
//! finds a claim stores exactly that batch again, with the same idempotency keys. So the store
//! knows it if the earlier reader had stored it, and two readers at once do no harm.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use needle_ingest::{Ingest, KafkaMessage, KafkaOrigin};
use needle_storage::model::Tenant;
use needle_storage::{Document, DocumentKey, DocumentKind, MetadataStore};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::broker::Partition;
use super::history::History;

/// A reader that has caught up begins one small batch in this time. Each writes its offsets twice.
const BATCH_INTERVAL: Duration = Duration::from_millis(500);
const SMALL_BYTES: usize = 128 << 10;
/// The time between two looks at the end of the partition, also while the store is busy.
const LAG_INTERVAL: Duration = Duration::from_secs(2);

/// The document of a partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Offsets {
    group: String,
    topic: String,
    partition: i32,
    /// Random. It changes when the offsets of the partition begin again.
    id: String,
    /// All messages before it are stored.
    next: i64,
    /// The end of the claimed batch; `next` if there is none.
    claimed: i64,
    #[serde(default)]
    history: History,
}

/// Reads one partition.
pub(super) struct Reader<'r> {
    pub(super) partition: &'r Partition,
    /// The group, the topic and the number of the partition.
    pub(super) place: (&'r str, &'r str, i32),
    pub(super) tenant: &'r Tenant,
    pub(super) ingest: &'r Ingest,
    pub(super) metadata: &'r Arc<dyn MetadataStore>,
    /// The lag, and the messages that Kafka has deleted before they were read.
    pub(super) metrics: (&'r Gauge, &'r Counter),
    pub(super) warn: &'r (dyn Fn(&str) + Sync),
}

/// The offsets, and the document that holds them.
struct Position {
    offsets: Offsets,
    document: Option<Document>,
}

impl Reader<'_> {
    /// Reads until `stop` is cancelled, or something fails.
    pub(super) async fn run(&self, stop: &CancellationToken) -> Result<(), String> {
        let Some(position) = stop.run_until_cancelled(self.load()).await else { return Ok(()) };
        let mut position = position?;
        let Some(changed) =
            stop.run_until_cancelled(self.rewound(&position.offsets, i64::MAX)).await
        else {
            return Ok(());
        };
        if let Some(offsets) = changed? {
            self.write(&mut position, offsets).await?;
        }
        let (next, end) = (AtomicI64::new(position.offsets.next), AtomicI64::new(0));
        let show_lag = || {
            self.metrics.0.set((end.load(Ordering::Relaxed) - next.load(Ordering::Relaxed)).max(0))
        };
        let watching = async {
            loop {
                // A failure also shows in the next fetch.
                self.partition.end().await.iter().for_each(|it| end.store(*it, Ordering::Relaxed));
                show_lag();
                tokio::time::sleep(LAG_INTERVAL).await;
            }
        };
        let reading = async {
            loop {
                let (began, known_end) = (Instant::now(), end.load(Ordering::Relaxed));
                let batch = stop.run_until_cancelled(self.batch(&position.offsets));
                let Some(batch) = batch.await else { return Ok(()) };
                let (claim, messages) = batch?;
                let is_small =
                    messages.iter().map(|it| it.value.len()).sum::<usize>() < SMALL_BYTES;
                self.store(&mut position, claim, messages).await?;
                next.store(position.offsets.next, Ordering::Relaxed);
                show_lag();
                if is_small && position.offsets.next >= known_end {
                    stop.run_until_cancelled(tokio::time::sleep_until(began + BATCH_INTERVAL))
                        .await;
                }
            }
        };
        tokio::select! {
            read = reading => read,
            never = watching => never,
        }
    }

    /// The messages of the claim, or else the next ones, with the offsets that claim them.
    async fn batch(&self, offsets: &Offsets) -> Result<(Offsets, Vec<KafkaMessage>), String> {
        let (mut at, mut messages) = (offsets.next, Vec::new());
        let is_claimed = offsets.claimed > offsets.next;
        loop {
            let Some(fetched) = self.partition.fetch(at).await? else {
                return Ok((self.restarted(offsets).await?, Vec::new()));
            };
            let read;
            (read, at) = self.ingest.read_kafka(self.tenant, fetched).await?;
            messages.extend(read);
            if !is_claimed {
                return Ok((Offsets { claimed: at, ..offsets.clone() }, messages));
            } else if at >= offsets.claimed {
                messages.retain(|message| message.offset < offsets.claimed);
                return Ok((offsets.clone(), messages));
            }
        }
    }

    /// The offsets for a partition that does not have the next message.
    async fn restarted(&self, offsets: &Offsets) -> Result<Offsets, String> {
        let start = self.partition.start().await?;
        if start > offsets.next {
            let missed = start - offsets.next;
            self.metrics.1.inc_by(missed as u64);
            (self.warn)(&format!("Kafka has deleted {missed} messages before they were read"));
            return Ok(Offsets { next: start, claimed: start, ..offsets.clone() });
        }
        let rewound = self.rewound(offsets, self.partition.end().await?).await?;
        rewound.ok_or_else(|| format!("the broker does not have the offset {}", offsets.next))
    }

    /// The offsets behind the stored messages that the partition still has, if it has lost some.
    async fn rewound(&self, offsets: &Offsets, end: i64) -> Result<Option<Offsets>, String> {
        let message_at = async |offset| match self.partition.fetch(offset).await? {
            Some(fetched) => {
                let (messages, _) = self.ingest.read_kafka(self.tenant, fetched).await?;
                Ok(messages.into_iter().next().filter(|message| message.unreadable.is_none()))
            }
            None => Ok(None),
        };
        let mut history = offsets.history.clone();
        if !history.forget_lost(end, message_at).await? && end >= offsets.claimed {
            return Ok(None);
        }
        let next = history.next().unwrap_or(0).max(self.partition.start().await?);
        (self.warn)(&format!(
            "the partition has lost messages that were read, up to the offset {}: reading on \
             at {next}",
            offsets.claimed
        ));
        let id = uuid::Uuid::new_v4().to_string();
        Ok(Some(Offsets { id, next, claimed: next, history, ..offsets.clone() }))
    }

    async fn store(
        &self,
        position: &mut Position,
        claim: Offsets,
        messages: Vec<KafkaMessage>,
    ) -> Result<(), String> {
        let mut history = claim.history.clone();
        if !messages.is_empty() {
            self.write(position, claim.clone()).await?;
            history.add(&messages, claim.claimed);
            let (tenant, (_, topic, partition)) = (self.tenant, self.place);
            let origin = KafkaOrigin { tenant, topic, partition, id: &claim.id };
            if let Some(reason) = self.ingest.store_kafka(origin, messages).await? {
                (self.warn)(&format!("a record was rejected: {reason}"));
            }
        }
        self.write(position, Offsets { next: claim.claimed, history, ..claim }).await
    }

    fn key(&self) -> DocumentKey {
        let (group, topic, partition) = self.place;
        let hash = blake3::hash(format!("{group}\0{topic}").as_bytes()).to_hex();
        let name = format!("{}-{partition}", &hash[..32]);
        let key =
            DocumentKind::new("kafka-offsets").and_then(|it| DocumentKey::new(None, it, &name));
        key.expect("both names are valid")
    }

    async fn load(&self) -> Result<Position, String> {
        let (metadata, key) = (self.metadata.clone(), self.key());
        let found = tokio::task::spawn_blocking(move || metadata.get(&key)).await;
        let document =
            found.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        let offsets = match &document {
            Some(found) => serde_json::from_slice(&found.content).map_err(|error| {
                let place = self.metadata.place(&found.key);
                format!(
                    "{place} cannot be read ({error}): correct it, or use another --kafka-group"
                )
            })?,
            None => {
                let ((group, topic, partition), next) = (self.place, self.partition.start().await?);
                let id = uuid::Uuid::new_v4().to_string();
                Offsets {
                    group: group.into(),
                    topic: topic.into(),
                    partition,
                    id,
                    next,
                    claimed: next,
                    history: History::default(),
                }
            }
        };
        Ok(Position { offsets, document })
    }

    async fn write(&self, position: &mut Position, offsets: Offsets) -> Result<(), String> {
        let content = serde_json::to_vec(&offsets).expect("offsets are a plain struct");
        let (metadata, document) = (self.metadata.clone(), Document { key: self.key(), content });
        if position.document.as_ref() == Some(&document) {
            return Ok(());
        }
        let expected = position.document.as_ref().map(Document::version);
        let swapped = tokio::task::spawn_blocking(move || {
            let is_swapped =
                metadata.compare_and_swap(&document.key, expected, Some(&document.content));
            is_swapped.map(|is_swapped| is_swapped.then_some(document))
        });
        let swapped = swapped.await.map_err(|error| error.to_string())?;
        let document =
            swapped.map_err(|error| error.to_string())?.ok_or("another node has read on")?;
        *position = Position { offsets, document: Some(document) };
        Ok(())
    }
}
