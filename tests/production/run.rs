//! Holds the state that the clients of a run share, and repeats the calls that a kill interrupts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use jiff::Timestamp;
use needle_test_support::harness::{let_pass, say};
use parking_lot::Mutex;

use crate::series::{Measure, Series};
use crate::server::Addresses;
use crate::traffic::{SENDERS, Traffic};

/// A run with so many faults ends early.
const FAULTS_MAX: usize = 100;
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const RETENTION_S_MIN: u64 = 180;

pub(crate) struct Run {
    pub(crate) traffic: Traffic,
    pub(crate) seconds: u64,
    pub(crate) series: Mutex<Series>,
    pub(crate) faults: Mutex<Vec<String>>,
    /// For each sender, the number of its acknowledged batches. It sends them in order.
    pub(crate) acknowledged: Vec<AtomicU64>,
    /// None while no server runs.
    pub(crate) addresses: Mutex<Option<Arc<Addresses>>>,
    /// Grows before a kill, and again after the replay. So it is odd while calls may fail.
    pub(crate) epoch: AtomicU64,
    is_aborted: AtomicBool,
    began: Instant,
}

/// The retention for a run of some length. The store is full long before the second half.
pub(crate) fn retention_s(seconds: u64) -> u64 {
    (seconds / 6).max(RETENTION_S_MIN)
}

impl Run {
    pub(crate) fn begin(seed: u64, seconds: u64, addresses: Addresses) -> Run {
        let start = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
        Run {
            traffic: Traffic { seed, start },
            seconds,
            series: Mutex::default(),
            faults: Mutex::default(),
            acknowledged: (0..SENDERS).map(|_| AtomicU64::new(0)).collect(),
            addresses: Mutex::new(Some(Arc::new(addresses))),
            epoch: AtomicU64::new(0),
            is_aborted: AtomicBool::new(false),
            began: Instant::now(),
        }
    }

    /// The current second of the run.
    pub(crate) fn now(&self) -> u64 {
        self.began.elapsed().as_secs()
    }

    /// The number of seconds of which all batches are acknowledged.
    pub(crate) fn acknowledged_seconds(&self) -> u64 {
        self.acknowledged.iter().map(|count| count.load(Ordering::SeqCst)).min().unwrap()
    }

    /// Yields every `period_s`th second of the run, `delay` after it has begun. A caller that is
    /// late catches up.
    pub(crate) fn every(&self, period_s: u64, delay: Duration) -> impl Iterator<Item = u64> {
        (0..self.seconds).step_by(period_s as usize).take_while(move |second| {
            let_pass((Duration::from_secs(*second) + delay).saturating_sub(self.began.elapsed()));
            !self.is_aborted()
        })
    }

    /// Calls the server until that succeeds. A failure is a fault, unless a kill explains it.
    /// Returns `None` if the run is aborted.
    pub(crate) fn call<T>(
        &self,
        what: &str,
        mut call: impl FnMut(&Addresses) -> Result<T>,
    ) -> Option<T> {
        while !self.is_aborted() {
            let epoch = self.epoch.load(Ordering::SeqCst);
            let addresses = self.addresses.lock().clone();
            let result = addresses.map(|addresses| call(&addresses));
            let was_up = epoch.is_multiple_of(2) && epoch == self.epoch.load(Ordering::SeqCst);
            match result {
                Some(Ok(value)) => return Some(value),
                Some(Err(error)) if was_up => self.fault(&format!("{what}: {error:#}")),
                _ => {}
            }
            let_pass(RETRY_PAUSE);
        }
        None
    }

    /// Like `call`, and records the time until the success.
    pub(crate) fn timed<T>(
        &self,
        what: &'static str,
        call: impl FnMut(&Addresses) -> Result<T>,
    ) -> Option<T> {
        let began = Instant::now();
        let value = self.call(what, call)?;
        self.measure(Measure::ResponseMs(what), began.elapsed().as_secs_f64() * 1_000.0);
        Some(value)
    }

    pub(crate) fn measure(&self, measure: Measure, value: f64) {
        self.series.lock().add(measure, self.now(), value);
    }

    pub(crate) fn report(&self, event: &str) {
        say(&format!("{:5} s  {event}", self.now()));
    }

    /// Makes the test fail at its end. The run goes on, so that one hour can find several faults.
    pub(crate) fn fault(&self, fault: &str) {
        self.report(&format!("FAULT {fault:.600}"));
        let mut faults = self.faults.lock();
        faults.push(fault.to_owned());
        self.is_aborted.fetch_or(faults.len() >= FAULTS_MAX, Ordering::SeqCst);
    }

    /// Makes all clients end.
    pub(crate) fn abort(&self) {
        self.is_aborted.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_aborted(&self) -> bool {
        self.is_aborted.load(Ordering::SeqCst)
    }

    /// Runs the work of a thread. If it panics, the other threads end too.
    pub(crate) fn abort_on_panic<T>(&self, work: impl FnOnce() -> T) -> T {
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(work)).unwrap_or_else(|panic| {
            self.abort();
            std::panic::resume_unwind(panic)
        })
    }
}
