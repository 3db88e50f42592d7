//! Fetches given offsets of one partition, with a client of its own: to repeat a claimed batch, and
//! to find a damaged one.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use needle_ingest::KafkaMessage;
use tokio_util::sync::CancellationToken;

use super::client::{Client, Event, POLL_TIMEOUT, Purpose, REQUEST_TIMEOUT};
use super::job::KafkaJob;
use super::offsets::PartitionId;

pub(super) struct Probe {
    client: Client,
    job: Arc<KafkaJob>,
    stop: CancellationToken,
}

impl Probe {
    pub(super) fn new(job: &Arc<KafkaJob>, stop: &CancellationToken) -> Result<Probe, String> {
        let client = Client::new(job, Purpose::Probe)?;
        Ok(Probe { client, job: job.clone(), stop: stop.clone() })
    }

    /// Returns the messages of a range within the bounds of the partition.
    pub(super) fn read(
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
    pub(super) fn end_of_damage(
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
    pub(super) fn reject(&self, id: &PartitionId, count: i64, reason: &str) {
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
