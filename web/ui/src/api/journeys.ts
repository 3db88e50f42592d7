// Journeys: all records of one request in one tree, and lists of them.

import { address, errorOf, get, type Scoped, type Times } from "./http";
import type { AnswerOf, Schemas } from "./schema";

export type JourneyService = Schemas["JourneyService"];
export type Inference = Schemas["Inference"];
export type JourneyNode = Schemas["Node"];
export type ClockOffset = Schemas["ClockOffset"];
export type JourneyHead = Schemas["JourneyHead"];
export type JourneyError = Schemas["JourneyError"];
export type Journey = Schemas["Journey"];
export type Skeleton = Schemas["Skeleton"];
export type JourneySummary = Schemas["JourneySummary"];
export type JourneysAnswer = Schemas["JourneysAnswer"];
export type JourneyDiff = AnswerOf<"get", "/api/v1/journey/{id}/diff">;
export type IdsInText = Schemas["IdsInText"];

export type JourneysSort = "newest" | "slowest";
export type JourneyKind = "requests" | "background";

export interface JourneysParameters extends Scoped {
  sort?: JourneysSort;
  only?: JourneyKind;
  /** Names whose values each journey gets in `fields`. */
  fields?: readonly string[];
  /** Whether each journey says in `matched` why it was found. */
  rows?: boolean;
  limit: number;
  cursor?: string | undefined;
}

export function journeys(p: JourneysParameters, signal?: AbortSignal): Promise<JourneysAnswer> {
  const { q, start, end, sort, only, rows, cursor, limit } = p;
  const fields = p.fields?.join(",");
  return get(
    "/api/v1/journeys",
    { q, start, end, fields, sort, only, rows, cursor, limit },
    signal,
  );
}

export function journeyCounts(
  { q, start, end }: Scoped,
  signal?: AbortSignal,
): Promise<Schemas["JourneyCounts"]> {
  return get("/api/v1/journeys/count", { q, start, end }, signal);
}

/** The stored ids that a typed or pasted text means; none if it is a query. */
export function idsInText(text: string, { start, end }: Times): Promise<IdsInText> {
  return get("/api/v1/ids/in-text", { text, start, end });
}

export interface JourneyParameters {
  id: string;
  inferred: boolean;
  corrected: boolean;
  cursor?: string | undefined;
  limit: number;
}

export function journey(p: JourneyParameters, signal?: AbortSignal): Promise<Journey> {
  const { id, inferred, corrected, limit, cursor } = p;
  return get(
    "/api/v1/journey/{id}",
    { id, inferred, corrected, limit, cursor, rows: true },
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

export type JourneyFormat = "html" | "otlp";

/** Fetches a journey as a file, with the name that the server gives it. */
export async function journeyFile(
  p: Omit<JourneyParameters, "cursor" | "limit">,
  format: JourneyFormat,
): Promise<File> {
  const response = await fetch(address("/api/v1/journey/{id}/export", { ...p, format }));
  if (!response.ok) throw errorOf(response.status, await response.text());
  const disposition = response.headers.get("content-disposition") ?? "";
  const name = /filename="([^"]+)"/.exec(disposition)?.[1] ?? "journey";
  const content = await response.blob();
  return new File([content], name, { type: content.type });
}

/** The address of a journey, for a curl line. */
export function journeyAddress(id: string): string {
  return location.origin + address("/api/v1/journey/{id}", { id });
}
