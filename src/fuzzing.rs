//! Exposes the code that handles untrusted bytes to the targets in `tests/fuzz`.

pub use crate::cli::fuzzing::{
    print_record, requests_of_file, service_of_path, typed_time, typed_zone, whole_message_bytes,
    without_negations,
};
pub use crate::server::fuzzing::{AccessHeaders, access_headers, serve};
use crate::settings::{Settings, parse_size};
pub use crate::terminal::{fit, visible, visible_json, visible_lines, width};

/// Parses a file of settings. It opens none of the files and addresses that the settings name.
pub fn check_settings(text: &str) -> Result<(), String> {
    let settings = Settings::parse(text, "needle.toml").map_err(|error| error.0)?;
    settings.origins().and(settings.hosts()).map_err(|error| error.0)?;
    settings.ingest.check()
}

/// Parses a size in a flag or a setting.
pub fn typed_size(text: &str) -> Option<u64> {
    parse_size("size", text).ok()
}

/// Parses a duration in a flag or a setting.
pub fn typed_duration(text: &str) -> Option<std::time::Duration> {
    crate::duration::parse_duration(text).ok()
}
