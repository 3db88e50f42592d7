// The way on after a timeout: the same queries with the longest time that the server allows.

import { useQueryClient, type Query } from "@tanstack/react-query";
import { useState } from "react";
import { ApiError } from "../api";
import { isCutByTimeout } from "../api/partial";
import { isWaitingLonger, waitLonger } from "../api/patience";

export function isTimeout(error: unknown): boolean {
  return error instanceof ApiError && error.status === 504;
}

const hasTimedOut = (query: Query) => isTimeout(query.state.error) || isCutByTimeout(query);

/** `retry` repeats a request that the cache of answers does not know. */
export function WaitLonger(props: { className: string; retry?: (() => void) | undefined }) {
  const client = useQueryClient();
  const [isAsking, setAsking] = useState(false);
  const ask = async () => {
    waitLonger();
    setAsking(true);
    props.retry?.();
    await client.refetchQueries(
      { type: "active", predicate: hasTimedOut },
      { cancelRefetch: false },
    );
    setAsking(false);
  };
  if (isWaitingLonger() && !isAsking) return null;
  return (
    <button
      type="button"
      className={props.className}
      disabled={isAsking}
      onClick={() => void ask()}
    >
      {isAsking ? "Waiting…" : "Wait longer"}
    </button>
  );
}
