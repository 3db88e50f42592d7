//! Answers about the formats of log lines.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The format of each source of log lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FormatsAnswer {
    /// By service and file.
    pub sources: Vec<SourceFormat>,
    /// The formats that admins have saved, as TOML. Those of the settings file are not among them.
    pub saved: String,
}

/// How the lines of one source are read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceFormat {
    /// The service of its lines.
    pub service: String,
    /// The name of its file, with `*` for numbers. Null if it has none.
    #[schema(required)]
    pub file: Option<String>,
    /// Finds its records.
    pub query: String,
    /// Its stated and learned parts, as a table `[[ingest.line_formats]]` in TOML.
    pub settings: String,
    /// Whether the settings file or an admin states a part of it.
    pub is_stated: bool,
    /// The number of records that were read from it.
    pub records: u64,
    /// How many of them fit the format. The general rules have read the others.
    pub fitting: u64,
    /// What its lines do not prove, for the user to confirm.
    pub guesses: Vec<String>,
    /// What its records lack.
    pub lacks: Vec<String>,
}

/// The latest records of a source, read again with other formats.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FormatPreview {
    /// The oldest first.
    pub records: Vec<PreviewedRecord>,
}

/// What a format makes of a line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PreviewedRecord {
    /// The lines that it was read from.
    pub line: String,
    /// The values of `time`, `level`, `service`, `message`, `id`, `method`, `path`, `url`, `status`
    /// and `duration`, where it has them.
    pub roles: Vec<PreviewedValue>,
    /// Its attributes.
    pub attributes: Vec<PreviewedValue>,
}

/// A value of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PreviewedValue {
    /// The role or the key.
    pub name: String,
    /// As text.
    pub value: String,
}
