//! `needle services`: lists services with their rates, errors and latencies.

mod calls;
mod graph;
pub(crate) mod top;

use clap::Args;
use needle_api::time::Rfc3339Time;
use needle_api::{RequestSource, ServiceSummary, ServicesAnswer, name_of};

use crate::cli::arguments::time::human_duration;
use crate::cli::arguments::{Format, QuestionArguments, SelectionArguments, ServerArguments};
use crate::cli::client::Client;
use crate::cli::files;
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, paint_service, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

/// List services with their rates, errors and latencies, or the calls between them
#[derive(Debug, Args)]
#[command(
    after_long_help = "RATE/S, ERRORS and the percentiles are those of requests. FROM names the \
records that stand for them. For a service without requests, they are those of its records.

Examples:
  needle services --since 1h
  needle services env:prod
  needle services --graph env:prod
  needle services --calls --since 1h
  needle services --dot | dot -Tsvg > graph.svg"
)]
pub(crate) struct ServicesCommand {
    /// Query that selects the records, or one side of a call [default: all].
    #[arg(value_name = "QUERY")]
    words: Vec<String>,
    /// Show the calls between services. Calls marked ~ are inferred, because the callee only logs.
    #[arg(long)]
    graph: bool,
    /// List the statements, routes and models that services call, by their total time.
    #[arg(long, conflicts_with_all = ["graph", "dot", "exact"])]
    calls: bool,
    /// With --calls: only the calls to this service or target, such as "postgresql pg-main:5432".
    #[arg(long, value_name = "NAME", requires = "calls")]
    target: Option<String>,
    /// With --calls: show the first N [default: 100].
    #[arg(long, value_name = "N", requires = "calls")]
    limit: Option<usize>,
    /// Print the calls for Graphviz.
    #[arg(long)]
    dot: bool,
    /// Compute exact percentiles of up to four million durations. Without it, the table for a large
    /// time range is faster, and marks them ~: their error is at most 0.4 %.
    #[arg(long)]
    exact: bool,
    /// The same as QUERY.
    #[arg(long, value_name = "QUERY", conflicts_with = "words")]
    query: Option<String>,
    #[command(flatten)]
    pub(crate) question: QuestionArguments,
}

const HEADER: [&str; 10] =
    ["SERVICE", "SPANS", "LOGS", "RATE/S", "ERRORS", "ERROR %", "P50", "P95", "P99", "FROM"];

/// Runs the command.
pub(crate) fn run(command: &ServicesCommand) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, time, output, server, .. } = &command.question;
    let now = output.now();
    let client = Client::new(server)?;
    let mut parameters = files::range_of_rates(time, &now)?.parameters();
    let words: Vec<String> = command.words.iter().chain(&command.query).cloned().collect();
    parameters.extend(query_parameter(&words, server, output.quiet)?);
    if command.calls {
        return calls::run(command, &client, parameters);
    }
    let is_for_people = output.format() == Format::Human && output.fields.is_empty();
    // Only a table for people marks the percentiles that are not exact.
    if !command.exact && is_for_people {
        parameters.push(approximate());
    }
    if command.graph || command.dot {
        // Programs rely on the names of hosts.
        parameters.extend(is_for_people.then(|| ("targets", true.to_string())));
        return graph::run(command, &client, &parameters);
    }
    let answer: Received<ServicesAnswer> =
        client.ask_allowing_part("/api/v1/services", &parameters)?;
    rows::print(output, &rows::parse(&answer.rows)?, table)?;
    output.notes(&answer.notes.texts());
    Ok(verdict(!answer.services.is_empty(), &answer.completeness, *allow_partial))
}

fn approximate() -> (&'static str, String) {
    ("approximate", true.to_string())
}

/// The parameter for a query. None without words.
fn query_parameter(
    words: &[String],
    server: &ServerArguments,
    quiet: bool,
) -> anyhow::Result<Option<(&'static str, String)>> {
    if words.is_empty() {
        return Ok(None);
    }
    Ok(Some(("q", SelectionArguments::default().query(words, Some(server), quiet)?)))
}

/// What a table shows of a service: its requests, or without any, its records.
struct Numbers {
    from: &'static str,
    count: u64,
    rate: f64,
    errors: u64,
    error_share: Option<f64>,
    percentiles_ns: [Option<i64>; 3],
    exact: bool,
}

impl Numbers {
    fn of(service: &ServiceSummary) -> Numbers {
        let Some(source) = service.requests_from.filter(|_| service.requests > 0) else {
            return Numbers {
                from: "records",
                count: service.spans + service.logs,
                rate: service.rate,
                errors: service.errors,
                error_share: Some(service.error_ratio),
                percentiles_ns: [service.p50_ns, service.p95_ns, service.p99_ns],
                exact: service.percentiles_exact,
            };
        };
        Numbers {
            from: match source {
                RequestSource::AccessLines => "access",
                RequestSource::LogIds => "ids",
                _ => "spans",
            },
            count: service.requests,
            rate: service.request_rate,
            errors: service.failed_requests,
            error_share: service.failed_share,
            percentiles_ns: [
                service.request_p50_ns,
                service.request_p95_ns,
                service.request_p99_ns,
            ],
            exact: service.request_percentiles_exact,
        }
    }
}

/// Services with errors are red, others have their own colour.
fn table(services: &[Parsed<'_, ServiceSummary>], paint: TextStyler) -> Vec<String> {
    let mut lines = rows::table(&HEADER, services.iter().map(|(_, service)| cells(service)), 1);
    for (line, (_, service)) in lines.iter_mut().skip(1).zip(services) {
        let (name, rest) = line.split_at(shown(&service.name).len());
        let name = if Numbers::of(service).errors > 0 {
            paint.on(HIT, name)
        } else {
            paint_service(&service.name, name, paint)
        };
        *line = format!("{name}{rest}");
    }
    lines
}

fn cells(service: &ServiceSummary) -> [String; 10] {
    let Numbers { from, rate, errors, error_share, percentiles_ns, exact, .. } =
        Numbers::of(service);
    let [p50, p95, p99] = percentiles_ns.map(|ns| duration(ns, exact));
    [
        shown(&service.name),
        commas(service.spans),
        commas(service.logs),
        if rate > 0.0 && rate < 0.005 { "<0.01".to_owned() } else { format!("{rate:.2}") },
        commas(errors),
        error_share.map_or("-".to_owned(), |share| format!("{:.1}", share * 100.0)),
        p50,
        p95,
        p99,
        from.to_owned(),
    ]
}

/// A percentile. `~` marks an estimate.
fn duration(ns: Option<i64>, exact: bool) -> String {
    let mark = if exact { "" } else { "~" };
    ns.map_or("-".to_owned(), |ns| format!("{mark}{}", human_duration(ns)))
}

impl Row for ServiceSummary {
    const COLUMNS: &'static [&'static str] = &[
        "service",
        "spans",
        "logs",
        "rate",
        "errors",
        "p50_ns",
        "p95_ns",
        "p99_ns",
        "last_seen",
        "requests_from",
        "requests",
        "failed_requests",
        "request_rate",
        "failed_share",
        "request_p50_ns",
        "request_p95_ns",
        "request_p99_ns",
    ];
    const OMITS_EMPTY: bool = true;

    fn name(&self) -> String {
        self.name.clone()
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![
            self.name.clone(),
            self.spans.to_string(),
            self.logs.to_string(),
            self.rate.to_string(),
            self.errors.to_string(),
            optional(self.p50_ns),
            optional(self.p95_ns),
            optional(self.p99_ns),
            Rfc3339Time(self.last_seen).to_string(),
            optional(self.requests_from.map(name_of)),
            self.requests.to_string(),
            self.failed_requests.to_string(),
            self.request_rate.to_string(),
            optional(self.failed_share),
            optional(self.request_p50_ns),
            optional(self.request_p95_ns),
            optional(self.request_p99_ns),
        ]]
    }
}

/// A value as text; empty if it is absent.
fn optional(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_for_reading() {
        let services = crate::cli::response_reader::with_defaults::<ServiceSummary>(
            r#"[{"name":"gateway","spans":1200,"logs":60,"errors":12,"rate":21.0,
                 "error_ratio":0.0095,"requests_from":"server_spans","requests":60,
                 "failed_requests":6,"request_rate":1.0,"failed_share":0.1,"request_percentiles_exact":true,
                 "request_p50_ns":90000000,"request_p95_ns":410000000,"request_p99_ns":1838000000},
                {"name":"legacy-auth","logs":48112,"rate":0.5,"error_ratio":0}]"#,
        );
        let services = rows::parse::<ServiceSummary>(&services).unwrap();
        insta::assert_snapshot!(rows::table(&HEADER, services.iter().map(|it| cells(&it.1)), 1).join("\n"), @r#"
    SERVICE      SPANS    LOGS  RATE/S  ERRORS  ERROR %   P50    P95    P99     FROM
    gateway      1,200      60    1.00       6     10.0  90ms  410ms  1.84s    spans
    legacy-auth      0  48,112    0.50       0      0.0     -      -      -  records
    "#);
    }
}
