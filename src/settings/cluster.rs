//! Checks the settings of a node of a cluster.

use std::net::SocketAddr;

use needle_storage::{ClusterSettings, NodeRoles, catalog_without_password};

use super::{INSECURE_PHRASE, ServeFlags, Settings};
use crate::exit::ConfigError;

impl Settings {
    /// What this process does; everything on one machine.
    pub(crate) fn roles(&self) -> NodeRoles {
        self.node().map_or(NodeRoles::ALL, |node| node.roles)
    }

    /// The settings as a node of a cluster; none on one machine.
    pub(crate) fn node(&self) -> Option<&ClusterSettings> {
        (!self.cluster.store.is_empty()).then_some(&self.cluster)
    }

    /// Passes the top-level settings of a node to the storage crate.
    pub(super) fn compose_cluster(&mut self) -> Result<(), ConfigError> {
        let problem = |text: &str| Err(ConfigError(text.to_owned()));
        let (Some(store), Some(catalog)) = (&self.store, &self.catalog) else {
            return match (&self.store, &self.catalog, &self.role) {
                (None, None, None) => Ok(()),
                (None, None, Some(role)) if role == "all" => Ok(()),
                (None, None, Some(_)) => problem(
                    "--role is for a node of a cluster, which also needs --store and --catalog",
                ),
                (None, ..) => problem("--catalog is for a cluster, which also needs --store"),
                _ => problem("--store is for a cluster, which also needs --catalog"),
            };
        };
        if self.disk_limit.is_some() {
            return problem(
                "--disk-limit is for one machine: in a cluster, set a retention, and \
                 cluster.cache_bytes_max for the local disk",
            );
        }
        self.cluster.check().map_err(|problem| ConfigError(format!("cluster.{problem}")))?;
        self.cluster.store = store.clone();
        self.cluster.catalog = catalog.clone();
        self.cluster.program = env!("NEEDLE_VERSION").to_owned();
        if let Some(role) = &self.role {
            self.cluster.roles =
                role.parse().map_err(|error| ConfigError(format!("--role: {error}")))?;
        }
        Ok(())
    }
}

impl ServeFlags {
    /// A warning if the catalog's password is on the command line.
    pub(crate) fn password_warning(&self) -> Option<&'static str> {
        let address = self.catalog.as_deref()?;
        let shown = catalog_without_password(address);
        // An invalid address is hidden as a whole, and gets an error instead.
        if shown == address || shown == "***" {
            return None;
        }
        let is_typed =
            std::env::args_os().any(|argument| argument.to_string_lossy().ends_with(address));
        is_typed.then_some(
            "other users of this machine can see the password in --catalog: give it in \
             NEEDLE_CATALOG, PGPASSWORD or the file of PGPASSFILE",
        )
    }
}

/// The listener for the other nodes of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct PeerListener {
    pub(crate) address: SocketAddr,
    /// Where others reach it; its own address if it is not set.
    advertised: Option<String>,
    pub(crate) token: Option<String>,
}

impl PeerListener {
    /// The base URL for other nodes, once the port is known.
    pub(crate) fn url(&self, bound: SocketAddr, tls: bool) -> String {
        let scheme = if tls { "https" } else { "http" };
        let address = self.advertised.clone().unwrap_or_else(|| bound.to_string());
        format!("{scheme}://{address}")
    }
}

impl Settings {
    /// The secret that all nodes share, if there is one.
    pub(crate) fn peer_token(&self) -> Result<Option<String>, ConfigError> {
        let Some(path) = &self.peer_token_file else { return Ok(None) };
        let read = std::fs::read_to_string(path).map(|token| token.trim().to_owned());
        let token = read.ok().filter(|token| !token.is_empty());
        token.map(Some).ok_or_else(|| {
            ConfigError(format!(
                "--peer-token-file {} has no readable secret: write any long text into it, the \
                 same for all nodes",
                path.display()
            ))
        })
    }

    /// The listener for other nodes, if there is one.
    pub(crate) fn peer_listener(&self) -> Result<Option<PeerListener>, ConfigError> {
        let Some(listen) = &self.peer_listen else { return Ok(None) };
        let problem = |text: String| Err(ConfigError(text));
        if self.node().is_none() {
            return problem(
                "--peer-listen is for a node of a cluster, which also needs --store and --catalog"
                    .to_owned(),
            );
        }
        let address = self.listen_address("peer-listen", listen)?;
        let token = self.peer_token()?;
        if !address.ip().to_canonical().is_loopback() {
            if token.is_none() && self.tls_client_ca.is_none() {
                return problem(format!(
                    "--peer-listen {address} accepts remote connections: give all nodes the same \
                     secret with --peer-token-file, or certificates with --tls-client-ca"
                ));
            }
            if self.tls_cert.is_none() && self.insecure_listen.as_deref() != Some(INSECURE_PHRASE) {
                return problem(format!(
                    "--peer-listen {address} accepts remote connections: enable TLS with --tls-cert \
                     and --tls-key, or allow access without it with \
                     --insecure-listen={INSECURE_PHRASE}"
                ));
            }
            if address.ip().is_unspecified() && self.peer_advertise.is_none() {
                return problem(format!(
                    "--peer-listen {address} is no address that other nodes can use: add \
                     --peer-advertise HOST:PORT"
                ));
            }
        }
        Ok(Some(PeerListener { address, advertised: self.peer_advertise.clone(), token }))
    }
}
