//! Tells the user of a container that a port on its loopback interface cannot be published.

use std::net::SocketAddr;
use std::path::Path;

/// The files by which Docker and Podman mark a container (podman-run(1), "Description").
const MARKS: [&str; 2] = ["/.dockerenv", PODMAN_MARK];
pub(crate) const PODMAN_MARK: &str = "/run/.containerenv";

/// Returns a hint if this is the main process of a container, and listens only inside it.
pub(crate) fn loopback_hint(http: SocketAddr) -> Option<String> {
    // With `--init`, the main process is a child of process 1.
    let is_main = std::process::id() == 1 || std::os::unix::process::parent_id() == 1;
    let is_container = MARKS.iter().any(|mark| Path::new(mark).exists());
    if !http.ip().is_loopback() || !is_main || !is_container {
        return None;
    }
    Some(format!(
        "{http} is reachable only inside this container: for a published port, use --http \
         0.0.0.0:{} with TLS and a token, or with --insecure-listen=i-understand",
        http.port()
    ))
}
