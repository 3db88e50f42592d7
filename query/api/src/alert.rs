//! Alerts that fire or have ended.

use std::collections::BTreeMap;

use needle_model::UnixNanos;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::{self, Rfc3339Time};

/// The alerts that fire or are pending.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertsAnswer {
    /// Firing ones first, then the newest.
    pub alerts: Vec<Alert>,
    /// The number of rules.
    pub rules: usize,
    /// Why alerts may be missing or not arrive, for example an invalid rule file.
    pub problems: Vec<String>,
}

/// The alerts that have ended.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertHistoryAnswer {
    /// The last to end first. A rule keeps its last 200.
    pub alerts: Vec<Alert>,
    /// Their number, with those beyond the limit.
    pub total: usize,
}

/// A row of a rule's table, or a cause, over time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Alert {
    /// The name of its rule.
    pub rule: String,
    /// Whether it fires.
    pub state: AlertState,
    /// `alertname`, `tenant`, the labels of the rule and the groups of the row.
    pub labels: BTreeMap<String, String>,
    /// Identifies the labels, except the `affected_service` of a cause.
    pub fingerprint: String,
    /// What the last evaluation with this alert has found.
    pub summary: String,
    /// The computed columns of the row, as text.
    pub values: BTreeMap<String, String>,
    /// The time of the first evaluation that has found it.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub since: UnixNanos,
    /// The time from which it fires; null while it is pending.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub fired: Option<UnixNanos>,
    /// The time of its end.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub ended: Option<UnixNanos>,
    /// Up to three of its records, one line each. An alert that has ended has none.
    pub samples: Vec<String>,
    /// An id that opens the journey of an example.
    #[schema(required)]
    pub journey: Option<String>,
    /// The root cause, if the server has found one.
    #[schema(required)]
    pub cause: Option<AlertCause>,
    /// The page of the UI that shows it, relative to this server.
    pub link: String,
}

/// Whether an alert fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AlertState {
    /// It has not lasted for the time `for` of its rule yet.
    Pending,
    /// It fires.
    Firing,
    /// It has ended.
    Resolved,
    /// A newer server has sent one that this program does not know.
    #[serde(other, skip_serializing)]
    Unknown,
}

/// The cause of an alert.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertCause {
    /// The service that is the root cause.
    pub service: String,
    /// `slow`, `network`, `errors` or `changed`.
    pub kind: String,
    /// What has happened, to whom, and with which fields.
    pub summary: String,
    /// The time of the first affected request.
    #[serde(with = "time")]
    #[schema(value_type = Rfc3339Time)]
    pub began: UnixNanos,
}

/// A rule, with the keys of the rule file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AlertRule)]
pub struct RuleText {
    /// Unique within its tenant.
    #[schema(example = "errors")]
    pub name: String,
    /// Each row of its table is an alert. A query for records has one alert while any matches.
    #[serde(default)]
    #[schema(example = "level:error | count() by service | where count>3")]
    pub query: String,
    /// Whether its alerts are causes. The query then selects requests.
    #[serde(default)]
    pub why: bool,
    /// The length of the time range of the query; `5m` by default.
    pub window: Option<String>,
    /// The time between two evaluations; `30s` by default.
    pub every: Option<String>,
    /// How long a row must last before its alert fires.
    pub r#for: Option<String>,
    /// How long before the evaluation the window ends, for records that arrive late.
    pub delay: Option<String>,
    /// In a request, only the tenant of its token.
    pub tenant: Option<String>,
    /// The role that owns it. The rule reads only the records of that role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The largest number of its alerts: 100 by default, up to 1,000.
    pub limit: Option<usize>,
    /// Further labels of its alerts.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Further annotations of its alerts.
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
}

/// The rules of the tenant.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertRulesAnswer {
    /// By name.
    pub rules: Vec<AlertRuleStatus>,
    /// The names of those who get alerts. Without any, alerts are only listed.
    pub receivers: Vec<String>,
    /// Whether this client may save and delete rules.
    pub can_change: bool,
    /// Why alerts may be missing or not arrive, for example an invalid rule file.
    pub problems: Vec<String>,
}

/// A rule and its last evaluation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertRuleStatus {
    /// The rule.
    pub rule: RuleText,
    /// Whether it is in the rule file. The API cannot change such a rule.
    pub in_file: bool,
    /// The time of its last evaluation.
    #[serde(with = "time")]
    #[schema(required, value_type = Option<Rfc3339Time>)]
    pub evaluated: Option<UnixNanos>,
    /// Why that has failed.
    #[schema(required)]
    pub problem: Option<String>,
    /// Remarks on its query, for example that no record has one of its fields.
    pub notes: Vec<String>,
    /// The number of its alerts that fire.
    pub firing: usize,
    /// The number of those that are pending.
    pub pending: usize,
}
