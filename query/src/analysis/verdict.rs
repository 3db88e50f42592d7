//! Says whether there are causes, and notes what is none.

use std::collections::{BTreeMap, HashSet};

use needle_storage::predicate::Predicate;

use super::causes::{Comparison, Failure, Name, REQUESTS_MIN, Request, Timeline, Visit};
use super::sentences::{percent, quoted, service_name};
use crate::response::{CompletenessState, Verdict, WhyAnswer};

/// With fewer requests, only large changes show.
const FEW_REQUESTS: u64 = 100;
const RARE_ERRORS_MAX: usize = 3;
/// A service that always fails so often gets a note.
const LASTING_ERRORS_MIN: f64 = 0.2;

const NEW_QUERY: &str = "the query matches nothing before the time range, so its first requests \
    may have the incident too: ask without it, or with service:NAME";

/// Completes an answer that has its causes. `first` is the comparison with the newest baseline.
pub(super) fn add(
    answer: &mut WhyAnswer,
    timeline: &Timeline,
    mut first: Option<&Comparison>,
    predicate: &Predicate,
) {
    let periods = &timeline.periods;
    let is_filtered = !matches!(predicate, Predicate::All);
    let is_query_new = is_filtered
        && timeline.within(&periods.range).start == 0
        && !periods.is_baseline_given
        && !periods.others.is_empty();
    if is_query_new && answer.causes.is_empty() && first.take().is_some() {
        answer.notes.push(NEW_QUERY.to_owned());
    }
    let judged = first.map_or_else(|| timeline.within(&periods.range), |it| it.judged.clone());
    let served = timeline.served(&judged);
    let weights = served.iter().map(|at| f64::from(timeline.requests[*at as usize].weight));
    answer.requests = served.len() as u64;
    answer.requests_total = weights.sum::<f64>().round() as u64;
    answer.baseline_requests = first.map_or(0, |it| timeline.served(&it.baseline).len() as u64);
    let baseline = first.map(|first| timeline.period_of(&first.baseline));
    answer.baseline_start = baseline.as_ref().map(|period| period.start);
    answer.baseline_end = baseline.map(|period| period.end);
    answer.start = periods.range.start;
    answer.end = periods.range.end;
    answer.verdict = match first {
        _ if !answer.causes.is_empty() => Verdict::Causes,
        _ if answer.completeness.state == CompletenessState::Partial => Verdict::TooLittleData,
        Some(_) if served.len() as u32 >= REQUESTS_MIN => Verdict::Quiet,
        _ => Verdict::TooLittleData,
    };
    let has_ids = timeline.requests.is_empty() || timeline.requests.iter().any(Request::has_id);
    answer.summary = summary(answer, if has_ids { "requests" } else { "logs" });
    answer.notes.extend(note_on_sample(answer, is_filtered));
    if let Some(first) = first.filter(|_| answer.causes.is_empty()) {
        answer.notes.extend(lasting_errors(timeline, first));
        answer.notes.extend(rare_errors(timeline, first));
    }
}

/// `unit` is what was counted.
fn summary(answer: &WhyAnswer, unit: &str) -> String {
    let WhyAnswer { requests, baseline_requests, .. } = *answer;
    let counted =
        format!("{requests} {}", if requests == 1 { unit.trim_end_matches('s') } else { unit });
    match (answer.verdict, answer.causes.len()) {
        (Verdict::Causes, 1) => "1 root cause was found.".to_owned(),
        (Verdict::Causes, count) => format!("{count} root causes were found."),
        (Verdict::Quiet, _) if requests.min(baseline_requests) < FEW_REQUESTS => format!(
            "No cause was found, but only large changes show in {requests} {unit} and \
             {baseline_requests} of the baseline."
        ),
        (Verdict::Quiet, _) => {
            format!("No cause was found: {unit} are as they were in the baseline.")
        }
        _ if answer.completeness.state == CompletenessState::Partial => {
            "No cause was found, but not all records could be read.".to_owned()
        }
        (Verdict::TooLittleData, _) if baseline_requests > 0 || requests == 0 => {
            format!("Too little data to judge: the time range has {counted}.")
        }
        (Verdict::TooLittleData | Verdict::Unknown, _) => {
            let have = if requests == 1 { "has" } else { "have" };
            format!("Too little data to judge: {counted} {have} no baseline to compare with.")
        }
    }
}

fn note_on_sample(answer: &WhyAnswer, is_filtered: bool) -> Option<String> {
    let WhyAnswer { requests, requests_total, .. } = *answer;
    let counted =
        if is_filtered { "of the records that match the query" } else { "of all records" };
    (requests_total > requests).then(|| {
        format!(
            "the errors and the slow requests {counted} were counted, and a sample of {requests} \
             of about {requests_total} requests was read: shares and durations are estimates"
        )
    })
}

/// The errors that began in a visit or in its calls.
fn errors_of(visit: &Visit) -> impl Iterator<Item = &Failure> {
    let of_calls = visit.outside_calls.iter().filter_map(|call| call.failure.as_ref());
    visit.failures.iter().chain(of_calls).filter(|it| !it.is_rejection() && !it.is_warning())
}

/// Names the services that fail often. They are no cause, because they do so in the baseline too.
fn lasting_errors(timeline: &Timeline, comparison: &Comparison) -> Option<String> {
    let [judged, baseline] = [&comparison.judged, &comparison.baseline].map(|requests| {
        let mut counts: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
        for visit in requests.clone().flat_map(|at| &timeline.requests[at as usize].visits) {
            let (failed, all) = counts.entry(service_name(timeline, visit.service)).or_default();
            *failed += f64::from(errors_of(visit).next().is_some());
            *all += 1.0;
        }
        counts.retain(|_, (_, all)| *all >= f64::from(REQUESTS_MIN));
        BTreeMap::from_iter(counts.into_iter().map(|(name, (failed, all))| (name, failed / all)))
    });
    let named = judged.iter().filter_map(|(name, now)| {
        let usual = baseline.get(name).filter(|_| *now >= LASTING_ERRORS_MIN)?;
        Some(format!("{name} in {} of its requests (baseline {})", percent(*now), percent(*usual)))
    });
    let named = Vec::from_iter(named).join(", ");
    (!named.is_empty()).then(|| format!("errors that the baseline has too are no cause: {named}"))
}

/// Names the first errors that the baseline lacks. They are no cause if chance explains them.
fn rare_errors(timeline: &Timeline, comparison: &Comparison) -> Option<String> {
    let errors = |requests: &std::ops::Range<u32>| {
        let visits = timeline.requests[requests.start as usize..requests.end as usize]
            .iter()
            .flat_map(|it| &it.visits);
        visits.flat_map(|visit| errors_of(visit).map(|failure| (visit.service, failure.statement)))
    };
    let known: HashSet<(Name, Name)> = errors(&comparison.baseline).collect();
    let mut new: BTreeMap<(Name, Name), (usize, u64)> = BTreeMap::new();
    for (at, error) in errors(&comparison.judged).filter(|it| !known.contains(it)).enumerate() {
        new.entry(error).or_insert((at, 0)).1 += 1;
    }
    let mut new = Vec::from_iter(new);
    new.sort_unstable_by_key(|(_, (first, _))| *first);
    let named = new.iter().take(RARE_ERRORS_MAX).map(|((service, statement), (_, count))| {
        let statement = Some(timeline.names.text(*statement)).filter(|it| !it.is_empty());
        let statement = statement.map_or("without a message".to_owned(), quoted);
        format!("{} {statement} ({count}×)", service_name(timeline, *service))
    });
    let more = new.len().checked_sub(RARE_ERRORS_MAX).filter(|more| *more > 0);
    let all: Vec<String> = named.chain(more.map(|more| format!("and {more} more"))).collect();
    (!all.is_empty()).then(|| {
        format!(
            "errors that the baseline lacks, but that are as rare as others before them: {}",
            all.join(", ")
        )
    })
}
