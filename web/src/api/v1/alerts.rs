//! Implements `GET /api/v1/alerts` and `GET /api/v1/alerts/history`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use axum::response::Response;
use needle_query as query;
use needle_query::model::Tenant;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::{CurrentTenant, NoParameters, Parameters, number, time_range};
use super::response::{self, blocking};
use super::time::Rfc3339Time;
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

const HISTORY_LIMIT_DEFAULT: usize = 200;

/// The alerts that fire or are pending.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AlertsAnswer {
    /// Firing ones first, then the newest.
    alerts: Vec<Alert>,
    /// The number of rules.
    rules: usize,
    /// Why alerts may be missing or not arrive, for example an invalid rule file.
    problems: Vec<String>,
}

/// The alerts that have ended.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AlertHistoryAnswer {
    /// The last to end first. A rule keeps its last 200.
    alerts: Vec<Alert>,
    /// Their number, with those beyond the limit.
    total: usize,
}

/// A row of a rule's table, or a cause, over time.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Alert {
    /// The name of its rule.
    rule: String,
    /// Whether it fires.
    state: AlertState,
    /// `alertname`, `tenant`, the labels of the rule and the groups of the row.
    labels: BTreeMap<String, String>,
    /// Identifies the labels.
    fingerprint: String,
    /// What the last evaluation with this alert has found.
    summary: String,
    /// The computed columns of the row, as text.
    values: BTreeMap<String, String>,
    /// The time of the first evaluation that has found it.
    since: Rfc3339Time,
    /// The time from which it fires; null while it is pending.
    #[schema(required)]
    fired: Option<Rfc3339Time>,
    /// The time of its end.
    #[schema(required)]
    ended: Option<Rfc3339Time>,
    /// Up to three of its records, one line each. An alert that has ended has none.
    samples: Vec<String>,
    /// An id that opens the journey of an example.
    #[schema(required)]
    journey: Option<String>,
    /// Where the trouble began, if the server has found that.
    #[schema(required)]
    cause: Option<AlertCause>,
    /// The page of the UI that shows it, relative to this server.
    link: String,
}

/// Whether an alert fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertState {
    /// It has not lasted for the time `for` of its rule yet.
    Pending,
    /// It fires.
    Firing,
    /// It has ended.
    Resolved,
}

/// The cause of an alert.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AlertCause {
    /// The service in which the trouble began.
    service: String,
    /// `slow`, `network`, `errors` or `changed`.
    kind: String,
    /// What has happened, to whom, and with which fields.
    summary: String,
    /// The time of the first hurt request.
    began: Rfc3339Time,
}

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
    let list = rules_of(&web, tenant).await?;
    Ok(response::json(move || {
        let (rules, problems) = (list.rules.len(), problems(&list));
        let mut alerts = all(list, |state| state.alerts);
        alerts.sort_by_key(|alert| Reverse((alert.fired.map(|it| it.0), alert.since.0)));
        AlertsAnswer { alerts, rules, problems }
    })
    .await)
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
        alerts.retain(|alert| {
            let [fired, ended] = [alert.fired, alert.ended].map(|time| time.map(|it| it.0));
            ended >= start && (end.is_none() || fired < end)
        });
        alerts.sort_by_key(|alert| Reverse(alert.ended.map(|it| it.0)));
        let total = alerts.len();
        alerts.truncate(limit);
        AlertHistoryAnswer { alerts, total }
    })
    .await)
}

pub(super) async fn rules_of(web: &Web, tenant: Tenant) -> Result<query::RuleList, ApiError> {
    if web.filter().is_some() {
        let problem = "alerts are about all records, so a reader with a filter sees none";
        return Ok(query::RuleList { rules: Vec::new(), problems: vec![problem.to_owned()] });
    }
    let store = web.alerts().clone();
    Ok(blocking(move || store.list(&tenant, query::now())).await?)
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
        of(state).into_iter().map(move |alert| Alert::new(&rule.name, alert))
    };
    list.rules.into_iter().flat_map(of_rule).collect()
}

impl Alert {
    pub(super) fn new(rule: &str, alert: query::Alert) -> Alert {
        let (fingerprint, link) = (alert.fingerprint(), alert.link());
        let query::AlertEvidence { samples, journey, cause, .. } =
            alert.evidence.unwrap_or_default();
        Alert {
            rule: rule.to_owned(),
            state: match (alert.fired, alert.ended) {
                (None, _) => AlertState::Pending,
                (_, None) => AlertState::Firing,
                _ => AlertState::Resolved,
            },
            labels: alert.labels,
            fingerprint,
            summary: alert.summary,
            values: alert.values,
            since: alert.since.into(),
            fired: alert.fired.map(Into::into),
            ended: alert.ended.map(Into::into),
            samples: if alert.ended.is_none() { samples } else { Vec::new() },
            journey,
            cause: cause.map(|query::AlertCause { service, kind, summary, began }| AlertCause {
                service,
                kind,
                summary,
                began: began.into(),
            }),
            link,
        }
    }
}
