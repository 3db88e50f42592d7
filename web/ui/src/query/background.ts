// Separates requests from background calls: the calls that belong to no request, such as polls.

import type { Query } from "./described";
import { addCondition, recordsPart, withoutTable } from "./edit";

export const BACKGROUND = "is:background";

/** Returns whether a query says itself what it wants of background calls. */
export function namesBackground({ typed, tokens }: Query): boolean {
  let field = "";
  for (const { start, end, kind } of tokens) {
    const text = typed.slice(start, end).toLowerCase();
    if (kind === "field") field = text;
    else if (kind === "value" && field === "is" && text === "background") return true;
  }
  return false;
}

/** Returns the query for the records whose journeys are listed as requests. */
export function requestRecords(query: Query): string {
  if (namesBackground(query)) return recordsPart(query);
  return addCondition(withoutTable(query), `-${BACKGROUND}`);
}
