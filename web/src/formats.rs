//! Defines what the API needs of the formats of log lines. The program implements it.

use axum::http::StatusCode;
use needle_api::{FormatPreview, FormatsAnswer};
use needle_query::model::Tenant;
use needle_query::{MetadataError, quoted_text, regex_text};

use crate::documents::SaveError;
use crate::error::ApiError;

/// The formats of a server. `settings` are tables `[[ingest.line_formats]]`. All methods may block.
pub trait LineFormats: Send + Sync {
    /// Describes the sources of a tenant.
    fn list(&self, tenant: &Tenant) -> Result<FormatsAnswer, FormatError>;

    /// Saves formats for a tenant.
    fn save(&self, tenant: &Tenant, settings: &str) -> Result<(), FormatError>;

    /// Reads the lines of a service and a file with these formats.
    fn preview(
        &self,
        source: (&str, Option<&str>),
        settings: &str,
        lines: &str,
    ) -> Result<FormatPreview, FormatError>;
}

/// Why formats were not read or saved.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// They are not valid.
    #[error("{0}")]
    Refused(String),
    /// Their store has failed.
    #[error("the line formats are not available: {0}")]
    Storage(#[from] MetadataError),
}

impl From<FormatError> for ApiError {
    fn from(error: FormatError) -> ApiError {
        match error {
            FormatError::Refused(problem) => SaveError::Refused(problem).into(),
            error => ApiError::Denied(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        }
    }
}

/// The query for the logs of a service and a file. A `*` in them stands for any text.
pub fn source_query(service: &str, file: Option<&str>) -> String {
    let part = |letter: char| match letter {
        '*' => ".*".to_owned(),
        _ if r"\.+?()|[]{}^$".contains(letter) => format!("\\{letter}"),
        _ => letter.to_string(),
    };
    let pattern = |text: &str| String::from_iter(text.chars().map(part));
    let name = match service {
        "" => "*".to_owned(),
        name if name.contains('*') => regex_text(&pattern(name)),
        name => quoted_text(name),
    };
    // A key of the lines may name another service than their sender.
    let of_service = format!("(service:{name} OR sender.name:{name})");
    let Some(file) = file else { return of_service };
    let path = regex_text(&format!("(.*[/\\\\])?{}", pattern(file)));
    format!("{of_service} (log.file.path:{path} OR -log.file.path:*)")
}
