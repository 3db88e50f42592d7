//! Lists the hosts of an address: the items of `host`, `hostaddr` and `port` belong together by
//! their position.

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::error::ConnectError;
use super::order::Order;
use super::parameters::Parameters;

const DEFAULT_PORT: u16 = 5432;
/// The folder of the socket in the packages of Debian and Red Hat. A build from source uses `/tmp`.
const PACKAGED_SOCKETS: &str = "/var/run/postgresql";

/// A server that may have the catalog.
pub(super) struct Host {
    /// The item of `host`, which certificates and the password file name.
    pub(super) name: Option<String>,
    pub(super) place: Place,
    pub(super) port: u16,
    /// The order of its IP addresses.
    pub(super) order: Order<IpAddr>,
}

/// How to reach a host.
pub(super) enum Place {
    Name(String),
    Address(IpAddr),
    /// The folder of a Unix socket.
    Socket(PathBuf),
}

pub(super) fn list(parameters: &Parameters, is_random: bool) -> Result<Vec<Host>, String> {
    let [names, addresses, ports] = ["host", "hostaddr", "port"].map(|name| {
        let list = parameters.text(name);
        list.map_or(Vec::new(), |list| list.split(',').map(str::to_owned).collect())
    });
    let count = names.len().max(addresses.len()).max(1);
    if ![0, count].contains(&names.len()) || ![0, count].contains(&addresses.len()) {
        return Err("host and hostaddr differ in length: give an address for each host".into());
    }
    if ![0, 1, count].contains(&ports.len()) {
        return Err("host and port differ in length: give one port, or one for each host".into());
    }
    let item =
        |list: &[String], index| list.get(index).cloned().filter(|it: &String| !it.is_empty());
    let host = |index| {
        let port = match item(&ports, if ports.len() == 1 { 0 } else { index }) {
            None => Some(DEFAULT_PORT),
            Some(port) => port.trim().parse().ok().filter(|port| *port > 0),
        };
        let port = port.ok_or("a port is invalid: give a number from 1 to 65535")?;
        let name = item(&names, index);
        let place = match (item(&addresses, index), &name) {
            (Some(address), _) => Place::Address(
                address.parse().map_err(|_| "hostaddr is invalid: give an IP address")?,
            ),
            (None, Some(name)) => place_of(name)?,
            (None, None) if Path::new(PACKAGED_SOCKETS).is_dir() => {
                Place::Socket(PACKAGED_SOCKETS.into())
            }
            (None, None) => Place::Socket("/tmp".into()),
        };
        Ok(Host { name, place, port, order: Order::new(is_random) })
    };
    (0..count).map(host).collect()
}

fn place_of(name: &str) -> Result<Place, &'static str> {
    if name.starts_with('/') {
        Ok(Place::Socket(name.into()))
    } else if let Some(name) = name.strip_prefix('@') {
        // tokio takes a path that starts with a zero byte as a socket without a file (unix(7)).
        Ok(Place::Socket(format!("\0{name}").into()))
    } else if let Ok(address) = name.parse() {
        Ok(Place::Address(address))
    } else if name.contains([':', '/', '@', '=']) {
        // A node would wait for such a name forever.
        Err("a host is invalid: give a name, an IP address or the folder of a socket")
    } else {
        Ok(Place::Name(name.trim().to_owned()))
    }
}

/// The IP addresses of a name.
pub(super) async fn resolve(name: &str) -> Result<Vec<IpAddr>, ConnectError> {
    match tokio::net::lookup_host((name, 0)).await {
        Ok(found) => Ok(found.map(|address| address.ip()).collect()),
        Err(error) => Err(ConnectError::temporary(format!("cannot resolve {name}: {error}"))),
    }
}

impl Host {
    /// Its name, or else its IP address or the folder of its socket.
    pub(super) fn label(&self) -> String {
        self.name.clone().unwrap_or_else(|| match &self.place {
            Place::Name(name) => name.clone(),
            Place::Address(address) => address.to_string(),
            Place::Socket(folder) => folder.display().to_string(),
        })
    }
}

/// As a part of a URI.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.label() {
            label if label.contains(':') => write!(f, "[{label}]:{}", self.port),
            label => write!(f, "{}:{}", label.replace('/', "%2F"), self.port),
        }
    }
}
