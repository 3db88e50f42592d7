//! Raises the limit of open files, and reserves some of them for the store.

use rustix::process::{Resource, getrlimit, setrlimit};

use super::limits::ServerLimits;

/// Files for shards, the log, the catalog and the listeners.
const OWN_DESCRIPTORS: u64 = 512;
/// The number of listeners that share the other files.
const LISTENERS: u64 = 3;
/// The smallest number of connections per listener.
const CONNECTIONS_MIN: u64 = 16;

/// Raises the limit of this process to its maximum, and returns it. `None` stands for no limit.
pub(crate) fn raise_descriptor_limit() -> Option<u64> {
    let mut allowed = getrlimit(Resource::Nofile);
    if allowed.current != allowed.maximum {
        let raised = rustix::process::Rlimit { current: allowed.maximum, maximum: allowed.maximum };
        match setrlimit(Resource::Nofile, raised) {
            Ok(()) => allowed = raised,
            Err(error) => tracing::debug!("cannot raise the limit of open files: {error}"),
        }
    }
    allowed.current
}

/// Raises the limit of this process to its maximum, and lowers the number of connections if needed.
pub(crate) fn raise(limits: &mut ServerLimits) {
    let Some(descriptors) = raise_descriptor_limit() else { return };
    let fits = fitting(descriptors, limits);
    if fits < limits.connections_max {
        tracing::warn!(
            "only {descriptors} open files are allowed: each listener accepts {fits} connections \
             instead of {}; raise the limit (ulimit -n, LimitNOFILE=)",
            limits.connections_max
        );
        limits.connections_max = fits;
        limits.connections_per_peer_max = limits.connections_per_peer_max.min(fits);
    }
}

fn fitting(descriptors: u64, limits: &ServerLimits) -> usize {
    let each = (descriptors.saturating_sub(OWN_DESCRIPTORS) / LISTENERS).max(CONNECTIONS_MIN);
    usize::try_from(each).unwrap_or(usize::MAX).min(limits.connections_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_descriptors_for_the_store() {
        let limits = ServerLimits::default();
        assert_eq!(fitting(1_048_576, &limits), limits.connections_max);
        assert_eq!(fitting(1_024, &limits), 170);
        assert_eq!(fitting(256, &limits), CONNECTIONS_MIN as usize);
    }
}
