//! The command line. This module defines the commands; each has a module of its own.

mod admin;
mod alerts;
mod analysis;
mod arguments;
mod client;
mod files;
mod formats;
pub(crate) mod fuzzing;
mod help;
mod login;
mod mcp;
mod output;
mod pager;
mod response_reader;
mod search;
mod send;
mod suggestions;
mod trace;

use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use arguments::FileArguments;
use files::{Purpose, TypedFlags};

use crate::exit::{ExitStatus, is_broken_pipe};
use crate::missing_input;

/// Logs and traces of a request, stitched into one tree, across every service.
///
/// Paste any id (trace, request or correlation id) to see the whole journey of a request, including
/// services that send no spans and only log the id.
#[derive(Debug, Parser)]
#[command(
    name = "needle",
    version = env!("NEEDLE_VERSION"),
    propagate_version = true,
    max_term_width = 100,
    after_help = help::manual::topics(),
    arg_required_else_help = true
)]
pub(crate) struct Needle {
    /// Server from the profiles file, for commands that talk to one; `needle profile` lists them.
    #[arg(long, env = "NEEDLE_PROFILE", value_name = "NAME")]
    profile: Option<String>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Serve(Box<crate::serve::ServeCommand>),
    Demo(Box<crate::demo::DemoCommand>),
    #[command(alias = "search", alias = "logs")]
    Grep(Box<search::grep::GrepCommand>),
    Tail(Box<search::tail::TailCommand>),
    Trace(trace::TraceCommand),
    Open(trace::open::OpenCommand),
    Why(analysis::why::WhyCommand),
    Errors(analysis::errors::ErrorsCommand),
    Alerts(Box<alerts::AlertsCommand>),
    Services(analysis::services::ServicesCommand),
    Top(analysis::services::top::TopCommand),
    Fields(search::fields::FieldsCommand),
    Formats(formats::FormatsCommand),
    Export(Box<search::export::ExportCommand>),
    Patterns(analysis::patterns::PatternsCommand),
    Compare(analysis::compare::CompareCommand),
    Sql(search::sql::SqlCommand),
    Mcp(mcp::McpCommand),
    Send(send::SendCommand),
    Delete(admin::delete::DeleteCommand),
    Flush(admin::flush::FlushCommand),
    Usage(admin::usage::UsageCommand),
    Shard(admin::shard::ShardCommand),
    Cluster(admin::cluster::ClusterCommand),
    Check(admin::check::CheckCommand),
    Repair(admin::repair::RepairCommand),
    Backup(admin::backup::BackupCommand),
    Restore(admin::backup::RestoreCommand),
    Migrate(admin::backup::MigrateCommand),
    Token(admin::token::TokenCommand),
    Login(login::LoginCommand),
    Logout(login::LogoutCommand),
    Doctor(Box<admin::doctor::DoctorCommand>),
    Config(Box<admin::config::ConfigCommand>),
    Profile(client::profile::ProfileCommand),
    Completions(help::generate::CompletionsCommand),
    Man(help::generate::ManCommand),
    /// Print the license notices of the third-party software in this program
    #[command(alias = "licences")]
    Licenses,
    #[command(hide = true)]
    LiveValues(help::live_values::LiveValuesCommand),
}

impl Command {
    /// The flags for files of a reading command, and what it does with them.
    fn files(&self) -> Option<(&FileArguments, Purpose)> {
        Some(match self {
            Command::Grep(command) if command.follow => (&command.files, Purpose::Follow),
            Command::Tail(command) => (&command.files, Purpose::Follow),
            Command::Top(command) => (&command.files, Purpose::Follow),
            Command::Open(command) => (&command.files, Purpose::Browse),
            Command::Grep(command) => (&command.files, Purpose::Ask),
            Command::Trace(command) => (&command.files, Purpose::Ask),
            Command::Why(command) => (&command.question.files, Purpose::Ask),
            Command::Errors(command) => (&command.question.files, Purpose::Ask),
            Command::Alerts(command) => (command.files()?, Purpose::Ask),
            Command::Services(command) => (&command.question.files, Purpose::Ask),
            Command::Fields(command) => (&command.question.files, Purpose::Ask),
            Command::Formats(command) => (&command.files, Purpose::Ask),
            Command::Export(command) => (&command.files, Purpose::Ask),
            Command::Patterns(command) => (&command.question.files, Purpose::Ask),
            Command::Compare(command) => (&command.question.files, Purpose::Ask),
            Command::Sql(command) => (&command.files, Purpose::Ask),
            Command::Mcp(command) => (&command.files, Purpose::Ask),
            _ => return None,
        })
    }
}

/// The arguments of a command as clap parsed them, to find out which source set a value.
pub(crate) fn matches_of(command: &str) -> ArgMatches {
    let typed = Needle::command().get_matches();
    typed.subcommand_matches(command).cloned().unwrap_or_default()
}

/// The parsed command line. Arguments that are not UTF-8 can only be file names, which clap reads.
fn parse_arguments() -> anyhow::Result<ArgMatches> {
    let arguments: Option<Vec<String>> =
        std::env::args_os().map(|argument| argument.into_string().ok()).collect();
    let Some(arguments) = arguments else { return Ok(Needle::command().get_matches()) };
    let arguments = arguments::leading_dash::without_negations(Needle::command, arguments)?;
    Ok(Needle::command().get_matches_from(arguments))
}

/// Lets the files of a command take the place of the server, if it names any.
fn choose_source(command: &Command, matches: &ArgMatches) -> anyhow::Result<()> {
    let Some((arguments, purpose)) = command.files() else { return Ok(()) };
    let mut typed = matches;
    while let Some((_, inner)) = typed.subcommand() {
        typed = inner;
    }

    if files::allows_partial(typed) {
        missing_input::allow();
    }
    let file_flags = [
        arguments.encoding.map(|_| "--encoding"),
        arguments.id_keys.first().map(|_| "--id-key"),
        arguments.config.as_ref().map(|_| "--config"),
    ];
    if !arguments.files.is_empty() {
        files::replace_server(arguments.clone(), purpose, TypedFlags::of(typed)?)?;
    } else if let Some(flag) = file_flags.into_iter().flatten().next() {
        anyhow::bail!("{flag} applies only to --file and --stdin: leave it out");
    }
    files::note_files_among_words(typed);
    Ok(())
}

/// Runs the command and returns its exit code.
pub fn main() -> ExitCode {
    if let Some(code) = crate::statement_process::run_if_asked() {
        return code;
    }
    if let Some(page) = help::manual::page_of(&std::env::args_os().skip(1).collect::<Vec<_>>()) {
        return crate::exit::code(help::manual::print(page));
    }
    let _folder = crate::temporary_folder::RemovalGuard;
    let outcome = run().inspect(|status| files::explain_empty_answer(*status));
    let has_succeeded = match &outcome {
        Ok(status) => *status != ExitStatus::TimedOut,
        Err(error) => is_broken_pipe(error),
    };
    let is_partial = has_succeeded && missing_input::fails_command();
    crate::exit::code(if is_partial { Ok(ExitStatus::Partial) } else { outcome })
}

fn run() -> anyhow::Result<ExitStatus> {
    let matches = parse_arguments()?;
    let mut arguments = Needle::from_arg_matches(&matches)?;
    if let Command::Grep(grep) = &mut arguments.command {
        grep.name_stdin_as_file();
    }
    client::profile::set_default(arguments.profile);
    choose_source(&arguments.command, &matches)?;
    match arguments.command {
        Command::Serve(command) => crate::serve::run(&command),
        Command::Demo(command) => crate::demo::run(&command),
        Command::Grep(command) => search::grep::run(*command),
        Command::Tail(command) => search::tail::run(*command),
        Command::Trace(command) => trace::run(&command),
        Command::Open(command) => trace::open::run(&command),
        Command::Why(command) => analysis::why::run(&command),
        Command::Errors(command) => analysis::errors::run(&command),
        Command::Alerts(command) => alerts::run(&command),
        Command::Services(command) => analysis::services::run(&command),
        Command::Top(command) => analysis::services::top::run(&command),
        Command::Fields(command) => search::fields::run(&command),
        Command::Formats(command) => formats::run(&command),
        Command::Export(command) => search::export::run(&command),
        Command::Patterns(command) => analysis::patterns::run(&command),
        Command::Compare(command) => analysis::compare::run(&command),
        Command::Sql(command) => search::sql::run(&command),
        Command::Mcp(command) => mcp::run(&command),
        Command::Send(command) => send::run(&command),
        Command::Delete(command) => admin::delete::run(&command),
        Command::Flush(command) => admin::flush::run(&command),
        Command::Shard(command) => admin::shard::run(&command),
        Command::Usage(command) => admin::usage::run(&command),
        Command::Cluster(command) => admin::cluster::run(&command),
        Command::Check(command) => admin::check::run(&command),
        Command::Repair(command) => admin::repair::run(&command),
        Command::Backup(command) => admin::backup::backup(&command),
        Command::Restore(command) => admin::backup::restore(&command),
        Command::Migrate(command) => admin::backup::migrate(&command),
        Command::Token(command) => admin::token::run(&command),
        Command::Login(command) => login::log_in(&command),
        Command::Logout(command) => login::log_out(&command),
        Command::Doctor(command) => admin::doctor::run(&command),
        Command::Config(command) => admin::config::run(&command),
        Command::Profile(command) => client::profile::run(&command),
        Command::Completions(command) => help::generate::completions(&command),
        Command::Man(command) => help::generate::man(&command),
        Command::Licenses => help::generate::licenses(),
        Command::LiveValues(command) => help::live_values::run(&command),
    }
}

#[cfg(test)]
mod tests {
    use super::arguments::leading_dash::without_negations;
    use super::*;

    #[test]
    fn a_dash_before_a_condition_or_a_word_is_no_flag() {
        let read = |typed: &str| {
            let arguments = ["needle"].into_iter().chain(typed.split('|')).map(str::to_owned);
            let read = without_negations(Needle::command, arguments.collect());
            read.map_or_else(|error| error.to_string(), |read| read[1..].join("|"))
        };
        for (typed, arguments) in [
            ("grep|-service:web|x", "grep|NOT service:web|x"),
            ("tail|-level:debug|-user.id:7", "tail|NOT level:debug|NOT user.id:7"),
            ("logs|-\"a b\"", "logs|NOT \"a b\""),
            ("grep|-health|-error|-info|-slow", "grep|NOT health|NOT error|NOT info|NOT slow"),
            ("grep|-json", "-json is no flag: write --json, or 'NOT json' to exclude the word"),
        ] {
            assert_eq!(read(typed), arguments);
        }
        for typed in [
            "grep|-s14:00|-ehttp://x|-etimeout|-vic|-ojson|-Zutc|-n5|-rn|-h",
            "grep|-ie|-level:x|--since|-15min|--|-level:x",
            "trace|-id:5",
        ] {
            assert_eq!(read(typed), typed);
        }
    }
}
