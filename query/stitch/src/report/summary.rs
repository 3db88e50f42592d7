//! Summarises the records of a journey: its ids, its services and its time range.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use needle_api::{Hub, JourneyService, LinkedJourney, Node};
use needle_model::{CanonicalId, StatusCode, TraceId, UnixNanos};

use super::flatten::NodeRecords;
use super::whole_seconds::WholeSeconds;
use crate::collect::{LogHeader, RecordRef, RecordSource, SpanHeader};
use crate::infer::clock_skew::ClockOffsets;
use crate::tree::FlaggedSpan;

/// What is known about a journey before its records are a tree.
pub(crate) struct SummaryBuilder {
    pub(crate) trace_ids: Vec<TraceId>,
    /// As written in the records.
    pub(crate) request_ids: Vec<String>,
    /// The ids that records of a trace carry, the trace id among them.
    pub(crate) ids_of_traces: Vec<(TraceId, Vec<CanonicalId>)>,
    /// In order of their first record.
    pub(crate) services: Vec<JourneyService>,
    /// The end of the last record.
    pub(crate) end: UnixNanos,
    pub(crate) whole_seconds: WholeSeconds,
    /// The time range of each service instance, without the logs that have whole seconds.
    ranges: HashMap<(String, Option<String>), (UnixNanos, UnixNanos)>,
}

impl SummaryBuilder {
    /// Reads sorted records. `None` if there are none.
    ///
    /// Spans are counted later, by [`count_spans`](Self::count_spans), when duplicates are merged.
    pub(crate) fn of(spans: &[SpanHeader], logs: &[LogHeader]) -> Option<SummaryBuilder> {
        let mut summary = SummaryBuilder {
            trace_ids: Vec::new(),
            request_ids: Vec::new(),
            ids_of_traces: Vec::new(),
            services: Vec::new(),
            end: RecordRef::merged(spans, logs).map(RecordRef::end).max()?,
            whole_seconds: WholeSeconds::of(spans, logs),
            ranges: HashMap::new(),
        };
        summary.add_services(spans, logs);
        summary.add_ids(spans, logs);
        Some(summary)
    }

    fn add_services(&mut self, spans: &[SpanHeader], logs: &[LogHeader]) {
        type Range = (UnixNanos, UnixNanos);
        let mut numbers: HashMap<&str, usize, ahash::RandomState> = HashMap::default();
        let mut ranges: HashMap<*const RecordSource, Range, ahash::RandomState> =
            HashMap::default();
        for record in RecordRef::merged(spans, logs) {
            let source = record.source();
            let number = *numbers.entry(&source.service).or_insert_with(|| {
                let name = source.service.to_string();
                self.services.push(JourneyService { name, inferred: true, ..Default::default() });
                self.services.len() - 1
            });
            if let RecordRef::Log(log) = record {
                self.services[number].logs += 1;
                if self.whole_seconds.is_coarse(log) {
                    continue;
                }
            }
            let (start, end) = (record.time(), record.end());
            let range = ranges.entry(Arc::as_ptr(source)).or_insert((start, end));
            *range = (range.0.min(start), range.1.max(end));
        }
        let sources = spans.iter().map(|span| &span.source);
        for source in sources.chain(logs.iter().map(|log| &log.source)) {
            // Removed, so that each source is added once.
            if let Some((start, end)) = ranges.remove(&Arc::as_ptr(source)) {
                let key = (source.service.to_string(), source.process.instance.clone());
                let range = self.ranges.entry(key).or_insert((start, end));
                *range = (range.0.min(start), range.1.max(end));
            }
        }
    }

    fn add_ids(&mut self, spans: &[SpanHeader], logs: &[LogHeader]) {
        // Records with the same source, trace and kind have the same ids.
        type Key = (*const RecordSource, Option<TraceId>, bool);
        let mut seen: HashSet<Key, ahash::RandomState> = HashSet::default();
        let mut traces = BTreeSet::new();
        let mut requests: Vec<(&String, CanonicalId)> = Vec::new();
        for record in RecordRef::merged(spans, logs) {
            let is_log = matches!(record, RecordRef::Log(_));
            let (source, trace_id) = (record.source(), record.trace_id());
            if !seen.insert((Arc::as_ptr(source), trace_id, is_log)) {
                continue;
            }
            let mut ids: Vec<(&String, CanonicalId)> = Vec::new();
            for id in &source.request_ids {
                ids.extend(CanonicalId::of(id).map(|canonical| (id, canonical)));
            }
            if let Some(trace_id) = trace_id {
                if traces.insert(trace_id) {
                    self.trace_ids.push(trace_id);
                }
                let of_trace = [CanonicalId::of_trace(trace_id)];
                let mut joined: Vec<CanonicalId> =
                    ids.iter().map(|(_, id)| id.clone()).chain(of_trace).collect();
                joined.dedup();
                if joined.len() > 1 || !is_log {
                    self.ids_of_traces.push((trace_id, joined));
                }
            }
            requests.extend(ids);
        }
        // An id that is both a trace id and a request id is listed as a trace id.
        let mut listed: BTreeSet<CanonicalId> =
            traces.into_iter().map(CanonicalId::of_trace).collect();
        let new_ids = requests.into_iter().filter(|(_, id)| listed.insert(id.clone()));
        self.request_ids.extend(new_ids.map(|(id, _)| id.clone()));
        self.ids_of_traces.sort_unstable();
        self.ids_of_traces.dedup();
    }

    pub(crate) fn count_spans(&mut self, spans: &[FlaggedSpan]) {
        let names = self.services.iter().enumerate();
        let numbers: HashMap<String, usize, ahash::RandomState> =
            names.map(|(number, service)| (service.name.clone(), number)).collect();
        for FlaggedSpan { span, .. } in spans {
            let service = &mut self.services[numbers[&*span.source.service]];
            service.spans += 1;
            service.inferred = false;
            service.errors += usize::from(span.status == StatusCode::ERROR);
        }
    }

    /// Counts the error logs, and the logs of failed responses in services without a failed span.
    /// The exception of a failed span adds no error, whether it is an event or a log.
    pub(crate) fn count_failed_logs(&mut self, spans: &[FlaggedSpan], logs: &[LogHeader]) {
        let failed = spans.iter().map(|it| &it.span).filter(|it| it.status == StatusCode::ERROR);
        let services = BTreeSet::from_iter(failed.clone().map(|span| &span.source.service));
        let ids = failed.filter_map(|span| Some((&span.source.service, span.span_id?)));
        let ids: HashSet<_, ahash::RandomState> = ids.collect();
        let is_uncounted = |log: &&LogHeader| {
            let service = &log.source.service;
            if !log.severity.is_error() {
                return log.has_failed_response && !services.contains(service);
            }
            !(log.has_exception() && log.span_id.is_some_and(|id| ids.contains(&(service, id))))
        };
        for log in logs.iter().filter(is_uncounted) {
            let service = self.services.iter_mut().find(|it| it.name == *log.source.service);
            if let Some(service) = service {
                service.errors += 1;
            }
        }
    }

    /// Removes hubs from the ids of traces, because they connect traces of different requests.
    pub(crate) fn remove_hubs(&mut self, hubs: &[Hub]) {
        let traces = self.trace_ids.iter().map(|trace_id| CanonicalId::of_trace(*trace_id));
        let traces: BTreeSet<CanonicalId> = traces.collect();
        let hubs = hubs.iter().filter_map(|hub| CanonicalId::of(&hub.id));
        let hubs: BTreeSet<CanonicalId> = hubs.filter(|id| !traces.contains(id)).collect();
        for (_, ids) in &mut self.ids_of_traces {
            ids.retain(|id| !hubs.contains(id));
        }
    }

    /// The traces that links of this journey's spans name, followed by those that link to it.
    pub(crate) fn linked_journeys(
        &self,
        spans: &[FlaggedSpan],
        incoming: Vec<LinkedJourney>,
    ) -> Vec<LinkedJourney> {
        let own: BTreeSet<TraceId> = self.trace_ids.iter().copied().collect();
        let mut linked: Vec<LinkedJourney> = Vec::new();
        let mut seen = BTreeSet::new();
        for FlaggedSpan { span, .. } in spans {
            let traces = span.links.iter().filter_map(|link| link.trace_id);
            for trace_id in traces.filter(|trace_id| !own.contains(trace_id)) {
                if seen.insert((trace_id, span.span_id)) {
                    linked.push(LinkedJourney { trace_id, span_id: span.span_id, incoming: false });
                }
            }
        }
        linked.extend(incoming);
        linked
    }

    /// The time range of the journey as it is shown.
    pub(crate) fn shown_range(
        &self,
        (nodes, records): (&[Node], &[NodeRecords]),
        clocks: &ClockOffsets,
        corrected: bool,
    ) -> (UnixNanos, UnixNanos) {
        let join =
            |a: (UnixNanos, UnixNanos), b: (UnixNanos, UnixNanos)| (a.0.min(b.0), a.1.max(b.1));
        let range_of =
            |node: &Node| (node.start, node.start.saturating_add_signed(node.duration_ns.max(0)));
        let has_requests = records.iter().any(|own| own.is_request);
        let of_instances = self.ranges.iter().filter(|_| !has_requests);
        let of_instances = of_instances.map(|((service, instance), (start, end))| {
            let offset_ns =
                if corrected { clocks.reported_ns(service, instance.as_ref()) } else { 0 };
            (start.saturating_add_signed(offset_ns), end.saturating_add_signed(offset_ns))
        });

        // The other logs are in the ranges of their instances.
        let mut moments = Vec::new();
        for (node, own) in nodes.iter().zip(records) {
            let logs = own.moments().filter(|it| has_requests || self.whole_seconds.is_coarse(it));
            let times = logs.map(|log| self.whole_seconds.moment(log));
            let times = times.map(|time| time.saturating_add_signed(node.corrected_by_ns));
            moments.extend(times.map(|time| (time, time)).reduce(join));
        }

        // The work of a line with a duration reaches beyond the time of the line.
        let all = of_instances.chain(moments).chain(nodes.iter().map(range_of));
        all.reduce(join).unwrap_or_default()
    }
}
