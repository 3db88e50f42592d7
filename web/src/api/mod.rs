//! Contains the versions of the API, the tools for assistants, the APIs of other tools, and
//! their description.

mod foreign;
mod jaeger;
mod loki;
mod mcp;
mod span_metrics;
mod tempo;
pub(crate) mod v1;

use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::{Modify, OpenApi};

use crate::access::{Access, Routes, TOKEN};
use crate::monitoring;

/// The description of the API as OpenAPI 3.1. `GET /api/openapi.json` returns the same bytes, and
/// `web/openapi.json` is a copy of them.
pub fn openapi_json() -> String {
    let (description, _) = routes().split();
    let mut json =
        description.to_pretty_json().expect("the description holds only strings, numbers and maps");
    json.push('\n');
    json
}

/// A record as the API returns it.
pub fn record_json(record: needle_query::model::Record) -> String {
    serde_json::to_string(&needle_api::record::Record::from(record))
        .expect("wire types are always JSON")
}

/// All documented routes.
pub(crate) fn routes() -> Routes {
    let routes = v1::routes(Routes::new(Description::openapi()));
    let routes = routes.route(Access::Read, utoipa_axum::routes!(mcp::mcp));
    let foreign = [loki::API, tempo::API, jaeger::API, jaeger::API_V3];
    let routes = foreign.iter().fold(routes, |routes, api| api.add_to(routes));
    let routes = routes.route(Access::Read, utoipa_axum::routes!(span_metrics::span_metrics));
    monitoring::routes(routes)
}

/// The routes of a process that answers no queries.
pub(crate) fn monitoring_routes() -> Routes {
    monitoring::routes(Routes::new(Description::openapi()))
}

/// Adds the security scheme for tokens to the description.
struct Tokens;

impl Modify for Tokens {
    fn modify(&self, description: &mut utoipa::openapi::OpenApi) {
        let words = "A token of `needle token create`. Without tokens, none is needed on \
            localhost. As soon as a token exists, every request needs one.";
        let scheme = SecurityScheme::Http(
            HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(words)).build(),
        );
        description.components.get_or_insert_default().add_security_scheme(TOKEN, scheme);
    }
}

#[derive(OpenApi)]
#[openapi(
    info(
        title = "needle",
        description = "Logs and traces of a request, stitched into one tree, across every service. \
            Times are RFC 3339 or unix nanoseconds in, RFC 3339 with nanoseconds out. Without \
            `start` and `end` everything is searched. Every answer says in `completeness` what was \
            searched and what was not. Errors have the body ErrorBody, those of an import \
            ImportError.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
        contact()
    ),
    modifiers(&Tokens),
    tags(
        (name = "records", description = "Log records and spans"),
        (name = "fields", description = "Fields and their values"),
        (name = "journeys", description = "All records of a request as a tree"),
        (name = "services", description = "Services"),
        (name = "alerts", description = "Alerts and their rules"),
        (name = "boards", description = "Named pages of saved queries"),
        (name = "assistants", description = "Model Context Protocol"),
        (name = "grafana", description = "The APIs of Loki, Tempo and Jaeger"),
        (name = "import", description = "Import of records"),
        (name = "session", description = "Sessions of browsers"),
        (name = "operation", description = "Operation of the server")
    )
)]
struct Description;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_openapi_file_is_current() {
        needle_test_support::generated::assert_current("openapi.json", &openapi_json());
    }

    #[test]
    #[should_panic(expected = "two types of the API have the name Session")]
    fn two_types_with_the_same_name_are_refused() {
        #[derive(utoipa::ToSchema)]
        #[expect(dead_code, reason = "only its schema is used")]
        struct Session {
            number: u64,
        }
        #[utoipa::path(get, path = "/other", responses((status = 200, body = Session)))]
        async fn other() {}
        routes().route(Access::Read, utoipa_axum::routes!(other));
    }

    #[test]
    fn every_route_has_a_scope_or_is_known_to_need_none() {
        const OPEN: [&str; 7] = [
            "/health",
            "/healthz",
            "/readyz",
            "/api/v1/session",
            "/api/v1/session/login",
            "/api/v1/session/oidc",
            "/api/v1/session/oidc/callback",
        ];
        let description: serde_json::Value = serde_json::from_str(&openapi_json()).unwrap();
        for (path, operations) in description["paths"].as_object().unwrap() {
            for (method, operation) in operations.as_object().unwrap() {
                let scopes = operation["security"][0][TOKEN].as_array();
                assert_eq!(scopes.is_none(), OPEN.contains(&path.as_str()), "{method} {path}");
                assert!(scopes.is_none_or(|scopes| scopes.len() == 1), "{method} {path}");
            }
        }
    }

    #[test]
    fn every_reference_has_a_schema() {
        let json = openapi_json();
        let description: serde_json::Value = serde_json::from_str(&json).unwrap();
        let mut references = 0;
        for reference in json.split("\"$ref\": \"#").skip(1) {
            let pointer = reference.split('"').next().unwrap();
            assert!(description.pointer(pointer).is_some(), "{pointer} is not described");
            references += 1;
        }
        assert!(references > 20, "{references}");
    }
}
