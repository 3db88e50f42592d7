//! What `GET /api/v1/status` reports of this process, and the gauges of its disk.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use needle_ingest::{Ingest, SOURCES};
use needle_storage::model::Signal;
use needle_web::{DiskSpace, Listener, Protocol, Retention, StatusAnswer, StatusSource};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::server::RefusedSenders;
use crate::settings::Settings;

/// The status of a server that listens on `addresses`, read anew for each request.
pub(crate) fn source(
    settings: &Settings,
    addresses: &[(&'static str, SocketAddr)],
    tls: bool,
    refused: RefusedSenders,
    ingest: &Ingest,
) -> StatusSource {
    let listener = |(name, address): &(&'static str, SocketAddr)| Listener {
        name,
        address: address.to_string(),
        tls,
    };
    let listeners: Vec<Listener> = addresses.iter().map(listener).collect();
    let protocols = SOURCES.iter().filter(|_| settings.roles().ingest).map(|source| Protocol {
        name: source.name,
        title: source.title,
        path: source.paths.first().copied(),
        has_port: source.has_port(),
    });
    let protocols = Vec::from_iter(protocols);
    let (data, retention, started) =
        (settings.storage.data.clone(), settings.storage.retention.clone(), Timestamp::now());
    let discarded = ingest.discarded_data_points();
    Arc::new(move |tenant| {
        let [logs_ms, spans_ms] =
            Signal::ALL.map(|signal| retention.of_tenant(tenant).kept_ms(signal, ""));
        StatusAnswer {
            version: env!("CARGO_PKG_VERSION"),
            started,
            listeners: listeners.clone(),
            protocols: protocols.clone(),
            refused: refused.list(),
            disk: disk_space(&data),
            discarded_metric_points: discarded.get(),
            retention: Retention { logs_ms, spans_ms },
            ..StatusAnswer::default()
        }
    })
}

/// Reads the space on the file system of a folder for each scrape.
#[derive(Debug)]
pub(crate) struct DiskGauges(pub(crate) PathBuf);

impl Collector for DiskGauges {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let Some(DiskSpace { free_bytes, total_bytes }) = disk_space(&self.0) else {
            return Ok(());
        };
        for (name, help, bytes) in [
            (
                "needle_disk_free_bytes",
                "Free space for the data folder of one machine.",
                free_bytes,
            ),
            ("needle_disk_size_bytes", "Size of the file system of that folder.", total_bytes),
        ] {
            let gauge = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            ConstGauge::new(bytes as i64).encode(gauge)?;
        }
        Ok(())
    }
}

fn disk_space(folder: &Path) -> Option<DiskSpace> {
    let about = rustix::fs::statvfs(folder).ok()?;
    Some(DiskSpace {
        free_bytes: about.f_bavail * about.f_frsize,
        total_bytes: about.f_blocks * about.f_frsize,
    })
}
