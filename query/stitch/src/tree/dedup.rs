//! Merges spans that were received twice.
//!
//! Senders retry, and pipelines may deliver a span more than once.

use std::collections::HashMap;

use needle_model::{SpanId, SpanKind, TraceId, UnixNanos};

use crate::collect::SpanHeader;

/// A span, and what is wrong with it (`conflict`, `cycle`, ...).
#[derive(Clone, Debug)]
pub(crate) struct FlaggedSpan {
    pub(crate) span: SpanHeader,
    pub(crate) flags: Vec<&'static str>,
}

/// Merges identical copies. The spans are in time order.
///
/// Spans with the same id that differ are kept and flagged as `conflict`. In Zipkin's model the
/// client span and the server span of a call share an id; they differ in kind and are no conflict.
pub(crate) fn merge_duplicates(spans: Vec<SpanHeader>) -> Vec<FlaggedSpan> {
    let mut is_copy = vec![false; spans.len()];
    find_copies(&spans).for_each(|(copy, _)| is_copy[copy] = true);
    let spans = spans.into_iter().zip(is_copy).filter(|(_, is_copy)| !is_copy);
    let mut kept: Vec<_> = spans.map(|(span, _)| FlaggedSpan { span, flags: Vec::new() }).collect();
    flag_conflicts(&mut kept);
    kept
}

/// The index of each span that repeats an earlier one, with the index of that one.
pub(crate) fn find_copies(spans: &[SpanHeader]) -> impl Iterator<Item = (usize, usize)> {
    type Identity = (Option<TraceId>, SpanId, SpanKind, UnixNanos);
    let mut by_identity: HashMap<Identity, Vec<usize>, ahash::RandomState> = HashMap::default();
    spans.iter().enumerate().filter_map(move |(index, span)| {
        let identity = (span.trace_id, span.span_id?, span.kind, span.start);
        let same = by_identity.entry(identity).or_default();
        let kept = same.iter().copied().find(|&kept| spans[kept].is_copy_of(span));
        same.extend(kept.is_none().then_some(index));
        Some((index, kept?))
    })
}

fn flag_conflicts(spans: &mut [FlaggedSpan]) {
    type Identity = (Option<TraceId>, SpanId, i32);
    let mut by_id: HashMap<Identity, Vec<usize>, ahash::RandomState> = HashMap::default();
    for (index, FlaggedSpan { span, .. }) in spans.iter().enumerate() {
        if let Some(span_id) = span.span_id {
            by_id.entry((span.trace_id, span_id, span.kind.0)).or_default().push(index);
        }
    }
    for same in by_id.into_values().filter(|same| same.len() > 1) {
        same.into_iter().for_each(|index| spans[index].flags.push("conflict"));
    }
}
