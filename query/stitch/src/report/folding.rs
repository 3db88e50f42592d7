//! Marks the nodes that a waterfall leaves out at first: middleware and duplicate statements.

use needle_model::StatusCode;
use needle_model::labels::is_middleware;

use needle_api::Node;

/// A middleware is slow with this much self time, if that is also this share of the longest node.
const SLOW_NS: i64 = 20_000_000;
const SLOW_SHARE: i64 = 4;

/// Sets `folded` for nodes in pre-order. A root keeps its row, and so does a node with logs. So
/// does a middleware that is slow, or in which a failure began.
pub(super) fn mark_folded(nodes: &mut [Node]) {
    let longest_ns = nodes.iter().map(|node| node.duration_ns).max().unwrap_or(0);
    let slow_ns = SLOW_NS.max(longest_ns / SLOW_SHARE);
    // For each depth, whether a node there or below it has failed since the last higher one.
    let mut has_failed_at: Vec<bool> = Vec::new();
    for node in nodes.iter_mut().rev() {
        let has_failed_below = has_failed_at.get(node.depth + 1) == Some(&true);
        let has_failed = node.status == StatusCode::ERROR;
        has_failed_at.resize(node.depth + 1, false);
        has_failed_at[node.depth] |= has_failed || has_failed_below;
        let is_quiet = node.self_time_ns < slow_ns && (has_failed_below || !has_failed);
        let is_routine = node.is_duplicate() || is_quiet && is_middleware(&node.name);
        node.folded = is_routine && node.depth > 0 && node.logs_total == 0;
    }
}

#[cfg(test)]
mod tests {
    use needle_model::SpanKind;

    use crate::test_records::Shop;
    use needle_api::folded_depths;

    #[test]
    fn middleware_is_folded_unless_it_is_slow_or_logs_or_fails_first() {
        let mut shop = Shop::default();
        shop.span("web", SpanKind::SERVER, 1, 0, 0, 100);
        for (id, parent, start, end) in
            [(2, 1, 0, 1), (3, 1, 1, 2), (4, 1, 2, 90), (5, 1, 90, 99), (6, 5, 91, 98)]
        {
            shop.span("web", SpanKind::INTERNAL, id, parent, start, end);
            shop.edit_span(|span| span.name = "middleware - auth".to_owned());
            if id >= 5 {
                shop.failed();
            }
        }
        shop.log("web", 1, "checked").of_trace(1).on_span(3);
        let journey = shop.stitched();
        let depths = folded_depths(journey.nodes.iter().map(|node| (node.depth, node.folded)));
        assert_eq!(depths, [Some(0), None, Some(1), Some(1), None, Some(1)]);
    }
}
