//! Asks the server what other searches find, and prints that below a result.

use std::io::IsTerminal as _;

use jiff::Timestamp;
use needle_api::{Remark, RemarkKind};
use serde::Deserialize;

use crate::cli::arguments::OutputArguments;
use crate::cli::client::{Client, Search};
use crate::cli::output::{example_line, shown};
use crate::cli::response_reader::Record;

/// An answer of `GET /api/v1/suggestions`.
#[derive(Deserialize)]
struct Suggestions {
    remarks: Vec<Suggestion>,
}

/// What another search has found.
#[derive(Deserialize)]
pub(super) struct Suggestion {
    #[serde(flatten)]
    pub(super) remark: Remark,
    /// Only for records at another time.
    pub(super) start: Option<Timestamp>,
    pub(super) count: Option<u64>,
    pub(super) example: Option<Record>,
}

/// The suggestions for a search.
pub(super) fn of(client: &Client, search: &Search, output: &OutputArguments) -> Vec<Suggestion> {
    ask(client, &search.parameters(), output)
}

/// Prints a looser query that finds more in the time range of a search, if there is one.
pub(crate) fn print_looser(client: &Client, search: &Search, output: &OutputArguments) {
    let is_looser = |it: &Suggestion| it.remark.kind == RemarkKind::Looser && it.start.is_none();
    of(client, search, output).into_iter().filter(is_looser).for_each(|it| it.print(&[], output));
}

/// Prints the searches that find more than a list of errors, whose `notes` are printed already.
pub(crate) fn print_beside_errors(
    client: &Client,
    search: &Search,
    notes: &[String],
    output: &OutputArguments,
) {
    let mut parameters = search.parameters();
    parameters.push(("errors", "true".to_owned()));
    ask(client, &parameters, output).iter().for_each(|it| it.print(notes, output));
}

/// Asks the server, unless nobody would read its answer. A result stands if this request fails.
fn ask(
    client: &Client,
    parameters: &[(&'static str, String)],
    output: &OutputArguments,
) -> Vec<Suggestion> {
    if output.quiet || is_stderr_discarded() {
        return Vec::new();
    }
    let answer = client.get::<Suggestions>("/api/v1/suggestions", parameters);
    answer.ok().flatten().map(|answer| answer.remarks).unwrap_or_default()
}

impl Suggestion {
    /// Prints its text and its example, unless the printed `notes` have the text.
    fn print(&self, notes: &[String], output: &OutputArguments) {
        if notes.contains(&self.remark.text) {
            return;
        }
        output.note(&shown(&self.remark.text));
        self.example.iter().for_each(|example| output.note(&example_line(example)));
    }
}

/// Whether stderr is a device that is no terminal, such as `/dev/null`.
fn is_stderr_discarded() -> bool {
    let stderr = std::io::stderr();
    let is_device = rustix::fs::fstat(&stderr)
        .is_ok_and(|stat| rustix::fs::FileType::from_raw_mode(stat.st_mode).is_char_device());
    is_device && !stderr.is_terminal()
}
