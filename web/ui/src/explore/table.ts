// Which table the chart of Explore shows: that of the query, or else the number of its records.

import type { AggregateParameters } from "../api";
import { lacksBuckets } from "../charts/buckets";
import { recordsPart, tablePart } from "../query/edit";
import type { Scope } from "../scope/ScopeProvider";
import { browserZone } from "../time/instant";

export const STEPS = ["10s", "30s", "1m", "2m", "5m", "10m", "30m", "1h", "3h", "12h", "1d", "7d"];
const SECONDS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 };
const POINTS_MAX = 120;

/** A width of which at most 120 fit into a time. */
export function stepFor({ start, end }: Scope["times"]): string {
  const seconds = start && end ? (Date.parse(end) - Date.parse(start)) / 1000 : 30 * 86_400;
  const width = (step: string) => Number.parseInt(step, 10) * (SECONDS[step.at(-1) ?? "s"] ?? 1);
  return STEPS.find((step) => seconds / width(step) <= POINTS_MAX) ?? "7d";
}

type TableScope = Pick<Scope, "query" | "times" | "zone" | "hasAutoStep">;

/** The steps that make the table, without an `every` that nobody has chosen. */
export function chosenSteps({ query }: TableScope): string {
  return query.result === "table" ? tablePart(query) : "| count() by service";
}

/** Whether the width of the buckets follows the time range. */
export function followsRange({ query, hasAutoStep }: TableScope): boolean {
  return query.result !== "table" || (hasAutoStep && lacksBuckets(query));
}

/** The query of the table, for any time range. */
export function tableQuery(scope: TableScope): string {
  const { query } = scope;
  return query.result === "table" ? query.text : `${recordsPart(query)} ${chosenSteps(scope)}`;
}

export function tableRequest(scope: TableScope): AggregateParameters {
  const { times, zone } = scope;
  const every = followsRange(scope) ? ` every ${stepFor(times)}` : "";
  const timezone = zone === "local" ? browserZone() : zone;
  return { q: tableQuery(scope) + every, ...times, timezone };
}
