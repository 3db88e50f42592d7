//! Wraps a consumer of librdkafka. All its methods may block.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use needle_ingest::KafkaMessage;
use parking_lot::Mutex;
use rdkafka::client::OAuthToken;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::message::{BorrowedMessage, Headers as _};
use rdkafka::types::RDKafkaRespErr;
use rdkafka::{ClientContext, Message as _, Offset, TopicPartitionList};

use crate::job::{Bounds, KafkaJob, Leaders};
use crate::offsets::PartitionId;

pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A thread looks so often whether it has to stop.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_millis(100);

/// The id of a topic that the client has not seen yet.
const NO_TOPIC_ID: &str = "AAAAAAAAAAAAAAAAAAAAAA";

/// What a client is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It lists partitions and offsets, joins the group, and commits. It fetches nothing.
    Control,
    /// It fetches all partitions of this node.
    Fetch,
    /// It fetches a few messages.
    Probe,
}

/// What a poll has brought.
pub(crate) enum Event {
    Message(PartitionId, KafkaMessage),
    /// A probe has reached the end of its partition.
    End,
    /// A record batch cannot be unpacked. The text names its offset, but not its partition.
    Damaged(String),
    Nothing,
}

/// What the brokers say about some topics.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) leaders: Leaders,
    /// The topics that may exist, but for which the brokers answer with an error.
    pub(crate) withheld: BTreeMap<String, Code>,
}

/// Receives the callbacks of a client during its polls.
pub(crate) struct Callbacks {
    job: Arc<KafkaJob>,
    /// The newest assignment of the group, until the planner takes it.
    pub(crate) assignment: Mutex<Option<BTreeSet<PartitionId>>>,
    /// Whether the brokers have denied the use of the group.
    pub(crate) is_denied: AtomicBool,
    /// Whether this node is between an assignment and the next rebalance.
    pub(crate) is_member: AtomicBool,
    /// Whether a connection has failed, until the reader resets it.
    pub(crate) was_disconnected: AtomicBool,
    /// Whether a topic was deleted and made again.
    pub(crate) has_remade_topic: AtomicBool,
    /// The broker from which the client fetches each partition. With `client.rack` it may be
    /// another than the leader.
    pub(crate) brokers: Mutex<BTreeMap<PartitionId, i32>>,
    /// Whether `brokers` has changed, until the reader resets it.
    pub(crate) has_moved_partition: AtomicBool,
    damage: Mutex<Option<String>>,
}

impl ClientContext for Callbacks {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn log(&self, level: RDKafkaLogLevel, facility: &str, text: &str) {
        if let Some((id, broker)) = delegation(facility, text) {
            match broker {
                Some(broker) => self.brokers.lock().insert(id, broker),
                None => self.brokers.lock().remove(&id),
            };
            self.has_moved_partition.store(true, Ordering::Relaxed);
        }

        match (facility, level) {
            // librdkafka reads a new topic at the offsets of the old one, and shows that only with
            // this line (`rd_kafka_topic_metadata_update`).
            ("METADATA", _)
                if text.contains(" changed id from ") && !text.contains(NO_TOPIC_ID) =>
            {
                self.has_remade_topic.store(true, Ordering::Relaxed);
            }
            (_, RDKafkaLogLevel::Debug) if self.job.settings.client.get("debug").is_none() => {}
            (_, RDKafkaLogLevel::Debug) => tracing::info!("Kafka: {facility} {text}"),
            ("FAIL", _) => self.was_disconnected.store(true, Ordering::Relaxed),
            ("COMMITFAIL", _) | (_, RDKafkaLogLevel::Info | RDKafkaLogLevel::Notice) => {
                tracing::debug!("Kafka: {text}");
            }
            _ => self.job.log("client", text),
        }
    }

    fn stats_raw(&self, _: &[u8]) {}

    fn error(&self, error: KafkaError, reason: &str) {
        match error.rdkafka_error_code() {
            Some(Code::PartitionEOF) => {}
            // These come from rdkafka_msgset_reader.c.
            Some(Code::BadCompression | Code::BadMessage | Code::NotImplemented)
                if reason.starts_with("Decompression") || reason.contains(" at offset ") =>
            {
                *self.damage.lock() = Some(reason.to_owned());
            }
            Some(Code::GroupAuthorizationFailed) => {
                self.is_denied.store(true, Ordering::Relaxed);
                self.job.log(
                    "group",
                    "this user may not read the consumer group: needle reads on, but Kafka's \
                     tools show no lag",
                );
            }
            // Each broker has an error of its own, which names the cause.
            Some(Code::AllBrokersDown) => self.was_disconnected.store(true, Ordering::Relaxed),
            Some(Code::BrokerTransportFailure | Code::Resolve | Code::SSL) => {
                self.job.fail("connection", &format!("cannot reach {reason}"));
            }
            Some(Code::Authentication) => self.job.fail("authentication", reason),
            _ => self.job.fail("error", reason),
        }
    }

    fn generate_oauth_token(&self, _: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        let source = self.job.settings.tokens.as_ref().ok_or("set --kafka-sasl")?;
        Ok(self.job.block_on(source.token())?)
    }
}

impl ConsumerContext for Callbacks {
    /// Hands an assignment to the planner. The node keeps its partitions until it gets new ones,
    /// because two readers of a partition do no harm.
    fn rebalance(
        &self,
        consumer: &BaseConsumer<Callbacks>,
        event: RDKafkaRespErr,
        partitions: &mut TopicPartitionList,
    ) {
        let is_assigned = event == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
        self.is_member.store(is_assigned, Ordering::Relaxed);
        let answered = if is_assigned {
            *self.assignment.lock() = Some(entries(partitions).into_keys().collect());
            consumer.assign(&TopicPartitionList::new())
        } else {
            consumer.unassign()
        };
        answered.unwrap_or_else(|error| self.job.fail("group", &error.to_string()));
    }
}

pub(crate) struct Client(BaseConsumer<Callbacks>);

impl Client {
    pub(crate) fn new(job: &Arc<KafkaJob>, purpose: Purpose) -> Result<Client, String> {
        let mut config = job.settings.client.clone();
        if purpose == Purpose::Fetch {
            let subjects = format!("metadata,topic,{}", config.get("debug").unwrap_or_default());
            config.set("debug", subjects.trim_end_matches(','));
        } else if purpose == Purpose::Probe {
            config.set("enable.partition.eof", "true").set("queued.min.messages", "1");
            config.set("fetch.min.bytes", "1").set("fetch.wait.max.ms", "10");
            config.set("fetch.error.backoff.ms", "10");
        }
        let callbacks = Callbacks {
            job: job.clone(),
            assignment: Mutex::default(),
            is_denied: AtomicBool::default(),
            is_member: AtomicBool::default(),
            was_disconnected: AtomicBool::default(),
            has_remade_topic: AtomicBool::default(),
            brokers: Mutex::default(),
            has_moved_partition: AtomicBool::default(),
            damage: Mutex::default(),
        };
        config.create_with_context(callbacks).map(Client).map_err(|error| error.to_string())
    }

    pub(crate) fn callbacks(&self) -> &Callbacks {
        self.0.context()
    }

    pub(crate) fn poll(&self, timeout: Duration) -> Event {
        match self.0.poll(timeout) {
            Some(Ok(message)) => {
                let topic = message.topic().to_owned();
                let id = PartitionId { topic, partition: message.partition() };
                Event::Message(id, owned(&message))
            }
            Some(Err(KafkaError::PartitionEOF(_))) => Event::End,
            _ => self.callbacks().damage.lock().take().map_or(Event::Nothing, Event::Damaged),
        }
    }

    /// Lists the partitions of topics. None stands for all topics.
    pub(crate) fn list<'t>(
        &self,
        topics: impl IntoIterator<Item = Option<&'t str>>,
    ) -> Result<Listing, String> {
        const UNKNOWN: RDKafkaRespErr = RDKafkaRespErr::RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        let mut listing = Listing::default();
        for topic in topics {
            let found = self.0.fetch_metadata(topic, REQUEST_TIMEOUT).map_err(|error| {
                format!("no broker answers ({error}): check --kafka, --kafka-tls and --kafka-sasl")
            })?;
            for topic in found.topics() {
                let name = topic.name();
                if let Some(error) = topic.error().filter(|error| *error != UNKNOWN) {
                    listing.withheld.insert(name.to_owned(), error.into());
                    continue;
                }
                for partition in topic.partitions() {
                    let id = PartitionId { topic: name.to_owned(), partition: partition.id() };
                    let mut brokers = found.brokers().iter().map(|broker| broker.id());
                    listing.leaders.insert(id, brokers.find(|it| *it == partition.leader()));
                }
            }
        }
        Ok(listing)
    }

    /// Asks for the bounds of partitions. It fails if one of their leaders does not answer.
    pub(crate) fn bounds(&self, ids: &[&PartitionId], wait: Duration) -> Result<Bounds, String> {
        // As times, these two offsets mean the ends (Kafka protocol guide, "ListOffsets").
        let ask = |end| {
            let found = self.0.offsets_for_times(list(ids.iter().map(|id| (*id, end))), wait);
            found.map(|it| entries(&it)).map_err(|it| format!("no leader lists the offsets ({it})"))
        };
        let starts = ask(Offset::Beginning)?;
        let ends = ask(Offset::End)?.into_iter();
        Ok(ends.filter_map(|(id, end)| Some((id.clone(), (*starts.get(&id)?)?..end?))).collect())
    }

    /// Ends the fetches of partitions, and drops what they have fetched.
    pub(crate) fn stop_fetching(
        &self,
        is_ended: impl Fn(&PartitionId) -> bool,
    ) -> Result<(), String> {
        let assigned = entries(&self.0.assignment().map_err(|error| error.to_string())?);
        let ended = assigned.keys().filter(|id| is_ended(id)).map(|id| (id, Offset::Invalid));
        self.0.incremental_unassign(&list(ended)).map_err(|error| error.to_string())
    }

    /// Fetches partitions from these offsets on, beside the others.
    pub(crate) fn fetch_from(&self, offsets: &BTreeMap<PartitionId, i64>) -> Result<(), String> {
        self.stop_fetching(|id| offsets.contains_key(id))?;
        let offsets = list(offsets.iter().map(|(id, offset)| (id, Offset::Offset(*offset))));
        self.0.incremental_assign(&offsets).map_err(|error| error.to_string())
    }

    /// Pauses the fetches of partitions, and drops what they have fetched.
    ///
    /// A response that is on its way still goes into the client's queue, where a poll frees it.
    /// After `stop_fetching` it would stay in the queue of its partition
    /// (`rd_kafka_toppar_fetch_stop`).
    pub(crate) fn pause<'i>(
        &self,
        ids: impl IntoIterator<Item = &'i PartitionId>,
    ) -> Result<(), String> {
        let paused = list(ids.into_iter().map(|id| (id, Offset::Invalid)));
        self.0.pause(&paused).map_err(|error| error.to_string())
    }

    /// Fetches paused partitions again, behind the last message that a poll has returned
    /// (`rd_kafka_toppar_pause_resume`). Nothing else ends a pause.
    pub(crate) fn resume<'i>(
        &self,
        ids: impl IntoIterator<Item = &'i PartitionId>,
    ) -> Result<(), String> {
        let resumed = list(ids.into_iter().map(|id| (id, Offset::Invalid)));
        self.0.resume(&resumed).map_err(|error| error.to_string())
    }

    /// Returns the offsets behind all that the polls have passed.
    pub(crate) fn positions(&self) -> BTreeMap<PartitionId, Option<i64>> {
        self.0.position().map(|positions| entries(&positions)).unwrap_or_default()
    }

    /// Joins the group for these topics.
    pub(crate) fn subscribe(&self, topics: &BTreeSet<String>) -> Result<(), String> {
        let topics = Vec::from_iter(topics.iter().map(String::as_str));
        self.0.subscribe(&topics).map_err(|error| error.to_string())
    }

    /// Sends offsets to the group, and does not wait for the answer.
    pub(crate) fn commit<'i>(&self, offsets: impl Iterator<Item = (&'i PartitionId, i64)>) {
        let offsets = list(offsets.map(|(id, offset)| (id, Offset::Offset(offset))));
        if offsets.count() > 0
            && let Err(error) = self.0.commit(&offsets, CommitMode::Async)
        {
            self.callbacks().job.log("commit", &error.to_string());
        }
    }
}

/// Reads the partition and its new broker from a line of `rd_kafka_toppar_broker_delegate`. The
/// name of a broker ends with its id, or with `internal` for none (`rd_kafka_mk_brokername`).
fn delegation(facility: &str, line: &str) -> Option<(PartitionId, Option<i32>)> {
    if facility != "BRKDELGT" {
        return None;
    }
    let (before, behind) = line.split_once("]: delegating to broker ")?;
    let (before, partition) = before.rsplit_once(" [")?;
    let topic = before.rsplit(' ').next()?.to_owned();
    let (_, broker) = behind.split(' ').next()?.rsplit_once('/')?;
    Some((PartitionId { topic, partition: partition.parse().ok()? }, broker.parse().ok()))
}

fn list<'i>(offsets: impl Iterator<Item = (&'i PartitionId, Offset)>) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    for (id, offset) in offsets {
        // It refuses only a negative offset, and the partition then has none.
        list.add_partition(&id.topic, id.partition).set_offset(offset).ok();
    }
    list
}

fn entries(list: &TopicPartitionList) -> BTreeMap<PartitionId, Option<i64>> {
    let entries = list.elements().into_iter().map(|entry| {
        let id = PartitionId { topic: entry.topic().to_owned(), partition: entry.partition() };
        (id, entry.offset().to_raw().filter(|offset| *offset >= 0 && entry.error().is_ok()))
    });
    entries.collect()
}

fn owned(message: &BorrowedMessage<'_>) -> KafkaMessage {
    let mut headers = Vec::new();
    if let Some(all) = message.headers() {
        for index in 0..all.count() {
            // `BorrowedHeaders::try_get` panics at a name that is not UTF-8.
            if let Ok(Some(header)) = catch_unwind(AssertUnwindSafe(|| all.try_get(index))) {
                headers.push((header.key.to_owned(), header.value.unwrap_or_default().to_vec()));
            }
        }
    }
    KafkaMessage {
        offset: message.offset(),
        time_ms: message.timestamp().to_millis().unwrap_or(-1),
        key: message.key().unwrap_or_default().to_vec(),
        value: message.payload().unwrap_or_default().to_vec(),
        headers,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use rdkafka::ClientConfig;
    use rdkafka::mocking::MockCluster;

    use super::*;

    #[derive(Default)]
    struct Delegations(Mutex<Vec<(PartitionId, Option<i32>)>>);

    impl ClientContext for Delegations {
        fn log(&self, _: RDKafkaLogLevel, facility: &str, text: &str) {
            self.0.lock().extend(delegation(facility, text));
        }
    }

    impl ConsumerContext for Delegations {}

    #[test]
    fn the_log_of_the_linked_librdkafka_names_the_broker_of_a_partition() {
        let mock = MockCluster::new(3).unwrap();
        mock.create_topic("logs", 2, 1).unwrap();
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", mock.bootstrap_servers()).set("group.id", "needle");
        config.set("debug", "topic").set_log_level(RDKafkaLogLevel::Debug);
        let client: BaseConsumer<_> = config.create_with_context(Delegations::default()).unwrap();
        let id = PartitionId { topic: "logs".to_owned(), partition: 1 };
        client.assign(&list([(&id, Offset::Beginning)].into_iter())).unwrap();

        let deadline = Instant::now() + Duration::from_secs(60);
        for broker in [3, 2] {
            mock.partition_leader("logs", 1, Some(broker)).unwrap();
            while !client.context().0.lock().contains(&(id.clone(), Some(broker))) {
                assert!(Instant::now() < deadline, "{:?}", client.context().0);
                client.poll(POLL_TIMEOUT);
            }
        }
    }
}
