//! Finds the partitions that this node reads, shows their lag, and commits a copy of their offsets.
//!
//! A single server needs all partitions, so it does not join the group. It then also reads at once
//! after a crash, while a group would wait for the end of its earlier session.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use crate::client::{Client, Listing, POLL_TIMEOUT, REQUEST_TIMEOUT};
use crate::config::Topics;
use crate::job::{Bounds, KafkaJob, Plan};
use crate::offsets::{Checkpoint, Offsets, PartitionId};
use crate::released::ReleasedOffsets;
use crate::share::Share;

/// The time between two plans.
const PLAN_INTERVAL: Duration = Duration::from_secs(2);
/// The time between two looks for new topics and partitions.
const TOPICS_INTERVAL: Duration = Duration::from_secs(10);
/// The time that the group gets for a rebalance after the session of a node has ended.
const REBALANCE_TIME: Duration = Duration::from_secs(15);

pub(crate) struct Planner {
    job: Arc<KafkaJob>,
    client: Arc<Client>,
    listing: Listing,
    /// When `listing` was made. None if it is incomplete or out of date.
    listed: Option<Instant>,
    subscribed: BTreeSet<String>,
    share: Share,
    /// The offset of each partition before which all messages are stored.
    stored: BTreeMap<PartitionId, i64>,
}

impl Planner {
    pub(crate) fn new(job: Arc<KafkaJob>, client: Arc<Client>) -> Planner {
        Planner {
            job,
            client,
            listing: Listing::default(),
            listed: None,
            subscribed: BTreeSet::new(),
            share: Share::default(),
            stored: BTreeMap::new(),
        }
    }

    /// Plans until the job has ended.
    pub(crate) fn run(mut self) {
        let mut due = Instant::now();
        while !self.job.ended.is_cancelled() {
            self.client.poll(POLL_TIMEOUT);
            if let Some(assigned) = self.client.callbacks().assignment.lock().take() {
                self.share.assign(assigned);
                self.listed = None;
                due = Instant::now();
            }
            if due <= Instant::now() {
                self.plan();
                due = Instant::now() + PLAN_INTERVAL;
            }
        }
        if let Ok(offsets) = self.job.offsets.load() {
            self.stored = offsets.stored();
            self.commit();
        }
    }

    fn plan(&mut self) {
        if let Err(error) = self.list() {
            self.job.metrics.lag.clear();
            Arc::make_mut(&mut self.job.plan.lock()).bounds.clear();
            return self.job.fail("brokers", &error);
        }
        let bounds = self.bounds();
        match self.load_offsets(&bounds) {
            Ok(offsets) => self.stored = offsets.stored(),
            Err(error) => self.job.fail("offsets", &error),
        }
        let lag = |id: &PartitionId| {
            let bounds = bounds.get(id)?;
            Some((bounds.end - bounds.start.max(*self.stored.get(id)?)).max(0))
        };
        let lags = BTreeMap::from_iter(bounds.keys().filter_map(|id| Some((id, lag(id)?))));
        let known = self.listing.leaders.keys().filter(|id| self.stored.contains_key(id));
        let mut partitions = BTreeSet::from_iter(known.cloned());
        if let Some(session) = self.job.settings.session {
            self.adopt(&lags, session);
            partitions.retain(|id| self.share.contains(id));
        }
        let earlier = self.job.plan.lock().clone();
        for id in earlier.partitions.union(&partitions) {
            match lags.get(id).filter(|_| partitions.contains(id)) {
                Some(lag) => _ = self.job.metrics.lag.get_or_create(id).set(*lag),
                None => _ = self.job.metrics.lag.remove(id),
            }
        }
        let leaders = self.listing.leaders.clone();
        *self.job.plan.lock() = Arc::new(Plan { partitions, bounds, leaders });
        self.commit();
    }

    /// Lists the partitions of the topics, if that is due.
    fn list(&mut self) -> Result<(), String> {
        if self.listed.is_some_and(|listed| listed.elapsed() < TOPICS_INTERVAL) {
            return Ok(());
        }
        let wanted = &self.job.settings.topics;
        let patterns = wanted.iter().any(Topics::is_pattern).then_some(None);
        let names = wanted.iter().filter(|it| !it.is_pattern()).map(|it| Some(it.text.as_str()));
        self.listing = self.client.list(names.chain(patterns))?;
        self.listing.leaders.retain(|id, _| wanted.iter().any(|it| it.matches(&id.topic)));
        let found = BTreeSet::from_iter(self.listing.leaders.keys().map(|id| id.topic.clone()));
        self.listed = Some(Instant::now());
        for missing in wanted.iter().filter(|it| !found.iter().any(|topic| it.matches(topic))) {
            let text = &missing.text;
            if missing.is_pattern() {
                self.job.warn("topic", &format!("no topic that this user may see matches {text}"));
            } else {
                let problem = match self.listing.withheld.get(text) {
                    Some(error) => format!("the topic {text:?} cannot be read: {error}"),
                    None => {
                        format!("the topic {text:?} does not exist, or this user may not see it")
                    }
                };
                self.job.fail("topic", &problem);
                self.listed = None;
            }
        }
        if self.job.settings.session.is_some() && !found.is_empty() && found != self.subscribed {
            self.client.subscribe(&found)?;
            self.subscribed = found;
        }
        Ok(())
    }

    /// Asks each leader for its bounds, so that one that is down hides no others.
    fn bounds(&mut self) -> Bounds {
        let mut by_leader: BTreeMap<_, Vec<&PartitionId>> = BTreeMap::new();
        for (id, leader) in &self.listing.leaders {
            by_leader.entry(*leader).or_default().push(id);
        }
        let mut bounds = Bounds::new();
        for (leader, ids) in by_leader {
            let leader = leader.ok_or_else(|| "it has no leader".to_owned());
            match leader.and_then(|_| self.client.bounds(&ids, REQUEST_TIMEOUT)) {
                Ok(found) => bounds.extend(found),
                Err(error) => {
                    self.job.fail("partition", &format!("{}: {error}", ids[0]));
                    self.listed = None;
                }
            }
        }
        bounds
    }

    /// Loads the offsets, and first gives one to each new partition.
    ///
    /// `--kafka-start` holds for the partitions that exist when an entry of `--kafka-topics` is
    /// first used. All messages of a later partition are new, so it begins at its oldest.
    fn load_offsets(&self, bounds: &Bounds) -> Result<Offsets, String> {
        let settings = &self.job.settings;
        let known = self.job.offsets.load()?;
        let mut new = Vec::new();
        for (id, bounds) in bounds.iter().filter(|(id, _)| known.get(id).is_none()) {
            let is_cluster = settings.session.is_some();
            new.push((id, bounds, ReleasedOffsets::take(&self.job.offsets, id, is_cluster)?));
        }
        if new.is_empty() && settings.topics.iter().all(|it| known.started.contains(&it.text)) {
            return Ok(known);
        }
        self.job.offsets.update(|offsets| {
            for (id, bounds, released) in &new {
                let mut entries = settings.topics.iter().filter(|it| it.matches(&id.topic));
                let is_later = entries.any(|it| offsets.started.contains(&it.text));
                let skips = settings.starts_at_newest && !is_later;
                let next = if skips { bounds.end } else { bounds.start };
                match released {
                    _ if offsets.get(id).is_some() => {}
                    Some(released) => released.add_to(offsets, id),
                    None => offsets.set(id, Checkpoint { next, ..Checkpoint::default() }),
                }
            }
            for entry in &settings.topics {
                let mut partitions =
                    self.listing.leaders.keys().filter(|id| entry.matches(&id.topic));
                let is_withheld = self.listing.withheld.keys().any(|topic| entry.matches(topic));
                if !is_withheld && partitions.all(|id| offsets.get(id).is_some()) {
                    offsets.started.insert(entry.text.clone());
                }
            }
            offsets.clone()
        })
    }

    fn adopt(&mut self, lags: &BTreeMap<&PartitionId, i64>, session: Duration) {
        let is_denied = self.client.callbacks().is_denied.load(Ordering::Relaxed)
            && self.share.assigned.is_empty();
        let patience = if is_denied { PLAN_INTERVAL } else { session + REBALANCE_TIME };
        let mut lagging = self.stored.clone();
        lagging.retain(|id, _| lags.get(id).is_some_and(|lag| *lag > 0));
        let progress = std::mem::take(&mut *self.job.progress.lock());
        if let Some(id) = self.share.adopt(lagging, &progress, patience).first()
            && !is_denied
        {
            let problem = format!(
                "no node stores {id}, so this one reads it: if another program uses the same \
                 consumer group, set group.id in [kafka_properties]"
            );
            self.job.warn("adopted", &problem);
        }
    }

    fn commit(&self) {
        let is_single = self.job.settings.session.is_none();
        // The group refuses a commit during a rebalance, and librdkafka then begins to join again.
        if !is_single && !self.client.callbacks().is_member.load(Ordering::Relaxed) {
            return;
        }
        let own =
            self.listing.leaders.keys().filter(|id| is_single || self.share.assigned.contains(id));
        self.client.commit(own.filter_map(|id| Some((id, *self.stored.get(id)?))));
    }
}
