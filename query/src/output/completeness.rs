//! Says which data an answer has searched, and what is missing.

use needle_api::{Completeness, CompletenessState};
use needle_storage::{Coverage, CoveredTime};

/// Which data was searched and which could not be read.
pub(crate) fn completeness(coverage: &Coverage) -> Completeness {
    let mut reasons = Vec::from_iter(coverage.covered.map(timed_out));
    reasons.extend(coverage.failures.iter().cloned());
    let state =
        if reasons.is_empty() { CompletenessState::Complete } else { CompletenessState::Partial };
    Completeness {
        state,
        reasons,
        shards_searched: coverage.shards_searched,
        shards_failed: coverage.shards_failed(),
        covered: coverage.covered.map(Into::into),
    }
}

pub(crate) fn timed_out(covered: CoveredTime) -> String {
    let (side, time) = match covered {
        CoveredTime::From(time) => ("from", time),
        CoveredTime::Until(time) => ("before", time),
    };
    let time = jiff::Timestamp::from_nanosecond(time.0.into()).expect("jiff has the year 2554");
    format!(
        "timed out, so only the time {side} {time} is searched completely: use a shorter time \
         range or a longer timeout"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_shard_makes_the_response_partial() {
        let coverage = Coverage {
            shards_searched: 3,
            failures: vec!["shard x: checksum".to_owned()],
            covered: None,
        };
        let completeness = completeness(&coverage);
        assert_eq!(
            (completeness.state, completeness.shards_failed),
            (CompletenessState::Partial, 1)
        );
        assert_eq!(completeness.reasons, ["shard x: checksum"]);
    }
}
