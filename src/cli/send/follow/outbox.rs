//! Batches that were cut from the files and are not sent yet, and messages for the user.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::super::LineBody;
use super::position::{Log, base64_text};
use crate::missing_input;

/// So many messages are remembered, in order not to repeat them.
const SAID_MAX: usize = 100_000;

/// A batch that the server may or may not have stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PendingBatch {
    /// Unique; the server stores a batch with the same id once.
    pub(super) id: String,
    pub(super) log: Log,
    pub(super) kind: BatchKind,
    pub(super) first_line: u64,
    /// Lines at the beginning of the body that name the columns of the others.
    pub(super) head_lines: u64,
    pub(super) is_one_line: bool,
    #[serde(with = "base64_text")]
    pub(super) body: Vec<u8>,
}

/// What a body holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum BatchKind {
    Lines,
    OtlpJson,
    /// OTLP as protobuf, or compressed message by message.
    Messages,
    /// Zipkin or Jaeger JSON. Only `--file` follows these, so no journal has them.
    Documents,
}

#[derive(Default)]
pub(super) struct Outbox {
    batches: Vec<PendingBatch>,
    notes: Vec<String>,
    said: HashSet<String>,
    /// Whether a file could not be read since the end of the last search.
    has_unreadable: bool,
}

impl Outbox {
    /// An outbox with the batches that the last run left.
    pub(super) fn of(batches: Vec<PendingBatch>) -> Outbox {
        Outbox { batches, ..Outbox::default() }
    }

    pub(super) fn push(&mut self, log: &Log, kind: BatchKind, body: LineBody) {
        // The line break behind a line that was sent without it.
        if kind != BatchKind::Messages && body.lines.trim_ascii().is_empty() {
            return;
        }
        let LineBody { first_line, is_one_line, .. } = body;
        let (body, head_lines) = body.joined();
        let (id, log) = (uuid::Uuid::new_v4().to_string(), log.clone());
        self.batches.push(PendingBatch {
            id,
            log,
            kind,
            first_line,
            head_lines,
            is_one_line,
            body,
        });
    }

    /// Tells the user, unless the same was said before.
    pub(super) fn say(&mut self, text: String) {
        if self.said.len() >= SAID_MAX {
            self.said.clear();
        }
        if self.said.insert(text.clone()) {
            self.notes.push(text);
        }
    }

    /// Tells the user of lines that are never sent. The command then fails.
    pub(super) fn say_lost(&mut self, text: String) {
        missing_input::note_loss();
        self.say(text);
    }

    /// Tells the user of a file that is tried again. The command fails if it ends meanwhile.
    pub(super) fn say_unreadable(&mut self, text: String) {
        self.has_unreadable = true;
        self.say(text);
    }

    /// Notes the end of a search. It has tried each unreadable file again.
    pub(super) fn end_search(&mut self) {
        missing_input::set_unreadable(std::mem::take(&mut self.has_unreadable));
    }

    pub(super) fn drop_notes(&mut self) {
        self.notes.clear();
    }

    /// Empties it.
    pub(super) fn take(&mut self) -> (Vec<String>, Vec<PendingBatch>) {
        (std::mem::take(&mut self.notes), std::mem::take(&mut self.batches))
    }
}
