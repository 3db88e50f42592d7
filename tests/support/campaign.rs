//! Reads the size of a campaign from the environment. A campaign repeats a random fault until it
//! reaches a count or a deadline.

use std::time::{Duration, Instant};

/// The value of a variable such as `SEED`. Make passes an empty one for none.
pub fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}: give a number")))
}

/// The number of rounds: the value of the variable `name`, unlimited with `DURATION`, or `default`.
pub fn rounds(name: &str, default: u64) -> u64 {
    number(name).unwrap_or_else(|| number("DURATION").map_or(default, |_| u64::MAX))
}

/// Chooses between the size for `make test` and that for `make soak`, which sets `DURATION`.
pub fn short_or_long<T>(short: T, long: T) -> T {
    if number("DURATION").is_some() { long } else { short }
}

/// The time after which a campaign that begins now starts no further round: `DURATION` seconds.
pub fn deadline() -> Instant {
    const YEAR_S: u64 = 365 * 86_400;
    Instant::now() + Duration::from_secs(number("DURATION").unwrap_or(YEAR_S))
}
