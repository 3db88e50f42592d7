//! `needle login` and `needle logout`: sign the command line in and out as a person.

use std::time::{Duration, Instant};

use clap::Args;
use serde::Deserialize;

use super::arguments::ServerArguments;
use super::client::{Client, logins, path_segment, profile};
use super::trace::open::open_in_browser;
use crate::exit::{ExitStatus, TimedOut};
use crate::oidc::BEGIN_PATH;
use crate::terminal::{Color, Output, note, visible};
use crate::tokens::{LOGIN_PREFIX, random_text};

const SESSION_PATH: &str = "/api/v1/session";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const WAIT_MAX: Duration = Duration::from_secs(15 * 60);

/// Sign in as yourself, through a browser on any machine
#[derive(Debug, Args)]
#[command(after_long_help = "\
The command prints a link. Open it, sign in, and confirm. All commands then use this session for
this server, unless they have a token. It lasts for up to 12 hours.

Examples:
  needle login
  needle --profile prod login --tenant legal

Exit codes: 0 signed in, 2 error, 3 not confirmed in time.")]
pub(crate) struct LoginCommand {
    /// Tenant, if you have several [default: the one that the browser shows].
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    #[command(flatten)]
    server: ServerArguments,
}

/// End the session of `needle login`, and its tails
#[derive(Debug, Args)]
#[command(after_long_help = "Exit codes: 0 signed out, 1 not signed in, 2 error.")]
pub(crate) struct LogoutCommand {
    #[command(flatten)]
    server: ServerArguments,
}

/// The answer of [`SESSION_PATH`].
#[derive(Deserialize)]
struct Session {
    needs_token: bool,
    signed_in: bool,
    scope: Option<String>,
    tenant: Option<String>,
    tenants: Vec<String>,
    user: Option<String>,
    oidc_url: Option<String>,
}

pub(crate) fn log_in(command: &LoginCommand) -> anyhow::Result<ExitStatus> {
    let server = profile::resolve(&command.server)?;
    let secret = random_text().map_err(anyhow::Error::msg)?;
    let token = format!("{LOGIN_PREFIX}{secret}");
    let client = Client::of_resolved(&server)?.with_token(token.clone());
    let url = client.url();
    let offered: Session = client.fetch(SESSION_PATH, &[])?;
    if !offered.needs_token {
        note(&format!("{url} admits everybody: there is no need to sign in"));
        return Ok(ExitStatus::Found);
    }
    // The provider sends the browser back to this address only.
    let base = offered.oidc_url.as_deref().and_then(|it| it.strip_suffix(BEGIN_PATH));
    let code = blake3::hash(secret.as_bytes()).to_hex();
    let tenant = command.tenant.as_deref().map(|name| format!("&tenant={}", path_segment(name)));
    let link = format!("{}/login?code={code}{}", base.unwrap_or(url), tenant.unwrap_or_default());
    note(&format!("open this link in a browser, and confirm the code {}:", &code[..8]));
    let mut output = Output::stdout(Color::Never);
    output.line(&visible(&link))?;
    output.flush()?;
    let is_remote = std::env::var_os("SSH_CONNECTION").is_some();
    if output.terminal && !is_remote && link.starts_with("http") {
        open_in_browser(&link);
    }
    let Some(session) = confirmed(&client)? else {
        note("nobody has confirmed the link in time: run `needle login` again");
        return Ok(ExitStatus::TimedOut);
    };
    let earlier = logins::read(url);
    logins::write(url, &token)?;
    if let Some(Err(error)) = earlier.map(|token| end(&client, token)) {
        note(&format!("your earlier session may still be open: {error:#}"));
    }
    report(&session, url);
    if server.token.is_some() {
        note("a token of --token, NEEDLE_TOKEN or the profile comes before this login: remove it");
    }
    Ok(ExitStatus::Found)
}

/// Waits until a browser has confirmed the secret of the client.
fn confirmed(client: &Client) -> anyhow::Result<Option<Session>> {
    let end = Instant::now() + WAIT_MAX;
    while Instant::now() < end {
        std::thread::sleep(POLL_INTERVAL);
        match client.fetch::<Session>(SESSION_PATH, &[]) {
            Ok(session) if session.signed_in => return Ok(Some(session)),
            Ok(_) => {}
            Err(error) if error.is::<TimedOut>() => break,
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

fn report(session: &Session, url: &str) {
    let [scope, tenant] = [&session.scope, &session.tenant].map(|it| it.as_deref().unwrap_or("-"));
    let who = session.user.as_deref().unwrap_or("the token of the browser");
    note(&visible(&format!("signed in at {url} as {who} ({scope}, tenant {tenant})")));
    for other in session.tenants.iter().filter(|other| *other != tenant) {
        note(&visible(&format!("`needle login --tenant {other}` changes to that tenant")));
    }
}

pub(crate) fn log_out(command: &LogoutCommand) -> anyhow::Result<ExitStatus> {
    let client = Client::new(&command.server)?;
    let Some(token) = logins::read(client.url()) else {
        note(&format!("you are not signed in at {}", client.url()));
        return Ok(ExitStatus::Nothing);
    };
    // Also if the server is away: the next user of this account must not be signed in.
    logins::remove(client.url())?;
    end(&client, token)?;
    note(&format!("signed out of {}", client.url()));
    Ok(ExitStatus::Found)
}

fn end(client: &Client, token: String) -> anyhow::Result<Session> {
    client.with_token(token).delete(SESSION_PATH, &[])
}
