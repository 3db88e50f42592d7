//! Holds the state of the HTTP API, and creates its routes.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use needle_query::model::Tenant;
use needle_query::{
    AlertStore, MetadataStore, Query, QueryEngine, QueryError, RecordFilter, RuleAccess,
};
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use crate::boards::Boards;
use crate::documents::{Documents, SaveError};
use crate::error::ApiError;
use crate::formats::LineFormats;
use crate::identity::{Access, AuditEvent, Identity, Role};
use crate::metrics::WebMetrics;
use crate::middleware;
use crate::owners::{Owners, foreign_role, role_keys};
use crate::saved::SavedSearches;
use crate::settings::WebSettings;
use crate::status::{StatusAnswer, StatusSource};
use crate::ui_settings::UiSettings;

/// Names those who get the alerts of a tenant.
pub type ReceiverNames = Arc<dyn Fn(&Tenant) -> Vec<String> + Send + Sync>;

/// The HTTP API and the UI. Clones share their state.
#[derive(Clone)]
pub struct Web {
    pub(super) shared: Arc<ApiState>,
    engine: Arc<QueryEngine>,
    /// Who sends the request.
    identity: Identity,
    is_admin: bool,
    roles: Arc<[Role]>,
    pub(super) metrics: WebMetrics,
    /// Boards and saved searches.
    documents: Documents,
    pub(crate) formats: Option<Arc<dyn LineFormats>>,
    ui_settings: Arc<UiSettings>,
    alerts: AlertStore,
    receivers: ReceiverNames,
    external_url: Arc<str>,
    status: StatusSource,
    pub(super) has_queries: bool,
    /// None on one machine.
    pub(crate) roles_of_node: Option<String>,
    /// What to tell the client of a path without a route, if it seems to mean another.
    pub(super) path_hint: fn(&str) -> Option<String>,
    /// Why the program refuses all requests, if it does.
    pub(super) refusal: Arc<dyn Fn() -> Option<String> + Send + Sync>,
}

pub(super) struct ApiState {
    settings: WebSettings,
    registry: Arc<Registry>,
    pub(super) further_routes: Router,
    /// Cancelled when the server shuts down. Then tails end, and the server is no longer ready.
    closing: CancellationToken,
}

/// The state of the routes. A route gets the [`Web`] in it only as that of its client, so it cannot
/// forget the filter.
#[derive(Clone)]
pub(crate) struct RouterState(Web);

impl FromRequestParts<RouterState> for Web {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &RouterState) -> Result<Web, Infallible> {
        let identity: Identity = parts.extensions.get().cloned().unwrap_or_default();
        let is_admin = parts.extensions.get() == Some(&Access::Admin);
        let filter = identity.filter.clone();
        let mut web = Web { identity, is_admin, ..state.0.clone() };
        if let Some(memory) = parts.extensions.get().cloned() {
            web.engine = Arc::new(web.engine.with_answer_memory(memory));
        }
        if let Some(filter) = filter {
            web.engine = Arc::new(web.engine.with_filter(Some(filter)));
        }
        Ok(web)
    }
}

impl Web {
    /// Creates the API for `engine`. `/metrics` returns the metrics in `registry`. `further_routes`
    /// are additional routes of this listener (`POST /api/v1/logs`, `/v1/logs`, `/v1/traces`, and
    /// those of the program), which have their own authentication and no fallback. `settings` have
    /// passed [`WebSettings::check`].
    pub fn new(
        engine: QueryEngine,
        settings: WebSettings,
        registry: Arc<Registry>,
        further_routes: Router,
    ) -> Web {
        let closing = CancellationToken::new();
        let shared = ApiState { settings, registry, further_routes, closing };
        let status: StatusSource = Arc::new(|_| StatusAnswer::default());
        Web {
            shared: Arc::new(shared),
            engine: Arc::new(engine),
            identity: Identity::default(),
            is_admin: false,
            roles: Arc::default(),
            metrics: WebMetrics::default(),
            documents: Documents::default(),
            formats: None,
            ui_settings: Arc::default(),
            alerts: AlertStore::default(),
            receivers: Arc::new(|_| Vec::new()),
            external_url: Arc::default(),
            status,
            has_queries: true,
            roles_of_node: None,
            path_hint: |_| None,
            refusal: Arc::new(|| None),
        }
    }

    /// Whether this process answers queries. A node of a cluster that does not has only the routes
    /// for monitoring.
    #[must_use]
    pub fn with_queries(self, has_queries: bool) -> Web {
        Web { has_queries, ..self }
    }

    /// Names the roles of this node of a cluster in `/readyz`.
    #[must_use]
    pub fn with_roles_of_node(self, roles_of_node: Option<String>) -> Web {
        Web { roles_of_node, ..self }
    }

    /// A 404 has the hint that this returns for its path.
    #[must_use]
    pub fn with_path_hint(self, path_hint: fn(&str) -> Option<String>) -> Web {
        Web { path_hint, ..self }
    }

    /// The server is not ready while `refusal` returns a reason.
    #[must_use]
    pub fn with_refusal(self, refusal: Arc<dyn Fn() -> Option<String> + Send + Sync>) -> Web {
        Web { refusal, ..self }
    }

    /// Uses `metrics`, which [`WebMetrics::register`] added to the registry before it was shared.
    /// Otherwise the metrics are not visible.
    #[must_use]
    pub fn with_metrics(self, metrics: WebMetrics) -> Web {
        Web { metrics, ..self }
    }

    /// Keeps boards and saved searches there. Without this they are gone when the server ends.
    #[must_use]
    pub fn with_documents(self, store: Arc<dyn MetadataStore>) -> Web {
        Web { documents: Documents { store }, ..self }
    }

    /// Shows and changes the formats of log lines there.
    #[must_use]
    pub fn with_formats(self, formats: Arc<dyn LineFormats>) -> Web {
        Web { formats: Some(formats), ..self }
    }

    /// Lets these roles own boards, saved searches and rules.
    #[must_use]
    pub fn with_roles(self, roles: Vec<Role>) -> Web {
        Web { roles: roles.into(), ..self }
    }

    /// Gives each new role the boards and saved searches of the readers with its filter. This
    /// blocks. After a failure, the next request for them does it.
    pub fn migrate_to_roles(&self) {
        for tenant in BTreeSet::from_iter(self.roles.iter().map(|role| &role.tenant)) {
            if let Err(error) = role_keys(&self.documents, tenant, &self.roles) {
                tracing::warn!(
                    "cannot record the roles of the tenant {}: {error}",
                    tenant.as_str()
                );
            }
        }
    }

    /// Gives the UI these columns and links, which have passed [`UiSettings::check`].
    #[must_use]
    pub fn with_ui_settings(self, settings: UiSettings) -> Web {
        Web { ui_settings: Arc::new(settings), ..self }
    }

    /// Keeps rules there, and reads their alerts. `receivers` names those who get them.
    #[must_use]
    pub fn with_alerts(self, alerts: AlertStore, receivers: ReceiverNames) -> Web {
        Web { alerts, receivers, ..self }
    }

    /// Begins the links for assistants with this address, which has no `/` at its end. The page of
    /// the UI loads its files from below its path.
    #[must_use]
    pub fn with_external_url(self, url: &str) -> Web {
        Web { external_url: url.into(), ..self }
    }

    /// Answers `GET /api/v1/status` from `status`.
    #[must_use]
    pub fn with_status(self, status: StatusSource) -> Web {
        Web { status, ..self }
    }

    /// Prepares for a shutdown: tails end, and the server is no longer ready.
    pub fn close(&self) {
        self.shared.closing.cancel();
    }

    pub(crate) fn engine(&self) -> &QueryEngine {
        &self.engine
    }

    pub(crate) fn router_state(&self) -> RouterState {
        RouterState(self.clone())
    }

    /// The filter of the client.
    pub(crate) fn filter(&self) -> Option<&RecordFilter> {
        self.engine.filter()
    }

    /// Refuses a client with a filter, for an answer that is about all records.
    pub(crate) fn require_no_filter(&self) -> Result<(), ApiError> {
        let message =
            "this answer also counts records outside your filter: use a token without one";
        self.filter()
            .map_or(Ok(()), |_| Err(ApiError::Denied(StatusCode::FORBIDDEN, message.into())))
    }

    /// Refuses a client that may not see all tenants, for an answer that is about them.
    pub(crate) fn require_whole_server(&self, tenant: &Tenant) -> Result<(), ApiError> {
        if *tenant != Tenant::default() {
            let message = "this answer is about all tenants: use a token of the tenant `default`";
            return Err(ApiError::Denied(StatusCode::FORBIDDEN, message.into()));
        }
        self.require_no_filter()
    }

    /// The error for an id that no visible record has.
    pub(crate) fn unknown_id(&self, id: String) -> ApiError {
        match self.filter() {
            Some(filter) => ApiError::IdOutsideFilter { id, filter: filter.text().to_owned() },
            None => ApiError::UnknownId { id },
        }
    }

    /// Logs a change by the client.
    pub(crate) fn audit(&self, action: &str, tenant: &Tenant, what: String) {
        AuditEvent::new(action, &self.identity.subject, Some(tenant), what).log();
    }

    /// Logs the deletion of something with a name if there was such a thing, and passes that on.
    pub(crate) fn audit_deletion<E>(
        &self,
        action: &str,
        (tenant, name): (&Tenant, &str),
        deleted: Result<bool, E>,
    ) -> Result<bool, E> {
        if matches!(deleted, Ok(true)) {
            self.audit(action, tenant, name.to_owned());
        }
        deleted
    }

    pub(crate) fn settings(&self) -> &WebSettings {
        &self.shared.settings
    }

    pub(crate) fn registry(&self) -> &Registry {
        &self.shared.registry
    }

    pub(crate) fn metrics(&self) -> &WebMetrics {
        &self.metrics
    }

    pub(crate) fn saved(&self) -> SavedSearches<'_> {
        SavedSearches(&self.documents)
    }

    pub(crate) fn boards(&self) -> Boards<'_> {
        Boards(&self.documents)
    }

    /// The owners that the client sees.
    pub(crate) fn owners(&self, tenant: &Tenant) -> Result<Owners, SaveError> {
        Owners::of(&self.documents, (tenant, &self.roles), &self.identity, self.is_admin)
    }

    /// The rules that the client sees.
    pub(crate) fn visible_rules(&self) -> RuleAccess {
        self.rules_of_roles(self.filter().is_none())
    }

    /// The rules that the client changes; none if it has neither a role nor the scope `admin`.
    pub(crate) fn changeable_rules(&self) -> Option<RuleAccess> {
        (self.is_admin || !self.identity.roles.is_empty()).then(|| self.rules_of_roles(false))
    }

    fn rules_of_roles(&self, has_common: bool) -> RuleAccess {
        match self.is_admin {
            true => RuleAccess::All,
            false => RuleAccess::Roles { names: self.identity.roles.clone(), has_common },
        }
    }

    /// The role of this name, if the client has it.
    pub(crate) fn role(&self, tenant: &Tenant, name: &String) -> Result<&Role, ApiError> {
        let role = self.roles.iter().find(|role| role.name == *name && role.tenant == *tenant);
        role.filter(|_| self.visible_rules().has(Some(name))).ok_or_else(|| foreign_role(name))
    }

    pub(crate) fn ui_settings(&self) -> &UiSettings {
        &self.ui_settings
    }

    /// The path of the external address; empty at the root of a host.
    pub(crate) fn base_path(&self) -> &str {
        let rest = self.external_url.split_once("://").map_or("", |(_, rest)| rest);
        rest.find('/').map_or("", |at| &rest[at..])
    }

    pub(crate) fn alerts(&self) -> &AlertStore {
        &self.alerts
    }

    pub(crate) fn receivers(&self, tenant: &Tenant) -> Vec<String> {
        (self.receivers)(tenant)
    }

    pub(crate) fn external_url(&self) -> &str {
        &self.external_url
    }

    pub(crate) fn status(&self, tenant: &Tenant) -> StatusAnswer {
        (self.status)(tenant)
    }

    pub(crate) fn closing(&self) -> &CancellationToken {
        &self.shared.closing
    }

    /// Parses the parameter `q` of a query of some kind, such as `search`.
    pub(crate) async fn parse(
        &self,
        kind: &'static str,
        q: Option<&str>,
    ) -> Result<Query, ApiError> {
        let Some(text) = q else { return Ok(Query::default()) };
        Ok(self.engine().parse(kind, text.to_owned()).await?)
    }

    /// The engine for a query. It stops shortly before the timeout if the client accepts a part.
    pub(crate) fn engine_within(&self, timeout: Timeout) -> QueryEngine {
        if !timeout.allows_partial {
            return self.engine().clone();
        }
        self.engine().with_timeout(self.shared.settings.query_timeout(timeout.asked))
    }

    /// Runs a query with the timeout in its request, or by default with `query_timeout_ms`.
    pub(crate) async fn within<T>(
        &self,
        timeout: Timeout,
        query: impl Future<Output = Result<T, QueryError>>,
    ) -> Result<T, ApiError> {
        middleware::in_time(self.shared.settings.query_timeout(timeout.asked), query).await
    }
}

/// How long a client waits for a query, and what it gets if the query takes longer.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Timeout {
    /// None for the default of the server.
    pub(crate) asked: Option<Duration>,
    /// Whether the client accepts an answer for a part of the time range in place of an error.
    pub(crate) allows_partial: bool,
}

impl Timeout {
    /// The same time, for a response that cannot be mistaken for the whole answer.
    pub(crate) fn allowing_partial(self) -> Timeout {
        Timeout { allows_partial: true, ..self }
    }
}
