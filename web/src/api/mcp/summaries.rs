//! Answers the tools that summarise many records: causes, services, fields and differences.

use std::cmp::Reverse;

use needle_api::Completeness;
use needle_api::alert::AlertsAnswer;
use needle_query::{
    Cause, CompareRequest, FieldValuesRequest, Scope, ServicesRequest, WhyRequest, encoded,
    human_duration, time_text,
};

use super::arguments::Call;
use super::text::Text;
use crate::api::v1::alerts::current;
use crate::error::ApiError;

const LISTED_DEFAULT: usize = 100;

pub(super) async fn why(call: Call) -> Result<String, ApiError> {
    let request = WhyRequest {
        query: call.query.clone(),
        start: call.start,
        end: call.end.or_else(|| call.web.settings().end_of_files(call.start)),
        baseline_start: call.time("baseline_since")?,
        baseline_end: call.time("baseline_until")?,
    };
    let answer = call.within(call.engine().why(&call.tenant, request)).await?;
    let (mut text, limit) = (call.answer("/overview"), call.limit.unwrap_or(LISTED_DEFAULT));
    text.line(&answer.summary);
    answer.causes.iter().take(limit).for_each(|cause| write_cause(&mut text, cause));
    text.limited(limit, answer.causes.len(), "causes");
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}

fn write_cause(text: &mut Text, cause: &Cause) {
    let ended =
        cause.ended.map_or_else(|| "goes on".to_owned(), |it| format!("ended {}", time_text(it)));
    text.line("");
    let hurt = match cause.requests {
        0 => String::new(),
        count => {
            let about = if cause.is_estimate { "about " } else { "" };
            format!(", {about}{count} affected {}", if cause.has_ids { "requests" } else { "logs" })
        }
    };
    text.line(&format!(
        "root cause: {}, {}, began {}, {ended}{hurt}, confidence {}",
        cause.title(),
        needle_api::name_of(cause.kind),
        time_text(cause.began),
        cause.confidence
    ));
    text.line(&format!("  {}", cause.summary));
    if let Some(statement) = &cause.culprit.statement {
        text.line(&format!("  statement: {statement}"));
    }
    if let Some(other) = &cause.alternative {
        text.line(&format!("  or: {}. {}", other.culprit.name, other.summary));
    }
    if !cause.affected.is_empty() {
        let affected = Vec::from_iter(cause.affected.iter().map(|it| it.service.as_str()));
        text.line(&format!("  affected: {}", affected.join(", ")));
    }
    for field in &cause.fields {
        let (share, usual) = (percent(field.share), percent(field.usual_share));
        text.line(&format!(
            "  goes with: {}={} in {share}, in others {usual}",
            field.field, field.value
        ));
    }
    for evidence in &cause.evidence {
        text.line(&format!("  evidence: {}", evidence.summary));
        text.line(&format!("    query: {}", evidence.query));
        evidence.count.iter().for_each(|count| text.line(&format!("    records: {count}")));
        evidence.requests.iter().for_each(|count| text.line(&format!("    requests: {count}")));
        if !evidence.journeys.is_empty() {
            text.line(&format!("    journeys: {}", evidence.journeys.join(" ")));
        }
    }
}

pub(super) async fn alerts(call: Call) -> Result<String, ApiError> {
    let AlertsAnswer { alerts, rules, problems } = current(&call.web, call.tenant.clone()).await?;
    let mut text = call.answer("/alerts");
    let limit = call.limit.unwrap_or(LISTED_DEFAULT);
    let firing = alerts.iter().filter(|alert| alert.fired.is_some()).count();
    text.line(&format!("firing: {firing}, pending: {}, rules: {rules}", alerts.len() - firing));
    for alert in alerts.iter().take(limit) {
        let since = time_text(alert.fired.unwrap_or(alert.since));
        text.line("");
        text.line(&format!("{} since {since}: {}", needle_api::name_of(alert.state), alert.rule));
        text.line(&format!("  {}", alert.summary));
        let labels = alert.labels.iter().map(|(name, value)| format!("{name}={value}"));
        text.line(&format!("  labels: {}", Vec::from_iter(labels).join(", ")));
        if let Some(cause) = &alert.cause {
            text.line(&format!("  root cause: {}", cause.summary));
        }
        alert.journey.iter().for_each(|id| text.line(&format!("  journey: {id}")));
        alert.samples.iter().for_each(|line| text.line(&format!("  sample: {line}")));
    }
    text.limited(limit, alerts.len(), "alerts");
    Ok(text.finish(&problems, &Completeness::default()))
}

pub(super) async fn services(call: Call) -> Result<String, ApiError> {
    let (query, start, end) = (call.query.clone(), call.start, call.end);
    let request = ServicesRequest { query, start, end, approximate: true };
    let mut answer = call.within(call.engine().services(&call.tenant, request)).await?;
    answer.services.sort_by_key(|service| Reverse(service.errors));
    let (mut text, limit) = (call.answer("/services"), call.limit.unwrap_or(LISTED_DEFAULT));
    text.line(&format!("{} services", answer.services.len()));
    text.row([
        "service", "requests", "failed", "p50", "p95", "p99", "spans", "logs", "errors", "last",
    ]);
    for service in answer.services.iter().take(limit) {
        let counted = [service.requests, service.failed_requests]
            .map(|count| service.requests_from.map(|_| count.to_string()).unwrap_or_default());
        let durations = [service.request_p50_ns, service.request_p95_ns, service.request_p99_ns];
        let cells = [service.name.clone()].into_iter().chain(counted);
        let cells = cells.chain(durations.map(|it| it.map(human_duration).unwrap_or_default()));
        let cells =
            cells.chain([service.spans, service.logs, service.errors].map(|it| it.to_string()));
        text.row(cells.chain([time_text(service.last_seen)]));
    }
    text.limited(limit, answer.services.len(), "services");
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}

pub(super) async fn fields(call: Call) -> Result<String, ApiError> {
    let of = Scope { query: call.query.clone(), start: call.start, end: call.end };
    let (mut text, limit) = (call.answer("/explore"), call.limit.unwrap_or(LISTED_DEFAULT));
    let (engine, tenant) = (call.engine(), &call.tenant);
    if let Some(name) = call.text("field").map(str::to_owned) {
        text.row([name.as_str(), "records"]);
        let request = FieldValuesRequest { name, of, prefix: String::new(), limit: Some(limit) };
        let answer = call.within(engine.field_values(tenant, request)).await?;
        answer.values.iter().for_each(|it| text.row([&it.value, &it.count.to_string()]));
        text.remark(&format!("{} records lack the field", answer.without));
        if answer.other > 0 {
            text.remark(&format!("truncated: {} records have other values", answer.other));
        }
        if !answer.exact {
            text.remark("there are too many values to be sure that these are the most frequent");
        }
        return Ok(text.finish(&answer.notes.texts(), &answer.completeness));
    }
    let answer = call.within(engine.fields(tenant, of)).await?;
    text.row(["field", "records", "types"]);
    for field in answer.fields.iter().take(limit) {
        let types = Vec::from_iter(field.types.iter().map(|it| it.kind.as_str())).join(", ");
        text.row([&field.name, &field.count.to_string(), &types]);
    }
    text.limited(limit, answer.fields.len(), "fields");
    if answer.more {
        text.remark("truncated: the records have too many different fields");
    }
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}

pub(super) async fn compare(call: Call) -> Result<String, ApiError> {
    let baseline = match call.text("baseline") {
        Some(text) => Some(call.web.parse("compare", Some(text)).await?),
        None => None,
    };
    let (query, start, end, limit) = (call.query.clone(), call.start, call.end, call.limit);
    let request = CompareRequest { query, baseline, start, end, limit };
    let answer = call.within(call.engine().compare(&call.tenant, request)).await?;
    // The page compares the records of its query that match `pick` with the rest of them.
    let picked = call.query.text();
    let both = call.text("baseline").map(|baseline| format!("({picked}) OR ({baseline})"));
    let page = format!("/explore?view=compare&pick={}", encoded(picked));
    let mut text = call.answer_with(&page, &both.unwrap_or_default());
    let (selected, others) = (answer.selected_total, answer.baseline_total);
    text.line(&format!("{selected} matching records against {others} others"));
    text.row(["field", "value", "share of matching", "share of others"]);
    let share =
        |part: u64, all: u64| format!("{} ({part})", percent(part as f64 / all.max(1) as f64));
    for field in &answer.fields {
        for value in &field.values {
            text.row([
                field.field.clone(),
                value.value.clone().unwrap_or_else(|| "(absent)".to_owned()),
                share(value.selected, value.selected_total),
                share(value.baseline, value.baseline_total),
            ]);
        }
    }
    text.limited(answer.fields.len(), answer.total, "fields");
    if !answer.skipped.is_empty() {
        let names = Vec::from_iter(answer.skipped.iter().map(|it| it.field.as_str()));
        text.remark(&format!("not compared: {}", names.join(", ")));
    }
    Ok(text.finish(&answer.notes.texts(), &answer.completeness))
}

fn percent(share: f64) -> String {
    format!("{:.1} %", share * 100.0)
}
