//! Tells a negated condition, such as `-service:web` or `-health`, from short flags.

use anyhow::bail;
use clap::error::ErrorKind;
use clap::{Arg, Command};

use super::time::parse_time;
use crate::terminal::note;

/// A word with fewer letters is more likely a flag of another program, as in `grep -rn`.
const WORD_LETTERS_MIN: usize = 4;

/// The arguments with `NOT x` in the place of each `-x` that is a part of the query.
pub(crate) fn without_negations(
    program: fn() -> Command,
    mut arguments: Vec<String>,
) -> anyhow::Result<Vec<String>> {
    // `needle --profile NAME COMMAND` has it later.
    let at = match arguments.get(1).map(String::as_str) {
        Some("--profile") => 3,
        Some(flag) if flag.starts_with("--profile=") => 2,
        _ => 1,
    };
    // Building the commands takes time that most command lines need not spend.
    if !arguments.iter().any(|one| one.starts_with('-') && !one.starts_with("--") && one.len() > 2)
    {
        return Ok(arguments);
    }
    let program = program();
    let command = arguments.get(at).and_then(|name| program.find_subcommand(name));
    let Some(command) = command.filter(|command| {
        ["grep", "tail", "patterns", "compare", "export", "why", "errors"]
            .contains(&command.get_name())
    }) else {
        return Ok(arguments);
    };
    let mut is_value = false;
    for argument in arguments[at + 1..].iter_mut().take_while(|argument| *argument != "--") {
        if std::mem::take(&mut is_value) {
            continue;
        }
        if let Some(name) = argument.strip_prefix("--") {
            is_value = long_flag(command, name).is_some_and(takes_value);
        } else if let Some(rest) = argument.strip_prefix('-') {
            match meaning(command, rest)? {
                Meaning::Negation => *argument = format!("NOT {rest}"),
                Meaning::Flags { needs_value } => is_value = needs_value,
            }
        }
    }
    Ok(arguments)
}

enum Meaning {
    Negation,
    Flags { needs_value: bool },
}

/// What the text after a single dash means.
fn meaning(command: &Command, rest: &str) -> anyhow::Result<Meaning> {
    let name = rest.split([':', '!', '<', '>', '=', ' ']).next().unwrap_or(rest);
    let is_condition = name.len() < rest.len() && needle_query::is_field_name(name);
    // `-e rror` is nobody's search.
    if is_condition || rest.starts_with(['"', '(', '/']) || matches!(name, "error" | "errors") {
        return Ok(Meaning::Negation);
    }
    if let Some(needs_value) = short_flags(command, rest) {
        return Ok(Meaning::Flags { needs_value });
    }
    if name == "help" || long_flag(command, name).is_some() {
        bail!("-{name} is no flag: write --{name}, or 'NOT {name}' to exclude the word");
    }
    if rest.chars().count() < WORD_LETTERS_MIN && rest.is_ascii() {
        return Ok(Meaning::Flags { needs_value: false });
    }
    note(&format!("-{rest} is no flag: searching for NOT {rest}"));
    Ok(Meaning::Negation)
}

/// Whether the last of these short flags needs the next argument. `None` if they are not valid.
fn short_flags(command: &Command, letters: &str) -> Option<bool> {
    for (at, letter) in letters.char_indices() {
        let flag = command.get_arguments().find(|flag| {
            flag.get_short() == Some(letter)
                || flag.get_all_short_aliases().is_some_and(|all| all.contains(&letter))
        })?;
        let value = &letters[at + letter.len_utf8()..];
        if !takes_value(flag) {
            continue;
        }
        if letter == 'e' && letters.chars().all(|c| c.is_ascii_lowercase()) && !value.is_empty() {
            // `tail` reads `-error` as a negation.
            (command.get_name() != "tail").then_some(())?;
            note(&format!(
                "-{letters} is read as -e {value}: write 'NOT {letters}' to exclude the word"
            ));
        }
        return (value.is_empty() || accepts(command, flag, value)).then_some(value.is_empty());
    }
    Some(false)
}

fn accepts(command: &Command, flag: &Arg, value: &str) -> bool {
    let value = value.strip_prefix('=').unwrap_or(value);
    if matches!(flag.get_id().as_str(), "since" | "until") {
        return parse_time(value, &jiff::ZonedDateTime::now()).is_ok();
    }
    let typed = format!("--{}={value}", flag.get_long().unwrap_or_default());
    let error = command.clone().try_get_matches_from([command.get_name(), &typed]).err();
    !error.is_some_and(|error| {
        matches!(error.kind(), ErrorKind::InvalidValue | ErrorKind::ValueValidation)
    })
}

fn long_flag<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|flag| {
        flag.get_long() == Some(name)
            || flag.get_all_aliases().is_some_and(|all| all.contains(&name))
    })
}

fn takes_value(flag: &Arg) -> bool {
    flag.get_action().takes_values()
}
