//! The command line. This module defines the commands; each has a module of its own.

mod alerts;
mod arguments;
mod backup;
mod check;
mod client;
mod client_tls;
mod cluster;
mod compare;
mod config;
mod delete;
mod details;
mod doctor;
mod errors;
mod export;
mod fields;
mod flush;
mod folder_report;
pub(crate) mod fuzzing;
mod generate;
mod grep;
mod leading_dash;
mod live_values;
mod manual;
mod mcp;
mod open;
mod output;
mod pager;
mod patterns;
mod profile;
mod repair;
mod response_reader;
mod rows;
mod send;
mod services;
mod shard;
mod sql;
mod table;
mod tail;
mod time;
mod token;
mod trace;
mod typed_query;
mod usage;
mod why;

use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};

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
    after_help = manual::topics(),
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
    Grep(Box<grep::GrepCommand>),
    Tail(Box<tail::TailCommand>),
    Trace(trace::TraceCommand),
    Open(open::OpenCommand),
    Why(why::WhyCommand),
    Errors(errors::ErrorsCommand),
    Alerts(Box<alerts::AlertsCommand>),
    Services(services::ServicesCommand),
    Top(services::top::TopCommand),
    Fields(fields::FieldsCommand),
    Export(Box<export::ExportCommand>),
    Patterns(patterns::PatternsCommand),
    Compare(compare::CompareCommand),
    Sql(sql::SqlCommand),
    Mcp(mcp::McpCommand),
    Send(send::SendCommand),
    Delete(delete::DeleteCommand),
    Flush(flush::FlushCommand),
    Usage(usage::UsageCommand),
    Shard(shard::ShardCommand),
    Cluster(cluster::ClusterCommand),
    Check(check::CheckCommand),
    Repair(repair::RepairCommand),
    Backup(backup::BackupCommand),
    Restore(backup::RestoreCommand),
    Migrate(backup::MigrateCommand),
    Token(token::TokenCommand),
    Doctor(Box<doctor::DoctorCommand>),
    Config(Box<config::ConfigCommand>),
    Profile(profile::ProfileCommand),
    Completions(generate::CompletionsCommand),
    Man(generate::ManCommand),
    /// Print the license notices of the third-party software in this program
    #[command(alias = "licences")]
    Licenses,
    #[command(hide = true)]
    LiveValues(live_values::LiveValuesCommand),
}

/// The arguments of a command as clap parsed them, to find out which source set a value.
pub(crate) fn matches_of(command: &str) -> clap::ArgMatches {
    let typed = Needle::command().get_matches();
    typed.subcommand_matches(command).cloned().unwrap_or_default()
}

/// The parsed command line. Arguments that are not UTF-8 can only be file names, which clap reads.
fn parse_arguments() -> anyhow::Result<Needle> {
    let arguments: Option<Vec<String>> =
        std::env::args_os().map(|argument| argument.into_string().ok()).collect();
    let Some(arguments) = arguments else { return Ok(Needle::parse()) };
    Ok(Needle::parse_from(leading_dash::without_negations(Needle::command, arguments)?))
}

/// Runs the command and returns its exit code.
pub fn main() -> ExitCode {
    if let Some(page) = manual::page_of(&std::env::args_os().skip(1).collect::<Vec<_>>()) {
        return crate::exit::code(manual::print(page));
    }
    let arguments = match parse_arguments() {
        Ok(arguments) => arguments,
        Err(error) => return crate::exit::code(Err(error)),
    };
    profile::set_default(arguments.profile);
    let outcome = match arguments.command {
        Command::Serve(command) => crate::serve::run(&command),
        Command::Demo(command) => crate::demo::run(&command),
        Command::Grep(command) => grep::run(*command),
        Command::Tail(command) => tail::run(*command),
        Command::Trace(command) => trace::run(&command),
        Command::Open(command) => open::run(&command),
        Command::Why(command) => why::run(&command),
        Command::Errors(command) => errors::run(&command),
        Command::Alerts(command) => alerts::run(&command),
        Command::Services(command) => services::run(&command),
        Command::Top(command) => services::top::run(&command),
        Command::Fields(command) => fields::run(&command),
        Command::Export(command) => export::run(&command),
        Command::Patterns(command) => patterns::run(&command),
        Command::Compare(command) => compare::run(&command),
        Command::Sql(command) => sql::run(&command),
        Command::Mcp(command) => mcp::run(&command),
        Command::Send(command) => send::run(&command),
        Command::Delete(command) => delete::run(&command),
        Command::Flush(command) => flush::run(&command),
        Command::Shard(command) => shard::run(&command),
        Command::Usage(command) => usage::run(&command),
        Command::Cluster(command) => cluster::run(&command),
        Command::Check(command) => check::run(&command),
        Command::Repair(command) => repair::run(&command),
        Command::Backup(command) => backup::backup(&command),
        Command::Restore(command) => backup::restore(&command),
        Command::Migrate(command) => backup::migrate(&command),
        Command::Token(command) => token::run(&command),
        Command::Doctor(command) => doctor::run(&command),
        Command::Config(command) => config::run(&command),
        Command::Profile(command) => profile::run(&command),
        Command::Completions(command) => generate::completions(&command),
        Command::Man(command) => generate::man(&command),
        Command::Licenses => generate::licenses(),
        Command::LiveValues(command) => live_values::run(&command),
    };
    crate::exit::code(outcome)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dash_before_a_condition_or_a_word_is_no_flag() {
        let read = |typed: &str| {
            let arguments = ["needle"].into_iter().chain(typed.split('|')).map(str::to_owned);
            let read = leading_dash::without_negations(Needle::command, arguments.collect());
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
