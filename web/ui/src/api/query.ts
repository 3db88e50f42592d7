// What the server's parser says about a query.

import { get } from "./http";
import type { Schemas } from "./schema";

export type QueryDescription = Schemas["QueryDescription"];
export type QueryToken = Schemas["QueryToken"];
export type QueryClause = Schemas["QueryClause"];
export type QueryTerm = Schemas["QueryTerm"];
export type QueryCompletion = Schemas["QueryCompletion"];

/** `position` is a byte offset, as are those of the answer. */
export function describeQuery(q: string, position: number): Promise<QueryDescription> {
  return get("/api/v1/query", { q, position });
}
