// The requests of the scope, page by page.

import type { JourneyKind, JourneysAnswer, JourneysSort } from "../api";
import { usePages } from "../api/usePages";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { journeysWithStatus } from "./status";

/** More than a screen shows, so that a search needs no second page. */
const PAGE_JOURNEYS = 60;

export type FoundJourneys = ReturnType<typeof usePagesOf>;

interface Listing {
  sort: JourneysSort;
  fields: readonly string[];
}

/** Returns the journeys of a kind. If no match belongs to a request, it returns the others. */
export function useJourneys(wanted: JourneyKind, listing: Listing, enabled: boolean) {
  const requests = usePagesOf("requests", listing, enabled && wanted === "requests");
  const isBackground = wanted === "background" || (hasNoJourneys(requests) && hasOthers(requests));
  const background = usePagesOf("background", listing, enabled && isBackground);
  const kind: JourneyKind = isBackground ? "background" : "requests";
  return { kind, journeys: isBackground ? background : requests };
}

function usePagesOf(only: JourneyKind, { sort, fields }: Listing, enabled: boolean) {
  const { query, times, asOf } = useScope();
  const q = recordsPart(query);
  return usePages<JourneysAnswer>({
    queryKey: ["journeys", q, times, asOf, sort, fields, only],
    queryFn: ({ pageParam, signal }) =>
      journeysWithStatus(
        { q, ...times, sort, only, fields, rows: true, cursor: pageParam, limit: PAGE_JOURNEYS },
        signal,
      ),
    placeholderData: (before) => before,
    enabled,
  });
}

/** Whether the answer is that no match belongs to a journey of this kind. */
export function hasNoJourneys({ data, hasNextPage }: FoundJourneys): boolean {
  return !!data && !hasNextPage && data.pages.every((page) => page.journeys.length === 0);
}

/** Whether the server has left out journeys of the other kind. */
export function hasOthers({ data }: FoundJourneys): boolean {
  return !!data?.pages.some((page) => page.has_others);
}
