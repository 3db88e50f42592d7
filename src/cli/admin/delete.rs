//! `needle delete`: deletes the records of an id or a condition, or confirms a new retention.

use std::io::{self, IsTerminal, Write};

use anyhow::{Context, bail};
use clap::{ArgGroup, Args};
use jiff::{Timestamp, ZonedDateTime};
use needle_api::time::Rfc3339Time;
use needle_api::{DeleteAnswer, MatchedText, RecordsOfService, RetentionAnswer};

use crate::cli::arguments::{ServerArguments, TimeArguments, TimeRange};
use crate::cli::client::{Client, Parameters};
use crate::cli::output::rows::{aligned, joined};
use crate::cli::output::{clock, commas, plural, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, note, visible};

const RECORDS: &str = "/api/v1/records";
const RETENTION: &str = "/api/v1/admin/retention";

/// Delete the records of an id or a condition
#[derive(Debug, Args)]
#[command(
    group(ArgGroup::new("records").required(true).args(["id", "query", "retention"])),
    after_long_help = "Shows the number of records by service, their times and the texts that \
        matched, and asks. Records that arrive later are stored.

An id deletes the log records and spans that have it themselves, as trace, request or span id in any
format. A 64-bit id also matches the traces that end in it. Other records of the same journey stay.

A condition deletes what `needle grep` finds with it, at any time unless you give a range. A word is
searched in messages and log lines; `*:word` searches all values. If a word or phrase also matches
within a longer address, id or path, nothing is deleted until you choose with --match.

Deleted records are hidden from all queries at once and cannot be restored. `needle flush --merge`
returns when their bytes have left the files.

Examples:
  needle delete 5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22 --yes
  needle delete --query 'service:payments declined' --dry-run
  needle delete --query '*:lee@example.com' --match whole --dry-run

Exit codes: 0 deleted, 1 no record matches, 2 error, not confirmed, or some records could
not be read, 3 timed out."
)]
pub(crate) struct DeleteCommand {
    /// Trace, request or span id, in any format.
    #[arg(conflicts_with_all = ["since", "until", "at"])]
    id: Option<String>,
    /// Delete the records that match this condition.
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true)]
    query: Option<String>,
    /// Meaning of names such as service and namespace: where a record comes from, or what its line
    /// says. Needed only if the two select different records.
    #[arg(long, value_parser = ["origin", "mention"], conflicts_with_all = ["id", "retention"])]
    by: Option<String>,
    /// Whether lee@example.com matches only as a whole, or also as a part of ann.lee@example.com.
    /// Needed only if the two select different records.
    #[arg(long = "match", value_name = "MATCH", value_parser = ["whole", "part"])]
    #[arg(conflicts_with_all = ["id", "retention"])]
    word_match: Option<String>,
    /// Confirm a changed retention of the server that would delete stored records.
    #[arg(long, conflicts_with_all = ["since", "until", "at"])]
    retention: bool,
    /// Only show what would be deleted.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    time: TimeArguments,
    #[command(flatten)]
    server: ServerArguments,
}

/// Runs the command; returns when no query finds the records any more.
pub(crate) fn run(command: &DeleteCommand) -> anyhow::Result<ExitStatus> {
    let client = Client::new(&command.server)?;
    if command.retention {
        return confirm_retention(command, &client);
    }
    let mut parameters: Parameters = command.range(&ZonedDateTime::now())?.parameters();
    parameters.extend(command.id.clone().map(|id| ("id", id)));
    parameters.extend(command.query.clone().map(|query| ("q", query)));
    parameters.extend(command.by.clone().map(|by| ("by", by)));
    parameters.extend(command.word_match.clone().map(|word_match| ("match", word_match)));
    if command.dry_run || !command.yes {
        let dry_run = parameters.iter().cloned().chain([("dry_run", true.to_string())]);
        let dry_run = Vec::from_iter(dry_run.chain(client.timeout_parameter()?));
        let found: Received<DeleteAnswer> = client.delete(RECORDS, &dry_run)?;
        if let Some(status) = command.ask(&found)? {
            return Ok(status);
        }
        parameters.extend(found.before.clone().map(|before| ("before", before)));
    }
    let deleted: Received<DeleteAnswer> = client.delete(RECORDS, &parameters)?;
    if command.yes && command.query.is_some() {
        table(&deleted.services).iter().chain(&deleted.notes).for_each(|line| note(&visible(line)));
    }
    print(&[format!("deleted {}", plural(deleted.deleted, "record"))])?;
    if deleted.dead_letters > 0 {
        note(&format!("also deleted {}", plural(deleted.dead_letters, "dead letter")));
    }
    if deleted.completeness.is_partial() {
        note(&format!("the count is {}", deleted.completeness.words()));
        note(match command.id {
            Some(_) => "records with this id that were not searched are deleted too",
            None => "records that were not searched stay: repeat this when they can be read",
        });
        return Ok(ExitStatus::Partial);
    }
    if deleted.deleted == 0 {
        command.hint_at_query();
    }
    Ok(verdict(deleted.deleted > 0, &deleted.completeness, false))
}

fn confirm_retention(command: &DeleteCommand, client: &Client) -> anyhow::Result<ExitStatus> {
    let found: Received<RetentionAnswer> = client.fetch(RETENTION, &[])?;
    let Some(change) = found.change.clone() else {
        note("no change of the retention waits for a confirmation");
        return Ok(verdict(false, &found.completeness, false));
    };
    let shown = DeleteAnswer {
        matched: found.matched,
        services: found.services.clone(),
        oldest: found.oldest,
        newest: found.newest,
        notes: found.notes.clone(),
        completeness: found.completeness.clone(),
        ..DeleteAnswer::default()
    };
    if let Some(status) = command.ask(&shown)? {
        return Ok(status);
    }

    // `--yes` accepts any count, so it also works while late records keep arriving.
    let mut parameters = vec![("change", change)];
    if let Some(preview) = found.preview.clone().filter(|_| !command.yes) {
        parameters.push(("preview", preview));
    }
    let response = client.post(RETENTION, &parameters, &[], b"")?;
    let confirmed: Received<RetentionAnswer> = client.parse(RETENTION, response)?;
    print(&[format!("confirmed: the server will delete {}", plural(confirmed.matched, "record"))])?;
    Ok(ExitStatus::Found)
}

impl DeleteCommand {
    /// The time range, which it prints.
    fn range(&self, now: &ZonedDateTime) -> anyhow::Result<TimeRange> {
        let range = self.time.unambiguous_range(now).context("nothing was deleted")?;
        let bound = |time: Option<Timestamp>, open: &str| {
            time.map_or(open.to_owned(), |time| clock(time, now.time_zone()))
        };
        if range != TimeRange::default() {
            let start = bound(range.start, "the first record");
            note(&format!(
                "time range: from {start} until {}",
                bound(range.end, "the last record")
            ));
        }
        Ok(range)
    }

    /// Shows a preview, and asks for a confirmation. Returns an exit status if nothing is to be
    /// deleted.
    fn ask(&self, preview: &DeleteAnswer) -> anyhow::Result<Option<ExitStatus>> {
        let DeleteAnswer { matched: count, ref notes, ref completeness, .. } = *preview;
        let lines = preview_lines(preview);
        if self.dry_run {
            print(&lines)?;
        } else {
            lines.iter().for_each(|line| note(line));
        }
        notes.iter().for_each(|text| note(&visible(text)));
        let is_empty = count == 0 && !completeness.is_partial() && !self.retention;
        if is_empty {
            self.hint_at_query();
        }
        if self.dry_run || (is_empty && io::stdin().is_terminal()) {
            return Ok(Some(verdict(count > 0, completeness, false)));
        }
        if completeness.is_partial() {
            note(&format!("the count is {}", completeness.words()));
        }
        if !self.yes && !is_confirmed()? {
            bail!("nothing was deleted");
        }
        Ok(None)
    }

    fn hint_at_query(&self) {
        if self.id.as_ref().is_some_and(|id| id.contains([':', '=', ' '])) {
            note("this was read as an id: to delete by a condition, write --query before it");
        }
    }
}

/// Describes what would be deleted.
fn preview_lines(preview: &DeleteAnswer) -> Vec<String> {
    let mut lines = table(&preview.services);

    if !preview.texts.is_empty() {
        let cells = |it: &MatchedText| [commas(it.records), visible(&it.text).into_owned()];
        let mut rows = vec![["RECORDS", "MATCHED TEXT"].map(str::to_owned)];
        rows.extend(preview.texts.iter().map(cells));
        lines.push(String::new());
        lines.extend(aligned(&rows, |column| column == 0).iter().map(|row| joined(row)));
        if preview.has_more_texts {
            lines.push("more texts matched: `needle grep` shows all records".to_owned());
        }
        lines.push(String::new());
    }

    if let Some((oldest, newest)) = preview.oldest.zip(preview.newest) {
        lines.push(format!(
            "oldest {:.0}, newest {:.0}",
            Timestamp::from(Rfc3339Time(oldest)),
            Timestamp::from(Rfc3339Time(newest))
        ));
    }
    lines.push(format!("{} would be deleted", plural(preview.matched, "record")));
    lines
}

/// The lines of a table with the records of each service; none without records.
fn table(services: &[RecordsOfService]) -> Vec<String> {
    let cells = |it: &RecordsOfService| {
        [visible(&it.tenant).into_owned(), visible(&it.service).into_owned(), commas(it.records)]
    };
    let header = services.first().map(|_| ["TENANT", "SERVICE", "RECORDS"].map(str::to_owned));
    let rows = Vec::from_iter(header.into_iter().chain(services.iter().map(cells)));
    aligned(&rows, |column| column == 2).iter().map(|row| joined(row)).collect()
}

fn print(lines: &[String]) -> anyhow::Result<()> {
    let mut output = Output::stdout(Color::Never);
    lines.iter().try_for_each(|line| output.line(line))?;
    Ok(output.flush()?)
}

fn is_confirmed() -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("cannot ask for confirmation because stdin is not a terminal: add --yes");
    }
    let mut stderr = io::stderr();
    write!(stderr, "this cannot be undone; delete? [y/N] ")
        .and_then(|()| stderr.flush())
        .context("cannot ask for confirmation: add --yes")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).context("cannot read the answer: add --yes")?;
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}
