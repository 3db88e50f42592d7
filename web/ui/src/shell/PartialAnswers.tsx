// One line for all parts of a page while any of them shows a partial answer.

import { notifyManager, useQueryClient } from "@tanstack/react-query";
import { useCallback, useSyncExternalStore } from "react";
import { partialReasons } from "../api/partial";
import { visibleText } from "../text/visible";

export function PartialAnswers() {
  const cache = useQueryClient().getQueryCache();
  const subscribe = useCallback(
    (changed: () => void) => cache.subscribe(notifyManager.batchCalls(changed)),
    [cache],
  );
  const reasons = useSyncExternalStore(subscribe, () => {
    const [first, ...others] = partialReasons(cache);
    return first && first + (others.length > 0 ? ` (and ${others.length} more)` : "");
  });
  if (!reasons) return null;
  return (
    <p role="status" className="shrink-0 bg-warn-soft px-4 py-1.5 text-sm text-warn">
      <span className="font-medium">Numbers on this page lack some records: </span>
      <bdi className="data">{visibleText(reasons)}</bdi>
    </p>
  );
}
