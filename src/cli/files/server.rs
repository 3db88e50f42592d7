//! Runs a server in this process, on a folder that is removed at the end.
//!
//! It is the server of `needle serve`, so it gives the same answers. Clients of this process call
//! its routes directly. Only `needle open` gives it a port, and then it requires a token.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::Response;
use jiff::Timestamp;
use needle_ingest::Ingest;
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::predicate::Predicate;
use needle_storage::{ReadLog, Search, Store};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::runtime::{Handle, Runtime};

use super::reading_settings::ReadingSettings;
use super::retention::Retention;
use crate::cli::arguments::TimeRange;
use crate::cli::client::Client;
use crate::serve::{self, Listeners, Server};
use crate::settings::{ServeFlags, Settings};
use crate::{shutdown, temporary_folder};

/// The address in the links of a server without a port. No host has it (RFC 2606, section 2).
const URL_WITHOUT_PORT: &str = "http://files.invalid";

/// What a command does with the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It reads them to their end, and then asks.
    Ask,
    /// It also reads what is appended to them.
    Follow,
    /// It follows them, and a browser asks.
    Browse,
}

/// The server. It runs until it is dropped. It has no shutdown, which would flush for nothing.
pub(crate) struct TemporaryServer {
    routes: Router,
    runtime: Handle,
    writes: WriteCheck,
    folder: PathBuf,
    url: String,
    token: Option<String>,
    _server: Mutex<Server>,
}

/// Where the servers of this process run.
struct Place {
    runtime: Runtime,
    folder: PathBuf,
}

impl Place {
    fn of_process() -> anyhow::Result<&'static Place> {
        static PLACE: OnceLock<Place> = OnceLock::new();
        if let Some(place) = PLACE.get() {
            return Ok(place);
        }
        let runtime = serve::runtime()?;
        runtime
            .block_on(async { shutdown::remove_folder_at_signal(super::exit_code_at_signal) })?;
        let folder = temporary_folder::create(&std::env::temp_dir()).with_context(cannot_keep)?;
        Ok(PLACE.get_or_init(|| Place { runtime, folder }))
    }
}

/// Decides when the server takes the next request with records.
#[derive(Clone)]
struct WriteCheck {
    store: Arc<Store>,
    retention: Arc<Retention>,
}

impl TemporaryServer {
    pub(crate) fn start(
        purpose: Purpose,
        reading: &ReadingSettings,
    ) -> anyhow::Result<TemporaryServer> {
        let place = Place::of_process()?;
        place.runtime.block_on(TemporaryServer::start_in(place, purpose, reading))
    }

    async fn start_in(
        place: &Place,
        purpose: Purpose,
        reading: &ReadingSettings,
    ) -> anyhow::Result<TemporaryServer> {
        let folder = tempfile::tempdir_in(&place.folder).with_context(cannot_keep)?.keep();
        let mut settings = settings(&folder, purpose)?;
        settings.ingest.line_formats.clone_from(&reading.ingest.line_formats);
        settings.ingest.request_id_keys.clone_from(&reading.ingest.request_id_keys);
        settings.calls.clone_from(&reading.calls);

        let mut url = URL_WITHOUT_PORT.to_owned();
        let mut listener = None;
        let mut token = None;
        if purpose == Purpose::Browse {
            let address = SocketAddr::from(([127, 0, 0, 1], 0));
            let bound =
                TcpListener::bind(address).await.context("cannot open a port for the UI")?;

            // Cookies are not separated by port (RFC 6265, section 8.5), but they are by path. The
            // UI knows by this path that it shows files (`web/ui/src/api/base.ts`).
            let address = bound.local_addr()?;
            url = format!("http://{address}/files-{}", address.port());
            listener = Some(bound);
            token = Some(require_token(&mut settings, &folder).with_context(cannot_keep)?);
        }
        settings.external_url = Some(url.clone());

        let server = Server::start(&settings, Listeners::of_http(listener)).await;
        let server = server.with_context(cannot_keep)?;
        let runtime = place.runtime.handle().clone();
        let routes = server.http_routes();
        let client = Client::of_routes(routes.clone(), runtime.clone(), token.clone(), None);
        let retention = Arc::new(Retention::new(server.store(), client));
        let writes = WriteCheck { store: server.store(), retention };
        let routes = routes.layer(middleware::from_fn_with_state(writes.clone(), check_write));
        Ok(TemporaryServer {
            routes,
            runtime,
            writes,
            folder,
            url,
            token,
            _server: Mutex::new(server),
        })
    }

    pub(crate) fn client(&self, timeout: Option<Duration>) -> Client {
        Client::of_routes(self.routes.clone(), self.runtime.clone(), self.token.clone(), timeout)
    }

    /// The times of all records; none if there are no records.
    pub(super) fn time_range(&self) -> Option<TimeRange> {
        let (first, last) = self.writes.store.snapshot(&Tenant::default()).time_bounds()?;
        Some(TimeRange { start: timestamp(first), end: timestamp(last.saturating_add_signed(1)) })
    }

    /// The end of the records before a time; none if there are none.
    pub(super) fn end_before(&self, time: Timestamp) -> Option<Timestamp> {
        let end = Some(UnixNanos(time.as_nanosecond().try_into().ok()?));
        let newest = Search {
            predicate: Predicate::All,
            start: None,
            end,
            ascending: false,
            after: None,
            limit: 1,
        };
        let found = self.writes.store.snapshot(&Tenant::default()).search(&newest, &|| false);
        timestamp(found.ok()?.records.first()?.common().time.saturating_add_signed(1))
    }

    pub(super) fn log_reads(&self) -> ReadLog {
        self.writes.store.log_reads()
    }

    pub(super) fn retention(&self) -> &Retention {
        &self.writes.retention
    }

    /// The link that signs a browser in, and leads to a page of the UI.
    pub(super) fn link_to(&self, page: &str) -> String {
        let mut parameters = url::form_urlencoded::Serializer::new(String::new());
        parameters.append_pair("token", self.token.as_deref().unwrap_or_default());
        format!("{}/enter?{}", self.url, parameters.append_pair("page", page).finish())
    }

    /// The folder that only this user can read.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }
}

fn timestamp(time: UnixNanos) -> Option<Timestamp> {
    Timestamp::from_nanosecond(time.0.into()).ok()
}

/// The default settings, with less memory. Neither a file nor a variable changes them.
fn settings(folder: &Path, purpose: Purpose) -> anyhow::Result<Settings> {
    let flags = ServeFlags { data: Some(folder.to_owned()), ..ServeFlags::default() };
    let mut settings = Settings::load(None, &flags)?;
    let storage = &mut settings.storage;
    storage.is_temporary = true;
    storage.disk_reserve_bytes = 0;

    // A command that follows drops most records before a flush would write them.
    let flush_bytes = if purpose == Purpose::Follow { 32 << 20 } else { 24 << 20 };
    storage.flush_bytes = storage.flush_bytes.min(flush_bytes);
    storage.memtable_bytes_max = storage.memtable_bytes_max.min(64 << 20);
    storage.merge_bytes_max = storage.merge_bytes_max.min(32 << 20);

    // A merge pays off only over many queries of records that stay.
    if purpose != Purpose::Browse {
        storage.merge_rows_max = 1;
    }

    // Nobody else waits for this server, and the user can press Ctrl-C.
    let web = &mut settings.web;
    web.files = Some(needle_web::ServedFiles { end: super::end_of_activity });
    web.query_timeout_max_ms = 3_600_000;
    web.query_timeout_ms = web.query_timeout_max_ms;

    // A heartbeat tells a tail that it is past the records without a match. Writes wait for that.
    if purpose == Purpose::Follow {
        web.tail_heartbeat_ms = 20;
    }
    Ok(settings)
}

/// Makes a random token the only one of a server.
fn require_token(settings: &mut Settings, folder: &Path) -> std::io::Result<String> {
    let token = format!("{:032x}", rand::random::<u128>());
    std::fs::write(folder.join("admin"), &token)?;
    settings.token_folder = Some(folder.to_owned());
    Ok(token)
}

fn cannot_keep() -> String {
    let parent = std::env::temp_dir();
    format!("cannot keep records in {} (TMPDIR names another folder)", parent.display())
}

async fn check_write(State(check): State<WriteCheck>, request: Request, next: Next) -> Response {
    if !Ingest::is_write(request.method(), request.uri().path()) {
        return next.run(request).await;
    }

    // A server lets its senders retry until the disk has room again. Here the user is waiting.
    let written = match check.store.flush_failure() {
        Some(failure) => Err(failure),
        None => check.retention.write(request, next).await,
    };
    written.unwrap_or_else(|failure| {
        needle_web::deny(StatusCode::INSUFFICIENT_STORAGE, format!("{}: {failure}", cannot_keep()))
    })
}
