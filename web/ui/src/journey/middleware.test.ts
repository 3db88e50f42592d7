import { expect, it } from "vitest";
import { NODE } from "../api/samples";
import { findAlike } from "./alike";
import { buildModel } from "./model";
import { keyOfRow } from "./rowKey";
import { nodeOfRow, shownDepths, visibleRows } from "./rows";

/** Returns the rows of a tree as `DEPTH ID`. A node is `PARENT>ID`; `m` is folded middleware. */
function rowsOf(tree: string, openGroups: number[] = []): string {
  const nodes = tree.split(" ").map((text) => {
    const [parent = "", id = ""] = text.split(">");
    return { ...NODE, node_id: id, parent_node_id: parent, folded: id.startsWith("m") };
  });
  const model = buildModel(nodes, { seconds: 0, nanos: 0 });
  const collapsed = new Uint8Array(model.count);
  const folding = { collapsed, alike: findAlike(model), openGroups: new Set(openGroups) };
  const depths = shownDepths(model, folding);
  const rows = [...visibleRows(model, folding, "all")];
  return rows.map((row) => `${depths[nodeOfRow(model, row)]} ${keyOfRow(model, row)}`).join(", ");
}

it("folds middleware side by side and nested, and keeps the handler", () => {
  expect(rowsOf(">a a>m1 a>m2 m2>m3 m3>h h>q")).toBe("0 a, 1 group:m1, 1 h, 2 q");
});

it("unfolds to the whole tree", () => {
  expect(rowsOf(">a a>m1 m1>m2 m2>h", [1])).toBe("0 a, 1 group:m1, 1 m1, 2 m2, 3 h");
});

it("leaves a single middleware alone", () => {
  expect(rowsOf(">a a>m1 m1>h")).toBe("0 a, 1 m1, 2 h");
});
