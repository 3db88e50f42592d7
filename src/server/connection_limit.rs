//! Limits the number of connections, in total and per client address. When the limit is reached,
//! the connection that has been idle longest is closed.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::idle::ConnectionActivity;
use super::limits::ServerLimits;

/// The unit of the limit per client: an IPv4 address, or an IPv6 network of 64 bits, because one
/// machine can have a whole network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Peer(IpAddr);

impl Peer {
    /// Returns the peer of an address.
    pub(crate) fn of(address: IpAddr) -> Peer {
        Peer(match address.to_canonical() {
            IpAddr::V6(address) => {
                let [a, b, c, d, ..] = address.segments();
                IpAddr::V6(Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0))
            }
            address => address,
        })
    }

    pub(crate) fn client_address(self) -> needle_ingest::ClientAddress {
        needle_ingest::ClientAddress(self.0)
    }
}

impl std::fmt::Display for Peer {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The connections of one listener.
#[derive(Debug)]
pub(super) struct ConnectionLimiter {
    connections_max: usize,
    per_peer_max: usize,
    table: Mutex<Table>,
    freed: Notify,
}

#[derive(Debug, Default)]
struct Table {
    next: u64,
    open: HashMap<u64, (Peer, Arc<ConnectionActivity>)>,
    of_peer: HashMap<Peer, usize>,
}

/// Why a connection was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionLimitError {
    /// All connections are busy.
    Full,
    /// All connections of this address are busy.
    PeerFull,
}

impl ConnectionLimiter {
    pub(super) fn new(limits: &ServerLimits) -> Arc<ConnectionLimiter> {
        Arc::new(ConnectionLimiter {
            connections_max: limits.connections_max,
            per_peer_max: limits.connections_per_peer_max,
            table: Mutex::default(),
            freed: Notify::new(),
        })
    }

    /// Acquires a slot for a connection. If there is none, closes the connection that has been idle
    /// longest. Also returns whether a connection was closed.
    pub(super) fn acquire(
        self: &Arc<ConnectionLimiter>,
        peer: Peer,
        activity: &Arc<ConnectionActivity>,
    ) -> Result<(ConnectionPermit, bool), ConnectionLimitError> {
        let mut table = self.table.lock();
        let mut evicted = false;
        if table.of_peer.get(&peer).copied().unwrap_or(0) >= self.per_peer_max {
            evicted = table.evict(|other| other == peer);
            if !evicted {
                return Err(ConnectionLimitError::PeerFull);
            }
        }
        if table.open.len() >= self.connections_max {
            evicted = table.evict(|_| true);
            if !evicted {
                return Err(ConnectionLimitError::Full);
            }
        }
        let number = table.next;
        table.next += 1;
        table.open.insert(number, (peer, Arc::clone(activity)));
        *table.of_peer.entry(peer).or_default() += 1;
        Ok((ConnectionPermit { limiter: Arc::clone(self), number }, evicted))
    }

    /// Closes the connection that has been idle longest. Returns false if all are busy.
    pub(super) fn evict(&self) -> bool {
        self.table.lock().evict(|_| true)
    }

    /// Waits until a connection ends.
    pub(super) async fn freed(&self) {
        self.freed.notified().await;
    }

    #[cfg(test)]
    fn open(&self) -> usize {
        self.table.lock().open.len()
    }
}

impl Table {
    fn evict(&mut self, may_go: impl Fn(Peer) -> bool) -> bool {
        let silent = self
            .open
            .iter()
            .filter(|(_, (peer, activity))| may_go(*peer) && !activity.is_working());
        let Some(number) =
            silent.min_by_key(|(_, (_, activity))| activity.last()).map(|(number, _)| *number)
        else {
            return false;
        };
        if let Some((_, activity)) = self.open.get(&number) {
            activity.evicted.cancel();
        }
        self.remove(number);
        true
    }

    fn remove(&mut self, number: u64) {
        let Some((peer, _)) = self.open.remove(&number) else { return };
        if let Some(count) = self.of_peer.get_mut(&peer) {
            *count -= 1;
            if *count == 0 {
                self.of_peer.remove(&peer);
            }
        }
    }
}

/// The slot of one connection. It is released when this is dropped.
#[derive(Debug)]
pub(super) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    number: u64,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.limiter.table.lock().remove(self.number);
        self.limiter.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::super::idle::RequestGuard;
    use super::*;
    use std::time::{Duration, Instant};

    fn limiter(all: usize, per_peer: usize) -> Arc<ConnectionLimiter> {
        ConnectionLimiter::new(&ServerLimits {
            connections_max: all,
            connections_per_peer_max: per_peer,
            ..ServerLimits::default()
        })
    }

    fn peer(last: u8) -> Peer {
        Peer::of(IpAddr::from([127, 0, 0, last]))
    }

    /// Opens connections of one peer with one second between them.
    fn opened(
        limiter: &Arc<ConnectionLimiter>,
        peer: Peer,
        count: u32,
        begin: Instant,
    ) -> Vec<(ConnectionPermit, Arc<ConnectionActivity>)> {
        let open = (0..count).map(|second| {
            let activity = ConnectionActivity::begin(begin);
            activity.touch(begin + Duration::from_secs(second.into()));
            (limiter.acquire(peer, &activity).unwrap().0, activity)
        });
        open.collect()
    }

    #[test]
    fn the_connection_that_was_idle_longest_is_evicted() {
        let (limiter, now) = (limiter(3, 3), Instant::now());
        let open = opened(&limiter, peer(1), 3, now);
        open[0].1.touch(now + Duration::from_secs(60));
        let (_slot, evicted) = limiter.acquire(peer(2), &ConnectionActivity::begin(now)).unwrap();
        assert!(
            evicted && open[1].1.evicted.is_cancelled(),
            "the first one was active most recently"
        );
        assert!(!open[0].1.evicted.is_cancelled() && !open[2].1.evicted.is_cancelled());
        assert_eq!(limiter.open(), 3);
    }

    #[test]
    fn a_peer_over_its_limit_evicts_only_its_own_connections() {
        let (limiter, now) = (limiter(10, 2), Instant::now());
        let (others, own) = (opened(&limiter, peer(1), 2, now), opened(&limiter, peer(2), 2, now));
        limiter.acquire(peer(2), &ConnectionActivity::begin(now)).unwrap();
        assert!(own[0].1.evicted.is_cancelled());
        assert!(others.iter().all(|(_, activity)| !activity.evicted.is_cancelled()));
    }

    #[test]
    fn busy_connections_stay_and_release_their_slot_when_they_end() {
        let (limiter, now) = (limiter(3, 2), Instant::now());
        let mut open = opened(&limiter, peer(1), 2, now);
        open.extend(opened(&limiter, peer(2), 1, now));
        let requests: Vec<RequestGuard> =
            open.iter().map(|(_, activity)| RequestGuard::begin(activity, now)).collect();
        assert_eq!(
            limiter.acquire(peer(1), &ConnectionActivity::begin(now)).err(),
            Some(ConnectionLimitError::PeerFull)
        );
        assert_eq!(
            limiter.acquire(peer(2), &ConnectionActivity::begin(now)).err(),
            Some(ConnectionLimitError::Full)
        );
        drop(requests);
        drop(open.pop());
        assert!(
            limiter
                .acquire(peer(2), &ConnectionActivity::begin(now))
                .is_ok_and(|(_, evicted)| !evicted)
        );
        drop(open);
        assert_eq!(limiter.open(), 0);
        assert!(limiter.table.lock().of_peer.is_empty());
    }

    #[test]
    fn an_ipv6_network_is_one_peer_and_ipv4_within_ipv6_is_ipv4() {
        let of = |text: &str| Peer::of(text.parse().unwrap());
        assert_eq!(of("2001:db8::1"), of("2001:db8::ffff:2"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        assert_eq!(of("::ffff:10.0.0.1"), of("10.0.0.1"));
    }
}
