//! Implements `GET /api/v1/alerts` and `GET /api/v1/alerts/history`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use axum::response::Response;
use needle_api::alert::{Alert, AlertCause, AlertHistoryAnswer, AlertState, AlertsAnswer};
use needle_query as query;
use needle_query::model::{Tenant, UnixNanos};
use serde::Deserialize;

use super::parameters::{CurrentTenant, NoParameters, Parameters, number, time_range};
use super::response::{self, blocking};
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

const HISTORY_LIMIT_DEFAULT: usize = 200;

/// Parameters of the history.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AlertHistoryParameters {
    /// Only alerts that have ended at or after this time: RFC 3339 or unix nanoseconds.
    start: Option<String>,
    /// Only alerts that have fired before this time.
    end: Option<String>,
    /// Maximum number of alerts; 200 by default.
    #[param(value_type = Option<usize>)]
    limit: Option<String>,
}

/// The alerts that fire or are pending.
#[utoipa::path(
    get,
    path = "/api/v1/alerts",
    tag = "alerts",
    responses(
        (status = 200, description = "Alerts", body = AlertsAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn alerts(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    _: Parameters<NoParameters>,
) -> Result<Response, ApiError> {
    let answer = current(&web, tenant).await?;
    Ok(response::json(move || answer).await)
}

/// The alerts that a reader sees, the firing ones first.
pub(crate) async fn current(web: &Web, tenant: Tenant) -> Result<AlertsAnswer, ApiError> {
    let list = rules_of(web, tenant).await?;
    let rules = list.rules.len();
    let problems = problems(&list);
    let mut alerts = all(list, |state| state.alerts);
    alerts.sort_by_key(|alert| Reverse((alert.fired, alert.since)));
    Ok(AlertsAnswer { alerts, rules, problems })
}

/// The alerts that have ended.
#[utoipa::path(
    get,
    path = "/api/v1/alerts/history",
    tag = "alerts",
    params(AlertHistoryParameters),
    responses(
        (status = 200, description = "Alerts", body = AlertHistoryAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn history(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Parameters(parameters): Parameters<AlertHistoryParameters>,
) -> Result<Response, ApiError> {
    let (start, end) = time_range(parameters.start, parameters.end)?;
    let limit = number("limit", parameters.limit, usize::MAX)?.unwrap_or(HISTORY_LIMIT_DEFAULT);
    let list = rules_of(&web, tenant).await?;
    Ok(response::json(move || {
        let mut alerts = all(list, |state| state.history);
        alerts.retain(|alert| alert.ended >= start && (end.is_none() || alert.fired < end));
        alerts.sort_by_key(|alert| Reverse(alert.ended));
        let total = alerts.len();
        alerts.truncate(limit);
        AlertHistoryAnswer { alerts, total }
    })
    .await)
}

pub(super) async fn rules_of(web: &Web, tenant: Tenant) -> Result<query::RuleList, ApiError> {
    if web.filter().is_some() && web.changeable_rules().is_none() {
        let problem =
            "alerts are about all records, so a reader with a filter and no role sees none";
        return Ok(query::RuleList { rules: Vec::new(), problems: vec![problem.to_owned()] });
    }
    let (store, access) = (web.alerts().clone(), web.visible_rules());
    Ok(blocking(move || store.list(&tenant, &access, UnixNanos::now())).await?)
}

/// The problems of the rules, and one for each receiver that gets no alerts.
pub(super) fn problems(list: &query::RuleList) -> Vec<String> {
    let errors = list.rules.iter().flat_map(|listed| &listed.state.delivery_errors);
    let errors = errors.collect::<BTreeMap<_, _>>().into_iter();
    let errors = errors.map(|(name, error)| format!("cannot send alerts to {name}: {error}"));
    list.problems.iter().cloned().chain(errors).collect()
}

fn all(list: query::RuleList, of: fn(query::RuleState) -> Vec<query::Alert>) -> Vec<Alert> {
    let of_rule = |query::ListedRule { rule, state, .. }| {
        of(state).into_iter().map(move |alert| alert_of(&rule.name, alert))
    };
    list.rules.into_iter().flat_map(of_rule).collect()
}

/// An alert of a rule, as the API has it.
pub(super) fn alert_of(rule: &str, alert: query::Alert) -> Alert {
    let (fingerprint, link) = (alert.fingerprint(), alert.link());
    let labels = alert.all_labels();
    let query::AlertEvidence { samples, journey, cause, .. } = alert.evidence.unwrap_or_default();
    Alert {
        rule: rule.to_owned(),
        state: match (alert.fired, alert.ended) {
            (None, _) => AlertState::Pending,
            (_, None) => AlertState::Firing,
            _ => AlertState::Resolved,
        },
        labels,
        fingerprint,
        summary: alert.summary,
        values: alert.values,
        since: alert.since,
        fired: alert.fired,
        ended: alert.ended,
        samples: if alert.ended.is_none() { samples } else { Vec::new() },
        journey,
        cause: cause.map(|query::AlertCause { service, kind, summary, began }| AlertCause {
            service,
            kind,
            summary,
            began,
        }),
        link,
    }
}
