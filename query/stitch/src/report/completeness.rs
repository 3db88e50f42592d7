//! Says what is missing from a journey.

use needle_api::{CompletenessState, JourneyCompleteness};
use needle_model::UnixNanos;

use crate::collect::CollectedRecords;
use crate::limits::SETTLE_NS;

/// Whether a journey is complete, and the reasons if it is not.
///
/// It is partial if something could not be read. If all was read, it is arriving as long as its
/// last record is recent. After that, a missing parent makes it partial.
pub(crate) fn completeness_of(
    collected: &CollectedRecords,
    last_record: UnixNanos,
    missing_parents: usize,
    now: UnixNanos,
) -> JourneyCompleteness {
    let is_shard = |failure: &&str| failure.starts_with("shard ");
    let failures = collected.failures.iter().map(String::as_str);
    let (shards, others): (Vec<&str>, Vec<&str>) = failures.partition(is_shard);
    let mut reasons: Vec<String> = Vec::new();
    let shards_failed = shards.len();
    if shards_failed > 0 {
        let noun = if shards_failed == 1 { "shard" } else { "shards" };
        reasons.push(format!("{shards_failed} {noun} could not be read: {}", shards.join("; ")));
    }
    reasons.extend(others.into_iter().map(str::to_owned));
    reasons.extend(collected.cut.iter().cloned());
    let is_unread = !reasons.is_empty();
    let is_arriving = is_arriving(last_record, now);
    if is_arriving {
        let seconds = SETTLE_NS / 1_000_000_000;
        reasons
            .push(format!("the last record is less than {seconds} s old; more may be on its way"));
    }
    match missing_parents {
        0 => {}
        1 => reasons.push("1 span that others name as their parent was not received".to_owned()),
        more => {
            reasons
                .push(format!("{more} spans that others name as their parents were not received"));
        }
    }
    let state = if is_unread || (!is_arriving && missing_parents > 0) {
        CompletenessState::Partial
    } else if is_arriving {
        CompletenessState::Arriving
    } else {
        CompletenessState::Complete
    };
    JourneyCompleteness {
        state,
        reasons,
        shards_searched: collected.shards_searched,
        shards_failed,
        missing_parents,
        omitted: collected.omitted,
    }
}

/// Whether more records of a journey may be on their way.
pub fn is_arriving(last_record: UnixNanos, now: UnixNanos) -> bool {
    // A record from the future says nothing about records on their way, so the distance counts.
    now.since(last_record).unsigned_abs() < SETTLE_NS
}
