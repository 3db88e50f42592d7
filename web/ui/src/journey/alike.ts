// Finds the nodes that share one row until it is unfolded: siblings that do the same, such as a
// batch of fifty steps, runs of middleware, and statements that were recorded twice.

import { middlewareRuns } from "./middleware";
import { errorsIn, FLAG_DUPLICATE, FLAG_FOLDED, type JourneyModel } from "./model";

/** Fewer are read faster than a summary of them. */
const ALIKE_MIN = 5;
/** Failed ones that stand by themselves beside the row of the others. */
const FAILED_SHOWN = 3;

export interface AlikeGroup {
  /** Its first member that has no row of its own: the place of the group's row. */
  first: number;
  /** All of them, in tree order. */
  members: number[];
  totalNanos: number;
  slowest: number;
  failed: number;
  /** Only the row of `alike` hides what is below its members. */
  kind: "alike" | "middleware" | "duplicates";
}

export interface Alike {
  /** By the first member. */
  groups: ReadonlyMap<number, AlikeGroup>;
  /**
   * The first member of the group that a node is hidden in; -1 for nodes with a row of their own.
   */
  groupOf: Int32Array;
}

export function findAlike(model: JourneyModel): Alike {
  const groupOf = new Int32Array(model.count).fill(-1);
  const groups = new Map<number, AlikeGroup>();
  const foldWhole = (members: number[], kind: AlikeGroup["kind"]) => {
    const [first = 0] = members;
    for (const node of members) groupOf[node] = first;
    // Other rows show the failures.
    groups.set(first, { ...summary(model, members), first, failed: 0, kind });
  };
  for (const members of middlewareRuns(model)) foldWhole(members, "middleware");
  for (const members of duplicatesOf(model)) foldWhole(members, "duplicates");
  for (const members of membersOf(model, groupOf)) {
    if (members.length < ALIKE_MIN) continue;
    const group = summary(model, members);
    const own = new Set([
      group.slowest,
      ...members.filter((node) => errorsIn(model, node) > 0).slice(0, FAILED_SHOWN),
    ]);
    const hidden = members.filter((node) => !own.has(node));
    const [first] = hidden;
    if (first === undefined || hidden.length < 2) continue;
    for (const node of hidden) groupOf[node] = first;
    groups.set(first, { ...group, first, kind: "alike" });
  }
  return { groups, groupOf };
}

/** Returns the duplicate statements of each parent. */
function duplicatesOf({ flags, parent }: JourneyModel): Iterable<number[]> {
  const lists = new Map<number | undefined, number[]>();
  flags.forEach((own, node) => {
    if ((own & FLAG_DUPLICATE) === 0 || (own & FLAG_FOLDED) === 0) return;
    const list = lists.get(parent[node]) ?? [];
    list.push(node);
    lists.set(parent[node], list);
  });
  return lists.values();
}

/** Groups the children of each parent that are in no group yet by service, label and target. */
function membersOf(model: JourneyModel, groupOf: Int32Array): Iterable<number[]> {
  const { parent, flags, service, label, target } = model;
  const lists = new Map<string, number[]>();
  for (let node = 0; node < model.count; node += 1) {
    if (groupOf[node] !== -1) continue;
    const own = parent[node] ?? -1;
    const above = (flags[own] ?? 0) & FLAG_DUPLICATE ? parent[own] : own;
    const key = `${above} ${service[node]} ${label[node]} ${target[node]}`;
    const list = lists.get(key);
    if (list) list.push(node);
    else lists.set(key, [node]);
  }
  return lists.values();
}

function summary(model: JourneyModel, members: number[]): Omit<AlikeGroup, "first" | "kind"> {
  let totalNanos = 0;
  let failed = 0;
  let slowest = members[0] ?? 0;
  for (const node of members) {
    const duration = Math.max(0, model.duration[node] ?? 0);
    totalNanos += duration;
    if (errorsIn(model, node) > 0) failed += 1;
    if (duration > (model.duration[slowest] ?? 0)) slowest = node;
  }
  return { members, totalNanos, slowest, failed };
}
