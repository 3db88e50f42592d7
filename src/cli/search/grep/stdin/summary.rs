//! `... | count() by service` and `... | patterns`: numbers over all records of a pipe.
//!
//! The records are kept in a temporary data folder, and the answer is that of a server over it. No
//! port is opened: requests are passed to the routes in this process.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use axum::Router;
use axum::body::Body;
use axum::http::{Request, StatusCode};
use needle_api::PatternsAnswer;
use needle_ingest::{Ingest, IngestSettings, decoder};
use needle_query::{Query, QueryEngine};
use needle_storage::model::Tenant;
use needle_storage::{Durability, Store, StoreSettings};
use needle_web::{Web, WebSettings};
use prometheus_client::registry::Registry;
use serde::de::DeserializeOwned;
use tower::ServiceExt;

use super::super::GrepCommand;
use super::super::aggregate::{self, refuse_flags_of_records};
use crate::cli::analysis::patterns;
use crate::cli::client::{Parameters, path_segment};
use crate::cli::output::table::Table;
use crate::cli::response_reader::Received;
use crate::cli::send::{self, LineBody, LineOptions, Pace, for_each_body};
use crate::exit::ExitStatus;

/// Nothing is printed before the end of the input, so that its lines are read in large bodies.
const PACE: Pace =
    Pace { bytes: 1 << 20, silence: Duration::from_secs(5), delay_max: Duration::from_secs(60) };
/// Pause before a body is sent again while the store is writing records to disk.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The exit code after Ctrl-C, as shells have it.
const INTERRUPTED: i32 = 130;

/// Runs a query that makes a table or patterns.
pub(super) fn run(command: &GrepCommand, query: &Query) -> anyhow::Result<ExitStatus> {
    let now = command.output.now();
    let mut parameters = command.time.range(&now)?.parameters();
    if query.makes_table() {
        refuse_flags_of_records(command)?;
    }
    let server = TemporaryServer::start()?;
    let options = LineOptions { charset: command.encoding, ..LineOptions::default() };
    let mut count = 0;
    for_each_body("stdin", send::stdin()?, options, PACE, &mut |body| {
        count += 1;
        server.import(body, count).map(|()| ControlFlow::Continue(()))
    })?;
    if query.makes_table() {
        parameters.extend(aggregate::parameters(command, query));
        let table: Table = server.get("/api/v1/aggregate", &parameters)?;
        return aggregate::print(command, query, table);
    }
    parameters.push(("q", query.text().to_owned()));
    parameters
        .extend(command.limit.filter(|limit| *limit > 0).map(|limit| ("limit", limit.to_string())));
    let found: Received<PatternsAnswer> = server.get("/api/v1/patterns", &parameters)?;
    patterns::print_answer(&found, &command.output, command.allow_partial)
}

/// The routes of a server over a data folder that exists as long as this.
struct TemporaryServer {
    runtime: tokio::runtime::Runtime,
    store: Arc<Store>,
    routes: Router,
    _folder: tempfile::TempDir,
}

impl TemporaryServer {
    fn start() -> anyhow::Result<TemporaryServer> {
        let folder = tempfile::tempdir().context("no temporary folder can be created")?;
        let runtime = crate::serve::runtime()?;
        let guard = runtime.enter();
        let settings = StoreSettings {
            data: folder.path().to_owned(),
            durability: Durability::Os,
            ..StoreSettings::default()
        };
        let (ingest, mut registry) = (IngestSettings::default(), Registry::default());
        let store = Store::open(&settings, decoder(&ingest), &mut registry)?;
        let ingest = Ingest::new(store.clone(), ingest, &mut registry);
        let engine = QueryEngine::new(store.clone(), &mut registry);
        let web = Web::new(engine, WebSettings::default(), Arc::new(registry), ingest.routes());
        let routes = web.router(|_, routes| routes).layer(axum::Extension(Tenant::default()));
        drop(guard);
        let path = folder.path().to_owned();
        runtime.spawn(async move {
            if tokio::signal::ctrl_c().await.is_ok() {
                // Nothing is left behind, and what is still written to the folder fails.
                let _ = std::fs::remove_dir_all(path);
                std::process::exit(INTERRUPTED);
            }
        });
        Ok(TemporaryServer { runtime, store, routes, _folder: folder })
    }

    /// The count keeps equal bodies from being taken for repetitions.
    fn import(&self, body: LineBody, count: u64) -> anyhow::Result<()> {
        let number = body.first_line;
        let (body, _) = body.joined();
        let body = axum::body::Bytes::from(body);
        loop {
            let request = Request::post("/api/v1/logs")
                .header("content-type", "text/plain")
                .header("idempotency-key", count.to_string())
                .body(Body::from(body.clone()))?;
            match self.answer(request)? {
                (status, _) if status.is_success() => return Ok(()),
                (StatusCode::SERVICE_UNAVAILABLE, _) => std::thread::sleep(RETRY_PAUSE),
                (_, answer) => bail!("stdin: from line {number} on: {}", message_of(&answer)),
            }
        }
    }

    fn get<T: DeserializeOwned>(&self, path: &str, parameters: &Parameters) -> anyhow::Result<T> {
        let parameters: Vec<String> = parameters
            .iter()
            .map(|(name, value)| format!("{name}={}", path_segment(value)))
            .collect();
        let request =
            Request::get(format!("{path}?{}", parameters.join("&"))).body(Body::empty())?;
        match self.answer(request)? {
            (status, body) if status.is_success() => Ok(serde_json::from_slice(&body)?),
            (_, body) => Err(anyhow!(message_of(&body))),
        }
    }

    fn answer(&self, request: Request<Body>) -> anyhow::Result<(StatusCode, Vec<u8>)> {
        self.runtime.block_on(async {
            let response = self.routes.clone().oneshot(request).await?;
            let status = response.status();
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await?;
            Ok((status, body.to_vec()))
        })
    }
}

impl Drop for TemporaryServer {
    /// Nothing writes to the folder any more when it is removed.
    fn drop(&mut self) {
        self.runtime.block_on(self.store.shutdown());
    }
}

/// The message of a response with an error, with the caret below the query.
fn message_of(body: &[u8]) -> String {
    let answer: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
    let text = |key: &str| answer["error"][key].as_str().map(str::to_owned);
    match (text("message"), text("caret")) {
        (Some(message), Some(caret)) => format!("{message}\n{caret}"),
        (Some(message), None) => message,
        _ => String::from_utf8_lossy(body).into_owned(),
    }
}
