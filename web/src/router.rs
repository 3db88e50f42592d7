//! Combines all routes.

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::response::IntoResponse;
use axum::routing::get;
use bytes::Bytes;

use crate::access::Access;
use crate::error::ApiError;
use crate::state::Web;
use crate::{api, assets, middleware};

impl Web {
    /// All routes with their middleware. `guard` adds the authentication layer to the routes that
    /// require a permission. This layer also adds the tenant to each request, and the [`Access`]
    /// that its client has.
    pub fn router(&self, guard: impl Fn(Access, Router) -> Router) -> Router {
        let (_, groups) =
            if self.has_queries { api::routes().split() } else { api::monitoring_routes().split() };
        let description = Bytes::from(api::openapi_json());
        let describe = move || async move {
            ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], description)
                .into_response()
        };
        let mut own = Router::new().route("/api/openapi.json", get(describe));
        for (access, group) in groups.into_iter().filter(|(_, group)| group.has_routes()) {
            let group = group.with_state(self.clone());
            own = own.merge(if access == Access::Open { group } else { guard(access, group) });
        }
        own = if self.has_queries {
            let base: Arc<str> = self.base_path().into();
            let page = move |method, uri, headers| {
                std::future::ready(assets::serve(&base, &method, &uri, &headers))
            };
            // Splunk's clients post to the page of a service with this name.
            own.route("/services/collector", get(page.clone())).fallback(page)
        } else {
            own.fallback(async || ApiError::NoQueries)
        };
        middleware::around(own, self.shared.further_routes.clone(), &self.metrics)
    }
}
