//! Shares the places and the memory for queries among the tenants.
//!
//! A query needs a *place* to run, and a place comes with a little memory. The query takes more
//! from the budget while it runs. If the budget has none, the query ends, waits for a *grant* of
//! the size that it lacked, and begins again. A waiting query holds nothing, so no two wait for
//! each other.
//!
//! One tenant gets at most three quarters of the places and of the memory. The last eighth of both
//! is for tenants that run no other query. The next query to run is
//! the oldest of the tenant that runs the fewest.
//!
//! A query may pass one that waits for the memory of its tenant, but only with memory that the
//! waiting one does not need. So a board refreshes while two long queries run one after the other.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use needle_storage::model::Tenant;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::oneshot;

/// The places and the memory of all queries.
#[derive(Debug)]
pub(super) struct Budget {
    limits: Usage,
    state: Mutex<State>,
    gauges: BudgetGauges,
}

/// What a budget reports.
#[derive(Clone, Debug, Default)]
pub(super) struct BudgetGauges {
    pub(super) waiting: Gauge,
    pub(super) bytes: Gauge,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Usage {
    places: usize,
    bytes: usize,
}

#[derive(Debug, Default)]
struct State {
    all: Usage,
    /// The work for tails and for other nodes has no tenant.
    tenants: HashMap<Option<Tenant>, Usage>,
    /// The tenant and the bytes of each query that holds memory.
    holders: BTreeMap<Ticket, (Option<Tenant>, usize)>,
    waiting: Vec<Waiter>,
    last_ticket: u64,
}

/// The position of a query in the order of arrival. It stays when the query begins again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(u64);

#[derive(Debug)]
struct Waiter {
    ticket: Ticket,
    tenant: Option<Tenant>,
    bytes: usize,
    admit: oneshot::Sender<Grant>,
}

/// A place and memory, until this is dropped.
#[derive(Debug)]
pub(super) struct Grant {
    budget: Arc<Budget>,
    ticket: Ticket,
    tenant: Option<Tenant>,
    held: Usage,
}

impl Budget {
    pub(super) fn new(places: usize, bytes: usize, gauges: BudgetGauges) -> Arc<Budget> {
        Arc::new(Budget { limits: Usage { places, bytes }, state: Mutex::default(), gauges })
    }

    /// The memory that comes with a place.
    pub(super) fn place_bytes(&self) -> usize {
        self.limits.bytes / 8 / self.limits.places
    }

    /// The most that one tenant, and so one query, may have.
    pub(super) fn tenant_bytes_max(&self) -> usize {
        self.tenant_limits().bytes
    }

    /// Whether a query waits for memory.
    pub(super) fn is_memory_awaited(&self) -> bool {
        self.state.lock().waiting.iter().any(|waiter| waiter.bytes > 0)
    }

    /// The ticket of a query that arrives now.
    pub(super) fn ticket(&self) -> Ticket {
        let mut state = self.state.lock();
        state.last_ticket += 1;
        Ticket(state.last_ticket)
    }

    /// Waits for a place with so many bytes, or with as many as a tenant may have.
    pub(super) async fn admit(
        self: &Arc<Self>,
        ticket: Ticket,
        tenant: &Tenant,
        bytes: usize,
    ) -> Grant {
        /// A query that leaves the queue may have held up others.
        struct Leaving<'b>(&'b Arc<Budget>);
        impl Drop for Leaving<'_> {
            fn drop(&mut self) {
                self.0.update(|_| ());
            }
        }
        let _leaving = Leaving(self);
        let (admit, admitted) = oneshot::channel();
        let bytes = bytes.min(self.tenant_bytes_max());
        self.update(|state| {
            state.waiting.push(Waiter { ticket, tenant: Some(tenant.clone()), bytes, admit });
        });
        admitted.await.expect("the budget keeps a waiter until it is admitted")
    }

    /// A grant of nothing, for work that has no place. It grows ahead of the queries that wait.
    pub(super) fn without_place(self: &Arc<Self>) -> Grant {
        Grant { budget: self.clone(), ticket: Ticket(0), tenant: None, held: Usage::default() }
    }

    fn tenant_limits(&self) -> Usage {
        Usage { places: (self.limits.places * 3 / 4).max(1), bytes: self.limits.bytes / 4 * 3 }
    }

    /// What all tenants together may have, so that a query of a tenant with so many others runs.
    fn limits_beside(&self, other_queries: usize) -> Usage {
        let Usage { places, bytes } = self.limits;
        if other_queries == 0 {
            self.limits
        } else {
            Usage { places: places - places / 8, bytes: bytes - bytes / 8 }
        }
    }

    /// Changes the state, and admits the queries that can run then.
    fn update<T>(self: &Arc<Self>, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        state.waiting.retain(|waiter| !waiter.admit.is_closed());
        let mut admitted = Vec::new();
        while let Some(next) = self.next_to_run(&mut state) {
            let Waiter { ticket, tenant, bytes, admit } = state.waiting.remove(next);
            let held = Usage { places: 1, bytes };
            state.replace(ticket, tenant.as_ref(), Usage::default(), held);
            admitted.push((admit, Grant { budget: self.clone(), ticket, tenant, held }));
        }
        self.gauges.waiting.set(state.waiting.len() as i64);
        self.gauges.bytes.set(state.all.bytes as i64);
        drop(state);
        // The grant of a client that has just left is dropped here, which takes the lock.
        admitted.into_iter().for_each(|(admit, grant)| drop(admit.send(grant)));
        result
    }

    /// Whether a query would delay an earlier one of its tenant by taking `more` bytes.
    fn delays_earlier(
        &self,
        state: &State,
        ticket: Ticket,
        tenant: &Option<Tenant>,
        more: usize,
    ) -> bool {
        let own = state.tenants.get(tenant).copied().unwrap_or_default();
        let is_earlier = |it: &&Waiter| it.bytes > 0 && it.ticket < ticket && it.tenant == *tenant;
        state.waiting.iter().filter(is_earlier).any(|earlier| {
            let room = self.tenant_bytes_max() - earlier.bytes;
            let waits_for_other_tenants = own.bytes <= room;
            waits_for_other_tenants || state.bytes_after(earlier) + more > room
        })
    }

    /// The position of the waiter to admit.
    fn next_to_run(&self, state: &mut State) -> Option<usize> {
        if state.all.places >= self.limits.places {
            return None;
        }
        let all = state.all;
        let tenants = &state.tenants;
        let usage = |waiter: &Waiter| tenants.get(&waiter.tenant).copied().unwrap_or_default();
        state.waiting.sort_by_cached_key(|waiter| (usage(waiter).places, waiter.ticket));
        let limits = self.tenant_limits();
        let mut is_memory_awaited = false;
        for (position, waiter) in state.waiting.iter().enumerate() {
            let own = usage(waiter);
            let of_all = self.limits_beside(own.places);
            if own.places >= limits.places || all.places >= of_all.places {
                continue;
            }
            if waiter.bytes == 0 {
                return Some(position);
            }
            if own.bytes + waiter.bytes > limits.bytes
                || self.delays_earlier(state, waiter.ticket, &waiter.tenant, waiter.bytes)
            {
                continue;
            }
            is_memory_awaited |= all.bytes + waiter.bytes > of_all.bytes;
            if !is_memory_awaited {
                return Some(position);
            }
        }
        None
    }
}

impl State {
    /// The memory of the queries of its tenant that have arrived after a waiter.
    fn bytes_after(&self, waiter: &Waiter) -> usize {
        let later = self.holders.range(waiter.ticket..).map(|(_, holder)| holder);
        later.filter(|(tenant, _)| *tenant == waiter.tenant).map(|(_, bytes)| bytes).sum()
    }

    /// Counts that a query holds something else than before.
    fn replace(&mut self, ticket: Ticket, tenant: Option<&Tenant>, before: Usage, after: Usage) {
        let (_, bytes) = self.holders.entry(ticket).or_insert_with(|| (tenant.cloned(), 0));
        *bytes = *bytes + after.bytes - before.bytes;
        if *bytes == 0 {
            self.holders.remove(&ticket);
        }
        let own = self.tenants.entry(tenant.cloned()).or_default();
        for usage in [&mut self.all, &mut *own] {
            usage.places = usage.places + after.places - before.places;
            usage.bytes = usage.bytes + after.bytes - before.bytes;
        }
        if *own == Usage::default() {
            self.tenants.remove(&tenant.cloned());
        }
    }
}

impl Grant {
    pub(super) fn bytes(&self) -> usize {
        self.held.bytes
    }

    /// Grows to so many bytes if they are free, and if that delays no earlier query of its tenant.
    pub(super) fn try_grow_to(&mut self, bytes: usize) -> bool {
        let Grant { budget, ticket, tenant, held } = self;
        let more = bytes.saturating_sub(held.bytes);
        budget.update(|state| {
            let own = state.tenants.get(tenant).copied().unwrap_or_default();
            let of_all = budget.limits_beside(own.places - held.places);
            let is_free = state.all.bytes + more <= of_all.bytes
                && own.bytes + more <= budget.tenant_bytes_max()
                && !budget.delays_earlier(state, *ticket, tenant, more);
            if is_free {
                let grown = Usage { bytes: held.bytes + more, ..*held };
                state.replace(*ticket, tenant.as_ref(), std::mem::replace(held, grown), grown);
            }
            is_free
        })
    }

    /// Gives back the bytes above so many.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        self.keep(Usage { bytes: bytes.min(self.held.bytes), ..self.held });
    }

    /// Gives back the place, and the bytes above so many.
    pub(super) fn leave_place(&mut self, bytes: usize) {
        self.keep(Usage { places: 0, bytes: bytes.min(self.held.bytes) });
    }

    fn keep(&mut self, kept: Usage) {
        let before = std::mem::replace(&mut self.held, kept);
        if before != kept {
            self.budget
                .update(|state| state.replace(self.ticket, self.tenant.as_ref(), before, kept));
        }
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        self.keep(Usage::default());
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use futures::future::BoxFuture;

    use super::*;

    /// A query that has entered the queue, and its grant if it got one at once.
    fn ask(
        budget: &Arc<Budget>,
        tenant: &str,
        bytes: usize,
    ) -> Result<Grant, BoxFuture<'static, Grant>> {
        let budget = budget.clone();
        let tenant = Tenant::new(tenant).unwrap();
        let mut admission =
            async move { budget.admit(budget.ticket(), &tenant, bytes).await }.boxed();
        (&mut admission).now_or_never().ok_or(admission)
    }

    #[test]
    fn a_tenant_leaves_places_to_others_and_comes_after_those_that_run_less() {
        let budget = Budget::new(4, 100, BudgetGauges::default());
        let mut busy = Vec::from_iter((0..3).map(|_| ask(&budget, "busy", 0).ok().unwrap()));
        let mut fourth = ask(&budget, "busy", 0).unwrap_err();
        let _second = ask(&budget, "second", 0).ok().unwrap();
        let mut third = ask(&budget, "third", 0).unwrap_err();
        busy.pop();
        let third = (&mut third).now_or_never().unwrap();
        assert!((&mut fourth).now_or_never().is_none());
        drop(third);
        assert!(fourth.now_or_never().is_some());
    }

    #[test]
    fn two_busy_tenants_leave_a_place_and_memory_to_a_third() {
        let budget = Budget::new(16, 1_600, BudgetGauges::default());
        let run = |name: &str| {
            let tenant = Tenant::new(name).unwrap();
            let mut grant = budget.admit(budget.ticket(), &tenant, 0).now_or_never()?;
            grant.try_grow_to(150);
            Some(grant)
        };
        let busy = Vec::from_iter(["a", "b"].repeat(20).into_iter().filter_map(run));
        assert_eq!(busy.len(), 14);
        assert_eq!(run("c").unwrap().bytes(), 150);
    }

    #[test]
    fn small_queries_pass_a_large_one_and_do_not_delay_it() {
        let budget = Budget::new(16, 100, BudgetGauges::default());
        let running = ask(&budget, "shop", 40).ok().unwrap();
        let large = ask(&budget, "shop", 50).unwrap_err();
        let first = ask(&budget, "shop", 10).ok().unwrap();
        let mut second = ask(&budget, "shop", 0).ok().unwrap();
        assert!(second.try_grow_to(15) && !second.try_grow_to(16));
        let third = ask(&budget, "shop", 10).unwrap_err();
        drop(first);
        let third = third.now_or_never().unwrap();
        drop(running);
        assert_eq!(large.now_or_never().map(|grant| grant.bytes()), Some(50));
        drop((second, third));
        assert!(budget.state.lock().holders.is_empty());
    }

    #[test]
    fn a_query_that_waits_for_memory_is_not_passed_with_the_memory_that_it_needs() {
        let budget = Budget::new(8, 100, BudgetGauges::default());
        let mut first = ask(&budget, "shop", 50).ok().unwrap();
        let large = ask(&budget, "shop", 70).unwrap_err();
        let mut small = ask(&budget, "shop", 10).unwrap_err();
        let mut later = ask(&budget, "shop", 0).ok().unwrap();
        assert!(!later.try_grow_to(6) && !first.try_grow_to(76) && first.try_grow_to(65));
        let other = ask(&budget, "other", 10).ok().unwrap();
        assert!((&mut small).now_or_never().is_none());
        drop(large);
        assert_eq!(small.now_or_never().map(|grant| grant.bytes()), Some(10));
        drop((first, later, other));
        assert_eq!(budget.state.lock().all, Usage::default());
    }
}
