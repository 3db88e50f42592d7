//! Writes a journey as an indented tree. Of one that is too long, the errors and the longest steps
//! come first.

use std::cmp::Reverse;

use needle_query::model::{Record, StatusCode};
use needle_query::{Journey, JourneyRequest, Node, human_duration, journey_link, time_text};

use super::arguments::Call;
use super::records::{ORIGIN_KEYS, with_attributes};
use super::text::{BODY_BYTES_MAX, Text};
use crate::error::ApiError;

/// The nodes that are read. A hundredth of them fills an answer.
const NODES_MAX: usize = 50_000;
const SERVICES_MAX: usize = 30;
/// A deeper node names its depth instead of more indentation.
const INDENTED_MAX: usize = 20;
/// Of a line of the tree, when it is chosen.
const LINE_BYTES_MAX: usize = 1000;
/// The part of an answer that is left for the lines above the tree.
const HEAD_BYTES: usize = 5000;

/// A line of the tree.
struct Line {
    text: String,
    /// The line of its node's parent, or for a log the line of its node.
    parent: Option<usize>,
    /// Whether it is an error, and its own time.
    weight: (bool, i64),
}

pub(super) async fn journey(call: Call) -> Result<String, ApiError> {
    let id = call.text("id").unwrap_or_default().to_owned();
    let (limit, cursor) = (Some(NODES_MAX), None);
    let request = JourneyRequest { id: id.clone(), inferred: true, corrected: true, limit, cursor };
    let journey = call.within(call.engine().journey_with_mentions(&call.tenant, request)).await?;
    let journey = journey.ok_or_else(|| ApiError::UnknownId { id: id.clone() })?;
    let text = call.linking_to(&journey_link(&id));
    Ok(crate::api::v1::response::blocking(move || write(&journey, text)).await)
}

fn write(journey: &Journey, mut text: Text) -> String {
    let duration = human_duration(journey.end.since(journey.start));
    text.line(&format!(
        "journey {}: began {}, took {duration}",
        journey.id,
        time_text(journey.start)
    ));
    text.row(["service", "spans", "logs", "errors", "own time"]);
    let mut services = Vec::from_iter(&journey.services);
    services.sort_by_key(|service| Reverse((service.errors, service.self_time_ns)));
    for service in services.iter().take(SERVICES_MAX) {
        let counts = [service.spans, service.logs, service.errors].map(|count| count.to_string());
        let cells = [service.name.clone()].into_iter().chain(counts);
        text.row(cells.chain([human_duration(service.self_time_ns)]));
    }
    text.line("");
    text.line("The tree. +T is the time since the start, * marks the critical path.");
    let lines = lines(journey);
    let chosen = chosen(&lines);
    lines.iter().zip(&chosen).filter(|(_, is)| **is).for_each(|(line, _)| text.line(&line.text));
    let shown = chosen.iter().filter(|is_chosen| **is_chosen).count();
    if shown < lines.len() || journey.next_cursor.is_some() || services.len() > SERVICES_MAX {
        text.remark(&format!(
            "truncated: {shown} lines with the errors and longest steps of {} spans and {} logs in \
             {} services; `search` with id:ID finds the others",
            services.iter().map(|service| service.spans).sum::<usize>(),
            services.iter().map(|service| service.logs).sum::<usize>(),
            services.len()
        ));
    }
    if lines.iter().zip(&chosen).any(|(line, is)| *is && line.text.ends_with('…')) {
        text.remark("truncated: lines that end with …; `search` shows more of them");
    }
    let hubs =
        journey.hubs.iter().map(|hub| format!("{} was not followed: {}", hub.id, hub.reason));
    let mentions = journey.mentions.iter().map(|it| {
        let verb = if it.records.is_empty() { "may mention" } else { "mention" };
        format!("records outside of the tree {verb} its id; `search` finds them with {}", it.query)
    });
    text.finish(&Vec::from_iter(hubs.chain(mentions)), &(&journey.completeness).into())
}

fn lines(journey: &Journey) -> Vec<Line> {
    let (mut lines, mut ancestors) = (Vec::new(), Vec::new());
    let indented = |depth: usize, text: &str| {
        let deeper = if depth > INDENTED_MAX { format!("[depth {depth}] ") } else { String::new() };
        let line = format!("{}{deeper}{text}", "  ".repeat(depth.min(INDENTED_MAX)));
        needle_query::one_line(&line, LINE_BYTES_MAX)
    };
    for node in &journey.nodes {
        ancestors.truncate(node.depth);
        let (parent, own) = (ancestors.last().copied(), lines.len());
        ancestors.push(own);
        let weight = (node.status == StatusCode::ERROR, node.self_time_ns);
        lines.push(Line { text: indented(node.depth, &node_text(journey, node)), parent, weight });
        for log in &node.logs {
            let time = log.record.common().time.saturating_add_signed(node.corrected_by_ns);
            let offset = human_duration(time.since(journey.start));
            let service = Some(&log.record.common().service).filter(|it| **it != *node.service);
            let service = service.map(|service| format!(" of {service}")).unwrap_or_default();
            let text = format!("+{offset} log{service} {}", with_attributes(&log.record));
            let weight = (Record::is_failure(&log.record), 0);
            lines.push(Line { text: indented(node.depth + 1, &text), parent: Some(own), weight });
        }
    }
    lines
}

fn node_text(journey: &Journey, node: &Node) -> String {
    if node.missing {
        return "(a parent span that was not received)".to_owned();
    }
    let offset = human_duration(node.start.since(journey.start));
    let (duration, mark) =
        (human_duration(node.duration_ns), if node.critical { " *" } else { "" });
    let mut text = format!("+{offset} {} {} {duration}{mark}", node.service, node.label);
    if !node.is_span {
        text += " (only logs)";
    }
    if let Some(inference) = &node.inferred {
        text += &format!(" (place inferred, {:.0} %)", inference.confidence * 100.0);
    }
    if node.status == StatusCode::ERROR {
        text += " FAILED";
    }
    text.extend(node.failure.iter().flat_map(|it| &it.message).map(|it| format!(": {it}")));
    let attributes = node.span.iter().flat_map(|span| &span.common.attributes);
    let resource = node.span.iter().flat_map(|span| span.common.resource.iter());
    let attributes = attributes.chain(resource.filter(|(key, _)| ORIGIN_KEYS.contains(&&**key)));
    text.extend(attributes.map(|(key, value)| format!(" {key}={}", value.text())));
    let traces = node.exceptions.iter().filter_map(|exception| exception.stacktrace.as_ref());
    text.extend(traces.take(1).map(|trace| format!(" stacktrace={trace}")));
    text
}

/// Which lines fit into the answer. A line comes with those of its ancestors.
fn chosen(lines: &[Line]) -> Vec<bool> {
    let mut order = Vec::from_iter(0..lines.len());
    order.sort_by_key(|at| Reverse(lines[*at].weight));
    let (mut chosen, mut left) = (vec![false; lines.len()], BODY_BYTES_MAX - HEAD_BYTES);
    for at in order {
        let path = std::iter::successors(Some(at), |at| lines[*at].parent);
        // The nearest ancestors place a line well enough, also in a very deep tree.
        let new: Vec<usize> = path.take_while(|at| !chosen[*at]).take(INDENTED_MAX).collect();
        let bytes = new.iter().map(|at| lines[*at].text.len() + 1).sum();
        if let Some(rest) = left.checked_sub(bytes) {
            left = rest;
            new.into_iter().for_each(|at| chosen[at] = true);
        }
    }
    chosen
}
