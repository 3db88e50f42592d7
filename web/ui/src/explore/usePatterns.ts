// The patterns of the matches, those that are new first.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { patterns, type ApiError, type PatternsAnswer, type Scoped } from "../api";
import { periodBefore } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";

/** The most that the route gives. */
const PATTERNS_MAX = 1_000;

export function usePatterns(q: string, enabled = true) {
  const { times, asOf } = useScope();
  return useQuery<PatternsAnswer, ApiError>({
    queryKey: ["patterns", q, times, asOf],
    queryFn: ({ signal }) => patternsOf({ q, ...times }, signal),
    placeholderData: keepPreviousData,
    enabled,
  });
}

/**
 * All numbers are those of the time range. A second answer, which includes the period before, only
 * says which patterns are new; `new_total` is null without it.
 */
async function patternsOf(scoped: Scoped, signal: AbortSignal): Promise<PatternsAnswer> {
  const limit = PATTERNS_MAX;
  const before = periodBefore(scoped);
  const longer = before && { ...scoped, start: before.start, since: scoped.start };
  const [answer, history] = await Promise.all([
    patterns({ ...scoped, limit }, signal),
    longer && patterns({ ...longer, limit, buckets: 1 }, signal).catch(() => null),
  ]);
  const fresh = new Set(history?.patterns.filter((one) => one.new).map((one) => one.pattern));
  const marked = answer.patterns.map((one) => ({ ...one, new: fresh.has(one.pattern) }));
  return {
    ...answer,
    patterns: marked.sort((a, b) => Number(b.new) - Number(a.new)),
    new_total: history?.new_total ?? null,
  };
}
