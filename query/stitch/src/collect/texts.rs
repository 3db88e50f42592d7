//! Gives the logs of a journey without spans their texts, from which a call model builds its tree.

use std::collections::HashMap;

use needle_model::{Log, RecordId, RecordPlace};

use super::access_line::Role;
use super::closure::CollectedRecords;
use super::interner::SourceInterner;
use super::line_text::LineText;
use super::records::LogHeader;
use crate::limits::INFERRED_LINES_MAX;

/// Whether a call model can place some logs: they come from several processes, and not from a mesh,
/// whose lines name their callees.
pub(crate) fn suit_call_model(logs: &[LogHeader]) -> bool {
    let process = |log: &LogHeader| (log.source.service.clone(), log.source.process.clone());
    let lines = logs.iter().filter_map(|log| log.access.as_ref());
    let of_envoy = lines.clone().filter(|it| matches!(it.role, Role::Envoy | Role::Outbound));
    logs.len() <= INFERRED_LINES_MAX
        && logs.iter().any(|log| process(log) != process(&logs[0]))
        && of_envoy.count() < 2
        && lines.clone().all(|line| line.role != Role::Inbound)
}

impl CollectedRecords {
    /// Adds a log of a sample with its text, unless it is an outline, which comes with its place.
    pub fn add_log(&mut self, log: &Log, place: Option<RecordPlace>, sources: &mut SourceInterner) {
        self.is_of_sample = true;
        let text = place.is_none().then(|| LineText::read(log));
        self.logs.push(LogHeader { text, ..sources.log_header(log, place) });
    }

    /// The places of the logs whose texts its tree needs, but which were read only as outlines.
    pub(crate) fn places_of_texts(&self) -> impl Iterator<Item = RecordPlace> {
        let is_needed = self.is_of_sample || self.spans.is_empty() && suit_call_model(&self.logs);
        let lacking = self.logs.iter().filter(move |log| is_needed && log.text.is_none());
        lacking.filter_map(|log| log.place)
    }

    pub(crate) fn add_texts(
        &mut self,
        texts: &HashMap<RecordId, std::sync::Arc<LineText>, ahash::RandomState>,
    ) {
        for log in self.logs.iter_mut().filter(|log| log.text.is_none()) {
            log.text = texts.get(&log.record_id).cloned();
        }
    }

    /// Reads the texts that some of its logs still lack. A log that could not be read says nothing.
    pub(crate) fn complete_texts(&self, logs: &mut [LogHeader]) {
        for log in logs.iter_mut().filter(|log| log.text.is_none()) {
            log.text =
                Some(self.log_bodies.get(&log.record_id).map(LineText::read).unwrap_or_default());
        }
    }
}
