// The numbers of the calls from one service to another, in the same words on every page.

import type { GraphAnswer, GraphEdge } from "../api";
import { DataLine } from "../components/Data";
import { counted } from "../text/counted";
import { formatDuration } from "../time/duration";
import { formatShare } from "./format";

interface CallNumbersProps {
  edge: GraphEdge;
  graph: GraphAnswer;
  isSlow?: boolean;
}

export function CallNumbers({ edge, graph, isSlow = false }: CallNumbersProps) {
  const { calls, errors, inferred, p95_ns: p95, queues = [] } = edge;
  const isSample = inferred && isSampled(graph);
  return (
    <span className="flex max-w-full shrink-0 flex-wrap gap-x-3 text-xs text-muted tabular-nums">
      <span className={isSlow ? "font-semibold text-warn" : ""}>
        {p95 === null ? "no latency" : `p95 ${inferred ? "~" : ""}${formatDuration(p95)}`}
      </span>
      <span>
        {isSample && "a sample of "}
        {counted(calls, "call")}
      </span>
      {errors > 0 && (
        <span className="text-error">{isSample ? errors : formatShare(errors / calls)} failed</span>
      )}
      {queues.length > 0 && <DataLine text={`via ${queues.join(", ")}`} className="truncate" />}
      {inferred && <span>from logs</span>}
    </span>
  );
}

function isSampled({ inferred_from: { ids, of, more } }: GraphAnswer): boolean {
  return ids < of || more;
}

/** Says so if the calls from logs are counted in a sample. */
export function CallSample({ graph, className }: { graph: GraphAnswer; className: string }) {
  if (!isSampled(graph) || !graph.edges.some((edge) => edge.inferred)) return null;
  return (
    <span className={`text-xs text-faint ${className}`}>
      Calls from logs are counted in a sample of {counted(graph.inferred_from.ids, "journey")}.
    </span>
  );
}

export function edgeKey(edge: GraphEdge): string {
  return [edge.caller, edge.callee, edge.kind, edge.inferred].join("\n");
}
