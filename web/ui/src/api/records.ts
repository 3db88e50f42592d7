// Log records and spans: what they have, how many there are, what they have in common.

import { address, get, type Scoped, type Times } from "./http";
import { OR_PART } from "./partial";
import type { ParametersOf, Schemas } from "./schema";

export type Attributes = Schemas["Attributes"];
export type SpanEvent = Schemas["Event"];
export type LogOrSpan = Schemas["Record"];
export type Row = Schemas["Row"];
export type Remark = Schemas["Remark"];
export type SuggestedSearch = Schemas["SuggestedSearch"];
export type FacetsAnswer = Schemas["FacetsAnswer"];
export type Facet = Schemas["Facet"];
export type Completeness = Schemas["Completeness"];
export type SearchAnswer = Schemas["SearchAnswer"];
export type HistogramGroup = Schemas["HistogramGroup"];
export type HistogramAnswer = Schemas["HistogramAnswer"];
export type Field = Schemas["Field"];
export type FieldsAnswer = Schemas["FieldsAnswer"];
export type FieldValuesAnswer = Schemas["FieldValuesAnswer"];
export type LatencyAnswer = Schemas["LatencyAnswer"];
export type TableAnswer = Schemas["TableAnswer"];
export type Pattern = Schemas["Pattern"];
export type PatternsAnswer = Schemas["PatternsAnswer"];
export type ValueDifference = Schemas["ValueDifference"];
export type FieldDifference = Schemas["FieldDifference"];
export type CompareAnswer = Schemas["CompareAnswer"];
export type ComparePlan = Schemas["ComparePlan"];
export type ContextAnswer = Schemas["ContextAnswer"];

export interface SearchParameters extends Scoped {
  cursor?: string | undefined;
  limit: number;
  order?: "asc" | "desc";
  /** Names whose values each record gets in `fields`. */
  fields?: readonly string[];
  /** Whether each record gets its `row`. True by default. */
  rows?: boolean;
}

export function search(p: SearchParameters, signal?: AbortSignal): Promise<SearchAnswer> {
  const { q, start, end, cursor, rows = true, order = "desc" } = p;
  const named = p.fields?.join(",");
  return get(
    "/api/v1/search",
    { q, start, end, limit: p.limit, cursor, order, fields: named, rows },
    signal,
  );
}

/** The first part of the keys under which suggestions are cached. */
export const SUGGESTIONS_KEY = "suggestions";

/** Tries looser queries and other times, for about a second. */
export function suggestions({ q, start, end, errors }: Scoped & { errors?: boolean }) {
  return get("/api/v1/suggestions", { q, start, end, errors });
}

export type ContextParameters = ParametersOf<"get", "/api/v1/context">;

export function context(p: ContextParameters, signal?: AbortSignal): Promise<ContextAnswer> {
  return get("/api/v1/context", { ...p, rows: true }, signal);
}

/** The address of a search, for a curl line. */
export function searchAddress({ q, start, end }: Scoped): string {
  return location.origin + address("/api/v1/search", { q, start, end });
}

export function count(p: Scoped, signal?: AbortSignal): Promise<Schemas["CountAnswer"]> {
  return get("/api/v1/count", { q: p.q, start: p.start, end: p.end, ...OR_PART }, signal);
}

export interface HistogramParameters extends Scoped {
  by?: string;
  /** At most this many; the server chooses a width that people count in. */
  buckets: number;
}

export function histogram(p: HistogramParameters, signal?: AbortSignal): Promise<HistogramAnswer> {
  const { q, start, end, by, buckets } = p;
  return get("/api/v1/histogram", { q, start, end, by, buckets, ...OR_PART }, signal);
}

export function latency(
  p: Scoped & { buckets: number },
  signal?: AbortSignal,
): Promise<LatencyAnswer> {
  const { q, start, end, buckets } = p;
  return get("/api/v1/latency", { q, start, end, buckets, ...OR_PART }, signal);
}

export interface AggregateParameters extends Scoped {
  /** Where the days of `every` begin, unless the query names a zone. */
  timezone?: string;
}

export function aggregate(p: AggregateParameters, signal?: AbortSignal): Promise<TableAnswer> {
  const { q, start, end, timezone } = p;
  return get(
    "/api/v1/aggregate",
    { q, start, end, timezone, approximate: true, ...OR_PART },
    signal,
  );
}

export function aggregateAddress(p: AggregateParameters & Partial<typeof OR_PART>): string {
  const { q, start, end, timezone, allow_partial } = p;
  return address("/api/v1/aggregate", { q, start, end, timezone, allow_partial });
}

export function fields(p: Times & { q?: string }, signal?: AbortSignal): Promise<FieldsAnswer> {
  return get("/api/v1/fields", { q: p.q, start: p.start, end: p.end, ...OR_PART }, signal);
}

export interface FacetsParameters extends Scoped {
  names: readonly string[];
  /** Only values that contain this text, also those of other fields. */
  find?: string;
  limit: number;
}

export function facets(p: FacetsParameters, signal?: AbortSignal): Promise<FacetsAnswer> {
  const { q, start, end, find, limit } = p;
  const names = p.names.join(",");
  return get("/api/v1/facets", { q, start, end, names, find, limit, ...OR_PART }, signal);
}

export interface FieldValuesParameters extends Times {
  q?: string;
  name: string;
  prefix?: string;
  limit: number;
}

export function fieldValues(
  p: FieldValuesParameters,
  signal?: AbortSignal,
): Promise<FieldValuesAnswer> {
  const { name, q, start, end, prefix, limit } = p;
  return get(
    "/api/v1/fields/{name}/values",
    { name, q, start, end, prefix, limit, ...OR_PART },
    signal,
  );
}

export interface PatternsParameters extends Scoped {
  since?: string | undefined;
  limit?: number;
  buckets?: number;
}

export function patterns(p: PatternsParameters, signal?: AbortSignal): Promise<PatternsAnswer> {
  const { q, start, end, since, limit = 100, buckets = 40 } = p;
  return get("/api/v1/patterns", { q, start, end, since, limit, buckets, ...OR_PART }, signal);
}

export interface CompareParameters extends Scoped {
  baseline: string;
  limit?: number;
}

export function compare(p: CompareParameters, signal?: AbortSignal): Promise<CompareAnswer> {
  const { q, baseline, start, end, limit } = p;
  return get("/api/v1/compare", { q, baseline, start, end, limit, ...OR_PART }, signal);
}

export function comparePlan(
  p: Scoped & { of: string; pick: string },
  signal?: AbortSignal,
): Promise<ComparePlan> {
  const { q, of, pick, start, end } = p;
  return get("/api/v1/compare/plan", { q, of, pick, start, end }, signal);
}

const TAIL_BACKFILL_RECORDS = 50;

/**
 * `cursor` resumes after a record; without it the tail begins with the latest records there are.
 */
export function tailAddress(q: string, cursor?: string): string {
  const backfill = cursor ? undefined : TAIL_BACKFILL_RECORDS;
  return address("/api/v1/tail", { q: q || "*", cursor, backfill, rows: true });
}
