// Which table the chart of Explore shows: that of the query, or else the number of its records.

import type { AggregateParameters } from "../api";
import { recordsPart, tablePart } from "../query/edit";
import type { Scope } from "../scope/ScopeProvider";
import { browserZone } from "../time/instant";

export const STEPS = ["10s", "30s", "1m", "2m", "5m", "10m", "30m", "1h", "3h", "12h", "1d", "7d"];
const SECONDS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 };
const POINTS_MAX = 120;

/** A width of which at most 120 fit into a time. */
function stepFor(start: string | undefined, end: string | undefined): string {
  const seconds = start && end ? (Date.parse(end) - Date.parse(start)) / 1000 : 30 * 86_400;
  const width = (step: string) => Number.parseInt(step, 10) * (SECONDS[step.at(-1) ?? "s"] ?? 1);
  return STEPS.find((step) => seconds / width(step) <= POINTS_MAX) ?? "7d";
}

/** The steps that make the table. */
export function tableSteps({ query, times }: Pick<Scope, "query" | "times">): string {
  if (query.result === "table") return tablePart(query);
  return `| count() by service every ${stepFor(times.start, times.end)}`;
}

export function tableRequest(scope: Pick<Scope, "query" | "times" | "zone">): AggregateParameters {
  const { query, times, zone } = scope;
  const q = query.result === "table" ? query.text : `${recordsPart(query)} ${tableSteps(scope)}`;
  return { q, ...times, timezone: zone === "local" ? browserZone() : zone };
}
