//! Checks the server: whether it is ready, stores and returns a record, and has the right time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, bail};
use jiff::Timestamp;
use needle_api::{DOCTOR_SERVICE, DeleteAnswer};
use needle_storage::NodeRoles;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use serde::Deserialize;

use super::{CheckResult, CheckStatus, Endpoints, SEE_SERVER, own_server};
use crate::cli::client::{Client, Search};
use crate::cli::response_reader::Received;
use crate::server::SPEAKS_TLS;

/// Timeout of all requests to the server together.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of a gRPC call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// With a larger difference, records without a time get a wrong one.
const CLOCKS_APART_MAX: Duration = Duration::from_secs(2);

const OTHER_NODE: &str = "give a query node with --url, and an ingest node with --otlp-http";

#[derive(Deserialize)]
struct Readiness {
    reasons: Vec<String>,
}

/// What the server that answers does. One machine has all roles.
fn roles_in(body: &str) -> NodeRoles {
    #[derive(Deserialize)]
    struct Node {
        roles: NodeRoles,
    }
    serde_json::from_str(body).map_or(NodeRoles::ALL, |node: Node| node.roles)
}

/// Whether a server is ready, and its roles if one answers. Without a server there is only an error
/// if it was named.
pub(super) fn readiness(client: &Client, is_named: bool) -> (CheckResult, Option<NodeRoles>) {
    let mut answer = match client.open("/readyz", &[], &[]) {
        Ok(answer) => answer,
        Err(error) if is_named => {
            let fix =
                "check that it is running, and that --url or NEEDLE_URL is the address of its API";
            return (
                CheckResult::new("server", CheckStatus::Broken, format!("{error:#}"), fix),
                None,
            );
        }
        Err(_) => {
            let found = format!("no server answers at {}", client.url());
            let fix = "start it to check it too";
            return (CheckResult::new("server", CheckStatus::Skipped, found, fix), None);
        }
    };
    let body = answer.body_mut().read_to_string().unwrap_or_default();
    (ready(client.url(), &body), Some(roles_in(&body)))
}

fn ready(url: &str, body: &str) -> CheckResult {
    if body.starts_with(SPEAKS_TLS) {
        let found = format!("the server at {url} requires TLS");
        return CheckResult::new("server", CheckStatus::Broken, found, "begin --url with https://");
    }
    let Ok(Readiness { reasons }) = serde_json::from_str(body) else {
        let fix = "set the address of a needle server with --url";
        return CheckResult::new(
            "server",
            CheckStatus::Broken,
            format!("the program at {url} is not a needle server"),
            fix,
        );
    };
    if reasons.is_empty()
        && let Some(missing) = missing_records(body)
    {
        return missing;
    }
    match reasons.as_slice() {
        [] => CheckResult::good("server", format!("ready at {url}")),
        reasons => CheckResult::new(
            "server",
            CheckStatus::Broken,
            format!("not ready: {}", reasons.join("; ")),
            "fix the reasons that it names",
        ),
    }
}

/// A warning if a ready server cannot read some of its records.
fn missing_records(body: &str) -> Option<CheckResult> {
    #[derive(Deserialize)]
    struct Readable {
        #[serde(default)]
        partial: Vec<String>,
    }
    let Readable { partial } = serde_json::from_str(body).ok()?;
    let found = format!("ready, but responses lack records: {}", partial.join("; "));
    let fix = "wait if the log is being replayed, and otherwise do what the reason says";
    (!partial.is_empty()).then(|| CheckResult::new("server", CheckStatus::Warning, found, fix))
}

/// Sends a record to each endpoint, finds it and deletes it.
pub(super) fn findings(
    endpoints: &Endpoints,
    roles: Option<NodeRoles>,
) -> anyhow::Result<Vec<CheckResult>> {
    let Endpoints { server, otlp_http, otlp_grpc, .. } = endpoints;
    let (server, otlp_http) = (super::client(server, TIMEOUT)?, super::client(otlp_http, TIMEOUT)?);
    let grpc = otlp_grpc.as_ref().map(|grpc| |id: &str| grpc.send(request(id), CALL_TIMEOUT));
    let listeners: [(&str, &str, Option<Send<'_>>); 2] = [
        ("round trip grpc", "otlp-grpc", grpc.as_ref().map(|send| send as Send<'_>)),
        ("round trip http", "otlp-http", Some(&|id| send_http(&otlp_http, id))),
    ];
    let obstacle = match roles {
        None if endpoints.is_unreachable => Some(("the server was not reached", SEE_SERVER)),
        None => Some(("no server is running", "start it")),
        Some(NodeRoles { ingest: false, .. }) => {
            Some(("this node lacks the role ingest", OTHER_NODE))
        }
        // It could not delete the record.
        Some(NodeRoles { query: false, .. }) => {
            Some(("this node lacks the role query", OTHER_NODE))
        }
        Some(_) if !endpoints.is_named && own_server::lacks_token(&server) => {
            Some(("the server requires a token", "give an admin token with --token"))
        }
        Some(_) if own_server::is_of_other_user(&server) => Some((
            "this user could not delete a test record",
            "run it as the server's user or root",
        )),
        Some(_) => None,
    };
    if let Some((found, fix)) = obstacle {
        let skipped = |check| CheckResult::new(check, CheckStatus::Skipped, found, fix);
        return Ok(listeners.map(|(check, ..)| skipped(check)).into());
    }
    let mut findings = Vec::new();
    let mut clock = None;
    for (check, listener, send) in listeners {
        let Some(send) = send else {
            let found = "the address for OTLP over gRPC is unknown";
            let fix = "set --otlp-grpc to the address that the server prints";
            findings.push(CheckResult::new(check, CheckStatus::Skipped, found, fix));
            continue;
        };
        match round_trip(&server, send) {
            Ok(apart) => {
                clock = Some(apart);
                findings.push(CheckResult::good(
                    check,
                    format!("a test record was sent to {listener}, found and deleted"),
                ));
            }
            Err(error) => {
                let fix = format!(
                    "if the server has tokens, give an admin token with --token; check that \
                        --{listener} is the address that the server prints, and read its log"
                );
                findings.push(CheckResult::new(
                    check,
                    CheckStatus::Broken,
                    format!("{error:#}"),
                    fix,
                ));
            }
        }
    }
    findings.extend(clock.map(server_clock));
    Ok(findings)
}

/// Sends a log with this request id.
type Send<'a> = &'a dyn Fn(&str) -> anyhow::Result<()>;

/// Stores, finds and deletes a record. Returns by how many nanoseconds the server's clock is ahead,
/// at least.
fn round_trip(client: &Client, send: Send<'_>) -> anyhow::Result<i128> {
    let id = uuid::Uuid::new_v4().to_string();
    let before = now();
    send(&id).context("cannot send the record")?;
    let after = now();
    let search = Search { query: format!("id:\"{id}\""), ..Search::default() };
    let found = client
        .search(&search, Some(2))
        .collect::<anyhow::Result<Vec<_>>>()
        .context("cannot search for the record")?;
    let deleted: Received<DeleteAnswer> = client
        .delete("/api/v1/records", &[("id", id.clone())])
        .context("cannot delete the record")?;
    if found.len() != 1 || deleted.deleted != 1 {
        bail!(
            "the record was found {} times and deleted {} times, not once",
            found.len(),
            deleted.deleted
        );
    }
    if client.count(&search)?.count != 0 {
        bail!("the record was found after it was deleted");
    }
    // The record has no time of its own, so its time is that of the server at its arrival.
    #[derive(Deserialize)]
    struct Arrived {
        timestamp: Timestamp,
    }
    let arrived = serde_json::from_str::<Arrived>(found[0].get())
        .context("the record cannot be read")?
        .timestamp
        .as_nanosecond();
    Ok(if arrived < before { arrived - before } else { (arrived - after).max(0) })
}

fn now() -> i128 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos() as i128
}

fn server_clock(ahead_ns: i128) -> CheckResult {
    let ahead_ms = ahead_ns / 1_000_000;
    match ahead_ns.unsigned_abs() > CLOCKS_APART_MAX.as_nanos() {
        true => {
            let fix = "synchronize both clocks (chronyc tracking, timedatectl): records without a \
                time get that of the server";
            CheckResult::new(
                "server clock",
                CheckStatus::Warning,
                format!("{ahead_ms} ms ahead of this machine"),
                fix,
            )
        }
        false => CheckResult::good(
            "server clock",
            format!("within {} ms of this machine", ahead_ms.abs()),
        ),
    }
}

fn request(id: &str) -> ExportLogsServiceRequest {
    let text =
        |text: &str| Some(AnyValue { value: Some(any_value::Value::StringValue(text.to_owned())) });
    let attribute = |key: &str, value: &str| KeyValue {
        key: key.to_owned(),
        value: text(value),
        ..Default::default()
    };
    let record = LogRecord {
        severity_number: 9,
        body: text("test record of needle doctor, deleted after the check"),
        attributes: vec![attribute("request_id", id)],
        ..Default::default()
    };
    let scope_logs = vec![ScopeLogs { log_records: vec![record], ..Default::default() }];
    let resource = Some(Resource {
        attributes: vec![attribute("service.name", DOCTOR_SERVICE)],
        ..Default::default()
    });
    ExportLogsServiceRequest {
        resource_logs: vec![ResourceLogs { resource, scope_logs, ..Default::default() }],
    }
}

fn send_http(otlp: &Client, id: &str) -> anyhow::Result<()> {
    let json = [("content-type", "application/json".to_owned())];
    let mut answer = otlp.post("/v1/logs", &[], &json, &serde_json::to_vec(&request(id))?)?;
    let body = answer.body_mut().read_to_string().unwrap_or_default();
    if answer.status().as_u16() != 200 || body != "{}" {
        bail!("{} answered {}: {body}", otlp.url(), answer.status());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_that_differ_are_warned_of() {
        assert_eq!(server_clock(0).state, CheckStatus::Good);
        assert_eq!(server_clock(-1_999_000_000).state, CheckStatus::Good);
        assert_eq!(server_clock(60_000_000_000).state, CheckStatus::Warning);
    }
}
