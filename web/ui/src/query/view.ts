// Which view of Explore shows a query.

import type { QueryTerm } from "../api";
import type { Query } from "./described";

type View = "chart" | "patterns" | "records" | "journeys";

/** The view of Explore for a query, unless the reader has chosen one. */
export function viewFor(query: Query): View {
  // Only the list of records shows where a text was found.
  return viewOfSteps(query) ?? (searchesText(query) ? "records" : "journeys");
}

/** Returns the view that an address asks for. Only requests have a `sort` or an `only`. */
export function chosenView(address: { view?: string; sort?: string; only?: string }) {
  return address.view ?? (address.sort || address.only ? "journeys" : undefined);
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

/** These fields are searched like the line itself. */
const TEXT_FIELDS = new Set(["*", "body", "message", "msg"]);

/** Returns whether the filter asks for a word, a phrase or a regular expression. */
function searchesText({ words, tokens, clauses, typed }: Query): boolean {
  const texts = tokens.filter(
    ({ kind, start, end }, i) =>
      ["word", "text", "regex"].includes(kind) &&
      tokens[i - 1]?.kind !== "operator" &&
      typed.slice(start, end) !== "*",
  );
  const isText = ({ field, start, end }: QueryTerm) =>
    field === null
      ? texts.some((token) => token.start >= start && token.end <= end)
      : TEXT_FIELDS.has(field);
  const terms = clauses[0]?.terms ?? [];
  return words.length > 0 || terms.some((term) => !term.negated && isText(term));
}
