import { afterEach, describe, expect, it, vi } from "vitest";
import type { Journey, JourneyHead, JourneyNode, Skeleton } from "../api";
import { HEAD, LOG, NODE } from "../api/samples";
import { errorRows, findRows } from "./find";
import { loadJourney, NodeSource, type LoadedJourney } from "./load";
import { buildMarks, gapText } from "./marks";
import {
  errorsIn,
  FLAG_CRITICAL,
  FLAG_ERROR,
  FLAG_INFERRED,
  FLAG_MISSING,
  nameOf,
  serviceOf,
} from "./model";
import { everyRow, initialCollapse } from "./rows";
import { buildSkeleton } from "./skeleton";

/** a > (b > c, logs of "till", missing parent m > d) */
const SKELETON: Skeleton = {
  ...HEAD,
  nodes_total: 6,
  snapshot: "s",
  columns: {
    node_id: ["a", "b", "c", "inferred-till-1", "missing-m", "d"],
    parent: [-1, 0, 1, 0, 0, 4],
    service: { values: ["web", "till", ""], codes: [0, 0, 0, 1, 2, 0] },
    name: { values: ["GET /", "SELECT", ""], codes: [0, 1, 1, 2, 2, 1] },
    label: { values: ["GET /", "SELECT orders", ""], codes: [0, 1, 1, 2, 2, 1] },
    target: { values: ["", "postgresql"], codes: [0, 1, 1, 0, 0, 1] },
    kind: { values: ["server"], codes: [0, 0, 0, 0, 0, 0] },
    status: { values: ["unset", "error"], codes: [0, 0, 1, 0, 0, 0] },
    start_after_ns: [0, 10, 20, 30, 40, 50],
    duration_ns: [100, 30, 10, 5, 0, 20],
    self_time_ns: [0, 0, 0, 0, 0, 0],
    logs: [0, 3, 0, 7, 0, 0],
    log_errors: [0, 0, 0, 2, 0, 0],
  },
  critical: [0, 1],
  missing: [4],
  folded: [],
  inferred: [
    { node: 3, reason: "it logs within a", confidence: 0.6, candidates: [] },
    { node: 5, reason: "same request", confidence: 0.5, candidates: [] },
  ],
  flags: [],
};

describe("a skeleton", () => {
  const model = buildSkeleton(SKELETON);

  it("is the tree, without a record", () => {
    expect(model.nodes).toBeNull();
    expect([...model.depth]).toEqual([0, 1, 2, 1, 1, 2]);
    expect([...everyRow(model)]).toEqual([0, 1, 2, 3, 4, 5]);
    expect([serviceOf(model, 3), nameOf(model, 2)]).toEqual(["till", "SELECT"]);
  });

  it("knows errors, the critical path, and what was not measured", () => {
    expect([...model.flags]).toEqual([
      FLAG_CRITICAL,
      FLAG_CRITICAL,
      FLAG_ERROR,
      FLAG_INFERRED,
      FLAG_MISSING,
      0,
    ]);
    expect(model.inferred.get(5)?.confidence).toBe(0.5);
  });

  it("counts errors of logs that are not here, and finds their node", () => {
    expect(errorsIn(model, 0)).toBe(3);
    expect(errorRows(model)).toEqual([2, 3]);
  });

  it("is searched by what it holds", () => {
    expect(findRows(model, "select")).toEqual([1, 2, 5]);
    expect(findRows(model, "orders postgresql")).toEqual([1, 2, 5]);
    expect(findRows(model, "till inferred-")).toEqual([3]);
  });

  it("folds its first page as it folds the whole", () => {
    const deep = Array.from({ length: 6 }, (_, i) => i - 1);
    const chain = buildSkeleton({
      ...SKELETON,
      columns: { ...SKELETON.columns, parent: deep, log_errors: [0, 0, 0, 0, 0, 0] },
      critical: [],
    });
    expect([...initialCollapse(chain)]).toEqual([0, 0, 0, 1, 1, 0]);
  });
});

describe("marks", () => {
  const head: JourneyHead = {
    ...HEAD,
    gaps: [
      { node_id: "b", start: "2026-11-20T14:00:00.000000015Z", duration_ns: 34_000_000 },
      // A statement.
      { node_id: "c", start: "2026-11-20T14:00:00.000000020Z", duration_ns: 10 },
      { node_id: "not loaded", start: HEAD.start, duration_ns: 9 },
    ],
  };
  const marks = buildMarks(head, buildSkeleton(SKELETON));

  it("stand at the nodes that are here, but not at a call without spans below it", () => {
    expect(marks.gaps.get(1)).toEqual([{ from: 15, until: 34_000_015, peer: "postgresql" }]);
    expect([marks.gapRows, marks.gapCount]).toEqual([[1], 1]);
  });

  it("say what a span waited for, where it is known", () => {
    expect(gapText({ from: 15, until: 34_000_015, peer: "" })).toBe("No spans or logs for 34 ms");
    expect(gapText({ from: 0, until: 3.04e9, peer: "postgresql" })).toBe(
      "Waiting for postgresql, 3.04 s",
    );
  });
});

const node = (id: number, extra: Partial<JourneyNode> = {}): JourneyNode => ({
  ...NODE,
  node_id: `n${id}`,
  ...extra,
});

/** A server of a journey; answers what it was asked for. */
function serve(nodes: JourneyNode[], total = nodes.length): string[] {
  const asked: string[] = [];
  vi.stubGlobal("fetch", async (address: string) => {
    asked.push(address.replace(/inferred=\w+&corrected=\w+&?/, ""));
    const url = new URL(address, "http://needle");
    if (url.pathname.endsWith("/skeleton")) return new Response(JSON.stringify(SKELETON));
    const first = Number.parseInt((url.searchParams.get("cursor") ?? "n0").slice(1), 10);
    const limit = Number(url.searchParams.get("limit"));
    const page = nodes.slice(first, first + limit);
    const answer: Journey = {
      ...HEAD,
      nodes_total: total,
      nodes: page,
      next_cursor: first + limit < nodes.length ? `n${first + limit}` : null,
    };
    return new Response(JSON.stringify(answer));
  });
  return asked;
}

afterEach(() => vi.unstubAllGlobals());

const question = { id: "x", inferred: true, corrected: false };

async function all(): Promise<LoadedJourney[]> {
  const loaded: LoadedJourney[] = [];
  for await (const one of loadJourney(question, new AbortController().signal)) loaded.push(one);
  return loaded;
}

describe("loading", () => {
  it("takes a small journey page by page", async () => {
    serve(Array.from({ length: 1_500 }, (_, i) => node(i)));
    const loaded = await all();
    expect(loaded.map((one) => [one.model.count, one.finished])).toEqual([
      [1_000, false],
      [1_500, true],
    ]);
    expect(loaded[1]?.model.nodes).toHaveLength(1_500);
  });

  it("takes the skeleton of a large one, and draws its first page like it", async () => {
    const asked = serve(
      Array.from({ length: 1_000 }, (_, i) => node(i, { logs_total: 2 })),
      100_000,
    );
    const loaded = await all();
    expect(asked).toEqual([
      "/api/v1/journey/x?limit=1000&rows=true",
      "/api/v1/journey/x/skeleton?",
    ]);
    expect(loaded.map((one) => [one.model.nodes, one.finished])).toEqual([
      [null, false],
      [null, true],
    ]);
    expect(loaded[0]?.model.logsTotal[0]).toBe(2);
  });
});

describe("a node of a large journey", () => {
  const outline = (logs: number[]) => {
    const none = logs.map(() => 0);
    const columns = {
      ...SKELETON.columns,
      node_id: logs.map((_, i) => `n${i}`),
      parent: logs.map(() => -1),
      logs,
      log_errors: none,
      start_after_ns: none,
      duration_ns: none,
    };
    const dictionary = { values: ["s"], codes: none };
    return buildSkeleton({
      ...SKELETON,
      columns: { ...columns, service: dictionary, name: dictionary, status: dictionary },
      critical: [],
      missing: [],
      inferred: [],
    });
  };

  it("comes with its neighbours, which are then at hand", async () => {
    const asked = serve(Array.from({ length: 40 }, (_, i) => node(i)));
    const source = new NodeSource(question);
    const model = outline(Array.from({ length: 40 }, () => 1));
    expect((await source.node(model, 21)).node_id).toBe("n21");
    expect((await source.node(model, 22)).node_id).toBe("n22");
    expect(asked).toEqual(["/api/v1/journey/x?limit=16&cursor=n16&rows=true"]);
  });

  it("comes alone where there are very many logs", async () => {
    const asked = serve([node(0), node(1)]);
    expect((await new NodeSource(question).node(outline([29_000, 1]), 1)).node_id).toBe("n1");
    expect(asked).toEqual(["/api/v1/journey/x?limit=1&cursor=n1&rows=true"]);
  });

  it("comes from the snapshot of the skeleton", async () => {
    const asked = serve([node(0), node(1)]);
    await new NodeSource(question, "a-b-c").node(outline([29_000, 1]), 1);
    expect(asked).toEqual(["/api/v1/journey/x?limit=1&cursor=n1.0.a-b-c&rows=true"]);
  });

  it("comes whole from pages that end early", async () => {
    const logs = (body: string) => ({ logs: [{ ...LOG, body }], logs_total: 2 });
    const pages: Record<string, Pick<Journey, "nodes" | "next_cursor">> = {
      n0: { nodes: [node(0)], next_cursor: "n1" },
      n1: { nodes: [node(1, logs("first"))], next_cursor: "n1.1" },
      "n1.1": { nodes: [node(1, logs("second"))], next_cursor: null },
    };
    vi.stubGlobal("fetch", async (address: string) => {
      const cursor = new URL(address, "http://needle").searchParams.get("cursor") ?? "";
      return new Response(JSON.stringify({ ...HEAD, ...pages[cursor] }));
    });
    const whole = await new NodeSource(question).node(outline([1, 2]), 1);
    expect(whole.logs.map((log) => log.body)).toEqual(["first", "second"]);
  });

  it("is not taken for another when the journey has changed", async () => {
    serve([node(7)]);
    await expect(new NodeSource(question).node(outline([0]), 0)).rejects.toThrow("load it again");
  });
});
