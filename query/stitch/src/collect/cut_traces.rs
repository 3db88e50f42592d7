//! Joins the two forms of a trace id that a service cut to 64 bits.
//!
//! Older tracers keep only the low half of a 128-bit trace id. Their spans name parents of the same
//! trace, but under another trace id. All records of a journey get the whole id.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use needle_model::{SpanId, TraceId};

use super::records::{LogHeader, SpanHeader};

/// Replaces trace ids that were cut by the whole ids.
pub(crate) fn join_cut_traces(spans: &mut [SpanHeader], logs: &mut [LogHeader]) {
    let whole_ids = whole_ids(spans, logs);
    if whole_ids.is_empty() {
        return;
    }
    let of_spans = spans.iter_mut().map(|span| &mut span.trace_id);
    for trace_id in of_spans.chain(logs.iter_mut().map(|log| &mut log.trace_id)) {
        if let Some(whole) = trace_id.and_then(|trace_id| whole_ids.get(&trace_id)) {
            *trace_id = Some(*whole);
        }
    }
}

/// The whole id of each trace id that was cut.
fn whole_ids(spans: &[SpanHeader], logs: &[LogHeader]) -> HashMap<TraceId, TraceId> {
    let of_spans = spans.iter().filter_map(|span| span.trace_id);
    let mut traces = BTreeSet::new();
    traces.extend(of_spans.chain(logs.iter().filter_map(|log| log.trace_id)));
    let is_cut = |trace_id: &&TraceId| trace_id.0[..8] == [0; 8];
    let mut whole_by_low_half: BTreeMap<&[u8], Vec<TraceId>> = BTreeMap::new();
    for whole in traces.iter().filter(|trace_id| !is_cut(trace_id)) {
        whole_by_low_half.entry(&whole.0[8..]).or_default().push(*whole);
    }
    let mut found = HashMap::new();
    for cut in traces.iter().filter(is_cut) {
        // Several traces with the same low half are no evidence for any of them.
        if let Some([whole]) = whole_by_low_half.get(&cut.0[8..]).map(Vec::as_slice)
            && (has_many_digits(cut) || has_parent_in(spans, *cut, *whole))
        {
            found.insert(*cut, *whole);
        }
    }
    found
}

/// Whether 64 bits are enough evidence: ids such as `1` are counted, not random.
fn has_many_digits(cut: &TraceId) -> bool {
    cut.0[8..12] != [0; 4]
}

/// Whether a span of the one trace names a span of the other as its parent.
fn has_parent_in(spans: &[SpanHeader], cut: TraceId, whole: TraceId) -> bool {
    let ids_in = |trace_id: TraceId| -> HashSet<SpanId> {
        let of_trace = spans.iter().filter(|span| span.trace_id == Some(trace_id));
        of_trace.filter_map(|span| span.span_id).collect()
    };
    let (cut_ids, whole_ids) = (ids_in(cut), ids_in(whole));
    spans.iter().any(|span| match (span.trace_id, span.parent_span_id) {
        (Some(trace_id), Some(parent)) if trace_id == cut => whole_ids.contains(&parent),
        (Some(trace_id), Some(parent)) if trace_id == whole => cut_ids.contains(&parent),
        _ => false,
    })
}
