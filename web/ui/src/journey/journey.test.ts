import { describe, expect, it } from "vitest";
import type { JourneyNode, LogOrSpan } from "../api";
import { LOG, NODE } from "../api/samples";
import { findAlike } from "./alike";
import { errorRows, findRows, stepThrough } from "./find";
import { buildModel, errorsIn, rowsOfSubtreeLogs } from "./model";
import { keyOfRow, rowOfKey } from "./rowKey";
import {
  canCollapse,
  initialCollapse,
  reveal,
  rowOfGroup,
  stepLevel,
  visibleRows,
  type Folding,
} from "./rows";

const ORIGIN = { seconds: 0, nanos: 0 };
const at = (millis: number) => new Date(millis).toISOString();

function log(id: string, millis: number, severity_number = 9): LogOrSpan {
  return {
    ...LOG,
    record_id: id,
    timestamp: at(millis),
    service: "s",
    severity_number,
    body: `line ${id}`,
  };
}

function node(
  id: string,
  parent: string | null,
  start: number,
  duration: number,
  extra: Partial<JourneyNode> = {},
): JourneyNode {
  return {
    ...NODE,
    node_id: id,
    parent_node_id: parent,
    service: "s",
    name: `op ${id}`,
    label: extra.name ?? `op ${id}`,
    start: at(start),
    duration_ns: duration * 1e6,
    logs_total: extra.logs?.length ?? 0,
    ...extra,
  };
}

/**
 * a 0..100   logs x@5, y@60 (error)
 *   b 10..50   log z@20
 *     c 15..30
 *   d 70..90 (error)
 * e 200..210
 */
const NODES = [
  node("a", null, 0, 100, { logs: [log("y", 60, 17), log("x", 5)] }),
  node("b", "a", 10, 40, { logs: [log("z", 20)] }),
  node("c", "b", 15, 15),
  node("d", "a", 70, 20, { status: "error" }),
  node("e", null, 200, 10),
];
const model = buildModel(NODES, ORIGIN);
const names = (rows: Iterable<number>) =>
  [...rows].map((row) => keyOfRow(model, row).replace("log:", "")).join(" ");
const alike = findAlike(model);
const folding = (collapsed: Uint8Array): Folding => ({ collapsed, alike, openGroups: new Set() });
const none = folding(new Uint8Array(NODES.length));
const folded = (...ids: string[]) =>
  folding(Uint8Array.from(NODES, (n) => (ids.includes(n.node_id) ? 1 : 0)));

describe("the columns", () => {
  it("know the tree", () => {
    expect([...model.depth]).toEqual([0, 1, 2, 1, 0]);
    expect([...model.subtreeEnd]).toEqual([4, 3, 3, 4, 5]);
    expect([...model.parent]).toEqual([-1, 0, 1, 0, -1]);
  });

  it("know the times", () => {
    expect([model.from, model.until]).toEqual([0, 210e6]);
    expect(model.subtreeUntil[1]).toBe(50e6);
  });

  it("move lines with the clock of their node", () => {
    const moved = buildModel(
      [node("m", null, 0, 100, { corrected_by_ns: -3e9, logs: [log("n", 3005)] })],
      ORIGIN,
    );
    expect([...moved.logTime]).toEqual([5e6]);
  });

  it("count errors with everything below", () => {
    expect(errorsIn(model, 0)).toBe(2);
    expect(errorsIn(model, 1)).toBe(0);
    expect(errorsIn(model, 3)).toBe(1);
  });

  it("let a node whose parent is not here be a root", () => {
    const orphan = buildModel([node("k", "gone", 0, 1), node("l", "k", 0, 1)], ORIGIN);
    expect([...orphan.depth]).toEqual([0, 1]);
  });

  it("survive an empty journey and odd durations", () => {
    expect(buildModel([], ORIGIN).until).toBeGreaterThan(0);
    expect(buildModel([node("n", null, 5, -3)], ORIGIN).until).toBeGreaterThan(5e6);
  });
});

describe("the rows", () => {
  it("tell children and logs in the order of time", () => {
    expect(names(visibleRows(model, none, "all"))).toBe("a x b c z y d e");
  });

  it("leave logs out on demand", () => {
    expect(names(visibleRows(model, none, "errors"))).toBe("a b c y d e");
    expect(names(visibleRows(model, none, "none"))).toBe("a b c d e");
  });

  it("jump over what is folded, with its logs", () => {
    expect(names(visibleRows(model, folded("b"), "all"))).toBe("a x b y d e");
    expect(names(visibleRows(model, folded("a"), "all"))).toBe("a e");
  });

  it("can be folded only where something would hide", () => {
    expect(canCollapse(model, 1, "none")).toBe(true);
    expect(canCollapse(model, 3, "all")).toBe(false);
    const leaf = buildModel([node("n", null, 0, 1, { logs: [log("q", 0)] })], ORIGIN);
    expect(canCollapse(leaf, 0, "all")).toBe(true);
    expect(canCollapse(leaf, 0, "errors")).toBe(false);
  });

  it("open towards a hidden row", () => {
    expect(
      names(visibleRows(model, { alike, ...reveal(model, folded("a", "b"), 2) }, "none")),
    ).toBe("a b c d e");
    const z = rowOfKey(model, "log:z") ?? 0;
    expect(
      names(visibleRows(model, { alike, ...reveal(model, folded("a", "b"), z) }, "all")),
    ).toContain("z");
  });

  it("fold and open level by level", () => {
    const once = folding(stepLevel(model, none, "collapse"));
    expect(names(visibleRows(model, once, "none"))).toBe("a b d e");
    const twice = folding(stepLevel(model, once, "collapse"));
    expect(names(visibleRows(model, twice, "none"))).toBe("a e");
    expect(names(visibleRows(model, folding(stepLevel(model, twice, "expand")), "none"))).toBe(
      "a b d e",
    );
  });

  it("start folded in a large journey, but not on the way to an error", () => {
    const many = [node("0", null, 0, 1)];
    for (let i = 1; i < 2_500; i += 1)
      many.push(node(String(i), String(i - 1), 0, 1, i === 9 ? { status: "error" } : {}));
    const collapsed = initialCollapse(buildModel(many, ORIGIN));
    expect(collapsed.slice(0, 12).join("")).toBe("000000000011");
  });
});

describe("alike siblings", () => {
  const step = (i: number, extra: Partial<JourneyNode> = {}) =>
    node(`s${i}`, "p", i * 10, i === 3 ? 9 : 2, { name: "parse", ...extra });
  const batch = buildModel(
    [
      node("p", null, 0, 100),
      ...Array.from({ length: 8 }, (_, i) => step(i, i === 5 ? { status: "error" } : {})),
    ],
    ORIGIN,
  );
  const found = findAlike(batch);
  const rows = (openGroups: ReadonlySet<number>) => [
    ...visibleRows(batch, { collapsed: new Uint8Array(9), alike: found, openGroups }, "all"),
  ];

  it("share one row, but for the slowest and the failed", () => {
    expect([...found.groups.keys()]).toEqual([1]);
    expect(found.groups.get(1)).toMatchObject({ totalNanos: 23e6, slowest: 4, failed: 1 });
    expect(rows(new Set())).toEqual([0, rowOfGroup(1), 4, 6]);
  });

  it("all have rows when the group is unfolded, and when one of them is looked for", () => {
    expect(rows(new Set([1]))).toEqual([0, rowOfGroup(1), 1, 2, 3, 4, 5, 6, 7, 8]);
    const revealed = reveal(
      batch,
      { collapsed: new Uint8Array(9), alike: found, openGroups: new Set() },
      7,
    );
    expect([...revealed.openGroups]).toEqual([1]);
    expect(rowOfKey(batch, keyOfRow(batch, rowOfGroup(1)))).toBe(rowOfGroup(1));
  });

  it("are few enough to be read below five", () => {
    expect(findAlike(model).groups.size).toBe(0);
  });
});

describe("finding", () => {
  it("finds words in names and lines, in the order of the page", () => {
    expect(names(findRows(model, "LINE"))).toBe("x z y");
    expect(names(findRows(model, "op c"))).toBe("c");
    expect(findRows(model, "  ")).toEqual([]);
  });

  it("lists errors of spans and logs", () => {
    expect(names(errorRows(model))).toBe("y d");
  });

  it("goes round, and starts from the selection", () => {
    const errors = errorRows(model);
    const [y, d] = errors;
    expect(stepThrough(model, errors, null, 1)).toBe(y);
    expect(stepThrough(model, errors, y ?? 0, 1)).toBe(d);
    expect(stepThrough(model, errors, d ?? 0, 1)).toBe(y);
    expect(stepThrough(model, errors, 2, 1)).toBe(y);
    expect(stepThrough(model, errors, 4, -1)).toBe(d);
    expect(stepThrough(model, [], 0, 1)).toBeNull();
  });
});

it("lists the logs of a subtree in the order of time", () => {
  expect(names(rowsOfSubtreeLogs(model, 0))).toBe("x z y");
  expect(names(rowsOfSubtreeLogs(model, 1))).toBe("z");
});
