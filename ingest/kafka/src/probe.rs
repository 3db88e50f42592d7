//! Fetches given offsets with a client of its own: to repeat a claimed batch, and to find a
//! damaged one.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use needle_ingest::KafkaMessage;
use tokio_util::sync::CancellationToken;

use crate::client::{Client, Event, POLL_TIMEOUT, Purpose, REQUEST_TIMEOUT};
use crate::job::KafkaJob;
use crate::offsets::PartitionId;

/// The fetch of several ranges ends after so long without a message.
const SILENCE: Duration = Duration::from_secs(2);

type Ranges = BTreeMap<PartitionId, Range<i64>>;
type Messages = BTreeMap<PartitionId, Vec<KafkaMessage>>;

pub(crate) struct Probe {
    client: Client,
    job: Arc<KafkaJob>,
    stop: CancellationToken,
}

impl Probe {
    pub(crate) fn new(job: &Arc<KafkaJob>, stop: &CancellationToken) -> Result<Probe, String> {
        let client = Client::new(job, Purpose::Probe)?;
        Ok(Probe { client, job: job.clone(), stop: stop.clone() })
    }

    /// Returns the messages of ranges within the bounds of their partitions.
    ///
    /// It first fetches several ranges at once. An error or an end does not name its topic, so it
    /// then fetches what is left of each range alone.
    pub(crate) fn read(&self, mut ranges: Ranges) -> Result<Messages, String> {
        let mut read = Messages::new();
        ranges.retain(|_, range| !range.is_empty());

        // Each partition may have another broker, and only so many responses fit into memory.
        let mut left = Ranges::new();
        for some in Vec::from_iter(ranges).chunks(self.job.settings.brokers_max) {
            left.extend(self.read_together(some.iter().cloned().collect(), &mut read)?);
        }

        for (id, range) in left {
            let rest = self.read_alone(&id, range)?;
            read.entry(id).or_default().extend(rest);
        }
        Ok(read)
    }

    /// Adds the messages of ranges to `read`, and returns what is left of the ranges.
    fn read_together(&self, mut ranges: Ranges, read: &mut Messages) -> Result<Ranges, String> {
        self.client.fetch_from(&ranges.iter().map(|(id, it)| (id.clone(), it.start)).collect())?;
        let mut deadline = Instant::now() + REQUEST_TIMEOUT;
        while !ranges.is_empty() && Instant::now() < deadline && !self.stop.is_cancelled() {
            let (id, message) = match self.client.poll(POLL_TIMEOUT) {
                Event::Message(id, message) => (id, message),
                Event::Damaged(_) => break,
                Event::End | Event::Nothing => continue,
            };
            deadline = Instant::now() + SILENCE;
            let Some(range) = ranges.get_mut(&id) else { continue };
            let is_within = range.contains(&message.offset);
            range.start = message.offset + 1;
            if !is_within || range.start >= range.end {
                ranges.remove(&id);
                self.client.pause([&id])?;
            }
            read.entry(id).or_default().extend(is_within.then_some(message));
        }
        self.client.stop_fetching(|id| ranges.contains_key(id))?;
        Ok(ranges)
    }

    fn read_alone(
        &self,
        id: &PartitionId,
        mut range: Range<i64>,
    ) -> Result<Vec<KafkaMessage>, String> {
        let mut messages = Vec::new();
        self.seek(id, range.start)?;
        while !range.is_empty() {
            match self.next(id)? {
                Event::Message(_, message) if range.contains(&message.offset) => {
                    range.start = message.offset + 1;
                    messages.push(message);
                }
                Event::Damaged(reason) => {
                    let end = self.end_of_damage(id, range.clone(), &reason)?;
                    let end = end.ok_or_else(|| format!("{id}: {reason}"))?;
                    self.reject(id, end - range.start, &reason);
                    range.start = end;
                    self.seek(id, end)?;
                }
                _ => break,
            }
        }
        Ok(messages)
    }

    /// Returns the offset behind the batch at the start of a range, if it fails with this reason.
    /// librdkafka would fetch such a batch again and again, and does not tell where it ends.
    pub(crate) fn end_of_damage(
        &self,
        id: &PartitionId,
        mut range: Range<i64>,
        reason: &str,
    ) -> Result<Option<i64>, String> {
        let is_in_batch = |offset| {
            self.seek(id, offset)?;
            self.next(id).map(|event| matches!(event, Event::Damaged(text) if text == reason))
        };
        if range.is_empty() || !is_in_batch(range.start)? {
            return Ok(None);
        }
        while range.end - range.start > 1 {
            let middle = range.start.midpoint(range.end);
            match is_in_batch(middle)? {
                true => range.start = middle,
                false => range.end = middle,
            }
        }
        Ok(Some(range.end))
    }

    /// Counts and reports the messages of a damaged batch.
    pub(crate) fn reject(&self, id: &PartitionId, count: i64, reason: &str) {
        if let Ok(count @ 1..) = usize::try_from(count) {
            let problem = format!("{id}: a batch of {count} messages was rejected: {reason}");
            self.job.ingest.reject_kafka(count, &problem);
            self.job.warn("batch", &problem);
        }
    }

    fn seek(&self, id: &PartitionId, offset: i64) -> Result<(), String> {
        self.client.stop_fetching(|_| true)?;
        self.client.fetch_from(&BTreeMap::from([(id.clone(), offset)]))
    }

    fn next(&self, id: &PartitionId) -> Result<Event, String> {
        let began = Instant::now();
        while began.elapsed() < REQUEST_TIMEOUT && !self.stop.is_cancelled() {
            match self.client.poll(POLL_TIMEOUT) {
                Event::Nothing => {}
                event => return Ok(event),
            }
        }
        Err(format!("{id}: the broker does not answer"))
    }
}
