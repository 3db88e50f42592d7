#![doc = include_str!("../README.md")]

mod body;
mod compression;
mod cpu_pool;
mod decode;
mod error;
mod formats;
mod ids;
mod line_formats;
mod lines;
mod metrics;
mod otlp;
mod parse_warnings;
mod replaced;
mod routes;
mod service;
mod settings;
mod severity;
mod tenant_limits;
mod timestamps;
mod validate;

pub use formats::{Preview, Previewer, decoder};
pub use line_formats::LineFormat;
pub use lines::{Charset, CutLine, LineCutter, TextDecoder, TextNotice, workload_of};
pub use service::Ingest;
pub use settings::IngestSettings;
