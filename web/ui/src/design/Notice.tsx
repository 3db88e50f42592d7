// A message that stands out: what is wrong, and what to do.

import type { ReactNode } from "react";
import { ApiError } from "../api";
import { Icon } from "./Icon";
import { isTimeout, WaitLonger } from "./WaitLonger";

interface NoticeProps {
  tone: "error" | "warn" | "info";
  children: ReactNode;
  className?: string;
}

export function Notice({ tone, children, className = "" }: NoticeProps) {
  return (
    <div
      className={`notice ${className}`}
      data-tone={tone}
      role={tone === "error" ? "alert" : "status"}
    >
      <span className="mt-0.5">
        <Icon name={tone === "info" ? "info" : "error"} />
      </span>
      <div className="min-w-0 flex-1">{children}</div>
    </div>
  );
}

/** The message of the server names a parameter and a setting, which a page does not have. */
const TIMED_OUT = "The query timed out. A shorter time range or a more specific query is faster.";

/** A request that failed, with the way to try again. */
export function Failure({ error, retry }: { error: Error; retry?: () => void }) {
  // The head of the page says so, and all parts ask again once there is an answer.
  if (error instanceof ApiError && error.unreachable)
    return <p className="text-sm text-muted">No answer from the server yet.</p>;
  return (
    <Notice tone="error">
      <p className="data">{isTimeout(error) ? TIMED_OUT : error.message}</p>
      {isTimeout(error) && <WaitLonger className="button mt-2 mr-2" retry={retry} />}
      {retry && (
        <button type="button" className="button mt-2" onClick={retry}>
          Retry
        </button>
      )}
    </Notice>
  );
}
