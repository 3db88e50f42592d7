//! Logs warnings about the address of the catalog.

use std::collections::BTreeSet;

use parking_lot::Mutex;

/// The log target of these warnings. A command without a log shows only this target.
pub const ADDRESS_WARNING_TARGET: &str = "needle_storage::address";

/// Logs a warning once in the life of the process, though each connection finds its cause again.
pub(super) fn warn_once(warning: String) {
    static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if LOGGED.lock().insert(warning.clone()) {
        tracing::warn!(target: ADDRESS_WARNING_TARGET, "{warning}");
    }
}
