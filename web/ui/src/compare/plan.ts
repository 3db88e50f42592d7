// Asks the server what "What differs?" compares for a query and a choice.

import { queryOptions } from "@tanstack/react-query";
import { comparePlan, type ComparePlan } from "../api";
import { recordsPart } from "../query/edit";
import type { Scope } from "../scope/ScopeProvider";

export interface Choice {
  /** Which records of the query are compared; empty leaves it to the server. */
  of: string;
  /** What tells the selected ones from the others: a condition, `failed` or `slowest`. */
  pick: string;
}

/** The queries of two sets of records. */
export interface Sides {
  selected: string;
  baseline: string;
}

export type Step = ComparePlan["steps"][number];

/** Returns what tells a step from the others of a plan. */
export function keyOfStep({ service, label, target }: Step): string {
  return JSON.stringify([service, label, target]);
}

export function planning(scope: Pick<Scope, "query" | "times" | "asOf">, { of, pick }: Choice) {
  const { times, asOf } = scope;
  const q = recordsPart(scope.query);
  return queryOptions({
    queryKey: ["compare-plan", q, of, pick, times, asOf],
    queryFn: ({ signal }) => comparePlan({ q, of, pick, ...times }, signal),
    retry: false,
  });
}

/** Null if the server found nothing to select. */
export function sidesOf({ pick, selected, baseline }: ComparePlan): Sides | null {
  return pick && selected && baseline ? { selected, baseline } : null;
}
