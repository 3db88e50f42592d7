// Asks the server a question about the time range of the scope.

import { useQuery } from "@tanstack/react-query";
import type { ApiError, Scoped } from "../api";
import { useScope } from "./ScopeProvider";

/**
 * The answer of `load` for the query `q`; `name` stands for `load` in the cache. During a refresh
 * the last answer stays. That of another query or range does not: it would pass for this one's.
 */
export function useAnswer<Answer>(
  name: string,
  q: string,
  load: (scoped: Scoped, signal: AbortSignal) => Promise<Answer>,
  enabled = true,
) {
  const { range, times, asOf } = useScope();
  const question = JSON.stringify([q, range]);
  return useQuery<Answer, ApiError>({
    queryKey: [name, question, times, asOf],
    queryFn: ({ signal }) => load({ q, ...times }, signal),
    // The type of the option excludes functions as data, which it cannot rule out for `Answer`.
    placeholderData: (last, query) => (query?.queryKey[1] === question ? last : undefined) as never,
    enabled,
    retry: false,
  });
}
