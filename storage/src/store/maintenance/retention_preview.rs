//! Counts the records that a change of the retention would delete, and finds rules that match
//! nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::{Duration, Instant};

use crate::model::{RecordId, Tenant, UnixNanos};
use crate::predicate::{Facet, Field};
use crate::read::snapshot::{Histogram, ReadError, Search, Snapshot, TimeBuckets};
use crate::retention::{AgeBand, Retention, RuleName};
use crate::store::StoreInner;

/// The search for the services of all rules ends after this time, without a warning.
const RULES_SEARCH_MAX: Duration = Duration::from_secs(30);
/// The services that a line of the log names.
const LOGGED_MAX: usize = 20;

/// Explains a change that waits although it would delete nothing now.
const CLOCK_IN_DOUBT: &str = "the newest record is ahead of the clock of the server, and by its \
                              time the new retention would delete stored records";
const NEWEST_EXPIRES: &str = "even the newest record would be deleted: check the unit of the \
                              retention, and the clock of the server";
const NEEDS_SPACE: &str = "the server cannot write now: it deletes the wholly expired shards \
                           first, and the other records when it has space to rewrite theirs";

/// What a confirmation of the requested retention deletes: all stored records that are past it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetentionChange {
    /// Identifies the two retentions.
    pub id: String,
    /// The time at which the age of the records is judged.
    pub time: UnixNanos,
    /// All records before this id were examined.
    pub(super) before: RecordId,
    /// The time of the oldest record.
    pub oldest: Option<UnixNanos>,
    /// The time of the newest record.
    pub newest: Option<UnixNanos>,
    /// By tenant and service, the most records first.
    pub records: Vec<ExpiringRecords>,
    /// Why some records were not counted.
    pub failures: Vec<String>,
    /// Warnings, such as rules that match no tenant or service.
    pub warnings: Vec<String>,
}

/// The records of one service that a change would delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiringRecords {
    /// Their tenant.
    pub tenant: Tenant,
    /// Their service.
    pub service: String,
    /// Their number.
    pub count: u64,
}

impl StoreInner {
    /// The change with its warnings.
    pub(super) fn preview_retention(&self, time: UnixNanos) -> RetentionChange {
        let mut change = self.count_expiring(time);
        change.warnings = self.unmatched_rules();
        if change.records.is_empty() && change.failures.is_empty() && !self.is_retention_harmless()
        {
            change.warnings.push(CLOCK_IN_DOUBT.to_owned());
        }
        if change.newest.is_some() && change.newest >= self.state.read().newest(UnixNanos::MAX) {
            change.warnings.push(NEWEST_EXPIRES.to_owned());
        }
        let failures = [&self.last_flush_failure, &self.last_append_failure];
        if failures.iter().any(|it| it.lock().is_some()) && !self.mode.is_shared() {
            change.warnings.push(NEEDS_SPACE.to_owned());
        }
        change
    }

    /// Whether the oldest record may be past the requested retention.
    pub(super) fn may_expire(&self) -> bool {
        let state = self.state.read();
        let flushed = state.shards.extent().map(|all| all.time_min);
        let oldest = state.batches().map(|batch| batch.time_min).chain(flushed).min();
        drop(state);
        oldest.is_some_and(|time| self.retention.requested.earliest_end(time) <= self.latest_time())
    }

    /// Whether it is certain that no record is past a duration that the change shortens.
    ///
    /// A record also counts if it seems to be past the confirmed retention. Otherwise a time far in
    /// the future would make every change look harmless.
    pub(super) fn is_retention_harmless(&self) -> bool {
        let in_force = self.retention.in_force();
        let latest = self.latest_time();
        self.tenants_with_records().iter().all(|tenant| {
            let confirmed = in_force.rules[0].of_tenant(tenant);
            let requested = self.retention.requested.of_tenant(tenant);
            let snapshot = self.snapshot(tenant);
            let is_empty = |band: &AgeBand| {
                let found = snapshot.search(&first_of(band, true), &|| self.is_closing());
                found.is_ok_and(|it| it.records.is_empty() && it.coverage.failures.is_empty())
            };
            confirmed == requested
                || requested.shortened_at(&confirmed, latest).iter().all(is_empty)
        })
    }

    /// The change without its warnings.
    pub(super) fn count_expiring(&self, time: UnixNanos) -> RetentionChange {
        let in_force = self.retention.in_force();
        let rules = serde_json::to_vec(&in_force.rules).expect("a retention is a plain struct");
        let id = blake3::hash(&rules).to_hex()[..16].to_owned();
        let before = {
            let state = self.state.read();
            state.replay.map_or(state.next_record, |replay| replay.readable)
        };
        let mut change = RetentionChange { id, time, before, ..RetentionChange::default() };

        for tenant in self.tenants_with_records() {
            let bands = self.retention.requested.of_tenant(&tenant).expired_at(time);
            let snapshot = self.snapshot(&tenant);
            if change.add(&tenant, &snapshot, &bands, &|| self.is_closing()).is_err() {
                change.failures.push("the server is shutting down".to_owned());
            }
        }

        change.failures.sort();
        change.failures.dedup();
        change.records.sort_by_key(|records| std::cmp::Reverse(records.count));
        change
    }

    /// Describes each rule of the requested retention that matches no stored record. An empty store
    /// has none.
    pub(super) fn unmatched_rules(&self) -> Vec<String> {
        let Retention { services, tenants: of_tenants, .. } = &self.retention.requested;
        let tenants = self.tenants_with_records();
        let deadline = Instant::now() + RULES_SEARCH_MAX;
        let is_unmatched = |service: &RuleName, tenant: Option<&RuleName>| {
            let own =
                tenants.iter().filter(|it| tenant.is_none_or(|name| name.matches(it.as_str())));
            let mut snapshots = own.map(|tenant| self.snapshot(tenant));
            snapshots
                .all(|it| lacks(&it, service, &|| self.is_closing() || Instant::now() > deadline))
        };
        let unmatched = services.iter().filter(|rule| is_unmatched(&rule.service, None));
        let mut rules = Vec::from_iter(unmatched.map(|rule| format!("service {}", rule.service)));
        for rule in of_tenants {
            let tenant = &rule.tenant;
            if !tenants.iter().any(|it| tenant.matches(it.as_str())) {
                rules.push(format!("tenant {tenant}"));
                continue;
            }
            let own = rule.own.services.iter().filter(|it| is_unmatched(&it.service, Some(tenant)));
            rules.extend(own.map(|it| format!("service {} of tenant {tenant}", it.service)));
        }
        let warning =
            |rule| format!("the retention of the {rule} matches no stored record: check its name");
        rules.into_iter().filter(|_| !tenants.is_empty()).map(warning).collect()
    }

    fn tenants_with_records(&self) -> BTreeSet<Tenant> {
        let state = self.state.read();
        let in_memory = state.batches().map(|batch| batch.tenant.clone());
        let in_log = state.held_by_others.iter().map(|batch| batch.summary.tenant.clone());
        in_memory.chain(in_log).chain(state.tenants()).collect()
    }

    /// The latest time that the clock or a record states. Either of them may be the wrong one.
    fn latest_time(&self) -> UnixNanos {
        let newest = self.state.read().newest(UnixNanos::MAX);
        self.shard_writer.clock.now().max(newest.unwrap_or_default())
    }
}

impl RetentionChange {
    /// The number of its records.
    pub fn count(&self) -> u64 {
        self.records.iter().map(|records| records.count).sum()
    }

    /// Adds the expired records of one tenant.
    fn add(
        &mut self,
        tenant: &Tenant,
        snapshot: &Snapshot,
        bands: &[AgeBand],
        cancelled: &dyn Fn() -> bool,
    ) -> Result<(), ReadError> {
        let mut by_service: BTreeMap<String, u64> = BTreeMap::new();
        for band in bands {
            let histogram = Histogram {
                predicate: band.predicate.clone(),
                start: band.start,
                end: Some(band.end),
                buckets: TimeBuckets::ONE,
                by: Some(Facet::First(vec![Field::Service])),
                measure: None,
            };
            let counts = snapshot.histogram(&histogram, cancelled)?;
            self.failures.extend(counts.coverage.failures);
            if !counts.overflow.is_empty() {
                self.failures.push("too many services".to_owned());
            }
            for group in counts.groups.iter().filter(|group| group.total() > 0) {
                *by_service.entry(group.value.clone().unwrap_or_default()).or_default() +=
                    group.total();
            }

            for ascending in [true, false] {
                let found = snapshot.search(&first_of(band, ascending), cancelled)?;
                let time = found.records.first().map(|record| record.common().time);
                self.oldest = self.oldest.into_iter().chain(time).min();
                self.newest = self.newest.max(time);
            }
        }

        for (service, count) in by_service {
            self.records.push(ExpiringRecords { tenant: tenant.clone(), service, count });
        }
        Ok(())
    }
}

/// The search for the oldest or the newest record of a band.
fn first_of(band: &AgeBand, ascending: bool) -> Search {
    let predicate = band.predicate.clone();
    Search { predicate, start: band.start, end: Some(band.end), ascending, after: None, limit: 1 }
}

/// Whether it is certain that no record has this name for a service.
fn lacks(snapshot: &Snapshot, service: &RuleName, cancelled: &dyn Fn() -> bool) -> bool {
    let predicate = service.named_records();
    let search =
        Search { predicate, start: None, end: None, ascending: false, after: None, limit: 1 };
    snapshot.search(&search, cancelled).is_ok_and(|found| found.records.is_empty())
}

impl fmt::Display for RetentionChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.records.is_empty() && self.failures.is_empty() {
            return f.write_str(CLOCK_IN_DOUBT);
        }
        if self.records.is_empty() {
            let reasons = self.failures.join("; ");
            return write!(
                f,
                "the new retention may delete records that cannot be read ({reasons})"
            );
        }
        let all = self.count();
        let named = self.records.iter().take(LOGGED_MAX).map(|records| {
            let ExpiringRecords { tenant, service, count } = records;
            format!("{count} of {service:?} in tenant {}", tenant.as_str())
        });
        let more = if self.records.len() > LOGGED_MAX { ", and others" } else { "" };
        let named = Vec::from_iter(named).join(", ");
        write!(f, "the new retention would delete {all} stored records ({named}{more})")
    }
}
