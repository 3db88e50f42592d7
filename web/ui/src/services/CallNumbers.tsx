// The numbers of the calls from one service to another, in the same words on every page.

import type { GraphAnswer, GraphEdge } from "../api";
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

/** Says so if the calls from logs are counted in a sample. */
export function CallSample({ graph, className }: { graph: GraphAnswer; className: string }) {
  const { ids, of, more } = graph.inferred_from;
  if (ids === 0 || (ids >= of && !more) || !graph.edges.some((edge) => edge.inferred)) return null;
  return (
    <span className={`text-xs text-faint ${className}`}>
      Calls from logs are counted in {ids.toLocaleString("en")} of {more && "more than "}
      {of.toLocaleString("en")} requests.
    </span>
  );
}

export function edgeKey(edge: GraphEdge): string {
  return [edge.caller, edge.callee, edge.kind, edge.inferred].join("\n");
}
