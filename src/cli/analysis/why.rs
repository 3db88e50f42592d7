//! `needle why`: prints the root causes of incidents.

use anstyle::Style;
use anyhow::Context as _;
use clap::Args;
use jiff::ZonedDateTime;
use needle_api::time::Rfc3339Time;
use needle_api::{Cause, CauseField, Evidence, WhyAnswer, name_of};

use crate::cli::arguments::time::parse_time;
use crate::cli::arguments::{QuestionArguments, RANGE_DEFAULT, SelectionArguments};
use crate::cli::client::Client;
use crate::cli::files;
use crate::cli::output::details::{clock, labelled, wrap_columns};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{commas, plural, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

/// Name the root cause of each incident, with the evidence
///
/// It compares the requests of a time range, by default the last hour, with a time without the
/// incident. The exit code is 0 if there is a cause, and 1 if there is none.
#[derive(Debug, Args)]
#[command(after_long_help = "Examples:
  needle why
  needle why env:production --since 15m
  needle why --since 15m --baseline-since 3h --baseline-until 2h --json")]
pub(crate) struct WhyCommand {
    /// Query that selects the requests: those with a matching record.
    query: Vec<String>,
    #[command(flatten)]
    selection: SelectionArguments,
    /// Start of a time without the incident [default: the server looks for one].
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    baseline_since: Option<String>,
    /// End of that time [default: the start of the time range].
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    baseline_until: Option<String>,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

/// Runs the command.
pub(crate) fn run(command: &WhyCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let query = command.selection.query(&command.query, Some(server), output.quiet)?;
    let client = Client::new(server)?;
    let mut parameters = files::closed_range_of_activity(time, &now, RANGE_DEFAULT)?.parameters();
    parameters.push(("q", query));
    for (name, flag, text) in [
        ("baseline_start", "--baseline-since", &command.baseline_since),
        ("baseline_end", "--baseline-until", &command.baseline_until),
    ] {
        let time = text.as_deref().map(|text| parse_time(text, &now).context(flag)).transpose()?;
        parameters.extend(time.map(|time| (name, time.to_string())));
    }
    let answer: Received<WhyAnswer> = client.ask_allowing_part("/api/v1/why", &parameters)?;
    let print = |causes: &[Parsed<'_, Cause>], paint: TextStyler| {
        let all = causes.iter().map(|(_, cause)| lines(cause, &now, paint, wrap_columns()));
        all.collect::<Vec<_>>().join(&String::new())
    };
    rows::print(output, &rows::parse::<Cause>(&answer.rows)?, print)?;
    if answer.causes.is_empty() {
        output.note(&shown(&answer.summary));
    }
    if time.is_empty() && files::named().is_none() {
        output.note("looked at the last hour (--since changes that)");
    }
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.causes.is_empty(), &answer.completeness, *allow_partial))
}

impl Row for Cause {
    const COLUMNS: &'static [&'static str] = &[
        "service",
        "operation",
        "kind",
        "confidence",
        "began",
        "ended",
        "requests",
        "summary",
        "query",
    ];

    fn name(&self) -> String {
        self.service.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![
            self.service.clone(),
            self.operation.clone().unwrap_or_default(),
            name_of(self.kind),
            self.confidence.to_string(),
            Rfc3339Time(self.began).to_string(),
            self.ended.map(|time| Rfc3339Time(time).to_string()).unwrap_or_default(),
            self.requests.to_string(),
            self.summary.clone(),
            self.query.clone(),
        ]]
    }
}

/// The lines of a cause. A terminal of so many `columns` gets long lines wrapped.
fn lines(
    cause: &Cause,
    now: &ZonedDateTime,
    paint: TextStyler,
    columns: Option<usize>,
) -> Vec<String> {
    let when = match cause.ended {
        Some(ended) => format!("from {} to {}", clock(cause.began, now), clock(ended, now)),
        None => format!("since {}", clock(cause.began, now)),
    };
    let service = paint.on(Style::new().bold(), &shown(&cause.title()));
    let hurt = match cause.requests {
        0 => String::new(),
        count => {
            let about = if cause.is_estimate { "about " } else { "" };
            format!(", {about}{}", plural(count, if cause.has_ids { "request" } else { "log" }))
        }
    };
    let mut lines = vec![format!("{service}  {}  {when}{hurt}", name_of(cause.kind))];
    lines.extend(labelled(details(cause), paint, columns));
    lines
}

fn details(cause: &Cause) -> Vec<(&'static str, String)> {
    let mut details = vec![("root cause", cause.summary.clone())];
    details.extend(cause.culprit.statement.clone().map(|it| ("statement", it)));
    details.push(("confidence", format!("{:.0} %", 100.0 * cause.confidence)));
    let alternatives = cause.alternative.iter();
    details.extend(alternatives.map(|it| ("or", format!("{}. {}", it.culprit.name, it.summary))));
    let affected = Vec::from_iter(cause.affected.iter().map(|it| it.service.as_str()));
    details.push(("affected", affected.join(", ")));
    details.extend(cause.fields.iter().map(|CauseField { field, value, share, usual_share }| {
        let [share, usual] = [share, usual_share].map(|it| commas((it * 100.0).round() as u64));
        ("goes with", format!("{field}={value} in {share} %, in others {usual} %"))
    }));
    let journeys = cause.evidence.first().map(|first| first.journeys.join(" "));
    details.push(("journeys", journeys.unwrap_or_default()));
    for (at, evidence) in cause.evidence.iter().enumerate() {
        if at > 0 || !cause.summary.contains(&evidence.summary) {
            details.push((if at > 0 { "also" } else { "evidence" }, evidence.summary.clone()));
        }
        details.push(("query", evidence.query.clone()));
        details.extend(found(evidence).map(|found| ("finds", found)));
    }
    details
}

/// What the query of a piece of evidence finds.
fn found(evidence: &Evidence) -> Option<String> {
    let records = plural(evidence.count?, "record");
    Some(match evidence.requests.filter(|_| evidence.requests != evidence.count) {
        Some(requests) => format!("{records} in {}", plural(requests, "request")),
        None => records,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_wrapped_and_shows_control_characters() {
        let cause: Cause = serde_json::from_str(
            r#"{"service":"pay\u001bment","operation":null,"kind":"errors","confidence":0.9,
                "culprit":{"kind":"service","name":"pay\u001bment"},
                "summary":"payment fails in 40 % of its requests (usually 0 %).","requests":1200,
                "began":"2026-11-19T22:59:00Z","ended":"2026-11-20T08:10:00Z","query":"status:error",
                "has_ids":true,"id":"1","score":1,"baseline_start":null,"baseline_end":null,"failed_requests":0,
                "lost_ns":0,"is_estimate":false,"trend":[],
                "affected":[{"service":"web","requests":9},{"service":"shop","requests":3}],
                "fields":[{"field":"pod","value":"b","share":1.0,"usual_share":0.25}],
                "evidence":[{"summary":"payment fails","journeys":["r-1","r-2"],"query":"status:error"},
                  {"summary":"slow","journeys":[],"query":"duration>=2s","count":9,"requests":3}]}"#,
        )
        .unwrap();
        let now = "2026-11-20T09:30:00+01:00[+01:00]".parse().unwrap();
        insta::assert_snapshot!(lines(&cause, &now, TextStyler::default(), Some(50)).join("\n"), @r"
        pay\x1bment  errors  from 2026-11-19 23:59:00 to 09:10:00, 1,200 requests
          root cause payment fails in 40 % of its requests
                     (usually 0 %).
          confidence 90 %
          affected   web, shop
          goes with  pod=b in 100 %, in others 25 %
          journeys   r-1 r-2
          query      status:error
          also       slow
          query      duration>=2s
          finds      9 records in 3 requests
        ");
    }
}
