//! Builds headers of records and stores what they have in common once.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;

use indexmap::{Equivalent, IndexMap};
use needle_api::TargetKind;
use needle_model::labels::LabelSource;
use needle_model::{
    Attributes, CanonicalId, CommonFields, Log, RecordPlace, Span, StatusCode, Value,
};

use super::access_line::{AccessLine, is_response};
use super::keys::{LOG_HEADER_KEYS, SPAN_HEADER_KEYS, process_keys};
use super::records::{LogHeader, LogPlacement, ProcessId, RecordSource, SpanBody, SpanHeader};
use crate::duplicate_statements::Text;
use crate::limits::HEADER_TEXT_BYTES_MAX;

/// All sources and names of a journey, each once.
#[derive(Default)]
pub struct SourceInterner {
    sources: IndexMap<SourceKey, Arc<RecordSource>, ahash::RandomState>,
    /// By the address of the resource. `sources` keeps the resource alive, so it stays there.
    processes: HashMap<usize, Arc<ProcessId>, ahash::RandomState>,
    /// Names of services, spans and targets, and labels.
    names: HashSet<Arc<str>, ahash::RandomState>,
    /// By the hash of what they are derived from.
    statements: HashMap<u64, Text, ahash::RandomState>,
}

#[derive(PartialEq, Eq, Hash)]
struct SourceKey {
    service: Arc<str>,
    resource: usize,
    request_ids: Vec<String>,
    process: Arc<ProcessId>,
}

/// The same key, borrowed from a record.
#[derive(Hash)]
struct SourceKeyRef<'a> {
    service: &'a str,
    resource: usize,
    request_ids: &'a [String],
    process: &'a ProcessId,
}

impl Equivalent<SourceKey> for SourceKeyRef<'_> {
    fn equivalent(&self, key: &SourceKey) -> bool {
        self.resource == key.resource
            && *self.service == *key.service
            && self.request_ids == key.request_ids
            && *self.process == *key.process
    }
}

impl SourceInterner {
    /// The header of a log record. `place` is set if the record is an outline.
    pub(crate) fn log_header(&mut self, log: &Log, place: Option<RecordPlace>) -> LogHeader {
        let common = &log.common;
        let attributes = only(&common.attributes, &LOG_HEADER_KEYS);
        let access = AccessLine::of(common.time, &common.attributes).map(Arc::new);
        LogHeader {
            record_id: common.record_id,
            place,
            time: common.time,
            trace_id: common.trace_id,
            span_id: common.span_id,
            severity: log.severity,
            has_failed_response: log.failed_response().is_some(),
            source: self.source(common, &attributes),
            attributes,
            is_response: access.is_some() || is_response(&common.attributes),
            access,
            text: None,
            placement: LogPlacement::Named,
        }
    }

    /// Bounds its memory, for a caller that keeps no header.
    pub(super) fn forget_if_many(&mut self) {
        const KNOWN_MAX: usize = 256;
        if self.sources.len() + self.names.len() + self.statements.len() > KNOWN_MAX {
            *self = SourceInterner::default();
        }
    }

    /// The header of a span. `place` is set if the span is an outline.
    pub(super) fn span_header(
        &mut self,
        span: Box<Span>,
        place: Option<RecordPlace>,
    ) -> SpanHeader {
        let common = &span.common;
        let attributes = only(&common.attributes, &SPAN_HEADER_KEYS);
        let labelled = LabelSource::of_span(&span);
        let label = self.name(&labelled.label().unwrap_or_default());
        let target = labelled.target().map(|it| (self.name(&it.to_string()), it.kind.into()));
        let is_statement = matches!(target, Some((_, TargetKind::Database | TargetKind::Cache)));
        let statement = is_statement.then(|| {
            let name = common.scope.iter().find(|(key, _)| key == "name");
            let scope = self.name(name.and_then(|(_, name)| name.as_str()).unwrap_or_default());
            let text = || Text::of(&label, labelled.statement_pattern().as_deref());
            (
                scope,
                *self
                    .statements
                    .entry(self.statements.hasher().hash_one(labelled))
                    .or_insert_with(text),
            )
        });
        SpanHeader {
            label,
            target,
            statement,
            record_id: common.record_id,
            trace_id: common.trace_id,
            span_id: common.span_id,
            parent_span_id: span.parent_span_id,
            start: common.time,
            duration_ns: span.duration_ns,
            kind: span.kind,
            status: if span.has_failed() { StatusCode::ERROR } else { span.status },
            name: self.name(&span.name),
            source: self.source(common, &attributes),
            attributes,
            links: span.links.clone(),
            digest: None,
            body: place.map_or_else(|| SpanBody::Loaded(span), SpanBody::OnDisk),
        }
    }

    fn name(&mut self, name: &str) -> Arc<str> {
        if let Some(known) = self.names.get(name) {
            return known.clone();
        }
        let name: Arc<str> = name.into();
        self.names.insert(name.clone());
        name
    }

    fn source(&mut self, common: &CommonFields, attributes: &Attributes) -> Arc<RecordSource> {
        let resource = Arc::as_ptr(&common.resource) as usize;
        let names_process = |key: &String| process_keys().any(|process_key| process_key == key);
        let own;
        let process = if attributes.iter().any(|(key, _)| names_process(key)) {
            own = Arc::new(ProcessId::of(&common.resource, attributes));
            &own
        } else {
            let of_resource = || Arc::new(ProcessId::of(&common.resource, &[]));
            self.processes.entry(resource).or_insert_with(of_resource)
        };
        let request_ids = &common.request_ids;
        let key = SourceKeyRef { service: &common.service, resource, request_ids, process };
        if let Some(known) = self.sources.get(&key) {
            return known.clone();
        }
        let process = process.clone();
        let service = self.name(&common.service);
        let source = Arc::new(RecordSource {
            service: service.clone(),
            process: process.clone(),
            request_ids: request_ids.clone(),
            ids: request_ids.iter().filter_map(|id| CanonicalId::of(id)).collect(),
            resource: common.resource.clone(),
        });
        let key = SourceKey { service, resource, request_ids: request_ids.clone(), process };
        self.sources.insert(key, source.clone());
        source
    }
}

fn only(attributes: &Attributes, keys: &[&str]) -> Attributes {
    let shortened = |(key, value): &(String, Value)| match value {
        Value::String(text) => {
            let end = text.floor_char_boundary(HEADER_TEXT_BYTES_MAX);
            (key.clone(), Value::String(text[..end].to_owned()))
        }
        other => (key.clone(), other.clone()),
    };
    attributes.iter().filter(|(key, _)| keys.contains(&key.as_str())).map(shortened).collect()
}
