//! Writes the queries that show the evidence of a cause.

use needle_storage::model::conventions::STATUS;
use needle_storage::model::{Record, SpanKind, StatusCode};

use super::causes::{Finding, Measure, Name, Symptom, Timeline};
use crate::language::{LABEL, Query, listed, quoted_text};
use crate::response::CauseComparison;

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
    points.iter().map(|point| timeline.visit(point)).all(|visit| match finding.symptom {
        Symptom::Errors { .. } => visit.failures.iter().all(|failure| failure.is_match),
        Symptom::Slow { measure: Measure::OutsideCall(name), .. } => {
            visit.outside_calls.iter().all(|call| call.name != name || call.is_match)
        }
        Symptom::Slow { measure: Measure::Gap(_), .. } => visit.call.is_some_and(|it| it.is_match),
        _ => visit.is_match,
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
    let named = |name: Name| Some(name).filter(is_as_sent).map(|name| is("name", name));
    let labelled = |label: Name| Some(label).filter(is_as_sent).map(|label| is(LABEL, label));
    let visits = || finding.rise.hurt.iter().map(|point| timeline.visit(point));
    let longer = |least_ns: Option<i64>| Some(format!("duration>={}ms", least_ns? / 1_000_000));
    let (service, others) = match finding.symptom {
        Symptom::Errors { .. } => return conditions_of_error(example?),
        Symptom::Slow { measure: Measure::OwnTime, .. } if finding.operation.is_some() => {
            let operation = named(finding.operation).filter(|_| visits().all(|it| it.is_span));
            (finding.service, [operation, longer(visits().map(|it| it.duration_ns).min())])
        }
        Symptom::Slow { measure: Measure::Stated, .. } => {
            (finding.service, [None, longer(visits().map(|it| it.duration_ns).min())])
        }
        Symptom::Slow { measure: Measure::OutsideCall(name), .. } => (
            finding.service,
            [labelled(name), longer(finding.rise.hurt.iter().map(|it| it.value).min())],
        ),
        Symptom::Slow { measure: Measure::Gap(caller), .. } => {
            let calls = || visits().filter_map(|visit| visit.call);
            let name = calls()
                .next()
                .map(|first| first.name)
                .filter(|name| calls().all(|it| it.name == *name));
            (caller, [name.and_then(labelled), longer(calls().map(|call| call.duration_ns).min())])
        }
        Symptom::Silent { .. } | Symptom::Surge { .. } => (finding.service, [None, None]),
        _ => return None,
    };
    Some([is("service", service)].into_iter().chain(others.into_iter().flatten()).collect())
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
