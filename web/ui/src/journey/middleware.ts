// Finds the runs of middleware. A run is the middleware below one span, side by side or nested.
// Folding a run hides only its members: the handler and the calls within them keep their rows.

import { FLAG_DUPLICATE, FLAG_FOLDED, type JourneyModel } from "./model";

/** A row in place of one row saves nothing. */
const RUN_MIN = 2;

/** Returns the members of each run, in tree order. */
export function middlewareRuns(model: JourneyModel): number[][] {
  const runBelow = new Map<number, number[]>();
  const runs: number[][] = [];
  for (let node = 0; node < model.count; node += 1) {
    if (((model.flags[node] ?? 0) & (FLAG_FOLDED | FLAG_DUPLICATE)) !== FLAG_FOLDED) continue;
    const parent = model.parent[node] ?? -1;
    const run = runBelow.get(parent) ?? [];
    if (run.length === 0) runs.push(run);
    run.push(node);
    runBelow.set(parent, run);
    runBelow.set(node, run);
  }
  return runs.filter((run) => run.length >= RUN_MIN);
}
