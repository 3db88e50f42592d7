//! Selects the traces of a search, and reads the matching spans of each.
//!
//! Tempo tests all spans of a trace that overlaps the time range (`createTraceIterator` in its
//! `tempodb/encoding`). Here, the traces with a match in the range come first. If these are too
//! few, the traces that were running at its end or start follow.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use needle_query::model::{Record, Span, SpanId, TraceId, UnixNanos, Value};
use needle_query::{KnownKeys, Order, Query, SpanAttribute, TraceQl};

use super::{VALUE_COPIES, range};
use crate::api::foreign::{ANSWER_SPANS_MAX, Call};
use crate::error::ApiError;

/// The traces whose spans one query reads, and the spans on a page of it.
const TRACES_AT_ONCE: usize = 500;
const PAGE_SPANS: usize = 10_000;
/// A running span counts if it began at most so long ago.
const RUNNING_MAX_NS: i64 = 3_600_000_000_000;
/// When the answer is full, a further trace is listed only if its group has at most so many bytes.
const SMALL_GROUP_BYTES_MAX: usize = 1 << 10;

/// The sets of a trace, by the texts of their groups. Without `by()` it has one.
pub(super) type Matches = BTreeMap<Vec<String>, SpanSet<MatchedSpan>>;

/// The matching spans of one group in a trace.
pub(super) struct SpanSet<S> {
    /// The name and the value of each `by()`.
    pub(super) group: Vec<(String, Value)>,
    /// The number of the spans.
    pub(super) matched: usize,
    /// The first of them.
    pub(super) spans: Vec<S>,
}

/// What an answer shows of a span.
pub(super) struct MatchedSpan {
    pub(super) id: Option<SpanId>,
    pub(super) is_root: bool,
    pub(super) name: String,
    pub(super) start: UnixNanos,
    pub(super) duration_ns: i64,
    /// For each attribute that the query names.
    pub(super) values: Vec<Option<Value>>,
}

impl MatchedSpan {
    fn new(span: Span, shown: &[SpanAttribute]) -> MatchedSpan {
        MatchedSpan {
            values: shown.iter().map(|attribute| attribute.of(&span)).collect(),
            id: span.common.span_id,
            is_root: span.parent_span_id.is_none(),
            name: span.name,
            start: span.common.time,
            duration_ns: span.duration_ns,
        }
    }

    fn size_bytes(&self) -> usize {
        let values = self.values.iter().flatten().map(Value::size_bytes).sum::<usize>();
        size_of::<MatchedSpan>() + self.name.len() + size_of_val(&*self.values) + values
    }
}

/// The traces of a search so far.
pub(super) struct SpanSets<'c> {
    call: &'c Call,
    query: (&'c Arc<TraceQl>, &'c Arc<KnownKeys>),
    spans_per_set: usize,
    /// The spans that the answer still has room for.
    room: usize,
    /// The size of what it shows of its spans and groups.
    bytes: usize,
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
        SpanSets { call, query, spans_per_set, room: ANSWER_SPANS_MAX, bytes: 0, traces, warnings }
    }

    /// At most so many traces, the size of what they show, and why some may be missing.
    pub(super) async fn newest(
        mut self,
        limit: usize,
    ) -> Result<(Vec<(TraceId, Matches)>, usize, Vec<String>), ApiError> {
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
        if self.room == 0 {
            self.warnings.push(self.call.partial_because("the answer has too many spans"));
        }
        Ok((self.traces, self.bytes, self.warnings))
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
        let bytes_max = self.call.engine.response_bytes_max() / VALUE_COPIES;
        for some in traces.chunks(TRACES_AT_ONCE) {
            let wanted = (self.spans(some).await?, (None, None), Order::Ascending);
            let (mut matches, mut seen) = (HashMap::<TraceId, Matches>::new(), HashSet::new());
            let take = |records: Vec<Record>| {
                for record in records {
                    let (Some(id), Record::Span(span)) = (record.common().trace_id, record) else {
                        continue;
                    };
                    // A span that was sent twice counts once, as in its trace.
                    if !seen.insert((id, span.common.span_id, span.kind.0, span.common.time)) {
                        continue;
                    }
                    let group = self.query.0.group_of(&span);
                    let key = Vec::from_iter(group.iter().map(|(_, value)| value.text()));
                    let known = matches.get(&id);
                    if known.is_none_or(|sets| !sets.contains_key(&key)) {
                        let bytes = key.iter().map(String::len).sum::<usize>();
                        if self.room == 0 && (known.is_some() || bytes > SMALL_GROUP_BYTES_MAX) {
                            continue;
                        }
                        self.bytes += bytes;
                    }
                    let sets = matches.entry(id).or_default();
                    let empty = SpanSet { group, matched: 0, spans: Vec::new() };
                    let set = sets.entry(key).or_insert(empty);
                    set.matched += 1;
                    if set.spans.len() < self.spans_per_set && self.room > 0 {
                        let span = MatchedSpan::new(*span, self.query.0.shown());
                        (self.room, self.bytes) = (self.room - 1, self.bytes + span.size_bytes());
                        set.spans.push(span);
                    }
                    if self.bytes > bytes_max {
                        self.room = 0;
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
