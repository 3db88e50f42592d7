//! Defines the clock interface, so that tests can set the time.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use crate::model::UnixNanos;

/// A source of the current time.
pub trait Clock: Send + Sync + Debug {
    /// The time of day, which may jump.
    fn now(&self) -> UnixNanos;
    /// Time since some fixed moment, which never goes back: for ages and intervals.
    fn monotonic(&self) -> Duration;
}

/// The clocks of the operating system.
#[derive(Debug)]
pub struct SystemClock {
    started: Instant,
}

impl Default for SystemClock {
    fn default() -> Self {
        SystemClock { started: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn now(&self) -> UnixNanos {
        UnixNanos::now()
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }
}
