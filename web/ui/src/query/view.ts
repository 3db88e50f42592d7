// Which view of Explore shows a query.

import type { Query } from "./described";

type View = "chart" | "patterns" | "records" | "journeys";

/** The view of Explore for a query, unless the reader has chosen one. */
export function viewFor(query: Query): View {
  // Only the list of records shows where a text was found.
  return viewOfSteps(query) ?? (searchesText(query) ? "records" : "journeys");
}

/** Returns whether the view that the reader has chosen for one query also suits the next. */
export function keepsView(chosen: string | undefined, before: Query, next: Query): boolean {
  if (next.result !== "records") return false;
  if (chosen === "records") return true;
  if (chosen === "journeys") return viewFor(next) === "journeys";
  return viewOfSteps(next) === viewOfSteps(before);
}

function viewOfSteps(query: Query): View | null {
  if (query.result === "table") return "chart";
  if (query.result === "patterns") return "patterns";
  // Only the list of records shows their new fields and their order.
  const changesRecords = query.fields.length > 0 || !query.filter_takes_conditions || query.sorted;
  return changesRecords ? "records" : null;
}

/** A regular expression or a word with a star is not among the words, but has no field either. */
function searchesText({ words, tokens, clauses, text }: Query): boolean {
  const isText = ({ start }: { start: number }) =>
    text[start] !== "*" &&
    tokens.some((token) => token.start === start && ["word", "text", "regex"].includes(token.kind));
  return (
    words.length > 0 ||
    (clauses[0]?.terms.some((term) => term.field === null && isText(term)) ?? false)
  );
}
