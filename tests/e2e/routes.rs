//! Lists the routes of the API, and checks them against the manual and the OpenAPI description.

use serde_json::Value;

use crate::guard::token;
use crate::harness::repository;
use crate::otlp::configured;
use crate::ui::run_script;

/// The method and the path of each route. The router generates the file.
pub(crate) fn described() -> Vec<(String, String)> {
    let description: Value = serde_json::from_str(include_str!("../../web/openapi.json")).unwrap();
    let routes = description["paths"].as_object().unwrap().iter().flat_map(|(path, methods)| {
        methods.as_object().unwrap().keys().map(move |method| (method.to_uppercase(), path.clone()))
    });
    routes.collect()
}

#[test]
fn the_manual_has_every_route() {
    let page = |name: &str| std::fs::read_to_string(repository().join("docs").join(name)).unwrap();
    let (own, of_grafana, mut missing) = (page("http-api.md"), page("grafana.md"), described());
    assert!(!missing.is_empty());
    missing.retain(|(method, path)| {
        let rest = ["/loki/api/v1/", "/tempo/api/", "/jaeger/api/"].map(|it| path.strip_prefix(it));
        match rest.into_iter().flatten().next().filter(|rest| *rest != "push") {
            Some(rest) => !of_grafana.contains(&format!("`{rest}`")),
            None => !own.contains(&format!("`{method} {path}`")),
        }
    });
    assert!(missing.is_empty(), "the manual lacks {missing:?}");
}

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "the validator is among the packages of the UI")]
fn the_responses_of_every_route_fit_the_description() {
    let (_settings, server) = configured("[web]\ntail_heartbeat_ms = 50\n");
    let [admin, ingest] = ["admin", "ingest"].map(|scope| token(&server, scope, "default"));
    let url = server.url();
    run_script(
        "openapi",
        &[("NEEDLE_URL", &url), ("ADMIN_TOKEN", &admin), ("INGEST_TOKEN", &ingest)],
    );
}
