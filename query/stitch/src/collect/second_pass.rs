//! Keeps a copy of the records of a journey, so that it can be stitched a second time.
//!
//! Other journeys may show how far a clock is off. The journey is then stitched again with that
//! knowledge.

use std::collections::HashSet;

use needle_api::{Hub, LinkedJourney};
use needle_model::TraceId;

use super::closure::CollectedRecords;
use super::records::{LogHeader, SpanHeader};
use crate::limits::JOURNEY_WHOLE_MAX;

/// What stitching takes out of [`CollectedRecords`].
pub struct StitchInput {
    spans: Vec<SpanHeader>,
    logs: Vec<LogHeader>,
    hubs: Vec<Hub>,
    incoming: Vec<LinkedJourney>,
}

impl CollectedRecords {
    /// A copy for a second pass; `None` where a second pass cannot improve anything.
    ///
    /// A large journey has enough calls of its own to estimate clocks. A journey in which spans
    /// name all parents needs no estimate, and one without spans has those of its call model.
    pub fn copy_for_second_pass(&self) -> Option<StitchInput> {
        let is_small = self.spans.len() + self.logs.len() <= JOURNEY_WHOLE_MAX;
        let with_spans: HashSet<&str> =
            self.spans.iter().map(|span| &*span.source.service).collect();
        let traces: HashSet<Option<TraceId>> =
            self.spans.iter().map(|span| span.trace_id).collect();
        let needs_inference = || {
            let only_logs = |log: &LogHeader| !with_spans.contains(&*log.source.service);
            traces.len() > 1 || self.logs.iter().any(only_logs)
        };
        (is_small && !self.spans.is_empty() && needs_inference()).then(|| StitchInput {
            spans: self.spans.clone(),
            logs: self.logs.clone(),
            hubs: self.hubs.clone(),
            incoming: self.incoming.clone(),
        })
    }

    /// Puts the copy back.
    pub fn restore(&mut self, input: StitchInput) {
        let StitchInput { spans, logs, hubs, incoming } = input;
        (self.spans, self.logs, self.hubs, self.incoming) = (spans, logs, hubs, incoming);
    }
}
