// Refreshes the scope by the interval that the address names.

import { useIsFetching } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import { useEffect, useState, useSyncExternalStore } from "react";
import { isOfMoment } from "./carryOver";
import { useScope } from "./ScopeProvider";

export const INTERVALS = [
  { value: "10s", label: "10 s", millis: 10_000 },
  { value: "30s", label: "30 s", millis: 30_000 },
  { value: "1m", label: "1 min", millis: 60_000 },
  { value: "5m", label: "5 min", millis: 300_000 },
] as const;

/** A refresh that is due waits until the tab is visible and the last one has all its answers. */
export function useAutoRefresh() {
  const { asOf, refresh } = useScope();
  const chosen = useSearch({ strict: false, select: (search) => search.refresh });
  const interval = INTERVALS.find((one) => one.value === chosen);
  const isLoading = useIsFetching({ predicate: (query) => isOfMoment(query, asOf) }) > 0;
  const isVisible = useSyncExternalStore(onVisibilityChange, () => !document.hidden);
  const [expired, setExpired] = useState<number | null>(null);
  useEffect(() => {
    if (!interval) return;
    const timer = setTimeout(() => setExpired(asOf), asOf + interval.millis - Date.now());
    return () => clearTimeout(timer);
  }, [interval, asOf]);
  const isDue = interval !== undefined && expired === asOf;
  useEffect(() => {
    if (isDue && isVisible && !isLoading) refresh();
  }, [isDue, isVisible, isLoading, refresh]);
  return { interval, isLoading };
}

function onVisibilityChange(changed: () => void): () => void {
  document.addEventListener("visibilitychange", changed);
  return () => document.removeEventListener("visibilitychange", changed);
}
