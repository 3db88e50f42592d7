//! Tests the default behaviour of exporters and log shippers, and the errors that their users need
//! if the configuration is wrong.

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::logs::v1::logs_service_client::LogsServiceClient;
use tonic::transport::{Channel, Endpoint};

use crate::guard::token;
use crate::harness::{Server, metric, poll, post, request_with};

const JSON: (&str, &str) = ("content-type", "application/json");

/// Exports logs over gRPC to the host `name` with this `authorization`.
fn export_as(
    server: &Server,
    name: &str,
    authorization: Option<&str>,
) -> Result<(), tonic::Status> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let endpoint: Endpoint = Channel::from_shared(server.otlp_grpc())
            .unwrap()
            .origin(format!("http://{name}").parse().unwrap());
        let mut request = tonic::Request::new(ExportLogsServiceRequest::default());
        if let Some(authorization) = authorization {
            request.metadata_mut().insert("authorization", authorization.parse().unwrap());
        }
        LogsServiceClient::new(endpoint.connect().await.unwrap()).export(request).await.map(|_| ())
    })
}

/// The documentation of Docker recommends the name `host.docker.internal` for the host of a
/// container. A server on the host may listen on localhost only.
#[test]
fn programs_can_use_any_host_name_and_browser_pages_only_local_ones() {
    let server = Server::start();
    for name in ["host.docker.internal:4318", "needle.monitoring.svc.cluster.local"] {
        for url in [
            server.otlp_http() + "/v1/logs",
            server.url() + "/v1/logs",
            server.url() + "/api/v1/logs",
        ] {
            let send = |more: &[(&str, &str)]| {
                post(&url, &[&[("host", name), JSON], more].concat(), b"{}").status
            };
            assert_ne!(send(&[]), 403, "{name} {url}");
            // This is the request of a page whose website has a DNS record with the address of this
            // machine.
            assert_eq!(send(&[("origin", &format!("http://{name}"))]), 403, "{name} {url}");
            assert_eq!(send(&[("sec-fetch-site", "same-origin")]), 403, "{name} {url}");
        }
        export_as(&server, name, None).unwrap();
        let read = request_with("GET", &(server.url() + "/api/v1/count"), &[("host", name)]);
        assert_eq!(read.status, 403);
        assert!(read.text().contains("--allowed-hosts"), "{}", read.text());
    }
    let server = Server::start_with(&["--allowed-hosts", "needle.example,host.docker.internal"]);
    for (name, status) in
        [("needle.example", 200), ("Host.Docker.Internal:7117", 200), ("evil.example", 403)]
    {
        assert_eq!(
            request_with("GET", &(server.url() + "/api/v1/count"), &[("host", name)]).status,
            status,
            "{name}"
        );
    }
}

#[test]
fn a_token_can_be_the_password_of_basic_authentication() {
    let server = Server::start();
    let admin = token(&server, "admin", "default");
    let basic = |pair: &str| {
        use base64::Engine as _;
        format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(pair))
    };
    for (authorization, is_known) in [
        (basic(&format!("fluent-bit:{admin}")), true),
        (basic(&format!(":{admin}")), true),
        (basic(&format!("{admin}:")), false),
        (basic(&admin), false),
        ("Basic !".to_owned(), false),
    ] {
        let status = if is_known { 200 } else { 401 };
        let header = ("authorization", &*authorization);
        assert_eq!(
            post(&(server.otlp_http() + "/v1/logs"), &[JSON, header], b"{}").status,
            status,
            "{authorization}"
        );
        for path in ["/api/v1/count", "/metrics"] {
            assert_eq!(
                request_with("GET", &(server.url() + path), &[header]).status,
                status,
                "{authorization}"
            );
        }
        assert_eq!(
            export_as(&server, "localhost", Some(&authorization)).is_ok(),
            is_known,
            "{authorization}"
        );
    }
}

#[test]
fn misdirected_requests_are_counted_by_reason_and_logged_once() {
    let server = Server::start();
    let (http, otlp, grpc) = (server.url(), server.otlp_http(), server.otlp_grpc());
    let shipper = ("user-agent", "shipper/1 \"x\"");
    for _ in 0..3 {
        for (url, listener, reason) in [
            (format!("{otlp}/api/prom/push"), "otlp-http", "unknown_path"),
            (format!("{http}/_bulk"), "http", "unknown_path"),
            (format!("{http}/"), "http", "unknown_path"),
            (format!("{grpc}/v1/traces"), "otlp-grpc", "http_to_grpc_port"),
        ] {
            let name = format!(
                "needle_server_misdirected_requests_total{{listener=\"{listener}\",reason=\"{reason}\"}}"
            );
            let before = metric(&server, &name);
            assert!([404, 415].contains(&post(&url, &[JSON, shipper], b"{}").status), "{url}");
            assert_eq!(metric(&server, &name), before + 1, "{url}");
        }
    }
    let grpc_to_http = post(
        &format!("{otlp}/opentelemetry.proto.collector.logs.v1.LogsService/Export"),
        &[("content-type", "application/grpc")],
        b"",
    );
    assert_eq!(grpc_to_http.status, 404);
    let logged = poll("the log", || {
        Some(server.process().stderr()).filter(|log| log.contains("sends gRPC to an HTTP port"))
    });
    for path in ["/api/prom/push", "/_bulk", "sends HTTP to the gRPC port"] {
        assert_eq!(
            logged.lines().filter(|line| line.contains(path)).count(),
            1,
            "{path}: {logged}"
        );
    }
    assert!(logged.contains(r#"user_agent="shipper/1 \"x\"""#), "{logged}");
    // These requests are not misdirected: an id without records, and a browser that requests an
    // icon.
    request_with("GET", &format!("{http}/api/v1/journey/none"), &[]);
    request_with("GET", &format!("{http}/favicon.png"), &[("sec-fetch-site", "same-origin")]);
    assert_eq!(
        metric(
            &server,
            "needle_server_misdirected_requests_total{listener=\"http\",reason=\"unknown_path\"}"
        ),
        6
    );
}
