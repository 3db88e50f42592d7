//! Counts the records that a change of the retention would delete, and finds rules that match
//! nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::{Duration, Instant};

use crate::model::{Signal, Tenant, UnixNanos};
use crate::predicate::{Facet, Field, FieldTest, Predicate, Wildcard};
use crate::read::snapshot::{Histogram, Search, Snapshot, TimeBuckets};
use crate::retention::{Retention, RuleName};
use crate::store::StoreInner;

/// The search for the services of all rules ends after this time, without a warning.
const RULES_SEARCH_MAX: Duration = Duration::from_secs(30);
/// The services that a line of the log names.
const LOGGED_MAX: usize = 20;

/// What the requested retention would delete, and the confirmed one does not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetentionChange {
    /// Identifies the two retentions.
    pub id: String,
    /// By tenant and service, the most records first.
    pub records: Vec<ExpiringRecords>,
    /// Why some records were not counted.
    pub failures: Vec<String>,
    /// The rules that match no tenant or service.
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
    pub(super) fn preview_retention(&self) -> RetentionChange {
        RetentionChange { warnings: self.unmatched_rules(), ..self.count_expiring() }
    }

    /// Whether the oldest record may be past the requested retention.
    pub(super) fn may_expire(&self) -> bool {
        let state = self.state.read();
        let flushed = state.shards.extent().map(|all| all.time_min);
        let oldest = state.batches().map(|batch| batch.time_min).chain(flushed).min();
        drop(state);
        oldest.is_some_and(|time| self.retention.requested.earliest_end(time) <= self.present())
    }

    /// The change without its warnings.
    pub(super) fn count_expiring(&self) -> RetentionChange {
        let in_force = self.retention.in_force();
        let rules = serde_json::to_vec(&in_force.0).expect("a retention is a plain struct");
        let id = blake3::hash(&rules).to_hex()[..16].to_owned();
        let mut change = RetentionChange { id, ..RetentionChange::default() };
        let now = self.present();
        for tenant in self.tenants_with_records() {
            let confirmed = in_force.0[0].of_tenant(&tenant);
            let requested = self.retention.requested.of_tenant(&tenant);
            if confirmed == requested {
                continue;
            }
            let mut ages =
                Ages { store: self, snapshot: self.snapshot(&tenant), now, failures: Vec::new() };
            let counts = ages.newly_expired(&confirmed, &requested);
            let counted =
                |(service, count)| ExpiringRecords { tenant: tenant.clone(), service, count };
            change.records.extend(counts.into_iter().filter(|(_, count)| *count > 0).map(counted));
            change.failures.extend(ages.failures);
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

    /// The current time. A clock that is behind the newest record would hide what expires.
    fn present(&self) -> UnixNanos {
        let newest = self.state.read().newest(UnixNanos::MAX);
        self.shard_writer.clock.now().max(newest.unwrap_or_default())
    }
}

/// Counts the records of one tenant by their age.
struct Ages<'s> {
    store: &'s StoreInner,
    snapshot: Snapshot,
    now: UnixNanos,
    failures: Vec<String>,
}

impl Ages<'_> {
    /// For each service, the records that only the second retention lets expire.
    fn newly_expired(&mut self, before: &Retention, after: &Retention) -> BTreeMap<String, u64> {
        let mut expired = BTreeMap::new();
        for signal in Signal::ALL {
            if after.durations_ms(signal).next().is_none() {
                continue;
            }
            let shortest = after.durations_ms(signal).min().unwrap_or_default();
            let durations = before.durations_ms(signal).chain(after.durations_ms(signal));
            let durations: BTreeSet<u64> = durations.filter(|kept| *kept >= shortest).collect();
            let older: BTreeMap<u64, _> =
                durations.into_iter().map(|kept| (kept, self.older_than(signal, kept))).collect();
            for service in older[&shortest].keys() {
                let past = |retention: &Retention| {
                    let kept = retention.kept_ms(signal, service)?.max(shortest);
                    older[&kept].get(service).copied()
                };
                let count = past(after).unwrap_or(0).saturating_sub(past(before).unwrap_or(0));
                *expired.entry(service.clone()).or_default() += count;
            }
        }
        expired
    }

    /// For each service, the records of a signal that have at least this age.
    fn older_than(&mut self, signal: Signal, age_ms: u64) -> BTreeMap<String, u64> {
        let Some(last) = self.now.0.checked_sub(age_ms.saturating_mul(1_000_000)) else {
            return BTreeMap::new();
        };
        let by_service = Histogram {
            predicate: Predicate::Signal(signal),
            start: None,
            end: Some(UnixNanos(last + 1)),
            buckets: TimeBuckets::ONE,
            by: Some(Facet::First(vec![Field::Service])),
            measure: None,
        };
        let Ok(counts) = self.snapshot.histogram(&by_service, &|| self.store.is_closing()) else {
            self.failures.push("the server is shutting down".to_owned());
            return BTreeMap::new();
        };
        self.failures.extend(counts.coverage.failures);
        self.failures.extend(counts.overflow.first().map(|_| "too many services".to_owned()));
        counts.groups.iter().map(|it| (it.value.clone().unwrap_or_default(), it.total())).collect()
    }
}

/// Whether it is certain that no record is of a service.
fn lacks(snapshot: &Snapshot, service: &RuleName, cancelled: &dyn Fn() -> bool) -> bool {
    let test = FieldTest::Wildcard(Wildcard::new(&service.to_string()));
    let predicate = Predicate::Field { field: Field::Service, test };
    let search =
        Search { predicate, start: None, end: None, ascending: false, after: None, limit: 1 };
    snapshot.search(&search, cancelled).is_ok_and(|found| found.records.is_empty())
}

impl fmt::Display for RetentionChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.records.is_empty() {
            let reasons = self.failures.join("; ");
            return write!(
                f,
                "the new retention may delete records that cannot be read ({reasons})"
            );
        }
        let all: u64 = self.records.iter().map(|records| records.count).sum();
        let named = self.records.iter().take(LOGGED_MAX).map(|records| {
            let ExpiringRecords { tenant, service, count } = records;
            format!("{count} of {service:?} in tenant {}", tenant.as_str())
        });
        let more = if self.records.len() > LOGGED_MAX { ", and others" } else { "" };
        let named = Vec::from_iter(named).join(", ");
        write!(f, "the new retention would delete {all} stored records ({named}{more})")
    }
}
