//! Explains an empty result, and notes what was left out of a search.

use std::io::IsTerminal;
use std::path::Path;

use jiff::Timestamp;
use needle_api::FieldValuesAnswer;
use needle_query::{Query, certain_ids, quoted_text};
use needle_storage::predicate::{Comparison, Field, FieldTest, Predicate};

use super::GrepCommand;
use crate::cli::arguments::TimeRange;
use crate::cli::client::{Client, Search};
use crate::cli::output::{nearest, shown};
use crate::cli::response_reader::{Received, Record};

/// Words of a query that are counted one by one.
const COUNTED_WORDS_MAX: usize = 8;
/// The most frequent services, among which a similar name is looked for.
const SERVICES_COMPARED_MAX: usize = 1_000;

/// Notes that belong to a search, after its result is printed.
/// `notes` are those of the answer, which are printed already.
pub(super) fn print(
    command: &GrepCommand,
    client: &Client,
    search: &Search,
    is_empty: bool,
    notes: &[String],
) {
    if command.output.quiet {
        return;
    }
    // An explanation is a courtesy: if a further request fails, the result still stands.
    let reasons = if is_empty {
        explain_nothing(command, client, search, notes).unwrap_or_default()
    } else {
        Vec::new()
    };
    if reasons.is_empty() {
        print_searched_time(command);
    }
    reasons.iter().for_each(|reason| command.output.note(reason));
    print_unread_input(command);
}

/// Says that only the last hour was searched, if no time was given.
pub(super) fn print_searched_time(command: &GrepCommand) {
    if command.searches_last_hour() {
        command.output.note(
            "searched the last hour; --since 1d goes further back, an id searches everything",
        );
    }
}

/// Says that stdin was not read, if it is a pipe with data in it.
pub(super) fn print_unread_input(command: &GrepCommand) {
    let stdin = std::io::stdin();
    let is_pipe = rustix::fs::fstat(&stdin)
        .is_ok_and(|stat| rustix::fs::FileType::from_raw_mode(stat.st_mode).is_fifo());
    if is_pipe && rustix::io::ioctl_fionread(&stdin).is_ok_and(|bytes| bytes > 0) {
        command.output.note("stdin is a pipe, but the server was searched: did you mean --stdin?");
    }
}

fn explain_nothing(
    command: &GrepCommand,
    client: &Client,
    search: &Search,
    notes: &[String],
) -> anyhow::Result<Vec<String>> {
    let mut reasons = Vec::from_iter(named_file(&command.query));
    let mut offer = None;
    if search.range != TimeRange::default() {
        let anytime = Anytime::search(client, &search.query)?;
        if let Some(record) = anytime.newest {
            reasons.push(newest_elsewhere(command, record.timestamp));
            return Ok(reasons);
        }
        offer = anytime.offer;
    }
    if let Some(position) = Query::pipe_position(&search.query) {
        let filter = Search { query: search.query[..position].to_owned(), ..search.clone() };
        if client.search(&filter, Some(1)).next().transpose()?.is_some() {
            reasons.push(
                "records match the text before the first |, but none passes the steps".to_owned(),
            );
            return Ok(reasons);
        }
    }
    let mut causes = unknown_services(client, &search.query)?;
    causes.extend(begun_ids(client, &search.query));
    if !causes.is_empty() {
        return Ok([reasons, causes].concat());
    }
    // The notes of the answer are printed already.
    if notes.iter().any(|note| is_offer(note)) {
        return Ok(reasons);
    }
    if offer.is_some() {
        return Ok(reasons.into_iter().chain(offer).collect());
    }
    let words = words(&search.query);
    let mut missing = Vec::new();
    for word in words.iter().take(COUNTED_WORDS_MAX).filter(|_| words.len() > 1) {
        let query = quoted_text(word);
        if client.count(&Search { query: query.clone(), ..Search::default() })?.count == 0 {
            match Anytime::search(client, &query)?.offer {
                Some(offer) => reasons.push(offer),
                None => missing.push(query),
            }
        }
    }
    if !missing.is_empty() {
        reasons.push(format!("no record contains {}", missing.join(" or ")));
    } else if words.len() > 1 {
        reasons.push(format!("no record contains all of these words: try {}", words.join(" OR ")));
    } else if search.range != TimeRange::default() {
        reasons.push("no record matches, at any time".to_owned());
    }
    Ok(reasons)
}

/// The answer to a query without a time range.
struct Anytime {
    newest: Option<Record>,
    offer: Option<String>,
}

impl Anytime {
    fn search(client: &Client, query: &str) -> anyhow::Result<Anytime> {
        let search = Search { query: query.to_owned(), newest_first: true, ..Search::default() };
        let mut pages = client.search(&search, Some(1));
        let newest = pages.next().transpose()?;
        Ok(Anytime {
            newest: newest.map(|raw| serde_json::from_str(raw.get())).transpose()?,
            offer: pages.notes.iter().find(|note| is_offer(note)).map(|note| shown(note)),
        })
    }
}

/// Whether a note of the server offers another query for the words of this one.
fn is_offer(note: &str) -> bool {
    note.starts_with("words ")
}

/// Names the services of a query that no record has, each with a similar one.
fn unknown_services(client: &Client, query: &str) -> anyhow::Result<Vec<String>> {
    let mut unknown = Vec::new();
    for name in services(Query::parse(query)?.filter()).into_iter().take(COUNTED_WORDS_MAX) {
        let query = format!("service:{}", quoted_text(name));
        if client.count(&Search { query, ..Search::default() })?.count == 0 {
            unknown.push(name.to_owned());
        }
    }
    if unknown.is_empty() {
        return Ok(unknown);
    }
    let limit = [("limit", SERVICES_COMPARED_MAX.to_string())];
    let known: Received<FieldValuesAnswer> =
        client.ask_allowing_part("/api/v1/fields/service/values", &limit)?;
    let note = |name: &String| match nearest(name, known.values.iter().map(|it| it.value.as_str()))
    {
        Some(meant) => format!("no record has the service {name}; did you mean {}?", shown(meant)),
        None => format!("no record has the service {name}: needle services lists them"),
    };
    Ok(unknown.iter().map(note).collect())
}

/// The services that a filter asks for by their whole name.
fn services(filter: &Predicate) -> Vec<&str> {
    match filter {
        Predicate::And(inner) | Predicate::Or(inner) => inner.iter().flat_map(services).collect(),
        Predicate::Field {
            field: Field::Service,
            test: FieldTest::Compare(Comparison::Equal, name),
        } => vec![&name.text],
        _ => Vec::new(),
    }
}

/// Names the ids that begin with an id of the query, or with its first word that has a digit.
fn begun_ids(client: &Client, query: &str) -> Vec<String> {
    let is_part = |word: &&str| {
        word.contains(|c: char| c.is_ascii_digit())
            && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.…".contains(c))
    };
    let word = || query.split_whitespace().find(is_part).map(str::to_owned);
    let Some(prefix) = certain_ids(query).into_iter().next().or_else(word) else {
        return Vec::new();
    };
    let ids = client.ids_with_prefix(&prefix).unwrap_or_default();
    // A whole id is not the reason why the other conditions find nothing.
    let longer = ids.iter().filter(|id| id.replace('-', "").len() > prefix.replace('-', "").len());
    longer
        .map(|id| format!("{prefix} is the beginning of an id: needle grep id:{}", shown(id)))
        .collect()
}

/// Says so if `--stdin` would wait for the keyboard, and refuses a file in the place of a word.
pub(super) fn before_reading_stdin(command: &GrepCommand) -> anyhow::Result<()> {
    let is_keyboard = std::io::stdin().is_terminal();
    match named_file(&command.query) {
        Some(hint) if is_keyboard => anyhow::bail!(hint),
        Some(hint) => command.output.note(&hint),
        None if is_keyboard => command.output.note("reading lines from the terminal; Ctrl-D ends"),
        None => {}
    }
    Ok(())
}

fn newest_elsewhere(command: &GrepCommand, newest: Timestamp) -> String {
    let zone = &command.output.timezone;
    let minute = newest.to_zoned(zone.clone()).strftime("%Y-%m-%dT%H:%M").to_string();
    let place = if command.searches_last_hour() {
        "nothing found in the last hour"
    } else {
        "nothing found in this time range"
    };
    format!("{place}; the newest match is from {minute}: add --since {minute}")
}

/// A hint if one of the words is the name of a file.
fn named_file(words: &[String]) -> Option<String> {
    let file = words.iter().find(|word| word.contains(['.', '/']) && Path::new(word).is_file())?;
    let rest: Vec<&str> = words.iter().filter(|word| *word != file).map(String::as_str).collect();
    let rest = if rest.is_empty() { "WORD".to_owned() } else { rest.join(" ") };
    Some(format!("{file} is a file: to search it, type needle grep --stdin {rest} < {file}"))
}

/// The plain words of a query; none if it has anything else, because then the words alone do not
/// explain the result.
fn words(query: &str) -> Vec<&str> {
    let selection = &query[..Query::pipe_position(query).unwrap_or(query.len())];
    let words: Vec<&str> = selection.split_whitespace().collect();
    let is_word = |word: &&str| word.chars().all(char::is_alphanumeric);
    let is_operator = |word: &&str| matches!(*word, "AND" | "OR" | "NOT");
    if words.iter().all(is_word) && !words.iter().any(is_operator) { words } else { Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_words_are_counted_one_by_one() {
        assert_eq!(words("my card was declined"), ["my", "card", "was", "declined"]);
        for query in ["card OR x", "service:a b", "\"a b\"", "a -b"] {
            assert_eq!(words(query), Vec::<&str>::new(), "{query}");
        }
    }

    #[test]
    fn a_file_among_the_words_is_named() {
        let words =
            |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        let hint = named_file(&words(&["declined", "./Cargo.toml"])).unwrap();
        assert!(hint.ends_with("needle grep --stdin declined < ./Cargo.toml"), "{hint}");
        assert_eq!(named_file(&words(&["declined", "no.such.file", "src"])), None);
    }
}
