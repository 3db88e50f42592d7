//! `needle fields`: which fields records have, and the values of one.

use clap::Args;
use needle_api::{FieldSummary, FieldValue, FieldValuesAnswer, FieldsAnswer, name_of};

use crate::cli::arguments::QuestionArguments;
use crate::cli::client::{Client, Parameters, path_segment};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{commas, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;

/// List fields, or the most frequent values of one, with counts
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle fields
  needle fields http.route --since 1h
  needle fields service --query level:error --json")]
pub(crate) struct FieldsCommand {
    /// Field whose values to list: service, level, http.route.
    name: Option<String>,
    /// Query that selects the records [default: all].
    #[arg(long, value_name = "QUERY")]
    query: Option<String>,
    /// Only values with this beginning.
    #[arg(long, value_name = "TEXT", requires = "name")]
    prefix: Option<String>,
    /// Maximum number of values.
    #[arg(long, value_name = "N", requires = "name")]
    limit: Option<usize>,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

/// Runs the command.
pub(crate) fn run(command: &FieldsCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { time, output, server, .. } = &command.question;
    let now = output.now();
    let mut parameters = time.range(&now)?.parameters();
    parameters.extend(command.query.clone().map(|query| ("q", query)));
    let client = Client::new(server)?;
    match &command.name {
        None => list_fields(command, &client, &parameters),
        Some(name) => list_values(command, &client, name, parameters),
    }
}

fn list_fields(
    command: &FieldsCommand,
    client: &Client,
    parameters: &Parameters,
) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, output, .. } = &command.question;
    let answer: Received<FieldsAnswer> = client.ask_allowing_part("/api/v1/fields", parameters)?;
    rows::print(output, &rows::parse::<FieldSummary>(&answer.rows)?, |rows, _| table(rows))?;
    if answer.more {
        output.note("not all fields are listed: narrow them with --query or --since");
    }
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.fields.is_empty(), &answer.completeness, *allow_partial))
}

fn list_values(
    command: &FieldsCommand,
    client: &Client,
    name: &str,
    mut parameters: Parameters,
) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, output, .. } = &command.question;
    parameters.extend(command.prefix.clone().map(|prefix| ("prefix", prefix)));
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    let answer: Received<FieldValuesAnswer> = client
        .ask_allowing_part(&format!("/api/v1/fields/{}/values", path_segment(name)), &parameters)?;
    let values = rows::parse::<FieldValue>(&answer.rows)?;
    rows::print(output, &values, |rows, _| table(rows))?;
    if answer.other > 0 {
        output.note(&format!(
            "{} more records have other values (--limit shows more)",
            commas(answer.other)
        ));
    }
    if !answer.exact {
        output.note(
            "some values may be missing because there are too many: narrow them \
            with --query or --since",
        );
    }
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.values.is_empty(), &answer.completeness, *allow_partial))
}

impl Row for FieldSummary {
    const COLUMNS: &'static [&'static str] = &["name", "type", "place", "count"];

    fn name(&self) -> String {
        self.name.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let count = self.count.to_string();
        vec![vec![self.name.clone(), self.kind.clone(), name_of(self.place), count]]
    }
}

impl Row for FieldValue {
    const COLUMNS: &'static [&'static str] = &["value", "count"];

    fn name(&self) -> String {
        self.value.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![self.value.clone(), self.count.to_string()]]
    }
}

/// A table whose last column is a count.
fn table<R: Row>(rows: &[Parsed<'_, R>]) -> Vec<String> {
    let header: Vec<String> = R::COLUMNS.iter().map(|name| name.to_uppercase()).collect();
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    let count = header.len() - 1;
    let cell = |(at, text): (usize, &String)| match text.parse() {
        Ok(number) if at == count => commas(number),
        _ => shown(text),
    };
    let cells = rows
        .iter()
        .flat_map(|(_, row)| row.values())
        .map(|values| values.iter().enumerate().map(cell).collect::<Vec<_>>());
    rows::table(&header, cells, count)
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;
    use crate::cli::arguments::Format;

    #[test]
    fn fields_in_every_format() {
        let rows: Vec<Box<RawValue>> = serde_json::from_str(
            r#"[{"name":"service","type":"string","place":"record","count":48112,"types":[]},
                {"name":"a \u001b[31mb","type":"int","place":"attribute","count":7,"types":[]}]"#,
        )
        .unwrap();
        let rows = rows::parse::<FieldSummary>(&rows).unwrap();
        let text = |format| rows::lines(&rows, &[], format, true).unwrap().join("\n");
        insta::assert_snapshot!(table(&rows).join("\n"), @r"
        NAME         TYPE    PLACE       COUNT
        service      string  record     48,112
        a \x1b[31mb  int     attribute       7
        ");
        insta::assert_snapshot!(text(Format::Csv), @r"
        name,type,place,count
        service,string,record,48112
        a \x1b[31mb,int,attribute,7
        ");
        insta::assert_snapshot!(text(Format::Logfmt), @r#"
        name=service type=string place=record count=48112
        name="a \x1b[31mb" type=int place=attribute count=7
        "#);
        assert_eq!(
            rows::lines(&rows, &[], Format::Raw, false).unwrap(),
            ["service", "a \u{1b}[31mb"]
        );
        assert_eq!(text(Format::Json).lines().count(), 2, "as they came: {}", text(Format::Json));
    }
}
