//! Opens the store of a node. Its data folder holds only a cache, and may be lost.

use std::path::PathBuf;
use std::sync::Arc;

use super::Node;
use crate::clock::Clock;
use crate::compaction::ShardWriter;
use crate::disk::{Disk, FolderLock, exists};
use crate::id_index::MeteredIdIndex;
use crate::layout::{CATALOG_FILE, SYSTEM_DIR};
use crate::memtable::StoreState;
use crate::metrics::Metrics;
use crate::read::snapshot::Summarizer;
use crate::settings::StoreSettings;
use crate::shard::LineColumns;
use crate::store::dedup::DedupWindow;
use crate::store::maintenance::{DiskReserve, RetentionGuard};
use crate::store::open::{OpenError, OpenedStore, lock};

/// Locks the first cache in the data folder that no other node uses. Returns its folder.
pub(crate) fn lock_cache(
    settings: &StoreSettings,
    disk: &dyn Disk,
) -> Result<(PathBuf, FolderLock), OpenError> {
    let mut number = 0;
    loop {
        let own = settings.data.join(SYSTEM_DIR).join(format!("node-{number}"));
        disk.create_folder(&own).map_err(|error| OpenError::Unusable {
            action: "create",
            path: own.clone(),
            error,
        })?;
        match lock(&settings.data, &own) {
            Err(OpenError::Locked { .. }) => number += 1,
            locked => return Ok((own.join("cache"), locked?)),
        }
    }
}

/// What a node needs beside its connections.
pub(crate) fn open(
    node: &Arc<Node>,
    settings: &StoreSettings,
    lock: FolderLock,
    disk: &Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    summarizer: Summarizer,
    metrics: &Metrics,
) -> Result<OpenedStore, OpenError> {
    let (objects, catalog) = (node.objects.clone(), node.catalog.clone());
    let id_index = MeteredIdIndex::shared(objects.clone(), metrics.clone(), catalog.clone());
    let (own, is_new) = (settings.data.join(SYSTEM_DIR), catalog.is_new()?);
    if is_new && exists(disk.as_ref(), &own.join(CATALOG_FILE)).unwrap_or(false) {
        tracing::warn!(
            "{} has data of one machine, which a cluster does not read: copy it with `needle \
             migrate` before the first record is sent",
            settings.data.display()
        );
    }
    let retention = RetentionGuard::open(
        catalog.as_ref(),
        node.documents(),
        settings,
        is_new,
        node.settings.roles.index,
    )?;
    // Not the reserve of a server that uses the same data folder.
    let reserve = own.join("node-0");
    Ok(OpenedStore {
        lock,
        shard_writer: ShardWriter {
            objects,
            catalog,
            clock,
            dedup_window_ms: settings.dedup_window_ms,
            line_columns: LineColumns::new(settings.original_line_column),
            merge_bytes_max: settings.merge_bytes_max as u64,
            local_claim: Arc::default(),
            id_index: Arc::new(id_index),
            summarizer: Some(summarizer),
            parser: node.decoders.own.message_parser(),
        },
        state: StoreState::default(),
        mode: node.clone(),
        window: Arc::new(DedupWindow::default()),
        garbage: Vec::new(),
        retention,
        replay: None,
        reserve: DiskReserve::open(disk.clone(), &reserve, 0),
    })
}
