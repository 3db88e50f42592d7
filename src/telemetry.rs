//! Sets up logging to stderr, and adds the version to the metrics.

use std::io::{self, Write};

use needle_web::AUDIT_TARGET;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

use crate::exit::ConfigError;

/// Starts logging to stderr.
pub(crate) fn start(filter: &str) -> Result<(), ConfigError> {
    // A level for everything does not silence the audit log.
    let is_decided = filter == "off" || filter.contains(AUDIT_TARGET);
    let audit = if is_decided { String::new() } else { format!(",{AUDIT_TARGET}=info") };
    let filter = EnvFilter::try_new(format!("{filter}{audit}")).map_err(|error| {
        ConfigError(format!(
            "log: {filter:?} is not a filter ({error}): use a level like info, or \
                             needle_storage=debug,warn"
        ))
    })?;
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        .with_writer(EscapedStderr)
        .try_init()
        .map_err(|error| ConfigError(format!("cannot start logging: {error}")))
}

/// Prints the warnings about the addresses of a cluster in a command that has no log.
pub(crate) fn show_address_warnings() {
    // This fails only if there is a log already.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(format!("{}=warn", needle_storage::ADDRESS_WARNING_TARGET))
        .without_time()
        .with_target(false)
        .with_ansi(false)
        .with_writer(EscapedStderr)
        .try_init();
}

/// Creates a registry with the version of the program.
pub(crate) fn registry() -> Registry {
    let mut registry = Registry::default();
    registry.register(
        "needle_build",
        "The running program",
        Info::new(vec![("version", env!("CARGO_PKG_VERSION"))]),
    );
    registry
}

/// Stderr without control characters. Logged text may come from any client, and each event must
/// stay one line.
struct EscapedStderr;

/// Writes one event.
struct Line<W: Write>(W);

impl<'a> MakeWriter<'a> for EscapedStderr {
    type Writer = Line<io::Stderr>;

    fn make_writer(&'a self) -> Line<io::Stderr> {
        Line(io::stderr())
    }
}

impl<W: Write> Write for Line<W> {
    /// The formatter writes whole events, each with its line break.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let text = text.strip_suffix('\n').unwrap_or(&text);
        self.0.write_all(format!("{}\n", crate::terminal::visible(text)).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_always_one_line() {
        let mut written = Vec::new();
        Line(&mut written).write_all(b"INFO refused body=\"a\nb\x1b[2J\xff\"\n").unwrap();
        assert_eq!(
            String::from_utf8(written).unwrap(),
            "INFO refused body=\"a\\nb\\x1b[2J\u{fffd}\"\n"
        );
    }
}
