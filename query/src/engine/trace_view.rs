//! Shows a journey as one trace, for the tools that know only spans.
//!
//! Each node becomes a span, and each log an event of its node. A node without a span gets an id
//! that follows from its id in the journey, and the attribute `needle.inferred`.

use std::collections::HashMap;
use std::sync::Arc;

use needle_storage::model::{
    Attributes, CommonFields, ORIGINAL_KEY, Record, Span, SpanEvent, SpanId, Tenant, TraceId,
    Value, attributes_bytes,
};
use twox_hash::XxHash3_64;

use super::memory::PAGE_COPIES;
use crate::error::QueryError;
use crate::limits::TRACE_VIEW_RECORDS_MAX;
use crate::response::{CompletenessState, JourneyRequest, Node};
use crate::{QueryEngine, record_message};

/// The attribute that says why a trace lacks records.
const CUT_KEY: &str = "needle.partial";
/// The memory of a small object while a response is a tree of JSON values.
const JSON_OBJECT_BYTES: usize = 640;

/// A journey as one trace.
#[derive(Clone, Debug)]
pub struct TraceView {
    /// The id of all its spans.
    pub id: TraceId,
    /// Its spans, each before those below it. Their resources name the service.
    pub spans: Vec<Span>,
    /// The places of the spans that were sent with this id, and whether each was sent as a root.
    pub sent: Vec<(usize, bool)>,
    /// Why some are missing.
    pub warnings: Vec<String>,
    /// Whether some are missing because of its size, or because they could not be read.
    pub is_cut: bool,
}

/// What a view has of the records of a journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceDetail {
    /// Spans with their attributes and events, and logs as events.
    Whole,
    /// Only the ids, names, times and statuses of spans.
    Shape,
}

impl QueryEngine {
    /// The journey of any id as one trace; none if no record has the id.
    pub async fn trace_view(
        &self,
        tenant: &Tenant,
        id: &str,
        detail: TraceDetail,
    ) -> Result<Option<TraceView>, QueryError> {
        let mut request = JourneyRequest {
            id: id.to_owned(),
            inferred: true,
            corrected: false,
            limit: None,
            cursor: None,
        };
        let (mut view, mut places, mut records) = (None, HashMap::new(), 0);
        while let Some(page) = self.journey(tenant, request.clone()).await? {
            let view = view.get_or_insert_with(|| TraceView {
                id: trace_id(id, &page.trace_ids),
                spans: Vec::new(),
                sent: Vec::new(),
                warnings: Vec::new(),
                is_cut: false,
            });
            let is_partial = page.completeness.state == CompletenessState::Partial;
            if (is_partial || self.filter().is_some()) && view.warnings.is_empty() {
                view.warnings.clone_from(&page.completeness.reasons);
            }
            let lacks_records =
                page.completeness.omitted.is_some() || page.completeness.shards_failed > 0;
            let first = page.trace_ids.iter().min().copied().unwrap_or(view.id);
            // The logs of a node may go on over several pages.
            for node in page.nodes.into_iter().filter(|it| !it.missing || it.logs_total > 0) {
                records += 1 + node.logs.len();
                let place = *places.entry(node.node_id.clone()).or_insert(view.spans.len());
                view.add(node, place, first, detail);
            }
            if detail == TraceDetail::Whole {
                view.truncate(self.response_bytes_max());
            }

            request.cursor = page.next_cursor;
            if request.cursor.is_some() && records >= TRACE_VIEW_RECORDS_MAX && !view.is_cut {
                view.note_first(records);
            }
            if request.cursor.is_none() || view.is_cut {
                if lacks_records && !view.is_cut {
                    view.mark_cut(view.warnings.join("; "));
                }
                break;
            }
        }
        Ok(view)
    }
}

impl TraceView {
    /// About the memory that its response takes.
    pub fn response_bytes(&self) -> usize {
        let events = self.spans.iter().flat_map(|span| &span.events).map(event_bytes);
        self.spans.iter().map(span_bytes).chain(events).sum()
    }

    /// Keeps the first spans and events whose response takes about so many bytes, and at least one
    /// of each.
    pub fn truncate(&mut self, bytes_max: usize) {
        let (mut bytes, mut kept) = (0, 0);
        let mut fits = |more: usize, is_needed: bool| {
            bytes += more;
            kept += usize::from(is_needed || bytes <= bytes_max);
            is_needed || bytes <= bytes_max
        };
        let end = self.spans.iter().enumerate().find_map(|(at, span)| {
            if !fits(span_bytes(span), at == 0) {
                return Some((at, None));
            }
            let mut events = span.events.iter().enumerate();
            let event = events.position(|(own, it)| !fits(event_bytes(it), at + own == 0))?;
            Some((at + 1, Some(event)))
        });
        let Some((spans, events)) = end else { return };
        self.spans.truncate(spans);
        self.spans[spans - 1].events.truncate(events.unwrap_or(usize::MAX));
        self.sent.retain(|(place, _)| *place < spans);
        self.note_first(kept);
    }

    /// Says on its first span that records are missing. Not every API has a place for warnings.
    pub fn mark_cut(&mut self, reason: String) {
        self.is_cut = true;
        if let Some(first) = self.spans.first_mut() {
            first.common.attributes.retain(|(key, _)| key != CUT_KEY);
            first.common.attributes.push((CUT_KEY.to_owned(), Value::String(reason)));
        }
    }

    fn note_first(&mut self, records: usize) {
        const START: &str = "this is the first";
        let reason = format!("{START} {records} spans and logs: `needle trace` shows all");
        self.warnings.retain(|warning| !warning.starts_with(START));
        self.warnings.push(reason.clone());
        self.mark_cut(reason);
    }

    /// Adds a node, or further logs of the one at `place`. Ids are made of the `first` trace.
    fn add(&mut self, mut node: Node, place: usize, first: TraceId, detail: TraceDetail) {
        if place == self.spans.len() {
            let sent = node.span.iter().filter(|it| it.common.trace_id == Some(self.id));
            self.sent.extend(sent.map(|it| (place, it.parent_span_id.is_none())));
            self.spans.push(span_of(&mut node, self.id, first));
        }
        let span = &mut self.spans[place];
        match detail {
            TraceDetail::Whole => {
                span.events.extend(node.logs.iter().map(|it| event_of(&it.record)));
            }
            TraceDetail::Shape => {
                (span.common.attributes, span.events, span.links, span.status_message) =
                    Default::default();
            }
        }
    }
}

/// The memory of a span in a response, without its events.
fn span_bytes(span: &Span) -> usize {
    let texts = span.name.len() + span.status_message.as_ref().map_or(0, String::len);
    let links = span.links.iter().map(|link| object_bytes(0, &link.attributes));
    JSON_OBJECT_BYTES + object_bytes(texts, &span.common.attributes) + links.sum::<usize>()
}

fn event_bytes(event: &SpanEvent) -> usize {
    object_bytes(event.name.len(), &event.attributes)
}

/// The same for some texts and attributes. Each attribute becomes an object.
fn object_bytes(text_bytes: usize, attributes: &Attributes) -> usize {
    PAGE_COPIES * (text_bytes + attributes_bytes(attributes))
        + JSON_OBJECT_BYTES * (2 + attributes.len())
}

/// The trace that was asked for, or else the first of the journey, or else one made of the id.
fn trace_id(asked: &str, known: &[TraceId]) -> TraceId {
    let asked_id = TraceId::from_hex(&format!("{:0>32}", asked.replace('-', "")));
    let own = asked_id.filter(|id| known.contains(id)).or(known.first().copied()).or(asked_id);
    let half = |seed| u128::from(XxHash3_64::oneshot_with_seed(seed, asked.as_bytes()));
    own.unwrap_or_else(|| TraceId((half(0) << 64 | half(1)).to_be_bytes()))
}

fn span_id(node_id: &str, trace: TraceId) -> SpanId {
    let own = SpanId::from_hex(node_id.strip_prefix("missing-").unwrap_or(node_id));
    let made = || XxHash3_64::oneshot(&[&trace.0, node_id.as_bytes()].concat()).max(1);
    own.unwrap_or_else(|| SpanId(made().to_be_bytes()))
}

/// Ids are made of the `first` trace, which is the same for each id of the journey.
fn span_of(node: &mut Node, trace: TraceId, first: TraceId) -> Span {
    let text = |key: &str, text: &str| (key.to_owned(), Value::String(text.to_owned()));
    let mut span = node.span.take().map_or_else(|| inferred_span(node), |span| *span);
    let common = &mut span.common;
    if let Some(inference) = &node.inferred {
        common.attributes.push(text("needle.placement", &inference.reason));
    }
    if let Some(own) = common.trace_id.replace(trace).filter(|own| *own != trace) {
        common.attributes.push(text("needle.trace_id", &own.to_string()));
    }
    if common.resource.iter().all(|(key, _)| key != "service.name") {
        Arc::make_mut(&mut common.resource).insert(0, text("service.name", &common.service));
    }
    common.span_id = Some(span_id(&node.node_id, first));
    span.parent_span_id = node.parent_node_id.as_ref().map(|parent| span_id(parent, first));
    span
}

fn inferred_span(node: &Node) -> Span {
    let first = node.logs.first().map(|log| log.record.common());
    let service =
        first.filter(|_| node.service.is_empty()).map_or(&*node.service, |it| &it.service);
    let common = CommonFields {
        time: node.start,
        service: service.to_owned(),
        attributes: vec![("needle.inferred".to_owned(), Value::Bool(true))],
        resource: first
            .filter(|it| it.service == service)
            .map(|it| it.resource.clone())
            .unwrap_or_default(),
        ..CommonFields::default()
    };
    Span {
        common,
        duration_ns: node.duration_ns,
        name: if node.name.is_empty() { service } else { &node.name }.to_owned(),
        kind: node.kind,
        status: node.status,
        status_message: node.failure.as_ref().and_then(|failure| failure.message.clone()),
        ..Span::default()
    }
}

fn event_of(record: &Record) -> SpanEvent {
    let mut attributes = record.common().attributes.clone();
    attributes.retain(|(key, _)| key != ORIGINAL_KEY);
    let mut name = record_message(record).to_string();
    if let Record::Log(log) = record {
        let level = Some(log.severity.level()).filter(|level| !level.is_empty());
        if attributes.iter().all(|(key, _)| key != "level") {
            attributes.splice(..0, level.map(|it| ("level".to_owned(), Value::String(it.into()))));
        }
        name = log.message().map_or(name, String::from);
    }
    SpanEvent { time: record.common().time, name, attributes, dropped_attributes_count: 0 }
}
