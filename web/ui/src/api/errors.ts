// Errors in groups, and the releases that may have brought them.

import { get, type Scoped } from "./http";
import { OR_PART } from "./partial";
import type { Schemas } from "./schema";

export type ErrorsAnswer = Schemas["ErrorsAnswer"];
export type ErrorGroup = Schemas["ErrorGroup"];
export type Release = Schemas["Release"];

export function errorGroups(
  { q, start, end, limit, buckets }: Scoped & { limit: number; buckets: number },
  signal?: AbortSignal,
): Promise<ErrorsAnswer> {
  return get("/api/v1/errors", { q, start, end, limit, buckets, ...OR_PART }, signal);
}

export function releases(
  { q, start, end }: Scoped,
  signal?: AbortSignal,
): Promise<Schemas["ReleasesAnswer"]> {
  return get("/api/v1/releases", { q, start, end }, signal);
}
