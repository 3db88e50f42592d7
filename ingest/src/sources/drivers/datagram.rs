//! Reads the datagrams of a UDP port. A sender cannot be stopped, so what does not fit into the
//! queue is dropped and counted.

use std::os::fd::AsRawFd as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use needle_storage::model::Tenant;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::batch::{Batcher, Queue, Report};
use crate::service::Ingest;
use crate::sources::source::Source;

/// The messages that wait for the store.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// What a message takes in the queue beside its bytes.
const MESSAGE_BYTES: usize = 96;
/// The length of a datagram has 16 bits (RFC 768).
const DATAGRAM_BYTES_MAX: usize = 1 << 16;

impl Ingest {
    /// Serves the UDP port of a source until `closing` is cancelled. Its records belong to the
    /// default tenant.
    pub async fn serve_datagrams(
        &self,
        source: &'static Source,
        socket: UdpSocket,
        closing: &CancellationToken,
        report: Report<'_>,
    ) {
        let Some(mut datagrams) = source.datagrams.map(|new| new()) else { return };
        let ((sender, mut waiting), queued) = (mpsc::unbounded_channel(), &AtomicUsize::new(0));
        let [busy, incomplete, kernel] =
            ["busy", "incomplete", "kernel"].map(|it| self.dropped_datagrams(source.name, it));
        let receiving = async move {
            let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
            let (mut clock, mut left) = (tokio::time::interval(Duration::from_secs(1)), 100_000);
            loop {
                let received = tokio::select! {
                    biased;
                    _ = clock.tick() => {
                        incomplete.inc_by(datagrams.tick() as u64);
                        kernel.inc_by(kernel_drops(&socket).unwrap_or(0).saturating_sub(kernel.get()));
                        continue;
                    }
                    // What the kernel holds is still read, unless the senders keep it full.
                    () = closing.cancelled() => match socket.try_recv_from(&mut buffer) {
                        Ok(received) if left > 0 => { left -= 1; Ok(received) }
                        _ => return,
                    },
                    received = socket.recv_from(&mut buffer) => received,
                };
                let Ok((length, from)) = received else { continue };
                let from = from.ip().to_canonical();
                let Some(message) = datagrams.add(from, &buffer[..length]) else { continue };
                if queued.load(Ordering::Relaxed) >= QUEUE_BYTES_MAX {
                    busy.inc();
                    continue;
                }
                queued.fetch_add(message.len() + MESSAGE_BYTES, Ordering::Relaxed);
                drop(sender.send((Some(from), message)));
            }
        };
        let storing = async {
            let tenant = Tenant::default();
            let batcher = Batcher { ingest: self, source, tenant, report, is_patient: true };
            let mut taken = Vec::new();
            while waiting.recv_many(&mut taken, usize::MAX).await > 0 {
                let bytes = taken.iter().map(|(_, it)| MESSAGE_BYTES + bytes::Bytes::len(it)).sum();
                store_all(&batcher, std::mem::take(&mut taken).into()).await;
                queued.fetch_sub(bytes, Ordering::Relaxed);
            }
        };
        tokio::join!(receiving, storing);
    }
}

async fn store_all(batcher: &Batcher<'_>, mut queue: Queue) {
    while !queue.is_empty() {
        if let Err(error) = batcher.store(&mut queue).await {
            return batcher.reject(None, queue.len().max(1), &error);
        }
    }
}

/// The datagrams that Linux has dropped because the buffer of a socket was full. The inode is the
/// tenth column of its table, and the drops are the last (net/ipv4/udp.c, `udp4_format_sock`).
fn kernel_drops(socket: &UdpSocket) -> Option<u64> {
    let link = std::fs::read_link(format!("/proc/self/fd/{}", socket.as_raw_fd())).ok()?;
    let inode = link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?;
    let name = if socket.local_addr().ok()?.is_ipv4() { "udp" } else { "udp6" };
    let table = std::fs::read_to_string(format!("/proc/self/net/{name}")).ok()?;
    let row = table.lines().find(|row| row.split_whitespace().nth(9) == Some(inode))?;
    row.split_whitespace().next_back()?.parse().ok()
}
