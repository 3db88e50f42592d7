//! Limits what one tenant can use of the resources that all tenants share: a part of the bytes in
//! flight, so that others always get some, and optionally a number of bytes per second.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use needle_storage::model::Tenant;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::IngestError;
use crate::settings::IngestSettings;

/// Bytes per permit of a semaphore. Permits are counted in 32 bits.
const UNIT_BYTES: usize = 1024;
/// An idle tenant may send this much of its rate at once, because exporters collect records for
/// seconds and send them together.
const BURST: Duration = Duration::from_secs(10);

/// The limits and usage of all tenants. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct TenantLimits {
    in_flight: ByteSemaphore,
    tenant_bytes_max: usize,
    bytes_per_second_max: u64,
    is_rate_lifted: Arc<AtomicBool>,
    /// Its one permit lets a stream buffer a message beyond the bytes in flight.
    pub(crate) overdraft: Arc<Semaphore>,
    /// The usage by tenant. It has at most as many entries as there are tenants with tokens.
    tenants: Arc<Mutex<HashMap<Tenant, TenantUsage>>>,
}

/// Limits the bytes in flight.
#[derive(Clone, Debug)]
struct ByteSemaphore {
    semaphore: Arc<Semaphore>,
    bytes_max: usize,
}

impl ByteSemaphore {
    fn of(bytes_max: usize) -> ByteSemaphore {
        let units = bytes_max / UNIT_BYTES;
        ByteSemaphore {
            semaphore: Arc::new(Semaphore::new(
                units.min(u32::MAX as usize).min(Semaphore::MAX_PERMITS),
            )),
            bytes_max,
        }
    }

    fn try_acquire(&self, units: u32) -> Option<OwnedSemaphorePermit> {
        self.semaphore.clone().try_acquire_many_owned(units).ok()
    }
}

#[derive(Debug)]
struct TenantUsage {
    in_flight: ByteSemaphore,
    /// The time at which everything that the tenant sent is within its rate. It is in the future if
    /// the tenant sent more than its rate allows.
    within_rate_at: Instant,
}

impl TenantLimits {
    pub(crate) fn of(settings: &IngestSettings) -> TenantLimits {
        let all = settings.in_flight_bytes_max;
        TenantLimits {
            in_flight: ByteSemaphore::of(all),
            // The compressed and decompressed body of the largest request must fit.
            tenant_bytes_max: (all / 4 * 3).max(2 * settings.request_bytes_max).min(all),
            bytes_per_second_max: settings.tenant_bytes_per_second_max,
            is_rate_lifted: Arc::default(),
            overdraft: Arc::new(Semaphore::new(1)),
            tenants: Arc::default(),
        }
    }

    /// Accepts a request before its body is read, unless its tenant exceeds the rate limit.
    pub(crate) fn reserve(&self, tenant: &Tenant) -> Result<ByteReservation, IngestError> {
        let is_lifted = self.is_rate_lifted.load(Ordering::Relaxed);
        self.with(tenant, |usage| {
            let early = usage.within_rate_at.saturating_duration_since(Instant::now());
            match early.checked_sub(BURST).filter(|wait| !wait.is_zero() && !is_lifted) {
                Some(wait) => Err(IngestError::TenantRate {
                    limit: self.bytes_per_second_max,
                    wait_seconds: wait.as_secs(),
                }),
                None => Ok(()),
            }
        })?;
        Ok(self.empty_reservation(tenant))
    }

    pub(crate) fn lift_rate(&self) {
        self.is_rate_lifted.store(true, Ordering::Relaxed);
    }

    /// A reservation without bytes, whatever the rate of the tenant is.
    pub(crate) fn empty_reservation(&self, tenant: &Tenant) -> ByteReservation {
        let own = self.with(tenant, |usage| usage.in_flight.clone());
        ByteReservation { all: self.in_flight.clone(), own, held: None, units: 0 }
    }

    /// Charges the bytes of a received request. If they exceed the rate, the tenant has to wait
    /// before its next request.
    pub(crate) fn charge(&self, tenant: &Tenant, bytes: usize) {
        if self.bytes_per_second_max > 0 {
            let takes = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second_max as f64);
            self.with(tenant, |usage| {
                usage.within_rate_at = usage.within_rate_at.max(Instant::now()) + takes;
            });
        }
    }

    fn with<T>(&self, tenant: &Tenant, work: impl FnOnce(&mut TenantUsage) -> T) -> T {
        let mut tenants = self.tenants.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(usage) = tenants.get_mut(tenant) {
            return work(usage);
        }
        let usage = TenantUsage {
            in_flight: ByteSemaphore::of(self.tenant_bytes_max),
            within_rate_at: Instant::now(),
        };
        work(tenants.entry(tenant.clone()).or_insert(usage))
    }
}

/// The bytes in flight of one request. They are released when it is dropped.
#[derive(Debug)]
pub(crate) struct ByteReservation {
    all: ByteSemaphore,
    own: ByteSemaphore,
    held: Option<[OwnedSemaphorePermit; 2]>,
    units: usize,
}

impl ByteReservation {
    /// Releases all but `bytes`.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        let freed = self.units.saturating_sub(bytes.div_ceil(UNIT_BYTES));
        self.held.iter_mut().flatten().for_each(|permit| drop(permit.split(freed)));
        self.units -= freed;
    }

    /// Like `grow`, for those that wait while they hold bytes. It leaves half of all bytes free.
    pub(crate) fn grow_within_half(&mut self, bytes: usize) -> Result<(), IngestError> {
        let more = bytes.saturating_sub(self.units * UNIT_BYTES);
        let free = self.all.semaphore.available_permits() * UNIT_BYTES;
        if more > 0 && free < more + self.all.bytes_max / 2 {
            return Err(IngestError::Busy { whose: "", limit: self.all.bytes_max });
        }
        self.grow(bytes)
    }

    /// Reserves `bytes` in total. It never waits, because a waiting request would hold bytes that
    /// others are waiting for.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), IngestError> {
        let units = bytes.div_ceil(UNIT_BYTES);
        if units <= self.units {
            return Ok(());
        }
        let acquire = |bytes: &ByteSemaphore, whose: &'static str| {
            let permit =
                u32::try_from(units - self.units).ok().and_then(|more| bytes.try_acquire(more));
            permit.ok_or(IngestError::Busy { whose, limit: bytes.bytes_max })
        };
        let [all, own] = [acquire(&self.all, "")?, acquire(&self.own, " of this tenant")?];
        match &mut self.held {
            Some([all_held, own_held]) => {
                all_held.merge(all);
                own_held.merge(own);
            }
            None => self.held = Some([all, own]),
        }
        self.units = units;
        Ok(())
    }

    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.units * UNIT_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tenant(name: &str) -> Tenant {
        Tenant::new(name).expect("a name")
    }

    #[test]
    fn one_tenant_cannot_use_all_bytes_in_flight() {
        let settings = IngestSettings {
            request_bytes_max: 1 << 10,
            in_flight_bytes_max: 8 << 10,
            ..IngestSettings::default()
        };
        let limits = TenantLimits::of(&settings);
        let mut flood = limits.reserve(&tenant("flood")).unwrap();
        flood.grow(6 << 10).unwrap();
        let mut more = limits.reserve(&tenant("flood")).unwrap();
        let refused = more.grow(1).unwrap_err().to_string();
        assert_eq!(refused, "too many bytes in flight of this tenant (limit 6144): retry later");
        let mut other = limits.reserve(&tenant("other")).unwrap();
        other.grow(2 << 10).unwrap();
        let refused = limits.reserve(&tenant("third")).unwrap().grow(1).unwrap_err().to_string();
        assert_eq!(refused, "too many bytes in flight (limit 8192): retry later");
        drop(flood);
        more.grow(6 << 10).unwrap();
    }

    #[test]
    fn a_tenant_over_its_rate_has_to_wait_until_it_is_within_the_rate() {
        let settings =
            IngestSettings { tenant_bytes_per_second_max: 1_000_000, ..IngestSettings::default() };
        let limits = TenantLimits::of(&settings);
        limits.charge(&tenant("a"), 9_000_000);
        assert!(limits.reserve(&tenant("a")).is_ok(), "an idle tenant may send a burst");
        limits.charge(&tenant("a"), 61_000_000);
        let refused = limits.reserve(&tenant("a")).unwrap_err();
        let IngestError::TenantRate { limit: 1_000_000, wait_seconds } = refused else {
            panic!("{refused}")
        };
        assert!((50..=60).contains(&wait_seconds), "{wait_seconds}");
        assert!(limits.reserve(&tenant("b")).is_ok(), "other tenants are not limited");
    }

    #[test]
    fn without_a_rate_limit_nothing_is_rejected() {
        let limits = TenantLimits::of(&IngestSettings::default());
        limits.charge(&tenant("a"), usize::MAX);
        assert!(limits.reserve(&tenant("a")).is_ok());
    }
}
