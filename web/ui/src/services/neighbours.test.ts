import { expect, it } from "vitest";
import type { GraphAnswer, GraphEdge } from "../api";
import { COMPLETE } from "../api/samples";
import { neighbourhood, placesOf, slowEdges } from "./neighbours";

const edge = (caller: string, callee: string, p95Ms = 10): GraphEdge => ({
  caller,
  callee,
  calls: 1,
  errors: 0,
  p50_ns: null,
  p95_ns: p95Ms * 1e6,
  p99_ns: null,
  percentiles_exact: true,
  kind: "call",
  inferred: false,
  confidence: null,
});
const graph = (edges: GraphEdge[]): GraphAnswer => ({
  nodes: [...new Set(edges.flatMap((one) => [one.caller, one.callee]))].map((service) => ({
    service,
    spans: 1,
    logs: 0,
    errors: 0,
    inferred: false,
    external: false,
    system: null,
  })),
  edges,
  missing_parents: 0,
  unanswered: 0,
  inferred_from: { ids: 0, of: 0, more: false },
  completeness: COMPLETE,
});

it("shows the services around one, and says how many are left out", () => {
  const all = graph([
    edge("web", "cart"),
    edge("cart", "db"),
    edge("db", "disk"),
    edge("cron", "mail"),
  ]);
  const near = neighbourhood(all, "cart", 1);
  expect(near.nodes.map((node) => node.service).sort()).toEqual(["cart", "db", "web"]);
  expect([near.edges.length, near.hidden]).toEqual([2, 3]);
  expect(neighbourhood(all, "cart", 2).nodes).toHaveLength(4);
  expect(neighbourhood(all, "", 1).nodes).toHaveLength(6);
});

it("places callers left of whom they call", () => {
  const places = placesOf(neighbourhood(graph([edge("web", "cart"), edge("cart", "web")]), "", 1));
  expect(places.size).toBe(2);
  const chain = placesOf(neighbourhood(graph([edge("a", "b"), edge("b", "c")]), "", 1));
  expect((chain.get("a")?.x ?? 0) < (chain.get("c")?.x ?? 0)).toBe(true);
});

it("marks the calls that are much slower than most", () => {
  const edges = [edge("a", "b", 5), edge("b", "c", 8), edge("c", "d", 2_000)];
  expect([...slowEdges(edges)]).toEqual([edges[2]]);
});
