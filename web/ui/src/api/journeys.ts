// Journeys: all records of one request in one tree, and lists of them.

import { address, get, type Scoped, type Times } from "./http";
import type { AnswerOf, Schemas } from "./schema";

export type JourneyService = Schemas["JourneyService"];
export type Inference = Schemas["Inference"];
export type JourneyNode = Schemas["Node"];
export type ClockOffset = Schemas["ClockOffset"];
export type JourneyHead = Schemas["JourneyHead"];
export type Journey = Schemas["Journey"];
export type Skeleton = Schemas["Skeleton"];
export type JourneySummary = Schemas["JourneySummary"];
export type JourneysAnswer = Schemas["JourneysAnswer"];
export type TimeSpentAnswer = Schemas["TimeSpentAnswer"];
export type JourneyDiff = AnswerOf<"get", "/api/v1/journey/{id}/diff">;
export type IdsAnswer = Schemas["IdsAnswer"];

export type JourneysSort = "newest" | "slowest";

export interface JourneysParameters extends Scoped {
  sort?: JourneysSort;
  limit: number;
  cursor?: string | undefined;
}

export function journeys(p: JourneysParameters, signal?: AbortSignal): Promise<JourneysAnswer> {
  const { q, start, end, sort, cursor } = p;
  return get("/api/v1/journeys", { q, start, end, sort, cursor, limit: p.limit }, signal);
}

export function timeSpent(
  p: Scoped & { limit?: number },
  signal?: AbortSignal,
): Promise<TimeSpentAnswer> {
  return get(
    "/api/v1/journeys/time",
    { q: p.q, start: p.start, end: p.end, limit: p.limit },
    signal,
  );
}

/** The ids that a text asks for, and its parts. */
export function idsInQuery(q: string): Promise<Schemas["QueryDescription"]> {
  return get("/api/v1/query", { q });
}

/** Ids by their first 8 or more characters. */
export function idsByPrefix(
  p: Times & { prefix: string },
  signal?: AbortSignal,
): Promise<IdsAnswer> {
  return get("/api/v1/ids", { prefix: p.prefix, start: p.start, end: p.end }, signal);
}

export interface JourneyParameters {
  id: string;
  inferred: boolean;
  corrected: boolean;
  cursor?: string | undefined;
  limit: number;
}

export function journey(p: JourneyParameters, signal?: AbortSignal): Promise<Journey> {
  return get(
    "/api/v1/journey/{id}",
    { id: p.id, inferred: p.inferred, corrected: p.corrected, limit: p.limit, cursor: p.cursor },
    signal,
  );
}

/** A journey beside another one step by step. Without `other`, the server picks a normal one. */
export function journeyDiff(id: string, other: string, signal?: AbortSignal): Promise<JourneyDiff> {
  return get("/api/v1/journey/{id}/diff", { id, with: other }, signal);
}

/** The whole tree without attributes and texts. */
export function skeleton(
  p: Omit<JourneyParameters, "cursor" | "limit">,
  signal?: AbortSignal,
): Promise<Skeleton> {
  return get(
    "/api/v1/journey/{id}/skeleton",
    { id: p.id, inferred: p.inferred, corrected: p.corrected },
    signal,
  );
}

/** The address of a journey, for a curl line. */
export function journeyAddress(id: string): string {
  return location.origin + address("/api/v1/journey/{id}", { id });
}
