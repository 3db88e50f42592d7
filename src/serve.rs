//! Implements `needle serve`: all crates in one process.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use futures::FutureExt as _;
use futures::future::join_all;
use needle_ingest::{Ingest, Source, decoder};
use needle_query::{QueryEngine, summarize};
use needle_storage::{LocalDisk, OpenError, PeerCertificates, PeerSettings, Store, SystemClock};
use needle_web::{Web, WebMetrics};
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::auth_setup::AuthSetup;
use crate::exit::{ConfigError, ExitStatus};
use crate::formats::Formats;
use crate::jobs::{AlertJob, FormatJob, KafkaJob, RuleFile, kafka_settings};
use crate::server::{
    ErrorFormat, ListenerConfig, ProtectedRouter, RefusedSenders, ServerMetrics, SourceListener,
    peers, raise_descriptors,
};
use crate::server::{ServerTls, TlsFiles, TlsMetrics};
use crate::settings::{PeerListener, ServeFlags, Settings, SettingsSource};
use crate::shutdown::{Signals, exit_after};
use crate::tokens::{TokenScope, TokenStore};
use crate::waiting::{Unavailable, Waiting};
use crate::{container, statement_process, status, systemd, telemetry};

/// Run the server: receive, store and query logs and traces
#[derive(Debug, Args)]
#[command(after_long_help = "\
Flags override environment variables (NEEDLE_...), which override the settings file (--config).
SIGTERM and Ctrl-C finish open requests and exit with 0; a second signal exits at once. Invalid
settings exit with 78. A node of a cluster waits until its catalog and its object store answer.

Examples:
  OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318 my-service

The UI is at http://127.0.0.1:7117.")]
pub(crate) struct ServeCommand {
    /// Settings file (TOML)
    #[arg(long, env = "NEEDLE_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Confirm a changed retention, or a disk limit that deletes more than half of the stored
    /// records. For this start only, so there is no variable or setting for it
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    flags: ServeFlags,
}

/// Runs the server until a signal arrives.
pub(crate) fn run(command: &ServeCommand) -> anyhow::Result<ExitStatus> {
    crate::allocator::restart_with_server_options();
    let source = SettingsSource::of_server(command.config.as_deref(), &command.flags);
    let watched = FormatJob::watch(&source);
    let mut settings = source.load()?;
    source.check_folder_lasts(&settings.storage.data)?;
    settings.storage.allow_shorter_retention = command.yes;
    telemetry::start(&settings.log)?;
    raise_descriptors(&mut settings.server);
    warn_of_few_files();
    settings.log_policy();
    command.flags.password_warning().inspect(|warning| tracing::warn!("{warning}"));
    if let Some(warning) = settings.memory_warning() {
        tracing::warn!("{warning}");
    }
    AuthSetup::check(&settings)?;
    runtime()?.block_on(async {
        let mut signals = Signals::listen()?;
        let listeners = Listeners::bind(&settings).await?;
        let mut server = tokio::select! {
            server = Server::start(&settings, listeners) => server?,
            signal = signals.next(), if settings.node().is_some() => {
                // The runtime would wait for the thread that connects. Nothing was accepted yet.
                tracing::info!("{signal}: exiting before the node was ready");
                std::process::exit(0);
            }
        };
        server.formats.iter().for_each(|job| job.follow(watched.clone()));
        // This may log. After `ready`, no blocked write may delay the wait for a signal.
        systemd::report(systemd::Progress::Ready);
        server.announce();
        server.start_alerts(std::future::ready(()));
        let failure = server.run_until(signals.next()).await;
        systemd::report(systemd::Progress::Stopping);
        tokio::select! {
            () = server.stop() => {}
            signal = signals.next() => {
                tracing::warn!("{signal} again: exiting at once; acknowledged records are in the \
                                log and are restored at the next start");
                std::process::exit(130);
            }
        }
        failure.map(|()| ExitStatus::Found)
    })
}

/// The recommended number of open files. Each connection needs one, and so do shards that are read.
const OPEN_FILES_WANTED: u64 = 1024;

/// Warns if fewer files may be open. The server works, but connections may have to wait.
fn warn_of_few_files() {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    if let Some(limit) = limit.filter(|limit| *limit < OPEN_FILES_WANTED) {
        tracing::warn!(
            "only {limit} open files are allowed and connections may have to wait: allow at least \
             {OPEN_FILES_WANTED} (`ulimit -n`, LimitNOFILE=)"
        );
    }
}

/// Creates a runtime with one worker thread per core.
pub(crate) fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")
}

/// Bound ports that are not served yet.
pub(crate) struct Listeners {
    /// For OTLP over gRPC and over HTTP, if this process accepts records.
    otlp: Option<[TcpListener; 2]>,
    /// For the UI and the API, unless only this process asks.
    http: Option<TcpListener>,
    /// For the other nodes of a cluster.
    peer: Option<(PeerListener, TcpListener)>,
    /// For the protocols that are not HTTP.
    sources: Vec<SourceListener>,
}

impl Listeners {
    /// Binds the ports of the settings.
    pub(crate) async fn bind(settings: &Settings) -> Result<Listeners, ConfigError> {
        let bound = async |name, text| bind(name, settings.listen_address(name, text)?).await;
        let otlp = match settings.roles().ingest {
            true => Some([
                bound("otlp-grpc", &settings.otlp_grpc).await?,
                bound("otlp-http", &settings.otlp_http).await?,
            ]),
            false => None,
        };
        let peer = match settings.peer_listener()? {
            Some(peer) => {
                let listener = bind("peer-listen", peer.address).await?;
                Some((peer, listener))
            }
            None => None,
        };
        let mut sources = Vec::new();
        for port in settings.source_ports()? {
            let bound = SourceListener::bind(port.source, port.address, port.has_udp).await;
            sources
                .push(bound.map_err(|error| bind_error(port.source.name, port.address, &error))?);
        }
        Ok(Listeners { otlp, http: Some(bound("http", &settings.http).await?), peer, sources })
    }

    /// At most the port for the UI and the API.
    pub(crate) fn of_http(http: Option<TcpListener>) -> Listeners {
        Listeners { otlp: None, http, peer: None, sources: Vec::new() }
    }

    /// How the other nodes of a cluster reach this one, and this one them.
    fn peers(&self, settings: &Settings) -> anyhow::Result<PeerSettings> {
        let has_tls = settings.tls_cert.is_some();
        let advertised = match &self.peer {
            Some((peer, listener)) => Some(peer.url(listener.local_addr()?, has_tls)),
            None => None,
        };
        let open = |files: TlsFiles| {
            // The listener says best what is wrong with them.
            ServerTls::open(files.clone(), TlsMetrics::default())?;
            PeerCertificates::open(&files.certificate, &files.key, files.client_ca.as_deref())
        };
        let tls = settings.tls()?.filter(|_| settings.node().is_some()).map(open).transpose();
        Ok(PeerSettings {
            advertised,
            token: settings.peer_token()?,
            tls: tls.map_err(ConfigError)?.map(Arc::new),
            distributed_rows_min: settings.cluster.distributed_rows_min,
        })
    }

    /// Each listener with the routes that it serves.
    fn with_routes(
        self,
        auth: &AuthSetup,
        ingest: &Ingest,
        http: &axum::Router,
        store: &Arc<Store>,
        tasks: axum::Router,
        refused: &RefusedSenders,
    ) -> Vec<(&'static str, TcpListener, ProtectedRouter)> {
        let mut served = Vec::from_iter(self.http.map(|listener| ("http", listener, http.clone())));
        if let Some([otlp_grpc, otlp_http]) = self.otlp {
            let grpc_routes = auth
                .layer
                .require_scope(TokenScope::Ingest, ErrorFormat::OtlpGrpc, ingest.grpc_routes())
                .merge(ingest.grpc_health_routes());
            served.push(("otlp-grpc", otlp_grpc, grpc_routes));
            let http_routes = auth.ingest_routes(ingest.http_routes()).merge(ingest.open_routes());
            served.push(("otlp-http", otlp_http, http_routes));
        }
        let authenticated = served.into_iter().map(|(name, listener, routes)| {
            (name, listener, auth.layer.with_authentication(refused.watch(name, routes)))
        });
        let peer = self.peer.map(|(peer, listener)| {
            ("peer", listener, peers::routes(store.clone(), tasks, peer.token))
        });
        authenticated.chain(peer).collect()
    }

    /// Each listener for HTTP with its name.
    fn named(&self) -> impl Iterator<Item = (&'static str, &TcpListener)> {
        let otlp = ["otlp-grpc", "otlp-http"].into_iter().zip(self.otlp.iter().flatten());
        let peer = self.peer.iter().map(|(_, listener)| ("peer", listener));
        otlp.chain(self.http.iter().map(|listener| ("http", listener))).chain(peer)
    }

    /// The name and address of each listener.
    fn addresses(&self) -> anyhow::Result<Vec<(&'static str, SocketAddr)>> {
        self.named()
            .chain(self.sources.iter().map(|listener| (listener.source.name, &listener.tcp)))
            .map(|(name, listener)| {
                Ok((name, listener.local_addr().context("a listener has no address")?))
            })
            .collect()
    }

    /// A second handle of each listener. Closing it leaves the port bound.
    fn duplicates(&self) -> io::Result<Vec<(&'static str, TcpListener)>> {
        self.named()
            .map(|(name, listener)| {
                Ok((name, TcpListener::from_std(listener.as_fd().try_clone_to_owned()?.into())?))
            })
            .collect()
    }
}

async fn bind(name: &str, address: SocketAddr) -> Result<TcpListener, ConfigError> {
    TcpListener::bind(address).await.map_err(|error| bind_error(name, address, &error))
}

/// Returns why a port cannot be bound, and what to do.
fn bind_error(name: &str, address: SocketAddr, error: &io::Error) -> ConfigError {
    let free = SocketAddr::new(address.ip(), 0);
    ConfigError(match error.kind() {
        io::ErrorKind::AddrInUse => format!(
            "{address} for {name} is in use: stop the process that uses it (perhaps another \
             needle), or use another port with --{name} {free} (0 picks a free one)",
        ),
        io::ErrorKind::PermissionDenied => {
            format!(
                "no permission to listen on {address} for {name}: use a port above 1023 with \
                 --{name} {free} (0 picks a free one)"
            )
        }
        io::ErrorKind::AddrNotAvailable => {
            format!(
                "{address} for {name} is not an address of this machine: use one that is, e.g. \
                 --{name} 127.0.0.1:{}",
                address.port()
            )
        }
        _ => format!("cannot listen on {address} for {name}: {error}"),
    })
}

/// Where a client that sends records to a wrong path has to send them.
fn hint_of_source(path: &str) -> Option<String> {
    Source::meant_by(path).map(Source::hint)
}

fn hint_of_role(path: &str) -> Option<String> {
    let hint = "this node takes no records: send them to one with the role ingest";
    Source::meant_by(path).map(|_| hint.to_owned())
}

/// What the routes of a server need.
struct Opened {
    store: Arc<Store>,
    /// It has the metrics of the store.
    registry: Registry,
    tokens: TokenStore,
    /// Whether the addresses were printed while the node waited.
    has_announced: bool,
}

/// Opens the data folder, or joins the cluster and answers the probes meanwhile.
async fn open(
    settings: &Settings,
    listeners: &Listeners,
    peers: PeerSettings,
) -> anyhow::Result<Opened> {
    let waiting = Waiting::new();
    if settings.node().is_none() {
        return open_store(settings, peers, &waiting).await;
    }
    let (addresses, mut has_announced) = (listeners.addresses()?, false);
    let duplicates = listeners.duplicates().context("cannot serve the ports during the start")?;
    let announce = || {
        announce(&addresses, "");
        has_announced = true;
    };
    let opened = tokio::select! {
        opened = open_store(settings, peers, &waiting) => opened?,
        Err(error) = waiting.serve(settings, duplicates, announce) => return Err(error.into()),
    };
    if has_announced {
        systemd::report(systemd::Progress::Joined);
    }
    Ok(Opened { has_announced, ..opened })
}

async fn open_store(
    settings: &Settings,
    peers: PeerSettings,
    waiting: &Waiting,
) -> anyhow::Result<Opened> {
    let (storage, decode) = (settings.storage.clone(), decoder(&settings.ingest));
    let node = settings.node().cloned();
    // Opening replays the write-ahead log, or connects to the cluster, which blocks.
    let opening = waiting.retry(move || {
        let (mut registry, decode) = (telemetry::registry(), decode.clone());
        let store = match &node {
            Some(node) => {
                Store::join_cluster(&storage, node, &peers, decode, summarize, &mut registry)
            }
            None => {
                registry.register_collector(Box::new(status::DiskGauges(storage.data.clone())));
                let (disk, clock) = (Arc::new(LocalDisk), Arc::new(SystemClock::default()));
                Store::open_with(&storage, decode, disk, clock, Some(summarize), &mut registry)
            }
        };
        match store {
            Ok(store) => Ok((store, registry)),
            Err(OpenError::Unavailable(reason)) => Err(Unavailable(reason).into()),
            Err(error) => Err(ConfigError(error.to_string()).into()),
        }
    });
    let (store, registry) = opening.await?;
    let (data, opened) = (settings.storage.data.clone(), store.clone());
    let roles = settings.named_roles()?;
    let tokens =
        waiting.retry(move || AuthSetup::read_tokens(&data, &opened, roles.clone())).await?;
    Ok(Opened { store, registry, tokens, has_announced: false })
}

/// Prints these addresses and then `end` to stderr, with one write.
fn announce(addresses: &[(&'static str, SocketAddr)], end: &str) {
    let lines = addresses.iter().map(|(name, address)| format!("listening on {name} {address}\n"));
    // A closed stderr is no error.
    let _ = io::stderr().write_all((lines.collect::<String>() + end).as_bytes());
}

/// Creates the engine, and the routes by which other query nodes give it tasks.
fn query_engine(
    settings: &Settings,
    store: &Arc<Store>,
    peers: &PeerSettings,
    registry: &mut Registry,
) -> Result<(QueryEngine, axum::Router), ConfigError> {
    let mut engine = QueryEngine::with_settings(store.clone(), settings.query.clone(), registry);
    engine.stated_calls().set_of_settings(settings.stated_calls());
    engine.isolate_statements(statement_process::program()?);
    let mut tasks = axum::Router::new();
    if settings.roles().query && peers.advertised.is_some() {
        let plans = engine.join_peers(peers, registry).map_err(ConfigError)?.into_axum_router();
        tasks = plans.merge(peers::scans(store.clone()));
    }
    Ok((engine, tasks))
}

/// The running server.
pub(crate) struct Server {
    store: Arc<Store>,
    ingest: Ingest,
    web: Web,
    /// The routes of the port for the UI and the API.
    http_routes: ProtectedRouter,
    alerts: AlertJob,
    /// None for the server of `--file`.
    formats: Option<FormatJob>,
    listening: JoinSet<&'static str>,
    /// The ports without HTTP, and Kafka. They end before ingest refuses records.
    sources: JoinSet<&'static str>,
    sources_shutdown: CancellationToken,
    shutdown: CancellationToken,
    cut: CancellationToken,
    drain_timeout: Duration,
    shutdown_timeout: Duration,
    /// The name and address of each listener.
    addresses: Vec<(&'static str, SocketAddr)>,
    has_announced: bool,
}

impl Server {
    /// Opens the data folder and serves all listeners.
    pub(crate) async fn start(
        settings: &Settings,
        mut listeners: Listeners,
    ) -> anyhow::Result<Server> {
        let (addresses, kafka) = (listeners.addresses()?, kafka_settings(settings)?);
        let (peers, rule_file) = (listeners.peers(settings)?, RuleFile::open(settings)?);
        let Opened { store, mut registry, tokens, has_announced } =
            open(settings, &listeners, peers.clone()).await?;
        let ingest = Ingest::new(store.clone(), settings.ingest.clone(), &mut registry);
        let (engine, tasks) = query_engine(settings, &store, &peers, &mut registry)?;
        let formats = Arc::new(Formats::new(&ingest, &store, &engine));
        let format_job = FormatJob::start(&formats, &store).await?;
        let url = match (address(&addresses, "http"), &settings.external_url) {
            (Err(_), Some(url)) => url.clone(),
            (http, _) => settings.external_url(http?)?,
        };
        let auth = AuthSetup::open(settings, &store, tokens, &ingest, &url, &mut registry)?;
        let (web_metrics, metrics) =
            (WebMetrics::register(&mut registry), ServerMetrics::register(&mut registry));
        auth.tls.iter().zip(peers.tls).for_each(|(tls, of_peers)| tls.share_with(of_peers));
        let alerts = AlertJob::new(settings, rule_file, &store, &engine, &url, &mut registry)?;
        let roles = settings.roles();
        let mut further = auth.layer.session_routes().merge(auth.layer.oidc_routes());
        if roles.ingest {
            further =
                auth.ingest_routes(ingest.routes()).merge(ingest.open_routes()).merge(further);
        }
        if settings.storage.is_temporary {
            further = further.merge(auth.layer.link_routes());
        }
        let otlp = listeners.otlp.is_some().then(|| [addresses[0].1, addresses[1].1]);
        let refused = RefusedSenders::new(otlp, metrics.clone());
        let kafka = kafka
            .map(|it| KafkaJob::new(it, ingest.clone(), &store, refused.of_kafka(), &mut registry));
        let status =
            status::source(settings, &addresses, auth.tls.is_some(), refused.clone(), &ingest);
        let web = Web::new(engine, settings.web.clone(), Arc::new(registry), further)
            .with_queries(roles.query)
            .with_roles_of_node(settings.node().map(|node| node.roles.to_string()))
            .with_path_hint(if roles.ingest { hint_of_source } else { hint_of_role })
            .with_refusal(auth.refusal.clone())
            .with_metrics(web_metrics)
            .with_formats(formats)
            .with_documents(store.metadata())
            .with_roles(settings.named_roles()?.of_readers())
            .with_ui_settings(settings.ui.clone())
            .with_alerts(alerts.store(), alerts.receiver_names())
            .with_external_url(&url)
            .with_status(status);
        let migrating = web.clone();
        needle_query::blocking(move || migrating.migrate_to_roles()).await;
        let serving = listener_config(settings, &auth, metrics)?;
        let ports = std::mem::take(&mut listeners.sources);
        let (sources, sources_shutdown) = start_sources(ports, kafka, &serving, &ingest, &refused);
        let http = web.router(|access, routes| auth.web_routes(access, routes));
        let served = listeners.with_routes(&auth, &ingest, &http, &store, tasks, &refused);
        let http_routes = auth.layer.with_authentication(http);
        let listening = listen(settings, &serving, served);
        let ListenerConfig { shutdown, cut, .. } = serving;
        auth.watch_certificates(&shutdown);
        let shutdown_timeout = Duration::from_millis(settings.shutdown_timeout_ms);
        let drain_timeout = settings.server.drain_timeout();
        Ok(Server {
            store,
            ingest,
            web,
            http_routes,
            alerts,
            formats: format_job,
            listening,
            sources,
            sources_shutdown,
            shutdown,
            cut,
            drain_timeout,
            shutdown_timeout,
            addresses,
            has_announced,
        })
    }

    /// The address of a listener.
    pub(crate) fn address(&self, name: &str) -> anyhow::Result<SocketAddr> {
        address(&self.addresses, name)
    }

    pub(crate) fn store(&self) -> Arc<Store> {
        self.store.clone()
    }

    /// The routes of the UI and the API, for a client in this process.
    pub(crate) fn http_routes(&self) -> axum::Router {
        self.http_routes.clone().into_router()
    }

    /// Evaluates the alert rules from the time at which `ready` completes.
    pub(crate) fn start_alerts(&mut self, ready: impl Future + Send + 'static) {
        self.alerts.start(ready);
    }

    /// Prints the addresses to stderr. Scripts wait for these lines.
    pub(crate) fn announce(&self) {
        if let Some(hint) = self.address("http").ok().and_then(container::loopback_hint) {
            tracing::warn!("{hint}");
        }
        announce(if self.has_announced { &[] } else { &self.addresses }, "ready\n");
    }

    /// Serves until `end` completes or a listener fails. The shutdown timeout starts then, and the
    /// process exits when it runs out.
    pub(crate) async fn run_until(
        &mut self,
        end: impl Future<Output = &'static str>,
    ) -> anyhow::Result<()> {
        let reason = tokio::select! {
            reason = end => Ok(reason),
            Some(ended) = self.listening.join_next() => Err(failure(ended)),
            Some(ended) = self.sources.join_next() => Err(failure(ended)),
        };
        // The timeout starts first, because a write to the log can block.
        exit_after(self.shutdown_timeout, reason.as_ref().err());
        reason.map(|reason| tracing::info!("{reason}: finishing open requests"))
    }

    /// Stops the server: rejects new requests, finishes open ones within the drain timeout, aborts
    /// the others, and flushes the records in memory.
    pub(crate) async fn stop(&mut self) {
        let requests = async {
            // The listeners stay open during this step. Clients that connect get a retry hint
            // instead of a refused connection.
            self.web.close();
            self.ingest.lift_rate_limits();
            self.sources_shutdown.cancel();
            join_listeners(&mut self.sources).await;
            self.ingest.drain().await;
            self.shutdown.cancel();
            join_listeners(&mut self.listening).await;
        };
        let requests = tokio::time::timeout(self.drain_timeout, requests);
        let formats = join_all(self.formats.iter().map(FormatJob::store_counts));
        if tokio::join!(self.alerts.stop(), formats, requests).2.is_err() {
            self.shutdown.cancel();
            self.cut.cancel();
            if !self.sources.is_empty() {
                tracing::warn!(
                    "the store was busy until the shutdown: messages without an \
                     acknowledgement may be lost"
                );
            }
            self.sources.shutdown().await;
            join_listeners(&mut self.listening).await;
        }
        self.store.shutdown().await;
    }
}

fn listener_config(
    settings: &Settings,
    auth: &AuthSetup,
    metrics: ServerMetrics,
) -> Result<ListenerConfig, ConfigError> {
    let external_url = settings.given_external_url()?;
    Ok(ListenerConfig {
        external_url: external_url.as_ref().map(crate::server::ExternalUrl::of).unwrap_or_default(),
        limits: Arc::new(settings.server.clone()),
        metrics,
        tls: auth.tls.clone(),
        shutdown: CancellationToken::new(),
        cut: CancellationToken::new(),
    })
}

/// Serves the ports without HTTP, and reads from Kafka, until the returned token is cancelled.
fn start_sources(
    listeners: Vec<SourceListener>,
    kafka: Option<Arc<KafkaJob>>,
    serving: &ListenerConfig,
    ingest: &Ingest,
    refused: &RefusedSenders,
) -> (JoinSet<&'static str>, CancellationToken) {
    let (mut tasks, shutdown) = (JoinSet::new(), CancellationToken::new());
    for listener in listeners {
        let serving = ListenerConfig { shutdown: shutdown.clone(), ..serving.clone() };
        let name = listener.source.name;
        tasks.spawn(listener.serve(serving, ingest.clone(), refused.clone()).map(move |()| name));
    }
    if let Some(kafka) = kafka {
        tasks.spawn(kafka.run(shutdown.clone()).map(|()| "kafka"));
    }
    (tasks, shutdown)
}

fn failure(ended: Result<&'static str, tokio::task::JoinError>) -> anyhow::Error {
    match ended {
        Ok(name) => anyhow!("the listener {name} ended unexpectedly"),
        Err(error) => anyhow!("a listener failed: {error}"),
    }
}

/// Serves each listener in a task, which ends with the name of the listener.
fn listen(
    settings: &Settings,
    serving: &ListenerConfig,
    served: Vec<(&'static str, TcpListener, ProtectedRouter)>,
) -> JoinSet<&'static str> {
    let task = |(name, listener, routes)| {
        let mut serving = serving.clone();
        if name == "peer" {
            // The request that carries a task stays open while the query runs.
            Arc::make_mut(&mut serving.limits).body_timeout_ms = settings.web.query_timeout_max_ms;
        }
        async move {
            serving.serve(name, listener, routes).await;
            name
        }
    };
    served.into_iter().map(task).collect()
}

fn address(addresses: &[(&'static str, SocketAddr)], name: &str) -> anyhow::Result<SocketAddr> {
    let found = addresses.iter().find(|(known, _)| *known == name);
    found.map(|(_, address)| *address).with_context(|| format!("there is no listener {name}"))
}

async fn join_listeners(listening: &mut JoinSet<&'static str>) {
    while let Some(ended) = listening.join_next().await {
        if let Err(error) = ended {
            tracing::warn!("a listener failed during the shutdown: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_in_use_is_reported_with_a_solution() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let error = bind("http", address).await.unwrap_err().0;
        assert!(error.contains(&format!("{address} for http is in use")), "{error}");
        assert!(error.contains("--http 127.0.0.1:0"), "{error}");
    }

    #[tokio::test]
    async fn an_address_of_another_machine_is_reported() {
        let error = bind("otlp-grpc", "192.0.2.1:4317".parse().unwrap()).await.unwrap_err().0;
        assert!(
            error.contains("192.0.2.1:4317 for otlp-grpc is not an address of this machine"),
            "{error}"
        );
    }
}
