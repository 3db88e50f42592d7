//! Implements `/api/v1/alerts/rules` and `POST /api/v1/alerts/preview`.

use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use needle_api::alert::{Alert, AlertRuleStatus, AlertRulesAnswer, RuleText};
use needle_query as query;
use needle_query::model::{Tenant, UnixNanos};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::alerts::{alert_of, problems, rules_of};
use super::parameters::{
    CurrentTenant, NoParameters, Parameters, QueryWithTimeout, TimeoutParameter, time_range,
};
use super::response::{self, blocking};
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// Whether there was such a rule.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RemovedRule {
    /// False: there was none.
    deleted: bool,
}

/// A rule to try on stored records.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AlertPreviewRequest {
    /// The rule.
    rule: RuleText,
    /// The first evaluation is after this time: RFC 3339 or unix nanoseconds. By default the time
    /// of the first record.
    start: Option<String>,
    /// The last one is at this time, or now if that is earlier.
    end: Option<String>,
    /// `next_cursor` of the previous page.
    cursor: Option<String>,
}

/// A page of the alerts that a rule would have had.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AlertPreviewAnswer {
    /// Those that ended on this page, without samples and cause. The last page also has those that
    /// still fire.
    alerts: Vec<Alert>,
    /// The share of the time range that is done, from 0 to 1.
    progress: f64,
    /// The cursor of the next page; null on the last one.
    #[schema(required)]
    next_cursor: Option<String>,
    /// Remarks on the query and on the windows. A later page may repeat them.
    notes: Vec<String>,
    /// Whether an evaluation had a partial answer. The notes say why.
    partial: bool,
}

/// The rules, with the outcome of their last evaluation.
#[utoipa::path(
    get,
    path = "/api/v1/alerts/rules",
    operation_id = "list_alert_rules",
    tag = "alerts",
    responses(
        (status = 200, description = "Rules", body = AlertRulesAnswer),
        (status = 400, description = "Bad parameter", body = ErrorBody)
    )
)]
pub(crate) async fn list(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    _: Parameters<NoParameters>,
) -> Result<Response, ApiError> {
    let receivers = web.receivers(&tenant);
    let list = rules_of(&web, tenant).await?;
    let status = |query::ListedRule { rule, source, state }| {
        let firing = state.alerts.iter().filter(|alert| alert.is_firing()).count();
        AlertRuleStatus {
            rule,
            in_file: source == query::RuleSource::File,
            evaluated: state.evaluated,
            problem: state.problem,
            notes: state.notes,
            firing,
            pending: state.alerts.len() - firing,
        }
    };
    Ok(response::json(move || AlertRulesAnswer {
        problems: problems(&list),
        rules: list.rules.into_iter().map(status).collect(),
        receivers,
        can_change: web.changeable_rules().is_some(),
    })
    .await)
}

/// Saves a rule, in place of the one with its name. The server evaluates it within seconds. It
/// needs the scope `admin`, or the role of the rule.
#[utoipa::path(
    put,
    path = "/api/v1/alerts/rules/{name}",
    operation_id = "save_alert_rule",
    tag = "alerts",
    params(("name" = String, Path, description = "The name of the rule")),
    request_body = RuleText,
    responses(
        (status = 200, description = "Saved, with these defaults", body = RuleText),
        (status = 400, description = "The rule is invalid, or in the rule file", body = ErrorBody)
    )
)]
pub(crate) async fn save(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
    body: Bytes,
) -> Result<Response, ApiError> {
    let access = changeable(&web)?;
    let mut text: RuleText = read(&body)?;
    if let (None, query::RuleAccess::Roles { names, .. }) = (&text.role, &access) {
        let [only] = names.as_slice() else {
            return Err(refused(format!("give the rule a role: {}", names.join(" or "))));
        };
        text.role = Some(only.clone());
    }
    text.role.as_ref().map(|name| web.role(&tenant, name)).transpose()?;
    if text.name != name {
        return Err(refused(format!(
            "the rule is named {:?}, but its path has {name:?}",
            text.name
        )));
    }
    let rule = checked(text, &tenant).await?;
    let save = move || {
        let what = serde_json::to_string(&rule.text).expect("a rule is a plain struct");
        let saved = web.alerts().save_rule(&rule, &access);
        saved.inspect(|()| web.audit("rule.save", &tenant, what)).map(|()| rule.text)
    };
    let saved = blocking(save).await?;
    Ok(response::json(move || saved).await)
}

/// Deletes a rule with its history. Its alerts end. It needs the scope `admin`, or the role of the
/// rule.
#[utoipa::path(
    delete,
    path = "/api/v1/alerts/rules/{name}",
    operation_id = "remove_alert_rule",
    tag = "alerts",
    params(("name" = String, Path, description = "The name of the rule")),
    responses(
        (status = 200, description = "It is gone", body = RemovedRule),
        (status = 400, description = "The rule is in the rule file", body = ErrorBody)
    )
)]
pub(crate) async fn remove(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    Path(name): Path<String>,
) -> Result<Response, ApiError> {
    let (id, access) = (query::RuleId { tenant, name }, changeable(&web)?);
    let remove = move || {
        let deleted = web.alerts().remove_rule(&id, &access);
        web.audit_deletion("rule.delete", (&id.tenant, &id.name), deleted)
    };
    let deleted = blocking(remove).await?;
    Ok(response::json(move || RemovedRule { deleted }).await)
}

/// Shows when a rule would have fired. It saves and sends nothing.
#[utoipa::path(
    post,
    path = "/api/v1/alerts/preview",
    tag = "alerts",
    params(TimeoutParameter),
    request_body = AlertPreviewRequest,
    responses(
        (status = 200, description = "A page", body = AlertPreviewAnswer),
        (status = 400, description = "Bad rule, time or cursor", body = ErrorBody),
        (status = 422, description = "A query of the rule exceeds a limit", body = ErrorBody)
    )
)]
pub(crate) async fn preview(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    QueryWithTimeout { timeout, .. }: QueryWithTimeout<NoParameters>,
    body: Bytes,
) -> Result<Response, ApiError> {
    let AlertPreviewRequest { rule, start, end, cursor } = read(&body)?;
    let engine = match &rule.role {
        Some(name) => web.engine().with_filter(web.role(&tenant, name)?.filter.clone()),
        None => web.engine().clone(),
    };
    let (name, rule) = (rule.name.clone(), checked(rule, &tenant).await?);
    let ((start, end), now) = (time_range(start, end)?, UnixNanos::now());
    let request = query::PreviewRequest {
        rule,
        start: start.unwrap_or_default(),
        end: end.map_or(now, |end| end.min(now)),
        // The engine refuses what is no cursor.
        cursor: cursor.map(|cursor| URL_SAFE_NO_PAD.decode(cursor).unwrap_or_default()),
        timeout: web.settings().query_timeout(timeout.asked),
    };
    let page = engine.preview_rule(request).await?;
    Ok(response::json(move || AlertPreviewAnswer {
        alerts: page.alerts.into_iter().map(|alert| alert_of(&name, alert)).collect(),
        progress: page.progress,
        next_cursor: page.cursor.map(|cursor| URL_SAFE_NO_PAD.encode(cursor)),
        notes: page.notes,
        partial: page.is_partial,
    })
    .await)
}

fn changeable(web: &Web) -> Result<query::RuleAccess, ApiError> {
    let message = "this token has the scope read and no role, but a change of rules needs admin or \
                   a role: create one with `needle token create --scope admin`, or with --role";
    web.changeable_rules().ok_or_else(|| ApiError::Denied(StatusCode::FORBIDDEN, message.into()))
}

async fn checked(mut text: RuleText, tenant: &Tenant) -> Result<query::Rule, ApiError> {
    let own = tenant.as_str();
    let named = text.tenant.get_or_insert_with(|| own.to_owned());
    if named != own {
        return Err(refused(format!(
            "rule {:?} is for the tenant {named:?}, not for {own:?}: use a token of that tenant",
            text.name
        )));
    }
    blocking(move || query::Rule::new(text, query::RuleSource::Api)).await.map_err(refused)
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(body).map_err(|error| refused(format!("invalid request body: {error}")))
}

fn refused(problem: String) -> ApiError {
    query::AlertStoreError::Refused(problem).into()
}
