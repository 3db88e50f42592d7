//! Places logs whose times have whole seconds.
//!
//! Such a time means "within that second". A request that begins at `:12.571` and has a log at
//! `:12` did not begin 571 ms earlier. So the log counts at the first moment of its second at which
//! the other records show the journey at work.

use std::collections::HashSet;
use std::sync::Arc;

use needle_model::UnixNanos;

use crate::collect::{LogHeader, SECOND_NS, SpanHeader};
use crate::tree::{NodeKind, Tree};

/// What the precise records of a journey say about the others.
pub(crate) struct WholeSeconds {
    /// The services that have a log with a fraction of a second.
    precise: HashSet<Arc<str>, ahash::RandomState>,
    /// The start of the first precise record.
    start: Option<UnixNanos>,
}

impl WholeSeconds {
    pub(super) fn of(spans: &[SpanHeader], logs: &[LogHeader]) -> WholeSeconds {
        let mut precise = HashSet::default();
        for log in logs.iter().filter(|log| !log.has_whole_second()) {
            if !precise.contains(&log.source.service) {
                precise.insert(log.source.service.clone());
            }
        }

        // An access line may state a precise start beside its time.
        let is_precise = |log: &&LogHeader| {
            precise.contains(&log.source.service)
                || log.access.as_ref().is_some_and(|line| !line.is_coarse())
        };
        let of_logs = logs.iter().filter(is_precise).map(|log| log.request_range().0);
        let start = spans.iter().map(|span| span.start).chain(of_logs).min();
        WholeSeconds { precise, start }
    }

    /// Whether the service of a log writes only whole seconds.
    pub(super) fn is_coarse(&self, log: &LogHeader) -> bool {
        log.has_whole_second() && !self.precise.contains(&log.source.service)
    }

    /// The time at which a log counts.
    pub(super) fn moment(&self, log: &LogHeader) -> UnixNanos {
        let start = self.start.filter(|_| self.is_coarse(log));
        start.map_or(log.time, |start| within_second(log.time, start))
    }

    /// Moves each node of such logs to the start of its parent, as far as its second allows.
    pub(crate) fn move_nodes(&self, tree: &mut Tree) {
        let Some(first) = self.start else { return };
        for index in 0..tree.nodes.len() {
            let node = &tree.nodes[index];
            let is_coarse = node.logs.first().is_some_and(|log| self.is_coarse(log));
            if node.node_kind != NodeKind::FromLogs || !is_coarse {
                continue;
            }
            let wanted = node.parent.map_or(first, |parent| tree.nodes[parent].start.max(first));
            let start = within_second(node.start, wanted);

            // The duration that a single log states is precise.
            let stated_ns = if node.logs.len() == 1 { node.duration_ns() } else { 0 };
            let node = &mut tree.nodes[index];
            node.end = node.end.max(start.saturating_add_signed(stated_ns));
            node.start = start;
        }
    }
}

/// Returns `wanted` if it lies in the second that begins at `time`, and else `time`.
fn within_second(time: UnixNanos, wanted: UnixNanos) -> UnixNanos {
    if (0..SECOND_NS).contains(&wanted.since(time)) { wanted } else { time }
}
