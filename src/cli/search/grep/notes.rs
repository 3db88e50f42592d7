//! Prints what stands below the result of a search: what was searched, which flags had no effect,
//! and what the server suggests.

use jiff::Timestamp;
use needle_api::RemarkKind;
use needle_query::Query;
use needle_storage::predicate::Predicate;

use super::GrepCommand;
use crate::cli::arguments::Format;
use crate::cli::client::{Client, Search};
use crate::cli::files::{self, Files};
use crate::cli::output::{example_line, plural, shown};
use crate::cli::suggestions::{self, Suggestion};

/// What a search has printed.
pub(super) struct Printed<'p> {
    pub(super) has_matches: bool,
    /// The notes of its answer.
    pub(super) notes: &'p [String],
    /// Whether a note has named its time range.
    pub(super) names_time: bool,
}

/// Asks the server for other searches, and prints them. The result is on the screen by then.
pub(super) fn print(
    command: &GrepCommand,
    client: &Client,
    search: &Search,
    printed: &Printed<'_>,
) {
    if command.output.quiet {
        return;
    }

    // A script that has its records does not wait for more.
    let is_for_script = command.ids || command.output.format() != Format::Human;
    let mut suggestions = Vec::new();
    if !(printed.has_matches && is_for_script) {
        suggestions = suggestions::of(client, search, &command.output);
    }

    // The server of large files has only the records whose lines may have the words.
    let has_skipped = files::named().is_some_and(|files| files.has_skipped());
    if printed.has_matches || has_skipped {
        suggestions.retain(|it| it.remark.kind == RemarkKind::Looser);
    }
    if has_skipped {
        let offered = |it: &Suggestion| Query::parse(it.remark.query.as_deref()?).ok();
        let reads_values = |test: &Predicate| matches!(test, Predicate::AnyValue(_));
        suggestions.retain(|it| offered(it).is_some_and(|it| !it.filter().has_test(reads_values)));
    }

    for suggestion in &suggestions {
        if !printed.notes.contains(&suggestion.remark.text) {
            command.output.note(&sentence(command, suggestion));
        }
        if let Some(example) = &suggestion.example {
            command.output.note(&example_line(example));
        }
    }

    let is_about_time =
        |it: &Suggestion| it.start.is_some() || it.remark.kind == RemarkKind::Nothing;
    if !printed.names_time && !suggestions.iter().any(is_about_time) {
        print_searched_time(command);
    }
    print_unread_input(command);
}

/// The text of a suggestion, with its time range as flags in the zone of the output.
fn sentence(command: &GrepCommand, suggestion: &Suggestion) -> String {
    let text = shown(&suggestion.remark.text);
    let Some(start) = suggestion.start else { return text };
    let minute = |time: Timestamp| {
        time.to_zoned_datetime(command.output.timezone.clone())
            .strftime("%Y-%m-%dT%H:%M")
            .to_string()
    };
    let has_end = command.time.until.is_some() || command.time.at.is_some();
    let flags = format!("{}--since {}", if has_end { "only " } else { "" }, minute(start));

    match (suggestion.remark.kind, &suggestion.example, suggestion.count) {
        (RemarkKind::OtherTime, Some(newest), Some(count)) => format!(
            "nothing found in {}; the newest match is from {}: {flags} finds at least {}",
            if command.searches_last_hour() { "the last hour" } else { "this time range" },
            minute(newest.timestamp),
            plural(count, "record"),
        ),
        _ => format!("{text} with {flags}"),
    }
}

/// Says that only the last hour was searched, if no time was given.
fn print_searched_time(command: &GrepCommand) {
    if command.searches_last_hour() {
        command.output.note(
            "searched the last hour; --since 1d goes further back, an id searches everything",
        );
    }
}

/// Names the flags that have no effect beside another one.
pub(super) fn print_idle_flags(command: &GrepCommand) {
    let context = ("-A, -B and -C", command.context() != (0, 0));
    let fields = ("--fields", !command.output.fields.is_empty());
    let format = ("-o", command.output.format() != Format::Human);
    let limit = ("--limit", command.limit.is_some_and(|limit| limit > 0));
    let (other, idle) = match command {
        _ if command.follow => ("-f", vec![context, ("--chart", command.chart)]),
        _ if command.count => ("-c", vec![context, fields, format, limit]),
        _ if command.ids => ("-l", vec![context, fields, format]),
        _ if command.request && !format.1 => ("-R for people", vec![fields]),
        _ => return,
    };
    for (flag, _) in idle.into_iter().filter(|(_, is_given)| *is_given) {
        command.output.note(&format!("{other} ignores {flag}"));
    }
}

/// Says that stdin was not read, if it is a pipe with data in it.
pub(super) fn print_unread_input(command: &GrepCommand) {
    let stdin = std::io::stdin();
    let is_pipe = rustix::fs::fstat(&stdin)
        .is_ok_and(|stat| rustix::fs::FileType::from_raw_mode(stat.st_mode).is_fifo());
    let is_read = files::named().is_some_and(Files::has_stdin);
    if is_pipe && !is_read && rustix::io::ioctl_fionread(&stdin).is_ok_and(|bytes| bytes > 0) {
        command.output.note(match files::named() {
            Some(_) => "stdin is a pipe, but it was not read: add --file -",
            None => "stdin is a pipe, but the server was searched: did you mean --stdin?",
        });
    }
}

/// The note of `-l` on matches that it cannot show.
pub(super) fn on_missing_ids(without_id: usize, matches: usize) -> Option<String> {
    (without_id > 0).then(|| format!("{without_id} of {matches} matches have no id"))
}
