//! Describes how the lines of a source are read.
//!
//! A *format* is data. Users state parts of it, and needle learns the other parts from the lines.
//! The server writes both into each request of logs when the request arrives. So replay and other
//! nodes read the request in the same way, and learn nothing.

mod compiled;
mod format;
mod known;
mod layout;
mod sample;
mod stated;
mod stored;

pub(crate) use compiled::{CompiledFormat, zone_of};
pub use format::{DateOrder, EnvelopeKind, Keys, LineFormat};
pub(crate) use format::{LearnedFormat, SourceName};
pub(crate) use known::{
    KnownSource, KnownSources, Lookup, ObservedSource, SETTLING_LINES, Seeds, SharedSource,
    key_hash,
};
pub(crate) use layout::{Layout, Part};
pub(crate) use sample::{SampleContent, SampleLine, SourceCounts};
pub(crate) use stated::{STATED_OPTION, StatedFormatCache, StatedFormats};
pub use stored::SourceReport;
pub(crate) use stored::StoredSources;
