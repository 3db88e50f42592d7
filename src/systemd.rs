//! Notifies systemd when the server is ready and when it stops. Units that are ordered after it
//! (`After=`) then start when it accepts records.

use sd_notify::{NotifyState, notify};

/// The state that is reported.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Progress<'a> {
    /// A node waits for its cluster, for this reason. It gets another minute to start.
    Waiting(&'a str),
    /// The node waits no longer, so the reason is outdated.
    Joined,
    /// All listeners accept connections.
    Ready,
    /// The server is shutting down.
    Stopping,
}

/// Sends the state if systemd has started the server with a socket for it.
pub(crate) fn report(progress: Progress) {
    let state = match progress {
        Progress::Waiting(reason) => {
            // A waiting node reports every second, so its failures would fill the log.
            let status = reason.replace('\n', " ");
            let states = [NotifyState::ExtendTimeoutUsec(60_000_000), NotifyState::Status(&status)];
            return drop(notify(&states));
        }
        Progress::Joined => NotifyState::Status(""),
        Progress::Ready => NotifyState::Ready,
        Progress::Stopping => NotifyState::Stopping,
    };
    if let Err(error) = notify(&[state]) {
        tracing::warn!("cannot notify systemd that the server is {progress:?}: {error}");
    }
}
