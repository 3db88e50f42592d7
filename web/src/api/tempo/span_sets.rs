//! Selects the traces of a search, and reads the matching spans of each.
//!
//! Tempo tests all spans of a trace that overlaps the time range (`createTraceIterator` in its
//! `tempodb/encoding`). Here, the traces with a match in the range come first. If these are too
//! few, the traces that were running at its end or start follow.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use needle_query::model::{Record, Span, TraceId, UnixNanos, Value};
use needle_query::{KnownKeys, Order, Query, TraceQl};

use super::range;
use crate::api::foreign::{ANSWER_SPANS_MAX, Call};
use crate::error::ApiError;

/// The traces whose spans one query reads, and the spans on a page of it.
const TRACES_AT_ONCE: usize = 500;
const PAGE_SPANS: usize = 10_000;
/// A running span counts if it began at most so long ago.
const RUNNING_MAX_NS: i64 = 3_600_000_000_000;

/// The sets of a trace, by the texts of their groups. Without `by()` it has one.
pub(super) type Matches = BTreeMap<Vec<String>, SpanSet<Span>>;

/// The matching spans of one group in a trace.
pub(super) struct SpanSet<S> {
    /// The name and the value of each `by()`.
    pub(super) group: Vec<(String, Value)>,
    /// The number of the spans.
    pub(super) matched: usize,
    /// The first of them.
    pub(super) spans: Vec<S>,
}

/// The traces of a search so far.
pub(super) struct SpanSets<'c> {
    call: &'c Call,
    query: (&'c Arc<TraceQl>, &'c Arc<KnownKeys>),
    spans_per_set: usize,
    /// The spans that the answer still has room for.
    room: usize,
    /// The same in bytes.
    room_bytes: usize,
    traces: Vec<(TraceId, Matches)>,
    warnings: Vec<String>,
}

impl<'c> SpanSets<'c> {
    pub(super) fn of(
        call: &'c Call,
        query: (&'c Arc<TraceQl>, &'c Arc<KnownKeys>),
        spans_per_set: usize,
    ) -> SpanSets<'c> {
        let (traces, warnings) = Default::default();
        let (room, room_bytes) = (ANSWER_SPANS_MAX, call.engine.response_bytes_max() / 2);
        SpanSets { call, query, spans_per_set, room, room_bytes, traces, warnings }
    }

    /// At most so many traces, and why some may be missing.
    pub(super) async fn newest(
        mut self,
        limit: usize,
    ) -> Result<(Vec<(TraceId, Matches)>, Vec<String>), ApiError> {
        let (start, end) = range(self.call)?;
        let within;
        (within, self.warnings) =
            self.call.newest_traces(self.spans(&[]).await?, (start, end), limit).await?;
        self.add(&within, limit).await?;
        let mut seen: HashSet<TraceId> = within.into_iter().collect();
        for edge in [end, start].into_iter().flatten() {
            if self.traces.len() < limit {
                let mut running = self.running_at(edge).await?;
                running.retain(|id| seen.insert(*id));
                self.add(&running, limit).await?;
            }
        }
        self.traces.truncate(limit);
        self.warnings.extend((self.room == 0).then(|| "the answer has too many spans".to_owned()));
        Ok((self.traces, self.warnings))
    }

    async fn spans(&self, traces: &[TraceId]) -> Result<Query, ApiError> {
        let (query, keys, traces) = (self.query.0.clone(), self.query.1.clone(), traces.to_vec());
        self.call.translate(move || query.spans(&keys, &traces)).await
    }

    async fn running_at(&mut self, time: UnixNanos) -> Result<Vec<TraceId>, ApiError> {
        let query = TraceQl::traces_running_at(time.saturating_i64())?;
        let range = (Some(time.saturating_add_signed(-RUNNING_MAX_NS)), Some(time));
        let table = self.call.table(query, range).await?;
        self.warnings.extend(self.call.reasons(&table.completeness));
        Ok(table.rows().filter_map(|row| TraceId::from_hex(&row[0].text()?)).collect())
    }

    /// Adds those of some traces that have a match, until there are enough.
    async fn add(&mut self, traces: &[TraceId], limit: usize) -> Result<(), ApiError> {
        for some in traces.chunks(TRACES_AT_ONCE) {
            let wanted = (self.spans(some).await?, (None, None), Order::Ascending);
            let (mut matches, mut seen) = (HashMap::<TraceId, Matches>::new(), HashSet::new());
            let take = |records: Vec<Record>| {
                for record in records {
                    let bytes = record.size_bytes();
                    let (Some(id), Record::Span(span)) = (record.common().trace_id, record) else {
                        continue;
                    };
                    // A span that was sent twice counts once, as in its trace.
                    if !seen.insert((id, span.common.span_id, span.kind.0, span.common.time)) {
                        continue;
                    }
                    let group = self.query.0.group_of(&span);
                    let key = Vec::from_iter(group.iter().map(|(_, value)| value.text()));
                    let sets = matches.entry(id).or_default();
                    if self.room == 0 && !sets.is_empty() && !sets.contains_key(&key) {
                        continue;
                    }
                    let empty = SpanSet { group, matched: 0, spans: Vec::new() };
                    let set = sets.entry(key).or_insert(empty);
                    set.matched += 1;
                    if set.spans.len() < self.spans_per_set && self.room > 0 {
                        self.room_bytes = self.room_bytes.saturating_sub(bytes);
                        self.room = if self.room_bytes == 0 { 0 } else { self.room - 1 };
                        set.spans.push(*span);
                    }
                }
                PAGE_SPANS
            };
            self.warnings.extend(self.call.search(wanted, PAGE_SPANS, take).await?.0);
            self.traces.extend(some.iter().filter_map(|id| matches.remove_entry(id)));
            if self.traces.len() >= limit {
                break;
            }
        }
        Ok(())
    }
}
