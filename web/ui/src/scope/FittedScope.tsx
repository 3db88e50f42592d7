// Lets charts begin at the first record of a new store. No record lies before it, so they still
// count the same records as the rest of the page.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useMemo, type ReactNode } from "react";
import { search } from "../api";
import type { ResolvedRange } from "../time/range";
import { fitted } from "./fit";
import { InScope, useScope } from "./ScopeProvider";

/** Returns the time range for charts. A range with a chosen end stays as it is. */
export function useFittedTimes(): ResolvedRange {
  return useFit().times;
}

/** The same, and whether the first record is known yet. */
export function useFit(): { times: ResolvedRange; isKnown: boolean } {
  const { range, times, asOf } = useScope();
  const endsNow = range.to === "" && times.start !== undefined;
  const { data: first, isPending } = useQuery({
    // Older records can arrive at any time, so each refresh asks again.
    queryKey: ["first-record", asOf],
    queryFn: async ({ client, signal }) => {
      // A record before the range settles that there is nothing to fit.
      const known = client.getQueriesData<string | null>({ queryKey: ["first-record"] });
      const older = known.find(
        ([, time]) => time && Date.parse(time) < Date.parse(times.start ?? ""),
      );
      if (older) return older[1];

      const { records } = await search({ q: "*", order: "asc", limit: 1 }, signal);
      return records[0]?.timestamp ?? null;
    },
    enabled: endsNow,
    placeholderData: keepPreviousData,
    retry: false,
  });
  const own = useMemo(() => (endsNow ? fitted(times, first) : times), [endsNow, times, first]);
  return { times: own, isKnown: !endsNow || !isPending };
}

/** Gives the charts within it that time range. */
export function FittedScope({ children }: { children: ReactNode }) {
  const scope = useScope();
  const times = useFittedTimes();
  const own = useMemo(() => ({ ...scope, times }), [scope, times]);
  return <InScope value={own}>{children}</InScope>;
}
