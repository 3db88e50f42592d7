#![doc = include_str!("../README.md")]

mod access;
mod api;
mod assets;
mod boards;
mod documents;
mod error;
mod formats;
mod identity;
mod metrics;
mod middleware;
mod monitoring;
mod owners;
mod router;
mod saved;
mod settings;
mod state;
mod status;
mod ui_settings;

pub use access::{Access, AccessEnded};
pub use api::{openapi_json, record_json};
pub use error::deny;
pub use formats::{FormatError, LineFormats, source_query};
pub use identity::{AUDIT_TARGET, AuditEvent, Identity, Role};
pub use metrics::WebMetrics;
pub use settings::{ServedFiles, SettingsError, WebSettings};
pub use state::{ReceiverNames, Web};
pub use status::{
    DiskSpace, Listener, Protocol, RefusedSender, Retention, StatusAnswer, StatusSource,
};
pub use ui_settings::{FieldLink, UiSettings};
