//! Provides initial inputs: from the generator of the benchmarks, from a store, and from the sample
//! files of the repository.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use bytes::Bytes;
use needle_ingest::{IngestSettings, decoder};
use needle_storage::model::{Tenant, UnixNanos};
use needle_storage::{BodyFormat, RawRequest, Store, StoreSettings, WriteRequest};
use prometheus_client::registry::Registry;

use crate::workload::{Signal, Workload};

/// Files are truncated to this length.
const FILE_BYTES_MAX: usize = 2048;

/// Requests with a few records each.
pub(crate) fn workload(signal: Signal) -> Vec<Vec<u8>> {
    let workload = Workload { signal, seed: 11, records: 40 };
    workload.batches_of(3).map(|batch| batch.body).filter(|body| body.len() <= 4096).collect()
}

/// Log files in many forms, each behind the byte that selects no service and no time zone.
pub(crate) fn log_samples() -> impl Iterator<Item = Vec<u8>> {
    // Cargo runs tests in the folder of their package, and so does `run.sh`.
    beginnings(Path::new("../samples/log_forms")).map(|file| [vec![0], file].concat())
}

/// The beginning of each file below a folder.
pub fn beginnings(folder: &Path) -> impl Iterator<Item = Vec<u8>> + use<> {
    let mut paths = files_below(folder);
    assert!(!paths.is_empty(), "there are no files in {}", folder.display());
    paths.sort();
    paths.into_iter().map(|path| {
        let mut bytes = std::fs::read(path).unwrap();
        bytes.truncate(FILE_BYTES_MAX);
        bytes
    })
}

/// A type of file in a data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Log,
    Shard,
    IdIndex,
}

/// The files of this type. The first byte of each input determines whether its checksums are fixed.
pub(crate) fn of_store(kind: Kind) -> Vec<Vec<u8>> {
    static FILES: LazyLock<Vec<(PathBuf, Vec<u8>)>> = LazyLock::new(written);
    static RELEASED: LazyLock<Vec<(PathBuf, Vec<u8>)>> = LazyLock::new(released);
    let extension = match kind {
        Kind::Log => "wal",
        Kind::Shard => "parquet",
        Kind::IdIndex => "ids",
    };
    let files = FILES
        .iter()
        .chain(&*RELEASED)
        .filter(|(path, _)| path.extension().is_some_and(|found| found == extension));
    files.flat_map(|(_, bytes)| [0, 1].map(|first| [&[first], bytes.as_slice()].concat())).collect()
}

/// Reads the small files that released versions wrote, for the parsers of their formats.
fn released() -> Vec<(PathBuf, Vec<u8>)> {
    const BYTES_MAX: usize = 11 << 10;
    let folders = ["../compat/2e06faa/folder", "../compat/608b8a4/data"];
    let mut files = folders.map(|folder| contents_below(Path::new(folder))).concat();
    files.retain(|(_, bytes)| bytes.len() <= BYTES_MAX);
    assert!(!files.is_empty(), "there are no files in {folders:?}");
    files
}

/// The files of a store with flushed shards, and with records in the log.
fn written() -> Vec<(PathBuf, Vec<u8>)> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let settings = StoreSettings {
        data: folder.path().to_owned(),
        wal_segment_bytes: 8 << 10,
        flush_interval_ms: 86_400_000,
        ..StoreSettings::default()
    };
    let decode = decoder(&IngestSettings::default());
    runtime.block_on(async {
        let store = Store::open(&settings, decode.clone(), &mut Registry::default()).unwrap();
        let bodies = [
            (BodyFormat::OtlpLogsProtobuf, Signal::Logs),
            (BodyFormat::OtlpTracesProtobuf, Signal::Spans),
        ];
        for (format, signal) in bodies {
            for (number, body) in workload(signal).into_iter().take(5).enumerate() {
                let request = RawRequest {
                    tenant: Tenant::default(),
                    format,
                    arrival: UnixNanos(1),
                    service: None,
                    timezone: None,
                    options: Vec::new(),
                    body: Bytes::from(body),
                };
                let decoded = decode.decode(&request).unwrap();
                store
                    .append(WriteRequest { request, decoded, idempotency_key: None })
                    .await
                    .unwrap();
                if number == 1 || number == 3 {
                    store.flush().await.unwrap();
                }
            }
        }
    });
    contents_below(folder.path())
}

/// Reads the files of a data folder, in the order of their paths.
fn contents_below(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files: Vec<(PathBuf, Vec<u8>)> = files_below(folder)
        .into_iter()
        .filter_map(|path| {
            let mut bytes = std::fs::read(&path).ok()?;
            // Most of a log file is preallocated space.
            if path.extension().is_some_and(|extension| extension == "wal") {
                bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 64));
            }
            Some((path, bytes))
        })
        .collect();
    files.sort();
    files
}

/// Lists the files in a folder and in all folders below it.
pub(crate) fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for path in
            std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
        {
            if path.is_dir() { folders.push(path) } else { files.push(path) }
        }
    }
    files
}
