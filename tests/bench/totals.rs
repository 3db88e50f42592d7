//! Counts what the pages must show, from the requests that the program receives.

use std::collections::BTreeSet;

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use prost::Message;

use crate::workload::bodies::is_rare;
use crate::workload::{SERVICES, Signal, Workload};

/// The numbers of some kinds of records.
#[derive(Debug, Default)]
pub(crate) struct Totals {
    pub(crate) logs: usize,
    pub(crate) error_logs: usize,
    pub(crate) rare_logs: usize,
    pub(crate) spans: usize,
    pub(crate) failed_spans: usize,
    /// Spans of clients and producers.
    pub(crate) calls: usize,
    pub(crate) calls_of_cart: usize,
    pub(crate) records_of_cart: usize,
    pub(crate) records_above_100_ms: usize,
    pub(crate) services: BTreeSet<usize>,
    pub(crate) journeys: BTreeSet<u64>,
}

impl Totals {
    pub(crate) fn of(workloads: &[Workload]) -> Totals {
        let mut totals = Totals::default();
        for workload in workloads {
            for batch in workload.batches() {
                match workload.signal {
                    Signal::Logs => totals.add_logs(&batch.body),
                    Signal::Spans => totals.add_spans(&batch.body),
                }
                for origin in batch.origins {
                    totals.records_of_cart += usize::from(SERVICES[origin.service].name == "cart");
                    totals.services.insert(origin.service);
                    totals.journeys.insert(origin.journey);
                }
            }
        }
        totals
    }

    fn add_logs(&mut self, body: &[u8]) {
        let pods = ExportLogsServiceRequest::decode(body).unwrap().resource_logs;
        for log in pods.iter().flat_map(|pod| &pod.scope_logs).flat_map(|it| &it.log_records) {
            let took = value_of(&log.attributes, "took_ms");
            let is_slow = matches!(took, Some(Value::DoubleValue(ms)) if *ms > 100.0);
            self.records_above_100_ms += usize::from(is_slow);
            self.error_logs += usize::from(log.severity_text.eq_ignore_ascii_case("error"));
            self.rare_logs += usize::from(is_rare(self.logs as u64));
            self.logs += 1;
        }
    }

    fn add_spans(&mut self, body: &[u8]) {
        for pod in ExportTraceServiceRequest::decode(body).unwrap().resource_spans {
            let service = value_of(&pod.resource.as_ref().unwrap().attributes, "service.name");
            let is_cart = matches!(service, Some(Value::StringValue(name)) if name == "cart");
            for span in pod.scope_spans.iter().flat_map(|scope| &scope.spans) {
                let duration_ns = span.end_time_unix_nano - span.start_time_unix_nano;
                let is_call = matches!(span.kind(), SpanKind::Client | SpanKind::Producer);
                self.records_above_100_ms += usize::from(duration_ns > 100_000_000);
                // The workload gives only a failed span a status.
                self.failed_spans += usize::from(span.status.is_some());
                self.calls += usize::from(is_call);
                self.calls_of_cart += usize::from(is_call && is_cart);
                self.spans += 1;
            }
        }
    }
}

fn value_of<'record>(attributes: &'record [KeyValue], key: &str) -> Option<&'record Value> {
    attributes.iter().find(|attribute| attribute.key == key)?.value.as_ref()?.value.as_ref()
}
