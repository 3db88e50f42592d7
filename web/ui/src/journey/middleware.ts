// Finds the runs of middleware. A run is the middleware below one span, side by side or nested.
// Folding a run hides only its members: the handler and the calls within them keep their rows.

import { errorsIn, FLAG_ERROR, FLAG_MIDDLEWARE, type JourneyModel } from "./model";

/** A row in place of one row saves nothing. */
const RUN_MIN = 2;

/** Returns the members of each run, in tree order. */
export function middlewareRuns(model: JourneyModel): number[][] {
  const runBelow = new Map<number, number[]>();
  const runs: number[][] = [];
  for (let node = 0; node < model.count; node += 1) {
    if (!isQuietMiddleware(model, node)) continue;
    const parent = model.parent[node] ?? -1;
    const run = runBelow.get(parent) ?? [];
    if (run.length === 0) runs.push(run);
    run.push(node);
    runBelow.set(parent, run);
    runBelow.set(node, run);
  }
  return runs.filter((run) => run.length >= RUN_MIN);
}

/** Tells whether a node is a middleware without logs in which no failure began. */
function isQuietMiddleware(model: JourneyModel, node: number): boolean {
  const flags = model.flags[node] ?? 0;
  if ((flags & FLAG_MIDDLEWARE) === 0 || (model.logsTotal[node] ?? 0) > 0) return false;
  const failedFirst = (flags & FLAG_ERROR) !== 0 && errorsIn(model, node) === 1;
  return !failedFirst;
}
