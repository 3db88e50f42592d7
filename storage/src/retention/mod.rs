//! Defines how long records are kept.
//!
//! The sender of a log and its line may name different services. One name becomes the service, and
//! the other stays in the resource or an attribute. The longest retention of these names counts.

mod confirmation;
mod selection;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::model::{Signal, Tenant, UnixNanos};
use crate::predicate::Wildcard;

pub(crate) use confirmation::Confirmation;
pub(crate) use selection::AgeBand;

/// How long records are kept, by signal, tenant and service. The age of a record counts from its
/// own time, of a span from its start. Ask [`Retention::of_tenant`] when records expire.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Retention {
    /// Log records, in milliseconds; without it they never expire.
    pub logs_ms: Option<u64>,
    /// Spans, in milliseconds; without it they never expire.
    pub spans_ms: Option<u64>,
    /// Services with their own retention.
    pub services: Vec<ServiceRetention>,
    /// Tenants with their own retention. Released versions refuse a catalog with this member.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<TenantRetention>,
}

/// How long the records of one tenant are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TenantRetention {
    /// The tenant.
    pub tenant: RuleName,
    /// What differs from the general retention.
    pub own: Retention,
}

/// How long the records of one service are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceRetention {
    /// The service.
    pub service: RuleName,
    /// Its log records, in milliseconds; by default those of all services.
    pub logs_ms: Option<u64>,
    /// Its spans, in milliseconds; by default those of all services.
    pub spans_ms: Option<u64>,
}

/// The tenants or services that a rule applies to. A stored name with a star is exact, as it was
/// for the version that stored it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RuleName {
    /// One name.
    Exact(String),
    /// All names that match.
    Pattern(Wildcard),
}

/// The retention by which records expire. While a change waits for its confirmation, a record stays
/// until both the confirmed and the requested retention let it expire.
#[derive(Debug)]
pub(crate) struct RetentionInForce {
    /// The confirmed retention, and then the requested one if it differs.
    pub(crate) rules: Vec<Retention>,
    /// Set if an admin has confirmed the first of them.
    pub(crate) confirmation: Option<Confirmation>,
}

impl Retention {
    /// The retention of a service whose records never expire although others do.
    pub const FOREVER_MS: u64 = u64::MAX;

    /// The retention of one tenant. The first of these that is set counts: its rule for the
    /// service, the general rule for the service, its own duration, the general duration.
    pub fn of_tenant(&self, tenant: &Tenant) -> Cow<'_, Retention> {
        let matching = self.tenants.iter().filter(|it| it.tenant.matches(tenant.as_str()));
        let mut rules: Vec<&Retention> = matching.map(|it| &it.own).collect();
        if rules.is_empty() {
            return Cow::Borrowed(self);
        }
        rules.push(self);
        let mut services: Vec<ServiceRetention> = Vec::new();
        for mut later in rules.iter().flat_map(|it| &it.services).cloned() {
            // A duration that never applies would widen the bounds of `all`.
            for earlier in services.iter().filter(|it| it.service == later.service) {
                later.logs_ms.take_if(|_| earlier.logs_ms.is_some());
                later.spans_ms.take_if(|_| earlier.spans_ms.is_some());
            }
            services.push(later);
        }
        Cow::Owned(Retention {
            logs_ms: rules.iter().find_map(|it| it.logs_ms),
            spans_ms: rules.iter().find_map(|it| it.spans_ms),
            services,
            tenants: Vec::new(),
        })
    }

    /// How long records of a signal and service are kept, in milliseconds; `None`: they never
    /// expire. The first rule that matches and has a duration counts.
    pub fn kept_ms(&self, signal: Signal, service: &str) -> Option<u64> {
        let mut matching = self.services.iter().filter(|own| own.service.matches(service));
        let own = matching.find_map(|own| own.of(signal));
        own.or(self.of(signal)).filter(|kept| *kept != Retention::FOREVER_MS)
    }

    /// The durations after which some records of a signal expire, in milliseconds.
    pub(crate) fn durations_ms(&self, signal: Signal) -> impl Iterator<Item = u64> {
        self.all(signal).flatten().filter(|kept| *kept != Retention::FOREVER_MS)
    }

    /// When the first records with this time expire, whatever their tenant, signal and service.
    pub(crate) fn earliest_end(&self, time: UnixNanos) -> UnixNanos {
        let all = self.tenants.iter().map(|it| &it.own).chain([self]);
        let ends = all.flat_map(|it| Signal::ALL.map(|signal| it.end_of_any(signal, time)));
        ends.fold(UnixNanos::MAX, Ord::min)
    }

    /// When the last records of a signal with this time expire, whatever their service.
    fn end_of_all(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        let longest = self.all(signal).map(|kept| kept.unwrap_or(Retention::FOREVER_MS)).max();
        longest
            .filter(|kept| *kept != Retention::FOREVER_MS)
            .map_or(UnixNanos::MAX, |kept| later(time, kept))
    }

    /// When the first records of a signal with this time expire, whatever their service.
    fn end_of_any(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        self.durations_ms(signal).min().map_or(UnixNanos::MAX, |kept| later(time, kept))
    }

    /// A retention in which only those records of a tenant stay that a rule for it or for their
    /// service keeps for ever.
    fn only_for_ever(&self, tenant: &Tenant) -> Retention {
        let for_ever = |kept: u64| if kept == Retention::FOREVER_MS { kept } else { 0 };
        let without_general = Retention { logs_ms: None, spans_ms: None, ..self.clone() };
        let mut own = without_general.of_tenant(tenant).into_owned();
        for service in &mut own.services {
            service.logs_ms = service.logs_ms.map(for_ever);
            service.spans_ms = service.spans_ms.map(for_ever);
        }
        let [logs_ms, spans_ms] =
            Signal::ALL.map(|signal| Some(own.of(signal).map_or(0, for_ever)));
        Retention { logs_ms, spans_ms, services: own.services, tenants: Vec::new() }
    }

    /// Validates the retention.
    pub fn check(&self) -> Result<(), String> {
        let zero = |kept: Option<u64>| kept == Some(0);
        if zero(self.logs_ms) || zero(self.spans_ms) {
            return Err(
                "retention is 0: every record would be rejected; remove it to keep everything"
                    .to_owned(),
            );
        }
        for (at, TenantRetention { tenant, own }) in self.tenants.iter().enumerate() {
            own.check().map_err(|problem| format!("tenant {tenant}: {problem}"))?;
            if self.tenants[..at].iter().any(|other| other.tenant == *tenant) {
                return Err(format!(
                    "retention of tenant {tenant} is set twice: remove one of them"
                ));
            }
        }
        for (at, own) in self.services.iter().enumerate() {
            let name = &own.service;
            if *name == RuleName::default() {
                return Err(
                    "retention of a service has no name: set `service = \"...\"`".to_owned()
                );
            }
            if zero(own.logs_ms) || zero(own.spans_ms) {
                return Err(format!(
                    "retention of service {name} is 0: every record would be rejected; \
                     remove it to apply the general retention"
                ));
            }
            if self.services[..at].iter().any(|other| other.service == *name) {
                return Err(format!(
                    "retention of service {name} is set twice: remove one of them"
                ));
            }
        }
        Ok(())
    }

    fn of(&self, signal: Signal) -> Option<u64> {
        match signal {
            Signal::Logs => self.logs_ms,
            Signal::Spans => self.spans_ms,
        }
    }

    /// The retention of each service that has one, and of all others.
    fn all(&self, signal: Signal) -> impl Iterator<Item = Option<u64>> {
        self.services
            .iter()
            .filter_map(move |own| own.of(signal))
            .map(Some)
            .chain([self.of(signal)])
    }
}

impl RetentionInForce {
    /// The retention of one tenant.
    pub(crate) fn of_tenant(self: &Arc<Self>, tenant: &Tenant) -> Arc<RetentionInForce> {
        if self.rules.iter().all(|it| it.tenants.is_empty()) {
            return self.clone();
        }
        let rules = self.rules.iter().map(|it| it.of_tenant(tenant).into_owned()).collect();
        Arc::new(RetentionInForce { rules, confirmation: self.confirmation })
    }

    /// Keeps only those records of a tenant that a rule for it or their service keeps for ever.
    pub(crate) fn only_for_ever(&self, tenant: &Tenant) -> RetentionInForce {
        let rules = self.rules.iter().map(|it| it.only_for_ever(tenant)).collect();
        RetentionInForce { rules, confirmation: None }
    }

    /// A time at which all records of a signal with this time are expired.
    pub(crate) fn end_of_all(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        self.latest(|it| it.end_of_all(signal, time))
    }

    /// A time before which no record of a signal with this time expires.
    pub(crate) fn end_of_any(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        self.latest(|it| it.end_of_any(signal, time))
    }

    /// A time before which no record of any tenant with this time expires.
    pub(crate) fn earliest_end(&self, time: UnixNanos) -> UnixNanos {
        self.latest(|it| it.earliest_end(time))
    }

    fn latest(&self, end: impl Fn(&Retention) -> UnixNanos) -> UnixNanos {
        self.rules.iter().map(end).max().unwrap_or(UnixNanos::MAX)
    }
}

impl RuleName {
    /// Whether the rule applies to a name.
    pub fn matches(&self, name: &str) -> bool {
        match self {
            RuleName::Exact(own) => own == name,
            RuleName::Pattern(pattern) => pattern.matches(name),
        }
    }
}

impl Default for RuleName {
    fn default() -> RuleName {
        RuleName::Exact(String::new())
    }
}

impl From<&str> for RuleName {
    fn from(written: &str) -> RuleName {
        match written.contains('*') {
            true => RuleName::Pattern(Wildcard::new(written)),
            false => RuleName::Exact(written.to_owned()),
        }
    }
}

impl fmt::Display for RuleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RuleName::Exact(name) => f.write_str(name),
            RuleName::Pattern(pattern) => write!(f, "{pattern:?}"),
        }
    }
}

impl ServiceRetention {
    fn of(&self, signal: Signal) -> Option<u64> {
        match signal {
            Signal::Logs => self.logs_ms,
            Signal::Spans => self.spans_ms,
        }
    }
}

fn later(time: UnixNanos, ms: u64) -> UnixNanos {
    UnixNanos(time.0.saturating_add(ms.saturating_mul(1_000_000)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn retention() -> Retention {
        let audit =
            ServiceRetention { service: "audit".into(), logs_ms: Some(100), spans_ms: None };
        let chatty = ServiceRetention {
            service: "chatty".into(),
            logs_ms: Some(1),
            spans_ms: Some(Retention::FOREVER_MS),
        };
        Retention {
            logs_ms: Some(10),
            spans_ms: Some(5),
            services: vec![audit, chatty],
            tenants: Vec::new(),
        }
    }

    #[test]
    fn a_rule_for_a_service_comes_before_the_duration_of_a_tenant() {
        let (tenant, other) = (Tenant::new("acme").unwrap(), Tenant::default());
        let audit = ServiceRetention { service: "audit".into(), logs_ms: None, spans_ms: Some(2) };
        let logs_ms = Some(Retention::FOREVER_MS);
        let own = Retention { logs_ms, services: vec![audit], ..Retention::default() };
        let tenants = vec![TenantRetention { tenant: "acme".into(), own }];
        let all = Retention { tenants, ..retention() };
        let kept = |of: &Retention, service| Signal::ALL.map(|it| of.kept_ms(it, service));
        assert_eq!(kept(&all.of_tenant(&tenant), "web"), [None, Some(5)]);
        assert_eq!(kept(&all.of_tenant(&tenant), "audit"), [Some(100), Some(2)]);
        assert_eq!(kept(&all.of_tenant(&other), "web"), [Some(10), Some(5)]);
        assert_eq!(kept(&all.only_for_ever(&tenant), "web"), [None, Some(0)]);
        assert_eq!(kept(&all.only_for_ever(&tenant), "chatty"), [Some(0), None]);
    }

    #[test]
    fn a_service_without_its_own_retention_gets_the_general_one() {
        let kept = |signal, service| retention().kept_ms(signal, service);
        assert_eq!(
            [kept(Signal::Logs, "web"), kept(Signal::Logs, "audit"), kept(Signal::Logs, "chatty")],
            [Some(10), Some(100), Some(1)]
        );
        assert_eq!(
            [
                kept(Signal::Spans, "web"),
                kept(Signal::Spans, "audit"),
                kept(Signal::Spans, "chatty")
            ],
            [Some(5), Some(5), None]
        );
        assert_eq!(Retention::default().kept_ms(Signal::Logs, "web"), None);
    }

    #[test]
    fn the_first_and_the_last_expiry_of_a_time_are_known() {
        let at = |ms: u64| UnixNanos(7 + ms * 1_000_000);
        let (start, retention) = (UnixNanos(7), retention());
        assert_eq!(
            (retention.end_of_any(Signal::Logs, start), retention.end_of_all(Signal::Logs, start)),
            (at(1), at(100))
        );
        assert_eq!(
            (
                retention.end_of_any(Signal::Spans, start),
                retention.end_of_all(Signal::Spans, start)
            ),
            (at(5), UnixNanos::MAX)
        );
        let only_audit = Retention { logs_ms: None, ..retention };
        assert_eq!(
            (
                only_audit.end_of_any(Signal::Logs, start),
                only_audit.end_of_all(Signal::Logs, start)
            ),
            (at(1), UnixNanos::MAX)
        );
        assert_eq!(Retention::default().end_of_any(Signal::Logs, start), UnixNanos::MAX);
    }

    #[test]
    fn a_star_matches_services_and_tenants_unless_an_earlier_version_has_stored_it() {
        let rule = ServiceRetention { service: "audit-*".into(), logs_ms: Some(9), spans_ms: None };
        let own = Retention { services: vec![rule], ..Retention::default() };
        let tenants = vec![TenantRetention { tenant: "legal-*".into(), own }];
        let stored = serde_json::to_string(&Retention { tenants, ..retention() }).unwrap();
        let all: Retention = serde_json::from_str(&stored).unwrap();
        let kept = |tenant, service| {
            all.of_tenant(&Tenant::new(tenant).unwrap()).kept_ms(Signal::Logs, service)
        };
        assert_eq!(kept("legal-eu", "audit-api"), Some(9));
        assert_eq!([kept("legal-eu", "web"), kept("shop", "audit-api")], [Some(10); 2]);
        let earlier = r#"{"services":[{"service":"audit-*","logs_ms":1}]}"#;
        let earlier: Retention = serde_json::from_str(earlier).unwrap();
        assert_eq!(earlier.kept_ms(Signal::Logs, "audit-api"), None);
    }

    #[test]
    fn invalid_settings_are_reported() {
        assert_eq!(retention().check(), Ok(()));
        let service = |name: &str, logs_ms| ServiceRetention {
            service: name.into(),
            logs_ms,
            spans_ms: None,
        };
        for (services, says) in [
            (vec![service("", Some(1))], "no name"),
            (vec![service("a", Some(0))], "service a is 0"),
            (vec![service("a", Some(1)), service("a", Some(2))], "service a is set twice"),
        ] {
            let refused = Retention { services, ..Retention::default() }.check().unwrap_err();
            assert!(refused.contains(says), "{refused}");
        }
        assert!(Retention { spans_ms: Some(0), ..Retention::default() }.check().is_err());
    }
}
