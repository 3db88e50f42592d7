//! `... | count() by service` and `... | patterns`: numbers over all records of a pipe. The answer
//! is that of the server of `--file`.

use needle_api::PatternsAnswer;
use needle_query::Query;

use super::super::GrepCommand;
use super::super::aggregate::{self, refuse_flags_of_records};
use crate::cli::analysis::patterns;
use crate::cli::arguments::{FileArguments, FileFormat};
use crate::cli::files::{Purpose, TemporaryServer, range_of_rates_in};
use crate::cli::response_reader::Received;
use crate::cli::send::Import;
use crate::exit::ExitStatus;

/// Runs a query that makes a table or patterns.
pub(super) fn run(command: &GrepCommand, query: &Query) -> anyhow::Result<ExitStatus> {
    let now = command.output.now();
    let mut parameters = command.time.range(&now)?.parameters();
    if query.makes_table() {
        refuse_flags_of_records(command)?;
    }

    let server = TemporaryServer::start(Purpose::Ask)?;
    let client = server.client(None);
    let stdin = FileArguments {
        files: vec!["-".into()],
        file_format: FileFormat::Text,
        ..command.files.clone()
    };
    if Import::new(&stdin, None, true)?.read(&client, None)?.has_unreadable {
        return Ok(ExitStatus::Partial);
    }

    if query.makes_table() {
        let mut parameters = range_of_rates_in(&server, &command.time, &now)?.parameters();
        parameters.extend(aggregate::parameters(command, query, query.text().to_owned()));
        return aggregate::print(command, query, client.ask("/api/v1/aggregate", &parameters)?);
    }
    parameters.push(("q", query.text().to_owned()));
    parameters
        .extend(command.limit.filter(|limit| *limit > 0).map(|limit| ("limit", limit.to_string())));
    let found: Received<PatternsAnswer> = client.ask("/api/v1/patterns", &parameters)?;
    patterns::print_answer(&found, &command.output, command.allow_partial)
}
