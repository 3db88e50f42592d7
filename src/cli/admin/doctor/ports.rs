//! Checks the ports of the settings: whether they are free, or whether the named server
//! answers there.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use needle_ingest::Source;
use needle_storage::NodeRoles;

use super::{CheckResult, CheckStatus, Endpoints, SEE_SERVER, is_set};
use crate::cli::arguments::ServerArguments;
use crate::exit::ConfigError;
use crate::server::PROBE_USER_AGENT;
use crate::settings::{EffectiveSetting, Settings};

const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn findings(
    settings: &Settings,
    endpoints: &Endpoints,
    listed: &[EffectiveSetting],
    roles: Option<NodeRoles>,
) -> Result<Vec<CheckResult>, ConfigError> {
    let listeners = [
        ("otlp-grpc", "otlp_grpc", &settings.otlp_grpc),
        ("otlp-http", "otlp_http", &settings.otlp_http),
        ("http", "http", &settings.http),
    ];
    // The default ports say nothing about another server.
    let known =
        listeners.into_iter().filter(|(_, key, _)| !endpoints.is_named || is_set(listed, key));
    let takes_records = roles.unwrap_or(settings.roles()).ingest;
    let known = known.filter(|(name, ..)| takes_records || *name == "http");
    let addresses = known.map(|(name, _, text)| Ok((name, settings.listen_address(name, text)?)));
    let of_sources =
        settings.source_ports()?.into_iter().map(|it| Ok((it.source.name, it.address)));
    let ports = addresses.chain(of_sources.filter(|_| takes_records)).map(|port| {
        let (name, address) = port?;
        Ok(Port { check: format!("port {name}"), name, address, endpoints }.examine())
    });
    ports.collect()
}

struct Port<'a> {
    check: String,
    /// The name of the listener and of its flag.
    name: &'static str,
    address: SocketAddr,
    endpoints: &'a Endpoints,
}

impl Port<'_> {
    fn examine(&self) -> CheckResult {
        let address = self.address;
        if self.endpoints.is_named {
            return self.server();
        }
        match TcpListener::bind(address) {
            Ok(_) if address.port() == 0 => self.good("any free port will be used".to_owned()),
            Ok(_) => self.good(format!("{address} is free")),
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                match self.endpoints.is_unreachable {
                    true => {
                        let found = format!("{address} is in use, and the server was not reached");
                        CheckResult::new(&self.check, CheckStatus::Skipped, found, SEE_SERVER)
                    }
                    false => self.server(),
                }
            }
            Err(error) => {
                let fix = format!("choose another address with --{} 127.0.0.1:PORT", self.name);
                let found = format!("cannot listen on {address}: {error}");
                CheckResult::new(&self.check, CheckStatus::Broken, found, fix)
            }
        }
    }

    /// Checks which program answers at the port.
    fn server(&self) -> CheckResult {
        let Endpoints { http, otlp_http, otlp_grpc, .. } = self.endpoints;
        match self.name {
            "otlp-grpc" => match otlp_grpc.as_ref().is_some_and(|grpc| grpc.is_spoken(TIMEOUT)) {
                true => self.good(format!("{} accepts OTLP over gRPC", self.address)),
                false => self.foreign("the program there does not accept OTLP over gRPC"),
            },
            "otlp-http" => self.ask(otlp_http, "/v1/logs", Some("{}"), "accepts OTLP over HTTP"),
            "http" => self.ask(http, "/healthz", None, "is a needle server"),
            _ => self.listed_by(http),
        }
    }

    /// The protocols without HTTP answer nothing, so the status of the server has to name the port.
    fn listed_by(&self, server: &ServerArguments) -> CheckResult {
        let title = Source::named(self.name).map_or(self.name, |source| source.title);
        let status = super::client(server, TIMEOUT)
            .and_then(|client| client.ask::<serde_json::Value>("/api/v1/status", &Vec::new()));
        let port = format!(":{}", self.address.port());
        let is_it = |listener: &serde_json::Value| {
            listener["name"] == self.name
                && listener["address"].as_str().is_some_and(|it| it.ends_with(&port))
        };
        match status {
            Ok(status)
                if status["listeners"].as_array().is_some_and(|all| all.iter().any(is_it)) =>
            {
                self.good(format!("{} accepts {title}", self.address))
            }
            Ok(_) => self.foreign(&format!("the server does not listen for {title} there")),
            Err(error) => {
                self.foreign(&format!("no server names this port in its status ({error:#})"))
            }
        }
    }

    /// Sends a request to a path, with a body or without.
    fn ask(
        &self,
        server: &ServerArguments,
        path: &str,
        body: Option<&str>,
        good: &str,
    ) -> CheckResult {
        let address = self.address;
        // The port may belong to another program, which must not receive the token.
        let server = ServerArguments { token: None, ..server.clone() };
        let headers = [
            ("content-type", "application/json".to_owned()),
            ("user-agent", PROBE_USER_AGENT.to_owned()),
        ];
        let answer = super::client(&server, TIMEOUT).and_then(|client| match body {
            Some(body) => client.post(path, &[], &headers, body.as_bytes()),
            None => client.open(path, &[], &[]),
        });
        match answer.map(|answer| answer.status().as_u16()) {
            Ok(200) => self.good(format!("{address} {good}")),
            // A server that requires a token works.
            Ok(401 | 403) => self.good(format!("{address} is a server that requires a token")),
            Ok(503) => {
                let found = format!("the server at {address} is not ready");
                CheckResult::new(
                    &self.check,
                    CheckStatus::Warning,
                    found,
                    "open /readyz to see the reason",
                )
            }
            Ok(status) => self
                .foreign(&format!("the program there is not needle (status {status} at {path})")),
            Err(error) => {
                self.foreign(&format!("the program there does not answer like needle ({error:#})"))
            }
        }
    }

    fn good(&self, found: String) -> CheckResult {
        CheckResult::good(&self.check, found)
    }

    fn foreign(&self, what: &str) -> CheckResult {
        let (name, address, port) = (self.name, self.address, self.address.port());
        let (found, fix) = match self.endpoints.is_named {
            true => (
                format!("port {port} of the server: {what}"),
                format!("check that --{name} is the address that the server prints"),
            ),
            false => (
                format!("{address} is in use: {what}"),
                format!(
                    "find it with `ss -ltnp 'sport = :{port}'` and stop it, or choose another port \
                        with --{name}"
                ),
            ),
        };
        CheckResult::new(&self.check, CheckStatus::Broken, found, fix)
    }
}
