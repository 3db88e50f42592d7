// Hands the answers of a page to the queries that follow a refresh.
//
// The key of a query holds the moment of the scope, so a refresh gives it a new key. That key
// begins with the last answer, marked as stale. The page then keeps its rows while it loads, also
// if loading fails, and a list loads as many pages as it had.

import type { Query, QueryClient } from "@tanstack/react-query";
import { copyPartial } from "../api/partial";
import type { ResolvedRange } from "../time/range";

export interface Moment extends ResolvedRange {
  asOf: number;
}

const NEVER_LOADED = 0;

export function carryOver(client: QueryClient, before: Moment, after: Moment): void {
  const moves = new Map<unknown, unknown>([
    [before.asOf, after.asOf],
    [before.start, after.start],
    [before.end, after.end],
  ]);
  const cache = client.getQueryCache();
  for (const query of cache.findAll({ type: "active" })) {
    const queryKey: unknown[] = JSON.parse(query.queryHash, (_, part) => moves.get(part) ?? part);
    if (query.state.data === undefined || client.getQueryData(queryKey) !== undefined) continue;
    client.setQueryData(queryKey, query.state.data, { updatedAt: NEVER_LOADED });
    const next = cache.find({ queryKey });
    if (next) copyPartial(query, next);
  }
}

/** Whether a query shows the answer from before a refresh. */
export function isCarriedOver({ state }: Query): boolean {
  return state.data !== undefined && state.dataUpdatedAt === NEVER_LOADED;
}

/** Whether a query belongs to this moment of the scope. */
export function isOfMoment(query: Query, asOf: number): boolean {
  return query.queryKey.includes(asOf);
}
