//! Makes one query of the arguments and flags of `needle grep`, and asks whether it names an id.

use anyhow::bail;
use needle_query::{Query, certain_ids, regex_text};
use needle_storage::predicate::Predicate;

use super::super::typed_query::parse_typed;
use super::GrepCommand;
use crate::cli::arguments::parse_query;
use crate::cli::client::Client;
use crate::cli::response_reader::QueryDescription;

/// `-v` inverts the query and `-e`. `--service` and `--level` choose the records that are searched,
/// as the names of files do for grep; only without a query does `-v` invert them.
pub(super) fn whole(command: &GrepCommand) -> anyhow::Result<String> {
    let server = (!command.stdin).then_some(&command.server);
    if command.expressions.is_empty() && !command.invert_match {
        return command.selection.query(&command.query, server, command.output.quiet);
    }
    let typed =
        parse_typed(&Query::text_of_arguments(&command.query), server, command.output.quiet)?;
    let case = if command.ignore_case { "(?i)" } else { "" };
    let expressions = command.expressions.iter().map(|one| regex_text(&format!("{case}{one}")));
    let expressions = expressions.collect::<Vec<_>>().join(" OR ");
    let searched = parse_query(&typed.text_with(&[expressions]))?;
    let selection = command.selection.conditions();
    let text = searched.translated_text();
    let has_only_steps =
        Query::pipe_position(text).is_some_and(|pipe| matches!(text[..pipe].trim(), "" | "*"));
    Ok(match searched.filter() {
        _ if !command.invert_match => searched.text_with(&selection),
        _ if has_only_steps => {
            bail!("-v inverts the query before its pipe, and there is none: write `| where -(...)`")
        }
        Predicate::All => parse_query(&searched.text_with(&selection))?.inverted_text(),
        _ => parse_query(&searched.inverted_text())?.text_with(&selection),
    })
}

/// The condition for the services that are searched. `None` if `-v` inverts `--service` itself.
pub(super) fn searched_services(command: &GrepCommand) -> Option<String> {
    let typed = Query::parse(&Query::text_of_arguments(&command.query));
    let matches_all = typed.is_ok_and(|query| matches!(query.filter(), Predicate::All));
    let is_inverted = command.invert_match && command.expressions.is_empty() && matches_all;
    command.selection.service_condition().filter(|_| !is_inverted)
}

/// Whether a query asks for an id. The server's id index knows ids of any form. A released server
/// has no route for this, and if the server fails, the search reports it.
pub(super) fn asks_for_id(client: &Client, query: &str) -> bool {
    let described = || client.get::<QueryDescription>("/api/v1/query", &[("q", query.to_owned())]);
    !certain_ids(query).is_empty()
        || described().ok().flatten().is_some_and(|described| !described.ids.is_empty())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        grep: GrepCommand,
    }

    #[test]
    fn arguments_and_flags_become_one_query() {
        for (arguments, query) in [
            (&["a OR b"][..], "a OR b"),
            (&["-ie", "x+"], "/(?i)x+/"),
            (&["a OR b", "-e", "x", "-e", "y"], "(a OR b) (/x/ OR /y/)"),
            (&["-v", "-e", "GET /api"], "NOT (/GET \\/api/)"),
            (&["-e", "a\\/b\\\\/"], "/a\\/b\\\\\\//"),
            (&["-v", "a OR b | count()", "--service", "w"], "NOT ((a OR b)) service:w | count()"),
            (&["-v", "--service", "w", "--service", "x y"], "NOT ((service:w OR service:\"x y\"))"),
            (
                &["a OR b | patterns", "-e", "x", "--level", "warn"],
                "(a OR b) /x/ level>=warn | patterns",
            ),
        ] {
            let command = Arguments::parse_from([&["needle"], arguments].concat()).grep;
            assert_eq!(whole(&command).unwrap(), query);
        }
        let nothing_to_invert = Arguments::parse_from(["needle", "-v", "| where a"]).grep;
        assert!(whole(&nothing_to_invert).unwrap_err().to_string().contains("| where -("));
    }
}
