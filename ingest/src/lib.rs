#![doc = include_str!("../README.md")]

mod body;
mod body_buffer;
mod compression;
mod cpu_pool;
mod decode;
mod error;
mod format_exchange;
mod formats;
#[doc(hidden)]
pub mod fuzzing;
mod ids;
mod learned_file;
mod legacy;
mod line_formats;
mod lines;
mod members;
mod metrics;
mod notes;
mod open_records;
mod otlp;
mod parse_warnings;
mod policy;
mod redaction;
mod replaced;
mod request;
mod routes;
mod service;
mod settings;
mod severity;
mod sources;
mod tenant_limits;
mod timestamps;
mod validate;

pub use body::MayStayOpen;
pub use format_exchange::FormatExchange;
pub use formats::{Preview, Previewer, decoder};
pub use learned_file::{IdTimes, LearnedFile};
pub use line_formats::{DateOrder, EnvelopeKind, Keys, LineFormat, SourceReport};
pub use lines::{
    BodyFilter, Charset, CutLine, FileTime, LineCutter, TextDecoder, TextNotice, workload_of,
};
pub use notes::ClientAddress;
pub use policy::{DropRule, PolicyOutcome, StoragePolicy};
pub use redaction::{Redaction, RedactionCounts};
pub use request::RejectedRecords;
pub use service::Ingest;
pub use settings::IngestSettings;
pub use sources::drivers::batch::Report;
pub use sources::drivers::stream::Client;
pub use sources::kafka::{KafkaMessage, KafkaRejections, KafkaRun};
pub use sources::{SOURCES, Source};
