//! Finds the root causes of incidents.
//!
//! # Terms
//!
//! - **Visit**: what one service did for one call.
//! - **Baseline**: requests of a time without the incident.
//! - **Finding**: the share of requests with some symptom has risen.
//! - **Culprit**: the service, target, zone, machine or customer that a finding is due to.
//! - **Incident**: the findings of one fault. An answer has a cause for each.
//!
//! # Steps
//!
//! 1. [`periods`] chooses the times to compare, and [`counts`] finds what has risen in them.
//! 2. [`read`] chooses the requests for that, and [`slices`] of usual ones if the times are large.
//! 3. [`requests`] stitches them, and adds what the [`details`] of their records say.
//! 4. [`causes`] finds the incidents and their culprits. The store confirms each [`silence`].
//! 5. [`describe`] words each cause, and [`fields`] finds what sets its requests apart.
//!
//! The answer depends on the records and the times alone: no seed, and no order of a hash table.

mod causes;
mod counts;
mod describe;
mod details;
mod fields;
mod periods;
mod queries;
mod read;
mod requests;
mod scope;
mod sentences;
mod silence;
mod slices;
mod source;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::HashSet;

use needle_storage::ReadError;

use crate::output::completeness::completeness;
use crate::response::{CompletenessState, WhyAnswer};
pub(crate) use causes::Periods;
pub(crate) use periods::periods;
pub(crate) use scope::{scope_of, without_outcomes};
pub(crate) use source::{Budget, Source};

/// The fields are compared for so many causes.
const CAUSES_WITH_FIELDS: usize = 10;

/// An answer, with what alerts need beyond it.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis {
    pub(crate) answer: WhyAnswer,
    /// For each cause, the hashes of the ids of its hurt requests. None if not all are known.
    pub(crate) hurt: Vec<Option<HashSet<u64>>>,
}

/// The causes of what has changed in the time range. The queries that show the evidence lie within
/// `scope`.
pub(crate) fn why(
    source: &Source<'_, impl crate::journey::bulk::BulkReader>,
    periods: Periods,
    scope: Option<&crate::Query>,
) -> Result<Diagnosis, ReadError> {
    let read::Sample { timeline, mut coverage, is_cut } = read::sample(source, periods)?;
    let comparisons = timeline.comparisons();
    let mut confirm = |finding| silence::checked(source, &timeline, finding, &mut coverage);
    let incidents = causes::incidents(&timeline, &comparisons, &mut confirm)?;
    let mut answer = WhyAnswer::default();
    for incident in &incidents {
        let examples = fields::examples(source.reader, &timeline, incident, &mut coverage)?;
        let mut cause = describe::cause(&timeline, incident, &examples, scope);
        if answer.causes.len() < CAUSES_WITH_FIELDS {
            cause.fields = fields::telling(source.reader, &timeline, incident, &mut coverage)?;
        }
        answer.causes.push(cause);
    }
    if answer.causes.len() > CAUSES_WITH_FIELDS {
        answer.notes.push(format!("only the first {CAUSES_WITH_FIELDS} causes have fields"));
    }
    answer.completeness = completeness(&coverage);
    if is_cut {
        answer.completeness.state = CompletenessState::Partial;
        let reason = "the query timed out before it had read its sample";
        answer.completeness.reasons.push(reason.to_owned());
    }
    verdict::add(&mut answer, &timeline, comparisons.first(), &source.predicate);
    let hurt = incidents.iter().map(|incident| describe::hashes(&timeline, incident)).collect();
    Ok(Diagnosis { answer, hurt })
}
