// Chooses the part of the graph that the map shows.
//
// Around one service, the *focus*, services stand in columns: its callers to the left, whom it
// calls to the right, one column for each step. A column shows its most important services, and
// folds the others into one box.

import type { GraphAnswer, GraphEdge, GraphNode, ServiceSummary } from "../../api";
import { byHarm } from "../harm";

export interface Excerpt {
  nodes: GraphNode[];
  edges: GraphEdge[];
  /** From left to right; null for the whole graph. */
  columns: Column[] | null;
}

export interface Column {
  /** Steps from the focus: negative for callers. */
  step: number;
  services: string[];
  /** How many services are folded, and the services of the neighbouring column that they touch. */
  folded: { count: number; peers: string[] };
}

/** A graph that fits on a screen opens whole. */
export function isSmall({ nodes, edges }: GraphAnswer): boolean {
  return nodes.length <= 16 && edges.length <= 32;
}

/** The layout of a larger graph takes seconds, and its lines can't be told apart. */
export function canShowWhole({ nodes, edges }: GraphAnswer): boolean {
  return nodes.length <= 60 && edges.length <= 150;
}

export function wholeOf({ nodes, edges }: GraphAnswer): Excerpt {
  return { nodes, edges, columns: null };
}

/** The services that have calls: those that do harm first, then the failing, then the busy. */
export function byImportance(graph: GraphAnswer, services: readonly ServiceSummary[]): string[] {
  const summaries = new Map(services.map((service) => [service.name, service]));
  const summaryOf = (node: GraphNode) => summaries.get(node.service);
  const calls = new Map<string, number>();
  for (const edge of graph.edges) {
    for (const end of [edge.caller, edge.callee])
      calls.set(end, (calls.get(end) ?? 0) + edge.calls);
  }
  const callsOf = (node: GraphNode) => calls.get(node.service) ?? 0;
  return graph.nodes
    .filter((node) => calls.has(node.service))
    .sort(
      (a, b) =>
        byHarm(summaryOf(a), summaryOf(b)) || b.errors - a.errors || callsOf(b) - callsOf(a),
    )
    .map((node) => node.service);
}

export interface Around {
  focus: string;
  steps: number;
  /** The services that a column shows. */
  perColumn: number;
  /** See `byImportance`. */
  order: readonly string[];
}

export function excerptAround(graph: GraphAnswer, around: Around): Excerpt {
  const { focus, steps, perColumn, order } = around;
  const center: Column = { step: 0, services: [focus], folded: { count: 0, peers: [] } };
  const columns = [center];
  const seen = new Set([focus]);
  for (let distance = 1; distance <= steps; distance += 1) {
    for (const side of [1, -1]) {
      const inner = columns.find((column) => column.step === side * (distance - 1));
      const [near, far] =
        side > 0 ? (["caller", "callee"] as const) : (["callee", "caller"] as const);
      const innerServices = new Set(inner?.services);
      const outward = graph.edges.filter((e) => innerServices.has(e[near]) && !seen.has(e[far]));
      const reached = new Set(outward.map((edge) => edge[far]));
      if (reached.size === 0) continue;
      for (const service of reached) seen.add(service);
      // A box for one folded service would take the room of that service.
      const room = reached.size > perColumn + 1 ? perColumn : reached.size;
      const services = order.filter((service) => reached.has(service)).slice(0, room);
      const peers = outward.filter((e) => !services.includes(e[far])).map((edge) => edge[near]);
      const folded = { count: reached.size - room, peers: [...new Set(peers)] };
      columns.push({ step: side * distance, services, folded });
    }
  }
  return withCalls(
    graph,
    columns.sort((a, b) => a.step - b.step),
  );
}

function withCalls(graph: GraphAnswer, columns: Column[]): Excerpt {
  const shown = new Set(columns.flatMap((column) => column.services));
  return {
    nodes: graph.nodes.filter((node) => shown.has(node.service)),
    edges: graph.edges.filter((edge) => shown.has(edge.caller) && shown.has(edge.callee)),
    columns,
  };
}

/** In the better half, so that many slow calls at once are not taken for usual. */
const USUAL_RANK = 0.35;

/** An edge stands out when its p95 is well above the usual. */
export function slowEdges(edges: readonly GraphEdge[]): ReadonlySet<GraphEdge> {
  const measured = edges.filter((edge) => edge.p95_ns !== null && edge.kind === "call");
  const order = measured.map((edge) => edge.p95_ns ?? 0).sort((a, b) => a - b);
  const usual = order[Math.floor(order.length * USUAL_RANK)] ?? 0;
  return new Set(measured.filter((edge) => (edge.p95_ns ?? 0) > Math.max(usual * 5, 100e6)));
}
