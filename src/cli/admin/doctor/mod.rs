//! `needle doctor`: checks this machine, the settings and the server.

mod bucket;
mod grpc;
mod host;
mod own_server;
mod ports;
mod round_trip;
mod senders;
mod service;

use std::fmt::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use needle_storage::{NodeRoles, folder_holder, formats};
use serde::Serialize;

use self::grpc::Grpc;
use crate::address::{host_of, is_this_machine, reachable_at};
use crate::cli::arguments::ServerArguments;
use crate::cli::client::Client;
use crate::cli::client::logins;
use crate::cli::client::{profile, tls};
use crate::cli::matches_of;
use crate::cli::output::folder_report;
use crate::exit::ExitStatus;
use crate::jobs::kafka_settings;
use crate::settings::{EffectiveSetting, ServeFlags, Settings, SettingsSource, effective};

/// Check ports, disk, clock, limits and settings, and send a test record
#[derive(Debug, Args)]
#[command(
    after_long_help = "Works with and without a running server. If one runs, a test record is \
        sent over gRPC
and one over HTTP, found and deleted again. Use the same flags and variables as for `needle serve`,
so that the same settings are checked. For root, it checks the installed server, if there is one.

With --url, NEEDLE_URL or a profile, that server is checked instead: only ports that are set, on the
server's host, and the data folder only if a server on this machine has it open. The token needs the
scope admin.

Exit codes: 0 no problems, 1 warnings, 2 errors, 78 invalid settings."
)]
pub(crate) struct DoctorCommand {
    /// Read settings from this file (TOML).
    #[arg(long, env = "NEEDLE_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    server: ServerArguments,
    #[command(flatten)]
    flags: ServeFlags,
}

/// The addresses of the server.
pub(crate) struct Endpoints {
    /// Whether the server was named; otherwise it is the one that these settings would start here.
    is_named: bool,
    /// Whether that one runs, but does not answer a client with these settings.
    is_unreachable: bool,
    /// The address of the server.
    url: String,
    server: ServerArguments,
    /// The listeners, by the ports of the settings.
    http: ServerArguments,
    otlp_http: ServerArguments,
    /// `None` if the server was named and this address is unknown.
    otlp_grpc: Option<Grpc>,
}

impl Endpoints {
    fn new(
        named: &ServerArguments,
        settings: &Settings,
        listed: &[EffectiveSetting],
    ) -> anyhow::Result<Endpoints> {
        let is_named = named.url.is_some();
        let is_https = |url: &String| url.starts_with("https://");
        let tls = named.url.as_ref().is_some_and(is_https) || settings.tls()?.is_some();
        let scheme = if tls { "https" } else { "http" };
        let url =
            named.url.clone().unwrap_or_else(|| format!("{scheme}://{}", local(&settings.http)));
        // The certificate is for the host in the URL; the settings only have listen addresses.
        let host = named.url.as_deref().and_then(host_of);
        let reached = |address: &str| match (&host, address.rsplit_once(':')) {
            (Some(host), Some((_, port))) => format!("{host}:{port}"),
            _ => local(address),
        };
        let mut server = ServerArguments { url: Some(url.clone()), ..named.clone() };
        if !is_named {
            server = own_server::with_credentials(server, settings);
        }
        let at = |address: &str| ServerArguments {
            url: Some(format!("{scheme}://{}", reached(address))),
            ..server.clone()
        };
        let is_known = |key: &str| !is_named || is_set(listed, key);
        let http = at(&settings.http);
        // The API's port also accepts OTLP over HTTP.
        let otlp_http =
            if is_known("otlp_http") { at(&settings.otlp_http) } else { server.clone() };
        let tls = if tls { Some(Arc::new(tls::tls_of_grpc(&server)?)) } else { None };
        let otlp_grpc = is_known("otlp_grpc").then(|| Grpc {
            address: reached(&settings.otlp_grpc),
            tls,
            token: server.token.clone().or_else(|| logins::read(&server.address())),
        });
        Ok(Endpoints { is_named, is_unreachable: false, url, server, http, otlp_http, otlp_grpc })
    }

    /// Checks whether the server is ready. Also returns its roles, if it answers.
    fn reach(&mut self, settings: &Settings) -> anyhow::Result<(CheckResult, Option<NodeRoles>)> {
        let client = client(&self.server, round_trip::TIMEOUT)?;
        if !self.is_named
            && let Some(warning) = own_server::unreachable(&client, settings)
        {
            self.is_unreachable = true;
            return Ok((warning, None));
        }
        Ok(round_trip::readiness(&client, self.is_named))
    }
}

/// The address at which this machine reaches a listener.
fn local(listener: &str) -> String {
    listener.parse().map_or_else(|_| listener.to_owned(), |it| reachable_at(it).to_string())
}

/// A client with a timeout for all of its requests together; a shorter `--timeout` wins.
fn client(server: &ServerArguments, timeout: Duration) -> anyhow::Result<Client> {
    let timeout = server.timeout.map_or(timeout, |shorter| shorter.min(timeout));
    Client::of_resolved(&ServerArguments { timeout: Some(timeout), ..server.clone() })
}

/// Whether a flag, a variable or the file sets this.
fn is_set(listed: &[EffectiveSetting], key: &str) -> bool {
    listed.iter().any(|setting| setting.key == key && setting.origin != "default")
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CheckStatus {
    /// Nothing to do.
    Good,
    /// The check does not apply.
    Skipped,
    /// It works, but may fail soon.
    Warning,
    /// It does not work.
    Broken,
}

/// The fix of a check that found no problem.
const NOTHING_TO_DO: &str = "nothing to do";
/// The fix of a check that needs the server.
const SEE_SERVER: &str = "see the check `server`";

/// A finding, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct CheckResult {
    /// The name of the check.
    check: String,
    state: CheckStatus,
    found: String,
    /// What to do about it.
    #[serde(rename = "mend")]
    fix: String,
}

impl CheckResult {
    pub(crate) fn good(check: &str, found: impl Into<String>) -> CheckResult {
        CheckResult {
            check: check.to_owned(),
            state: CheckStatus::Good,
            found: found.into(),
            fix: NOTHING_TO_DO.to_owned(),
        }
    }

    pub(crate) fn new(
        check: &str,
        state: CheckStatus,
        found: impl Into<String>,
        fix: impl Into<String>,
    ) -> CheckResult {
        CheckResult { check: check.to_owned(), state, found: found.into(), fix: fix.into() }
    }
}

#[derive(Debug, Serialize)]
struct Report {
    /// The worst result.
    state: CheckStatus,
    version: &'static str,
    /// The versions of the file formats.
    formats: Vec<(&'static str, u32)>,
    findings: Vec<CheckResult>,
    settings: Vec<EffectiveSetting>,
}

/// Runs all checks and prints the results.
pub(crate) fn run(command: &DoctorCommand) -> anyhow::Result<ExitStatus> {
    let server = profile::resolve(&command.server)?;
    let source = match server.url {
        Some(_) => SettingsSource::given(command.config.as_deref(), &command.flags),
        None => SettingsSource::of_admin_command(command.config.as_deref(), &command.flags),
    };
    let listed = effective(source.file.as_deref(), &source.flags, &matches_of("doctor"))?;
    let settings = source.load()?;
    let mut endpoints = Endpoints::new(&server, &settings, &listed)?;

    let (server, roles) = endpoints.reach(&settings)?;
    let mut findings = vec![host::version(), server];
    findings.extend(service::finding(&source, &settings));
    findings.extend(own_server::expired_certificate(&endpoints.server));
    // A query node has no listeners for records, but the flags may name those of an ingest node.
    let names_ingest = ["otlp_http", "otlp_grpc"].iter().any(|key| is_set(&listed, key));
    let roles = roles.map(|it| NodeRoles { ingest: it.ingest || (it.query && names_ingest), ..it });
    if roles.is_some() {
        findings.extend(senders::findings(&client(&endpoints.server, round_trip::TIMEOUT)?));
    }
    findings.extend(ports::findings(&settings, &endpoints, &listed, roles)?);
    let is_here = is_this_machine(&endpoints.url);
    if !endpoints.is_named || (is_here && folder_holder(&settings.storage.data).is_some()) {
        findings.extend(host::disk(&settings));
    }
    findings.extend(bucket::versioning(&settings));
    findings.push(host::clock());
    if !endpoints.is_named || is_here {
        findings.push(host::descriptors());
        findings.extend(host::memory(&settings));
    }
    findings.extend(round_trip::findings(&endpoints, roles)?);
    findings.push(kafka_problem(&settings).unwrap_or_else(|| set(&listed)));

    let state = findings.iter().map(|finding| finding.state).max().unwrap_or(CheckStatus::Good);
    let report = Report {
        state,
        version: env!("CARGO_PKG_VERSION"),
        formats: formats().to_vec(),
        findings,
        settings: listed,
    };
    folder_report::print(&report, command.json, human)?;
    Ok(match state {
        CheckStatus::Good | CheckStatus::Skipped => ExitStatus::Found,
        CheckStatus::Warning => ExitStatus::Nothing,
        CheckStatus::Broken => ExitStatus::Partial,
    })
}

/// Checks the settings of Kafka. It only warns, because the server may run as a user who can read
/// more files of secrets.
fn kafka_problem(settings: &Settings) -> Option<CheckResult> {
    let problem = kafka_settings(settings).err()?.to_string();
    let fix = "correct this, or `needle serve` does not start";
    Some(CheckResult::new("settings", CheckStatus::Warning, problem, fix))
}

fn set(settings: &[EffectiveSetting]) -> CheckResult {
    let own = settings.iter().filter(|setting| setting.origin != "default").count();
    CheckResult::good(
        "settings",
        format!(
            "{} settings are valid; {own} are set by the file, the environment or flags",
            settings.len()
        ),
    )
}

fn human(report: &Report) -> Result<String, std::fmt::Error> {
    let mut out = String::new();
    let width = report.findings.iter().map(|finding| finding.check.len()).max().unwrap_or_default();
    for CheckResult { check, state, found, fix } in &report.findings {
        let state = match state {
            CheckStatus::Good => "good",
            CheckStatus::Skipped => "skipped",
            CheckStatus::Warning => "WARNING",
            CheckStatus::Broken => "BROKEN",
        };
        write!(out, "{state:<8} {check:<width$}  {found}")?;
        if fix != NOTHING_TO_DO {
            write!(out, "\n{:<8} {:<width$}  -> {fix}", "", "")?;
        }
        out.push('\n');
    }
    let own = report.settings.iter().filter(|setting| setting.origin != "default").cloned();
    let own: Vec<EffectiveSetting> = own.collect();
    writeln!(out, "\nSettings that are not the default (`needle config` prints all):")?;
    out.push_str(&super::config::human(&own)?);
    Ok(out)
}
