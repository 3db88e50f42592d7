//! Reads the address of the catalog and opens connections to it. The address means what it means
//! to libpq (<https://www.postgresql.org/docs/current/libpq-connect.html>).
//!
//! `syntax.rs` splits the text into *parameters*. `parameters.rs` adds those of a service file and
//! of the environment. `hosts.rs` and `tls.rs` take theirs, and this file takes the rest.

mod certificate;
mod error;
pub(crate) mod fuzzing;
mod hosts;
mod keywords;
mod order;
mod parameters;
mod passfile;
mod syntax;
#[cfg(test)]
mod tests;
mod tls;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, Socket};

use crate::store::cluster::address_warning::warn_once;
pub(crate) use error::ConnectError;
use hosts::{Host, Place};
use order::Order;
use parameters::Parameters;
pub use syntax::catalog_without_password;
use tls::{Mode, TlsSettings};

/// How long a host may take if `connect_timeout` is not set.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Where the catalog is, and how to connect to it.
pub(crate) struct CatalogAddress {
    /// Without the password, for messages.
    pub(crate) shown: String,
    hosts: Vec<Host>,
    order: Order<usize>,
    /// What is the same for all hosts.
    config: Config,
    passfile: Option<PathBuf>,
    tls: TlsSettings,
    /// For each IP address, from the first packet to the first answer to a statement.
    timeout: Duration,
}

/// An open connection. Dropping it closes the socket, also if the server does not answer.
pub(crate) struct Connected {
    pub(crate) client: Client,
    task: tokio::task::AbortHandle,
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl CatalogAddress {
    /// Reads a URI or a string of `keyword=value` pairs.
    pub(crate) fn parse(address: &str) -> Result<CatalogAddress, String> {
        let variable = |name: &str| match name {
            "HOME" => std::env::home_dir().map(Into::into),
            _ => std::env::var_os(name),
        };
        Parameters::read(address, &variable)
            .and_then(|parameters| CatalogAddress::new(&parameters))
            .map_err(|problem| format!("the catalog's address cannot be used: {problem}"))
    }

    fn new(parameters: &Parameters) -> Result<CatalogAddress, String> {
        check_session_attributes(parameters)?;
        let is_random = parameters
            .choice("load_balance_hosts", &[("disable", false), ("random", true)])?
            .unwrap_or(false);
        let (hosts, config) = (hosts::list(parameters, is_random)?, config(parameters)?);
        let names: Vec<String> = hosts.iter().map(Host::to_string).collect();
        let [user, database] = [config.get_user(), config.get_dbname()].map(|it| it.unwrap_or(""));
        Ok(CatalogAddress {
            shown: format!("postgres://{user}@{}/{database}", names.join(",")),
            hosts,
            order: Order::new(is_random),
            passfile: parameters.path("passfile").or_else(|| parameters.in_home(".pgpass")),
            tls: TlsSettings::new(parameters)?,
            timeout: match parameters.number("connect_timeout")? {
                None => CONNECT_TIMEOUT,
                Some(0) => Duration::MAX,
                Some(seconds) => Duration::from_secs(seconds.max(2).into()),
            },
            config,
        })
    }

    /// Connects to a host that accepts writes. The caller may cancel this at any time.
    pub(crate) async fn connect(&self) -> Result<Connected, ConnectError> {
        let connect = |index: usize| async move {
            let host = &self.hosts[index];
            let connected = self.connect_host(host).await;
            connected.map_err(|error| if self.hosts.len() > 1 { error.at(host) } else { error })
        };
        let connected = self.order.first_success((0..self.hosts.len()).collect(), connect).await;
        connected.map_err(|error| self.name_line_break(error))
    }

    /// Adds to a refused password that it ends with a line break, which nobody sees in a Secret.
    fn name_line_break(&self, mut error: ConnectError) -> ConnectError {
        let has_line_break = matches!(self.config.get_password(), Some([.., b'\r' | b'\n']));
        if has_line_break && error.reason.contains("authentication failed") {
            error.reason.push_str(
                ": the password in PGPASSWORD or the address ends with a line break: remove it",
            );
        }
        error
    }

    async fn connect_host(&self, host: &Host) -> Result<Connected, ConnectError> {
        let mut config = self.config.clone();
        config.port(host.port);
        if config.get_password().is_none()
            && let Some(file) = &self.passfile
            && let Some(password) = passfile::password(file, host, &config)
        {
            config.password(password);
        }
        let addresses = match &host.place {
            // libpq never uses TLS on a socket, whatever `sslmode` says.
            Place::Socket(folder) => {
                config.host_path(folder);
                return self.in_time(open_plain(config)).await;
            }
            Place::Address(address) => vec![*address],
            Place::Name(name) => self.in_time(hosts::resolve(name)).await?,
        };
        let connect = |address| self.in_time(self.connect_address(host, address, config.clone()));
        host.order.first_success(addresses, connect).await
    }

    /// Tries with and without TLS, as far as `sslmode` allows it.
    async fn connect_address(
        &self,
        host: &Host,
        address: IpAddr,
        mut config: Config,
    ) -> Result<Connected, ConnectError> {
        config.hostaddr(address).host(tls::server_name(host.name.as_deref(), address));
        let encrypted = async |mut config: Config, mode| {
            let (connector, was_used) = match self.tls.connector(host.name.as_deref()) {
                Ok(prepared) => prepared,
                Err(problem) => return Err((ConnectError::refused(problem), true)),
            };
            config.ssl_mode(mode).ssl_negotiation(self.tls.negotiation);
            open(config, connector).await.map_err(|error| (error, was_used.get().is_some()))
        };
        match self.tls.mode {
            Mode::Disable => open_plain(config).await,
            Mode::Allow => match open_plain(config.clone()).await {
                Err(first) if !first.is_temporary => {
                    let second = encrypted(config, SslMode::Require).await;
                    second.map_err(|(second, _)| first.then(second))
                }
                outcome => outcome,
            },
            Mode::Prefer => match encrypted(config.clone(), SslMode::Prefer).await {
                Err((first, has_tls)) if first.is_tls || (has_tls && !first.is_temporary) => {
                    let warning = format!("the catalog is used without TLS: {first}");
                    let second = open_plain(config).await.inspect(|_| warn_once(warning));
                    second.map_err(|second| first.then(second))
                }
                outcome => outcome.map_err(|(error, _)| error),
            },
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => {
                encrypted(config, SslMode::Require).await.map_err(|(error, _)| error)
            }
        }
    }

    async fn in_time<T>(
        &self,
        step: impl Future<Output = Result<T, ConnectError>>,
    ) -> Result<T, ConnectError> {
        tokio::time::timeout(self.timeout, step).await.unwrap_or_else(|_| {
            Err(ConnectError::temporary(format!("no answer within {} s", self.timeout.as_secs())))
        })
    }
}

async fn open_plain(mut config: Config) -> Result<Connected, ConnectError> {
    config.ssl_mode(SslMode::Disable);
    open(config, NoTls).await
}

/// Opens one connection, and fails if the server does not accept writes.
async fn open<T>(config: Config, tls: T) -> Result<Connected, ConnectError>
where
    T: MakeTlsConnect<Socket, Stream: Send + 'static>,
{
    let (client, connection) = config.connect(tls).await?;
    // The client reports the errors of the connection.
    let task = tokio::spawn(async move { _ = connection.await }).abort_handle();
    let connected = Connected { client, task };
    // A simple query leaves nothing in the session, so it passes every pooler.
    let answer = connected.client.simple_query("show transaction_read_only").await?;
    if answer
        .iter()
        .any(|it| matches!(it, SimpleQueryMessage::Row(row) if row.get(0) == Some("on")))
    {
        return Err(ConnectError::temporary("the server is a standby, or read-only".to_owned()));
    }
    Ok(connected)
}

/// Every value that can lead to a server that accepts writes means `read-write`.
fn check_session_attributes(parameters: &Parameters) -> Result<(), String> {
    let values = ["any", "read-write", "primary", "prefer-standby", "read-only", "standby"];
    match parameters.choice("target_session_attrs", &values.map(|value| (value, value)))? {
        Some(value @ ("read-only" | "standby")) => Err(format!(
            "target_session_attrs={value} is not supported, because needle writes: use read-write"
        )),
        Some("prefer-standby") => {
            warn_once("target_session_attrs=prefer-standby has no effect: needle writes".into());
            Ok(())
        }
        _ => Ok(()),
    }
}

/// The parameters that the library applies by itself. It sends only `user`, `database`,
/// `client_encoding` and `application_name` at the start, which PgBouncer accepts, and `options`
/// if the address has them (`connect_raw.rs` of tokio-postgres).
fn config(parameters: &Parameters) -> Result<Config, String> {
    let mut config = Config::new();
    let user = parameters.text("user").map_or_else(whoami::username, Ok);
    let user =
        user.map_err(|error| format!("it has no user, and this process has none: {error}"))?;
    config.dbname(parameters.text("dbname").unwrap_or_else(|| user.clone())).user(user);
    if let Some(password) = parameters.bytes("password") {
        config.password(password);
    }
    if let Some(options) = parameters.text("options") {
        config.options(options);
    }
    let name = parameters.text("application_name");
    let name = name.or_else(|| parameters.text("fallback_application_name"));
    config.application_name(name.as_deref().unwrap_or("needle"));
    let bindings = [
        ("disable", ChannelBinding::Disable),
        ("prefer", ChannelBinding::Prefer),
        ("require", ChannelBinding::Require),
    ];
    if let Some(binding) = parameters.choice("channel_binding", &bindings)? {
        config.channel_binding(binding);
    }
    config.keepalives(parameters.number("keepalives")? != Some(0));
    // Zero leaves the choice to the system.
    let positive = |name| parameters.number(name).map(|it| it.filter(|number| *number > 0));
    if let Some(seconds) = positive("keepalives_idle")? {
        config.keepalives_idle(Duration::from_secs(seconds.into()));
    }
    if let Some(seconds) = positive("keepalives_interval")? {
        config.keepalives_interval(Duration::from_secs(seconds.into()));
    }
    if let Some(count) = positive("keepalives_count")? {
        config.keepalives_retries(count);
    }
    if let Some(milliseconds) = positive("tcp_user_timeout")? {
        config.tcp_user_timeout(Duration::from_millis(milliseconds.into()));
    }
    Ok(config)
}
