//! `needle open`: opens the browser page of a journey, or the whole UI on files.

use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use clap::Args;

use super::id_within;
use crate::cli::arguments::{FileArguments, ServerArguments, parse_zone};
use crate::cli::client::{Client, path_segment};
use crate::cli::files;
use crate::exit::ExitStatus;
use crate::shutdown;
use crate::terminal::{Color, Output, note, visible};

/// Open the journey of an id in the browser, or the UI on files
#[derive(Debug, Args)]
#[command(after_long_help = "\
Prints the address, and opens it if stdout is a terminal. BROWSER chooses the browser.

With --file, it serves the UI until Ctrl-C, and follows the files. The address has a secret, without
which nobody can read the records.

Examples:
  needle open 4bf92f3577b34da6a3ce929d0e0e4736
  needle open --file logs/
  ./app | needle open --file -")]
pub(crate) struct OpenCommand {
    /// Trace, request or correlation id, in any format.
    #[arg(required_unless_present = "files")]
    id: Option<String>,
    /// Time zone of the times in --file that name none [default: UTC].
    #[arg(long, value_name = "ZONE", value_parser = parse_zone, allow_hyphen_values = true)]
    #[arg(requires = "files")]
    timezone: Option<jiff::tz::TimeZone>,
    /// With --file: keep the exit code if some lines cannot be read.
    #[arg(long, requires = "files")]
    allow_partial: bool,
    #[command(flatten)]
    pub(crate) files: FileArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command.
pub(crate) fn run(command: &OpenCommand) -> anyhow::Result<ExitStatus> {
    let id = command.id.as_deref().map(|id| id_within(id.trim()));
    let client = Client::new(&command.server)?;
    let Some(files) = files::named() else {
        let page = client.journey_page(id.unwrap_or_default());
        return show(&page, &page).map(|()| ExitStatus::Found);
    };

    let (sender, interrupted) = mpsc::channel();
    shutdown::on_ctrl_c(move || _ = sender.send(()))?;
    files.follow_pipes();
    let page = match id {
        Some(id) => format!("journey/{}", path_segment(id)),
        None if files.has_stdin() => "live".to_owned(),
        None => "explore".to_owned(),
    };
    let (link, redirect) = files.link_and_redirect(&page)?;
    show(&link, &redirect)?;
    note("serving the files at this address; Ctrl-C stops");
    _ = interrupted.recv_timeout(command.server.timeout.unwrap_or(Duration::MAX));
    Ok(ExitStatus::Found)
}

/// Prints an address. `opened` is what the browser gets for it.
fn show(address: &str, opened: &str) -> anyhow::Result<()> {
    let mut output = Output::stdout(Color::Never);
    output.line(&visible(address))?;
    output.flush()?;

    // A machine without a desktop has no browser; the printed address is enough there.
    if output.terminal {
        open_in_browser(opened);
    }
    Ok(())
}

/// Starts the browser of this machine with a page, if there is one.
pub(crate) fn open_in_browser(page: &str) {
    let default = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let browser = std::env::var("BROWSER").unwrap_or_else(|_| default.to_owned());
    let _ = Command::new(browser)
        .arg(page)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
}
