// The numbers on the tabs of Explore.

import { useQuery } from "@tanstack/react-query";
import { journeyCounts } from "../api";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { usePatterns } from "./usePatterns";
import { useVolume } from "./useVolume";

/** Counting requests stitches all of them. Beyond this, a number on a tab is not worth the work. */
export const COUNTED_RECORDS_MAX = 50_000;

export type Counts = Record<
  "journeys" | "background" | "withoutId" | "records" | "patterns",
  number | undefined
>;

/**
 * A number is missing while it is counted, and where counting takes too long. Requests and patterns
 * are counted once their tab is opened.
 */
export function useCounts(tab: string): Counts {
  const { query, times, asOf } = useScope();
  const q = recordsPart(query);
  const volume = useVolume(query);
  const records = volume.stale ? undefined : volume.value?.total;
  const journeys = useQuery({
    queryKey: ["journey-count", q, times, asOf],
    queryFn: ({ signal }) => journeyCounts({ q, ...times }, signal),
    enabled: tab === "journeys" && records !== undefined && records <= COUNTED_RECORDS_MAX,
    retry: false,
  });
  const patterns = usePatterns(q, tab === "patterns");
  return {
    journeys: journeys.data?.requests,
    background: journeys.data?.background,
    withoutId: journeys.data?.without_id,
    records,
    patterns: patterns.isPlaceholderData ? undefined : patterns.data?.total,
  };
}
