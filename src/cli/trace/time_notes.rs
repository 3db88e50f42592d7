//! Says below a waterfall where the time went.

use jiff::tz::TimeZone;

use crate::cli::arguments::time::human_duration;
use crate::cli::output::{clock, commas, shown};
use crate::cli::response_reader::{Journey, timestamp};

/// The lines for the times of services and targets, repeated spans, pauses and gaps.
pub(super) fn time_notes(journey: &Journey, error_sign: &str, zone: &TimeZone) -> Vec<String> {
    let mut lines = Vec::new();
    let mut times: Vec<(i64, &str)> = journey
        .services
        .iter()
        .map(|it| (it.self_time_ns.saturating_sub(it.waiting_time_ns), it.name.as_str()))
        .chain(journey.targets.iter().map(|target| (target.total_ns, target.name.as_str())))
        .collect();
    times.retain(|(self_time_ns, _)| *self_time_ns > 0);
    times.sort_unstable_by_key(|(self_time_ns, service)| {
        (std::cmp::Reverse(*self_time_ns), *service)
    });
    if times.len() > 1 {
        let times: Vec<String> = times
            .iter()
            .map(|(time_ns, service)| format!("{service} {}", human_duration(*time_ns)))
            .collect();
        lines.push(shown(&format!("self time: {}", times.join(", "))));
    }
    for group in &journey.groups {
        let failed = if group.errors > 0 {
            format!(", {error_sign} {}", group.errors)
        } else {
            String::new()
        };
        let (total, slowest) = (human_duration(group.total_ns), human_duration(group.slowest_ns));
        lines.push(shown(&format!(
            "repeated: {} x {} {}, total {total}, slowest {slowest}{failed}",
            commas(group.count as u64),
            group.service,
            group.label
        )));
    }
    for pause in &journey.pauses {
        let (length, start) =
            (human_duration(pause.duration_ns), clock(timestamp(pause.start), zone));
        lines.push(format!("pause: no records for {length} from {start} on (shortened above)"));
    }
    for gap in &journey.gaps {
        let node = journey.nodes.iter().find(|node| node.node_id == gap.node_id && !node.folded);
        // The time of a call is that of its target.
        let Some(node) = node.filter(|node| node.target.is_none() || node.children > 0) else {
            continue;
        };
        let (length, start) = (human_duration(gap.duration_ns), clock(timestamp(gap.start), zone));
        lines.push(shown(&format!(
            "gap: {} {} has no records for {length} from {start} on",
            node.service, node.label
        )));
    }
    lines
}
