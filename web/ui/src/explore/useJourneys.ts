// The requests of the scope, page by page.

import { journeys, type JourneysAnswer, type JourneysSort } from "../api";
import { usePages } from "../api/usePages";
import { requestRecords } from "../query/background";
import { useScope } from "../scope/ScopeProvider";

const PAGE_JOURNEYS = 30;

export type FoundJourneys = ReturnType<typeof useJourneys>;

export function useJourneys(sort: JourneysSort, fields: readonly string[], enabled: boolean) {
  const { query, times, asOf } = useScope();
  const q = requestRecords(query);
  return usePages<JourneysAnswer>({
    queryKey: ["journeys", q, times, asOf, sort, fields],
    queryFn: ({ pageParam, signal }) =>
      journeys({ q, ...times, sort, fields, cursor: pageParam, limit: PAGE_JOURNEYS }, signal),
    placeholderData: (before) => before,
    enabled,
  });
}

/** Whether the answer is that no match belongs to a request. */
export function hasNoJourneys({ data, hasNextPage }: FoundJourneys): boolean {
  return !!data && !hasNextPage && data.pages.every((page) => page.journeys.length === 0);
}
