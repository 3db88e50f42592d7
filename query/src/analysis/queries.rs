//! Writes the queries that show the evidence of a cause.

use needle_storage::model::conventions::STATUS;
use needle_storage::model::{Record, SpanKind, StatusCode, UnixNanos};

use super::causes::{CallKey, Failure, Finding, Measure, Name, Point, Symptom, Timeline};
use crate::language::{LABEL, Query, TARGET, listed, quoted_text};
use crate::response::CauseComparison;

/// An error is told from others by so many words of its message.
const WORDS_MAX: usize = 4;

/// A query for the records that show a finding, or else for its example journeys.
pub(super) fn evidence(
    timeline: &Timeline,
    finding: &Finding,
    (example, journeys): (Option<&Record>, &[String]),
    scope: Option<&Query>,
) -> String {
    let Some(mut conditions) = conditions(timeline, finding, example) else {
        let ids: Vec<String> =
            journeys.iter().map(|id| format!("id:{}", quoted_text(id))).collect();
        return ids.join(" OR ");
    };
    let all = conditions.join(" ");
    let Some(scope) = scope else { return all };
    if matches_its_records(timeline, finding) {
        conditions.retain(|condition| condition != scope.text());
        let own = Query::parse(&conditions.join(" "));
        own.map_or(all, |own| own.text_within(scope))
    } else if scope.has_steps() {
        // A relation takes no steps. The other way round, the query finds the same requests.
        format!("{} | where journey({all})", scope.text())
    } else {
        format!("{all} | where journey({})", scope.text())
    }
}

/// The records of a finding among those that could have had its symptom.
pub(super) fn comparison(
    timeline: &Timeline,
    finding: &Finding,
    example: Option<&Record>,
    scope: Option<&Query>,
) -> Option<CauseComparison> {
    let mut conditions = conditions(timeline, finding, example).filter(|all| all.len() > 1)?;
    let mut pick = conditions.pop()?;
    let query = match scope {
        None => String::new(),
        Some(scope) if matches_its_records(timeline, finding) => scope.text().to_owned(),
        Some(scope) if scope.has_steps() => return None,
        Some(scope) => format!("{} | where journey({})", conditions[0], scope.text()),
    };
    match example {
        Some(Record::Span(span))
            if span.kind == SpanKind::SERVER && span.status == StatusCode::ERROR =>
        {
            conditions.push("is:request".to_owned());
            "is:failed".clone_into(&mut pick);
        }
        Some(Record::Span(_)) => conditions.push("kind:span".to_owned()),
        Some(Record::Log(_)) => conditions.push("kind:log".to_owned()),
        None => {}
    }
    Some(CauseComparison { query, of: conditions.join(" "), pick })
}

/// Whether the scope matches the records of a finding. It selects requests, and may match only
/// other records of them, such as the span of the caller that names the user.
fn matches_its_records(timeline: &Timeline, finding: &Finding) -> bool {
    let points = if finding.rise.hurt.is_empty() { &finding.spared } else { &finding.rise.hurt };
    points.iter().all(|point| match (finding.symptom, timeline.call(point)) {
        (Symptom::Errors { .. }, _) => timeline.failures(point).iter().all(|it| it.is_match),
        (_, Some(call)) => call.is_match,
        (Symptom::Slow { measure: Measure::Gap(_), .. } | Symptom::Unanswered, _) => {
            timeline.visit(point).call.is_some_and(|call| call.is_match)
        }
        _ => timeline.visit(point).is_match,
    })
}

/// The last one is about the symptom, unless it is the only one.
fn conditions(
    timeline: &Timeline,
    finding: &Finding,
    example: Option<&Record>,
) -> Option<Vec<String>> {
    let is = |field: &str, name: Name| format!("{field}:{}", listed(timeline.names.text(name)));
    let is_as_sent = |name: &Name| name.is_some() && !timeline.names.text(*name).contains("<id>");
    let field = |field: &str, name: Name| Some(name).filter(is_as_sent).map(|name| is(field, name));
    let hurt = &finding.rise.hurt;
    let visits = || hurt.iter().map(|point| timeline.visit(point));
    let longer = |least_ns: Option<i64>| Some(format!("duration>={}ms", least_ns? / 1_000_000));
    let of_visits = || {
        let operation = field("name", finding.operation).filter(|_| visits().all(|it| it.is_span));
        vec![operation, longer(visits().map(|it| it.duration_ns).min())]
    };
    let (service, others) = match finding.symptom {
        Symptom::Errors { .. } => {
            let mut all = conditions_of_error(example?)?;
            all.splice(1..1, apart_from_other_errors(timeline, finding));
            return Some(all);
        }
        Symptom::Slow { measure: Measure::Stated, .. } => (finding.service, of_visits()),
        Symptom::Slow { measure: Measure::OwnTime | Measure::Calls | Measure::Waits, .. }
            if visits().all(|visit| visit.operation.is_some()) =>
        {
            (finding.service, of_visits())
        }
        Symptom::Slow { measure: Measure::OutsideCall(key), .. } => {
            let calls = hurt.iter().filter_map(|point| timeline.call(point));
            let own = calls.filter(|call| CallKey::of(call) == key).map(|call| call.duration_ns);
            (
                finding.service,
                vec![field(TARGET, key.target), field(LABEL, key.label), longer(own.min())],
            )
        }
        Symptom::Slow { measure: Measure::Gap(caller), .. } => {
            let of_caller =
                |it: &&Point| timeline.caller(it).is_some_and(|it| it.service == caller);
            let calls = hurt.iter().filter(of_caller).filter_map(|it| timeline.visit(it).call);
            let calls = Vec::from_iter(calls);
            let first = calls.first()?;
            let target = field(TARGET, first.target)
                .filter(|_| calls.iter().all(|it| it.target == first.target));
            let label =
                field(LABEL, first.name).filter(|_| calls.iter().all(|it| it.name == first.name));
            (caller, vec![label.or(target), longer(calls.iter().map(|it| it.duration_ns).min())])
        }
        Symptom::Silent { .. } | Symptom::Surge { .. } => (finding.service, Vec::new()),
        _ => return None,
    };
    Some([is("service", service)].into_iter().chain(others.into_iter().flatten()).collect())
}

/// The conditions that leave out the other errors that the same service has in the time range.
fn apart_from_other_errors(timeline: &Timeline, finding: &Finding) -> Vec<String> {
    let Some((point, own)) = finding.rise.hurt.last().zip(finding.failure(timeline)) else {
        return Vec::new();
    };
    let text = |name| timeline.names.text(name);
    let visit = timeline.visit(point);
    let call = timeline
        .call(point)
        .or(visit.call.as_ref().filter(|it| it.failure.is_some_and(|it| it.record == own.record)));
    let mut conditions = Vec::from_iter(
        call.filter(|it| it.target.is_some())
            .map(|it| format!("{TARGET}:{}", listed(text(it.target)))),
    );
    let range = timeline.within(&timeline.periods.range);
    let visits = timeline.requests[range.start as usize..range.end as usize]
        .iter()
        .flat_map(|it| &it.visits);
    let is_other = |it: &Failure| it.kind == own.kind && it.statement != own.statement;
    let has_others = visits.filter(|it| it.service == finding.service).any(|visit| {
        let of_calls = visit.outside_calls.iter().filter_map(|call| call.failure.as_ref());
        visit.failures.iter().chain(of_calls).any(is_other)
    });
    // A sample may lack them.
    let is_sampled = timeline.counted_from != UnixNanos::MAX;
    if (has_others || is_sampled)
        && matches!(finding.symptom, Symptom::Errors { statement: Some(_), .. })
    {
        let is_word = |word: &&str| word.len() > 2 && word.chars().all(char::is_alphabetic);
        let words = text(own.statement).split([' ', ':', ',']).filter(is_word).take(WORDS_MAX);
        match own.code.filter(|code| text(own.statement) == format!("HTTP {code}")) {
            Some(code) => conditions.push(format!("status_code:{code}")),
            None => conditions.extend(words.map(quoted_text)),
        }
    }
    conditions
}

fn conditions_of_error(example: &Record) -> Option<Vec<String>> {
    let common = example.common();
    let status = common
        .attributes
        .iter()
        .find(|(key, value)| STATUS.has(key) && matches!(value.text().parse(), Ok(400..600_u16)));
    let by_code = status.map(|(key, code)| format!("attr.{key}:{}", code.text()));
    let outcome = match example {
        Record::Log(log) if log.severity.is_error() => "level>=error".to_owned(),
        Record::Span(span) if span.status == StatusCode::ERROR => "status:error".to_owned(),
        Record::Span(_) => by_code.unwrap_or_else(|| "has:exception".to_owned()),
        Record::Log(_) => by_code?,
    };
    Some(vec![format!("service:{}", listed(&common.service)), outcome])
}
