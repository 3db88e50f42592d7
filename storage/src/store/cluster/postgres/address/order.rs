//! Tries hosts, or the IP addresses of a host, until one works. The one that worked last is tried
//! first, and one whose try failed or was cancelled is tried last.
//!
//! The caller waits only a few seconds, perhaps less than `connect_timeout`. So a slow try goes on
//! while the next one starts, as in RFC 8305, section 5.

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;

use super::error::ConnectError;

/// How long a try runs before the next one starts.
const HEAD_START_MAX: Duration = Duration::from_secs(1);
/// All tries start within this time, however many there are.
const ALL_STARTED: Duration = Duration::from_secs(2);

/// The order of the next tries.
pub(super) struct Order<K> {
    keys: Mutex<Vec<K>>,
    /// Whether new keys get a random order.
    is_random: bool,
}

/// A running try. Its end, also by a cancellation, changes the order.
struct Try<'a, K: Copy + Eq> {
    order: &'a Mutex<Vec<K>>,
    key: K,
    has_worked: bool,
}

impl<K: Copy + Eq> Drop for Try<'_, K> {
    fn drop(&mut self) {
        let mut keys = self.order.lock();
        keys.retain(|key| *key != self.key);
        let position = if self.has_worked { 0 } else { keys.len() };
        keys.insert(position, self.key);
    }
}

impl<K: Copy + Eq + Hash> Order<K> {
    pub(super) fn new(is_random: bool) -> Order<K> {
        Order { keys: Mutex::new(Vec::new()), is_random }
    }

    /// Returns the first success, or the errors of all keys.
    pub(super) async fn first_success<T, F: Future<Output = Result<T, ConnectError>>>(
        &self,
        keys: Vec<K>,
        attempt: impl Fn(K) -> F,
    ) -> Result<T, ConnectError> {
        let mut waiting = self.arrange(keys).into_iter();
        let head_start = HEAD_START_MAX.min(ALL_STARTED / waiting.len().max(1) as u32);
        let (mut running, mut errors) = (FuturesUnordered::new(), Vec::new());
        loop {
            if let Some(key) = waiting.next() {
                running.push(self.note(key, attempt(key)));
            }
            let limit = if waiting.len() > 0 { head_start } else { Duration::MAX };
            match tokio::time::timeout(limit, running.next()).await {
                Ok(Some(Ok(success))) => return Ok(success),
                Ok(Some(Err(error))) => errors.push(error),
                Ok(None) => break,
                Err(_) => {}
            }
        }
        let joined = errors.into_iter().reduce(ConnectError::and);
        Err(joined.unwrap_or_else(|| ConnectError::temporary("the host has no address".into())))
    }

    async fn note<T>(
        &self,
        key: K,
        attempt: impl Future<Output = Result<T, ConnectError>>,
    ) -> Result<T, ConnectError> {
        let mut running = Try { order: &self.keys, key, has_worked: false };
        let outcome = attempt.await;
        running.has_worked = outcome.is_ok();
        drop(running);
        outcome
    }

    /// Forgets the keys that are gone, and appends the new ones.
    fn arrange(&self, mut current: Vec<K>) -> Vec<K> {
        if self.is_random {
            let random = RandomState::new();
            current.sort_by_key(|key| random.hash_one(key));
        }
        let mut keys = self.keys.lock();
        keys.retain(|key| current.contains(key));
        for key in current {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        keys.clone()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    /// Key 0 never answers, key 1 fails, and the others work.
    async fn attempt(key: u8) -> Result<u8, ConnectError> {
        match key {
            0 => std::future::pending().await,
            1 => Err(ConnectError::temporary("refused".into())),
            _ => Ok(key),
        }
    }

    #[tokio::test]
    async fn a_cancelled_or_failed_try_comes_last_and_a_success_first() {
        let order = Order::new(false);
        let at_once = || order.first_success(vec![0, 1, 2, 3], attempt).now_or_never();
        assert!(at_once().is_none());
        assert_eq!(at_once().unwrap().unwrap(), 2);
        assert_eq!(*order.keys.lock(), [2, 3, 0, 1]);
    }

    #[tokio::test]
    async fn a_silent_key_does_not_keep_the_next_from_its_try() {
        assert_eq!(Order::new(false).first_success(vec![0, 1, 2], attempt).await.unwrap(), 2);
    }

    #[test]
    fn a_random_order_can_start_with_any_key() {
        let starts = (0..200).map(|_| Order::new(true).arrange(vec![0, 1, 2])[0]);
        assert_eq!(starts.collect::<std::collections::BTreeSet<u8>>().len(), 3);
    }
}
