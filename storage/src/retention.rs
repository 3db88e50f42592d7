//! Defines how long records are kept.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::model::{Signal, Tenant, UnixNanos};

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
    pub tenant: Tenant,
    /// What differs from the general retention.
    pub own: Retention,
}

/// How long the records of one service are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceRetention {
    /// Its exact name.
    pub service: String,
    /// Its log records, in milliseconds; by default those of all services.
    pub logs_ms: Option<u64>,
    /// Its spans, in milliseconds; by default those of all services.
    pub spans_ms: Option<u64>,
}

impl Retention {
    /// The retention of a service whose records never expire although others do.
    pub const FOREVER_MS: u64 = u64::MAX;

    /// The retention of one tenant. The first of these that is set counts: its rule for the
    /// service, the general rule for the service, its own duration, the general duration.
    pub fn of_tenant(&self, tenant: &Tenant) -> Cow<'_, Retention> {
        let Some(TenantRetention { own, .. }) = self.tenants.iter().find(|it| it.tenant == *tenant)
        else {
            return Cow::Borrowed(self);
        };
        let mut services = own.services.clone();
        for general in &self.services {
            match services.iter_mut().find(|it| it.service == general.service) {
                Some(it) => {
                    it.logs_ms = it.logs_ms.or(general.logs_ms);
                    it.spans_ms = it.spans_ms.or(general.spans_ms);
                }
                None => services.push(general.clone()),
            }
        }
        let (logs_ms, spans_ms) = (own.logs_ms.or(self.logs_ms), own.spans_ms.or(self.spans_ms));
        Cow::Owned(Retention { logs_ms, spans_ms, services, tenants: Vec::new() })
    }

    /// The same, to be kept.
    pub(crate) fn shared_for(self: &Arc<Retention>, tenant: &Tenant) -> Arc<Retention> {
        match self.of_tenant(tenant) {
            Cow::Borrowed(_) => self.clone(),
            Cow::Owned(own) => Arc::new(own),
        }
    }

    /// When the first records with this time expire, whatever their tenant, signal and service.
    pub(crate) fn earliest_end(&self, time: UnixNanos) -> UnixNanos {
        let all = self.tenants.iter().map(|it| &it.own).chain([self]);
        let ends = all.flat_map(|it| Signal::ALL.map(|signal| it.end_of_any(signal, time)));
        ends.fold(UnixNanos::MAX, Ord::min)
    }

    /// How long records of a signal and service are kept, in milliseconds; `None`: they never
    /// expire.
    pub fn kept_ms(&self, signal: Signal, service: &str) -> Option<u64> {
        let own =
            self.services.iter().find(|own| own.service == service).and_then(|own| own.of(signal));
        own.or(self.of(signal)).filter(|kept| *kept != Retention::FOREVER_MS)
    }

    /// When a record expires.
    pub(crate) fn end(&self, signal: Signal, service: &str, time: UnixNanos) -> UnixNanos {
        self.kept_ms(signal, service).map_or(UnixNanos::MAX, |kept| later(time, kept))
    }

    /// When the last records of a signal with this time expire, whatever their service.
    pub(crate) fn end_of_all(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        let longest = self.all(signal).map(|kept| kept.unwrap_or(Retention::FOREVER_MS)).max();
        longest
            .filter(|kept| *kept != Retention::FOREVER_MS)
            .map_or(UnixNanos::MAX, |kept| later(time, kept))
    }

    /// When the first records of a signal with this time expire, whatever their service.
    pub(crate) fn end_of_any(&self, signal: Signal, time: UnixNanos) -> UnixNanos {
        let shortest =
            self.all(signal).flatten().min().filter(|kept| *kept != Retention::FOREVER_MS);
        shortest.map_or(UnixNanos::MAX, |kept| later(time, kept))
    }

    /// Whether some records expire earlier than with the other retention.
    pub(crate) fn is_shorter_than(&self, other: &Retention) -> bool {
        let mut tenants = self.tenants.iter().chain(&other.tenants).map(|it| &it.tenant);
        self.has_shorter_service(other)
            || tenants.any(|it| self.of_tenant(it).has_shorter_service(&other.of_tenant(it)))
    }

    fn has_shorter_service(&self, other: &Retention) -> bool {
        let services = self.services.iter().chain(&other.services).map(|own| own.service.as_str());
        // No service has an empty name: it represents all services without their own retention.
        services.chain([""]).any(|service| {
            let kept = |retention: &Retention, signal| {
                retention.kept_ms(signal, service).unwrap_or(Retention::FOREVER_MS)
            };
            Signal::ALL.into_iter().any(|signal| kept(self, signal) < kept(other, signal))
        })
    }

    /// A retention in which only those records of a tenant stay that a rule for it or for their
    /// service keeps for ever.
    pub(crate) fn only_for_ever(&self, tenant: &Tenant) -> Retention {
        let for_ever = |kept: u64| if kept == Retention::FOREVER_MS { kept } else { 0 };
        let mut services = self.of_tenant(tenant).services.clone();
        for own in &mut services {
            (own.logs_ms, own.spans_ms) = (own.logs_ms.map(for_ever), own.spans_ms.map(for_ever));
        }
        let own = self.tenants.iter().find(|it| it.tenant == *tenant);
        let [logs_ms, spans_ms] = Signal::ALL
            .map(|signal| Some(own.and_then(|it| it.own.of(signal)).map_or(0, for_ever)));
        Retention { logs_ms, spans_ms, services, tenants: Vec::new() }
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
            let name = tenant.as_str();
            own.check().map_err(|problem| format!("tenant {name}: {problem}"))?;
            if self.tenants[..at].iter().any(|other| other.tenant == *tenant) {
                return Err(format!("retention of tenant {name} is set twice: remove one of them"));
            }
        }
        for (at, own) in self.services.iter().enumerate() {
            let name = &own.service;
            if name.is_empty() {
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
            ServiceRetention { service: "audit".to_owned(), logs_ms: Some(100), spans_ms: None };
        let chatty = ServiceRetention {
            service: "chatty".to_owned(),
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
        let tenants = vec![TenantRetention { tenant: tenant.clone(), own }];
        let all = Retention { tenants, ..retention() };
        let kept = |of: &Retention, service| Signal::ALL.map(|it| of.kept_ms(it, service));
        assert_eq!(kept(&all.of_tenant(&tenant), "web"), [None, Some(5)]);
        assert_eq!(kept(&all.of_tenant(&tenant), "audit"), [Some(100), Some(2)]);
        assert_eq!(kept(&all.of_tenant(&other), "web"), [Some(10), Some(5)]);
        assert_eq!(kept(&all.only_for_ever(&tenant), "web"), [None, Some(0)]);
        assert_eq!(kept(&all.only_for_ever(&tenant), "chatty"), [Some(0), None]);
        assert!(all.is_shorter_than(&retention()) && retention().is_shorter_than(&all));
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
    fn a_retention_is_shorter_if_any_service_has_less() {
        let same = retention();
        assert!(
            !same.is_shorter_than(&same)
                && same.is_shorter_than(&Retention::default())
                && !Retention::default().is_shorter_than(&same)
        );
        let mut longer = retention();
        longer.services[0].logs_ms = Some(Retention::FOREVER_MS);
        assert!(!longer.is_shorter_than(&same) && same.is_shorter_than(&longer));
        let without_its_own = Retention { services: Vec::new(), ..retention() };
        assert!(without_its_own.is_shorter_than(&same), "audit had more");
        assert!(same.is_shorter_than(&without_its_own), "chatty had more");
    }

    #[test]
    fn invalid_settings_are_reported() {
        assert_eq!(retention().check(), Ok(()));
        let service = |name: &str, logs_ms| ServiceRetention {
            service: name.to_owned(),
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
