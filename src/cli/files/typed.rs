//! Reads what the command line says about files besides `--file`, and writes these flags again.

use std::path::Path;

use clap::parser::ValueSource;
use clap::{ArgMatches, ValueEnum as _};

use crate::cli::arguments::time::zone_name;
use crate::cli::arguments::{FileArguments, FileFormat};
use crate::terminal::{note, visible};

/// The flags of a command that also apply to its files. Not every command has each of them.
pub(crate) struct TypedFlags {
    /// That of `--timezone`. Its default is only for printed times: `needle send` assumes UTC.
    pub(super) zone: Option<String>,
    /// Whether the command reads only some time.
    pub(super) has_times: bool,
    pub(super) is_quiet: bool,
}

impl TypedFlags {
    pub(crate) fn of(command: &ArgMatches) -> anyhow::Result<TypedFlags> {
        let zone = typed(command, "timezone").first().map(|zone| zone_name(zone)).transpose()?;
        let has_times =
            command.ids().any(|id| ["since", "until", "at", "window"].contains(&id.as_str()));
        let is_quiet = !typed(command, "quiet").is_empty();
        Ok(TypedFlags { zone, has_times, is_quiet })
    }
}

/// Whether `--allow-partial` was typed.
pub(crate) fn allows_partial(command: &ArgMatches) -> bool {
    !typed(command, "allow_partial").is_empty()
}

/// The values of an argument that were typed. Clap lists only arguments that the command has.
fn typed(command: &ArgMatches, id: &str) -> Vec<String> {
    let is_typed = command.ids().any(|known| known == id)
        && command.value_source(id) == Some(ValueSource::CommandLine);
    let values = is_typed.then(|| command.get_raw(id)).flatten().into_iter().flatten();
    values.map(|value| value.to_string_lossy().into_owned()).collect()
}

/// Says so if an argument names a file or a folder. It stays a word of the query.
pub(crate) fn note_files_among_words(command: &ArgMatches) {
    if !typed(command, "quiet").is_empty() {
        return;
    }
    let words = ["query", "words", "id", "name"].into_iter().flat_map(|id| typed(command, id));
    let files = Vec::from_iter(words.filter(|word| names_file(word)));
    let Some(first) = files.first() else { return };
    let flags = Vec::from_iter(files.iter().take(3).map(|file| format!("--file {}", quoted(file))));
    let others = if files.len() > flags.len() { " ..." } else { "" };
    let what = if Path::new(first).is_dir() { "folder" } else { "file" };
    note(&visible(&format!(
        "{first} is a {what}, but needle searches for its name: to read it, write {}{others}",
        flags.join(" ")
    )));
}

/// Whether a word names a file or a folder. A plain word, a route or a regular expression may
/// be the name of a folder by chance.
fn names_file(word: &str) -> bool {
    let path = Path::new(word);
    let is_relative_folder = path.is_relative() && word.contains('/') && path.is_dir();
    is_relative_folder || word.contains(['.', '/']) && path.is_file()
}

pub(super) fn as_flags(arguments: &FileArguments, flags: &TypedFlags) -> String {
    let files = arguments.files.iter().map(|file| ("--file", Some(file.display().to_string())));
    let format = arguments.file_format.to_possible_value();
    let format = format.filter(|_| arguments.file_format != FileFormat::Auto);
    let options = [
        ("--file-service", arguments.file_service.clone()),
        ("--file-format", format.map(|value| value.get_name().to_owned())),
        ("--encoding", arguments.encoding.map(|charset| charset.name().to_owned())),
        ("--timezone", flags.zone.clone()),
        ("--config", arguments.config.as_ref().map(|file| file.display().to_string())),
    ];
    let id_keys = arguments.id_keys.iter().map(|key| ("--id-key", Some(key.clone())));
    let given =
        files.chain(options).chain(id_keys).filter_map(|(flag, value)| Some((flag, value?)));
    let written = Vec::from_iter(given.map(|(flag, value)| format!(" {flag} {}", quoted(&value))));
    written.concat()
}

/// A text as one word of a shell (POSIX, Shell Command Language, 2.2.2).
fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./+:,@".contains(c);
    match text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
