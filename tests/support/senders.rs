//! Sends batches to a server that is killed and restarted, until each of them has a response.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use serde_json::Value;

use crate::harness::{let_pass, poll, try_get, try_post};
use crate::oracle::{Answer, Batch, FoundRecord};
use crate::random::Random;

/// The address of the server, and the number of its restarts.
#[derive(Default)]
pub struct Address {
    current: Mutex<(u64, Whereabouts)>,
    changed: Condvar,
}

#[derive(Default)]
enum Whereabouts {
    #[default]
    Dead,
    At(String),
    /// The server will not be restarted.
    Gone,
}

impl Address {
    /// Sets the address, or `None` while the server is not running.
    pub fn set(&self, url: Option<String>) {
        self.change(url.map_or(Whereabouts::Dead, Whereabouts::At));
    }

    fn change(&self, to: Whereabouts) {
        let mut current = self.current.lock().unwrap();
        *current = (current.0 + 1, to);
        self.changed.notify_all();
    }

    /// Waits for the server after the one that did not respond. Returns `None` if there will be
    /// none.
    pub fn after(&self, dead: u64) -> Option<(u64, String)> {
        let mut current = self.current.lock().unwrap();
        loop {
            match &*current {
                (_, Whereabouts::Gone) => return None,
                (number, Whereabouts::At(url)) if *number > dead => {
                    return Some((*number, url.clone()));
                }
                _ => current = self.changed.wait(current).unwrap(),
            }
        }
    }
}

/// The state that the clients share with the test.
#[derive(Default)]
pub struct Round {
    pub address: Address,
    pub acknowledged: AtomicU64,
    pub stop: AtomicBool,
    /// Whether the clients send small batches with pauses, which leaves less to merge and to check.
    pub is_light: bool,
}

/// Ends the clients when the test ends, even by a failed assertion. Otherwise they would wait
/// forever.
pub struct GoneOnDrop<'a>(pub &'a Round);

impl Drop for GoneOnDrop<'_> {
    fn drop(&mut self) {
        self.0.stop.store(true, Ordering::Relaxed);
        self.0.address.change(Whereabouts::Gone);
    }
}

impl Round {
    /// Sends one batch after the other until the end of the round, and retries each until it has a
    /// response. Returns the state of all batches.
    pub fn send(&self, producers: u64, mut random: Random) -> Vec<Batch> {
        let mut batches: Vec<Batch> = Vec::new();
        let mut dead = 0;
        while !self.stop.load(Ordering::Relaxed) {
            let is_repetition = !batches.is_empty() && random.happens(0.1);
            if !is_repetition {
                let records = random.between(1, if self.is_light { 12 } else { 60 });
                let first = random.below(1_000);
                let producer = producers + batches.len() as u64;
                batches.push(Batch {
                    producer,
                    first,
                    records,
                    answer: Answer::Unknown,
                    deletion: Answer::No,
                });
            }
            let at = if is_repetition {
                random.below(batches.len() as u64) as usize
            } else {
                batches.len() - 1
            };
            let body = batches[at].body();
            loop {
                let Some((number, url)) = self.address.after(dead) else { return batches };
                let sent = try_post(
                    &format!("{url}/api/v1/logs"),
                    &[("content-type", "application/x-ndjson")],
                    &body,
                );
                match sent.map(|answer| answer.status) {
                    Ok(200) => break,
                    // Rejected with a retry hint: the server is running.
                    Ok(429 | 503) => std::thread::park_timeout(Duration::from_millis(5)),
                    Ok(status) => panic!("unexpected status {status} for a batch"),
                    Err(_) => dead = number,
                }
            }
            batches[at].answer = Answer::Yes;
            self.acknowledged.fetch_add(1, Ordering::Relaxed);
            if self.is_light {
                let_pass(Duration::from_millis(random.below(80)));
            }
        }
        batches
    }

    /// Requests flushes and merges, so that kills interrupt them.
    pub fn press(&self) {
        let mut dead = 0;
        while !self.stop.load(Ordering::Relaxed) {
            let Some((number, url)) = self.address.after(dead) else { return };
            if try_post(&format!("{url}/api/v1/admin/flush?merge=true"), &[], b"").is_err() {
                dead = number;
            }
        }
    }
}

/// Waits until the server at `url` has replayed its log, so that responses are complete.
pub fn wait_replayed(url: &str) {
    poll("the end of the replay", || {
        let readiness = try_get(&format!("{url}/readyz"), &[]).expect("an answer over HTTP").json();
        readiness["partial"].is_null().then_some(())
    });
}

/// Converts a record from a response of the API.
pub fn found_record(record: &Value) -> FoundRecord<'_> {
    FoundRecord {
        service: record["service"].as_str().unwrap_or_default(),
        message: record["body"].as_str().unwrap_or_default(),
        sequence: record["attributes"]["sequence"].as_i64(),
        padding: record["attributes"]["padding"].as_str(),
    }
}
