//! Completes services, fields, values and ids on a command line with what the server has.
//!
//! The scripts of `needle completions` call this with the line up to the cursor. Whatever fails,
//! nothing is printed, and the shell offers the flags.

use std::time::Duration;

use clap::{Args, CommandFactory, FromArgMatches, Parser};
use jiff::{Timestamp, ToSpan};
use needle_api::{FieldValuesAnswer, FieldsAnswer};
use serde::de::DeserializeOwned;

use crate::cli::arguments::{ServerArguments, TimeRange};
use crate::cli::client::profile;
use crate::cli::client::{Client, path_segment};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::{Color, Output, visible};

/// Print what the word at the end of a command line may become
#[derive(Debug, Args)]
pub(crate) struct LiveValuesCommand {
    /// The shell that asks.
    shell: String,
    /// The command line up to the cursor.
    line: String,
}

/// A completion that takes longer is not waited for.
const TIMEOUT: Duration = Duration::from_millis(700);
const VALUES_MAX: usize = 50;
/// An id is completed from this length on; the server refuses shorter prefixes.
const ID_LENGTH_MIN: usize = 8;
const QUERY_COMMANDS: [&str; 7] =
    ["grep", "search", "logs", "tail", "patterns", "compare", "export"];

/// The flags of a server among others.
#[derive(Parser)]
struct ServerOnly {
    #[command(flatten)]
    server: ServerArguments,
}

/// Prints the candidates, one a line.
pub(crate) fn run(command: &LiveValuesCommand) -> anyhow::Result<ExitStatus> {
    let line = TypedLine::parse(&command.line);
    let mut output = Output::stdout(Color::Never);
    for candidate in line.candidates().unwrap_or_default() {
        // A shell would interpret these characters, unless the word is quoted.
        let is_plain = |c: char| c.is_alphanumeric() || "-_./:,@+".contains(c);
        let is_quotable = line.quote.is_some_and(|quote| !candidate.contains([quote, '*', '?']));
        if visible(&candidate) != candidate || !is_quotable && !candidate.chars().all(is_plain) {
            continue;
        }
        // Bash completes only what stands behind the last colon.
        let is_split = command.shell == "bash" && line.quote.is_none();
        let begin = if is_split { line.word.rfind(':').map_or(0, |colon| colon + 1) } else { 0 };
        output.line(candidate.get(begin..).unwrap_or_default())?;
    }
    output.flush()?;
    Ok(ExitStatus::Found)
}

/// A command line up to the cursor.
struct TypedLine {
    /// The words before the last one, without their quotes.
    before: Vec<String>,
    /// The word at the cursor; empty behind a blank.
    word: String,
    /// The open quote that the word begins with.
    quote: Option<char>,
}

impl TypedLine {
    fn parse(line: &str) -> TypedLine {
        let (mut before, mut word, mut quote) = (Vec::new(), String::new(), None);
        for character in line.chars() {
            match (quote, character) {
                (Some(open), _) if open == character => quote = None,
                (Some(_), _) => word.push(character),
                (None, '\'' | '"') => quote = Some(character),
                (None, ' ' | '\t') => {
                    before.extend(Some(std::mem::take(&mut word)).filter(|word| !word.is_empty()));
                }
                (None, _) => word.push(character),
            }
        }
        TypedLine { before, word, quote }
    }

    /// The candidates for the word, each a whole word. `None` if the server has nothing to say.
    fn candidates(&self) -> Option<Vec<String>> {
        let flag = self.before.last().map_or("", String::as_str);
        let (flag, word) = match self.word.split_once('=') {
            Some((flag, value)) if flag.starts_with("--") => (flag, value),
            _ => (flag, self.word.as_str()),
        };
        let begin = &self.word[..self.word.len() - word.len()];
        let whole = |words: Vec<String>| -> Vec<String> {
            words.into_iter().map(|word| format!("{begin}{word}")).collect()
        };
        if flag == "--profile" {
            let mut names = profile::names();
            names.retain(|name| name.starts_with(word));
            return Some(whole(names));
        }
        let command = self.before.iter().skip(1).find(|word| !word.starts_with('-'))?;
        let server = LiveServer::of(&self.before)?;
        match (flag, command.as_str()) {
            ("--service", _) => Some(whole(server.values("service", word)?)),
            ("--fields", _) => {
                let listed = word.rfind(',').map_or(0, |comma| comma + 1);
                let names = server.fields(&word[listed..])?.into_iter();
                Some(whole(names.map(|name| format!("{}{name}", &word[..listed])).collect()))
            }
            (_, _) if word.starts_with("--") => None,
            (_, "fields") => server.fields(word),
            (_, "trace" | "open") if word.len() >= ID_LENGTH_MIN => server.ids(word),
            (_, command) if QUERY_COMMANDS.contains(&command) => server.conditions(word),
            _ => None,
        }
    }
}

struct LiveServer(Client);

impl LiveServer {
    /// The server that the flags in these words name.
    fn of(words: &[String]) -> Option<LiveServer> {
        let matches = ServerOnly::command().ignore_errors(true).try_get_matches_from(words).ok()?;
        let mut server = ServerOnly::from_arg_matches(&matches).ok()?.server;
        server.timeout = Some(TIMEOUT);
        Client::new(&server).ok().map(LiveServer)
    }

    /// An answer for the last day, or for all times if there is nothing in it.
    fn ask<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
        is_empty: impl Fn(&T) -> bool,
    ) -> Option<T> {
        let start = Timestamp::now().checked_sub(24.hours()).ok();
        let mut recent = TimeRange { start, end: None }.parameters();
        recent.extend(parameters.iter().cloned());
        let answer = self.0.ask_allowing_part::<T>(path, &recent).ok()?;
        if is_empty(&answer) {
            self.0.ask_allowing_part(path, parameters).ok()
        } else {
            Some(answer)
        }
    }

    /// Values of a field that begin with `prefix`.
    fn values(&self, field: &str, prefix: &str) -> Option<Vec<String>> {
        let path = format!("/api/v1/fields/{}/values", path_segment(field));
        let parameters = [("prefix", prefix.to_owned()), ("limit", VALUES_MAX.to_string())];
        let answer: Received<FieldValuesAnswer> =
            self.ask(&path, &parameters, |answer: &Received<FieldValuesAnswer>| {
                answer.values.is_empty()
            })?;
        Some(answer.values.iter().map(|it| it.value.clone()).collect())
    }

    /// Names of fields that begin with `prefix`.
    fn fields(&self, prefix: &str) -> Option<Vec<String>> {
        let answer: Received<FieldsAnswer> =
            self.ask("/api/v1/fields", &[], |answer: &Received<FieldsAnswer>| {
                answer.fields.is_empty()
            })?;
        let mut found = Vec::from_iter(answer.fields.iter().map(|field| field.name.clone()));
        found.retain(|name| name.starts_with(prefix));
        Some(found)
    }

    /// Ids that begin with `prefix`.
    fn ids(&self, prefix: &str) -> Option<Vec<String>> {
        self.0.ids_with_prefix(prefix)
    }

    /// `field:value` for a word with a colon; `field:` for the beginning of a name. A quoted word
    /// may have further conditions before it.
    fn conditions(&self, word: &str) -> Option<Vec<String>> {
        let last = word.rsplit(' ').next().unwrap_or_default();
        let name = last.trim_start_matches(['-', '!', '(']);
        let sign = &word[..word.len() - name.len()];
        match name.split_once(':') {
            Some((field, prefix)) => {
                let values = self.values(field, prefix)?.into_iter();
                Some(values.map(|value| format!("{sign}{field}:{value}")).collect())
            }
            None if name.is_empty() => None,
            None => {
                let fields = self.fields(name)?.into_iter();
                Some(fields.map(|field| format!("{sign}{field}:")).collect())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_at_the_cursor_is_found_also_in_quotes() {
        for (line, before, word, quote) in [
            ("needle grep service:pa", 2, "service:pa", None),
            ("needle grep ", 2, "", None),
            ("needle grep 'level:error service:pa", 2, "level:error service:pa", Some('\'')),
            ("needle grep \"a b\" x", 3, "x", None),
        ] {
            let typed = TypedLine::parse(line);
            assert_eq!(
                (typed.before.len(), typed.word.as_str(), typed.quote),
                (before, word, quote),
                "{line}"
            );
        }
    }
}
