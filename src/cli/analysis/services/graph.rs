//! `needle services --graph`: prints the calls between services.

use needle_api::{CallKind, GraphAnswer, GraphEdge, GraphNode, TargetKind, name_of};

use super::{ServicesCommand, duration, optional};
use crate::cli::arguments::QuestionArguments;
use crate::cli::client::{Client, Parameters};
use crate::cli::output::rows::{self, Parsed, Row};
use crate::cli::output::{HIT, commas, shown, verdict};
use crate::cli::response_reader::Received;
use crate::exit::ExitStatus;
use crate::terminal::TextStyler;

const HEADER: [&str; 8] = ["CALLER", "CALLEE", "", "CALLS", "ERRORS", "P50", "P95", "P99"];
const NAMES: usize = 3;

/// Runs the command.
pub(super) fn run(
    command: &ServicesCommand,
    client: &Client,
    parameters: &Parameters,
) -> anyhow::Result<ExitStatus> {
    let QuestionArguments { allow_partial, output, .. } = &command.question;
    let graph: Received<GraphAnswer> =
        client.ask_allowing_part("/api/v1/services/graph", parameters)?;
    let edges = rows::parse::<GraphEdge>(&graph.rows)?;
    if command.dot {
        let mut stdout = output.paged_stdout()?;
        let lines = if output.quiet { Vec::new() } else { dot(&graph.nodes, &edges) };
        lines.iter().try_for_each(|line| stdout.line(line))?;
        stdout.finish()?;
    } else {
        rows::print(output, &edges, |edges, paint| table(&graph.nodes, edges, paint))?;
    }
    for note in notes(&graph) {
        output.note(&note);
    }
    output.notes(&graph.notes.texts());
    Ok(verdict(!graph.edges.is_empty(), &graph.completeness, *allow_partial))
}

/// Failed calls are red.
fn table(nodes: &[GraphNode], edges: &[Parsed<'_, GraphEdge>], paint: TextStyler) -> Vec<String> {
    let mut lines = rows::table(&HEADER, edges.iter().map(|(_, edge)| cells(nodes, edge)), NAMES);
    for (line, (_, edge)) in lines.iter_mut().skip(1).zip(edges) {
        if edge.errors > 0 {
            *line = paint.on(HIT, line);
        }
    }
    lines
}

fn cells(nodes: &[GraphNode], edge: &GraphEdge) -> [String; 8] {
    let duration = |ns| duration(ns, edge.percentiles_exact);
    [
        shown(&edge.caller),
        shown(&edge.callee),
        shown(&remark(nodes, edge)),
        commas(edge.calls),
        commas(edge.errors),
        duration(edge.p50_ns),
        duration(edge.p95_ns),
        duration(edge.p99_ns),
    ]
}

/// Notes on a call, in a few words.
fn remark(nodes: &[GraphNode], edge: &GraphEdge) -> String {
    let external = nodes.iter().find(|node| node.external && node.service == edge.callee);
    // The name of a target has its system.
    let what = |node: &GraphNode| match node.target_kind {
        None | Some(TargetKind::Endpoint) => node.system.clone(),
        Some(kind) => Some(name_of(kind)),
    };
    let system = external.map(|node| what(node).unwrap_or_else(|| "external".to_owned()));
    let inferred =
        edge.inferred.then(|| format!("~inferred {:.2}", edge.confidence.unwrap_or_default()));
    let message = (edge.kind == CallKind::Message).then(|| "message".to_owned());
    [message, system, inferred].into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Notes below the table.
fn notes(graph: &GraphAnswer) -> Vec<String> {
    let from = &graph.inferred_from;
    let mut notes = Vec::new();
    if from.ids < from.of || from.more {
        let more = if from.more { "more than " } else { "" };
        let (ids, of) = (commas(from.ids), commas(from.of));
        notes.push(format!(
            "inferred calls are those of the journeys of {ids} ids, out of \
                {more}{of}: narrow them with --query or --since"
        ));
    }
    if graph.missing_parents > 0 {
        notes.push(format!(
            "{} spans have a parent that is missing: their callers are unknown",
            commas(graph.missing_parents)
        ));
    }
    notes
}

impl Row for GraphEdge {
    const COLUMNS: &'static [&'static str] = &[
        "caller",
        "callee",
        "kind",
        "inferred",
        "confidence",
        "calls",
        "errors",
        "p50_ns",
        "p95_ns",
        "p99_ns",
    ];
    const OMITS_EMPTY: bool = true;

    fn name(&self) -> String {
        format!("{} {}", self.caller, self.callee)
    }

    fn values(&self) -> Vec<Vec<String>> {
        vec![vec![
            self.caller.clone(),
            self.callee.clone(),
            name_of(self.kind),
            self.inferred.to_string(),
            optional(self.confidence),
            self.calls.to_string(),
            self.errors.to_string(),
            optional(self.p50_ns),
            optional(self.p95_ns),
            optional(self.p99_ns),
        ]]
    }
}

/// For Graphviz: peers that are no services are boxes, what is inferred is dashed.
fn dot(nodes: &[GraphNode], edges: &[Parsed<'_, GraphEdge>]) -> Vec<String> {
    let mut lines = vec!["digraph services {".to_owned(), "  rankdir=LR;".to_owned()];
    for node in nodes {
        let shape = if node.external { "box" } else { "ellipse" };
        let style = if node.inferred { "dashed" } else { "solid" };
        lines.push(format!("  {} [shape={shape}, style={style}];", quoted(&node.service)));
    }
    for (_, edge) in edges {
        let style = if edge.inferred { "dashed" } else { "solid" };
        let errors = if edge.errors > 0 {
            format!(", {} errors", commas(edge.errors))
        } else {
            String::new()
        };
        let label = quoted(&format!(
            "{}{errors}, p95 {}",
            commas(edge.calls),
            duration(edge.p95_ns, edge.percentiles_exact)
        ));
        lines.push(format!(
            "  {} -> {} [label={label}, style={style}];",
            quoted(&edge.caller),
            quoted(&edge.callee)
        ));
    }
    lines.push("}".to_owned());
    lines
}

/// A name as Graphviz reads it.
fn quoted(name: &str) -> String {
    format!("\"{}\"", shown(name).replace('\\', "\\\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;

    use crate::cli::response_reader::with_defaults;

    fn graph() -> (Vec<GraphNode>, Vec<Box<RawValue>>) {
        let nodes = r#"[{"service":"gateway"},{"service":"legacy-auth","inferred":true},{"service":"orders"},
                        {"service":"orders-\"db\"","external":true,"system":"postgresql"}]"#;
        let edges = r#"[{"caller":"gateway","callee":"orders","calls":1200,"errors":12,"p50_ns":90000000,"p95_ns":410000000,"p99_ns":1838000000,"percentiles_exact":true,"kind":"call"},
                        {"caller":"gateway","callee":"legacy-auth","calls":300,"p95_ns":7000000,"percentiles_exact":true,"kind":"call","inferred":true,"confidence":0.9},
                        {"caller":"orders","callee":"orders-\"db\"","calls":9,"p50_ns":1000000,"percentiles_exact":false,"kind":"message"}]"#;
        let node = |raw: &RawValue| serde_json::from_str(raw.get()).unwrap();
        let nodes = with_defaults::<GraphNode>(nodes).iter().map(|raw| node(raw)).collect();
        (nodes, with_defaults::<GraphEdge>(edges))
    }

    #[test]
    fn a_table_for_reading() {
        let (nodes, edges) = graph();
        let edges = rows::parse(&edges).unwrap();
        insta::assert_snapshot!(table(&nodes, &edges, TextStyler::default()).join("\n"), @r#"
    CALLER   CALLEE                            CALLS  ERRORS   P50    P95    P99
    gateway  orders                            1,200      12  90ms  410ms  1.84s
    gateway  legacy-auth  ~inferred 0.90         300       0     -    7ms      -
    orders   orders-"db"  message, postgresql      9       0  ~1ms      -      -
    "#);
    }

    #[test]
    fn a_graph_for_graphviz() {
        let (nodes, edges) = graph();
        insta::assert_snapshot!(dot(&nodes, &rows::parse(&edges).unwrap()).join("\n"), @r#"
    digraph services {
      rankdir=LR;
      "gateway" [shape=ellipse, style=solid];
      "legacy-auth" [shape=ellipse, style=dashed];
      "orders" [shape=ellipse, style=solid];
      "orders-\"db\"" [shape=box, style=solid];
      "gateway" -> "orders" [label="1,200, 12 errors, p95 410ms", style=solid];
      "gateway" -> "legacy-auth" [label="300, p95 7ms", style=dashed];
      "orders" -> "orders-\"db\"" [label="9, p95 -", style=solid];
    }
    "#);
    }

    #[test]
    fn what_was_not_looked_at_is_said() {
        let graph = |from: &str| {
            serde_json::from_str(&format!(
                r#"{{"nodes":[],"edges":[],"inferred_from":{from},"missing_parents":2,"unanswered":0,
                    "completeness":{{"state":"complete","reasons":[],"shards_searched":1,"shards_failed":0}}}}"#
            ))
            .unwrap()
        };
        let all: Received<GraphAnswer> = graph(r#"{"ids":7,"of":7,"more":false}"#);
        assert_eq!(
            notes(&all),
            ["2 spans have a parent that is missing: their callers are unknown"]
        );
        let some: Received<GraphAnswer> = graph(r#"{"ids":300,"of":48112,"more":true}"#);
        assert!(
            notes(&some)[0].contains("the journeys of 300 ids, out of more than 48,112"),
            "{:?}",
            notes(&some)
        );
    }
}
