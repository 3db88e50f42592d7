// A record and the lines around it. Further lines are those around the first or the last one.

import { useInfiniteQuery } from "@tanstack/react-query";
import { context, type ApiError, type ContextAnswer, type ContextParameters } from "../api";

const FIRST_LINES = 50;
const MORE_LINES = 200;

export type Around = ReturnType<typeof useAround>;

export function useAround(record_id: string, time: string, same: string | undefined) {
  const first = { record_id, time, same, before: FIRST_LINES, after: FIRST_LINES };
  return useInfiniteQuery<
    ContextAnswer,
    ApiError,
    { pages: ContextAnswer[] },
    unknown[],
    ContextParameters
  >({
    queryKey: ["context", record_id, time, same],
    initialPageParam: first,
    queryFn: ({ pageParam, signal }) => context(pageParam, signal),
    getPreviousPageParam: (page) => beyond(page, "before"),
    getNextPageParam: (page) => beyond(page, "after"),
    // Loading all pages again would begin at the first, and it has no lines after it.
    staleTime: Infinity,
    gcTime: 0,
    enabled: time !== "",
    placeholderData: (before, query) => (query?.queryKey[1] === record_id ? before : undefined),
  });
}

/** Asks for the lines beyond one end of a page. Its last line may have been the newest so far. */
function beyond(page: ContextAnswer, side: "before" | "after"): ContextParameters | undefined {
  if (side === "before" && !page.more_before) return undefined;
  const edge = (side === "before" ? page.before[0] : page.after.at(-1)) ?? page.record;
  const place = { record_id: edge.record_id, time: edge.timestamp, same: page.same };
  return { ...place, before: 0, after: 0, [side]: MORE_LINES };
}
