// Keeps alerts, rules and the history fresh. A hidden tab asks for nothing.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { activeAlerts, alertHistory, alertRules } from "../api";

export const ALERTS_KEY = "alerts";

const POLL_MS = 5_000;
const LIVE = { staleTime: 0, refetchOnWindowFocus: true };

/** A long list is asked for less often: a millisecond later for each of its alerts. */
function interval(query: { state: { data: { alerts: unknown[] } | undefined } }): number {
  return POLL_MS + (query.state.data?.alerts.length ?? 0);
}

export function useRules() {
  return useQuery({
    queryKey: [ALERTS_KEY, "rules"],
    queryFn: ({ signal }) => alertRules(signal),
    refetchInterval: POLL_MS,
    ...LIVE,
  });
}

export function useActiveAlerts() {
  return useQuery({
    queryKey: [ALERTS_KEY, "active"],
    queryFn: ({ signal }) => activeAlerts(signal),
    refetchInterval: (query) => interval(query),
    ...LIVE,
  });
}

export function useHistory(limit: number) {
  return useQuery({
    queryKey: [ALERTS_KEY, "history", limit],
    queryFn: ({ signal }) => alertHistory(limit, signal),
    placeholderData: keepPreviousData,
    refetchInterval: (query) => interval(query),
    ...LIVE,
  });
}
