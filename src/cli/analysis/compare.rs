//! `needle compare`: finds field values that set matching records apart.

use clap::Args;
use needle_api::{CompareAnswer, FieldDifference, ValueDifference};

use crate::cli::arguments::{QuestionArguments, SelectionArguments, TimeRange};
use crate::cli::client::{Client, Search};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{commas, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;

/// Show which field values set the matching records apart
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle compare status:error --since 1h
  needle compare 'duration>2s' --baseline 'name:\"GET /cart\"'
  needle compare version:1.8.0 --baseline version:1.7.4 --json")]
pub(crate) struct CompareCommand {
    /// Query that selects the records.
    #[arg(required = true)]
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Query for the records to compare with [default: all others of the same kind].
    #[arg(long, value_name = "QUERY")]
    baseline: Option<String>,
    /// Maximum number of fields, most different first.
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

/// Values of a field in the table.
const VALUES_SHOWN: usize = 3;

/// Runs the command.
pub(crate) fn run(command: &CompareCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let range = time.range(&now)?;
    let query = command.selection.query(&command.query, Some(server), output.quiet)?;
    let client = Client::new(server)?;
    let baseline = match &command.baseline {
        Some(baseline) => Some(command.selection.query(
            std::slice::from_ref(baseline),
            Some(server),
            output.quiet,
        )?),
        None => others_of_kind(&client, &query, range)?,
    };
    let mut parameters = range.parameters();
    parameters.push(("q", query));
    parameters.extend(baseline.map(|query| ("baseline", query)));
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    let answer: Received<CompareAnswer> =
        client.ask_allowing_part("/api/v1/compare", &parameters)?;
    rows::print(output, &rows::parse::<FieldDifference>(&answer.rows)?, |rows, _| table(rows))?;
    notes(command, &answer);
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.fields.is_empty(), &answer.completeness, *allow_partial))
}

/// If a query selects only logs, the other logs, and the same for spans: otherwise the fields that
/// only the other kind has would be the largest differences.
fn others_of_kind(
    client: &Client,
    query: &str,
    range: TimeRange,
) -> anyhow::Result<Option<String>> {
    // The server explains why it cannot compare everything. It also finds the others of a query
    // with steps, which no query can name.
    if matches!(query.trim(), "" | "*") || needle_query::Query::pipe_position(query).is_some() {
        return Ok(None);
    }
    let count = |kind: &str| {
        let query = format!("({query}) kind:{kind}");
        client.count(&Search { query, range, newest_first: false }).map(|found| found.count)
    };
    let (logs, spans) = (count("log")?, count("span")?);
    Ok(match (logs, spans) {
        (0, 0) => None,
        (_, 0) => Some(format!("kind:log NOT ({query})")),
        (0, _) => Some(format!("kind:span NOT ({query})")),
        _ => None,
    })
}

fn notes(command: &CompareCommand, answer: &CompareAnswer) {
    let output = &command.question.output;
    let (selected, baseline) = (commas(answer.selected_total), commas(answer.baseline_total));
    output.note(&format!("{selected} records compared with {baseline}"));
    let left = answer.total.saturating_sub(answer.fields.len()) as u64;
    if left > 0 {
        output.note(&format!("{} more fields differ (--limit shows more)", commas(left)));
    }
    let mut skipped = answer.skipped.as_slice();
    while let Some(first) = skipped.first() {
        let (same, rest) =
            skipped.split_at(skipped.partition_point(|one| one.reason <= first.reason));
        let names: Vec<String> = same.iter().map(|one| shown(&one.field)).collect();
        output.note(&format!("left out: {} ({})", names.join(", "), shown(&first.reason)));
        skipped = rest;
    }
    if answer.more {
        output.note("not all fields were compared: narrow the queries");
    }
}

impl Row for FieldDifference {
    const COLUMNS: &'static [&'static str] =
        &["field", "value", "selected", "selected_total", "baseline", "baseline_total", "score"];

    fn name(&self) -> String {
        self.field.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        let row = |value: &ValueDifference| {
            vec![
                self.field.clone(),
                value.value.clone().unwrap_or_default(),
                value.selected.to_string(),
                value.selected_total.to_string(),
                value.baseline.to_string(),
                value.baseline_total.to_string(),
                value.score.to_string(),
            ]
        };
        self.values.iter().map(row).collect()
    }
}

/// The values of each field that differ most, their shares, and how many records these are.
fn table(fields: &[Parsed<'_, FieldDifference>]) -> Vec<String> {
    let cells = |field: &FieldDifference| {
        let values = field.values.iter().take(VALUES_SHOWN).filter(|value| value.score != 0.0);
        let row = |(at, value): (usize, &ValueDifference)| {
            // What the selected records have is easier to read than what they lack less often.
            let (name, selected, baseline) = match &value.value {
                Some(text) => (shown(text), value.selected, value.baseline),
                None if value.score < 0.0 => (
                    "(present)".to_owned(),
                    value.selected_total.saturating_sub(value.selected),
                    value.baseline_total.saturating_sub(value.baseline),
                ),
                None => ("(absent)".to_owned(), value.selected, value.baseline),
            };
            [
                if at == 0 { shown(&field.field) } else { String::new() },
                name,
                percent(selected, value.selected_total),
                commas(selected),
                percent(baseline, value.baseline_total),
                commas(baseline),
            ]
        };
        values.enumerate().map(row).collect::<Vec<_>>()
    };
    let header = ["FIELD", "VALUE", "SELECTED", "", "BASELINE", ""];
    rows::table(&header, fields.iter().flat_map(|(_, field)| cells(field)), 2)
}

fn percent(part: u64, whole: u64) -> String {
    if whole == 0 { "-".to_owned() } else { format!("{:.1}%", part as f64 * 100.0 / whole as f64) }
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;
    use crate::cli::arguments::Format;

    #[test]
    fn differences_in_every_format() {
        let fields: Vec<Box<RawValue>> = serde_json::from_str(
            r#"[{"field":"zone","score":0.7,"is_outcome":false,"values":[
                  {"value":"eu-\u001b[1ma","selected":85,"selected_total":90,"baseline":20,"baseline_total":3000,"score":0.7},
                  {"value":null,"selected":0,"selected_total":90,"baseline":1000,"baseline_total":4000,"score":-0.2},
                  {"value":"b","selected":5,"selected_total":90,"baseline":0,"baseline_total":0,"score":0.0}]},
                {"field":"pod","score":0.1,"is_outcome":false,"values":[{"value":"c","selected":1,"selected_total":9,"baseline":0,"baseline_total":9,"score":0.1}]}]"#,
        )
        .unwrap();
        let fields = rows::parse::<FieldDifference>(&fields).unwrap();
        let text = |format| rows::lines(&fields, &[], format, true).unwrap().join("\n");
        insta::assert_snapshot!(table(&fields).join("\n"), @r"
        FIELD  VALUE        SELECTED      BASELINE
        zone   eu-\x1b[1ma     94.4%  85      0.7%     20
               (present)      100.0%  90     75.0%  3,000
        pod    c               11.1%   1      0.0%      0
        ");
        insta::assert_snapshot!(text(Format::Csv), @r"
        field,value,selected,selected_total,baseline,baseline_total,score
        zone,eu-\x1b[1ma,85,90,20,3000,0.7
        zone,,0,90,1000,4000,-0.2
        zone,b,5,90,0,0,0
        pod,c,1,9,0,9,0.1
        ");
        assert!(text(Format::Logfmt).starts_with(r"field=zone value="));
        assert_eq!(text(Format::Raw), "zone\npod");
        assert_eq!(
            text(Format::Json).lines().next().map(|line| line.starts_with(r#"{"field":"zone""#)),
            Some(true)
        );
    }
}
