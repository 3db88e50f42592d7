// The numbers of the calls from one service to another, in the same words on every page.

import type { GraphEdge } from "../api";
import { formatDuration } from "../time/duration";
import { formatShare } from "./format";

export function CallNumbers({ edge, isSlow = false }: { edge: GraphEdge; isSlow?: boolean }) {
  const { calls, errors, inferred, p95_ns: p95 } = edge;
  return (
    <span className="flex shrink-0 flex-wrap gap-x-3 text-xs text-muted tabular-nums">
      <span className={isSlow ? "font-semibold text-warn" : ""}>
        {p95 === null ? "no latency" : `p95 ${inferred ? "~" : ""}${formatDuration(p95)}`}
      </span>
      <span>
        {calls.toLocaleString("en")} {calls === 1 ? "call" : "calls"}
      </span>
      {errors > 0 && <span className="text-error">{formatShare(errors / calls)} failed</span>}
      {inferred && <span>from logs</span>}
    </span>
  );
}

export function edgeKey(edge: GraphEdge): string {
  return [edge.caller, edge.callee, edge.kind, edge.inferred].join("\n");
}
