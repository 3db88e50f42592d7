//! `needle patterns`: groups log messages by their common text.

use anyhow::Context;
use clap::Args;
use needle_api::time::Rfc3339Time;
use needle_api::{NamedCount, Pattern, PatternsAnswer};

use crate::cli::arguments::time;
use crate::cli::arguments::{OutputArguments, QuestionArguments, SelectionArguments};
use crate::cli::client::{Client, Parameters};
use crate::cli::files;
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

/// List the patterns of log messages, with counts over time
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle patterns level:error --since 1h
  needle patterns service:payments --new 15m
  needle grep 'service:payments | patterns'")]
pub(crate) struct PatternsCommand {
    /// Query that selects the logs [default: all].
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Only patterns first seen after this time: 15m, "yesterday 14:00".
    #[arg(long, value_name = "TIME")]
    new: Option<String>,
    /// Show the N most frequent patterns.
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

/// Runs the command.
pub(crate) fn run(command: &PatternsCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let client = Client::new(server)?;
    let mut parameters = files::range_of_rates(time, &now)?.parameters();
    let new = command
        .new
        .as_deref()
        .map(|text| time::parse_time(text, &now).context("--new"))
        .transpose()?;
    parameters.extend(new.map(|time| ("since", time.to_string())));
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    parameters.push(("q", command.selection.query(&command.query, Some(server), output.quiet)?));
    print(&client, &parameters, output, *allow_partial)
}

/// Requests patterns and prints them.
pub(crate) fn print(
    client: &Client,
    parameters: &Parameters,
    arguments: &OutputArguments,
    allow_partial: bool,
) -> anyhow::Result<ExitStatus> {
    let answer: Received<PatternsAnswer> =
        client.ask_allowing_part("/api/v1/patterns", parameters)?;
    let mut found = rows::parse::<Pattern>(&answer.rows)?;
    if answer.new_total.is_some() {
        found.retain(|(_, pattern)| pattern.is_new);
    }
    let total = answer.new_total.unwrap_or(answer.total);
    rows::print(arguments, &found, table)?;
    let left = total.saturating_sub(found.len()) as u64;
    if left > 0 {
        arguments.note(&format!("{} more patterns (--limit shows more)", commas(left)));
    }
    if answer.beyond > 0 {
        let beyond = commas(answer.beyond);
        arguments.note(&format!(
            "{beyond} records are left out because there are too many \
            different messages: narrow the query"
        ));
    }
    arguments.notes(&answer.notes.texts());
    Ok(verdict(!found.is_empty(), &answer.completeness, allow_partial))
}

impl Row for Pattern {
    const COLUMNS: &'static [&'static str] =
        &["pattern", "count", "first", "last", "new", "services", "levels"];

    fn name(&self) -> String {
        self.pattern.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let named = |counts: &[NamedCount]| {
            let counts = counts.iter().map(|one| format!("{}:{}", one.name, one.count));
            counts.collect::<Vec<_>>().join(" ")
        };
        vec![vec![
            self.pattern.clone(),
            self.count.to_string(),
            Rfc3339Time(self.first).to_string(),
            Rfc3339Time(self.last).to_string(),
            self.is_new.to_string(),
            named(&self.services),
            named(&self.levels),
        ]]
    }
}

/// An aligned table: count, counts over time, worst level, services, pattern.
fn table(patterns: &[Parsed<'_, Pattern>], paint: TextStyler) -> Vec<String> {
    const LEVEL: usize = 2;
    let header = ["COUNT", "OVER TIME", "LEVEL", "SERVICE", "PATTERN"].map(str::to_owned);
    let rows: Vec<[String; 5]> =
        std::iter::once(header).chain(patterns.iter().map(|(_, pattern)| cells(pattern))).collect();
    let mut rows = rows::aligned(&rows, |at| at == 0);
    for (row, (_, pattern)) in rows.iter_mut().skip(1).zip(patterns) {
        if is_error(pattern) {
            row[LEVEL] = paint.on(HIT, &row[LEVEL]);
        }
    }
    rows.iter().map(|row| rows::joined(row)).collect()
}

fn is_error(pattern: &Pattern) -> bool {
    pattern.levels.last().is_some_and(|worst| matches!(worst.name.as_str(), "error" | "fatal"))
}

fn cells(pattern: &Pattern) -> [String; 5] {
    let level = pattern.levels.last().map_or("-".to_owned(), |worst| match worst.count {
        // `1 error` of 10 records, so that the others are not taken for errors.
        count if count < pattern.count => format!("{} {}", commas(count), shown(&worst.name)),
        _ => shown(&worst.name),
    });
    let service = pattern.services.first().map_or_else(String::new, |most| shown(&most.name));
    let more = pattern.services.len().saturating_sub(1);
    let service = if more > 0 { format!("{service} +{more}") } else { service };
    [commas(pattern.count), sparkline(&pattern.buckets), level, service, shown(&pattern.pattern)]
}

/// A bar for each bucket, the highest for the largest.
pub(super) fn sparkline(counts: &[u64]) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let most = counts.iter().copied().max().unwrap_or(0).max(1);
    let bar = |count: u64| match count {
        0 => ' ',
        _ => BARS[(u128::from(count - 1) * BARS.len() as u128 / u128::from(most)) as usize],
    };
    counts.iter().map(|count| bar(*count)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;
    use crate::cli::arguments::Format;

    #[test]
    fn patterns_in_every_format() {
        let rows: Vec<Box<RawValue>> = serde_json::from_str(
            r#"[{"pattern":"user <*> logged in from <ip>","count":4811,"first":"2026-11-20T14:00:00.000000000Z","last":"2026-11-20T15:00:00.000000000Z",
                 "new":false,"services":[{"name":"web","count":4000},{"name":"cart","count":811}],
                 "levels":[{"name":"info","count":4811}],"buckets":[0,1,2400,2410],"samples":[]},
                {"pattern":"\u001b[31mfell","count":7,"first":"2026-11-20T15:00:00Z","last":"2026-11-20T15:00:00Z","new":true,"services":[{"name":"db","count":7}],"levels":[{"name":"error","count":7}],"buckets":[0,0,0,7],"samples":[]}]"#,
        )
        .unwrap();
        let found = rows::parse::<Pattern>(&rows).unwrap();
        let text = |format| rows::lines(&found, &[], format, true).unwrap().join("\n");
        insta::assert_snapshot!(table(&found, TextStyler::default()).join("\n"), @r#"
        COUNT  OVER TIME  LEVEL  SERVICE  PATTERN
        4,811   ▁██       info   web +1   user <*> logged in from <ip>
            7     ▇       error  db       \x1b[31mfell
        "#);
        insta::assert_snapshot!(text(Format::Csv), @r#"
        pattern,count,first,last,new,services,levels
        user <*> logged in from <ip>,4811,2026-11-20T14:00:00.000000000Z,2026-11-20T15:00:00.000000000Z,false,web:4000 cart:811,info:4811
        \x1b[31mfell,7,2026-11-20T15:00:00.000000000Z,2026-11-20T15:00:00.000000000Z,true,db:7,error:7
        "#);
        insta::assert_snapshot!(text(Format::Logfmt), @r#"
        pattern="user <*> logged in from <ip>" count=4811 first=2026-11-20T14:00:00.000000000Z last=2026-11-20T15:00:00.000000000Z new=false services="web:4000 cart:811" levels=info:4811
        pattern="\x1b[31mfell" count=7 first=2026-11-20T15:00:00.000000000Z last=2026-11-20T15:00:00.000000000Z new=true services=db:7 levels=error:7
        "#);
        assert_eq!(text(Format::Raw), "user <*> logged in from <ip>\n\\x1b[31mfell");
    }
}
