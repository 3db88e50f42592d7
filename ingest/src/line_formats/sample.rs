//! Defines what the reader sees of a source: some of its lines, and counts of its records.

use serde::{Deserialize, Serialize};

/// A line from which a format is learned.
#[derive(Clone, Debug)]
pub(crate) struct SampleLine {
    /// The keys and values of its envelopes.
    pub(crate) envelope: Vec<(String, String)>,
    pub(crate) content: SampleContent,
    /// Whether its sender or its envelope names its service.
    pub(crate) has_service: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum SampleContent {
    Text(String),
    /// An object or a row, and whether its message was read as the line of another logger.
    Fields(Vec<(String, String)>, bool),
}

impl SampleLine {
    /// The keys and values of its envelopes and of its object.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &(String, String)> {
        let own = if let SampleContent::Fields(own, _) = &self.content { &own[..] } else { &[] };
        self.envelope.iter().chain(own)
    }

    /// About the memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        let text = if let SampleContent::Text(text) = &self.content { text.len() } else { 0 };
        let pair = |it: &(String, String)| size_of_val(it) + it.0.len() + it.1.len();
        size_of::<SampleLine>() + text + self.fields().map(pair).sum::<usize>()
    }
}

/// How many records of a source have each property.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SourceCounts {
    pub(crate) records: u64,
    /// Their lines have the format.
    pub(crate) fitting: u64,
    pub(crate) with_time: u64,
    /// Nothing has named the zone of their time.
    pub(crate) without_zone: u64,
    pub(crate) with_level: u64,
    pub(crate) with_id: u64,
}

impl SourceCounts {
    pub(crate) fn add(&mut self, other: SourceCounts) {
        self.records += other.records;
        self.fitting += other.fitting;
        self.with_time += other.with_time;
        self.without_zone += other.without_zone;
        self.with_level += other.with_level;
        self.with_id += other.with_id;
    }
}
