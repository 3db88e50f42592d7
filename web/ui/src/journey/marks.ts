// Where spans recorded nothing for long, and what they most likely waited for.

import type { JourneyHead } from "../api";
import { formatDuration } from "../time/duration";
import { nanosBetween, parseInstant } from "../time/instant";
import { targetOf, type JourneyModel } from "./model";

export interface Gap {
  /** Nanoseconds after the journey's origin. */
  from: number;
  until: number;
  /** The database or service that the span called; empty where it called none. */
  peer: string;
}

export interface Marks {
  gaps: ReadonlyMap<number, readonly Gap[]>;
  /** Nodes with gaps, in tree order. */
  gapRows: readonly number[];
  gapCount: number;
}

export function buildMarks(head: Pick<JourneyHead, "gaps">, model: JourneyModel): Marks {
  const gaps = new Map<number, Gap[]>();
  const wanted = new Set((head.gaps ?? []).map((gap) => gap.node_id));
  const places = new Map<string, number>();
  if (wanted.size > 0) model.ids.forEach((id, i) => wanted.has(id) && places.set(id, i));
  for (const gap of head.gaps ?? []) {
    const node = places.get(gap.node_id);
    const start = parseInstant(gap.start);
    if (node === undefined || !start) continue;
    // A call without spans below it, such as a statement, is measured as a whole.
    if (targetOf(model, node) !== "" && model.subtreeEnd[node] === node + 1) continue;
    const from = nanosBetween(start, model.origin);
    const list = gaps.get(node) ?? [];
    list.push({ from, until: from + gap.duration_ns, peer: targetOf(model, node) });
    gaps.set(node, list);
  }
  const gapCount = [...gaps.values()].reduce((sum, list) => sum + list.length, 0);
  return { gaps, gapRows: [...gaps.keys()].sort((a, b) => a - b), gapCount };
}

/** "Waiting for postgresql, 3.04 s"; "No spans or logs for 34 ms" */
export function gapText({ from, until, peer }: Gap): string {
  const time = formatDuration(until - from);
  return peer ? `Waiting for ${peer}, ${time}` : `No spans or logs for ${time}`;
}
