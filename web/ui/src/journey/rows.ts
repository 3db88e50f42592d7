// Which rows are on the page. A row is one number: a node's index, ~index of a log, or a group of
// alike siblings: GROUP_ROW and the index of its first member.

import type { Alike } from "./alike";
import { errorsIn, FLAG_CRITICAL, LEVEL_ERROR, type JourneyModel } from "./model";

export type LogMode = "all" | "errors" | "none";

const GROUP_ROW = 2 ** 30;

export function rowOfGroup(first: number): number {
  return GROUP_ROW + first;
}

/** The first member of the group that a row stands for; null for nodes and logs. */
export function groupOfRow(row: number): number | null {
  return row >= GROUP_ROW ? row - GROUP_ROW : null;
}

/** The node that a row is, or that it belongs to. */
export function nodeOfRow(model: JourneyModel, row: number): number {
  return row < 0 ? (model.logNode[~row] ?? 0) : (groupOfRow(row) ?? row);
}

/** What the reader folded and unfolded. */
export interface Folding {
  /** 1 for nodes whose subtree is hidden. */
  collapsed: Uint8Array;
  alike: Alike;
  /** Groups whose members all have rows, by first member. */
  openGroups: ReadonlySet<number>;
}

/**
 * One pass over the tree: children and logs of a node interleave in time, folded subtrees are
 * skipped.
 */
export function visibleRows(model: JourneyModel, folding: Folding, logMode: LogMode): Int32Array {
  const { collapsed, alike, openGroups } = folding;
  const rows = new Int32Array(model.count + model.logs.length + alike.groups.size);
  const level = logMode === "errors" ? LEVEL_ERROR : 0;
  let count = 0;
  const open: { node: number; log: number }[] = [];

  const emitLogs = (top: { node: number; log: number }, before: number) => {
    if (logMode === "none") return;
    const last = model.logFirst[top.node + 1] ?? 0;
    while (top.log < last && (model.logTime[top.log] ?? 0) < before) {
      if ((model.logLevel[top.log] ?? 0) >= level) rows[count++] = ~top.log;
      top.log += 1;
    }
  };
  const close = () => {
    const top = open.pop();
    if (top) emitLogs(top, Infinity);
  };

  let node = 0;
  while (node < model.count) {
    for (let top = open.at(-1); top && (model.subtreeEnd[top.node] ?? 0) <= node; top = open.at(-1))
      close();
    const above = open.at(-1);
    if (above) emitLogs(above, model.start[node] ?? 0);
    const group = alike.groupOf[node] ?? -1;
    if (group === node) rows[count++] = rowOfGroup(group);
    if (group >= 0 && !openGroups.has(group)) {
      node = isInRun(alike, node) ? node + 1 : (model.subtreeEnd[node] ?? node + 1);
      continue;
    }
    rows[count++] = node;
    if (collapsed[node]) {
      node = model.subtreeEnd[node] ?? node + 1;
    } else {
      open.push({ node, log: model.logFirst[node] ?? 0 });
      node += 1;
    }
  }
  while (open.length > 0) close();
  return rows.slice(0, count);
}

/** Tells whether a node is in a group that does not hide its children. */
function isInRun(alike: Alike, node: number): boolean {
  const group = alike.groups.get(alike.groupOf[node] ?? -1);
  return group !== undefined && group.kind !== "alike";
}

/** Returns for each node the number of its ancestors that have a row. */
export function shownDepths(model: JourneyModel, { alike, openGroups }: Folding): Uint16Array {
  const depths = new Uint16Array(model.count);
  model.parent.forEach((parent, node) => {
    if (parent < 0) return;
    const isHidden = isInRun(alike, parent) && !openGroups.has(alike.groupOf[parent] ?? -1);
    depths[node] = (depths[parent] ?? 0) + (isHidden ? 0 : 1);
  });
  return depths;
}

/** Everything unfolded: the order in which matches and errors follow each other. */
export function everyRow(model: JourneyModel): Int32Array {
  const alike: Alike = { groups: new Map(), groupOf: new Int32Array(model.count).fill(-1) };
  return visibleRows(
    model,
    { collapsed: new Uint8Array(model.count), alike, openGroups: new Set() },
    "all",
  );
}

/** Whether folding the node would hide anything. */
export function canCollapse(model: JourneyModel, node: number, logMode: LogMode): boolean {
  if ((model.subtreeEnd[node] ?? 0) > node + 1) return true;
  if (logMode === "none") return false;
  const first = model.logFirst[node] ?? 0;
  const last = model.logFirst[node + 1] ?? 0;
  if (logMode === "all") return last > first;
  for (let log = first; log < last; log += 1)
    if ((model.logLevel[log] ?? 0) >= LEVEL_ERROR) return true;
  return false;
}

const OPEN_ALL_MAX = 2_000;
const OPEN_DEPTH = 3;

/**
 * Small journeys are open; in large ones the critical path and the errors are, the rest down to a
 * depth of three.
 */
export function initialCollapse(model: JourneyModel): Uint8Array {
  const count = model.count;
  const collapsed = new Uint8Array(count);
  if (count <= OPEN_ALL_MAX && model.nodes !== null) return collapsed;
  for (let node = 0; node < count; node += 1) {
    const deep = (model.depth[node] ?? 0) >= OPEN_DEPTH;
    const matters = ((model.flags[node] ?? 0) & FLAG_CRITICAL) !== 0 || errorsIn(model, node) > 0;
    collapsed[node] = deep && !matters && (model.subtreeEnd[node] ?? 0) > node + 1 ? 1 : 0;
  }
  return collapsed;
}

/** Unfolds every ancestor and its group, so that the row is on the page. */
export function reveal(
  model: JourneyModel,
  { collapsed, alike, openGroups }: Folding,
  row: number,
) {
  const opened = collapsed.slice();
  const groups = new Set(openGroups);
  let node = row < 0 ? nodeOfRow(model, row) : row;
  if (row >= 0) {
    const group = groupOfRow(row) === null ? (alike.groupOf[node] ?? -1) : -1;
    if (group >= 0) groups.add(group);
    node = model.parent[node] ?? -1;
  }
  while (node >= 0) {
    opened[node] = 0;
    const group = alike.groupOf[node] ?? -1;
    if (group >= 0 && !isInRun(alike, node)) groups.add(group);
    node = model.parent[node] ?? -1;
  }
  return { collapsed: opened, openGroups: groups };
}

/** Folds the deepest open level, or unfolds the shallowest folded one. */
export function stepLevel(
  model: JourneyModel,
  folding: Folding,
  direction: "collapse" | "expand",
): Uint8Array {
  const next = folding.collapsed.slice();
  let level = direction === "collapse" ? -1 : Infinity;
  const nodes = visibleRows(model, folding, "none").filter((row) => groupOfRow(row) === null);
  for (const node of nodes) {
    if ((model.subtreeEnd[node] ?? 0) <= node + 1) continue;
    const depth = model.depth[node] ?? 0;
    if (direction === "collapse" && !next[node]) level = Math.max(level, depth);
    if (direction === "expand" && next[node]) level = Math.min(level, depth);
  }
  for (const node of nodes) {
    if ((model.depth[node] ?? 0) === level && (model.subtreeEnd[node] ?? 0) > node + 1) {
      next[node] = direction === "collapse" ? 1 : 0;
    }
  }
  return next;
}
