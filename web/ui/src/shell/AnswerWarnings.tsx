// One line for all parts of a page that show older results, and one for those with partial answers.

import { notifyManager, useQueryClient, type QueryCache } from "@tanstack/react-query";
import { useCallback, useSyncExternalStore } from "react";
import { isCutByTimeout, partialReasons } from "../api/partial";
import { isTimeout, WaitLonger } from "../design/WaitLonger";
import { isCarriedOver } from "../scope/carryOver";
import { visibleText } from "../text/visible";

export function AnswerWarnings() {
  return (
    <>
      <Warning lead="The refresh failed, so some results are older: " reasonIn={failedRefresh} />
      <Warning lead="Numbers on this page lack some records: " reasonIn={partialAnswers} />
    </>
  );
}

function failedRefresh(cache: QueryCache): string | undefined {
  const stale = cache.findAll({ type: "active", predicate: isCarriedOver });
  const error = stale.find((query) => query.state.error)?.state.error;
  return isTimeout(error) ? "the query timed out" : error?.message;
}

function partialAnswers(cache: QueryCache): string | undefined {
  const [first, ...others] = partialReasons(cache);
  return first && first + (others.length > 0 ? ` (and ${others.length} more)` : "");
}

function hasTimeout(cache: QueryCache): boolean {
  const shown = cache.findAll({ type: "active" });
  return shown.some((query) => isCutByTimeout(query) || isTimeout(query.state.error));
}

function Warning({ lead, reasonIn }: { lead: string; reasonIn: typeof failedRefresh }) {
  const cache = useQueryClient().getQueryCache();
  const subscribe = useCallback(
    (changed: () => void) => cache.subscribe(notifyManager.batchCalls(changed)),
    [cache],
  );
  const reason = useSyncExternalStore(subscribe, () => reasonIn(cache));
  const canWait = useSyncExternalStore(subscribe, () => hasTimeout(cache));
  if (reason === undefined) return null;
  return (
    <p role="status" className="shrink-0 bg-warn-soft px-4 py-1.5 text-sm text-warn">
      <span className="font-medium">{lead}</span>
      <bdi className="data">{visibleText(reason)}</bdi>
      {canWait && <WaitLonger className="button ml-3 h-6" />}
    </p>
  );
}
