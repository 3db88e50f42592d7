//! Finds where a trouble began.
//!
//! # Terms
//!
//! - **Visit**: what one service did for one call.
//! - **Baseline**: requests of a time without the trouble.
//! - **Finding**: the share of requests with some mark has risen in one service.
//! - **Cause**: a service with the findings that are due to it.
//!
//! # Steps
//!
//! 1. [`periods`] chooses the times to read, and [`slices`] a sample of them if they are large.
//! 2. [`read`] stitches their requests, and adds what the [`details`] of their records say.
//! 3. [`causes`] tests durations, errors, steps and traffic, and blames services. The store
//!    confirms each [`silence`].
//! 4. [`describe`] words each cause, and [`fields`] finds what sets its requests apart.
//!
//! The answer depends on the records and the times alone: no seed, and no order of a hash table.

mod causes;
mod describe;
mod details;
mod fields;
mod periods;
mod queries;
mod read;
mod scope;
mod sentences;
mod silence;
mod slices;
#[cfg(test)]
mod tests;

use needle_storage::ReadError;
use needle_storage::predicate::Predicate;

use crate::output::completeness::completeness;
use crate::response::{CompletenessState, Verdict, WhyAnswer};
pub(crate) use causes::Periods;
use causes::{Comparison, REQUESTS_MIN, Request, Timeline};
pub(crate) use periods::periods;
pub(crate) use read::{Budget, Source};
pub(crate) use scope::{scope_of, without_outcomes};

/// The fields are compared for so many causes.
const CAUSES_WITH_FIELDS: usize = 10;

/// The causes of what has changed in the time range. The queries that show the evidence lie within
/// `scope`.
pub(crate) fn why(
    source: &Source<'_, impl crate::journey::bulk::BulkReader>,
    periods: Periods,
    scope: Option<&crate::Query>,
) -> Result<WhyAnswer, ReadError> {
    let read::Sample { timeline, mut coverage, is_cut } = read::sample(source, periods)?;
    let comparisons = timeline.comparisons();
    let mut answer = WhyAnswer::default();
    let mut findings = Vec::new();
    for finding in causes::findings(&timeline, &comparisons) {
        findings.extend(silence::checked(source, &timeline, finding, &mut coverage)?);
    }
    for suspect in &causes::suspects(&timeline, findings) {
        let examples = fields::examples(source.reader, &timeline, suspect, &mut coverage)?;
        let mut cause = describe::cause(&timeline, suspect, &examples, scope);
        if answer.causes.len() < CAUSES_WITH_FIELDS {
            cause.fields = fields::telling(source.reader, &timeline, suspect, &mut coverage)?;
        }
        answer.causes.push(cause);
    }
    if answer.causes.len() > CAUSES_WITH_FIELDS {
        answer.notes.push(format!("only the first {CAUSES_WITH_FIELDS} causes have fields"));
    }
    answer.completeness = completeness(&coverage);
    if is_cut {
        answer.completeness.state = CompletenessState::Partial;
        answer
            .completeness
            .reasons
            .push("the query timed out before it had read its sample".into());
    }
    let mut first = comparisons.first();
    let has_no_earlier = timeline.within(&timeline.periods.range).start == 0;
    let is_query_new = has_no_earlier
        && !matches!(source.predicate, Predicate::All)
        && !timeline.periods.is_baseline_given
        && !timeline.periods.others.is_empty();
    if is_query_new && answer.causes.is_empty() && first.take().is_some() {
        answer.notes.push(sentences::NEW_QUERY.to_owned());
    }
    Ok(with_verdict(answer, &timeline, first))
}

fn with_verdict(
    mut answer: WhyAnswer,
    timeline: &Timeline,
    first: Option<&Comparison>,
) -> WhyAnswer {
    let range = timeline.periods.range.clone();
    let judged = first.map_or_else(|| timeline.within(&range), |first| first.judged.clone());
    let all = timeline.requests[judged.start as usize..judged.end as usize].iter();
    answer.requests = judged.len() as u64;
    answer.requests_total =
        all.map(|request| f64::from(request.weight)).sum::<f64>().round() as u64;
    answer.baseline_requests = first.map_or(0, |first| first.baseline.len() as u64);
    let baseline = first.map(|first| timeline.period_of(&first.baseline));
    answer.baseline_start = baseline.as_ref().map(|period| period.start);
    answer.baseline_end = baseline.map(|period| period.end);
    answer.verdict = match first {
        _ if !answer.causes.is_empty() => Verdict::Causes,
        Some(_) if judged.len() as u32 >= REQUESTS_MIN => Verdict::Quiet,
        _ => Verdict::TooLittleData,
    };
    let has_ids = timeline.requests.is_empty() || timeline.requests.iter().any(Request::has_id);
    answer.summary = sentences::verdict(&answer, if has_ids { "requests" } else { "logs" });
    let of_baseline = || sentences::sample_of_baseline(timeline, first?);
    answer.notes.extend(sentences::sample(&answer).or_else(of_baseline));
    if let Some(first) = first.filter(|_| answer.causes.is_empty()) {
        answer.notes.extend(sentences::lasting_errors(timeline, first));
        answer.notes.extend(sentences::rare_errors(timeline, first));
    }
    answer.start = range.start;
    answer.end = range.end;
    answer
}
