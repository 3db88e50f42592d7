import { expect, it } from "vitest";
import type { GraphAnswer, GraphEdge, ServiceSummary } from "../../api";
import { COMPLETE } from "../../api/samples";
import { byImportance, excerptAround, slowEdges, wholeOf } from "./excerpt";
import { boxesOf, firstViewport, serviceId } from "./layout";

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

const changed = (name: string) => [
  { name, requests: 1, failed_share: 0, change: 5 } as ServiceSummary,
];

function columnsAround(all: GraphAnswer, focus: string, steps: number, order?: string[]) {
  const around = { focus, steps, perColumn: 2, order: order ?? byImportance(all, []) };
  return excerptAround(all, around).columns ?? [];
}

it("shows callers to the left and callees to the right, also in a circle", () => {
  const chain = [edge("web", "cart"), edge("cart", "db"), edge("db", "disk")];
  const all = graph([...chain, edge("disk", "cart"), edge("web", "search")]);
  const names = (steps: number) => columnsAround(all, "cart", steps).map((one) => one.services);
  expect(names(1)).toEqual([["web", "disk"], ["cart"], ["db"]]);
  expect(names(3)).toEqual(names(1));
});

it("keeps what changed in a full column, and counts the rest", () => {
  const all = graph(["a", "b", "c", "d", "e"].map((callee) => edge("web", callee)));
  const order = byImportance(all, changed("e"));
  expect(order[0]).toBe("e");
  expect(columnsAround(all, "web", 2, order)[1]).toEqual({
    step: 1,
    services: ["e", "a"],
    folded: { count: 3, peers: ["web"] },
  });
});

it("places callers left of whom they call", () => {
  expect(boxesOf(wholeOf(graph([edge("web", "cart"), edge("cart", "web")]))).size).toBe(2);
  const chain = boxesOf(wholeOf(graph([edge("a", "b"), edge("b", "c")])));
  expect(chain.get(serviceId("a"))?.x).toBeLessThan(chain.get(serviceId("c"))?.x ?? 0);
});

it("opens a large map on its focus, with readable text", () => {
  const box = (x: number) => ({ x, y: 0, width: 200, height: 50 });
  const { zoom, x } = firstViewport([box(0), box(9_000)], box(9_000), { width: 800, height: 600 });
  expect(13 * zoom).toBeGreaterThan(11);
  expect(x + 9_000 * zoom).toBeGreaterThan(0);
  expect(x + 9_200 * zoom).toBeLessThan(800);
});

it("marks the calls that are much slower than most", () => {
  const edges = [edge("a", "b", 5), edge("b", "c", 8), edge("c", "d", 2_000)];
  expect([...slowEdges(edges)]).toEqual([edges[2]]);
});
