// Asks for the journey of the address while the page itself is still loading.

import { BASE } from "../api/base";
import { journey, type Journey } from "../api";

export interface LoadParameters {
  id: string;
  inferred: boolean;
  corrected: boolean;
}

/** Nodes that are drawn while the rest is on its way. */
const FIRST_PAGE_NODES = 1_000;

let ahead: { question: string; answer: Promise<Journey> } | undefined;

export function askAhead(): void {
  const id = /^\/journey\/([^/%]+)$/.exec(location.pathname.slice(BASE.length))?.[1];
  if (id === undefined) return;
  void import("./JourneyScreen");
  const search = new URLSearchParams(location.search);
  const inferred = search.get("inferred") !== "false";
  const question = { id, inferred, corrected: search.get("corrected") === "true" };
  const answer = journey({ ...question, limit: FIRST_PAGE_NODES });
  ahead = { question: JSON.stringify(question), answer };
  // Asked again by the page, which says what is wrong.
  answer.catch(() => (ahead = undefined));
}

/** The first nodes; what was asked ahead is used once. */
export function firstPage(
  { id, inferred, corrected }: LoadParameters,
  signal: AbortSignal,
): Promise<Journey> {
  const asked = ahead;
  ahead = undefined;
  return asked?.question === JSON.stringify({ id, inferred, corrected })
    ? asked.answer
    : journey({ id, inferred, corrected, limit: FIRST_PAGE_NODES }, signal);
}
