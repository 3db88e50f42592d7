//! Lists the protocols by which records arrive. Routes, listeners, decoding, metrics, the status
//! and the hints for misdirected clients all read this table.
//!
//! A new protocol is a module with a [`Source`], a row in [`SOURCES`], a number in `BodyFormat`
//! and, if it has a port, a setting in `src/settings/mod.rs`. The [`drivers`] do the rest:
//! limits, decompression, backpressure, and the answer after the sync.

mod datadog;
pub(crate) mod drivers;
mod elasticsearch;
mod foreign_spans;
mod forward;
mod gelf;
mod hec;
mod jaeger;
mod journald;
mod json;
pub(crate) mod kafka;
mod log_api;
mod loki;
mod otlp;
mod source;
mod syslog;
#[cfg(test)]
mod tests;
mod zipkin;

use needle_storage::BodyFormat;

pub use source::Source;
pub(crate) use source::{Cut, Decode};

/// All protocols.
pub static SOURCES: &[&Source] = &[
    &otlp::SOURCE,
    &log_api::SOURCE,
    &syslog::SOURCE,
    &loki::SOURCE,
    &elasticsearch::SOURCE,
    &forward::SOURCE,
    &zipkin::SOURCE,
    &jaeger::SOURCE,
    &kafka::SOURCE,
    &hec::SOURCE,
    &datadog::SOURCE,
    &gelf::SOURCE,
    &journald::SOURCE,
];

impl Source {
    /// The protocol of this name.
    pub fn named(name: &str) -> Option<&'static Source> {
        SOURCES.iter().copied().find(|source| source.name == name)
    }

    /// The protocol that is served at a path.
    pub fn at(path: &str) -> Option<&'static Source> {
        let is_below = |own: &&str| {
            path.strip_prefix(own).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        SOURCES.iter().copied().find(|source| source.paths.iter().any(is_below))
    }

    /// For a path without a route: the protocol that the client seems to speak.
    pub fn meant_by(path: &str) -> Option<&'static Source> {
        let path = path.trim_end_matches('/');
        let is_meant = |source: &&Source| {
            let has_own = source.http.is_some() && source.paths.iter().any(|it| path.contains(it));
            has_own || source.mistaken_paths.iter().any(|end| path.ends_with(end))
        };
        SOURCES.iter().copied().find(is_meant)
    }

    /// OTLP has three transports, and routes that depend on the settings.
    pub(crate) fn is_otlp(&self) -> bool {
        self.name == otlp::SOURCE.name
    }

    /// What a client of this protocol has to be told.
    pub fn hint(&self) -> String {
        match self.paths.first() {
            Some(path) => format!("needle takes {} at {path}", self.title),
            None => format!("needle takes {} with --{}", self.title, self.name),
        }
    }
}

/// The decoder of a format.
pub(crate) fn decoder_of(format: BodyFormat) -> Decode {
    let mut formats = SOURCES.iter().flat_map(|source| source.formats);
    formats.find(|(own, _)| *own == format).expect("each format has a row").1
}
