//! Words findings, causes and verdicts. Sentences have no times of day, so they fit any time zone.

use std::collections::{BTreeMap, HashSet};

use needle_storage::model::Record;
use needle_storage::short_message;

use super::causes::{
    Comparison, FailureKind, Finding, Measure, Name, REQUESTS_MIN, Step, Suspect, Symptom, Timeline,
};
use crate::journey::first_error;
use crate::output::human_duration::human_duration;
use crate::response::{CauseKind, Verdict, WhyAnswer};

/// A sentence quotes so many characters of a message.
const QUOTED_CHARS_MAX: usize = 160;
/// With fewer requests, only large changes show.
const FEW_REQUESTS: u64 = 100;
const RARE_ERRORS_MAX: usize = 3;
/// A service that always fails so often gets a note.
const LASTING_ERRORS_MIN: f64 = 0.2;

pub(super) const NEW_QUERY: &str = "the query matches nothing before the time range, so its first \
    requests may have the trouble too: ask without it, or with service:NAME";

pub(super) fn cause(
    timeline: &Timeline,
    suspect: &Suspect,
    kind: CauseKind,
    first: &str,
) -> String {
    let service = service_name(timeline, suspect.service);
    let is_silent = |it: &&Finding| matches!(it.symptom, Symptom::Silent { .. });
    let silent = suspect.findings.iter().filter(is_silent).count();
    match suspect.findings[0].symptom {
        Symptom::Silent { .. } if silent > 1 => {
            format!("{silent} services have fallen silent at the same time. {first}")
        }
        Symptom::Slow { measure: Measure::Gap(caller), .. } if caller == suspect.service => {
            let what = if kind == CauseKind::Network { "has slow connections" } else { "is slow" };
            format!("{service} {what}. {first}")
        }
        Symptom::MissingStep { after_callee, .. }
            if suspect.findings[0].service != suspect.service =>
        {
            let what = if after_callee == suspect.service {
                "gives wrong answers"
            } else {
                "does not answer"
            };
            format!("{service} probably {what}. {first}")
        }
        _ if suspect.findings[0].rise.recurs => format!("{first} It comes in bursts."),
        _ => first.to_owned(),
    }
}

/// `example` is a record with the error of the finding.
pub(super) fn finding(timeline: &Timeline, finding: &Finding, example: Option<&Record>) -> String {
    let (name, rise) = (|name| service_name(timeline, name), &finding.rise);
    let service = name(finding.service);
    let has_ids =
        rise.hurt.first().is_none_or(|it| timeline.requests[it.request as usize].has_id());
    let unit = unit(timeline, finding, has_ids);
    let (share, usual_share) = (percent(rise.during.value()), percent(rise.usual.value()));
    let shares = match rise.is_by_time {
        true => format!("{} times (in the baseline {} times)", rise.during.marks, rise.usual.marks),
        false => format!("in {share} of {unit} (usually {usual_share})"),
    };
    match finding.symptom {
        Symptom::Slow { measure, usual, now } => {
            format!("{}, in {share} of {unit}.", slow(timeline, finding, measure, (now, usual)))
        }
        Symptom::Errors { kind, statement } => {
            let statement = statement.map(|it| timeline.names.text(it));
            let code =
                statement.filter(|it| it.starts_with("HTTP ") && it.len() == 8).map(str::to_owned);
            let message = code.or_else(|| {
                Some(quoted(&short_message(example?.common(), &first_error::text(example?)?)))
            });
            let lead = if statement.is_some() { ":" } else { ", for example:" };
            let message = message.map_or(".".to_owned(), |message| format!("{lead} {message}."));
            match kind {
                FailureKind::OfCaller => format!("Calls to {service} fail {shares}{message}"),
                FailureKind::Logged => format!("{service} reports an error {shares}{message}"),
                FailureKind::Rejected => format!("{service} refuses the client {shares}{message}"),
                FailureKind::Status => format!("{service} fails {shares}{message}"),
            }
        }
        Symptom::Unanswered => {
            format!(
                "{service} records nothing for {share} of the calls to it (usually {usual_share})."
            )
        }
        Symptom::MissingStep { step, after_callee, .. } => {
            let step = match step {
                Step::Callee(callee) => format!("its call to {}", name(callee)),
                Step::Log(log) => format!("the log {}", quoted(timeline.names.text(log))),
                Step::Span(span) => format!("the span {}", quoted(timeline.names.text(span))),
                Step::Start => "its start".to_owned(),
            };
            let after = Some(after_callee)
                .filter(|it| it.is_some())
                .map(|it| format!(", after its call to {}", name(it)));
            format!(
                "{service} skips {step} without an error{}: {shares}.",
                after.unwrap_or_default()
            )
        }
        Symptom::Silent { for_ns, has_other_records } => {
            let sent = if rise.ended.is_some() { "sent" } else { "has sent" };
            let which = if has_other_records { " that matches the query" } else { "" };
            format!("{service} {sent} nothing{which} for {}.", human_duration(for_ns))
        }
        Symptom::Surge { factor } => {
            format!("{service} gets {factor:.0} times its usual requests.")
        }
    }
}

fn unit(timeline: &Timeline, finding: &Finding, has_ids: bool) -> String {
    match timeline.names.text(finding.operation) {
        _ if !has_ids => "its logs".to_owned(),
        "" => "its requests".to_owned(),
        operation => format!("the requests to {}", quoted(operation)),
    }
}

fn slow(
    timeline: &Timeline,
    finding: &Finding,
    measure: Measure,
    (now, usual): (i64, i64),
) -> String {
    let name = |name| service_name(timeline, name);
    let service = name(finding.service);
    let times = format!("{} instead of {}", human_duration(now), human_duration(usual));
    match measure {
        Measure::OwnTime => format!("{service} is slow: its own work takes {times}"),
        Measure::Stated => format!("{service} is slow: it logs a duration of {times}"),
        Measure::OutsideCall(call) => {
            format!(
                "{service} is slow: its call {} takes {times}",
                quoted(timeline.names.text(call))
            )
        }
        Measure::Gap(caller) if timeline.visit(&finding.rise.hurt[0]).operation.is_some() => {
            format!("Calls from {} to {service} spend {times} on the way", name(caller))
        }
        Measure::Gap(caller) => {
            format!("{service} is slow: beside its logs, calls from {} take {times}", name(caller))
        }
        Measure::Queue(sender) => {
            format!("Messages from {} wait {times} for {service}", name(sender))
        }
        Measure::Calls => format!("{service} makes {now} calls instead of {usual}"),
    }
}

/// `unit` is what was counted.
pub(super) fn verdict(answer: &WhyAnswer, unit: &str) -> String {
    let WhyAnswer { requests, baseline_requests, .. } = *answer;
    match (answer.verdict, answer.causes.len()) {
        (Verdict::Causes, 1) => "1 cause was found.".to_owned(),
        (Verdict::Causes, count) => format!("{count} causes were found."),
        (Verdict::Quiet, _) if requests.min(baseline_requests) < FEW_REQUESTS => format!(
            "No cause was found, but only large changes show in {requests} {unit} and \
             {baseline_requests} of the baseline."
        ),
        (Verdict::Quiet, _) => {
            format!("No cause was found: {unit} are as they were in the baseline.")
        }
        (Verdict::TooLittleData, _) if baseline_requests > 0 || requests == 0 => {
            format!("Too little data to judge: the time range has {requests} {unit}.")
        }
        (Verdict::TooLittleData | Verdict::Unknown, _) => {
            format!("Too little data to judge: {requests} {unit} have no baseline to compare with.")
        }
    }
}

pub(super) fn sample(answer: &WhyAnswer) -> Option<String> {
    let WhyAnswer { requests, requests_total, .. } = *answer;
    (requests_total > requests).then(|| {
        format!(
            "a sample of {requests} of about {requests_total} requests was read, so counts and times \
             are estimates: a shorter time range or a query such as service:NAME shows rarer faults"
        )
    })
}

pub(super) fn sample_of_baseline(timeline: &Timeline, comparison: &Comparison) -> Option<String> {
    let is_sampled = |request| timeline.requests[request as usize].weight > 1.0;
    comparison.baseline.clone().any(is_sampled).then(|| {
        "a sample of the baseline was read, which may lack a service with few requests: \
         service:NAME shows its faults"
            .to_owned()
    })
}

/// Names the services that fail often. They are no cause, because they do so in the baseline too.
pub(super) fn lasting_errors(timeline: &Timeline, comparison: &Comparison) -> Option<String> {
    let [judged, baseline] = [&comparison.judged, &comparison.baseline].map(|requests| {
        let mut counts: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
        for visit in requests.clone().flat_map(|at| &timeline.requests[at as usize].visits) {
            let (failed, all) = counts.entry(service_name(timeline, visit.service)).or_default();
            *failed += f64::from(visit.failures.iter().any(|it| it.kind != FailureKind::Rejected));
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

/// Names the first errors that the baseline lacks. They are too rare for a cause.
pub(super) fn rare_errors(timeline: &Timeline, comparison: &Comparison) -> Option<String> {
    let errors = |requests: &std::ops::Range<u32>| {
        let visits = timeline.requests[requests.start as usize..requests.end as usize]
            .iter()
            .flat_map(|it| &it.visits);
        visits.flat_map(|visit| {
            let failures = visit.failures.iter().filter(|it| it.kind != FailureKind::Rejected);
            failures.map(|failure| (visit.service, failure.statement))
        })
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
        format!("new errors that are too rare for a cause, the earliest first: {}", all.join(", "))
    })
}

fn service_name(timeline: &Timeline, service: Name) -> &str {
    if service.is_some() { timeline.names.text(service) } else { "A service without a name" }
}

/// The beginning of the first line of a text, in quotes.
fn quoted(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    let cut: String = line.chars().take(QUOTED_CHARS_MAX).collect();
    format!("\"{cut}{}\"", if cut.len() < text.trim().len() { "…" } else { "" })
}

fn percent(share: f64) -> String {
    let digits = match 100.0 * share {
        0.0 => 0,
        ..0.1 => 2,
        ..10.0 | 99.5..100.0 => 1,
        _ => 0,
    };
    format!("{:.digits$} %", 100.0 * share)
}
