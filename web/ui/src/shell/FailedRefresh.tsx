// One line for all parts of a page that still show what they had before a refresh that failed.

import { notifyManager, useQueryClient } from "@tanstack/react-query";
import { useCallback, useSyncExternalStore } from "react";
import { isCarriedOver } from "../scope/carryOver";
import { visibleText } from "../text/visible";

export function FailedRefresh() {
  const cache = useQueryClient().getQueryCache();
  const subscribe = useCallback(
    (changed: () => void) => cache.subscribe(notifyManager.batchCalls(changed)),
    [cache],
  );
  const reason = useSyncExternalStore(subscribe, () => {
    const stale = cache.findAll({ type: "active", predicate: isCarriedOver });
    return stale.find((query) => query.state.error)?.state.error?.message;
  });
  if (reason === undefined) return null;
  return (
    <p role="status" className="shrink-0 bg-warn-soft px-4 py-1.5 text-sm text-warn">
      <span className="font-medium">The refresh failed, so some results are older: </span>
      <bdi className="data">{visibleText(reason)}</bdi>
    </p>
  );
}
