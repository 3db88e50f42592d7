// Handles partial answers, and remembers which cached queries were computed from them. A query may
// join several answers and drop their remarks, so its abort signal identifies its requests.

import type { Query, QueryCache, QueryFunction, QueryFunctionContext } from "@tanstack/react-query";
import type { Schemas } from "./schema";

type Completeness = Schemas["Completeness"];

/** The parameter with which a count or a table that times out answers for a part of its time. */
export const OR_PART = { allow_partial: true };

const bySignal = new WeakMap<AbortSignal, Completeness[]>();
const byQuery = new WeakMap<object, Completeness[]>();

/** Notes the answer to a request with this signal. */
export function noteAnswer(answer: unknown, signal: AbortSignal | undefined): void {
  const { completeness } = (answer ?? {}) as { completeness?: Completeness };
  if (signal && completeness?.state === "partial") bySignal.get(signal)?.push(completeness);
}

/** Runs the function of a query. TanStack Query calls such a wrapper a persister. */
export async function watchAnswers<T>(
  load: QueryFunction<T>,
  context: QueryFunctionContext,
  query: Query,
): Promise<T> {
  const partial: Completeness[] = [];
  // TanStack Query cancels only the queries that have read their signal, so this one reads it late.
  const signal = () => {
    bySignal.set(context.signal, partial);
    return context.signal;
  };
  const data = await load(Object.create(context, { signal: { get: signal } }));
  byQuery.set(query, partial);
  return data;
}

/** A query that takes over the answer of another is as partial as that one. */
export function copyPartial(from: object, to: object): void {
  byQuery.set(to, byQuery.get(from) ?? []);
}

export function isCutByTimeout(query: object): boolean {
  return byQuery.get(query)?.some((one) => one.covered) ?? false;
}

/** Why answers that the page shows are partial. The answer that begins latest comes first. */
export function partialReasons(cache: QueryCache): string[] {
  const shown = cache.findAll({ type: "active" });
  const start = (one: Completeness) => one.covered?.start ?? "";
  const partial = shown
    .flatMap((query) => byQuery.get(query) ?? [])
    .toSorted((a, b) => start(b).localeCompare(start(a)));
  return [...new Set(partial.flatMap((one) => one.reasons ?? []))];
}

/** The completeness of the pages of a search. A next page has the time that a timeout left out. */
export function completenessOfPages(
  pages: readonly { completeness: Completeness }[],
): Completeness | null {
  const states = pages.map(({ completeness }, at) =>
    at < pages.length - 1 ? withoutTimeout(completeness) : completeness,
  );
  const worst =
    states.find((c) => c.state === "partial") ??
    states.find((c) => c.state === "arriving") ??
    states[0];
  if (!worst) return null;
  return { ...worst, reasons: [...new Set(states.flatMap((c) => c.reasons))] };
}

function withoutTimeout({ covered, ...rest }: Completeness): Completeness {
  if (!covered) return rest;
  // In an answer with `covered`, the first reason is the timeout.
  const reasons = rest.reasons.slice(1);
  return { ...rest, reasons, state: reasons.length > 0 ? rest.state : "complete" };
}
