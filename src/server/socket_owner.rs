//! Finds the user of this machine who has opened a TCP connection to the server.
//!
//! TCP carries no credentials. But both ends of a local connection are sockets of one kernel, which
//! lists their owners. So any client works, also `curl` and a browser.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::Command;

use tokio::net::TcpStream;

use crate::container;

/// The id that Linux shows for a user whom the reader's namespace lacks (user_namespaces(7),
/// "Unmapped user and group IDs").
const OVERFLOW_UID: u32 = 65_534;

/// The addresses of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SocketEnds {
    client: SocketAddr,
    server: SocketAddr,
}

impl SocketEnds {
    /// None if the connection has failed already.
    pub(super) fn new(accepted: &TcpStream) -> Option<SocketEnds> {
        let client = canonical(accepted.peer_addr().ok()?);
        Some(SocketEnds { client, server: canonical(accepted.local_addr().ok()?) })
    }

    /// Whether the client runs on this machine, as root or as the user of this process. It is false
    /// if that is unknown. This blocks.
    pub(super) fn is_own_user_or_root(self) -> bool {
        let owner =
            if cfg!(target_os = "linux") { self.owner_in_proc() } else { self.owner_by_lsof() };
        let own = rustix::process::geteuid().as_raw();
        owner.is_some_and(|uid| uid == own || (uid == 0 && !is_in_rootless_podman()))
    }

    /// Reads the tables of Linux. `sock_diag` would be faster, but the systemd unit allows no
    /// netlink socket.
    fn owner_in_proc(self) -> Option<u32> {
        // An IPv6 socket can connect to an IPv4 address, and is then in the second table.
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(File::open).into_iter().flatten();
        let mut lines =
            tables.flat_map(|table| BufReader::new(table).lines().map_while(Result::ok));
        let uid = lines.find_map(|line| self.owner_in_line(&line))?;
        (uid != OVERFLOW_UID || has_all_users()).then_some(uid)
    }

    /// The owner in a line of the table, if that is the socket of the client. The columns are those
    /// of `get_tcp4_sock` in Linux's `net/ipv4/tcp_ipv4.c`.
    fn owner_in_line(self, line: &str) -> Option<u32> {
        let columns = Vec::from_iter(line.split_whitespace());
        let [_, local, remote, _, _, _, _, uid, _, inode, ..] = columns[..] else { return None };
        let ends = SocketEnds { client: parse_address(local)?, server: parse_address(remote)? };

        // A closed socket has no inode, and may show the user 0 (`get_timewait4_sock`).
        uid.parse().ok().filter(|_| ends == self && inode != "0")
    }

    /// Asks `lsof`, which is a part of macOS. Unless it runs as root, it sees only the processes of
    /// its own user. Its output is that of lsof(8), "Output for other programs".
    fn owner_by_lsof(self) -> Option<u32> {
        let mut lsof = Command::new("lsof");
        lsof.env("PATH", "/usr/sbin:/usr/bin").args(["-n", "-P", "-w", "-Fun"]);
        let output = lsof.arg(format!("-iTCP:{}", self.client.port())).output().ok()?;
        let wanted = format!("n{}->{}", self.client, self.server);
        let mut owner = None;
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            if let Some(uid) = line.strip_prefix('u') {
                owner = uid.parse().ok();
            } else if line == wanted {
                return owner;
            }
        }
        None
    }
}

/// Whether the user namespace of this process maps every id.
fn has_all_users() -> bool {
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    map.split_whitespace().eq(["0", "0", "4294967295"])
}

/// Whether this is a container of rootless Podman. Its forwarder of published ports connects from
/// inside, for any client (<https://github.com/containers/podman/issues/5138>), and the user who
/// runs it is root there.
fn is_in_rootless_podman() -> bool {
    Path::new(container::PODMAN_MARK).exists() && !has_all_users()
}

/// Parses `0100007F:1BCD`. Each eight digits are four bytes of the address, read as a number in the
/// byte order of the machine.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (digits, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..digits.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(digits.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let v4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)).ok()?;
    Some(canonical(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_connection_has_its_owner_only_while_it_is_open() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let ends = SocketEnds::new(&accepted).unwrap();
        assert!(ends.is_own_user_or_root());
        drop(client);
        assert!(!ends.is_own_user_or_root());
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn a_line_names_the_owner_of_the_client_in_both_tables() {
        let [client, server] = ["127.0.0.1:40000", "127.0.0.1:7117"].map(|it| it.parse().unwrap());
        let owner = |local: &str, remote: &str, inode: u32| {
            let line = format!("3: {local} {remote} 01 0:0 00:0 0 1000 0 {inode} 1");
            SocketEnds { client, server }.owner_in_line(&line)
        };
        let mapped = "0000000000000000FFFF00000100007F";
        assert_eq!(owner("0100007F:9C40", "0100007F:1BCD", 7), Some(1000));
        assert_eq!(owner(&format!("{mapped}:9C40"), &format!("{mapped}:1BCD"), 7), Some(1000));
        assert_eq!(owner("0100007F:1BCD", "0100007F:9C40", 7), None, "the end of the server");
        assert_eq!(owner("0100007F:9C40", "0100007F:1BCD", 0), None, "a closed socket");
    }
}
