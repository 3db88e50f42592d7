//! `needle services --calls`: prints the statements, routes and models that services call.

use needle_api::{CallSummary, CallsAnswer, TargetKind};

use super::{ServicesCommand, optional};
use crate::cli::arguments::QuestionArguments;
use crate::cli::arguments::time::human_duration;
use crate::cli::client::{Client, Parameters};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

const HEADER: [&str; 9] =
    ["SERVICE", "CALL", "TARGET", "", "TOTAL", "CALLS", "A REQUEST", "P95", "ERRORS"];
const NAMES: usize = 4;

/// Runs the command.
pub(super) fn run(
    command: &ServicesCommand,
    client: &Client,
    mut parameters: Parameters,
) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, output, .. } = &command.question;
    parameters.extend(command.target.clone().map(|target| ("target", target)));
    parameters.extend(command.limit.map(|limit| ("limit", limit.to_string())));
    let answer: Received<CallsAnswer> =
        client.ask_allowing_part("/api/v1/services/calls", &parameters)?;
    rows::print(output, &rows::parse::<CallSummary>(&answer.rows)?, table)?;
    for call in &answer.calls {
        if let Some(repeated) = &call.repeated {
            let (times, id) = (repeated.times, &repeated.trace_id);
            output.note(&shown(&format!(
                "{times} x {}: needle trace {id}{}",
                call.label,
                crate::cli::files::as_flags()
            )));
        }
    }
    if answer.calls.len() < answer.total {
        let listed = answer.calls.len();
        output.note(&format!("showing {listed} of {} (--limit shows more)", answer.total));
    }
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.calls.is_empty(), &answer.completeness, *allow_partial))
}

/// Calls with errors are red.
fn table(calls: &[Parsed<'_, CallSummary>], paint: TextStyler) -> Vec<String> {
    let is_twin = |one: &CallSummary, other: &CallSummary| {
        (&one.service, &one.label, &one.target) == (&other.service, &other.label, &other.target)
            && one.statement != other.statement
    };
    let has_twin = |call| calls.iter().any(|(_, other)| is_twin(call, other));
    let cells = calls.iter().map(|(_, call)| cells(call, has_twin(call)));
    let mut lines = rows::table(&HEADER, cells, NAMES);
    for (line, (_, call)) in lines.iter_mut().skip(1).zip(calls) {
        if call.errors > 0 {
            *line = paint.on(HIT, line);
        }
    }
    lines
}

/// `has_twin`: whether only its statement tells the call from another one.
fn cells(call: &CallSummary, has_twin: bool) -> [String; 9] {
    let statement = call.statement.as_deref().filter(|_| has_twin);
    let label = match statement {
        _ if call.label.is_empty() => "(others)".to_owned(),
        Some(statement) => format!("{} …{}", call.label, end_of(statement)),
        None => call.label.clone(),
    };
    let callee = call.callee.as_deref().filter(|_| call.target_kind != Some(TargetKind::Queue));
    [
        shown(&call.service),
        shown(&label),
        shown(callee.or(call.target.as_deref()).unwrap_or("-")),
        remark(call),
        human_duration(call.total_ns),
        commas(call.calls),
        call.calls_per_request.map_or("-".to_owned(), |calls| format!("{calls:.2}")),
        human_duration(call.p95_ns),
        commas(call.errors),
    ]
}

/// The end of a statement, where its conditions stand.
fn end_of(statement: &str) -> &str {
    const BYTES: usize = 32;
    &statement[statement.ceil_char_boundary(statement.len().saturating_sub(BYTES))..]
}

/// Notes on a call, in a few words.
fn remark(call: &CallSummary) -> String {
    let tokens = |count: Option<u64>, what| Some(format!("{} tokens {what}", commas(count?)));
    let remarks = [
        call.repeated.as_ref().map(|_| "N+1".to_owned()),
        call.is_background.then(|| "background".to_owned()),
        call.is_transport.then(|| "transport".to_owned()),
        tokens(call.input_tokens, "in"),
        tokens(call.output_tokens, "out"),
    ];
    Vec::from_iter(remarks.into_iter().flatten()).join(", ")
}

impl Row for CallSummary {
    const COLUMNS: &'static [&'static str] = &[
        "service",
        "label",
        "target",
        "callee",
        "statement",
        "calls",
        "errors",
        "total_ns",
        "p50_ns",
        "p95_ns",
        "calls_per_request",
        "repeated_times",
        "input_tokens",
        "output_tokens",
        "is_background",
        "is_transport",
        "query",
    ];

    fn name(&self) -> String {
        self.label.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![
            self.service.clone(),
            self.label.clone(),
            self.target.clone().unwrap_or_default(),
            self.callee.clone().unwrap_or_default(),
            self.statement.clone().unwrap_or_default(),
            self.calls.to_string(),
            self.errors.to_string(),
            self.total_ns.to_string(),
            self.p50_ns.to_string(),
            self.p95_ns.to_string(),
            optional(self.calls_per_request),
            optional(self.repeated.as_ref().map(|repeated| repeated.times)),
            optional(self.input_tokens),
            optional(self.output_tokens),
            self.is_background.to_string(),
            self.is_transport.to_string(),
            self.query.clone(),
        ]]
    }
}
