//! Turns the query that a user has typed into the one that a command sends.

use needle_query::Query;

use crate::cli::arguments::{SelectionArguments, ServerArguments, parse_query};
use crate::cli::client::Client;
use crate::cli::response_reader::QueryDescription;
use crate::terminal;

impl SelectionArguments {
    /// The query that the arguments and these flags make.
    pub(crate) fn query(
        &self,
        words: &[String],
        server: Option<&ServerArguments>,
        is_quiet: bool,
    ) -> anyhow::Result<String> {
        let typed = Query::text_of_arguments(words);
        match parse_typed(&typed, server, is_quiet) {
            Ok(query) => Ok(query.text_with(&self.conditions())),
            // A newer server may know the syntax.
            Err(_) if self.conditions().is_empty() => Ok(typed),
            Err(error) => Err(error),
        }
    }
}

/// Parses what the user typed, and shows the translation if the parser made one.
pub(crate) fn parse_typed(
    typed: &str,
    server: Option<&ServerArguments>,
    is_quiet: bool,
) -> anyhow::Result<Query> {
    let own = parse_query(typed)?;
    let of_server = server.filter(|_| own.is_pasted()).and_then(|it| translated_by(it, typed));
    let query = of_server.unwrap_or(own);
    if !is_quiet && query.translated_text() != typed {
        terminal::note(&format!("searching for: {}", query.translated_text().trim()));
    }
    Ok(query)
}

/// Only the server knows the keys that the labels of LogQL stand for. If it fails, the command's
/// own request reports that.
fn translated_by(server: &ServerArguments, typed: &str) -> Option<Query> {
    let (client, parameters) = (Client::new(server).ok()?, [("q", typed.to_owned())]);
    let described: QueryDescription = client.get("/api/v1/query", &parameters).ok()??;
    Query::parse(&described.translated?).ok()
}
