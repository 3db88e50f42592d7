//! Builds the routes of the servers on a store with a few records. They listen on no port.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex};

use axum::{Extension, Router};
use bytes::Bytes;
use needle_ingest::{Ingest, IngestSettings, decoder};
use needle_query::{QueryEngine, QuerySettings};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{
    BodyFormat, Disk, DiskFile, Entry, LocalDisk, RawRequest, Store, StoreSettings, SystemClock,
    WriteRequest,
};
use needle_web::{Web, WebSettings};
use prometheus_client::registry::Registry;

use super::decode;
use crate::files::workload;
use crate::workload::Signal;

/// The routes of the three servers, and the runtime for their requests.
pub(super) struct Servers {
    pub(super) runtime: tokio::runtime::Runtime,
    pub(super) grpc: Router,
    pub(super) http: Router,
    pub(super) web: Router,
    _folder: tempfile::TempDir,
}

pub(super) static SERVERS: LazyLock<Mutex<Servers>> = LazyLock::new(|| Mutex::new(Servers::new()));

impl Servers {
    fn new() -> Servers {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let settings = StoreSettings {
            data: folder.path().to_owned(),
            flush_interval_ms: 86_400_000,
            wal_segment_bytes: 64 << 10,
            ..StoreSettings::default()
        };
        let disk = Arc::new(FullDisk::default());
        let mut registry = Registry::default();
        let decode = decoder(&IngestSettings::default());
        let store = Store::open_with(
            &settings,
            decode,
            disk.clone(),
            Arc::new(SystemClock::default()),
            None,
            &mut registry,
        )
        .unwrap();
        runtime.block_on(fill(&store));
        disk.full.store(true, Ordering::Relaxed);
        let ingest = Ingest::new(store.clone(), IngestSettings::default(), &mut registry);
        let limits = QuerySettings { sql_memory_bytes_max: 32 << 20, ..QuerySettings::default() };
        let engine = QueryEngine::with_settings(store, limits, &mut registry);
        let of_a_tenant = |routes: Router| routes.layer(Extension(Tenant::default()));
        let web = {
            let _entered = runtime.enter();
            // A tail does not end by itself. Its client disconnects, and the server detects this
            // with the next heartbeat.
            let settings = WebSettings {
                tail_heartbeat_ms: 5,
                query_timeout_ms: 5_000,
                query_timeout_max_ms: 5_000,
                ..WebSettings::default()
            };
            Web::new(engine, settings, Arc::new(registry), of_a_tenant(ingest.routes()))
        };
        let web = web.router(|_, routes| of_a_tenant(routes));
        let grpc = of_a_tenant(ingest.grpc_routes().merge(ingest.grpc_health_routes()));
        let http = of_a_tenant(ingest.http_routes());
        Servers { runtime, grpc, http, web, _folder: folder }
    }
}

async fn fill(store: &Store) {
    for (format, signal) in [
        (BodyFormat::OtlpLogsProtobuf, Signal::Logs),
        (BodyFormat::OtlpTracesProtobuf, Signal::Spans),
    ] {
        for body in workload(signal).into_iter().take(3) {
            let decoded = decode(format, &body).unwrap();
            let request = RawRequest {
                tenant: Tenant::default(),
                format,
                arrival: UnixNanos(1),
                service: None,
                timezone: None,
                options: Vec::new(),
                body: Bytes::from(body),
            };
            store.append(WriteRequest { request, decoded, idempotency_key: None }).await.unwrap();
        }
    }
    store.flush().await.unwrap();
}

/// A disk that can be set to full. Then requests are decoded and rejected, regardless of their
/// number.
#[derive(Debug, Default)]
struct FullDisk {
    full: AtomicBool,
}

impl FullDisk {
    fn room(&self) -> io::Result<()> {
        if self.full.load(Ordering::Relaxed) {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            Ok(())
        }
    }
}

impl Disk for FullDisk {
    fn create_folder(&self, path: &Path) -> io::Result<()> {
        LocalDisk.create_folder(path)
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        LocalDisk.list(folder)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.room()?;
        LocalDisk.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        LocalDisk.open(path)
    }

    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        LocalDisk.open_read(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        LocalDisk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        LocalDisk.remove(path)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        LocalDisk.sync_folder(folder)
    }
}
